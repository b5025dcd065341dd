// Logs whose offsets are not all records, and odd records: what users of other consoles have reported.

import { expect, test } from "bun:test";
import { startCluster } from "../../../src/testing/index.ts";
import { Writer } from "../../transactions/writer.ts";
import { ask, eventually, phone, visit } from "./visit.ts";

test("markers and aborted records are neither listed nor waited for", async () => {
  await using cluster = await startCluster({ nodes: 1 });
  await ask(cluster, "POST /v1/topics", { name: "t", configs: { "cleanup.policy": "compact" } });
  const headers = ["1", "2"].map((value) => ["twice", value]);
  await ask(cluster, "POST /v1/topics/t/records", {
    records: [{ key: "k", value: null, headers }],
  });
  const { broker } = cluster.node(1).running!;
  const writer = new Writer((call) => call(broker), { transactionalId: "w", version: 2 });
  await eventually(async () => expect(await writer.init(600_000)).toMatchObject({ ok: true }));
  for (const outcome of ["abort", "commit"] as const) {
    expect(await writer.send(outcome)).toMatchObject({ ok: true });
    expect(await writer.end(outcome)).toMatchObject({ ok: true });
  }

  // Kafdrop #64, Redpanda Console #241, kafka-ui #3275 and #4352.
  await using tab = await visit(cluster, "topics/t", { viewport: phone, colorScheme: "dark" });
  await tab.sees(".window .value", ["commit", "tombstone"]);
  await tab.sees(".facts", "up to 5 records");
  await tab.sees(".window time", "2023-11-15");
  await tab.page.goto("topics/t/0/0");
  await tab.sees(".card .mono div", ["twice1", "twice2"]);
  await tab.page.goto("topics/t/0/4");
  await tab.sees(".card", "This offset holds a transaction's marker");

  // AKHQ #613, Kafbat #1039, Redpanda Console #555.
  await ask(cluster, "PATCH /v1/groups/a%23b/offsets", { topic: "t", to: { offset: 4 } });
  await tab.page.goto("groups/a%23b");
  await tab.sees("h1", ["Groups / a#b"]);
  expect(await ask<object>(cluster, "GET /v1/groups/a%23b")).toMatchObject({ lag: 0, lagMs: 0 });
});

test("an offset behind a recovery's jump is shown whole", async () => {
  await using cluster = await startCluster({ nodes: 1 });
  await ask(cluster, "POST /v1/topics/t/records", { records: [{ value: "new" }] });
  await using tab = await visit(cluster, "topics");
  await tab.page.route(isPage, async (route) => {
    const response = await route.fetch();
    const body = (await response.text()).replace('"offset":0', '"offset":4000000123');
    await route.fulfill({ response, body });
  });
  await tab.page.goto("topics/t");
  await tab.sees(".window .number", "4,000,000,123");
  const cell = tab.page.locator(".window .number").first();
  expect(await cell.evaluate((one) => one.scrollWidth - one.clientWidth)).toBe(0);
});

test.each([
  ["topics/payments.settled/partitions", "2,000,000,000"],
  ["groups/billing", "2,000,000,001"],
  ["groups/billing?do=move", "2,000,000,001"],
])("offsets of ten digits fit 360 px, whole: %s", async (path, offset) => {
  await using cluster = await startCluster({
    nodes: 3,
    regions: ["eu-west", "eu-west", "eu-west"],
  });
  const topic = "payments.settled";
  await ask(cluster, `POST /v1/topics/${topic}/records`, { records: [{ value: "new" }] });
  await ask(cluster, "PATCH /v1/groups/billing/offsets", { topic, to: { offset: 1 } });
  await using tab = await visit(cluster, "access", { viewport: { ...phone, width: 360 } });
  await tab.page.route(
    /\/v1\/(cluster\/partitions|groups\/billing(\/offsets)?$)/,
    async (route) => {
      const response = await route.fetch();
      const body = (await response.text())
        .replaceAll(/"(offset|highWatermark|old)":1\b/g, '"$1":2000000001')
        .replaceAll(/"new":\d+/g, '"new":4000000002')
        .replaceAll('"lagMs":0', '"lagMs":3599000');
      await route.fulfill({ response, body });
    },
  );
  await tab.page.goto(path);
  await tab.sees(path.endsWith("move") ? "dialog td.number" : "td.number", offset);
  await tab.page.evaluate(() => document.fonts.ready);
  const cut = await tab.page.$$eval(".page, dialog, td.number", (boxes) =>
    boxes.filter((box) => box.scrollWidth > box.clientWidth).map((box) => box.className),
  );
  expect(cut).toEqual([]);
  await tab.page.unrouteAll({ behavior: "ignoreErrors" });
});

/** Not the long polls, which are still open when a test ends. */
const isPage = (url: URL): boolean =>
  url.pathname.endsWith("/records") && !url.searchParams.has("waitMs");
