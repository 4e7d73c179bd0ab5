// The history of the cluster: elections, lost nodes, maintenance and alarms.

import { api } from "../api.js";
import { fill, h } from "../dom.js";
import { exact, secondOf } from "../format.js";
import { state } from "../parts.js";
import { link } from "../router.js";
import { plainTable } from "../table.js";

const recoveries = ["leader", "leader_back", "node_returned", "node_revived", "alarm_cleared"];
const tone = (e) => (e.severity === "warning" ? "bad" : recoveries.includes(e.kind) ? "good" : "");

export const eventTable = (events) =>
  plainTable(
    "Cluster events",
    ["Time", { label: "Event", class: "prose" }, { label: "Seen by", from: "s", title: "the nodes that reported the event" }],
    events.map((e) => [
      h("time", { datetime: new Date(e.timestamp).toISOString(), title: exact(e.timestamp) }, secondOf(e.timestamp)),
      state(e.text, tone(e)),
      h("span", { class: "muted" }, e.seen_by.join(", ")),
    ]),
  );

export function eventsPage(context) {
  const list = h("section", { class: "card flush" });
  context.live(
    (signal) => api.get(["cluster", "events"], {}, signal),
    (events) => fill(list, eventTable(events)),
  );
  return {
    title: "Cluster events",
    about: "The last 500 events, as the running nodes saw them",
    crumbs: [["Cluster", link("cluster")]],
    body: list,
  };
}
