// Form fields that select messages, to browse or move them.

import { field } from "./form.js";

const places = [
  { value: "text", label: "Payload text" },
  { value: "header", label: "Header: name or name=value" },
  { value: "message_id", label: "Message ID" },
  { value: "correlation_id", label: "Correlation ID" },
];

export const searchFields = () => [
  field({ name: "searchIn", label: "Search by", type: "select", options: places, value: "text" }),
  field({ name: "searchFor", label: "Search for", type: "search", placeholder: "Case-sensitive" }),
];

export const filterFields = () => [
  field({ name: "filterKey", label: "Routing key is", help: "Leave empty for any." }),
  field({ name: "filterExchange", label: "Published to exchange", help: "Leave empty for any; amq.default is the default exchange." }),
  field({ name: "filterHeaders", label: "Has these headers", type: "arguments" }),
];

// filterOf returns the filter for the API, without empty fields.
export function filterOf(v) {
  const filter = {};
  if (v.filterKey) filter.routing_key = v.filterKey;
  if (v.filterExchange) filter.exchange = v.filterExchange;
  if (Object.keys(v.filterHeaders).length) filter.headers = v.filterHeaders;
  if (v.searchFor && v.searchIn === "header") {
    const [, name, value] = v.searchFor.match(/^([^=]*)(?:=(.*))?$/s);
    filter.headers = { ...filter.headers, [name]: value ?? null };
  } else if (v.searchFor) filter[v.searchIn] = v.searchFor;
  return filter;
}
