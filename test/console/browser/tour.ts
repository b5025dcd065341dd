// Every page over the demo's shop, as somebody sees it for the first time; and the frame around them.

import { expect, test } from "bun:test";
import { startDemo } from "../../../src/demo/demo.ts";
import { startBroker } from "../../../src/testing/index.ts";
import { ask, phone, visit } from "./visit.ts";

test("a newcomer opens a node's address and finds who is behind, by how long and why", async () => {
  await using demo = await startDemo();
  await using tab = await visit(demo.cluster, "/");
  await tab.sees("tr:has-text('orders') .lag", /min/);
  await tab.sees(".strip title", /gets the most records/);
  await tab.isAccessible("topics");
  await tab.page.locator(".plot[role=img]").hover();
  await tab.sees(".tip", /orders [\d.]+\/s/);
  await tab.click("Partitions");
  const partitions = (await tab.texts(".cells")).map((text) => Number(text.split(" ").at(-1)));
  expect(partitions).toEqual(partitions.toSorted((a, b) => b - a));
  await Promise.all([tab.page.waitForResponse(/step=minute/), tab.click("24 h")]);

  await tab.click("orders");
  await tab.sees(".flag", "billing");
  await tab.sees(".window .value", "total");
  await tab.click("Live");
  await tab.isAccessible("records");
  await tab.page.locator(".window .record").nth(4).click();
  await tab.sees(".card .json", '"total": ');
  await tab.isAccessible("record");
  await tab.click("Partitions");
  await tab.sees("tbody", /node \d \(fra\)/);
  await tab.isAccessible("partitions");
  await tab.click("Settings");
  await tab.sees("tbody", "retention.ms");
  await tab.isAccessible("settings");
  await tab.page.locator(".tabs").getByText("Groups").click();
  await tab.sees("td.name", "billing");

  await tab.click("Cluster");
  await tab.sees(".facts", "all led and in sync");
  await tab.page.getByTitle("orders-3").first().hover();
  await tab.sees(".legend", /orders-3 is led by node \d/);
  await tab.sees(".pointed", ["", "", ""]);
  await tab.isAccessible("cluster");

  await tab.click("Groups");
  await tab.sees("tbody tr:last-child", /search-indexerlive/);
  await tab.isAccessible("groups");
  await tab.click("billing");
  await tab.sees(".flow .lag", /^\d+ min/);
  await tab.sees(".why", /billing-\d is too slow.*Key c-1042 alone makes/);
  await tab.isAccessible("group");
  await tab.page.goBack();
  await tab.click("warehouse-sync");
  await tab.sees(".why", "Nobody reads for this group");
  await tab.page.goBack();
  await tab.click("mailer");
  await tab.sees(".why", /stands still at offset/);
  const [, offset] = /offset ([\d,]+)/.exec((await tab.texts(".why b"))[0])!;
  await tab.click("Open the record");
  await tab.sees(".card:has(.json) header b", [offset]);
});

test("an empty node says what to do; the palette goes anywhere, on a phone too", async () => {
  await using broker = await startBroker();
  await using tab = await visit(broker, "");
  const { page } = tab;
  await tab.sees(".first", "No topic yet");
  await tab.isAccessible("empty");
  await broker.send("shop.orders", { value: "1" });
  await ask(broker, "PATCH /v1/groups/order-mails/offsets", { topic: "shop.orders", to: "latest" });

  await page.keyboard.press("Control+k");
  await page.keyboard.type("ORDER");
  await tab.sees("[role=option] span", ["order-mails", "shop.orders"]);
  await tab.isAccessible("palette");
  await page.keyboard.press("ArrowDown");
  await page.keyboard.press("Enter");
  await tab.sees("h1", ["Topics / shop.orders"]);
  // Enter comes before the node's answer.
  await page.keyboard.type("/mails\n");
  await tab.sees("h1", ["Groups / order-mails"]);

  await page.setViewportSize(phone);
  await tab.click("Go to");
  await page.getByRole("option", { name: "Light or dark" }).click();
  await page.goto("topics/nope");
  await tab.sees(".empty", ["There is no topic nope. New topic"]);
  await page.goto("nowhere/%E0");
  await tab.sees("h1", ["No such page"]);
  expect(await page.evaluate(() => getComputedStyle(document.body).colorScheme)).toBe("dark");
});

test("the palette keeps its list and every key while the node has not answered", async () => {
  await using broker = await startBroker();
  for (const name of ["a", "b", "x1", "x2", "x3"]) await broker.createTopic(name);
  await using tab = await visit(broker, "cluster");
  const { page } = tab;
  const answer = Promise.withResolvers<void>();
  await page.route(/=x/, (route) => answer.promise.then(() => route.continue()));
  await page.keyboard.press("/");
  await tab.sees("[role=option]", "x1");
  await Promise.all([page.waitForRequest(/=x/), page.keyboard.press("x")]);
  for (const key of ["ArrowDown", "ArrowDown", "Enter"]) await page.keyboard.press(key);
  expect(await tab.texts("[role=option] span")).toEqual(["x1"]);
  answer.resolve();
  await tab.sees("h1", ["Topics / x3"]);
});

test("without JavaScript the page says so", async () => {
  await using broker = await startBroker();
  await using tab = await visit(broker, "topics", { javaScriptEnabled: false });
  expect(await tab.page.locator("body").innerText()).toContain("The console needs JavaScript");
});
