// Ways in which a record was passed over, held back, or handed out when its lease was over.

import { expect, setDefaultTimeout, spyOn, test } from "bun:test";
import { PartitionLog } from "../../src/broker/partition-log.ts";
import { refuse } from "../../src/errors.ts";
import { sleep } from "../../src/world.ts";
import { must } from "../broker/harness.ts";
import { deadLetterTopic, groupId, Queue, send, topic } from "./queue.ts";

setDefaultTimeout(60_000);

test("an offset beyond the end is the end as it is now: what is written later is delivered", async () => {
  const queue = await Queue.of();
  await queue.send(["a"]);
  const { topicId } = queue.broker.topics.named(topic)!;
  const shares = await queue.broker.shares();
  const offsets = [{ topicId, partition: 0, startOffset: 100 }];
  must(await queue.cluster.until(shares.setOffsets(groupId, offsets)));
  await queue.send(["b"]);
  expect(await queue.values()).toEqual(["b"]);
});

test("a key goes on at once when its first record turns out to be compacted away, or spent", async () => {
  const configs = { "cleanup.policy": "compact", "max.compaction.lag.ms": "100" };
  const queue = await Queue.of({ configs, settings: { "log.cleaner.backoff.ms": "500" } });
  await queue.send(["x:1"]);
  await queue.settle(await queue.lease({ order: "key" }), { type: "nack", delayMs: 20_000 });
  await queue.send(["x:2"]);
  expect(await queue.values({ order: "key", waitMs: 25_000 })).toEqual(["x:2"]);

  const plain = await Queue.of();
  await plain.send(["x:1", "x:2"]);
  await plain.settle(await plain.lease({ order: "key" }), { type: "nack" });
  expect(await plain.values({ order: "key", deliveryLimit: 1 })).toEqual(["x:2"]);
});

test("the node says why dead letters wait, and they follow the group to another topic", async () => {
  const queue = await Queue.of();
  const keyed = { name: "keyed", configs: { "cleanup.policy": "compact" } };
  must(await queue.cluster.until(queue.broker.topics.create(keyed)));
  must(await queue.configure({ "errors.deadletterqueue.topic.name": "keyed" }));
  await queue.send(["no key"]);
  await queue.settle(await queue.lease(), { type: "reject" });
  await queue.pass(1_000);
  const warnings = queue.broker.warnings();
  must(await queue.configure({ "errors.deadletterqueue.topic.name": deadLetterTopic }));
  await queue.lease({ waitMs: 11_000 });
  expect(await queue.deadLetters()).toMatchObject([{ value: "no key" }]);
  expect(warnings.join()).toMatch(/group workers .* to keyed: .*key/);
  expect(queue.broker.warnings()).toEqual([]);
});

test("a record with the most headers becomes a dead letter, and holds up no other", async () => {
  const queue = await Queue.of();
  const headers = Array.from({ length: 1_000 }, () => ["a", null] as const);
  must(await queue.cluster.until(send(queue.broker, ["full"], 0, headers)));
  await queue.send(["next"]);
  await queue.settle(await queue.lease({ deadLetterTopic }), { type: "reject" });
  await queue.pass(1_000);
  expect(await queue.deadLetters()).toMatchObject([
    { value: "full", offset: "0" },
    { value: "next" },
  ]);
});

test("a leader that is silent does not use up the leases that another has given", async () => {
  const queue = await Queue.of({ nodes: 3, partitions: 2 });
  const { cluster } = queue;
  for (const partition of [0, 1]) {
    const { nodeId, broker } = cluster.leaderOf(topic, partition)!;
    const moving = () => broker.cluster.transferLeadership({ topic, partition }, partition + 1);
    if (nodeId !== partition + 1) must(await cluster.until(moving()));
  }
  await queue.lease({ waitMs: 2_000 });
  // Which leader is asked first is drawn by lot.
  for (const value of ["a", "b", "c"]) {
    await queue.send([value], 0);
    await queue.send([value], 1);
    cluster.network.clog(3, 1);
    cluster.world.setTimer(400, () => cluster.network.unclog(3, 1));
    const first = await queue.lease({ leaseMs: 200 });
    const shares = await cluster.broker(2).shares();
    const settlements = first.map(({ lease }) => ({ lease, type: "ack" }) as const);
    const { outcomes } = must(await cluster.until(shares.settle({ groupId, settlements })));
    expect(outcomes).toEqual(first.map(() => null));
    await queue.pass(1_000);
    const rest = await queue.lease();
    await queue.settle(rest, { type: "ack" });
    expect([...first, ...rest].map(({ deliveryCount }) => deliveryCount)).toEqual([1, 1]);
  }
});

test("a lease of many partitions does not wait out a silent coordinator once for each few of them", async () => {
  const queue = await Queue.of({ partitions: 200 });
  const { world } = queue.cluster;
  // oxlint-disable-next-line typescript/unbound-method -- it is called with its own `this`
  const { atLeader } = PartitionLog.prototype;
  using silent = spyOn(PartitionLog.prototype, "atLeader").mockImplementation(function (
    this: PartitionLog,
    ...asked
  ) {
    if (!JSON.stringify(asked[1]).includes('"kind":"open"')) return atLeader.apply(this, asked);
    return sleep(world, 10_000).then(() => refuse("request_timed_out", "No answer"));
  } as typeof atLeader);
  const began = world.monotonic();
  const leased = await queue.cluster.until(queue.asking(), 600_000);
  expect(leased).toMatchObject({ code: "request_timed_out" });
  expect(world.monotonic() - began).toBeLessThan(20_000);
  silent.mockRestore();
  await queue.send(["a"]);
  expect(await queue.values()).toEqual(["a"]);
});

test("an offline partition holds up neither the acknowledgements nor the leases of others", async () => {
  const queue = await Queue.of({ nodes: 3 });
  const { cluster } = queue;
  must(await cluster.until(queue.broker.topics.create({ name: "u", replicas: [[1], [2]] })));
  for (const partition of [0, 1])
    must(await cluster.until(cluster.append(3, "u", ["a"], { partition })));
  const leased = await queue.lease({ topics: ["u"], leaseMs: 7_000 });
  cluster.node(1).crash();
  await queue.pass(4_000);
  const began = cluster.world.monotonic();
  expect(await queue.values({ topics: ["u"] })).toEqual([]);
  expect(cluster.world.monotonic() - began).toBeLessThan(500);
  const inOrder = leased.toSorted((a, b) => a.partition - b.partition);
  expect(await queue.settle(inOrder, { type: "ack" })).toEqual(["not_leader_or_follower", "ok"]);
});

test("Kafka's consumers begin a topic beside an offline partition, and that one when it is back", async () => {
  const queue = await Queue.of({ nodes: 3 });
  const { cluster, broker } = queue;
  const made = broker.topics.create({ name: "u", replicas: [[1], [2]] });
  const { topicId } = must(await cluster.until(made));
  const write = async (partition: number) =>
    must(await cluster.until(cluster.append(3, "u", ["a"], { partition })));
  const shares = await broker.shares();
  async function fetch(partition: number) {
    const sizes = { maxRecords: 10, maxBytes: 1_000, waitMs: 0, isRecordLimit: false };
    const asked = { groupId, holder: "h", places: [{ topicId, partition }], ...sizes };
    const { partitions } = must(await cluster.until(shares.fetch({ ...asked, where: "anywhere" })));
    return partitions.flatMap(({ outcome }) => must(outcome).acquired);
  }
  async function expectOnlyNew(partition: number): Promise<void> {
    expect(await fetch(partition)).toEqual([]);
    await write(partition);
    expect(await fetch(partition)).toMatchObject([{ firstOffset: 1, lastOffset: 1 }]);
  }
  await queue.lease({ groupId: "other" });
  for (const partition of [0, 1]) await write(partition);
  cluster.node(1).crash();
  await queue.pass(4_000);
  // A worker may not ask again for hours, and would miss what is written there until then.
  const leased = await cluster.until(queue.asking({ topics: ["u"], from: "latest" }));
  expect(leased).toMatchObject({ code: "not_leader_or_follower" });
  await cluster.until(shares.setOffsets(groupId, [{ topicId, partition: 0, startOffset: 0 }]));
  expect(await queue.progress()).toEqual([]);
  await expectOnlyNew(1);
  await cluster.until(cluster.node(1).start());
  await queue.pass(4_000);
  expect(await queue.progress()).toEqual([0, 1].map((lag) => ({ startOffset: 1, lag })));
  await expectOnlyNew(0);
});

test("what a leader has read when its asker has given up counts as no delivery", async () => {
  const queue = await Queue.of({ nodes: 3 });
  const { cluster } = queue;
  must(await cluster.until(queue.broker.topics.create({ name: "u", replicas: [[1]] })));
  must(await cluster.until(cluster.append(3, "u", ["a"])));
  using slow = spyOn(PartitionLog.prototype, "fetch");
  slow.mockImplementationOnce(function (this: PartitionLog, from) {
    return sleep(cluster.world, 11_000).then(() => this.fetch(from));
  });
  const late = await cluster.until(queue.asking({ topics: ["u"] }));
  expect(late).toMatchObject({ code: "request_timed_out" });
  expect(await queue.lease({ topics: ["u"] })).toMatchObject([{ deliveryCount: 1 }]);
});

test.each([1, 3])(
  "a slow read uses up no lease of what was read before it, at node %d",
  async (node) => {
    const queue = await Queue.of({ nodes: 3 });
    const { cluster } = queue;
    must(await cluster.until(queue.broker.topics.create({ name: "u", replicas: [[1]] })));
    // The leader's timer runs from this lease on.
    must(await cluster.until(cluster.append(3, "u", ["earlier"])));
    await queue.settle(await queue.lease({ topics: ["u"] }), { type: "ack" });
    for (const value of ["a", "b"]) must(await cluster.until(cluster.append(3, "u", [value])));
    // oxlint-disable-next-line typescript/unbound-method -- it is called with its own `this`
    const { fetch } = PartitionLog.prototype;
    using slow = spyOn(PartitionLog.prototype, "fetch");
    slow.mockImplementation(async function (this: PartitionLog, from) {
      if (from.offset === 2) await sleep(cluster.world, 31_000);
      return await fetch.call(this, { ...from, maxBytes: 1 });
    });
    const how = { topics: ["u"], deliveryLimit: 1 };
    const first = await cluster.until(queue.asking(how, cluster.broker(node)), 60_000);
    const settled = await queue.settle(first.ok ? first.records : [], { type: "ack" });
    slow.mockRestore();
    await queue.pass(70_000);
    expect([settled, await queue.values(how)]).toEqual([["ok"], ["b"]]);
  },
);
