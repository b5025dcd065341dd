// Strangers' text in keys, values, headers, groups and client ids, under every page and copy button.

import { expect, test } from "bun:test";
import { startBroker } from "../../../src/testing/index.ts";
import { ask, visit, type Visit } from "./visit.ts";

const markup = `"'><img src=x onerror=alert(1)><a href=javascript:alert(2)>$(echo)\`echo\``;
const attack = `${markup}</script><script>alert(3)</script><svg onload=alert(4)>{{7*7}}';echo owned;'/../?#%\\ ad\u200Bmin\u202E\u001B[2J\u009B\n`;

async function isHarmless(tab: Visit): Promise<void> {
  await tab.sees("body :is(img, script, [onerror], [onload], a:not([href^='/'], .skip))", []);
  expect((await tab.texts("#console, title")).join()).not.toMatch(/[\p{Cc}\p{Cf}]/u);
}

/** The arguments that curl gets from a shell, and whatever else the line prints. */
function argumentsOf(line: string): string[] {
  expect(line).toMatch(/^[ -~]+$/);
  const { stdout } = Bun.spawnSync(["sh", "-c", `curl() { printf '%s\\n' "$@"; }; ${line}`]);
  return stdout.toString().trimEnd().split("\n");
}

test("strangers' text is shown as text, and cannot leave a copied command", async () => {
  await using broker = await startBroker();
  const timestamp = Date.now() - 600_000;
  await broker.send("t", [
    { key: attack, value: attack, headers: { [attack]: attack }, timestamp },
    { key: "javascript:alert(5)", value: { [attack]: attack }, timestamp },
  ]);
  const group = `/v1/groups/${encodeURIComponent(attack)}`;
  const headers = { "content-type": "application/json", "user-agent": markup };
  const post = (path: string, body: object) =>
    broker.fetch(group + path, { method: "POST", headers, body: JSON.stringify(body) });
  await post("/offsets", { offsets: [{ topic: "t", partition: 0, offset: 0 }] });
  const { token } = await (
    await post("/join", { topics: ["t"], sessionTimeoutMs: 600_000 })
  ).json();

  await using tab = await visit(broker, "topics");
  await tab.sees("tbody", markup);
  await isHarmless(tab);
  await tab.click("t");
  await tab.sees(".flag", markup);
  for (const row of [0, 1]) {
    await tab.page.locator(".window .record").nth(row).click();
    await tab.sees(".json", "ad‹U+200B›min‹U+202E›");
    await isHarmless(tab);
  }
  await tab.isAccessible("hostile-record");
  expect(await tab.copied("Copy")).toBe(attack);
  const [url] = argumentsOf(await tab.copied("curl"));
  expect(await (await fetch(url)).json()).toMatchObject({ records: [{ key: attack }] });
  await tab.click("Write again");
  await tab.sees(".effect", "Appends");
  const [, , json, ...more] = argumentsOf(await tab.copied("curl"));
  expect([JSON.parse(json), more]).toEqual([
    { records: [{ key: attack, value: attack, headers: [[attack, attack]], partition: 0 }] },
    [],
  ]);
  await tab.click("Cancel");
  await tab.page.getByTitle("All records with this key").click();
  await tab.sees(".hits", ["1 found"]);

  await tab.click("Groups");
  await tab.page.keyboard.press("/");
  await tab.sees("[role=option]", markup);
  await tab.sees("td.name", markup);
  await isHarmless(tab);
  await tab.page.getByRole("option", { name: "onerror" }).click();
  await tab.sees("[aria-label=Members] td.name", [markup]);
  await tab.sees(".why", markup);
  await isHarmless(tab);
  await tab.isAccessible("hostile-group");
  await post("/leave", { token });
  await tab.page.reload();
  await tab.click("Delete");
  const [target, ...flags] = argumentsOf(await tab.copied("curl"));
  expect([decodeURIComponent(target), flags]).toEqual([
    `${broker.url}/v1/groups/${attack}`,
    ["-X", "DELETE"],
  ]);
  await isHarmless(tab);
});

test("an Enter that is held while a stranger's link opens a form does not send it", async () => {
  await using broker = await startBroker();
  await broker.send("t", { value: "pay" });
  await using tab = await visit(broker, "topics");
  const { keyboard } = tab.page;
  await keyboard.down("Enter");
  await tab.page.goto("topics/t?do=write&on=0/0");
  await tab.sees(".effect", "Appends");
  await keyboard.down("Enter");
  await keyboard.up("Enter");
  expect(await tab.texts("dialog footer button")).toContain("Cancel");
  await tab.enter({ Value: "meant", Key: "k" });
  await keyboard.press("Enter");
  await tab.sees(".window .value", ["meant", "pay"]);
});

test("a long topic name leaves room for the other columns on a phone", async () => {
  await using broker = await startBroker();
  await broker.send("company.division.orders.enriched.by-customer", [{ value: "x" }]);
  await using tab = await visit(broker, "topics", { viewport: { width: 375, height: 700 } });
  await tab.sees("tbody", "no group");
  await tab.page.evaluate(() => document.fonts.ready);
  expect(await tab.page.locator(".page").evaluate(({ scrollWidth }) => scrollWidth)).toBe(375);
  // On one line: it was broken within the word.
  const title = await tab.page.getByRole("button", { name: "Records/s" }).boundingBox();
  expect(title?.height).toBeLessThan(24);
});

test.each([360, 1101, 1280])("long names leave the list of topics %d px wide", async (width) => {
  await using broker = await startBroker();
  const topic = "company.division.orders.enriched.by-customer.europe-west.dead-letters";
  await broker.createTopic(topic, { partitions: 12 });
  await broker.send(topic, [{ value: "x", timestamp: Date.now() - 200_000 }]);
  await ask(broker, `PATCH /v1/groups/${topic}.reader/offsets`, { topic, to: "earliest" });
  await using tab = await visit(broker, "topics", { viewport: { width, height: 700 } });
  await tab.sees("tbody", "3 min");
  await tab.page.evaluate(() => document.fonts.ready);
  expect(await tab.page.$eval(".page", (page) => page.scrollWidth - page.clientWidth)).toBe(0);
});
