import { expect, setDefaultTimeout, test } from "bun:test";
import { must } from "../broker/harness.ts";
import { commitOf, Writer } from "../transactions/writer.ts";
import { deadLetterTopic, groupId, Queue, topic, valuesOf } from "./queue.ts";

setDefaultTimeout(60_000);

const anywhere = { where: "anywhere" } as const;
const over = "invalid_record_state";

test("workers share one partition, and what is acknowledged stays so after a crash", async () => {
  const queue = await Queue.of();
  await queue.send(["a", "b", "c", "d"]);
  const [first, second] = [
    await queue.lease({ maxRecords: 1 }),
    await queue.lease({ maxRecords: 2 }),
  ];
  expect([valuesOf(first), valuesOf(second)]).toEqual([["a"], ["b", "c"]]);
  expect(await queue.settle(second, { type: "ack" })).toEqual(["ok", "ok"]);
  await queue.restartAll();
  expect(await queue.progress()).toEqual([{ startOffset: 0, lag: 2 }]);
  expect(await queue.settle(first, { type: "ack" })).toEqual([over]);
  expect(await queue.values()).toEqual(["a", "d"]);
});

test("a lease that is over cannot settle the next delivery; extend and return", async () => {
  const queue = await Queue.of();
  await queue.send(["a"]);
  const first = await queue.lease({ leaseMs: 1_000 });
  await queue.pass(900);
  expect(await queue.settle(first, { type: "extend", leaseMs: 5_000 })).toEqual(["ok"]);
  expect(await queue.values({ waitMs: 4_000 })).toEqual([]);
  const second = await queue.lease({ waitMs: 4_000 });
  expect(second).toMatchObject([{ deliveryCount: 2 }]);
  expect(await queue.settle([...first, { lease: "x" }], { type: "ack" })).toEqual([
    over,
    "invalid_request",
  ]);
  expect(await queue.settle(second, { type: "return" })).toEqual(["ok"]);
  const third = await queue.lease();
  expect(third).toMatchObject([{ deliveryCount: 2 }]);
  expect(await queue.settle([...third, ...third], { type: "ack" })).toEqual(["ok", over]);
});

test("a record that waits out its delay holds up no other, however many come", async () => {
  const queue = await Queue.of();
  must(await queue.configure({ "share.partition.max.record.locks": "3" }));
  await queue.send(["a", "b", "c", "d", "e", "f"]);
  const [a, ...others] = await queue.lease();
  expect(await queue.values()).toEqual([]);
  await queue.settle([a], { type: "nack", delayMs: 60_000 });
  await queue.settle(others, { type: "ack" });
  await queue.settle(await queue.lease(), { type: "ack" });
  await queue.settle(await queue.lease(), { type: "ack" });
  expect(await queue.progress()).toEqual([{ startOffset: 0, lag: 1 }]);
  expect(await queue.values({ waitMs: 50_000 })).toEqual([]);
  expect(await queue.values({ waitMs: 50_000 })).toEqual(["a"]);
});

test("by key no two records of one key are out at once; by partition one worker has it", async () => {
  const queue = await Queue.of();
  await queue.send(["x:1", "x:2", "y:1", "none", "none", "y:2"]);
  const [x1, ...others] = await queue.lease({ order: "key" });
  expect(valuesOf([x1, ...others])).toEqual(["x:1", "y:1", "none", "none"]);
  await queue.settle([x1], { type: "nack", delayMs: 5_000 });
  await queue.settle(others, { type: "ack" });
  expect(await queue.values({ order: "key" })).toEqual(["y:2"]);
  expect(await queue.values({ order: "partition" })).toEqual([]);
  await queue.restartAll();
  expect(await queue.values({ order: "key", maxRecords: 1, leaseMs: 100 })).toEqual(["x:1"]);
  expect(await queue.values({ order: "partition", waitMs: 500 })).toEqual(["x:1", "x:2", "y:2"]);
});

test("what is rejected or delivered too often becomes a dead letter, with the reason", async () => {
  const queue = await Queue.of();
  must(await queue.configure({ "errors.deadletterqueue.topic.name": deadLetterTopic }));
  await queue.send(["a", "b"]);
  const how = { deliveryLimit: 2, leaseMs: 500, waitMs: 2_000 };
  const [a] = await queue.lease(how);
  await queue.settle([a], { type: "reject", reason: "no such customer" });
  expect(await queue.values(how)).toEqual(["b"]);
  expect(await queue.values(how)).toEqual([]);
  const from = { topic, partition: "0", group: groupId };
  const tooOften = "Offset delivery count exceeded the threshold.";
  expect(await queue.deadLetters()).toEqual([
    { ...from, value: "a", offset: "0", "delivery.count": "1", message: "no such customer" },
    { ...from, value: "b", offset: "1", "delivery.count": "2", message: tooOften },
  ]);
  expect(await queue.progress()).toEqual([{ startOffset: 2, lag: 0 }]);
});

test.each(["nothing", "a pause", "a restart"])(
  "a record that kills its workers is given up without those that were leased with it, with %s between leases",
  async (between) => {
    const queue = await Queue.of();
    await queue.send(["a", "deadly", "b", "c"]);
    const done: string[] = [];
    for (let round = 0; round < 10; round += 1) {
      if (between !== "nothing") await queue.pass(between === "a pause" ? 15 * 60_000 : 1_000);
      if (between === "a restart") await queue.restartAll();
      const records = await queue.lease({ leaseMs: 100, waitMs: 5_000 });
      if (valuesOf(records).includes("deadly")) continue;
      await queue.settle(records, { type: "ack" });
      done.push(...valuesOf(records));
    }
    expect(await queue.progress()).toEqual([{ startOffset: 4, lag: 0 }]);
    expect(done).toEqual(["a", "b", "c"]);
  },
);

test("a record waits for its dead letter's topic, across a crash; one too large leaves its headers", async () => {
  const queue = await Queue.of({ settings: { "auto.create.topics.enable": "false" } });
  await queue.send(["a", "b".repeat(2_000)]);
  await queue.settle(await queue.lease({ deadLetterTopic }), { type: "reject", reason: "bad" });
  await queue.restartAll();
  expect(await queue.values({ waitMs: 5_000 })).toEqual([]);
  expect(await queue.progress()).toEqual([{ startOffset: 0, lag: 2 }]);
  const configs = { "max.message.bytes": "1000" };
  must(await queue.cluster.until(queue.broker.topics.create({ name: deadLetterTopic, configs })));
  await queue.pass(11_000);
  expect(await queue.deadLetters()).toMatchObject([
    { value: "a", message: "bad" },
    { value: "", offset: "1" },
  ]);
  expect(await queue.progress()).toEqual([{ startOffset: 2, lag: 0 }]);
});

test("open transactions are waited for; aborted records and markers are passed over", async () => {
  const queue = await Queue.of();
  const writer = new Writer((ask) => queue.cluster.until(ask(queue.broker)), {
    transactionalId: "w",
    version: 2,
  });
  must(await writer.init());
  must(await writer.send("aborted"));
  must(await writer.end("abort"));
  must(await writer.send("committed"));
  const waiting = queue.asking({ waitMs: 30_000 });
  await queue.pass(1_000);
  must(await writer.end("commit"));
  const { records } = must(await queue.cluster.until(waiting));
  expect(valuesOf(records)).toEqual(["committed"]);
  await queue.settle(records, { type: "ack" });
  expect(await queue.progress()).toEqual([{ startOffset: 4, lag: 0 }]);
});

test("what retention or compaction has taken is passed over", async () => {
  const configs = { "cleanup.policy": "compact,delete", "max.compaction.lag.ms": "100" };
  const queue = await Queue.of({ configs, settings: { "log.cleaner.backoff.ms": "500" } });
  for (const value of ["a:1", "b:1", "c:1", "d:1"]) await queue.send([value]);
  await queue.settle(await queue.lease(), { type: "nack" });
  must(await queue.cluster.until(queue.broker.records.deleteRecords(topic, 0, 1)));
  await queue.send(["e:1", "c:2", "e:2"]);
  await queue.pass(20_000);
  const left = await queue.lease();
  expect(valuesOf(left)).toEqual(["b:1", "d:1", "c:2", "e:2"]);
  await queue.settle(left, { type: "ack" });
  expect(await queue.progress()).toEqual([{ startOffset: 7, lag: 0 }]);
});

test("latest is fixed by the first lease for every partition; a new partition is read whole", async () => {
  const queue = await Queue.of({ partitions: 2 });
  await queue.send(["old"], 1);
  expect(await queue.values({ from: undefined })).toEqual([]);
  const waiting = queue.asking({ from: undefined, waitMs: 60_000 });
  await queue.pass(100);
  must(await queue.cluster.until(queue.broker.topics.addPartitions(topic, 3)));
  await queue.send(["new"], 2);
  expect(valuesOf(must(await queue.cluster.until(waiting, 1_000)).records)).toEqual(["new"]);
  const orphan = queue.asking({ waitMs: 20_000 });
  await queue.pass(100);
  must(await queue.cluster.until(queue.broker.topics.delete(topic)));
  expect(await queue.cluster.until(orphan, 1_000)).toMatchObject({
    code: "unknown_topic_or_partition",
  });
});

test("offsets are set and deleted at every node, and go with their group", async () => {
  const queue = await Queue.of({ nodes: 3 });
  const { cluster } = queue;
  const shares = await cluster.broker(2).shares();
  const { topicId } = queue.broker.topics.named(topic)!;
  await queue.send(["a", "b", "c"]);
  const before = await queue.lease();
  must(
    await cluster.until(shares.setOffsets(groupId, [{ topicId, partition: 0, startOffset: 1 }])),
  );
  expect(await queue.settle(before, { type: "ack" })).toEqual([over, over, over]);
  expect(await queue.lease()).toMatchObject([{ offset: 1, deliveryCount: 1 }, { offset: 2 }]);
  must(await cluster.until(shares.deleteOffsets(groupId, [topicId])));
  await queue.settle(await queue.lease({ maxRecords: 1 }), { type: "ack" });
  expect(await queue.progress()).toEqual([{ startOffset: 1, lag: 2 }]);
  must(
    await cluster.until(cluster.broker(1).groups.ask({ kind: "deleteGroup", groupId }, anywhere)),
  );
  expect(await cluster.until(shares.progress(groupId))).toMatchObject({
    code: "group_id_not_found",
  });
  expect(await queue.values()).toEqual(["a", "b", "c"]);
});

test("a name is a share group's or another kind's", async () => {
  const queue = await Queue.of();
  const commit = (name: string) =>
    queue.cluster.until(
      queue.broker.groups.ask({ kind: "commitOffsets", ...commitOf(name, 1) }, anywhere),
    );
  must(await commit("readers"));
  expect(await queue.cluster.until(queue.asking({ groupId: "readers" }))).toMatchObject({
    code: "inconsistent_group_protocol",
  });
  await queue.lease();
  expect(await commit(groupId)).toMatchObject({ code: "group_id_not_found" });
});

test("waiters at another node cost no calls, a record wakes one, and they follow the leader", async () => {
  const queue = await Queue.of({ nodes: 3 });
  const { cluster } = queue;
  await queue.lease();
  const leader = cluster.leaderOf(topic)!;
  const far = cluster.nodes.find((node) => node !== leader)!;
  const got: string[] = [];
  const wait = async (): Promise<void> => {
    const asking = queue.asking(
      { waitMs: 3_600_000, maxRecords: 1, leaseMs: 3_600_000 },
      far.broker,
    );
    got.push(...valuesOf(must(await asking).records));
  };
  for (let n = 0; n < 200; n += 1) void wait();
  await queue.pass(1_000);
  let asked = 0;
  const service = (await leader.broker.shares()) as unknown as {
    answer: (...all: unknown[]) => unknown;
  };
  const answer = service.answer.bind(service);
  service.answer = (...all) => ((asked += 1), answer(...all));
  await queue.pass(30_000);
  expect(asked).toBeLessThanOrEqual(11);
  await queue.send(["a", "b", "c"]);
  await queue.pass(100);
  expect(got).toEqual(["a", "b", "c"]);
  expect(asked).toBeLessThanOrEqual(20);
  cluster.network.isolate(leader.nodeId);
  await queue.pass(15_000);
  expect(got.slice(3).sort()).toEqual(["a", "b", "c"]);
});

test("a waiter follows a leadership that is handed over", async () => {
  const queue = await Queue.of({ nodes: 3 });
  const { cluster } = queue;
  await queue.lease();
  const leader = cluster.leaderOf(topic)!;
  const waiting = queue.asking({ waitMs: 60_000 }, leader.broker);
  await queue.pass(100);
  const next = cluster.nodes.find((node) => node !== leader)!.nodeId;
  must(
    await cluster.until(leader.broker.cluster.transferLeadership({ topic, partition: 0 }, next)),
  );
  await queue.send(["a"]);
  expect(valuesOf(must(await cluster.until(waiting, 2_000)).records)).toEqual(["a"]);
});

test("the metric counts leases that were settled or ran out, and none that was handed back", async () => {
  const queue = await Queue.of();
  await queue.send(["a", "b", "c"]);
  const [a, b] = await queue.lease({ leaseMs: 1_000 });
  await queue.settle([a], { type: "ack" });
  await queue.settle([b], { type: "return" });
  await queue.pass(2_000);
  expect(queue.broker.metrics()["share_deliveries_total"]).toBe(2);
});

test("a return that waits out its lease comes again then, uncounted", async () => {
  const queue = await Queue.of({ nodes: 3 });
  await queue.send(["a"]);
  const leased = await queue.lease({ leaseMs: 5_000 });
  await queue.settle(leased, { type: "return", waitsOutLease: true });
  expect(await queue.lease({ waitMs: 4_000 })).toEqual([]);
  expect(await queue.lease({ waitMs: 2_000 })).toMatchObject([{ deliveryCount: 1 }]);
});
