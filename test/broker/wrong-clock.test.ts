// A node whose clock is wrong for a while must not delete for all, nor make the others forget what was written. Nor
// must anything be stamped too early: it would expire when time catches up.

import { expect, spyOn, test } from "bun:test";

import { leapMsMin } from "../../src/consensus/liveness/agreed-clock.ts";
import { granted } from "../../src/errors.ts";
import { BrokerCluster, BrokerNode } from "./broker-cluster.ts";
import { batchOf } from "./batches.ts";

const day = 86_400_000;

/** A keyed write. */
async function write(cluster: BrokerCluster, key: string) {
  const keyHash = new Uint8Array(16).fill(key.charCodeAt(0));
  const request = {
    acks: "all",
    timeoutMs: 30_000,
    appends: [{ topic: "t", partition: 0, batch: batchOf(key) }],
    idempotency: { principal: "", key, bodyHash: keyHash, partitionCount: 0 },
    trusted: false,
  } as const;
  const [outcome] = await cluster.until(cluster.broker(1).records.produce(request));
  if (!outcome.ok) throw new Error(outcome.detail);
  return outcome;
}

test.each([1, 3])("a leader's clock is 40 days ahead for 3 s, of %d nodes", async (count) => {
  const cluster = await BrokerCluster.of(count);
  await cluster.until(cluster.broker(1).topics.create({ name: "t", partitions: 1 }));
  await write(cluster, "before");
  const wrong = cluster.leaderOf("t")!;

  wrong.clockAheadMs = 40 * day;
  const { idempotencyExpires } = await write(cluster, "during");
  expect(idempotencyExpires).toBeLessThan(cluster.world.now() + 2 * day);
  for (const { broker } of cluster.living) await cluster.until(broker.runRetention(), 60_000);
  expect(wrong.broker.warnings().join()).toContain("40 days ahead");
  await cluster.world.run(3_000);
  wrong.clockAheadMs = 0;

  expect(await write(cluster, "before")).toMatchObject({ duplicate: true, baseOffset: 0 });
  const after = await write(cluster, "after");
  expect(after).toMatchObject({ baseOffset: 2, logStartOffset: 0 });
  expect(after.idempotencyExpires).toBeLessThan(cluster.world.now() + 2 * day);
  for (const { broker } of cluster.living) expect(broker.warnings()).toEqual([]);
});

async function createStamped(cluster: BrokerCluster, replicas: readonly number[]): Promise<void> {
  const configs = { "message.timestamp.type": "LogAppendTime" };
  const topic = { name: "t", replicas: [replicas], configs };
  granted(await cluster.until(cluster.broker(1).topics.create(topic)));
}

async function expectKept(cluster: BrokerCluster, key: string, baseOffset: number): Promise<void> {
  await cluster.world.run(11_000);
  for (const { broker } of cluster.living) await cluster.until(broker.runRetention(), 60_000);
  expect((await write(cluster, "other")).logStartOffset).toBeLessThanOrEqual(baseOffset);
  expect(await write(cluster, key)).toMatchObject({ duplicate: true, baseOffset });
}

test.each([
  ["a cluster of one", { count: 1, replicas: [1], back: [1], waitMsMax: 1_000 }],
  ["a cluster of three", { count: 3, replicas: [1, 2, 3], back: [1, 2, 3], waitMsMax: 5_000 }],
  ["the only one of two that is back", { count: 2, replicas: [1], back: [1], waitMsMax: 11_000 }],
])(
  "the first write after 8 days of downtime is kept by %s",
  async (_, { count, replicas, back, waitMsMax }) => {
    const cluster = await BrokerCluster.of(count);
    await createStamped(cluster, replicas);
    await write(cluster, "before");
    await cluster.world.run(1_000);
    for (const node of cluster.nodes) node.crash();
    for (const node of cluster.nodes) node.clockAheadMs = 8 * day;
    const began = cluster.world.now();
    await cluster.until(Promise.all(back.map((nodeId) => cluster.node(nodeId).start())));

    const { logAppendTime, baseOffset } = await write(cluster, "new");
    expect(logAppendTime).toBeGreaterThanOrEqual(began + 8 * day);
    expect(cluster.world.now() - began).toBeLessThan(waitMsMax);
    await expectKept(cluster, "new", baseOffset);
  },
);

test.each([
  ["runs on", []],
  ["is restarted", [2]],
  ["is restarted, as is the third", [1, 2]],
])("a node is down, and one whose clock is 40 days behind %s", async (_, restarted) => {
  const cluster = await BrokerCluster.of(3);
  granted(await cluster.until(cluster.broker(1).topics.create({ name: "old", partitions: 1 })));
  granted(await cluster.until(cluster.append(1, "old", ["a"])));
  await cluster.world.run(1_000);
  cluster.node(2).clockAheadMs = -40 * day;
  for (const nodeId of [3, ...restarted]) cluster.node(nodeId).crash();
  await cluster.until(Promise.all(restarted.map((nodeId) => cluster.node(nodeId).start())));
  await cluster.world.run(15_000);
  await createStamped(cluster, [2, 1, 3]);

  const { logAppendTime, baseOffset } = await write(cluster, "new");
  expect(logAppendTime).toBeGreaterThan(cluster.world.now() - 60_000);
  expect(cluster.broker(2).warnings().join()).toContain("40 days behind");
  await cluster.until(cluster.node(3).start());
  await expectKept(cluster, "new", baseOffset);
});

test("a first node that started alone, 40 days ahead, does not take the others along", async () => {
  const cluster = await BrokerCluster.of(1);
  cluster.node(1).crash();
  cluster.node(1).clockAheadMs = 40 * day;
  await cluster.until(cluster.node(1).start());
  await createStamped(cluster, [1]);
  granted(await cluster.until(cluster.broker(1).topics.delete("t")));
  await cluster.join();
  await cluster.join();
  await cluster.world.run(10_000);
  for (const node of cluster.nodes) node.crash();
  await cluster.until(Promise.all([1, 2].map((nodeId) => cluster.node(nodeId).start())));

  await createStamped(cluster, [1, 2, 3]);
  expect((await write(cluster, "new")).logAppendTime).toBeLessThan(cluster.world.now() + 60_000);
});

test("a single node that boots with the time of its shutdown keeps what is written once its clock is set", async () => {
  const cluster = await BrokerCluster.of(1);
  const node = cluster.node(1);
  await createStamped(cluster, [1]);
  await write(cluster, "before");
  node.crash();
  node.bootedAt = cluster.world.uptime();
  await cluster.until(node.start());
  await cluster.world.run(30_000);
  node.clockAheadMs = 8 * day;

  const { baseOffset } = await write(cluster, "new");
  await cluster.world.run(leapMsMin);
  await expectKept(cluster, "new", baseOffset);
});

test("a single node that once started behind its entries deletes nothing for a later leap", async () => {
  const cluster = await BrokerCluster.of(1);
  const node = cluster.node(1);
  await createStamped(cluster, [1]);
  await write(cluster, "before");
  node.crash();
  node.clockAheadMs = -120_000;
  await cluster.until(node.start());
  await cluster.world.run(180_000);

  node.clockAheadMs += 40 * day;
  await cluster.until(node.broker.runRetention(), 60_000);
  await write(cluster, "during");
  node.clockAheadMs -= 40 * day;
  await expectKept(cluster, "before", 0);
});

test("a fast node that began alone deletes nothing while the only other restarts", async () => {
  const cluster = await BrokerCluster.of(1);
  const fast = cluster.node(1);
  const restart = async (): Promise<void> => {
    fast.crash();
    await cluster.until(fast.start());
  };
  fast.clockAheadMs = 40 * day;
  await restart();
  await createStamped(cluster, [1]);
  const other = await cluster.join();
  await restart();
  granted(await cluster.until(cluster.broker(1).topics.create({ name: "u", replicas: [[1]] })));
  await cluster.world.run(2_000);
  const batch = batchOf({ value: "a", timestamp: cluster.world.now() });
  const request = { acks: "all", timeoutMs: 30_000, trusted: false } as const;
  const appends = [{ topic: "u", partition: 0, batch }];
  granted((await cluster.until(fast.broker.records.produce({ ...request, appends })))[0]);

  other.crash();
  await cluster.world.run(15_000);
  await cluster.until(fast.broker.runRetention(), 60_000);
  expect(await cluster.until(cluster.read(1, "u"))).toEqual(["a"]);
});

/** As a door writes a record that came without a timestamp. */
async function writeUndated(cluster: BrokerCluster, topic: string) {
  const { broker, host } = cluster.node(1);
  const timestamp = host.clock.wall();
  const appends = [{ topic, partition: 0, batch: batchOf({ value: "a", timestamp }) }];
  const request = { acks: "all", timeoutMs: 30_000, trusted: true, appends } as const;
  const [outcome] = await broker.records.produce(request);
  return { outcome, timestamp };
}

/** All nodes are down for 8 days. Node 1 comes back first, its clock so many days off, and is alone for 15 s. */
async function firstToBoot(daysOff: number, all: readonly number[]): Promise<BrokerCluster> {
  const cluster = await BrokerCluster.of(all.length);
  await createStamped(cluster, all);
  // These brokers, unlike a node's, check timestamps against their machine's clock.
  const configs = { "message.timestamp.after.max.ms": String(100 * day) };
  for (const [name, replicas] of Object.entries({ here: all, there: [2], sole: [1] })) {
    granted(
      await cluster.until(cluster.broker(1).topics.create({ name, replicas: [replicas], configs })),
    );
    granted(await cluster.until(cluster.append(1, name, ["old"])));
  }
  await write(cluster, "before");
  await cluster.world.run(1_000);
  for (const node of cluster.nodes) node.crash();
  for (const node of cluster.nodes) node.clockAheadMs = 8 * day;
  cluster.node(1).clockAheadMs += daysOff * day;
  await cluster.until(cluster.node(1).start());
  await cluster.world.run(15_000);
  return cluster;
}

test.each([-40, -8, 0, 40])(
  "writes that wait at the first node to boot, its clock %d days off, are stored with the right time",
  async (daysOff) => {
    const cluster = await firstToBoot(daysOff, [1, 2, 3]);
    const errorOf = (time: number): number => Math.abs(time - cluster.world.now() - 8 * day);
    const waiting = ["here", "there"].map(
      (topic) => [topic, writeUndated(cluster, topic)] as const,
    );
    const request = { acks: "all", timeoutMs: 30_000, trusted: true } as const;
    const appends = [{ topic: "t", partition: 0, batch: batchOf("a") }];
    const stampedByLeader = cluster.broker(1).records.produce({ ...request, appends });
    const second = cluster.node(2).start();
    await cluster.world.run(2_500);
    await cluster.until(Promise.all([second, cluster.node(3).start()]));

    for (const [topic, first] of waiting) {
      const tried = await cluster.until(first);
      expect(tried.outcome).toMatchObject(daysOff === 0 ? { ok: true } : { sideEffects: "none" });
      const stored = tried.outcome.ok ? tried : await cluster.until(writeUndated(cluster, topic));
      expect(stored.outcome).toMatchObject({ ok: true, baseOffset: 1 });
      expect(errorOf(stored.timestamp)).toBeLessThan(60_000);
    }
    const [stamped] = await cluster.until(stampedByLeader);
    expect(errorOf(granted(stamped).logAppendTime)).toBeLessThan(60_000);
  },
);

test("a member alone whose clock is behind its last write goes on from there until the clock is set", async () => {
  const cluster = await firstToBoot(-40, [1, 2]);
  const { outcome, timestamp } = await cluster.until(writeUndated(cluster, "sole"));
  granted(outcome);
  expect(timestamp).toBeGreaterThan(cluster.world.now() - 60_000);
  expect(await cluster.until(cluster.read(1, "sole"))).toEqual(["old", "a"]);
  expect(cluster.broker(1).warnings().join()).toContain("32 days behind its last write");

  cluster.node(1).clockAheadMs = 8 * day;
  expect(cluster.node(1).host.clock.wall()).toBe(cluster.world.now() + 8 * day);
});

test("a member alone keeps its right clock, though one node once stamped a log of its own 40 days ahead", async () => {
  const cluster = await BrokerCluster.of(2);
  await createStamped(cluster, [1]);
  for (const [name, replicas] of Object.entries({ both: [1, 2], sole: [1] }))
    granted(await cluster.until(cluster.broker(1).topics.create({ name, replicas: [replicas] })));
  granted(await cluster.until(cluster.append(1, "both", ["old"])));
  await write(cluster, "before");
  await cluster.world.run(1_000);
  const bootAlone = async (clockAheadMs: number) => {
    for (const node of cluster.living) node.crash();
    cluster.node(1).clockAheadMs = clockAheadMs;
    await cluster.until(cluster.node(1).start());
    await cluster.world.run(15_000);
  };
  await bootAlone(40 * day);
  granted(await cluster.until(cluster.append(1, "sole", ["ahead"])));
  await cluster.world.run(1_000);

  await bootAlone(0);
  expect(await write(cluster, "before")).toMatchObject({ duplicate: true, baseOffset: 0 });
  expect((await write(cluster, "after")).logAppendTime).toBeLessThan(cluster.world.now() + 60_000);
});

test.each([
  [40, [3]],
  [-40, [3]],
  [40, [2, 3]],
])("two nodes of one machine, %d days ahead, do not confirm each other", async (days, down) => {
  const cluster = await BrokerCluster.of(4, { machines: ["a", "b", "c", "a"] });
  for (const nodeId of down) cluster.node(nodeId).crash();
  await cluster.world.run(5_000);
  for (const nodeId of [1, 4]) cluster.node(nodeId).clockAheadMs = days * day;
  await cluster.world.run(5_000);
  const off = cluster.living.filter(({ broker }) => broker.isClockOff);
  expect(off.map(({ nodeId }) => nodeId)).toEqual([1, 4]);
});

/** Nodes on these machines, each with some records, and a keyed one that node 1 alone holds. */
async function writtenOn(machines: readonly string[]): Promise<BrokerCluster> {
  const cluster = await BrokerCluster.of(machines.length, { machines });
  await createStamped(cluster, [1]);
  granted(await cluster.until(cluster.broker(1).topics.create({ name: "all", partitions: 4 })));
  for (const partition of [0, 1, 2, 3])
    granted(await cluster.until(cluster.append(1, "all", ["a"], { partition })));
  await write(cluster, "before");
  await cluster.world.run(5_000);
  return cluster;
}

test.each([
  [40, [1, 4]],
  [-40, [1, 4]],
  [40, [2]],
])("a machine that is %d days ahead has one vote while nodes %j start", async (days, ids) => {
  const cluster = await writtenOn(["a", "b", "c", "a"]);
  for (const nodeId of [3, ...ids]) cluster.node(nodeId).crash();
  for (const nodeId of [1, 4]) cluster.node(nodeId).clockAheadMs = days * day;
  await cluster.until(Promise.all(ids.map((nodeId) => cluster.node(nodeId).start())));

  await expectKept(cluster, "before", 0);
  for (const { host } of cluster.living)
    expect(Math.abs(host.clock.now() - cluster.world.now())).toBeLessThan(60_000);
});

test("a cluster on one machine deletes nothing for a leap of its clock", async () => {
  const cluster = await writtenOn(["a", "a", "a"]);
  for (const node of cluster.nodes) node.clockAheadMs = 40 * day;
  await expectKept(cluster, "before", 0);
});

test("a cluster on one machine waits for no other clock after 8 days of downtime", async () => {
  const cluster = await writtenOn(["a", "a", "a"]);
  for (const node of cluster.nodes) node.crash();
  for (const node of cluster.nodes) node.clockAheadMs = 8 * day;
  const began = cluster.world.now();
  await cluster.until(Promise.all(cluster.nodes.map((node) => node.start())));
  granted(await cluster.until(cluster.append(1, "all", ["b"])));
  expect((await write(cluster, "new")).logAppendTime).toBeGreaterThan(began + 8 * day);
  expect(cluster.world.now() - began).toBeLessThan(3_000);
});

test("a node that joins with a slow clock has the others' time as soon as it is up", async () => {
  const cluster = await BrokerCluster.of(3);
  const start = Reflect.get(BrokerNode.prototype, "start");
  using _start = spyOn(BrokerNode.prototype, "start").mockImplementation(function (
    this: BrokerNode,
  ) {
    this.clockAheadMs = -40 * day;
    return start.call(this);
  });
  const { host } = await cluster.join();
  expect(host.clock.wall()).toBeGreaterThan(cluster.world.now() - 60_000);
});
