// A walk through the pages, as an operator would take it, on three nodes: in order, declare, bind, publish, browse, move, administer, and
// then what goes wrong.

import assert from "node:assert/strict";
import { accessible, api, eventually, fits, noFaults, shot, visit } from "./lib.mjs";
import { administer, byTags, closeConnection, logins, queueType, renameCluster, shovels, storedOffsets, tabs } from "./admin.mjs";
import { alarms, drain, killLeader, killOwnNode, lagging } from "./faults.mjs";
import { mqtt } from "./mqtt.mjs";
import { pages } from "./pages.mjs";
import { browser, hostile, http, inQueue, page } from "./stage.mjs";

const begun = Date.now();
let last = begun;
const done = (what) => {
  console.log(`${what}: ${((Date.now() - last) / 1000).toFixed(1)} s`);
  last = Date.now();
};

async function loginByKeyboard() {
  assert.equal(await page.evaluate(() => document.activeElement.name), "user", "the first field has the focus");
  await accessible(page, "login");
  await shot(page, "login");
  await page.keyboard.type("guest");
  await page.keyboard.press("Tab");
  await page.keyboard.type("wrong");
  await page.keyboard.press("Enter");
  await page.getByRole("alert").getByText("Wrong name or password").waitFor();
  await page.getByLabel("Password").fill("guest");
  await page.keyboard.press("Tab");
  await page.keyboard.press("Enter");
  await page.getByRole("heading", { level: 1, name: "Overview" }).waitFor();
  await page.getByLabel("Refresh", { exact: true }).selectOption("2"); // seconds: the walk need not wait longer
  await page.getByRole("heading", { level: 1, name: "Overview" }).focus();
  assert.equal(await page.evaluate(() => document.activeElement.textContent), "Overview", "a new page has the focus on its heading");
  const kept = await page.evaluate(() => JSON.stringify([document.cookie, location.href, localStorage]));
  assert.doesNotMatch(kept, /guest|Basic/i, "name and password are in the tab's session only");
  // Before all else stands the way past the navigation.
  await page.getByRole("link", { name: "Warren: overview" }).focus();
  await page.keyboard.press("Shift+Tab");
  assert.equal(await page.evaluate(() => document.activeElement.textContent), "Skip to content");
  await page.keyboard.press("Enter");
  assert.equal(await page.evaluate(() => document.activeElement.id), "main");
}

async function declareAndBind() {
  await visit(page, "queues", "Queues");
  for (const name of [hostile, "inbox"]) {
    const form = page.getByRole("form", { name: "Declare a queue" });
    if (!(await form.isVisible())) await page.getByText("Declare a queue").first().click();
    await form.getByLabel("Name", { exact: false }).first().fill(name);
    await form.getByRole("button", { name: "Declare queue" }).click();
    await page.getByRole("table", { name: "Queues" }).getByRole("link", { name, exact: true }).waitFor();
  }
  await visit(page, "exchanges", "Exchanges");
  await page.getByText("Declare an exchange").first().click();
  const form = page.getByRole("form", { name: "Declare an exchange" });
  await form.getByLabel("Name", { exact: false }).first().fill("orders");
  await form.getByLabel("Type").first().selectOption("topic");
  await form.getByRole("button", { name: "Declare exchange" }).click();
  await page.getByRole("table", { name: "Exchanges" }).getByRole("link", { name: "orders", exact: true }).click();
  await page.getByRole("link", { name: "Bindings" }).click();
  await page.getByText("Add a binding").first().click();
  const bind = page.getByRole("form", { name: "Add a binding" }).first();
  await bind.getByLabel("Name", { exact: false }).fill(hostile);
  await bind.getByLabel("Routing key").fill("order.*");
  await bind.getByRole("button", { name: "Bind" }).click();
  await page.getByRole("table", { name: "Bindings from orders" }).getByRole("link", { name: hostile, exact: true }).waitFor();
  await bind.getByLabel("Name", { exact: false }).fill("nothing like it");
  await bind.getByRole("button", { name: "Bind" }).click();
  await bind.getByRole("alert").getByText("Not Found").waitFor();
}

async function preview() {
  await visit(page, "exchanges/%2F/orders/route", "orders");
  const form = page.getByRole("form", { name: "Route preview" });
  await form.getByLabel("Routing key").fill("order.new");
  await form.getByRole("button", { name: "Preview route" }).click();
  await page.getByRole("heading", { name: "1 queue receives it" }).waitFor();
  await page.getByText("binding matches").waitFor();
  await form.getByLabel("Routing key").fill("other");
  await form.getByRole("button", { name: "Preview route" }).click();
  await page.getByRole("heading", { name: "No queue receives it" }).waitFor();
}

async function publish(number, headers = {}, key = "order.new") {
  const form = page.getByRole("form", { name: "Publish a message" });
  await form.getByLabel("Routing key").fill(key);
  await form.getByLabel("Payload", { exact: true }).fill(number === 0 ? hostile : JSON.stringify({ number }));
  const group = form.getByRole("group", { name: "Headers" });
  while (await group.getByRole("button", { name: /^Remove/ }).count())
    await group
      .getByRole("button", { name: /^Remove/ })
      .first()
      .click();
  for (const [name, value] of Object.entries(headers)) {
    await group.getByRole("button", { name: "Add" }).click();
    await group.getByLabel("Headers: name").last().fill(name);
    await group.getByLabel("Headers: value").last().fill(String(value));
    await group
      .getByLabel("Headers: type")
      .last()
      .selectOption(typeof value === "number" ? "number" : "text");
  }
  await form.getByRole("button", { name: "Publish" }).click();
}

async function publishAndBrowse() {
  await visit(page, "exchanges/%2F/orders/publish", "orders");
  await publish(0, { tenant: 7, [hostile]: hostile });
  for (let i = 1; i < 4; i += 1) {
    await page.getByText("Message published.").last().waitFor();
    await publish(i);
    await eventually("published", async () => (await inQueue(hostile)).messages_ready === i + 1);
  }
  await visit(page, `queues/%2F/${encodeURIComponent(hostile)}/messages`, hostile);
  const table = page.getByRole("table", { name: "Messages" });
  await table.getByRole("row").nth(4).waitFor();
  await page.getByText("Filter", { exact: true }).click();
  const look = page.getByRole("form", { name: "Filter messages" });
  const headers = look.getByRole("group", { name: "Has these headers" });
  await headers.getByRole("button", { name: "Add" }).click();
  await headers.getByLabel("Has these headers: name").fill("tenant");
  await headers.getByLabel("Has these headers: value").fill("7");
  await headers.getByLabel("Has these headers: type").selectOption("number");
  await look.getByRole("button", { name: "Show messages" }).click();
  await eventually("one message has the header", async () => (await table.getByRole("row").count()) === 2);
  await table.getByRole("button", { name: "Show message 1" }).click();
  const box = page.getByRole("dialog");
  await box.locator("pre").getByText(hostile, { exact: true }).waitFor();
  await accessible(page, "a message");
  await shot(page, "message");
  await page.keyboard.press("Escape");
  await box.waitFor({ state: "detached" });
  const q = await inQueue(hostile);
  assert.deepEqual([q.messages_ready, q.message_stats.get, q.message_stats.redeliver], [4, 0, 0], "looking took nothing");
}

// The search continues over several answers, stops and resumes. Then one dead letter is retried and
// one deleted.
async function searchAndRetry() {
  const [dead, work] = ["dead-letters", "dying"];
  await api(http, "PUT", ["queues", "/", dead], { durable: true });
  const dies = { "x-message-ttl": 0, "x-dead-letter-exchange": "", "x-dead-letter-routing-key": dead };
  await api(http, "PUT", ["queues", "/", work], { durable: true, arguments: dies });
  for (const payload of ["hay", "needle 1", "needle 2", "needle 3"]) {
    await api(http, "POST", ["exchanges", "/", "amq.default", "publish"], { routing_key: work, properties: {}, payload, payload_encoding: "string" });
  }
  await eventually("all died", async () => (await inQueue(dead)).messages_ready === 4);
  await api(http, "DELETE", ["queues", "/", work]);
  await api(http, "PUT", ["queues", "/", work], { durable: true });
  await visit(page, `queues/%2F/${dead}/messages`, dead);
  const searches = (url) => url.searchParams.has("text");
  await page.route(searches, (route) => {
    if (route.request().url().includes("from=")) return; // no answer, until the user stops
    route.fulfill({ json: { messages: [], next: "2", scanned: 1, remaining: 3 } });
  });
  await page.getByLabel("Search for").fill("needle");
  await page.keyboard.press("Enter");
  await page.getByText("Searched 1 of 4 messages, found 0.").waitFor();
  await page.getByRole("button", { name: "Stop" }).click();
  await page.getByText("Stopped.").waitFor();
  await accessible(page, "a search");
  await page.unroute(searches);
  await page.getByRole("button", { name: "Continue" }).click();
  await page.getByRole("button", { name: "Retry message 2" }).click();
  await page.getByText(`Message 2 is now in ${work}.`).waitFor();
  await page.getByRole("button", { name: "Show message 3" }).click();
  await page.getByRole("dialog").getByRole("button", { name: "Delete message 3" }).click();
  await page.getByRole("dialog").getByRole("button", { name: "Delete message", exact: true }).click();
  await page.getByText("1 message on this page.").waitFor();
  assert.deepEqual([(await inQueue(dead)).messages_ready, (await inQueue(work)).messages_ready], [2, 1]);
  for (const name of [dead, work]) await api(http, "DELETE", ["queues", "/", name]);
}

// A publisher may put any time on a message, and any headers that look like the broker's own.
async function strangeMessages() {
  await api(http, "PUT", ["queues", "/", "strange"], { durable: true });
  for (const properties of [{ timestamp: 9e15 }, { headers: { "x-death": [null, { queue: { a: 1 }, time: 9e15 }] } }]) {
    await api(http, "POST", ["exchanges", "/", "amq.default", "publish"], {
      routing_key: "strange",
      properties,
      payload: "x",
      payload_encoding: "string",
    });
  }
  await visit(page, "queues/%2F/strange/messages", "strange");
  const box = page.getByRole("dialog");
  for (const n of [1, 2]) {
    await page.getByRole("button", { name: `Show message ${n}` }).click();
    await box.locator("pre").getByText("x", { exact: true }).waitFor();
    await page.keyboard.press("Escape");
    await box.waitFor({ state: "detached" });
  }
  await visit(page, "queues/%2F/strange/publish", "strange");
  await publish(3, { constructor: 1 }, "strange");
  await eventually("published", async () => (await inQueue("strange")).messages_ready === 2 + 1);
  await api(http, "DELETE", ["queues", "/", "strange"]);
  await visit(page, `queues/%2F/${encodeURIComponent(hostile)}/messages`, hostile);
}

async function move() {
  await page.getByRole("link", { name: "Move", exact: true }).click();
  const form = page.getByRole("form", { name: "Move messages" });
  await form.getByLabel("Queue", { exact: true }).fill("inbox");
  await form.getByLabel("Most messages").fill("3");
  await form.getByRole("button", { name: "Move messages" }).click();
  await page.getByRole("dialog").getByRole("button", { name: "Move", exact: true }).click();
  await page.getByText("3 of 3 moved").first().waitFor();
  assert.deepEqual([(await inQueue(hostile)).messages_ready, (await inQueue("inbox")).messages_ready], [1, 3]);
  await page.getByRole("button", { name: "Delete" }).click();
  const sure = page.getByRole("dialog");
  await sure.getByRole("button", { name: "Delete queue" }).click();
  assert.ok(await sure.isVisible(), "a queue with messages goes only when its name is typed");
  await sure.getByLabel(/^Type/).fill(hostile);
  await sure.getByRole("button", { name: "Delete queue" }).click();
  await page.getByRole("heading", { level: 1, name: "Queues" }).waitFor();
  assert.equal(await page.evaluate(() => globalThis.pwned), undefined, "no text became markup");
  await page.getByRole("table", { name: "Queues" }).getByRole("row", { name: "inbox" }).getByText("no consumers").waitFor();
  await visit(page, "queues/%2F/inbox", "inbox");
  await page.getByRole("status").getByText("it has no consumers").waitFor();
}

// deadLetters sees why a message died, and is offered the way back.
async function deadLetters() {
  const args = { "x-message-ttl": 1, "x-dead-letter-exchange": "", "x-dead-letter-routing-key": "dead" };
  await api(http, "PUT", ["queues", "/", "dead"], { durable: true });
  await api(http, "PUT", ["queues", "/", "short-lived"], { durable: true, arguments: args });
  await api(http, "POST", ["exchanges", "/", "amq.default", "publish"], {
    routing_key: "short-lived",
    properties: {},
    payload: "late",
    payload_encoding: "string",
  });
  await eventually("it is dead", async () => (await inQueue("dead")).messages_ready === 1);
  await visit(page, "queues/%2F/dead/messages", "dead");
  const row = page.getByRole("table", { name: "Messages" }).getByRole("row", { name: /late/ });
  await row.getByText("short-lived").waitFor();
  await row.getByText("expired").waitFor();
  await page.getByRole("link", { name: "Move back to where they died…" }).click();
  await eventually("the way back is chosen", async () => (await page.getByLabel("Move to").inputValue()) === "first");
  for (const name of ["dead", "short-lived"]) await api(http, "DELETE", ["queues", "/", name]);
  await visit(page, "queues", "Queues");
}

// longList looks at more queues than stand on a page.
async function longList() {
  await visit(page, "queues?name=many", "Queues");
  const table = page.getByRole("table", { name: "Queues" });
  await page.getByText("1–50 of 120").waitFor();
  await page.getByRole("button", { name: "Next page" }).click();
  await page.getByText("51–100 of 120").waitFor();
  await table.getByRole("columnheader", { name: "Name" }).getByRole("button").click();
  assert.equal(await table.getByRole("columnheader", { name: "Name" }).getAttribute("aria-sort"), "descending");
  await table.getByRole("row").nth(1).getByRole("link", { name: "many-119" }).waitFor();
  await page.getByLabel("Filter queues by name").fill("many-007");
  await eventually("one is left", async () => (await table.getByRole("row").count()) === 2);
  assert.match(await page.evaluate(() => location.hash), /name=many-007/, "what is shown stands in the address");
  await page.reload();
  await eventually("and is shown again", async () => (await table.getByRole("row").count()) === 2);
}

// everyPage looks at all pages, narrow and wide, light and dark, and tells all that is wrong with them.
async function everyPage() {
  const wrong = [];
  const check = (f) => f.catch((e) => wrong.push(e.message));
  for (const [path, heading, contrast] of pages) {
    const name = path.replaceAll(/\W+/g, "_");
    await page.setViewportSize({ width: 1280, height: 900 });
    await visit(page, path, heading);
    await check(accessible(page, path, { contrast: Boolean(contrast) }));
    await shot(page, `wide-light-${name}`);
    await page.emulateMedia({ colorScheme: "dark" });
    if (contrast) await check(accessible(page, `${path}, dark`, { dark: true }));
    await shot(page, `wide-dark-${name}`);
    await page.setViewportSize({ width: 360, height: 740 });
    await check(fits(page, path));
    await shot(page, `phone-dark-${name}`);
    await page.emulateMedia({ colorScheme: "light" });
  }
  await page.setViewportSize({ width: 1280, height: 900 });
  assert.equal(wrong.length, 0, wrong.join("\n"));
}

// keyboard reaches every control of some pages with the Tab key alone and sees where it is, and opens and closes what opens.
async function keyboard() {
  for (const [path, heading] of [
    ["cluster", "Cluster"],
    ["admin/shovels", "Shovels"],
  ]) {
    await visit(page, path, heading);
    for (const fold of await page.locator("details.fold > summary").all()) {
      await fold.focus();
      await page.keyboard.press("Enter");
    }
    await page.keyboard.press("Tab"); // after a click the browser shows no focus until a key is pressed
    await page.getByRole("link", { name: "Skip to content" }).focus();
    const missed = () =>
      page.evaluate(() => {
        const here = document.activeElement;
        here.seen = true;
        const style = getComputedStyle(here);
        if (style.outlineStyle === "none" && here.type !== "radio") return [`no outline: ${here.outerHTML.slice(0, 100)}`];
        return [...document.querySelectorAll("a[href], button:enabled, input, select, textarea, summary, [tabindex='0']")]
          .filter((e) => !e.seen && e.type !== "radio" && e.checkVisibility())
          .map((e) => e.outerHTML.slice(0, 100));
      });
    let left = await missed();
    for (let i = 0; i < 250 && left.length && !left[0].startsWith("no outline"); i++) {
      await page.keyboard.press("Tab");
      left = await missed();
    }
    assert.deepEqual(left, [], `${path}: not reached with Tab`);
  }
  const rename = page.getByRole("button", { name: "Rename…" });
  await visit(page, "cluster", "Cluster");
  await rename.focus();
  await page.keyboard.press("Enter");
  assert.equal(await page.evaluate(() => document.activeElement.name), "name", "a dialog has the focus in its first field");
  await page.keyboard.press("Escape");
  await page.getByRole("dialog").waitFor({ state: "detached" });
  assert.equal(await page.evaluate(() => document.activeElement.textContent), "Rename…", "and gives it back");
  await page.setViewportSize({ width: 360, height: 740 });
  await page.getByRole("banner").getByRole("button", { name: "Pages" }).focus();
  await page.keyboard.press("Enter");
  assert.equal(await page.evaluate(() => document.activeElement.textContent), "Overview", "the menu has the focus");
  await page.keyboard.press("Escape");
  assert.equal(await page.evaluate(() => document.activeElement.getAttribute("aria-label")), "Pages");
  await page.setViewportSize({ width: 1280, height: 900 });
}

// stream looks at a stream of 60 messages, whose consumer on n2 has received 7.
async function stream() {
  await visit(page, "queues?name=log", "Queues");
  assert.equal(await page.getByRole("link", { name: "log", exact: true }).count(), 0, "a stream is not among the queues");
  await visit(page, "queues/%2F/log", "log");
  await page.getByText("from argument x-max-age").waitFor();
  assert.equal(await page.getByRole("button", { name: "Purge" }).count(), 0);
  const consumer = page.getByRole("table", { name: "Consumers" }).getByRole("row", { name: /projector/ });
  await consumer.getByRole("cell", { name: "53", exact: true }).waitFor();
  await consumer.getByText("stalled").waitFor();
  const rows = page.getByRole("table", { name: "Messages" }).getByRole("rowheader");
  const shows = (first, last) =>
    eventually(`offsets ${first} to ${last}`, async () => {
      const all = await rows.allTextContents();
      return all[0] === String(first) && all.at(-1) === String(last);
    });
  await consumer.getByRole("link", { name: "7", exact: true }).click();
  await shows(7, 56);
  await page.getByRole("button", { name: "Older" }).click();
  await shows(7, 0);
  await page.getByLabel("Start at").selectOption("Newest message");
  await page.getByRole("button", { name: "Go", exact: true }).click();
  await shows(59, 10);
  await page.getByRole("button", { name: "Older" }).click();
  await shows(9, 0);
  await page.getByLabel("Start at").selectOption("Time"); // an hour ago
  await page.getByLabel("Direction").selectOption("Forward");
  await page.getByRole("button", { name: "Go", exact: true }).click();
  await shows(0, 49);
}

for (const step of [
  loginByKeyboard,
  declareAndBind,
  preview,
  publishAndBrowse,
  strangeMessages,
  move,
  deadLetters,
  searchAndRetry,
  longList,
  stream,
  everyPage,
  mqtt,
  keyboard,
  administer,
  shovels,
  storedOffsets,
  logins,
  queueType,
  renameCluster,
  byTags,
  tabs,
  alarms,
  closeConnection,
  lagging,
  drain,
  killLeader,
  killOwnNode,
]) {
  try {
    await step();
    noFaults(page);
  } catch (e) {
    if (process.env.WARREN_UI_FAILED) await page.screenshot({ path: process.env.WARREN_UI_FAILED, fullPage: true });
    console.log(`${step.name}: ${e.stack}\nfaults: ${page.faults.join("\n")}\nat ${page.url()}\n${await page.locator("body").innerText()}`);
    process.exit(1);
  }
  done(step.name);
}
await browser.close();
console.log(`all of it: ${((Date.now() - begun) / 1000).toFixed(1)} s`);
