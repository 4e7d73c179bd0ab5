// Consumers of a queue or a channel.

import { h } from "./dom.js";
import { duration, number, rate } from "./format.js";
import { channelLink, count, offset, queueLink, state, values } from "./parts.js";
import { link } from "./router.js";
import { plainTable } from "./table.js";

const words = { up: ["active", "good"], single_active: ["active", "good"], waiting: ["waiting", ""] };
const keyOf = (c) => `${c.channel_details.name} ${c.consumer_tag} ${c.queue.name}`;

// maxShown is how many of a stream's consumers the table shows, the slowest first.
const maxShown = 100;

// consumerTable returns a function that draws lists of consumers. Rates are differences to the
// previous list.
export function consumerTable(context, { queue = true, stream = false } = {}) {
  let before = { at: 0, all: new Map() };
  let changes = new Map(); // per second
  let soon = 0;
  context.onEnd(() => clearTimeout(soon));

  function measure(list) {
    const now = { at: performance.now(), all: new Map(list.map((c) => [keyOf(c), c])) };
    const seconds = (now.at - before.at) / 1000;
    if (before.at && seconds < 1) return; // too little to tell
    const change = (c, name) => (c[name] - before.all.get(keyOf(c))?.[name]) / seconds;
    // messages_delivered of a stream's consumer is up to five seconds old.
    const of = (c) => ({ read: change(c, "next_offset" in c ? "next_offset" : "messages_delivered"), lag: change(c, "offset_lag") });
    if (before.at) changes = new Map(list.map((c) => [keyOf(c), of(c)]));
    else if (list.length) soon = setTimeout(() => context.refresh(), 1500);
    before = now;
  }

  const client = (c) => {
    const tag = h("span", { class: "address" }, c.consumer_tag);
    return c.channel_details.name ? channelLink(c.channel_details.name, c.channel_details, c.channel_details.number, c.consumer_tag) : tag;
  };

  const speed = (c) => rate(changes.has(keyOf(c)) ? changes.get(keyOf(c)).read || 0 : undefined);
  const unacked = (c) => (full(c) ? h("strong", { class: "warn-text" }, number(c.messages_unacknowledged)) : count(c.messages_unacknowledged));

  return (list) => {
    measure(list);
    if (!list.length) {
      const text = queue ? "This channel consumes from no queue." : "Messages stay in the queue until a client consumes them.";
      return h(
        "div",
        { class: "empty" },
        h("p", { class: "empty-title" }, "No consumers"),
        h("p", {}, stream ? "Messages stay in the stream until retention removes them." : text),
      );
    }
    const lags = stream || list.some((c) => "offset_lag" in c);
    const columns = [
      ["Consumer", client],
      queue && ["Queue", (c) => queueLink(c.queue.vhost, c.queue.name)],
      stream && [{ label: "Progress", from: "s" }, (c) => progress(c, changes.get(keyOf(c)))],
      lags && [{ label: "Next offset", num: true, from: "s", title: "of the next message that it receives" }, nextOffset],
      lags && [{ label: "Lag", num: true, title: "messages that it has yet to receive" }, (c) => count(c.offset_lag)],
      lags && [{ label: "Time lag", num: true, title: "age of its next message" }, (c) => lagTime(c.lag_seconds)],
      [{ label: "Rate", num: true, from: stream ? "m" : null, title: "messages delivered per second" }, speed],
      [{ label: "Unacked", num: true, from: stream ? "m" : null, title: "delivered, not yet acknowledged" }, unacked],
      [
        { label: "Prefetch", num: true, from: stream ? "l" : null, title: "most unacknowledged messages that it may hold" },
        (c) => (c.prefetch_count ? number(c.prefetch_count) : "no limit"),
      ],
      stream && [{ label: "Node", from: "l" }, (c) => c.channel_details.node],
      !stream && [{ label: "State", from: "s" }, (c) => state(...(words[c.activity_status] ?? [c.activity_status, "warn"]))],
      !stream && [{ label: "Acknowledges", from: "m" }, (c) => (c.ack_required ? "yes" : "no")],
      [{ label: "Arguments", from: "l" }, (c) => values(c.arguments)],
    ].filter(Boolean);
    const shown = stream ? slowestFirst(list).slice(0, maxShown) : list;
    return [
      plainTable(
        "Consumers",
        columns.map(([head]) => head),
        shown.map((c) => ({ key: keyOf(c), cells: columns.map(([, cell]) => cell(c)) })),
      ),
      shown.length < list.length ? h("div", { class: "table-foot" }, `The ${maxShown} slowest of ${number(list.length)} consumers.`) : null,
    ];
  };
}

// keepsUp is the time lag, in seconds, below which a consumer counts as up to date.
const keepsUp = 2;

// slowestFirst keeps consumers that are up to date in their order, so that rows do not jump.
function slowestFirst(list) {
  const lag = (c) => (c.lag_seconds < keepsUp ? 0 : (c.offset_lag ?? Number.MAX_SAFE_INTEGER));
  return [...list].sort((a, b) => lag(b) - lag(a));
}

export const lagTime = (seconds) => (seconds ? duration(seconds * 1000) : count(seconds));

const nextOffset = (c) =>
  "next_offset" in c
    ? h("a", { href: link("streams", c.queue.vhost, c.queue.name, "messages", { start: "offset", at: c.next_offset }) }, offset(c.next_offset))
    : "–";

// progress says how the lag of a stream's consumer develops.
function progress(c, change) {
  if (!("offset_lag" in c)) return state("unknown", "warn");
  if (c.lag_seconds < keepsUp) return state("up to date", "good");
  if (change?.lag < 0)
    return [state("catching up", ""), h("div", { class: "address" }, `about ${duration((c.offset_lag / -change.lag) * 1000)} left`)];
  if (change?.read === 0) return [state("stalled", "bad"), full(c) ? h("div", { class: "address" }, "at its prefetch limit") : null];
  return state(change?.lag > 0 ? "falling behind" : "behind", "warn");
}

// full reports whether a consumer receives nothing until it acknowledges something.
const full = (c) => c.ack_required && c.prefetch_count > 0 && c.messages_unacknowledged >= c.prefetch_count;
