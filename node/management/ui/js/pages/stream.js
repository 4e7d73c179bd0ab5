// One stream: its offsets, retention and consumers, its messages, publishing, and its bindings.

import { api } from "../api.js";
import { bindingsOf } from "../bindings.js";
import { browser } from "../browse.js";
import { chart, gauges, rates, spanChoice } from "../chart.js";
import { consumerTable } from "../consumers.js";
import { fill, h } from "../dom.js";
import { bytes, duration, number, plural, rate, short } from "../format.js";
import { storedOffsets } from "../offsets.js";
import { ago, card, offset, tabs, tile, time, values } from "../parts.js";
import { publisher } from "../publish.js";
import { link } from "../router.js";
import { facts } from "../table.js";
import { pick, remove, showAsItsKind } from "./queue.js";

const stored = [{ id: "messages", label: "Stored", color: 5 }];
const traffic = [
  { id: "publish", label: "Published", color: 2 },
  { id: "deliver_get", label: "Delivered", color: 1 },
  { id: "ack", label: "Acknowledged", color: 3 },
];

const pages = {
  "": ["Overview", overview],
  messages: ["Messages", (context) => browser(context, { stream: true })],
  offsets: ["Stored offsets", storedOffsets],
  publish: ["Publish", publish],
  bindings: ["Bindings", (context) => bindingsOf(context, { vhost: context.params.vhost, name: context.params.name, kind: "queue" })],
};

export function streamPage(context) {
  const { vhost, name } = context.params;
  const tab = Object.hasOwn(pages, context.params.tab) ? context.params.tab : "";
  showAsItsKind(context, "streams");
  return {
    title: name,
    about: `Stream in virtual host ${vhost}`,
    crumbs: [["Streams", link("streams")]],
    actions: h("button", { type: "button", class: "danger-line", onclick: () => remove(vhost, name, "stream") }, "Delete"),
    body: [
      tabs(
        `Pages of stream ${name}`,
        Object.entries(pages).map(([id, [text]]) => [id, text, link("streams", vhost, name, ...(id ? [id] : []))]),
        tab,
      ),
      pages[tab][1](context),
    ],
  };
}

function overview(context) {
  const { vhost, name } = context.params;
  const empty = "No samples yet. The first appear in 10 seconds.";
  const length = chart({ title: "Messages", series: stored, format: short, fill: true, empty });
  const rated = chart({ title: "Message rates", series: traffic, format: rate, empty });
  const choice = spanChoice(() => context.refresh(), { longest: 600 });
  const numbers = h("dl", { class: "tiles" });
  const readers = h("section", { class: "card flush" });
  const table = consumerTable(context, { queue: false, stream: true });
  const more = h("div", { class: "columns even" });
  context.live(
    (signal) => {
      const { age, incr } = choice.span;
      return api.get(["queues", vhost, name], { msg_rates_age: age, msg_rates_incr: incr, lengths_age: age, lengths_incr: incr }, signal);
    },
    (q) => {
      if (!q.stream) return; // showAsItsKind leaves the page
      fill(numbers, tiles(q));
      fill(readers, h("header", { class: "card-head" }, h("h2", {}, "Consumers")), table(q.consumer_details));
      length.update(gauges(pick(q, stored), q.samples_since));
      rated.update(rates(pick(q.message_stats, traffic), q.samples_since));
      fill(more, card("Retention", h("div", { class: "stack" }, retention(q))), card("About this stream", about(q)));
    },
  );
  return h(
    "div",
    { class: "stack" },
    numbers,
    readers,
    h("div", { class: "form-foot" }, choice.element),
    h("div", { class: "columns even" }, card(null, length.element), card(null, rated.element)),
    more,
  );
}

function tiles(q) {
  const s = q.stream;
  const end = (label, at, when, start) =>
    tile(label, offset(at), at === null ? "no messages" : ago(when), link("streams", q.vhost, q.name, "messages", { start }));
  const perSecond = (name) => rate(q.message_stats?.[`${name}_details`]?.rate ?? 0);
  return [
    end("First offset", s.first_offset, s.first_timestamp, "oldest"),
    end("Last offset", s.last_offset, s.last_timestamp),
    tile("Size", bytes(s.size_bytes), plural(q.messages, "message")),
    tile("Published", perSecond("publish"), `${perSecond("deliver_get")} delivered`),
    tile(
      "Highest lag",
      number(s.max_offset_lag),
      s.max_offset_lag ? `${duration(s.max_lag_seconds * 1000)} behind` : plural(q.consumers, "consumer"),
    ),
  ];
}

function retention(q) {
  const s = q.stream;
  const limit = (text, source, key) => {
    const from = { argument: `argument x-${key}`, policy: `policy ${q.policy}`, operator_policy: `operator policy ${q.operator_policy}` }[source];
    return source ? [text, h("span", { class: "muted" }, `, from ${from}`)] : "unlimited";
  };
  return [
    facts([
      ["Maximum age", limit(duration(s.max_age_seconds * 1000), s.max_age_source, "max-age")],
      ["Maximum size", limit(bytes(s.max_bytes), s.max_bytes_source, "max-length-bytes")],
      ["First message", time(s.first_timestamp)],
      ["Last message", time(s.last_timestamp)],
    ]),
    s.max_age_source || s.max_bytes_source
      ? null
      : h("p", { class: "note" }, "This stream grows until the disk is full. Set max-age or max-length-bytes in a policy."),
  ];
}

const about = (q) =>
  facts([
    ["Leader", q.leader],
    ["Replicas", `${q.members.join(", ")}${q.online.length < q.members.length ? ` (answering: ${q.online.join(", ")})` : ""}`],
    ["Arguments", values(q.arguments)],
    ["Policy", q.policy ?? "none"],
    ["Operator policy", q.operator_policy ?? "none"],
    ["Effective policy", values(q.effective_policy_definition)],
  ]);

function publish(context) {
  const { vhost, name } = context.params;
  return card("Publish a message", publisher({ vhost, exchange: "", key: name, about: "Appended to this stream through the default exchange." }));
}
