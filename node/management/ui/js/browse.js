// Browses and searches the messages of a queue or stream page by page, without consuming them.
// Deletes or retries single ones.

import { api, isAbort } from "./api.js";
import { fill, h } from "./dom.js";
import { number, plural } from "./format.js";
import { form, sure } from "./form.js";
import { filterFields, filterOf, searchFields } from "./filter.js";
import { icon } from "./icons.js";
import { isDeadLetter, messageTable } from "./messages.js";
import { link } from "./router.js";
import { streamStart } from "./streamstart.js";
import { attempt, say } from "./toast.js";

const states = ["ready", "unacknowledged", "delayed", "parked"];
const units = [
  { value: 1, label: "seconds" },
  { value: 60, label: "minutes" },
  { value: 3600, label: "hours" },
  { value: 86400, label: "days" },
];

export function browser(context, { stream = false } = {}) {
  const { vhost, name } = context.params;
  const path = ["queues", vhost, name, "messages"];
  const result = h("section", { class: "card flush" });
  const said = h("p", { class: "hide", role: "status" });
  let asked = { count: 50 };
  let starts = [""]; // the starts of the visited pages; the last one is shown
  let shown = {};
  let search = null; // aborts the requests for the page that is loading
  context.onEnd(() => search?.abort());

  const start = stream ? streamStart(context, apply) : null;
  const find = form({ label: "Search messages", action: "Search", reset: false, fields: searchFields(), run: apply });
  find.element.classList.add("inline");
  const look = form({
    label: "Filter messages",
    action: "Show messages",
    reset: false,
    fields: [
      !stream && { name: "state", label: "State", type: "select", options: [{ value: "", label: "All" }, ...states], value: "" },
      { name: "count", label: "Per page", type: "select", options: ["20", "50", "200"], value: "50" },
      ...filterFields(),
      {
        name: "older",
        label: "Older than",
        type: "number",
        min: 0,
        step: "any",
        help: "By the publisher’s timestamp. Messages without one are left out.",
      },
      { name: "unit", label: "Unit of age", type: "select", options: units, value: 60 },
      { name: "younger", label: "Younger than", type: "number", min: 0, step: "any" },
    ],
    run: apply,
  });

  // apply shows the first page for the values of both forms.
  function apply() {
    const v = Object.fromEntries(Object.values({ ...find.fields, ...look.fields }).map((f) => [f.name, f.read()]));
    const filter = filterOf(v);
    asked = {
      ...filter,
      headers: filter.headers ? JSON.stringify(filter.headers) : "",
      state: v.state,
      count: Number(v.count),
      min_age: v.older === null ? "" : v.older * v.unit,
      max_age: v.younger === null ? "" : v.younger * v.unit,
    };
    starts = [""];
    show();
  }

  // whole fetches one message with up to a mebibyte of its payload.
  async function whole(m) {
    const { messages } = await api.get(path, { from: m.sequence, count: 1, truncate: 1 << 20 });
    if (messages[0]?.sequence !== m.sequence || messages[0].id !== m.id) throw new Error(`The message has left the ${stream ? "stream" : "queue"}.`);
    return messages[0];
  }

  // show fills a page. The server bounds the work of a request, so a search sends requests until
  // the page is full, the queue ends, or the user stops it.
  async function show(page = { messages: [], next: starts.at(-1), scanned: 0, remaining: 0 }) {
    search?.abort();
    const mine = new AbortController();
    search = mine;
    try {
      do {
        const query = { ...asked, ...start?.query(), count: asked.count - page.messages.length, truncate: 1024 };
        if (page.next) query.from = page.next;
        const { messages, next, scanned, remaining } = await api.get(path, query, mine.signal);
        Object.assign(page, { messages: [...page.messages, ...messages], next, remaining, scanned: page.scanned + scanned });
        page.partial = next !== null && page.messages.length < asked.count;
        context.problem(null);
        draw(page, page.partial);
      } while (page.partial);
    } catch (e) {
      if (search !== mine) return;
      if (!isAbort(e)) context.problem(e);
      page.partial = true;
      draw(page, false);
    }
  }
  const turn = (change) => {
    change();
    show();
  };

  // goBack shows the previous page. Before the first page of a stream, it reverses the direction.
  function goBack([top]) {
    if (starts.length > 1) return turn(() => starts.pop());
    start.reverseAt(top.offset);
  }

  // actions returns the buttons that delete and retry a message of a page.
  const actions =
    (page) =>
    (m, before = () => {}) => {
      if (m.state === "unacknowledged") return null;
      const button = (label, act) =>
        h("button", { type: "button", class: "small", "aria-label": `${label} message ${m.sequence}`, onclick: () => run(act) }, label);
      async function run(act) {
        before();
        if (!(await act())) return;
        const stays = act === retry && m.state === "delayed";
        page.messages = page.messages.flatMap((one) => (one.id !== m.id ? [one] : stays ? [{ ...one, state: "ready" }] : []));
        if (page.messages.length === 0 && !page.partial) show();
        else if (page === shown.page) draw(page, shown.running);
      }
      const retry = () => attempt("", async () => say(`Message ${m.sequence} is now in ${(await api.post([...path, m.id, "retry"])).queue}.`));
      const remove = async () =>
        (await sure({ title: `Delete message ${m.sequence}?`, action: "Delete message", text: "It is not dead-lettered. This cannot be undone." })) &&
        attempt(`Message ${m.sequence} deleted.`, () => api.delete([...path, m.id]));
      return [m.state !== "ready" || isDeadLetter(m) ? button("Retry", retry) : null, button("Delete", remove)];
    };

  // progress says how far a search has come, and lets the user stop or continue it.
  function progress(page, running) {
    const total = page.scanned + page.remaining;
    const text = `Searched ${number(page.scanned)} of ${plural(total, "message")}, found ${number(page.messages.length)}.`;
    return h(
      "div",
      { class: "search-progress" },
      h("progress", { max: Math.max(total, 1), value: page.scanned, "aria-label": "Messages searched" }),
      h("span", {}, running ? text : `Stopped. ${text}`),
      h("button", { type: "button", class: "small", onclick: () => (running ? search.abort() : resume(page)) }, running ? "Stop" : "Continue"),
    );
  }
  function resume(page) {
    draw(page, true);
    show(page);
  }

  function draw(page, running) {
    shown = { page, running };
    const { messages, next } = page;
    const first = starts.length === 1;
    const nothing = stream ? "The stream has no messages from this position." : "The queue is empty.";
    const backward = start?.query().direction === "backward";
    const [back, on] = !stream ? ["Back", "Next"] : backward ? ["Newer", "Older"] : ["Older", "Newer"];
    const turns = [
      h("button", { type: "button", class: "small", disabled: first && !(stream && messages.length), onclick: () => goBack(messages) }, back),
      h("button", { type: "button", class: "small", disabled: next === null, onclick: () => turn(() => starts.push(next)) }, on),
    ];
    said.textContent = running ? "Searching." : `${plural(messages.length, "message")} shown, page ${starts.length}`;
    fill(
      result,
      h(
        "header",
        { class: "card-head" },
        h("h2", {}, messages.length ? `Messages, page ${number(starts.length)}` : "Messages"),
        h(
          "div",
          { class: "pager" },
          !stream && messages.some(isDeadLetter)
            ? h("a", { class: "button small", href: link("queues", vhost, name, "move") }, "Move back to where they died…")
            : null,
          h("button", { type: "button", class: "small", onclick: () => turn(() => {}) }, "Refresh"),
          h(
            "button",
            {
              type: "button",
              class: "small",
              disabled: first,
              onclick: () =>
                turn(() => {
                  starts = [""];
                }),
            },
            "First",
          ),
          backward ? turns.reverse() : turns,
        ),
      ),
      page.partial ? progress(page, running) : null,
      messages.length
        ? messageTable(messages, { browsed: true, whole, actions: stream ? null : actions(page) })
        : h(
            "div",
            { class: "empty" },
            h("p", { class: "empty-title" }, page.partial ? "No match so far" : "No messages"),
            page.partial
              ? null
              : h("p", {}, page.scanned ? `None of ${plural(page.scanned, "message")} matches.` : first ? nothing : "No more messages follow."),
          ),
      h(
        "div",
        { class: "table-foot" },
        `${plural(messages.length, "message")} on this page. Browsing does not consume messages or change their order.`,
      ),
    );
    const bar = result.querySelector("progress");
    if (bar) bar.value = page.scanned; // patching sets attributes only
  }

  show();
  return h(
    "div",
    { class: "stack" },
    h("section", { class: "card stack" }, start?.element, find.element),
    h("details", { class: "card fold" }, h("summary", {}, icon("plus"), h("h2", {}, "Filter")), h("div", { class: "fold-body" }, look.element)),
    result,
    said,
  );
}
