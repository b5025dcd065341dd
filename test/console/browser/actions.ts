// Every action: what its form says first, and what the node holds afterwards.

import { expect, test } from "bun:test";
import type { Cluster, List, RecordPage, Topic } from "../../../edge/console/shapes.ts";
import { startBroker, startCluster } from "../../../src/testing/index.ts";
import { ask, eventually, visit, type Visit } from "./visit.ts";

const submitButton = "dialog footer button:last-child";

async function submit(tab: Visit): Promise<void> {
  await tab.page.click(submitButton);
  await tab.sees("dialog", []);
}

/** The button does nothing until the name is typed. */
async function confirm(tab: Visit, name: string): Promise<void> {
  expect(await tab.page.isDisabled(submitButton)).toBe(true);
  await tab.enter({ [`Type ${name} to confirm`]: name });
  await submit(tab);
}

test("a topic is created, configured, widened, trimmed and deleted", async () => {
  await using broker = await startBroker();
  await using tab = await visit(broker, "topics");
  const topic = () => ask<Topic>(broker, "GET /v1/topics/orders");
  await tab.click("New topic");
  await tab.enter({ Name: "no spaces", Partitions: "2", Replicas: "1", "Keep records": "for 1 d" });
  await tab.click("Create topic");
  await tab.sees("dialog .problem", /name/);
  await tab.isAccessible("create");
  await tab.enter({ Name: "orders" });
  await tab.sees(".effect", "Creates orders with 2 partitions, each on 1 node");
  await tab.sees("dialog .problem", /^Last try: .*name/);
  await submit(tab);
  await tab.sees(".end", "No record yet");
  expect(await topic()).toMatchObject({ partitions: 2, configs: { "retention.ms": "86400000" } });

  await tab.click("Settings");
  await tab.click("Change retention.ms");
  await tab.enter({ "retention.ms": "soon" });
  await tab.sees(".effect", ["retention.ms must be a whole number of milliseconds."]);
  await tab.enter({ "retention.ms": "3600000" });
  await tab.sees(".effect", /\(1 d\) to 3600000 \(1 h\).*deleted for good/);
  await confirm(tab, "orders");
  await tab.sees("tbody", "3600000 1 hthis topic");
  await tab.click("Change retention.ms");
  await tab.enter({ "retention.ms": "" });
  await confirm(tab, "orders");
  expect((await topic()).configs["retention.ms"]).toBe("604800000");

  await broker.send(
    "orders",
    ["a", "b", "c"].map((value) => ({ value, partition: 0 })),
  );
  await tab.click("Partitions");
  await tab.click("Add partitions");
  await tab.sees(".effect", "from 2 to 3 partitions");
  await tab.enter({ "Partitions in all": "4.5" });
  await tab.sees(".effect", "orders has 2 partitions");
  await tab.enter({ "Partitions in all": "3" });
  await confirm(tab, "orders");
  await tab.sees("td .dot", ["0", "1", "2"]);
  await tab.click("Delete records");
  await tab.enter({ "First offset that stays": "2" });
  await tab.sees(".effect", "offsets 0 to 1 of orders-0");
  await confirm(tab, "orders");
  expect((await broker.read("orders")).map(({ value }) => value)).toEqual(["c"]);

  // A link opens the form, and no key completes it.
  await tab.page.goto("topics/orders/settings?do=delete");
  await tab.sees(".effect", "Deletes orders and its 1 record ");
  await tab.page.keyboard.press("Enter");
  await tab.page.keyboard.press("Escape");
  await tab.sees("dialog", []);
  await topic();
  await tab.click("Delete topic");
  await confirm(tab, "orders");
  await tab.sees(".first", "No topic yet");
});

test("a record is written digit for digit, and written again byte for byte", async () => {
  await using broker = await startBroker();
  await broker.createTopic("dead", { partitions: 2 });
  await broker.createTopic("orders");
  await using tab = await visit(broker, "topics/dead");
  const value = '{"id":9007199254740993,"total":1.10}';
  await tab.click("Write");
  await tab.click("Add header");
  await tab.enter({ Key: "k", Value: value, Partition: "1", Header: "by", "Header value": "hand" });
  await tab.sees(".effect", "Appends one record to dead, in partition 1");
  await tab.isAccessible("write");
  await submit(tab);
  await tab.click("Open");
  await tab.sees(".json div", ["{", '"id": 9007199254740993,', '"total": 1.10', "}"]);
  await tab.sees(".card .mono", ["byhand"]);
  expect(await tab.copied("Copy")).toBe(value);

  const records = [
    {
      keyBase64: "/wA=",
      valueBase64: "gIE=",
      headers: [
        ["b", { base64: "/w==" }],
        ["none", null],
      ],
    },
    { key: "a\nb", value: "one\r\ntwo", headers: [] },
    { key: "", value: null, headers: [] },
  ];
  const failed = records.map((one) => ({
    ...one,
    partition: 0,
    headers: [["error", "x"], ...one.headers],
  }));
  await ask(broker, "POST /v1/topics/dead/records", { records: failed });
  for (const offset of records.keys()) {
    await tab.page.goto(`topics/dead/0/${offset}`);
    await tab.click("Write again");
    await tab.click("Remove header 1");
    await tab.enter({ Topic: "ordres" });
    await tab.sees(".effect", "Name a topic that exists");
    await tab.enter({ Topic: "orders" });
    await submit(tab);
  }
  expect(await ask<RecordPage>(broker, "GET /v1/topics/orders/records")).toMatchObject({ records });
});

test("a value that is edited keeps its kind of line ends", async () => {
  await using broker = await startBroker();
  await broker.send("orders", [{ value: "one\r\ntwo" }]);
  await using tab = await visit(broker, "topics/orders/0/0");
  await tab.click("Write again");
  await tab.enter({ Value: "one\nthree" });
  await submit(tab);
  const { records } = await ask<RecordPage>(broker, "GET /v1/topics/orders/records");
  expect(records[1].value).toBe("one\r\nthree");
});

test("offsets move to exactly what the preview showed, once the group is empty", async () => {
  await using broker = await startBroker();
  await broker.createTopic("orders", { partitions: 2, configs: { "retention.ms": -1 } });
  const noon = Date.parse("2024-05-01T12:00+05:30");
  const orders = Array.from({ length: 20 }, (_, n) => ({
    value: "v",
    partition: n % 2,
    timestamp: noon + n * 60_000,
  }));
  await broker.send("orders", orders);
  await ask(broker, "PATCH /v1/groups/other/offsets", { topic: "orders", to: { offset: 8 } });
  await ask(broker, "PATCH /v1/groups/billing/offsets", { topic: "orders", to: { offset: 5 } });
  const { token } = await ask<{ token: string }>(broker, "POST /v1/groups/billing/join", {
    topics: ["orders"],
    sessionTimeoutMs: 600_000,
  });
  const committed = async () =>
    (await ask<List<{ offset: number }>>(broker, "GET /v1/groups/billing/offsets")).items.map(
      ({ offset }) => offset,
    );

  await using tab = await visit(broker, "groups/billing?do=move");
  await tab.sees(".effect", "billing has 1 member. Stop its application first");
  expect(await tab.page.isDisabled(submitButton)).toBe(true);
  await ask(broker, "POST /v1/groups/billing/leave", { token, done: false });
  await tab.sees(".effect", "read 10 records again");
  await ask(broker, "PATCH /v1/groups/billing/offsets", { topic: "orders", to: { offset: 6 } });
  await tab.isAccessible("move");
  await tab.sees(".effect", "read 12 records again");
  await tab.click("Cancel");

  const moves = [
    [{ "Move to": "the end" }, "skip 8 records", [10, 10]],
    [{ "Move to": "the first record" }, "read 20 records again", [0, 0]],
    [{ "Move to": "a time", "Local time": "2024-05-01T12:07" }, "skip 7 records", [4, 3]],
    [
      { "Move to": "some offsets on or back", "Offsets (negative: back)": "-2" },
      "read 4 records again",
      [2, 1],
    ],
    [{ "Move to": "an offset", Partition: "1", Offset: "9" }, "skip 8 records", [2, 9]],
    [
      { "Move to": "where another group is", "Other group": "other" },
      "read 1 record again and skip 6 records",
      [8, 8],
    ],
  ] as const;
  for (const [fields, effect, offsets] of moves) {
    const before = await committed();
    await tab.click("Move offsets");
    await tab.enter(fields);
    await tab.sees(".effect", `billing will ${effect}.`);
    await tab.sees("dialog tbody tr:last-child .name", [String(offsets[1])]);
    expect(await committed()).toEqual(before);
    await broker.send("orders", { value: "after the preview" });
    await confirm(tab, "billing");
    expect(await committed()).toEqual([...offsets]);
  }

  await tab.click("Delete");
  await confirm(tab, "billing");
  await tab.sees("td.name", ["other"]);
});

test("leaders of a partition and of the controller are transferred", async () => {
  await using cluster = await startCluster();
  await cluster.send("orders", { value: "v" });
  await using tab = await visit(cluster, "topics/orders/partitions");
  const controller = async () =>
    (await ask<Cluster>(cluster, "GET /v1/cluster")).controller.leader!;
  const transfer = async (name: string, leader: () => Promise<number>): Promise<void> => {
    const from = await leader();
    const to = (from % 3) + 1;
    await tab.enter({ "New leader": `node ${to}` });
    await tab.sees(".effect", `The leader of ${name} changes from node ${from} to node ${to}`);
    await submit(tab);
    await eventually(async () => expect(await leader()).toBe(to));
  };
  await tab.click("Transfer leader");
  await transfer("orders-0", () => cluster.leaderOf("orders", 0));
  await tab.click("Cluster");
  await tab.page.getByTitle("orders-0").first().click();
  await transfer("orders-0", () => cluster.leaderOf("orders", 0));
  await tab.click("Transfer controller");
  await transfer("the controller", controller);
});
