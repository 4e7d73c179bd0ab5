// The icons of the pages, on a grid of 16.

import { h } from "./dom.js";

const paths = {
  overview: "M2 13V9m4 4V4m4 9V7m4 6V2",
  connections: "M6 4.500 4.500 3a2.500 2.500 0 0 0-3 3L4 8.500m6 3 1.500 1.500a2.500 2.500 0 0 0 3.500-3.500L12.500 7M5.500 10.500l5-5",
  channels: "M2 4h12M2 8h12M2 12h12M5 2.500v3M11 6.500v3M7 10.500v3",
  exchanges: "M2 5h9.500m0 0L9 2.500M11.500 5 9 7.500M14 11H4.500m0 0L7 8.500M4.500 11 7 13.500",
  queues: "M2 3.500h12v9H2zM6 3.500v9M10 3.500v9",
  streams: "M2 4.500v7M5 4.500v7M8 4.500v7M10.500 8h4m0 0-2-2m2 2-2 2",
  cluster:
    "M8 2.500v3.500m0 0-4.500 5M8 6l4.500 5M3.500 11h9M8 4a1.500 1.500 0 1 0 0-3 1.500 1.500 0 0 0 0 3ZM3 14a1.700 1.700 0 1 0 0-3.400A1.700 1.700 0 0 0 3 14Zm10 0a1.700 1.700 0 1 0 0-3.400A1.700 1.700 0 0 0 13 14Z",
  admin: "M8 7.500a2.800 2.800 0 1 0 0-5.600 2.800 2.800 0 0 0 0 5.600ZM2.500 14.500c.5-3 2.700-4.500 5.500-4.500s5 1.500 5.500 4.500",
  route:
    "M3.500 14.500a1.800 1.800 0 1 0 0-3.600 1.800 1.800 0 0 0 0 3.600Zm9-9.500a1.800 1.800 0 1 0 0-3.600 1.800 1.800 0 0 0 0 3.600ZM5.500 12.500H9A2.200 2.200 0 0 0 9 8H6.500A2.200 2.200 0 0 1 6.500 3.500h4",
  alert: "M8 1.800 15 14H1ZM8 6v4m0 2v.2",
  menu: "M2 4h12M2 8h12M2 12h12",
  refresh: "M13.500 8a5.500 5.500 0 1 1-1.600-3.900L13.500 5.700M13.500 2v3.700H9.800",
  theme: "M8 1.800v12.400M8 14.200A6.200 6.200 0 1 0 8 1.800a6.200 6.200 0 0 0 0 12.400ZM10 3v10m2-8.500v7",
  logout: "M6.500 2H2.500v12h4M10 11l3.500-3L10 5m3.500 3h-8",
  plus: "M8 3v10M3 8h10",
  close: "M3.500 3.500l9 9m0-9-9 9",
  columns: "M2 2.500h12v11H2zM8 2.500v11",
  up: "M8 12.500v-9m0 0L4.500 7M8 3.500 11.500 7",
  down: "M8 3.500v9m0 0L4.500 9M8 12.500 11.500 9",
  left: "M10 3 5 8l5 5",
  right: "M6 3l5 5-5 5",
  check: "M3 8.500 6.500 12 13 4.500",
};

// icon returns an icon. It stands next to a text with the same meaning, so screen readers skip it.
export const icon = (name) =>
  h("svg", { class: "icon", viewBox: "0 0 16 16", "aria-hidden": "true", focusable: "false" }, h("path", { d: paths[name] }));
