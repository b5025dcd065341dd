// A read at home must not take a replica's end, or a deposed leader's, for the log's.

import { expect, setDefaultTimeout, spyOn, test } from "bun:test";
// Loading it takes real time, in which virtual time would run on.
import "../../src/transactions/machine.ts";
import type { PartitionBounds } from "../../src/broker/broker.ts";
import { BrokerCluster } from "../broker/broker-cluster.ts";
import { mediaTypes } from "../../edge/contract/names.ts";
import { at, openDoors, tripMs } from "./doors.ts";

setDefaultTimeout(60_000);
const records = "GET /v1/topics/t/records";

test("a page that ends with the replica's last record and a marker is no history", async () => {
  const { ask, write, world, cluster } = await openDoors();
  const commit = { records: [1, 2].map(() => ({ topic: "t", value: "z" })) };
  await ask(1, "POST /v1/transactions", { "idempotency-key": "k" }, commit);
  await world.run(500);
  cluster.node(2).diskMs.append = 60_000;
  await write(1);
  const { json } = await ask(2, `${records}?maxRecords=2`, at("linearizable"));
  expect(json["partitions"]).toMatchObject([{ nextOffset: 3, highWatermark: 4 }]);
  expect((await ask(2, "GET /v1/topics/t/offsets?at=latest", at("local"))).age).not.toBeNull();
  expect((await ask(2, "GET /v1/topics/t", at("local"))).age).toBeNull();
});

test("an answer that began at the leader keeps its end when the replica takes over half way", async () => {
  const { ask, doors, write, world, cluster } = await openDoors();
  await ask(1, "PATCH /v1/topics/t/configs", {}, { "compression.type": "uncompressed" });
  await world.run(500);
  cluster.node(2).diskMs.append = 3_000;
  await write(10, { value: "x".repeat(60_000) });
  cluster.node(2).diskMs.append = 600_000;
  await write(1);
  const request = new Request("http://localhost/v1/topics/t/records?offset=0&maxRecords=4");
  const answer = await cluster.until(Promise.resolve(doors[1].fetch(request)));
  expect(answer.headers.get("rivulet-age-ms")).toBeNull();
  await world.run(3_000);
  expect(await cluster.until(answer.json())).toMatchObject({
    partitions: [{ nextOffset: 4, highWatermark: 11 }],
  });
});

test("a page from `latest` tells the leaders' ends, however much is written meanwhile", async () => {
  const { ask, begin, write, world, cluster } = await openDoors(2);
  const place = { topic: "t", partition: 1 };
  await cluster.until(cluster.broker(1).cluster.transferLeadership(place, 3));
  await world.run(1_000);
  await ask(4, records);
  cluster.network.clog(3, 2);
  await write(2, { partition: 1 });
  cluster.network.delay(3, 4, { minMs: 500, maxMs: 500 });
  const reading = begin(4, `${records}?from=latest&maxRecords=1`);
  await world.run(tripMs);
  await write(3);
  const { json, age } = await cluster.until(reading);
  expect([json["partitions"], age]).toMatchObject([
    [
      { nextOffset: 1, highWatermark: 3 },
      { nextOffset: 2, highWatermark: 2 },
    ],
    null,
  ]);
});

test("at a node whose disk hangs, polls and strict reads go to the leader", async () => {
  const { ask, write, world, cluster } = await openDoors();
  await write(5);
  await ask(1, "POST /v1/groups/other/poll", {}, { topics: ["t"] });
  await world.run(500);
  cluster.node(2).diskMs.append = 600_000;
  await write(1);
  await ask(1, "DELETE /v1/topics/t/partitions/0/records?before=2");
  await world.run(15_000);
  expect(cluster.broker(2).status().ready).toBe(false);
  const answers = [
    await ask(2, "POST /v1/groups/g/poll", {}, { topics: ["t"], waitMs: 5_000 }),
    await ask(2, `${records}?maxRecords=1`, at("linearizable")),
    await ask(2, `${records}?maxRecords=1`, at("bounded=5s")),
  ];
  const offsets = answers.map(({ json }) => json.records.map(({ offset }) => offset));
  expect(offsets).toEqual([[2, 3, 4, 5], [2], [2]]);
});

test("open tails leave a replica that is stuck, outlast a cut, and come back", async () => {
  const { doors, write, world, cluster } = await openDoors(2);
  const texts: string[] = [];
  for (const door of [doors[1], doors[3]])
    for (const query of ["", "?key=k"]) {
      const request = new Request(`http://localhost/v1/topics/t/tail${query}`);
      const { body } = await cluster.until(Promise.resolve(door.fetch(request)));
      const i = texts.push("") - 1;
      void (async () => {
        for await (const bytes of body!) texts[i] += Buffer.from(bytes).toString();
      })();
    }
  const expectAfter = async (ms: number, offsets: string) => {
    await world.run(ms);
    const seen = texts.map((text) => text.match(/(?<="offset":)\d+|problem/g)?.join());
    expect(seen).toEqual(texts.map(() => offsets));
  };
  await write(1);
  await expectAfter(500, "0");
  const { diskMs } = cluster.node(2);
  const { append } = diskMs;
  diskMs.append = 20_000;
  await write(1);
  await write(1);
  await expectAfter(8_000, "0,1,2");
  await write(1);
  await expectAfter(2_000, "0,1,2,3");
  await write(1);
  // Between the leader's word and the read.
  const known = () => cluster.broker(2).records.bounds("t", [0]) as readonly PartitionBounds[];
  while (known()[0].highWatermark < 5) await world.run(10);
  cluster.network.cutOff("us");
  await world.run(3_000);
  cluster.network.heal();
  diskMs.append = append;
  await expectAfter(12_000, "0,1,2,3,4");
  await write(1);
  await expectAfter(150, "0,1,2,3,4,5");
});

test("a deposed leader that never learns its age sends Kafka's consumers away", async () => {
  const cluster = await BrokerCluster.of(3, { regions: ["eu/a", "eu/b", "eu/c"] });
  const { topics, cluster: view } = cluster.broker(1);
  await cluster.until(topics.create({ name: "t", replicas: [[1, 2, 3]] }));
  cluster.network.isolate(1);
  await cluster.eventually("it steps down", () => view.followerState("t", 0) === "serving");
  await cluster.world.run(5_100);
  expect(view.followerState("t", 0)).toBe("lagging");
});

test("a Kafka consumer of a replica's region brings about the election after a restart of all", async () => {
  const cluster = await BrokerCluster.of(3, { regions: ["eu/a", "eu/b", "eu/c"] });
  await cluster.until(cluster.broker(1).topics.create({ name: "t", replicas: [[1, 2, 3]] }));
  await cluster.world.run(1_000);
  for (const node of cluster.nodes) node.crash();
  await cluster.until(Promise.all(cluster.nodes.map((node) => node.start())));
  const { records, cluster: view } = cluster.broker(1);
  // As a fetch does that names a followed partition too.
  await cluster.until(Promise.resolve(records.currentBounds("t", [0], "local")));
  expect(view.followerState("t", 0)).toBe("serving");
  await cluster.world.run(5_100);
  expect(view.leaderIdOf("t", 0)).toBe(1);
});

test("a partition whose leader does not tell ends where the session has seen it end", async () => {
  const { ask, write, cluster, world } = await openDoors();
  await cluster.until(
    cluster.broker(1).cluster.transferLeadership({ topic: "t", partition: 0 }, 3),
  );
  await world.run(1_000);
  await ask(4, "GET /v1/topics/t/records");
  const session = { "rivulet-session": (await write(3)).headers.get("rivulet-session")! };
  // Nor is another one elected, for whom the description would wait.
  cluster.node(2).diskMs.append = 60_000;
  cluster.network.isolate(3);
  expect((await ask(4, "GET /v1/topics/t/partitions", session)).json).toMatchObject({
    items: [{ inSyncReplicas: [], highWatermark: 3 }],
  });
});

test.each([
  ["", 200],
  ["?from=latest", 200],
  ["?offset=0", 404],
])(
  "a node that hears late of a topic's second life answers a read%s with %d",
  async (query, status) => {
    const { ask, write, cluster } = await openDoors();
    await write(1);
    cluster.node(3).diskMs.append = 1_500;
    await ask(1, "DELETE /v1/topics/t");
    await cluster.until(cluster.broker(1).topics.create({ name: "t", replicas: [[1, 2, 4]] }));
    await write(2);
    cluster.node(3).diskMs.append = 1;
    const line = `GET /v1/topics/t/partitions/0/records${query}`;
    const { json, status: answered } = await ask(3, line, at("linearizable"));
    expect(answered).toBe(status);
    if (status === 200) expect(json["partitions"]).toMatchObject([{ highWatermark: 2 }]);
  },
);

test.each([
  ["a page", "maxRecords=1", "*/*"],
  ["a page backwards", "before=1&last=1", "*/*"],
  ["a raw value", "offset=0&as=raw", "*/*"],
  ["batches", "offset=0&maxBytes=1", mediaTypes.batches],
])("the session of %s covers the end of the transaction in it", async (_, query, accept) => {
  const { ask, begin, doors, world, cluster, topicId } = await openDoors();
  const commit = { records: [1, 2].map(() => ({ topic: "t", value: "z" })) };
  const writing = begin(1, "POST /v1/transactions", { "idempotency-key": "k" }, commit);
  const replica = () => cluster.node(2).host.replica(`${topicId}/0`);
  await cluster.eventually("the records", () => replica()?.highWatermark === 2);
  cluster.node(2).diskMs.append = 60_000;
  await cluster.until(writing);
  await world.run(300);
  expect<number>(replica()!.highWatermark).toBe(2);
  const url = `http://localhost/v1/topics/t/partitions/0/records?${query}`;
  const reading = doors[0].fetch(new Request(url, { headers: { accept } }));
  const { headers } = await cluster.until(Promise.resolve(reading));
  const session = { "rivulet-session": headers.get("rivulet-session")! };
  const { json } = await ask(2, records, { ...session, ...at("local") });
  expect(json.records).toHaveLength(2);
});

test("the session of a page without a transaction's records ends with the page, or with the last marker", async () => {
  const { ask, write, world, topicId } = await openDoors();
  await write(2);
  const commit = { records: [1, 2].map(() => ({ topic: "t", value: "z" })) };
  await ask(1, "POST /v1/transactions", { "idempotency-key": "k" }, commit);
  await world.run(500);
  await write(3);
  await world.run(500);
  const sessionOf = async (query: string) =>
    (await ask(1, `${records}?${query}`)).headers.get("rivulet-session");
  expect(await sessionOf("maxRecords=2")).toBe(`${topicId}.0-5`);
  const behind = await ask(1, "GET /v1/topics/t/partitions/0/records?offset=5&maxRecords=1");
  expect(behind.headers.get("rivulet-session")).toBe(`${topicId}.0-6`);
  expect(await sessionOf("maxRecords=3&isolation=uncommitted")).toBe(`${topicId}.0-3`);
});

test("a region that is cut off reads on after its replica has crashed", async () => {
  const { ask, write, world, cluster, restart } = await openDoors();
  await write(3);
  await world.run(500);
  const session = { "rivulet-session": (await ask(4, records)).headers.get("rivulet-session")! };
  cluster.network.cutOff("us");
  await world.run(3_100);
  await restart(2);
  await world.run(5_000);
  for (const headers of [{}, session])
    for (const node of [4, 2]) {
      const { json } = await ask(node, records, { ...headers, ...at("local") });
      expect(json).toMatchObject({ partitions: [{ nextOffset: 3 }] });
    }
});

test("a poll that retention has passed goes on at the log start, though a deposed leader tells an older one", async () => {
  const { ask, write, world, cluster } = await openDoors();
  const poll = { topics: ["t"], from: "latest" };
  const { token } = (await ask(2, "POST /v1/groups/g/poll", {}, { ...poll, waitMs: 1_000 })).json;
  await write(5);
  await world.run(500);
  const { records: verbs } = cluster.broker(2);
  const before = verbs.bounds("t", [0]);
  await ask(1, "DELETE /v1/topics/t/partitions/0/records?before=2");
  await world.run(500);
  using _deposed = spyOn(verbs, "currentBounds").mockReturnValue(before);
  const { json } = await ask(2, "POST /v1/groups/g/poll", {}, { ...poll, token, waitMs: 1_000 });
  expect(json.records.map(({ offset }) => offset)).toEqual([2, 3, 4]);
});

test("the session of plain records covers the end of the transaction that was open before them", async () => {
  const { ask, begin, doors, world, cluster, topicId } = await openDoors();
  const commit = { records: [1, 2].map(() => ({ topic: "t", value: "z" })) };
  const writing = begin(1, "POST /v1/transactions", { "idempotency-key": "k" }, commit);
  const endAt = (node: number) => cluster.node(node).host.replica(`${topicId}/0`)?.highWatermark;
  const known = () => cluster.broker(1).records.bounds("t", [0]) as readonly PartitionBounds[];
  while (known()[0].logEndOffset < 2) await world.run(1);
  const plain = begin(1, "POST /v1/topics/t/records", {}, { records: [{ value: "x" }] });
  await cluster.eventually("the plain record", () => endAt(2) === 3);
  cluster.node(2).diskMs.append = 60_000;
  await cluster.until(Promise.all([writing, plain]));
  await world.run(300);
  expect([endAt(1), endAt(2)].map(Number)).toEqual([4, 3]);
  const url = "http://localhost/v1/topics/t/partitions/0/records?offset=2&as=raw";
  const reading = doors[0].fetch(new Request(url));
  const { headers } = await cluster.until(Promise.resolve(reading));
  const session = { "rivulet-session": headers.get("rivulet-session")! };
  const { json } = await ask(2, records, { ...session, ...at("local") });
  expect(json.records.map(({ value }) => value)).toEqual(["z", "z", "x"]);
});

test("a leader's report that has less than a session does not say where the last records begin", async () => {
  const { ask, write, world, cluster, topicId } = await openDoors(2);
  await write(1);
  const { logs } = cluster.node(2).broker.internals;
  const before = await cluster.until(
    Promise.resolve(logs.reports([`${topicId}/0`, `${topicId}/1`])),
  );
  const session = { "rivulet-session": (await write(3)).headers.get("rivulet-session")! };
  await world.run(500);
  using _ = spyOn(logs, "reports").mockReturnValue(before);
  const { json } = await ask(2, `${records}?last=1`, session);
  expect(json.records.map(({ offset }) => offset)).toEqual([3]);
});

test("a read backwards passes over no records at a replica that lacks their marker", async () => {
  const { ask, begin, world, cluster, topicId } = await openDoors();
  const commit = { records: [1, 2, 3].map(() => ({ topic: "t", value: "z" })) };
  const writing = begin(1, "POST /v1/transactions", { "idempotency-key": "k" }, commit);
  const replica = () => cluster.node(2).host.replica(`${topicId}/0`);
  await cluster.eventually("the records", () => replica()?.highWatermark === 3);
  cluster.node(2).diskMs.append = 60_000;
  await cluster.until(writing);
  await world.run(300);
  const { cursor } = (await ask(1, `${records}?before=latest&last=1`)).json;
  const next = () => ask(2, `${records}?before=${cursor}`, at("local"));
  expect((await next()).json).toMatchObject({ records: [{ offset: 1 }, { offset: 0 }] });
  // The bounds are of one replica, and the records of another.
  const bounds = cluster.broker(1).records.bounds("t", [0]);
  using _moved = spyOn(cluster.broker(2).records, "currentBounds").mockReturnValue(bounds);
  expect((await next()).json).toMatchObject({ code: "not_leader_or_follower" });
});
