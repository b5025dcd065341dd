// Disks of a cluster that fall below their free-space mark one after the other.

import { expect, setDefaultTimeout, test } from "bun:test";

import { Fault, granted } from "../../src/errors.ts";
import { offset } from "../../src/quantities.ts";
import "../../src/transactions/machine.ts";
import { BrokerCluster, type BrokerNode } from "./broker-cluster.ts";
import { must } from "./harness.ts";

setDefaultTimeout(60_000);

/** A topic that holds "a". */
async function written(count: number, replicationFactor = count, journal = {}) {
  const cluster = await BrokerCluster.of(count);
  Object.assign(cluster.journal, { freeBytesMin: 1_000_000 }, journal);
  for (const node of cluster.nodes) node.crash();
  await cluster.until(Promise.all(cluster.nodes.map((node) => node.start())));
  must(await cluster.until(cluster.broker(1).topics.create({ name: "t", replicationFactor })));
  must(await cluster.until(cluster.append(1, "t", ["a"])));
  const leader = cluster.leaderOf("t")!;
  return { cluster, leader, followers: cluster.nodes.filter((node) => node !== leader) };
}

const replicaOn = ({ host, broker }: BrokerNode) =>
  host.replica(`${broker.topics.named("t")!.topicId}/0`)!;

const deleteAt = ({ broker }: BrokerNode) => broker.records.deleteRecords("t", 0, 9);

/** Returns as soon as the node has noticed, before it has told anybody. */
async function fill(cluster: BrokerCluster, nodes: readonly BrokerNode[]): Promise<void> {
  for (const { store } of nodes) store.disk.capacityBytes = store.disk.usedBytes() + 900_000;
  await cluster.eventually("full disks", () =>
    nodes.every(({ journal }) => journal.healthState === "full"),
  );
}

test("writes go on when the leader's disk is full, and it gets its leadership back with room", async () => {
  const { cluster, leader, followers } = await written(3);
  await fill(cluster, [leader]);
  await cluster.world.run(1_000);
  const { role } = replicaOn(leader);
  expect(role.leader).toBe(false);
  await cluster.world.run(15_000);
  for (const { nodeId } of [leader, ...followers]) {
    const appended = await cluster.until(cluster.append(nodeId, "t", ["b"]));
    expect(appended).toMatchObject({ ok: true, leaderEpoch: role.term });
  }
  leader.store.disk.capacityBytes = Number.MAX_SAFE_INTEGER;
  await cluster.eventually("its leadership", () => cluster.leaderOf("t") === leader);
});

test("new partitions avoid a full node", async () => {
  const { cluster } = await written(3);
  await fill(cluster, [cluster.node(2)]);
  await cluster.world.run(1_000);
  const { topics } = cluster.broker(1);
  must(await cluster.until(topics.create({ name: "u", partitions: 6, replicationFactor: 2 })));
  const leaders = granted(topics.leaders("u"));
  expect(leaders.flatMap(({ replicas }) => replicas)).not.toContain(2);
});

test("a full node makes topics and partitions while most nodes have room", async () => {
  const { cluster } = await written(3);
  const { topics } = cluster.broker(2);
  await fill(cluster, [cluster.node(2)]);
  await cluster.world.run(1_000);
  must(await cluster.until(topics.create({ name: "u", partitions: 1 })));
  must(await cluster.until(topics.addPartitions("u", 2)));
  must(await cluster.until(cluster.append(2, "u", ["a"])));

  await fill(cluster, [cluster.node(3)]);
  await cluster.world.run(1_000);
  expect(await cluster.until(topics.create({ name: "v" }))).toMatchObject({ code: "storage_full" });
});

test("a node without a byte makes no topic, which it would miss, and be held for", async () => {
  const { cluster } = await written(3);
  const { store, broker } = cluster.nodes.find((node) => !node.broker.controller.leads)!;
  store.disk.capacityBytes = store.disk.usedBytes();
  // This stops the writer.
  await cluster.until(cluster.append(1, "t", ["b"]));
  await cluster.world.run(1_000);
  const refused = { code: "storage_full", sideEffects: "none" };
  expect(await cluster.until(broker.topics.create({ name: "u" }))).toMatchObject(refused);
  must(await cluster.until(broker.cluster.catchUp()));
});

test("a node with room warns of the others' full disks, for as long as they are", async () => {
  const { cluster, leader, followers } = await written(3);
  await fill(cluster, followers);
  const warnings = () => leader.broker.warnings().join();
  await cluster.eventually("a warning", () => /disk of node \d and \d is full/.test(warnings()));
  for (const { store } of followers) store.disk.capacityBytes = Number.MAX_SAFE_INTEGER;
  await cluster.eventually("no warning", () => warnings() === "");
});

test("a node warns of another's failed disk", async () => {
  const { cluster } = await written(3);
  cluster.node(3).store.disk.failNext("append", "storage_failed");
  must(await cluster.until(cluster.broker(1).topics.create({ name: "u" })));
  await cluster.world.run(1_000);
  expect(cluster.broker(1).warnings().join()).toContain("node 3 takes no records");
});

test.each([2, 3])(
  "records are deleted when all of %d disks but the leader's are full",
  async (count) => {
    const { cluster, leader, followers } = await written(count);
    await fill(cluster, followers);
    const underWay = cluster.append(leader.nodeId, "t", ["b"]);
    await cluster.world.run(1_000);
    const deleted = cluster.broker(leader.nodeId).records.deleteRecords("t", 0, 1);
    expect(await cluster.until(deleted, 120_000)).toMatchObject({ ok: true });
    expect(await cluster.until(underWay)).toMatchObject({ ok: true });
    const refused = await cluster.until(cluster.append(leader.nodeId, "t", ["c"]));
    expect(refused).toMatchObject({ code: "storage_full", sideEffects: "none" });
  },
);

test("a full follower keeps its reserve when another full one is cut off from the leader", async () => {
  const { cluster, leader, followers } = await written(3);
  await fill(cluster, followers);
  cluster.network.cut(leader.nodeId, followers[1].nodeId);
  await cluster.world.run(3_000);
  const refused = await cluster.until(cluster.append(leader.nodeId, "t", ["b"]));
  expect(refused).toMatchObject({ code: "storage_full", sideEffects: "none" });
  expect(replicaOn(followers[0]).nextOffset).toBe(offset(1));
});

test("a full follower keeps its reserve when it is cut off from one that has room", async () => {
  const { cluster, leader, followers } = await written(3);
  await fill(cluster, [followers[0]]);
  cluster.network.cut(followers[0].nodeId, followers[1].nodeId);
  await cluster.world.run(3_000);
  must(await cluster.until(cluster.append(leader.nodeId, "t", ["b"])));
  await cluster.world.run(1_000);
  expect(replicaOn(followers[0]).nextOffset).toBe(offset(1));
});

test.each(["was full", "had room"])(
  "records are deleted beside a full follower and a dead one that %s",
  async (dead) => {
    const { cluster, leader, followers } = await written(3);
    await fill(cluster, dead === "was full" ? followers : [followers[0]]);
    followers[1].crash();
    const underWay = cluster.append(leader.nodeId, "t", ["b"]);
    await cluster.world.run(3_000);
    const late = cluster.append(leader.nodeId, "t", ["c"]);
    const deleted = cluster.broker(leader.nodeId).records.deleteRecords("t", 0, 1);
    expect(await cluster.until(deleted, 120_000)).toMatchObject({ ok: true });
    expect(await cluster.until(underWay)).toMatchObject({ ok: true });
    expect(await cluster.until(late)).toMatchObject({ code: "storage_full", sideEffects: "none" });
    await cluster.eventually("the cut", () => replicaOn(followers[0]).logStart.offset === 1);
  },
);

test.each(["has failed", "hangs"])(
  "records are deleted beside a full follower and one whose disk %s",
  async (fate) => {
    const { cluster, leader, followers } = await written(3);
    const [full, broken] = followers;
    if (fate === "hangs") broken.diskMs.append = 600_000;
    else broken.store.disk.failNext("append", "storage_failed");
    must(await cluster.until(cluster.append(leader.nodeId, "t", ["b"])));
    await cluster.eventually("the broken disk", () => broken.host.unfit !== null);
    // Free space is looked at after a write.
    must(await cluster.until(cluster.append(leader.nodeId, "t", ["b"])));
    await fill(cluster, [full]);
    const underWay = cluster.append(leader.nodeId, "t", ["c"]);
    await cluster.world.run(3_000);
    const late = cluster.append(leader.nodeId, "t", ["d"]);
    const deleted = leader.broker.records.deleteRecords("t", 0, 1);
    expect(await cluster.until(deleted, 120_000)).toMatchObject({ ok: true });
    expect(await cluster.until(underWay)).toMatchObject({ ok: true });
    expect(await cluster.until(late)).toMatchObject({ code: "storage_full", sideEffects: "none" });
  },
);

test("a topic is deleted beside a dead node and a full one that has missed many records", async () => {
  const { cluster, leader, followers } = await written(3);
  await fill(cluster, [followers[0]]);
  for (let i = 0; i < 15; i++)
    must(await cluster.until(cluster.append(leader.nodeId, "t", ["b".repeat(100_000)])));
  followers[1].crash();
  await cluster.world.run(3_000);
  void leader.broker.records.deleteRecords("t", 0, 1);
  await cluster.world.run(1_000);
  must(await cluster.until(leader.broker.topics.delete("t")));
  await cluster.eventually("the drop", () => followers[0].host.logIds().length === 1);
});

test.each([
  ["follower", "it starts"],
  ["follower", "the full disk gets room"],
  ["leader", "the full disk gets room"],
])(
  "a deletion beside a full node that lags and a dead %s says what helps: %s",
  async (role, help) => {
    const { cluster, leader, followers } = await written(3);
    const [full, other] = followers;
    const [dead, fit] = role === "leader" ? [leader, other] : [other, leader];
    await fill(cluster, [full]);
    for (let i = 0; i < 15; i++)
      must(await cluster.until(cluster.append(leader.nodeId, "t", ["b".repeat(100_000)])));
    dead.crash();
    await cluster.world.run(3_000);
    const detail = expect.stringContaining(`the disk is full on node ${full.nodeId}.`) as string;
    const refusal = { code: "storage_full", sideEffects: "unknown", detail };
    const answers = await cluster.until(Promise.all([fit, full].map(deleteAt)), 15_000);
    // It has found no leader to ask.
    const unsent = { ...refusal, sideEffects: "none" };
    expect(answers).toMatchObject([role === "leader" ? unsent : refusal, refusal]);
    if (help === "it starts") await cluster.until(dead.start());
    else full.store.disk.capacityBytes = Number.MAX_SAFE_INTEGER;
    expect(await cluster.until(deleteAt(fit))).toEqual({ ok: true, logStartOffset: 9 });
  },
);

test("a deletion beside a full node that lags and a dead one goes on when another topic is deleted", async () => {
  const { cluster, leader, followers } = await written(3, 3, { fileBytesMax: 256 * 1024 });
  const [full, dead] = followers;
  const grow = async (topic: string, batches: number) => {
    for (let i = 0; i < batches; i++)
      must(await cluster.until(cluster.append(leader.nodeId, topic, ["b".repeat(100_000)])));
  };
  must(await cluster.until(leader.broker.topics.create({ name: "other", replicationFactor: 3 })));
  await grow("other", 40);
  await cluster.world.run(3_000);
  await fill(cluster, [full]);
  await grow("t", 15);
  dead.crash();
  await cluster.world.run(3_000);
  expect(await cluster.until(deleteAt(leader), 15_000)).toMatchObject({ code: "storage_full" });
  must(await cluster.until(leader.broker.topics.delete("other")));
  expect(await cluster.until(deleteAt(leader))).toEqual({ ok: true, logStartOffset: 9 });
});

test.each(["a topic", "records"])(
  "the deletion of %s frees a full disk though all lies in the newest wal file",
  async (what) => {
    const { cluster, leader } = await written(1, 1, { fileBytesMax: 64 * 1024 * 1024 });
    const { broker, journal } = leader;
    must(await cluster.until(broker.topics.create({ name: "big" })));
    for (let i = 0; i < 20; i++)
      must(await cluster.until(cluster.append(1, "big", ["b".repeat(100_000)])));
    await fill(cluster, [leader]);
    const { rolls } = journal.metrics();
    await cluster.world.run(10_000);
    if (what === "a topic") must(await cluster.until(broker.topics.delete("big")));
    else must(await cluster.until(broker.records.deleteRecords("big", 0, 20)));
    await cluster.world.run(10_000);
    must(await cluster.until(cluster.append(1, "t", ["b"])));
    expect(await cluster.until(cluster.read(1, "t"))).toEqual(["a", "b"]);
    expect(journal.metrics().rolls).toBe(rolls + 1);
  },
);

test("a deletion beside a replica that takes no part and a full one that lags says so", async () => {
  const { cluster, leader, followers } = await written(3);
  await fill(cluster, [followers[0]]);
  must(await cluster.until(cluster.append(leader.nodeId, "t", ["b"])));
  replicaOn(followers[1]).end(new Fault("storage_damaged", "For the test"));
  const answer = await cluster.until(leader.broker.records.deleteRecords("t", 0, 1), 15_000);
  expect(answer).toMatchObject({ code: "storage_full" });
  must(await cluster.until(leader.broker.topics.delete("t")));
});

test.each(["its command", "the drop"])(
  "a lone node without a byte for %s refuses to delete a topic, and does it when it has room",
  async (lacking) => {
    const { cluster, leader } = await written(1);
    const { broker, store, host } = leader;
    const fillUp = () => void (store.disk.capacityBytes = store.disk.usedBytes());
    const remove = () => cluster.until(broker.topics.delete("t"), 15_000);
    if (lacking === "the drop") broker.controller.onChange(fillUp);
    else fillUp();
    // This stops the writer.
    expect(await remove()).toMatchObject({ code: "storage_full", sideEffects: "unknown" });
    if (lacking === "its command")
      expect(await remove()).toMatchObject({ code: "storage_full", sideEffects: "unknown" });
    store.disk.capacityBytes = Number.MAX_SAFE_INTEGER;
    await cluster.eventually("the drop", () => host.logIds().length === 1);
  },
);

test("a topic and records are deleted when all disks are full and one node is dead", async () => {
  const { cluster, leader, followers } = await written(3);
  await fill(cluster, followers);
  followers[1].crash();
  void cluster.append(leader.nodeId, "t", ["b"]);
  await fill(cluster, [leader]);
  await cluster.world.run(3_000);
  must(await cluster.until(leader.broker.records.deleteRecords("t", 0, 1)));
  must(await cluster.until(leader.broker.topics.delete("t")));
});

test.each([2, 3])(
  "the leader of %d replicas is moved away though the next one's disk is full, and far",
  async (count) => {
    const { cluster, leader } = await written(count + 1, count);
    cluster.network.roundTripMs = 100;
    const { controller, topics } = leader.broker;
    const { topicId } = topics.named("t")!;
    const expected = controller.state.topicById(topicId)!.assignments[0].map((one) => one.nodeId);
    const staying = expected.filter((nodeId) => nodeId !== leader.nodeId);
    const coming = cluster.nodes.find(({ nodeId }) => !expected.includes(nodeId))!;
    await fill(cluster, [cluster.node(staying[0])]);
    const changes = [{ partition: 0, nodes: [...staying, coming.nodeId], expected }];
    must(await cluster.until(controller.submit({ kind: "assignReplicas", topicId, changes })));
    await cluster.world.run(15_000);
    expect(controller.state.unsettled).toBe(0);
    expect(await cluster.until(cluster.read(coming.nodeId, "t"))).toEqual(["a"]);
  },
);

test("leaderships do not swing between a node in maintenance and a full one", async () => {
  const { cluster } = await written(3);
  await fill(cluster, [cluster.node(2)]);
  must(await cluster.until(cluster.broker(3).cluster.setMaintenance(1, "restart")));
  const { host } = cluster.node(3);
  const roles = () => host.logIds().map((logId) => host.replica(logId)!.role);
  await cluster.world.run(10_000);
  const before = roles();
  expect(before.map(({ leaderId }) => leaderId)).toEqual([3, 3]);
  await cluster.world.run(20_000);
  expect(roles()).toEqual(before);
});

test("a node that stops does not get its leaderships back from a full one", async () => {
  const { cluster, leader, followers } = await written(3);
  await fill(cluster, [followers[0]]);
  await cluster.world.run(1_000);
  await leader.handOver(cluster.world);
  await cluster.world.run(1_000);
  expect(Array.from(leader.host.led(), ({ logId }) => logId)).toEqual([]);
});

test.each([1, 2, 3])("retention goes on when all of %d disks are full", async (count) => {
  const { cluster, leader, followers } = await written(count);
  await fill(cluster, cluster.nodes);
  must(await cluster.until(leader.broker.topics.alterConfigs("t", { "retention.ms": "1" })));
  await cluster.until(leader.broker.runRetention());
  for (const node of [leader, ...followers])
    await cluster.eventually("the cut", () => replicaOn(node).logStart.offset === 1);
});

test("retention goes on beside a controller's leader whose disk hangs", async () => {
  const { cluster } = await written(3);
  const hung = cluster.leading("controller")!;
  const [leader, other] = cluster.nodes.filter((node) => node !== hung);
  const replicas = [[leader.nodeId, other.nodeId, hung.nodeId]];
  const configs = { "retention.ms": "1" };
  must(await cluster.until(hung.broker.topics.create({ name: "u", replicas, configs })));
  hung.diskMs.append = 600_000;
  must(await cluster.until(cluster.append(leader.nodeId, "u", ["a"])));
  await cluster.world.run(20_000);
  await cluster.until(leader.broker.runRetention());
  expect(await cluster.until(cluster.read(leader.nodeId, "u"))).toBe("offset_out_of_range");
});

test("an atomic commit does not wait out its time on full disks", async () => {
  const { cluster, leader } = await written(3);
  must(await cluster.until(leader.broker.topics.create({ name: "u" })));
  const record = { partition: 0, key: null, value: null, headers: [], timestamp: -1 };
  const records = ["t", "u"].map((topic) => ({ topic, ...record }));
  const commit = () =>
    cluster.until(leader.broker.atomic.commit({ records, timeoutMs: 30_000 }), 60_000);
  must(await commit());
  await fill(cluster, cluster.nodes);
  const began = cluster.world.monotonic();
  expect(await commit()).toMatchObject({ code: "storage_full", sideEffects: "none" });
  expect(cluster.world.monotonic() - began).toBeLessThan(5_000);
});

test("a full disk holds its node back only where no metadata fits, and another one has room", async () => {
  const { cluster, leader, followers } = await written(3);
  const heldAfter = async (full: readonly BrokerNode[], name: string) => {
    for (const { store } of full) store.disk.capacityBytes = 0;
    void leader.broker.topics.create({ name });
    await cluster.world.run(20_000);
    return cluster.nodes
      .filter(({ broker }) => broker.cluster.mayFallBehind())
      .map((one) => one.nodeId);
  };
  await fill(cluster, [followers[0]]);
  expect(await heldAfter([], "u")).toEqual([]);
  expect(await heldAfter([followers[0]], "v")).toEqual([followers[0].nodeId]);
  // Below its mark a disk still takes metadata, such as the revocation of a key.
  const { store, journal } = followers[1];
  store.disk.capacityBytes = store.disk.usedBytes() + 900_000;
  expect(await heldAfter([], "x")).toEqual([followers[0].nodeId]);
  expect(journal.health()).toMatchObject({ state: "full", isStopped: false });
  expect(await heldAfter(cluster.nodes, "w")).toEqual([]);
});
