// The pages of MQTT. The test has connected the client "sensor", which has retained two messages.

import { accessible, fits, shot, visit } from "./lib.mjs";
import { page } from "./stage.mjs";

export async function mqtt() {
  const dialog = page.getByRole("dialog");
  await page.getByRole("navigation", { name: "Pages", exact: true }).getByRole("link", { name: "MQTT", exact: true }).waitFor();
  await visit(page, "mqtt/retained", "Retained messages");
  await page.getByLabel("Topic filter").fill("rooms/+/hall");
  await page.getByRole("button", { name: "Search", exact: true }).click();
  await page.getByRole("heading", { name: "1 message, 4 B" }).waitFor();
  await page.getByRole("button", { name: "rooms/1/hall", exact: true }).click();
  await dialog.getByText("warm").waitFor();
  await page.keyboard.press("Escape");
  await page.getByRole("button", { name: "Delete rooms/1/hall" }).click();
  await dialog.getByRole("button", { name: "Delete" }).click();
  await page.getByText("No retained messages").waitFor();

  await visit(page, "connections", "Connections");
  await page.getByRole("link", { name: "sensor", exact: true }).click();
  await page.getByRole("table", { name: "Subscriptions" }).getByText("orders/+").waitFor();
  await page.getByText("Keep-alive").waitFor();
  await accessible(page, "an MQTT client");
  await fits(page, "an MQTT client");
  await shot(page, "mqtt-client");
  await page.getByRole("button", { name: "End session" }).click();
  await dialog.getByRole("button", { name: "End session" }).click();
  await page.getByText("No sessions").waitFor();
}
