// MQTT: sessions, one client, and retained messages.

import { api } from "../api.js";
import { fill, h } from "../dom.js";
import { dialog, form, sure } from "../form.js";
import { bytes, duration, number, plural } from "../format.js";
import { payloadText, payloadTitle } from "../messages.js";
import { badge, card, count, drops, scoped, state, tabs, tile, time, values, vhostColumn, vhostField, withVHost } from "../parts.js";
import { go, link } from "../router.js";
import { session } from "../session.js";
import { dataTable, facts, plainTable } from "../table.js";
import { attempt, say } from "../toast.js";
import { closeConnection, connectionCard } from "./connections.js";

const none = (text = "–") => h("span", { class: "zero" }, text);
const presence = (s) => state(s.state, s.state === "connected" ? "good" : "");
const seconds = (n) => duration(n * 1000);

// mqttPage is a page of the section: its tabs, the totals, and the body.
function mqttPage(context, tab, title, body) {
  const totals = h("dl", { class: "tiles" });
  context.live(
    (signal) => api.get(["mqtt", ...scoped("summary")], {}, signal),
    (s) =>
      fill(
        totals,
        tile("Connected", number(s.sessions_connected), "clients"),
        tile("Absent", number(s.sessions_absent), "sessions without a connection"),
        tile("Subscriptions", number(s.subscriptions), "a shared one counts once"),
        tile("Retained", number(s.retained_messages), `${bytes(s.retained_bytes)} of payloads`),
      ),
  );
  const pages = [
    ["sessions", "Sessions", link("mqtt")],
    ["retained", "Retained messages", link("mqtt", "retained")],
  ];
  return { title, body: [tabs("MQTT", pages, tab), totals, ...body] };
}

const expires = (s) => (s.expires_at ? time(s.expires_at) : none(s.state === "absent" ? "never" : "–"));

const sessionColumns = [
  {
    id: "client",
    label: "Client id",
    sort: "client_id",
    cell: (s) => [
      h("a", { href: link("mqtt", "sessions", s.vhost, s.client_id), class: "name" }, s.client_id),
      s.connection ? h("div", { class: "address" }, `${s.connection.user} · ${s.connection.peer_host} · ${s.connection.node}`) : null,
    ],
  },
  vhostColumn,
  { id: "state", label: "State", sort: "state", cell: presence },
  { id: "subscriptions", label: "Subscriptions", sort: "subscriptions", num: true, from: "m", cell: (s) => count(s.subscriptions) },
  { id: "queued", label: "Queued", sort: "messages_queued", num: true, title: "not sent yet", cell: (s) => count(s.messages_queued) },
  { id: "bytes", label: "Size", sort: "bytes_queued", num: true, from: "l", cell: (s) => (s.bytes_queued ? bytes(s.bytes_queued) : none()) },
  {
    id: "flight",
    label: "In flight",
    sort: "inflight_out",
    num: true,
    from: "m",
    title: "sent, not acknowledged yet",
    cell: (s) => count(s.inflight_out),
  },
  { id: "dropped", label: "Dropped", sort: "messages_dropped", num: true, from: "m", cell: (s) => count(s.messages_dropped) },
  {
    id: "left",
    label: "Absent since",
    sort: "disconnected_at",
    num: true,
    from: "s",
    cell: (s) => (s.disconnected_at ? time(s.disconnected_at) : none()),
  },
  { id: "expires", label: "Expires", sort: "expires_at", num: true, from: "l", cell: expires },
];

export function sessionsPage(context) {
  const shown = context.query.get("state") ?? "";
  const choice = h(
    "select",
    {
      "aria-label": "State of the sessions",
      onchange() {
        table.state.page = 1;
        context.remember({ state: choice.value, page: null });
        table.refresh();
      },
    },
    [
      ["", "All sessions"],
      ["connected", "Connected"],
      ["absent", "Absent"],
    ].map(([value, label]) => h("option", { value, selected: value === shown }, label)),
  );
  const table = dataTable(context, {
    id: "mqtt.sessions",
    caption: "MQTT sessions",
    columns: withVHost(sessionColumns),
    sort: "client_id",
    filter: "Filter sessions by client id",
    tools: choice,
    one: "session",
    key: (s) => `${s.vhost} ${s.client_id}`,
    load: (query, signal) => api.get(["mqtt", ...scoped("sessions")], { ...query, state: choice.value }, signal),
    empty: [h("p", { class: "empty-title" }, "No sessions"), h("p", {}, "Each MQTT client has a session, which can outlive its connection.")],
  });
  return mqttPage(context, "sessions", "MQTT sessions", [table.element]);
}

const options = (s) =>
  [
    s.no_local && badge("No local", { title: "the client does not get its own messages" }),
    s.retain_as_published && badge("Retain as published", { title: "messages keep their retain flag" }),
    s.retain_handling > 0 && badge(s.retain_handling === 1 ? "Retained if new" : "No retained", { title: `retain handling ${s.retain_handling}` }),
    s.identifier > 0 && badge(`Id ${s.identifier}`, { title: "subscription identifier" }),
  ].filter(Boolean);

const subscriptionColumns = (vhost) => [
  { id: "filter", label: "Topic filter", sort: "filter", cell: (s) => s.filter },
  { id: "qos", label: "QoS", sort: "qos", num: true, cell: (s) => String(s.qos) },
  { id: "group", label: "Shared group", sort: "group", from: "s", cell: (s) => s.group || none() },
  { id: "options", label: "Options", from: "m", cell: (s) => (options(s).length ? h("span", { class: "badges" }, options(s)) : none()) },
  {
    id: "queue",
    label: "Queue",
    num: true,
    from: "s",
    title: "the queue that serves the subscription, and its ready messages",
    cell: (s) => h("a", { href: link("queues", vhost, s.queue), title: s.queue }, `${number(s.queue_messages_ready)} ready`),
  },
];

// content returns the payload and the MQTT 5.0 properties of a message.
function content(m) {
  const { user_properties: users = [], ...properties } = m.properties;
  const pair = ({ name, value }) => h("li", {}, h("code", {}, name), " ", h("span", {}, value));
  return [
    h("div", {}, h("h3", {}, payloadTitle(m)), h("pre", { class: "payload", tabindex: "0" }, payloadText(m))),
    Object.keys(properties).length ? h("div", {}, h("h3", {}, "Properties"), values(properties)) : null,
    users.length ? h("div", {}, h("h3", {}, "User properties"), h("ul", { class: "values" }, users.map(pair))) : null,
  ];
}

function willCard(will) {
  if (!will) return card("Will", h("p", {}, none("This session has no will.")));
  const m = will.message;
  const about = facts([
    m && ["Topic", m.topic],
    m && ["QoS", String(m.qos)],
    ["Retain", will.retain ? "yes" : "no"],
    ["Delay", will.delay ? seconds(will.delay) : "none"],
    will.due_at && ["Due", time(will.due_at)],
  ]);
  return card("Will", h("div", { class: "stack" }, about, m ? content(m) : h("p", { class: "note" }, "You may not read the topic of this will.")));
}

function clientCards(s) {
  const c = s.connection?.mqtt ? s.connection : null;
  const expiry =
    s.expiry_interval === null ? "never" : s.expiry_interval ? `${seconds(s.expiry_interval)} after a disconnect` : "with the connection";
  const dropped = drops(s.messages_dropped_by_reason, c?.messages_dropped_by_reason);
  const about = facts([
    ["State", presence(s)],
    ["Virtual host", s.vhost],
    c && ["Clean start", c.mqtt.clean_start ? "yes" : "no"],
    ["Session expiry", expiry],
    s.disconnected_at && ["Absent since", time(s.disconnected_at)],
    s.state === "absent" && ["Expires", expires(s)],
    ["QoS 2 awaiting PUBREL", number(s.awaiting_release)],
  ]);
  return [
    h(
      "dl",
      { class: "tiles" },
      tile("Queued", number(s.messages_queued), `${bytes(s.bytes_queued)}, not sent yet`),
      tile("In flight to client", number(s.inflight_out), c ? `at most ${number(c.mqtt.receive_maximum)}` : "not acknowledged yet"),
      c ? tile("In flight from client", number(c.mqtt.inflight_in), `${number(c.mqtt.messages_published)} published in total`) : null,
      tile("Dropped", number(dropped.total), dropped.reasons || "messages for this client"),
    ),
    card("Session", about),
  ];
}

export function clientPage(context) {
  const { vhost, client } = context.params;
  const path = ["mqtt", "sessions", vhost, client];
  const above = h("div", { class: "stack" });
  const below = h("div", { class: "stack" });
  const disconnect = h(
    "button",
    { type: "button", hidden: true, onclick: () => closeConnection(last.connection.name).then(() => context.refresh()) },
    "Disconnect",
  );
  let last = null;
  context.live(
    (signal) => api.get(path, {}, signal),
    (s) => {
      last = s;
      disconnect.hidden = !s.connection;
      fill(above, clientCards(s));
      fill(below, willCard(s.will), s.connection?.mqtt ? connectionCard(s.connection) : null);
    },
    (e) => context.problem(e?.status === 404 ? new Error(last ? "This session has ended. The page shows its last state." : "No such session.") : e),
  );
  const subscriptions = dataTable(context, {
    id: "mqtt.subscriptions",
    title: "Subscriptions",
    caption: "Subscriptions",
    columns: subscriptionColumns(vhost),
    choosable: false,
    filter: "Filter subscriptions by topic",
    one: "subscription",
    key: (s) => `${s.group} ${s.filter}`,
    load: (query, signal) => api.get([...path, "subscriptions"], query, signal).catch((e) => (e.status === 404 ? [] : Promise.reject(e))),
    empty: [h("p", { class: "empty-title" }, "No subscriptions")],
  });
  return {
    title: client,
    about: "MQTT client",
    crumbs: [["MQTT sessions", link("mqtt")]],
    actions: [disconnect, h("button", { type: "button", class: "danger-line", onclick: () => last && endSession(path, last) }, "End session")],
    body: [above, subscriptions.element, below],
  };
}

async function endSession(path, s) {
  const wills = [
    { value: "discard", label: "Discard it" },
    { value: "publish", label: "Publish it now" },
  ];
  const lost = `${plural(s.subscriptions, "subscription")} and ${plural(s.messages_queued + s.inflight_out, "message")}`;
  const ended = await dialog("End this session?", (done) => [
    h("div", { class: "dialog-text" }, h("p", {}, `${s.client_id} loses ${lost}.${s.state === "connected" ? " It is disconnected." : ""}`)),
    form({
      label: "End session",
      action: "End session",
      danger: true,
      extra: h("button", { type: "button", onclick: () => done() }, "Cancel"),
      fields: [s.has_will && { name: "will", label: "Its will", type: "select", options: wills, value: "discard" }],
      async run(v) {
        await api.delete(path, { query: { will: v.will } });
        done(true);
      },
    }).element,
  ]);
  if (!ended) return;
  say("Session ended.");
  go("mqtt");
}

// retainedPage loads only on request, because a search may look at a million topics.
export function retainedPage(context) {
  const vhosts = vhostField();
  const asked = { filter: context.query.get("filter") ?? "", vhost: session.vhost ?? context.query.get("vhost") ?? vhosts.value };
  const path = () => ["mqtt", "retained", asked.vhost];
  const result = h("section", { class: "card flush", hidden: true });
  let starts = [""]; // the topics before the visited pages; the last one is shown
  let total = null;
  let searches = 0;

  async function show(pages, recount) {
    const mine = ++searches;
    const [page, sum] = await Promise.all([
      api.get(path(), { filter: asked.filter, after: pages.at(-1), truncate: 200 }),
      recount ? api.get([...path(), "count"], { filter: asked.filter }) : total,
    ]);
    if (mine !== searches) return;
    [starts, total] = [pages, sum];
    context.problem(null);
    draw(page);
  }
  const turn = (pages, recount = false) => show(pages, recount).catch(context.problem);

  async function remove(filter, vhost = asked.vhost) {
    let [deleted, kept, after] = [0, 0, ""];
    const done = await attempt("", async () => {
      do {
        const step = await api.delete(["mqtt", "retained", vhost], { query: { filter, after } });
        [deleted, kept, after] = [deleted + step.deleted, kept + step.kept, step.next];
        if (after) say(`${number(deleted)} deleted so far…`);
      } while (after);
    });
    const text = `${plural(deleted, "retained message")} deleted.`;
    if (done) say(kept ? `${text} You may not write the topics of ${number(kept)} more.` : text, kept ? "bad" : "good");
    await Promise.all([turn(deleted > 1 ? [""] : starts, true), context.refresh()]);
  }
  const consequence = "New subscribers no longer get it. Current subscribers are not notified.";
  async function removeOne(topic) {
    if (await sure({ title: "Delete this retained message?", text: [topic, consequence], action: "Delete" })) await remove(topic);
  }
  async function removeAll() {
    const filter = asked.filter || "#";
    const text = `This deletes every retained message that matches ${filter} in ${asked.vhost}: ${number(total.count)} at the last count.`;
    if (await sure({ title: "Delete all matching messages?", text, action: "Delete all", typed: filter })) await remove(filter);
  }

  async function open(topic) {
    let m;
    const load = async () => {
      [m] = (await api.get(path(), { filter: topic, truncate: 1 << 20 })).messages;
      if (!m) throw new Error("The message is no longer retained.");
    };
    if (!(await attempt("", load))) return;
    const about = facts([
      ["Topic", m.topic],
      ["QoS", String(m.qos)],
      ["Expires", m.expires_at ? time(m.expires_at) : "never"],
    ]);
    await dialog("Retained message", () => h("div", { class: "stack" }, about, content(m)));
  }

  const button = (text, onclick, more) => h("button", { type: "button", class: "small", onclick, ...more }, text);
  const row = (m) => ({
    key: m.topic,
    cells: [
      h("button", { type: "button", class: "text name", onclick: () => open(m.topic) }, m.topic),
      h("span", { class: "preview" }, m.payload_encoding === "string" ? m.payload : "(binary)"),
      String(m.qos),
      bytes(m.payload_bytes),
      m.expires_at ? time(m.expires_at) : none("never"),
      button("Delete", () => removeOne(m.topic), { "aria-label": `Delete ${m.topic}` }),
    ],
  });
  const head = [
    "Topic",
    { label: "Payload", from: "s" },
    { label: "QoS", num: true, from: "m" },
    { label: "Size", num: true, from: "m" },
    { label: "Expires", num: true, from: "l" },
    { label: "", num: true },
  ];

  function draw({ messages, next }) {
    result.hidden = false;
    fill(
      result,
      h(
        "header",
        { class: "card-head" },
        h("h2", {}, `${plural(total.count, "message")}, ${bytes(total.bytes)}`),
        h(
          "div",
          { class: "pager" },
          button("Delete all…", removeAll, { class: "small danger-line", disabled: total.count === 0 }),
          button("Back", () => turn(starts.slice(0, -1)), { disabled: starts.length === 1 }),
          h("span", {}, `Page ${number(starts.length)}`),
          button("Next", () => turn([...starts, next]), { disabled: next === null }),
        ),
      ),
      messages.length
        ? plainTable("Retained messages", head, messages.map(row))
        : h(
            "div",
            { class: "empty" },
            h("p", { class: "empty-title" }, "No retained messages"),
            h("p", {}, "You see only topics that you may subscribe to."),
          ),
    );
  }

  const search = form({
    label: "Search retained messages",
    action: "Search",
    reset: false,
    fields: [
      { name: "filter", label: "Topic filter", value: asked.filter, placeholder: "sensors/+/state", help: "+ stands for one level, # for the rest." },
      vhosts && session.vhosts.length > 1 && { ...vhosts, value: asked.vhost },
    ],
    run(v) {
      Object.assign(asked, v);
      context.remember(v);
      result.hidden = true; // its buttons act on the new search
      return show([""], true);
    },
  });
  if (asked.vhost !== undefined) turn([""], true);
  return mqttPage(context, "retained", "Retained messages", [card("", search.element), result]);
}
