// The form that says where browsing a stream starts, and in which direction. Its values are in the
// page's address, so that other pages can link to an offset.

import { exact } from "./format.js";
import { form } from "./form.js";

const starts = [
  { value: "", label: "Newest message" },
  { value: "oldest", label: "Oldest message" },
  { value: "offset", label: "Offset" },
  { value: "time", label: "Time" },
];
const directions = [
  { value: "", label: "Forward" },
  { value: "backward", label: "Backward" },
];

// streamStart returns {element, query(), reverseAt(offset)}. query has the API's parameters for the
// first page.
export function streamStart(context, onChange) {
  const given = (name) => context.query.get(name) ?? "";
  const local = (ms) => exact(ms).slice(0, 19).replace(" ", "T");
  const moment = (given("start") === "time" && Date.parse(given("at"))) || Date.now() - 3600e3;
  const { element, fields } = form({
    label: "Start of browsing",
    action: "Go",
    reset: false,
    fields: [
      { name: "start", label: "Start at", type: "select", options: starts, value: given("start") },
      {
        name: "offset",
        label: "Offset",
        inputmode: "numeric",
        pattern: "\\d+",
        required: true,
        value: given("start") === "offset" ? given("at") : "",
      },
      { name: "time", label: "Local time", type: "datetime-local", step: 1, required: true, value: local(moment) },
      { name: "direction", label: "Direction", type: "select", options: directions, value: given("direction") },
    ],
    run(v) {
      const at = v.start === "offset" ? v.offset : v.start === "time" ? new Date(v.time).toISOString() : "";
      context.remember({ start: v.start, at, direction: at && v.direction });
      onChange();
    },
  });
  element.classList.add("inline");

  function showFields() {
    const start = fields.start.read();
    for (const [name, shown] of Object.entries({
      offset: start === "offset",
      time: start === "time",
      direction: start === "offset" || start === "time",
    })) {
      fields[name].element.hidden = fields[name].input.disabled = !shown;
    }
  }
  fields.start.input.addEventListener("change", showFields);
  showFields();

  function query() {
    const direction = given("direction");
    const queries = { oldest: {}, offset: { from: given("at"), direction }, time: { time: given("at"), direction } };
    return queries[given("start")] ?? { direction: "backward" };
  }

  function reverseAt(offset) {
    fields.direction.input.value = query().direction === "backward" ? "" : "backward";
    fields.start.input.value = "offset";
    fields.offset.input.value = offset;
    showFields();
    element.requestSubmit();
  }
  return { element, query, reverseAt };
}
