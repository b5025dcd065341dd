// Nodes that die and topics that go under an open page; and the other runtime.

import { expect, test } from "bun:test";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { startCluster } from "../../../src/testing/index.ts";
import { startNodeProcess } from "../../durability/node-process.ts";
import { Writer } from "../../transactions/writer.ts";
import { ask, eventually, phone, visit } from "./visit.ts";

const values = ".window .value";

test("a page whose node dies says so, offers the others, and goes on without a gap", async () => {
  await using cluster = await startCluster();
  await cluster.send("orders", { value: "before" });
  await using tab = await visit(cluster.node(3), "topics/orders");
  await tab.sees(values, ["before"]);
  await tab.sees(".cluster", "node 3 answers");

  await cluster.kill(3);
  await tab.sees(".banner", "The node does not answer");
  await tab.sees(".state", ["Reconnecting"]);
  await tab.isAccessible("node-gone");
  await tab.click("Write");
  await tab.click("Write record");
  await tab.sees("dialog .problem", "It may have been done");
  await tab.click("Cancel");
  await cluster.send("orders", { value: "meanwhile" });
  await cluster.restart(3);
  await cluster.send("orders", { value: "after" });
  await tab.sees(values, ["after", "meanwhile", "before"]);
  await tab.sees(".banner", []);
  await tab.sees(".cluster .lamp.up", ["", "", ""]);

  await cluster.kill(3);
  await tab.click("Open on node 1");
  await tab.sees(".cluster", "node 1 answers");
  await tab.sees(values, ["after", "meanwhile", "before"]);
  await tab.click("Cluster");
  await tab.sees(".facts", "1 under-replicated");
  await tab.sees("tbody", /orders-0.*3 \(down\)/);
  await tab.isAccessible("node-down");

  // The majority is gone, and the page is opened only now.
  await cluster.kill(2);
  await tab.page.reload();
  await tab.sees(".facts", /no controller.*1 without a leader/);
});

test("on a phone, a partition that needs attention keeps its number, and a replica its state", async () => {
  await using cluster = await startCluster({
    nodes: 3,
    regions: ["europe-west1", "europe-west1", "europe-west1"],
  });
  await cluster.send("shop.public.order_items", { value: "one" });
  await cluster.kill(2);
  await using tab = await visit(cluster.node(1), "cluster", { viewport: { ...phone, width: 360 } });
  await tab.sees("tbody", /order_items-0.*2 \(down\)/);
  await tab.page.evaluate(() => document.fonts.ready);
  // Broken behind its number, "2 (down)" reads as "1 2" above "(down) 3".
  const lines = await tab.page.$eval("td .warn", (state) => state.getClientRects().length);
  const cut = await tab.page.$$eval(".page, td.name", (boxes) =>
    boxes.filter((box) => box.scrollWidth > box.clientWidth).map((box) => box.className),
  );
  expect({ lines, cut }).toEqual({ lines: 1, cut: [] });
  await tab.isAccessible("node-down-phone");
});

test("a lost majority is told on every page before its alert fires", async () => {
  await using cluster = await startCluster({ nodes: 1 });
  await using tab = await visit(cluster, "groups");
  const items = [
    { name: "ConsumerBehind", severity: "ticket", state: "firing", summary: "Behind" },
    { name: "DiskFull", severity: "page", state: "pending", summary: "Full" },
    { name: "MajorityLost", severity: "page", state: "pending", summary: "No majority" },
  ];
  await tab.page.route("**/v1/alerts", (route) => route.fulfill({ json: { items } }));
  await tab.page.reload();
  await tab.sees(".banner", "No majority. And 1 more alert.");
});

test("a page at a removed node says so, also if it is opened only then", async () => {
  await using cluster = await startCluster();
  await using tab = await visit(cluster.node(3), "topics");
  await tab.sees(".cluster", "node 3 answers");
  await cluster.node(1).running!.broker.cluster.removeNode(3, { force: true });
  await tab.sees(".banner", /was removed from its cluster.*Open on node 1/);
  await tab.page.reload();
  await tab.sees(".banner", "was removed from its cluster");
});

test("a node on Deno serves it too; a topic that is made anew is shown anew", async () => {
  const root = join(import.meta.dir, "../../..");
  const data = mkdtempSync(join(tmpdir(), "rivulet-console-"));
  using _ = { [Symbol.dispose]: () => rmSync(data, { recursive: true, force: true }) };
  // As `npm install` does.
  Bun.spawnSync([process.execPath, join(root, "edge/console/build.ts")]);
  const command = [join(root, "node_modules/deno/deno"), "run", "-A", join(root, "src/main.ts")];
  await using node = await startNodeProcess({ data, command });
  await ask(node, "PUT /v1/topics/orders", {});
  await using tab = await visit(node, "topics/orders?do=write");
  await tab.enter({ Value: "first life" });
  await tab.click("Write record");
  await tab.sees(values, ["first life"]);
  await ask(node, "DELETE /v1/topics/orders");
  await tab.sees(".page > .empty", /orders/);
  await ask(node, "POST /v1/topics/orders/records", { records: [{ value: "second life" }] });
  await tab.sees(values, ["second life"]);
});

test("an open transaction is named where it holds up a group and the list", async () => {
  await using cluster = await startCluster({ nodes: 1 });
  await cluster.send("t", { value: "before" });
  const { broker } = cluster.node(1).running!;
  const writer = new Writer((call) => call(broker), { transactionalId: "slow", version: 2 });
  await eventually(async () => expect(await writer.init(600_000)).toMatchObject({ ok: true }));
  await writer.send("open");
  await cluster.send("t", { value: "after" });
  await ask(cluster, "PATCH /v1/groups/g/offsets", { topic: "t", to: { offset: 1 } });
  await ask(cluster, "POST /v1/groups/g/join", { topics: ["t"], sessionTimeoutMs: 600_000 });

  await using tab = await visit(cluster, "groups/g");
  await tab.sees(".why", "An open transaction holds up partition 0");
  await tab.page.route("**/lag", () => undefined);
  await tab.page.reload();
  await tab.sees(".plot", ["Loading"]);
  await tab.sees(".flow dl p, .why", []);
  await tab.page.goto("topics/t");
  await tab.sees(".cut", "holds up partition 0 at offset 1");
  await tab.sees(values, ["before"]);
  await writer.end("abort");
  await tab.sees(values, ["after", "before"]);
  await tab.sees(".cut", []);
  await tab.page.goto("topics/t/0/1");
  await tab.click("Open the next one");
  await tab.sees(".json", ["after"]);
});

test("a page in a region that is cut off says so, and leads to the other side", async () => {
  await using cluster = await startCluster({
    nodes: 5,
    regions: ["eu", "us", "ap", "eu", "eu"],
    roundTripMs: 20,
  });
  const configs = {
    "placement.readers": "all",
    "placement.survive": "machine",
    "placement.leader": "eu",
  };
  await ask(cluster, "PUT /v1/topics/prices", { configs });
  await cluster.send("prices", { value: "1" });
  await cluster.send("orders", { value: "before" });
  cluster.cutOff("ap");
  await using tab = await visit(cluster.node(3), "cluster");
  await tab.sees(".banner", "Region ap is cut off");
  await tab.isAccessible("region-cut-off");
  await tab.click("Open on node 1 (eu)");
  await tab.sees("tbody", /apunreachable0 of 1.*euup3 of 3.*usup1 of 1\d+ ms/);
  await tab.sees(".squares .reads", [""]);
  await tab.sees(".banner", []);
});

test("counts that may lack an offline partition say so", async () => {
  await using cluster = await startCluster();
  await ask(cluster, "PUT /v1/topics/single", { partitions: 3, replicationFactor: 1 });
  await cluster.send("safe", { value: "x" });
  await cluster.kill(3);
  await using tab = await visit(cluster.node(1), "topics");
  await tab.sees(".cut", "may be too low");
  await tab.page.goto("topics/single/settings");
  await tab.sees(".cut", "may be too low");
  await tab.isAccessible("undercount");
  await tab.click("Delete topic");
  await tab.sees("dialog .cut", "may be too low");
  await tab.page.goto("topics/safe/settings");
  await tab.sees(".cluster .lamp.down", [""]);
  await tab.sees(".facts", "3 replicas");
  await tab.sees(".cut", []);
});

test("a write that the browser sends twice, as when a kept connection ends, counts once", async () => {
  await using cluster = await startCluster({ nodes: 1 });
  await ask(cluster, "PUT /v1/topics/orders", {});
  await using tab = await visit(cluster.node(1), "topics/orders?do=write");
  await tab.page.route("**/orders/records", async (route) => {
    const sent = route.request();
    await fetch(sent.url(), { method: "POST", headers: sent.headers(), body: sent.postData() });
    await route.continue();
  });
  await tab.click("Write record");
  await tab.sees("main", "Written to orders-0 at offset 0.");
});
