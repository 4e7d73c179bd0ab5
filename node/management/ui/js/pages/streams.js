// All streams, and a form for a new one.

import { api } from "../api.js";
import { h } from "../dom.js";
import { bytes, duration } from "../format.js";
import { folded, form } from "../form.js";
import { ago, chosenVHost, count, offset, scoped, streamLink, vhostColumn, vhostField, withVHost } from "../parts.js";
import { lagTime } from "../consumers.js";
import { session } from "../session.js";
import { dataTable } from "../table.js";
import { say } from "../toast.js";
import { perSecond } from "./queues.js";

// fact is a column that shows a field of the API's "stream".
const fact = (name, label, show, more) => ({ id: name, label, sort: `stream.${name}`, num: true, cell: (q) => show(q.stream[name]), ...more });

function retention({ stream: s }) {
  const limits = [s.max_age_seconds !== null && duration(s.max_age_seconds * 1000), s.max_bytes !== null && bytes(s.max_bytes)].filter(Boolean);
  return limits.length ? limits.join(" or ") : h("span", { class: "zero" }, "unlimited");
}

const streamColumns = [
  { id: "name", label: "Name", sort: "name", cell: (q) => streamLink(q.vhost, q.name) },
  vhostColumn,
  { id: "messages", label: "Messages", sort: "messages", num: true, from: "s", cell: (q) => count(q.messages) },
  fact("first_offset", "First offset", offset, { from: "l", off: true }),
  fact("last_offset", "Last offset", offset, { from: "l", off: true }),
  fact("size_bytes", "Size", bytes),
  { id: "retention", label: "Retention", from: "l", cell: retention, needs: ["stream.max_bytes", "stream.max_age_seconds"] },
  fact("first_timestamp", "First message", ago, { from: "l", off: true }),
  fact("last_timestamp", "Last message", ago, { from: "l" }),
  { id: "in", label: "Published", from: "m", title: "messages that arrive per second", ...perSecond("publish") },
  { id: "out", label: "Delivered", from: "l", off: true, title: "messages delivered per second", ...perSecond("deliver_get") },
  { id: "consumers", label: "Consumers", sort: "consumers", num: true, from: "m", cell: (q) => count(q.consumers) },
  fact("max_offset_lag", "Lag", count, { title: "messages that the slowest consumer has yet to receive" }),
  fact("max_lag_seconds", "Time lag", lagTime, { from: "s", title: "age of the slowest consumer's next message" }),
];

export function streamsPage(context) {
  const table = dataTable(context, {
    id: "streams",
    caption: "Streams",
    columns: withVHost(streamColumns),
    sort: "name",
    filter: "Filter streams by name",
    one: "stream",
    needs: ["name", "vhost", "stream.next_offset"],
    key: (q) => `${q.vhost}\u0000${q.name}`,
    load: (query, signal) => api.get(scoped("queues"), { ...query, kind: "stream" }, signal),
    empty: [
      h("p", { class: "empty-title" }, "No streams yet"),
      h("p", {}, "A stream keeps its messages until retention removes them. Each consumer reads it at its own offset."),
    ],
  });
  const declare = form({
    label: "Declare a stream",
    action: "Declare stream",
    fields: [
      vhostField(),
      { name: "name", label: "Name", required: true, maxlength: 255 },
      { name: "age", label: "Maximum age", placeholder: "7D", help: "A number and Y, M, D, h, m or s." },
      {
        name: "size",
        label: "Maximum size (MiB)",
        type: "number",
        min: 1,
        help: "Without a limit or a policy, the stream grows until the disk is full.",
      },
    ],
    async run(v) {
      const args = { "x-queue-type": "stream" };
      if (v.age) args["x-max-age"] = v.age;
      if (v.size) args["x-max-length-bytes"] = v.size * 2 ** 20;
      await api.put(["queues", chosenVHost(v), v.name], { durable: true, arguments: args });
      say(`Stream ${v.name} declared.`);
      await table.refresh();
    },
  });
  return {
    title: "Streams",
    about: session.vhost === null ? null : `In virtual host ${session.vhost}`,
    body: [table.element, folded("Declare a stream", declare.element)],
  };
}
