// Moves messages from a queue: to another queue, through an exchange, or dead letters back to where
// they died.

import { api } from "./api.js";
import { names } from "./bindings.js";
import { fill, h } from "./dom.js";
import { filterFields, filterOf, searchFields } from "./filter.js";
import { number, plural } from "./format.js";
import { field, form, sure } from "./form.js";
import { isDeadLetter } from "./messages.js";
import { card, queueLink } from "./parts.js";
import { link } from "./router.js";

const kinds = [
  { value: "first", label: "The queue where they died" },
  { value: "last", label: "The queue where they died last, if in several" },
  { value: "queue", label: "Another queue" },
  { value: "exchange", label: "An exchange" },
];

export function mover(context) {
  const { vhost, name } = context.params;
  const progress = h("section", { class: "card progress" });
  const said = h("p", { class: "hide", role: "status" });
  progress.hidden = true;
  let stop = null; // of the move that is under way
  context.onEnd(() => stop?.abort());

  const kind = field({ name: "kind", label: "Move to", type: "select", options: kinds, value: "queue", onchange: choose });
  const target = field({ name: "target", label: "Queue", list: (text) => names(kind.read() === "exchange" ? "exchanges" : "queues", vhost)(text) });
  const key = field({ name: "key", label: "New routing key", help: "Leave empty to keep each message’s own." });

  function choose() {
    const k = kind.read();
    const dead = k === "first" || k === "last";
    fill(target.element.querySelector("label"), k === "exchange" ? "Exchange" : dead ? "Only those from queue" : "Queue");
    key.element.hidden = k !== "exchange";
  }
  choose();
  // For dead letters, operators mostly want the way back.
  api.get(["queues", vhost, name, "messages"], { count: 1, truncate: 0 }).then(
    ({ messages }) => {
      if (!messages.some(isDeadLetter) || target.read()) return;
      kind.input.value = "first";
      choose();
    },
    () => {}, // the form works without it
  );

  const made = form({
    label: "Move messages",
    action: "Move messages",
    reset: false,
    fields: [
      { group: "Destination" },
      kind,
      target,
      key,
      { group: "Messages" },
      {
        name: "state",
        label: "State",
        type: "select",
        options: [
          { value: "ready", label: "Ready" },
          { value: "parked", label: "Parked (over a limit)" },
        ],
        value: "ready",
      },
      { name: "count", label: "Most messages", type: "number", min: 1, help: "Leave empty to move all that are in the queue now." },
      { name: "rate", label: "Most per second", type: "number", min: 1, help: "Leave empty for no limit." },
      ...searchFields(),
      ...filterFields(),
    ],
    async run(v) {
      const to = destination(v);
      const filter = filterOf(v);
      const q = await api.get(["queues", vhost, name], { columns: "messages_ready,messages_parked" });
      const there = v.state === "parked" ? q.messages_parked : q.messages_ready;
      const count = Math.min(v.count ?? there, there);
      if (there === 0) throw new Error(`The queue has no ${v.state} messages.`);
      const some = Object.keys(filter).length ? "that match the filter, " : "";
      const yes = await sure({
        title: `Move messages of ${name}?`,
        action: "Move",
        text: `Up to ${plural(count, `${v.state} message`)}, ${some}the oldest first, to ${told(v)}.`,
      });
      if (yes) await move({ to, filter, state: v.state }, count, v.rate);
    },
  });

  function destination({ kind: k, target: t, key: newKey }) {
    if (k === "queue" && !t) throw new Error("Enter the destination queue.");
    if (k === "queue") return { queue: t };
    if (k === "exchange") return { exchange: t || "amq.default", ...(newKey ? { routing_key: newKey } : {}) };
    return { redrive: k, ...(t ? { queue: t } : {}) };
  }

  const told = ({ kind: k, target: t }) =>
    ({ queue: `queue ${t}`, exchange: `exchange ${t || "amq.default"}`, first: "the queue where they died", last: "the queue where they died last" })[
      k
    ];

  // move sends requests until the count is reached, the queue has no more messages, or the user
  // stops it.
  async function move(body, count, rate) {
    stop?.abort();
    const mine = new AbortController();
    stop = mine;
    const all = { moved: 0, kept: 0, count, rate, to: body.to, began: Date.now(), end: "" };
    let from = "";
    while (!all.end) {
      draw(all, mine);
      const began = Date.now();
      const step = Math.min(count - all.moved, rate ?? Math.max(1000, Math.ceil(count / 50)));
      const answer = await api.post(["queues", vhost, name, "move"], { ...body, count: step, from }).catch((e) => ({ failed: e.message }));
      if (answer.failed) {
        all.end = answer.failed;
        all.bad = true;
        break;
      }
      all.moved += answer.moved;
      all.kept += answer.kept;
      from = answer.next ?? "";
      if (answer.full) {
        all.end = "The destination queue is full: it has reached its length limit.";
        all.bad = true;
      } else if (all.moved >= count || answer.next === null) all.end = "Done.";
      else if (mine.signal.aborted) all.end = "Stopped.";
      else if (rate && !(await pause(Math.max(0, began + 1000 - Date.now()), mine.signal))) all.end = "Stopped.";
    }
    draw(all, mine);
  }

  function draw(all, mine) {
    const to = all.to.queue ?? null;
    progress.hidden = false;
    said.textContent = all.end ? `${number(all.moved)} of ${number(all.count)} moved. ${all.end}` : "Moving.";
    fill(
      progress,
      h("h2", {}, all.end ? "Move finished" : "Moving…"),
      h("progress", { max: all.count, value: all.moved, "aria-label": "Messages moved" }),
      h(
        "p",
        { class: all.bad ? "problem" : null },
        `${number(all.moved)} of ${number(all.count)} moved`,
        all.kept ? `, ${plural(all.kept, "message")} stayed because no queue accepts them` : "",
        all.end ? `. ${all.end}` : "",
      ),
      all.end
        ? to
          ? h("p", {}, "Open ", queueLink(vhost, to), ".")
          : null
        : h("div", { class: "form-foot" }, h("button", { type: "button", onclick: () => mine.abort() }, "Stop")),
    );
    progress.querySelector("progress").value = all.moved; // patching sets attributes only
  }

  return h(
    "div",
    { class: "stack" },
    card(
      "Move messages",
      h(
        "p",
        { class: "muted" },
        "Each message moves in one atomic step, so none is lost or duplicated. A message that no queue accepts stays here. ",
        h("a", { href: link("queues", vhost, name, "messages") }, "Browse the messages first"),
        ".",
      ),
      made.element,
    ),
    progress,
    said,
  );
}

// pause waits, and reports false if the user stopped the move.
const pause = (ms, signal) =>
  new Promise((resolve) => {
    const timer = setTimeout(() => resolve(true), ms);
    signal.addEventListener(
      "abort",
      () => {
        clearTimeout(timer);
        resolve(false);
      },
      { once: true },
    );
  });
