// A table of messages, and the details of one message.

import { h } from "./dom.js";
import { bytes, duration, exact, isDate, moment, number, plural, secondOf, valueText } from "./format.js";
import { dialog } from "./form.js";
import { badge, state, time, values } from "./parts.js";
import { facts, plainTable } from "./table.js";

const kinds = { ready: "good", unacknowledged: "warn", parked: "bad", delayed: "" };

// sentAt is the publisher's timestamp of a message in milliseconds; null if there is none, or no
// valid one.
const sentAt = (m) => (m.properties.timestamp && isDate(m.properties.timestamp * 1000) ? m.properties.timestamp * 1000 : null);

const age = (m) => {
  const sent = sentAt(m);
  return sent === null
    ? h("span", { class: "zero", title: "The publisher set no timestamp" }, "–")
    : h("time", { title: exact(sent), datetime: new Date(sent).toISOString() }, duration(Math.max(0, Date.now() - sent)));
};

// deathsOf returns the entries of x-death, the latest first. Publishers may set the header to
// anything.
const deathsOf = (m) => {
  const list = m.properties.headers?.["x-death"];
  return Array.isArray(list) ? list.filter((d) => typeof d?.queue === "string") : [];
};
export const isDeadLetter = (m) => deathsOf(m).length > 0;

const reasons = { rejected: "rejected", expired: "expired", maxlen: "queue full", delivery_limit: "delivery limit" };

// death says why and where a message died, and when.
function death([last]) {
  if (!last) return h("span", { class: "zero" }, "–");
  const at = typeof last.time === "number" && isDate(last.time * 1000) ? last.time * 1000 : null;
  return [
    h("div", {}, last.queue),
    h("div", { class: "address" }, `${reasons[last.reason] ?? valueText(last.reason)}${at ? `, ${moment(at)}` : ""}`),
  ];
}

// messageTable lists messages. actions(message, before) returns buttons, which call before first.
export function messageTable(list, { browsed = false, whole = null, actions = null } = {}) {
  const dead = list.some(isDeadLetter);
  const stream = list.some((m) => m.appended_at);
  const opener = (m, i) =>
    h(
      "button",
      { type: "button", class: "text", "aria-label": `Show message ${m.sequence ?? i + 1}`, onclick: () => show(m, whole, actions) },
      browsed ? m.sequence : number(i + 1),
    );
  const columns = [
    [{ label: stream ? "Offset" : "No.", class: "tight" }, opener],
    stream && [{ label: "Time", class: "tight", from: "s", title: "when the stream received it" }, appended],
    [{ label: "Payload" }, (m) => h("span", { class: "preview" }, m.payload_encoding === "string" ? m.payload.slice(0, 200) : "(binary)")],
    dead && [{ label: "Died in", title: "queue, reason and time" }, (m) => death(deathsOf(m))],
    list.some((m) => m.state && m.state !== "ready") && [{ label: "State", from: "s" }, (m) => state(m.state, kinds[m.state] ?? "")],
    [{ label: "Routing key", from: dead ? "m" : "s" }, (m) => m.routing_key || h("span", { class: "zero" }, "(empty)")],
    [{ label: "Exchange", from: dead ? "l" : "m" }, (m) => m.exchange || h("span", { class: "zero" }, "(default)")],
    !dead && !stream && [{ label: "Age", num: true, from: "m", title: "since the publisher's timestamp" }, age],
    !stream && [{ label: "Requeued", num: true, from: "l", title: "how often a consumer returned it" }, returns],
    [{ label: "Size", num: true, from: "m" }, (m) => bytes(m.payload_bytes)],
    actions && list.some((m) => m.id) && [{ label: "Actions", class: "tight", from: "s" }, (m) => h("div", { class: "row-actions" }, actions(m))],
  ].filter(Boolean);
  return plainTable(
    "Messages",
    columns.map(([head]) => head),
    list.map((m, i) => ({ key: m.sequence ?? i, cells: columns.map(([, cell]) => cell(m, i)) })),
  );
}

const appended = ({ appended_at: at }) => h("time", { datetime: at, title: exact(Date.parse(at)) }, secondOf(Date.parse(at)));

const returns = (m) => (m.delivery_count ? number(m.delivery_count) : m.redelivered ? badge("redelivered") : h("span", { class: "zero" }, "0"));

// show opens a message. whole(message) loads its complete payload.
async function show(m, whole, actions) {
  let message = m;
  let failure = "";
  if (whole) {
    try {
      message = (await whole(m)) ?? m;
    } catch (e) {
      failure = e.message;
    }
  }
  const { headers, ...properties } = message.properties;
  const stream = Boolean(message.appended_at);
  const own = isDeadLetter(message) ? Object.fromEntries(Object.entries(headers).filter(([name]) => !/^x-(first-|last-)?death/.test(name))) : headers;
  await dialog(message.sequence ? `Message ${message.sequence}` : "Message", (close) =>
    h(
      "div",
      { class: "stack" },
      failure ? h("p", { class: "note" }, `This message was loaded earlier. ${failure}`) : null,
      facts([
        stream ? ["Appended", exact(Date.parse(message.appended_at))] : null,
        message.state && !stream ? ["State", state(message.state, kinds[message.state] ?? "")] : null,
        message.id ? ["ID in the queue", message.id] : null,
        ["Exchange", message.exchange || "(default)"],
        ["Routing key", message.routing_key || "(empty)"],
        stream ? null : ["Redelivered", message.redelivered ? "yes" : "no"],
        message.delivery_count !== undefined && !stream ? ["Requeued", plural(message.delivery_count, "time")] : null,
        sentAt(message) ? ["Timestamp", time(sentAt(message))] : null,
        message.expires_at ? ["Expires", time(Date.parse(message.expires_at))] : null,
      ]),
      isDeadLetter(message) ? deaths(deathsOf(message)) : null,
      h("div", {}, h("h3", {}, payloadTitle(message)), h("pre", { class: "payload", tabindex: "0" }, payloadText(message))),
      h("div", {}, h("h3", {}, "Headers"), values(own)),
      h("div", {}, h("h3", {}, "Properties"), values(properties)),
      m.id && actions && !failure ? h("div", { class: "form-foot" }, actions(message, close)) : null,
    ),
  );
}

const deaths = (list) =>
  h(
    "div",
    {},
    h("h3", {}, "Where it died"),
    plainTable(
      "Deaths",
      ["Queue", "Reason", { label: "Times", num: true }, { label: "First", from: "s" }, { label: "Exchange", from: "s" }],
      list.map((d, i) => ({
        key: i,
        cells: [
          d.queue,
          reasons[d.reason] ?? d.reason ?? "–",
          number(d.count),
          time(typeof d.time === "number" ? d.time * 1000 : null),
          d.exchange || "(default)",
        ].map((c) => (c instanceof Node ? c : valueText(c))),
      })),
    ),
  );

export function payloadTitle(m) {
  const part = partial(m) ? `, the first ${bytes(shownBytes(m))} of ${bytes(m.payload_bytes)}` : "";
  return `Payload${m.payload_encoding === "base64" ? " (base64)" : ""}${part || `, ${bytes(m.payload_bytes)}`}`;
}

const shownBytes = (m) =>
  m.payload_encoding === "base64" ? Math.floor((m.payload.replace(/=+$/, "").length * 3) / 4) : new TextEncoder().encode(m.payload).length;
const partial = (m) => shownBytes(m) < m.payload_bytes;

// payloadText formats complete JSON, and returns other text unchanged.
export function payloadText(m) {
  if (m.payload_bytes === 0) return "(empty)";
  if (m.payload_encoding === "string" && /^\s*[[{]/.test(m.payload) && !partial(m)) {
    try {
      return JSON.stringify(JSON.parse(m.payload), null, 2);
    } catch {
      /* it only looked like it */
    }
  }
  return m.payload;
}
