// A majority is lost for good: what is left goes on, with the best copy of each partition, and no offset means two
// records.

import { expect, spyOn, test } from "bun:test";

import { offsetsPassedOver } from "../../src/cluster/sole-survivor.ts";
import { Fault } from "../../src/errors.ts";
import { keepLeaders } from "../cluster/kept-leaders.ts";
import { batchOf } from "./batches.ts";
import { BrokerCluster } from "./broker-cluster.ts";
import { must } from "./harness.ts";

test("a recovery is refused when a node that was shown as a survivor has stopped", async () => {
  const cluster = await BrokerCluster.of(5);
  for (const lost of [3, 4, 5]) cluster.node(lost).crash();
  await cluster.eventually("a leader to be missed", () =>
    cluster.living.every(({ broker }) => !broker.controller.reachesLeader),
  );
  const { cluster: admin } = cluster.broker(1);
  const { clusterId, survivors } = must(await cluster.until(admin.recoveryPlan()));
  cluster.node(2).crash();
  expect(await cluster.until(admin.recover(clusterId, survivors))).toMatchObject({
    code: "precondition_failed",
    members: { nodes: [1] },
  });

  await cluster.until(cluster.node(2).start(), 60_000);
  must(await cluster.until(admin.recover(clusterId, survivors.toReversed())));
});

test("two of five nodes go on with the best copies that they have", async () => {
  const cluster = await BrokerCluster.of(5);
  await cluster.until(cluster.broker(1).topics.create({ name: "t", partitions: 5 }));
  const partitions = [0, 1, 2, 3, 4];
  for (const partition of partitions)
    await cluster.until(cluster.append(1, "t", ["a", "b"], { partition }));
  expect(await cluster.until(cluster.broker(1).cluster.recoveryPlan())).toMatchObject({
    code: "policy_violation",
  });

  for (const lost of [3, 4, 5]) cluster.node(lost).crash();
  await cluster.eventually("a leader to be missed", () =>
    cluster.living.every(({ broker }) => !broker.controller.reachesLeader),
  );
  const plan = await cluster.until(cluster.broker(1).cluster.recoveryPlan());
  if (!plan.ok) throw new Error(plan.detail);
  const served = plan.partitions.flatMap(({ partition, best }) =>
    best === null ? [] : [partition],
  );
  expect(plan.survivors).toEqual([1, 2]);
  expect(served.length).toBe(4);

  expect(await cluster.until(cluster.broker(1).cluster.recover("another"))).toMatchObject({
    code: "invalid_request",
  });
  await cluster.until(cluster.broker(1).cluster.recover(plan.clusterId));
  for (const node of cluster.living) node.crash();
  await cluster.until(Promise.all([cluster.node(1).start(), cluster.node(2).start()]), 60_000);

  for (const partition of served) {
    const offset = 2 + offsetsPassedOver;
    const written = await cluster.until(cluster.append(2, "t", ["c"], { partition }), 60_000);
    expect(written).toMatchObject({ ok: true, baseOffset: offset });
    const options = { partition, consistency: "linearizable" } as const;
    expect(await cluster.until(cluster.read(1, "t", options))).toEqual(["a", "b", "c"]);
  }
});

test("a partition that alone has lost its majority goes on with its best copy, and the others are left in peace", async () => {
  const cluster = await BrokerCluster.of(5);
  const { topics } = cluster.broker(1);
  await cluster.until(topics.create({ name: "t", partitions: 1, replicationFactor: 3 }));
  await cluster.until(cluster.append(1, "t", ["a", "b"], { partition: 0 }));
  const { controller } = cluster.node(1).broker;
  const { topicId, assignments } = controller.state.topic("t")!;
  const [best, ...damaged] = assignments[0].map(({ nodeId }) => cluster.node(nodeId));
  const logId = `${topicId}/0`;
  await cluster.eventually("every copy", () =>
    damaged.every(({ host }) => Number(host.replica(logId)?.highWatermark) === 2),
  );
  for (const node of damaged) await cluster.until(node.loseVote(logId));
  for (const node of damaged) node.crash();
  await cluster.until(Promise.all(damaged.map((node) => node.start())), 60_000);

  // Its leader steps down for want of answers, and nobody follows it.
  const lost = await cluster.until(cluster.append(1, "t", ["d"]), 60_000);
  expect(lost).toMatchObject({ ok: false, sideEffects: "unknown" });
  const refused = await cluster.until(cluster.append(1, "t", ["c"], { timeoutMs: 5_000 }), 60_000);
  expect(refused).toMatchObject({ ok: false, detail: expect.stringContaining("cluster recover") });
  expect(cluster.broker(1).warnings()).toEqual([
    expect.stringMatching(/t-0 has no leader.*cluster recover/),
  ]);
  const plan = await cluster.until(cluster.broker(1).cluster.recoveryPlan());
  expect(plan).toMatchObject({
    controller: null,
    partitions: [{ topic: "t", partition: 0, best: { replica: { nodeId: best.nodeId } } }],
  });
  if (!plan.ok) return;
  await cluster.until(cluster.broker(1).cluster.recover(plan.clusterId));
  expect(cluster.living.filter(({ order }) => order !== null)).toEqual([best]);
  best.crash();
  await cluster.until(best.start(), 60_000);
  const written = await cluster.until(cluster.append(1, "t", ["c"], { partition: 0 }), 60_000);
  expect(written).toMatchObject({ ok: true });
  const { state } = cluster.node(1).broker.controller;
  await cluster.eventually("three copies again", () => state.unsettled === 0);
  const options = { partition: 0, consistency: "linearizable" } as const;
  const all = ["a", "b", "d", "c"];
  for (const node of damaged)
    expect(await cluster.until(cluster.read(node.nodeId, "t", options))).toEqual(all);
  expect(cluster.broker(1).warnings()).toEqual([]);
});

test("a node that is cut off from the leader alone names it, and neither advises nor plans a recovery", async () => {
  const cluster = await BrokerCluster.of(3);
  must(await cluster.until(cluster.broker(1).topics.create({ name: "t", replicas: [[1, 2, 3]] })));
  must(await cluster.until(cluster.append(1, "t", ["a"])));
  using _ = keepLeaders();
  cluster.network.cut(1, 3);
  await cluster.world.run(10_000);
  expect(await cluster.until(cluster.append(3, "t", ["b"], { timeoutMs: 5_000 }))).toMatchObject({
    detail: expect.stringMatching(/must run\. Node 3 has no connection to node 1$/),
  });
  expect(cluster.broker(3).status().reason).toEndWith("(no connection to node 1)");
  expect(await cluster.until(cluster.broker(3).cluster.recoveryPlan())).toMatchObject({
    code: "policy_violation",
    detail: expect.stringContaining("has a leader, which node 2 reaches"),
  });
  must(await cluster.until(cluster.append(2, "t", ["c"])));
});

test("a survivor whose disk is full recovers, serves reads, and takes writes when it has room", async () => {
  const cluster = await BrokerCluster.of(3);
  const node = cluster.node(1);
  must(await cluster.until(node.broker.topics.create({ name: "t", partitions: 1 })));
  must(await cluster.until(cluster.append(1, "t", ["a"])));
  await cluster.world.run(1_000);
  for (const lost of [2, 3]) cluster.node(lost).crash();
  await cluster.eventually("a leader to be missed", () => !node.broker.controller.reachesLeader);
  must(await cluster.until(node.broker.cluster.recover(node.broker.controller.state.clusterId!)));
  node.crash();
  const { disk } = node.store;
  cluster.journal.freeBytesMin = 100_000_000;
  disk.capacityBytes = disk.usedBytes() + 50_000_000;
  await cluster.until(node.start(), 60_000);
  expect(await cluster.until(cluster.read(1, "t"))).toEqual(["a"]);
  const refused = await cluster.until(cluster.append(1, "t", ["b"]), 60_000);
  expect(refused).toMatchObject({ code: "storage_full" });
  expect(node.broker.status().storageFull).toBe(true);
  disk.capacityBytes = Infinity;
  await cluster.eventually("room", () => node.journal.healthState !== "full");
  const written = await cluster.until(cluster.append(1, "t", ["b"]));
  expect(written).toMatchObject({ ok: true, baseOffset: 1 + offsetsPassedOver });
});

test.each([
  { replicas: [1, 2, 3, 4, 5], left: ["a"] },
  { replicas: [3, 4, 5], left: [] },
])(
  "a topic that the asked survivor has not heard of goes on too: %j",
  async ({ replicas, left }) => {
    const cluster = await BrokerCluster.of(5);
    cluster.network.isolate(2);
    const topic = { name: "t", replicas: [[...replicas]] };
    await cluster.until(cluster.broker(1).topics.create(topic), 60_000);
    expect(await cluster.until(cluster.append(1, "t", ["a"]))).toMatchObject({ ok: true });
    for (const lost of [3, 4, 5]) cluster.node(lost).crash();
    await cluster.world.run(5_000);
    cluster.network.heal();
    await cluster.world.run(3_000);
    const { names, clusterId } = cluster.node(2).broker.controller.state;
    expect(names).toEqual([]);
    await cluster.until(cluster.broker(2).cluster.recover(clusterId!));
    for (const node of cluster.living) node.crash();
    await cluster.until(Promise.all([cluster.node(1).start(), cluster.node(2).start()]), 60_000);
    must(await cluster.until(cluster.append(1, "t", ["b"]), 60_000));
    expect(await cluster.until(cluster.read(1, "t"), 60_000)).toEqual([...left, "b"]);
  },
);

test.each([0, -10, 60_000])(
  "a survivor that has a leader's state, and not yet the entries up to it, takes writes and the retries of lost ones (its clock is %d minutes ahead)",
  async (minutes) => {
    const cluster = await BrokerCluster.of(3);
    const node = cluster.node(3);
    must(await cluster.until(cluster.broker(1).topics.create({ name: "t", partitions: 1 })));
    const logId = `${cluster.broker(1).topics.named("t")!.topicId}/0`;
    await cluster.world.run(1_000);
    node.crash();
    must(await cluster.until(cluster.append(1, "t", ["cut"])));
    await cluster.until(cluster.leaderOf("t")!.cutLogs("t"));
    await cluster.world.run(2_000);
    const sendKeyed = async (nodeId: number) => {
      const idempotency = {
        principal: "",
        key: "k",
        bodyHash: new Uint8Array(16),
        partitionCount: 1,
      };
      const appends = [{ topic: "t", partition: 0, batch: batchOf("keyed") }];
      const request = {
        acks: "all",
        timeoutMs: 5_000,
        trusted: false,
        appends,
        idempotency,
      } as const;
      return (await cluster.until(cluster.broker(nodeId).records.produce(request)))[0];
    };
    must(await sendKeyed(1));
    for (let n = 0; n < 10; n += 1) must(await cluster.until(cluster.append(1, "t", ["lost"])));
    node.diskMs.append = 20;
    await cluster.until(node.start());
    const isStateAhead = (): boolean =>
      [...node.journal.replicas()].some(
        (log) => log.logId === logId && log.snapshotIndex > log.lastIndex,
      );
    for (let ms = 0; ms < 10_000 && !isStateAhead(); ms += 1) await cluster.world.run(1);
    for (const one of cluster.nodes) one.crash();
    await cluster.until(node.start(), 60_000);
    expect(isStateAhead()).toBe(true);

    must(await cluster.until(node.broker.cluster.recover(node.broker.controller.state.clusterId!)));
    node.crash();
    node.clockAheadMs = minutes * 60_000;
    await cluster.until(node.start(), 60_000);
    const logs = [...node.journal.replicas()].filter((log) => log.logId === logId);
    if (minutes > 0)
      expect(logs.map(({ lastTime }) => lastTime <= cluster.world.now())).toEqual([true]);
    const written = await cluster.until(cluster.append(3, "t", ["a"], { timeoutMs: 5_000 }));
    expect(written).toMatchObject({ ok: true, baseOffset: 1 + offsetsPassedOver });
    node.crash();
    await cluster.until(node.start(), 60_000);
    const next = await cluster.until(cluster.append(3, "t", ["b"]));
    expect(next).toMatchObject({ ok: true, baseOffset: 2 + offsetsPassedOver });
    expect(await sendKeyed(3)).toMatchObject({
      duplicate: false,
      baseOffset: 3 + offsetsPassedOver,
    });
  },
);

test("a damaged folder is not given up while it has the only copy of a partition that is to move", async () => {
  const cluster = await BrokerCluster.of(3);
  const { broker } = cluster.node(1);
  const topic = { name: "t", topicId: "00000000-0000-4000-8000-000000000001", configs: {} };
  const placed = { assignments: [[{ nodeId: 3, incarnation: 1 }]], explicitFactor: true };
  must(await cluster.until(broker.controller.submit({ kind: "createTopic", ...topic, ...placed })));
  must(await cluster.until(cluster.append(1, "t", ["a"])));
  cluster.node(3).crash();
  await cluster.world.run(5_000);
  const asker = { requestId: "request-again", version: "0.1.0", clusterId: null };
  const peer = { host: "memory", port: 3 };
  for (const nodes of [[3, 1], [1]]) {
    await cluster.until(broker.cluster.reassign([{ topic: "t", partition: 0, nodes }]));
    const answer = await cluster.until(broker.join({ ...asker, peer, renews: 3, holds: true }));
    expect(answer).toMatchObject({ detail: expect.stringContaining("t-0 is nowhere else") });
  }
});

test("the first of three nodes, restored from when it decided alone, is told to join again", async () => {
  const cluster = await BrokerCluster.of(2);
  const first = cluster.node(1);
  await cluster.world.run(1_000);
  const copy = first.store.copy();
  await cluster.join();
  await cluster.world.run(5_000);
  first.crash();
  first.store = copy;
  expect(await cluster.until(first.start().catch(String))).toContain("--join URL");
});

test("a sole voter that has only committed its tail since a crash can be moved", async () => {
  const cluster = await BrokerCluster.of(3);
  const [{ broker }, , node] = cluster.nodes;
  const { topicId } = must(
    await cluster.until(broker.topics.create({ name: "t", replicas: [[3]] })),
  );
  must(await cluster.until(cluster.append(1, "t", ["a"])));
  node.crash();
  await cluster.until(node.start());
  node.broker.wanted(`${topicId}/0`, 1);
  await cluster.world.run(1_000);
  await cluster.until(broker.cluster.reassign([{ topic: "t", partition: 0, nodes: [3, 1] }]));
  await cluster.eventually("the move", () => broker.controller.state.unsettled === 0);
});

test("all replicas of a recovered partition know the same voters", async () => {
  const cluster = await BrokerCluster.of(5);
  const { broker } = cluster.node(1);
  const created = broker.topics.create({ name: "t", replicas: [[2, 3, 4, 5]] });
  const logId = `${must(await cluster.until(created)).topicId}/0`;
  must(await cluster.until(cluster.append(1, "t", ["a"])));
  await cluster.world.run(1_000);
  const restart = async (nodes: typeof cluster.nodes): Promise<void> => {
    for (const node of nodes) node.crash();
    await cluster.until(Promise.all(nodes.map((node) => node.start())));
    await cluster.world.run(10_000);
  };
  for (const node of cluster.nodes.slice(3)) await cluster.until(node.loseVote(logId));
  await restart(cluster.nodes.slice(3));
  must(await cluster.until(broker.cluster.recover(broker.controller.state.clusterId!)));
  await restart(cluster.nodes.filter(({ order }) => order !== null));
  const [voters] = broker.controller.state.topic("t")!.assignments;
  expect(voters.filter(({ incarnation }) => incarnation === 1)).toHaveLength(1);
  for (const { host } of cluster.nodes.slice(1))
    expect(new Set(host.replica(logId)!.members.voters)).toEqual(new Set(voters));
});

test.each([
  ["has failed", 2],
  ["has failed", 3],
  ["is full", 2],
  ["hangs", 2],
  ["hangs", 3],
])("a survivor whose disk %s is named by node %d, and nobody is halted", async (fate, asked) => {
  const cluster = await BrokerCluster.of(3);
  must(await cluster.until(cluster.broker(1).topics.create({ name: "t", replicas: [[1, 2, 3]] })));
  await cluster.world.run(1_000);
  const { diskMs, store } = cluster.node(3);
  if (fate === "hangs") diskMs.append = 600_000;
  else if (fate === "is full") store.disk.capacityBytes = 0;
  else store.disk.failNext("append", "storage_failed");
  must(await cluster.until(cluster.append(1, "t", ["a"])));
  cluster.node(1).crash();
  const { clusterId } = cluster.broker(2).status();
  await cluster.eventually("a leader to be missed", () =>
    cluster.living.every(({ broker }) => !broker.controller.reachesLeader),
  );
  await cluster.world.run(6_000);
  expect(await cluster.until(cluster.broker(asked).cluster.recover(clusterId))).toMatchObject({
    code: "policy_violation",
    detail: expect.stringContaining(`the disk of node 3 ${fate}`),
  });
  expect(cluster.living.some(({ wasHalted }) => wasHalted)).toBe(false);

  cluster.node(3).crash();
  must(await cluster.until(cluster.broker(2).cluster.recover(clusterId)));
});

test("a survivor that fails to read the end of its metadata is named, until it reads again", async () => {
  const cluster = await BrokerCluster.of(3);
  const leader = cluster.living.find(({ broker }) => broker.controller.leads)!;
  const { broker } = leader;
  for (const other of cluster.living) if (other !== leader) other.crash();
  // It stays in the log, and is never applied.
  await cluster.until(broker.topics.create({ name: "t", replicas: [[leader.nodeId]] }));
  await cluster.eventually("a leader to be missed", () => !broker.controller.reachesLeader);
  const recover = () => cluster.until(broker.cluster.recover(broker.status().clusterId));

  const read = spyOn(broker.internals.journal, "read");
  read.mockImplementation(() => Promise.reject(new Fault("storage_failed", "EIO")));
  expect(await recover()).toMatchObject({ detail: expect.stringContaining("fails a read (EIO)") });
  read.mockRestore();
  must(await recover());
});

test("a running node that cannot be asked does not count as lost, unless it starts or stops", async () => {
  const cluster = await BrokerCluster.of(5);
  for (const lost of [3, 4, 5]) cluster.node(lost).crash();
  await cluster.eventually("a leader to be missed", () =>
    cluster.living.every(({ broker }) => !broker.controller.reachesLeader),
  );
  const { broker } = cluster.node(1);
  const health = spyOn(cluster.node(2).broker.internals.journal, "health");
  const planAfter = (code: Fault["code"]) => {
    health.mockImplementation(() => {
      throw new Fault(code, "Not now");
    });
    return cluster.until(broker.cluster.recoveryPlan());
  };
  for (const code of ["overloaded", "node_unreachable", "storage_failed"] as const)
    expect(await planAfter(code)).toMatchObject({ ok: false, members: { nodeId: 2 } });
  for (const code of ["shutting_down", "invalid_request"] as const)
    expect(await planAfter(code)).toMatchObject({ survivors: [1] });
});

test("a replica that is found to have forgotten its vote is counted and named at once, as after a restart", async () => {
  const cluster = await BrokerCluster.of(3);
  const created = cluster.broker(1).topics.create({ name: "t", replicas: [[1, 2, 3]] });
  const logId = `${must(await cluster.until(created)).topicId}/0`;
  must(await cluster.until(cluster.append(1, "t", ["a"])));
  await cluster.world.run(1_000);
  // Nobody is left who could replace it.
  for (const nodeId of [1, 2]) cluster.node(nodeId).crash();
  const node = cluster.node(3);
  const told = () => [node.broker.replicasWithDamage, node.broker.warnings().join()];
  await cluster.until(node.loseVote(logId));
  await cluster.world.run(60_000);
  const before = told();
  node.crash();
  await cluster.until(node.start());
  const named = [1, expect.stringContaining("a test says so")];
  expect({ before, after: told() }).toEqual({ before: named, after: named });
});
