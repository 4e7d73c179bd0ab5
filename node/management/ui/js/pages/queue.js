// One queue, on several pages: how it is, its messages, moving them, publishing and getting, its bindings, its consumers.

import { api } from "../api.js";
import { bindingsOf } from "../bindings.js";
import { chart, gauges, rates, spanChoice } from "../chart.js";
import { consumerTable } from "../consumers.js";
import { fill, h } from "../dom.js";
import { bytes, duration, plural, rate, short } from "../format.js";
import { sure } from "../form.js";
import { getPart } from "../get.js";
import { browser } from "../browse.js";
import { mover } from "../move.js";
import { card, connectionLink, drops, features, state, tabs, tile, values } from "../parts.js";
import { publisher } from "../publish.js";
import { go, link } from "../router.js";
import { facts } from "../table.js";
import { attempt } from "../toast.js";
import { why } from "../why.js";

const waiting = [
  { id: "messages", label: "All", color: 5 },
  { id: "messages_ready", label: "Ready", color: 1 },
  { id: "messages_unacknowledged", label: "Unacknowledged", color: 2 },
];
const traffic = [
  { id: "publish", label: "Published", color: 2 },
  { id: "deliver_get", label: "Delivered", color: 1 },
  { id: "ack", label: "Acknowledged", color: 3 },
  { id: "redeliver", label: "Redelivered", color: 6 },
  { id: "get_empty", label: "Empty gets", color: 5 },
];

const pages = { "": overview, messages: (c) => browser(c), move: (c) => mover(c), publish, bindings, consumers };
const labels = { "": "Overview", messages: "Messages", move: "Move", publish: "Publish and get", bindings: "Bindings", consumers: "Consumers" };

export function queuePage(context) {
  const { vhost, name, tab = "" } = context.params;
  const part = pages[tab] ?? overview;
  showAsItsKind(context, "queues");
  return {
    title: name,
    about: `Queue in virtual host ${vhost}`,
    crumbs: [["Queues", link("queues")]],
    actions: [
      h("button", { type: "button", onclick: () => purge(context) }, "Purge"),
      h("button", { type: "button", class: "danger-line", onclick: () => remove(vhost, name) }, "Delete"),
    ],
    body: [
      tabs(
        `Pages of queue ${name}`,
        Object.entries(labels).map(([id, text]) => [id, text, link("queues", vhost, name, ...(id ? [id] : []))]),
        tab,
      ),
      part(context),
    ],
  };
}

// showAsItsKind moves on to the page of a stream, or of a queue, if the object is not of the
// section. Links in bindings and elsewhere do not know its type.
export function showAsItsKind(context, section) {
  const { vhost, name, tab } = context.params;
  const request = new AbortController();
  context.onEnd(() => request.abort());
  api.get(["queues", vhost, name], { columns: "type" }, request.signal).then(
    ({ type }) => {
      const right = type === "stream" ? "streams" : "queues";
      if (right !== section && !request.signal.aborted) location.replace(link(right, vhost, name, ...(tab ? [tab] : [])));
    },
    () => {}, // the page reports its own errors
  );
}

function overview(context) {
  const { vhost, name } = context.params;
  const queued = chart({
    title: "Messages",
    series: waiting,
    format: short,
    fill: true,
    empty: "No samples yet. The first appear in 10 seconds.",
  });
  const rated = chart({
    title: "Message rates",
    series: traffic,
    format: rate,
    empty: "No samples yet. The first appear in 10 seconds.",
  });
  const choice = spanChoice(() => context.refresh(), { longest: 600 });
  const about = h("section", { class: "card" });
  const reason = h("p", { class: "verdict", role: "status" });
  const numbers = h("dl", { class: "tiles" });
  const more = h("div", { class: "columns" });
  context.live(
    (signal) => {
      const { age, incr } = choice.span;
      return api.get(["queues", vhost, name], { msg_rates_age: age, msg_rates_incr: incr, lengths_age: age, lengths_incr: incr }, signal);
    },
    (q) => {
      fill(reason, why(q));
      fill(
        numbers,
        tile("Ready", q.messages_ready, bytes(q.message_bytes_ready)),
        tile("Oldest ready", readyAge(q), q.messages_ready ? "time in this queue" : "no ready messages"),
        tile("Unacknowledged", q.messages_unacknowledged, bytes(q.message_bytes_unacknowledged)),
        tile("Delayed", q.messages_delayed, "delayed retry"),
        tile("Parked", q.messages_parked, "over a delivery or routing limit"),
        tile(
          "Consumers",
          q.consumers,
          q.single_active_consumer_tag ? `active: ${q.single_active_consumer_tag}` : "",
          link("queues", vhost, name, "consumers"),
        ),
      );
      queued.update(gauges(pick(q, waiting), q.samples_since));
      rated.update(rates(pick(q.message_stats, traffic), q.samples_since));
      fill(
        about,
        h("h2", {}, "About this queue"),
        facts([
          ["Features", features(q)],
          ["State", state(q.state, "good")],
          ["Leader", q.leader],
          ["Replicas", `${q.members.join(", ")}${q.online.length < q.members.length ? ` (answering: ${q.online.join(", ")})` : ""}`],
          ["Size of all messages", bytes(q.message_bytes)],
          ["Dropped messages", drops(q.messages_dropped_by_reason).reasons || "none"],
          ["Policy", q.policy ?? "none"],
          ["Operator policy", q.operator_policy ?? "none"],
          q.exclusive ? ["Exclusive to", q.owner_pid_details ? connectionLink(q.owner_pid_details) : "a connection"] : null,
        ]),
      );
      fill(more, card("Arguments", values(q.arguments)), card("Effective policy", values(q.effective_policy_definition)));
    },
  );
  return h(
    "div",
    { class: "stack" },
    reason,
    numbers,
    h("div", { class: "form-foot" }, choice.element),
    h("div", { class: "columns even" }, card(null, queued.element), card(null, rated.element)),
    about,
    more,
  );
}

export const readyAge = (q) => (q.oldest_ready_age_seconds === 0 ? "< 1 s" : duration(q.oldest_ready_age_seconds * 1000 || null));

export const pick = (o, series) => Object.fromEntries(series.map((s) => [s.id, o[`${s.id}_details`]]));

function publish(context) {
  const { vhost, name } = context.params;
  return h(
    "div",
    { class: "columns" },
    card("Publish a message", publisher({ vhost, exchange: "", key: name, about: "Published to this queue through the default exchange." })),
    card("Get messages", getPart({ vhost, name })),
  );
}

function bindings(context) {
  const { vhost, name } = context.params;
  return bindingsOf(context, { vhost, name, kind: "queue" });
}

function consumers(context) {
  const { vhost, name } = context.params;
  const box = h("section", { class: "card flush" });
  const table = consumerTable(context, { queue: false });
  context.live(
    (signal) => api.get(["queues", vhost, name], { columns: "consumer_details" }, signal),
    (q) => fill(box, table(q.consumer_details)),
  );
  return box;
}

async function counts(vhost, name) {
  return api.get(["queues", vhost, name], { columns: "messages,messages_ready,consumers" });
}

async function purge(context) {
  const { vhost, name } = context.params;
  await attempt("", async () => {
    const q = await counts(vhost, name);
    const yes = await sure({
      title: `Purge ${name}?`,
      action: "Purge queue",
      text: `${plural(q.messages_ready, "ready message")} will be deleted. Unacknowledged messages stay.`,
    });
    if (!yes) return;
    await attempt(`Queue ${name} purged.`, () => api.delete(["queues", vhost, name, "contents"]));
    await context.refresh();
  });
}

export async function remove(vhost, name, kind = "queue") {
  await attempt("", async () => {
    const q = await counts(vhost, name);
    const yes = await sure({
      title: `Delete ${kind} ${name}?`,
      action: `Delete ${kind}`,
      typed: q.messages > 0 || q.consumers > 0 ? name : undefined,
      text: [
        q.messages ? `${plural(q.messages, "message")} will be lost.` : "It is empty.",
        q.consumers ? `${plural(q.consumers, "consumer")} will be cancelled.` : null,
      ],
    });
    const done = `${kind === "stream" ? "Stream" : "Queue"} ${name} deleted.`;
    if (yes && (await attempt(done, () => api.delete(["queues", vhost, name])))) go(`${kind}s`);
  });
}
