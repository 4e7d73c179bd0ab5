// All queues, and a form for a new one.

import { api } from "../api.js";
import { h } from "../dom.js";
import { bytes, rate } from "../format.js";
import { folded, form } from "../form.js";
import { badge, chosenVHost, count, features, queueLink, scoped, vhostColumn, vhostField, withVHost } from "../parts.js";
import { queueArguments } from "../known.js";
import { session } from "../session.js";
import { dataTable } from "../table.js";
import { say } from "../toast.js";
import { trend } from "../why.js";
import { readyAge } from "./queue.js";

export const perSecond = (name) => ({
  sort: `message_stats.${name}_details.rate`,
  num: true,
  cell: (q) => rateCell(q.message_stats?.[`${name}_details`]?.rate),
});
const rateCell = (n) => (n ? rate(n) : h("span", { class: "zero" }, "0/s"));

// marked is a queue's name, with what an operator should know of it.
export const marked = (q) => [queueLink(q.vhost, q.name), q.consumers ? null : [" ", badge("no consumers", { kind: q.messages ? "warn" : "" })]];

// trendCell says by how much a queue grows or shrinks; growing stands out.
export function trendCell(q) {
  const change = trend(q);
  if (!change) return h("span", { class: "zero" }, "steady");
  return change > 0 ? h("strong", { class: "warn-text" }, `+${rate(change)}`) : `−${rate(-change)}`;
}

const queueColumns = [
  { id: "name", label: "Name", sort: "name", cell: marked, needs: ["consumers", "messages"] },
  vhostColumn,
  { id: "ready", label: "Ready", sort: "messages_ready", num: true, cell: (q) => count(q.messages_ready) },
  { id: "age", label: "Oldest", sort: "oldest_ready_age_seconds", num: true, from: "m", title: "age of the oldest ready message", cell: readyAge },
  {
    id: "trend",
    label: "Trend",
    sort: "messages_details.rate",
    num: true,
    title: "messages that the queue gains or loses per second",
    cell: trendCell,
    needs: ["messages_details", "message_stats.publish_details"],
  },
  {
    id: "unacked",
    label: "Unacked",
    sort: "messages_unacknowledged",
    num: true,
    from: "s",
    title: "delivered, not yet acknowledged",
    cell: (q) => count(q.messages_unacknowledged),
  },
  { id: "total", label: "Total", sort: "messages", num: true, from: "l", off: true, cell: (q) => count(q.messages) },
  {
    id: "parked",
    label: "Parked",
    sort: "messages_parked",
    num: true,
    from: "l",
    off: true,
    title: "over a delivery or routing limit",
    cell: (q) => count(q.messages_parked),
  },
  {
    id: "delayed",
    label: "Delayed",
    sort: "messages_delayed",
    num: true,
    from: "l",
    off: true,
    title: "waiting for a delayed retry",
    cell: (q) => count(q.messages_delayed),
  },
  { id: "bytes", label: "Size", sort: "message_bytes", num: true, from: "l", off: true, cell: (q) => bytes(q.message_bytes) },
  { id: "in", label: "Published", from: "m", title: "messages that arrive per second", ...perSecond("publish") },
  { id: "out", label: "Delivered", from: "m", title: "messages delivered per second", ...perSecond("deliver_get") },
  { id: "ack", label: "Acked", from: "m", title: "messages acknowledged per second", ...perSecond("ack") },
  { id: "consumers", label: "Consumers", sort: "consumers", num: true, from: "m", cell: (q) => count(q.consumers) },
  {
    id: "features",
    label: "Features",
    from: "l",
    cell: features,
    needs: ["type", "durable", "auto_delete", "exclusive", "arguments", "policy", "operator_policy", "effective_policy_definition"],
  },
];

export function queuesPage(context) {
  const table = dataTable(context, {
    id: "queues",
    caption: "Queues",
    columns: withVHost(queueColumns),
    sort: "name",
    filter: "Filter queues by name",
    one: "queue",
    needs: ["name", "vhost"],
    key: (q) => `${q.vhost}\u0000${q.name}`,
    load: (query, signal) => api.get(scoped("queues"), { ...query, kind: "queue" }, signal),
    empty: [h("p", { class: "empty-title" }, "No queues yet"), h("p", {}, "Clients usually declare their queues. You can also declare one below.")],
  });
  const declare = form({
    label: "Declare a queue",
    action: "Declare queue",
    fields: [
      vhostField(),
      { name: "name", label: "Name", required: true, maxlength: 255 },
      {
        name: "type",
        label: "Type",
        type: "select",
        options: [{ value: "", label: "Virtual host's default" }, "classic", "quorum"],
        value: "",
        help: "All queues are replicated to every node. Streams have their own page.",
      },
      {
        name: "durability",
        label: "Durability",
        type: "select",
        options: [
          { value: "durable", label: "Durable" },
          { value: "transient", label: "Transient" },
        ],
        value: "durable",
      },
      { name: "autoDelete", label: "Auto-delete", type: "checkbox", help: "Delete the queue when its last consumer leaves." },
      { name: "args", label: "Arguments", type: "arguments", known: queueArguments },
    ],
    async run(v) {
      const args = v.type ? { "x-queue-type": v.type, ...v.args } : v.args;
      await api.put(["queues", chosenVHost(v), v.name], { durable: v.durability === "durable", auto_delete: v.autoDelete, arguments: args });
      say(`Queue ${v.name} declared.`);
      await table.refresh();
    },
  });
  return {
    title: "Queues",
    about: session.vhost === null ? null : `In virtual host ${session.vhost}`,
    body: [table.element, folded("Declare a queue", declare.element)],
  };
}
