// The stored offsets of a stream, which an operator can reset or delete.

import { api } from "./api.js";
import { lagTime } from "./consumers.js";
import { h } from "./dom.js";
import { dialog, form, sure } from "./form.js";
import { number } from "./format.js";
import { ago, badge, count, offset } from "./parts.js";
import { dataTable } from "./table.js";
import { attempt, say } from "./toast.js";

export function storedOffsets(context) {
  const { vhost, name: stream } = context.params;
  const path = ["queues", vhost, stream, "offsets"];

  async function reset(o) {
    const title = `Reset offset ${o.name}`;
    await dialog(
      title,
      (close) =>
        form({
          label: title,
          action: "Reset offset",
          danger: true,
          fields: [
            {
              name: "offset",
              label: "Last processed offset",
              value: String(o.offset),
              required: true,
              help: "The reader resumes after it. Enter first to replay the whole stream, or next to skip all messages so far.",
            },
          ],
          async run(v) {
            await api.put([...path, o.name], { offset: v.offset.trim() });
            say(`Offset ${o.name} reset.`);
            close();
          },
        }).element,
    );
    await table.refresh();
  }

  async function remove(o) {
    const text = "Its reader loses its position. A running shovel starts again at its x-stream-offset.";
    if (!(await sure({ title: `Delete offset ${o.name}?`, action: "Delete offset", text }))) return;
    await attempt(`Offset ${o.name} deleted.`, () => api.delete([...path, o.name]));
    await table.refresh();
  }

  const missed = (o) => o.missed > 0 && [" ", badge(`${number(o.missed)} missed`, { kind: "warn", title: "removed by retention before they were read" })];
  const button = (text, o, run, kind) =>
    h("button", { type: "button", class: `small ${kind}`, "aria-label": `${text} offset ${o.name}`, onclick: () => run(o) }, text);
  const table = dataTable(context, {
    id: "offsets",
    caption: "Stored offsets",
    choosable: false,
    columns: [
      { id: "name", label: "Name", sort: "name", cell: (o) => [o.name, missed(o) || null] },
      { id: "offset", label: "Offset", sort: "offset", num: true, title: "of the last processed message", cell: (o) => offset(o.offset) },
      { id: "lag", label: "Lag", sort: "offset_lag", num: true, title: "messages after the offset", cell: (o) => count(o.offset_lag) },
      { id: "age", label: "Time lag", num: true, from: "s", title: "age of the next message", cell: (o) => lagTime(o.lag_seconds) },
      { id: "at", label: "Stored", sort: "stored_at", num: true, from: "m", cell: (o) => ago(o.stored_at) },
      { id: "actions", label: "Actions", num: true, cell: (o) => [button("Reset", o, reset, ""), " ", button("Delete", o, remove, "danger-line")] },
    ],
    sort: "name",
    filter: "Filter offsets by name",
    one: "stored offset",
    key: (o) => o.name,
    load: (query, signal) => api.get(path, query, signal),
    empty: [h("p", { class: "empty-title" }, "No stored offsets"), h("p", {}, "A shovel from this stream stores its offset here, and resumes there.")],
  });
  return table.element;
}
