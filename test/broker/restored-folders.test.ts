// Folders from an older copy, at awkward moments: on a learner, and while the metadata's replica is being replaced.

import { expect, test } from "bun:test";

import { initialMembersOf } from "../../src/cluster/initial-members.ts";
import { BrokerCluster, type BrokerNode } from "./broker-cluster.ts";
import { must } from "./harness.ts";
import { runRestore } from "./restore-sweep.ts";

/** A node is down, the metadata's learner if there is one, with a folder from before the topic "t", in whose log it has voted as incarnation 1. */
async function restoredFromBeforeTopic(nodes: number) {
  const cluster = await BrokerCluster.of(nodes);
  await cluster.world.run(1_000);
  const { learners } = cluster.node(1).broker.controller.replica.members;
  const node = cluster.node(learners.at(0)?.nodeId ?? nodes);
  const copy = node.store.copy();
  const created = cluster.broker(1).topics.create({ name: "t", replicationFactor: nodes });
  must(await cluster.until(created));
  must(await cluster.until(cluster.append(1, "t", ["a"])));
  await cluster.world.run(1_000);
  const logId = `${cluster.broker(1).topics.named("t")!.topicId}/0`;
  expect(node.host.incarnationOf(logId)).toBe(1);
  node.crash();
  node.store = copy;
  return { cluster, node, logId };
}

const assignedTo = ({ broker, nodeId }: BrokerNode): number =>
  broker.controller.state.topic("t")!.assignments[0].find((one) => one.nodeId === nodeId)!
    .incarnation;

test.each([
  ["voter", 3],
  ["learner", 4],
])(
  "a %s of the metadata has its forgotten replicas replaced before it serves",
  async (_, nodes) => {
    const { cluster, node, logId } = await restoredFromBeforeTopic(nodes);
    await cluster.world.run(5_000);
    // A leader that stays would notice the loss by itself.
    for (const log of ["controller", logId]) {
      const { host, nodeId } = await cluster.eventually("a leader", () => cluster.leading(log));
      await cluster.until(host.replica(log)!.transferLeadership(nodeId === 1 ? 2 : 1));
    }
    await cluster.world.run(1_000);
    await cluster.until(node.start());
    await cluster.eventually("the topic", () => node.broker.topics.named("t"));
    expect(assignedTo(node)).toBeGreaterThan(1);
  },
);

test("a replica of the metadata that is replaced again before it was filled follows", async () => {
  const cluster = await BrokerCluster.of(3);
  const [first, , third] = cluster.nodes.map(({ broker }) => broker.controller);
  const old = third.replica;
  third.replaceDamaged();
  await cluster.eventually("the successor", () => third.replica !== old);
  cluster.network.isolate(3);
  const { identity } = third.replica;
  // Nothing reaches the successor before it is replaced in turn.
  cluster.network.isolate(3, [1, 2]);
  must(await cluster.until(first.submit({ kind: "replaceControllerReplica", ...identity })));
  must(await cluster.until(cluster.broker(1).topics.create({ name: "t" })));
  await cluster.world.run(1_000);
  cluster.network.heal();
  await cluster.eventually("the topic", () => third.state.topic("t"), 20_000);
  expect(third.replica.identity.incarnation).toBeGreaterThan(identity.incarnation);
});

/** Node 4 votes in the log of "t", which holds "a"; the copy of its folder is from when it was a learner there. */
async function promotedSinceCopy(from: readonly number[], to: readonly number[]) {
  const cluster = await BrokerCluster.of(5);
  const [broker, node] = [cluster.broker(1), cluster.node(4)];
  const move = (nodes: readonly number[]) =>
    cluster.until(broker.cluster.reassign([{ topic: "t", partition: 0, nodes }]));
  must(await cluster.until(broker.topics.create({ name: "t", replicationFactor: 1 })));
  await move(from);
  await cluster.world.run(5_000);
  must(await cluster.until(cluster.append(1, "t", ["a"])));
  const logId = `${broker.topics.named("t")!.topicId}/0`;
  node.diskMs.append = 50;
  await move(to);
  await cluster.eventually("the learner", () =>
    cluster
      .leaderOf("t")
      ?.host.replica(logId)!
      .progress()
      .some(({ identity, matchIndex }) => identity.nodeId === 4 && matchIndex > 0),
  );
  const copy = node.store.copy();
  await cluster.world.run(5_000);
  return { cluster, node, copy };
}

test.each([{ from: [1, 2, 3] }, { from: [1, 2] }, { from: [1] }])(
  "a learner that was promoted since the copy does not vote with what it lost: %j",
  async ({ from }) => {
    const { cluster, node, copy } = await promotedSinceCopy(from, [1, 2, 4]);
    // Nodes 1 and 4 alone have "b".
    cluster.node(2).crash();
    await cluster.world.run(5_000);
    must(await cluster.until(cluster.append(1, "t", ["b"])));
    await cluster.world.run(1_000);
    node.crash();
    cluster.node(1).crash();
    node.store = copy;
    await cluster.until(Promise.all([node.start(), cluster.node(2).start()]));
    void cluster.append(2, "t", ["c"]);
    await cluster.world.run(10_000);
    await cluster.until(cluster.node(1).start());
    await cluster.world.run(10_000);
    expect(await cluster.until(cluster.read(2, "t"))).toContain("b");
  },
);

test.each([{ from: [1, 2, 3] }, { from: [1, 2] }, { from: [1] }])(
  "a learner that became one of two voters since the copy is refilled: %j",
  async ({ from }) => {
    const { cluster, node, copy } = await promotedSinceCopy(from, [1, 4]);
    must(await cluster.until(cluster.append(1, "t", ["b"])));
    await cluster.world.run(1_000);
    node.crash();
    node.store = copy;
    await cluster.until(node.start());
    await cluster.world.run(10_000);
    must(await cluster.until(cluster.append(1, "t", ["c"])));
    expect(await cluster.until(cluster.read(4, "t"))).toEqual(["a", "b", "c"]);
  },
);

test("a folder from before the topic does not begin a grown log again during a later move", async () => {
  const cluster = await BrokerCluster.of(3);
  const copies = cluster.nodes.map(({ store }) => store.copy());
  must(await cluster.until(cluster.broker(1).topics.create({ name: "t", replicationFactor: 1 })));
  must(await cluster.until(cluster.append(1, "t", ["a"])));
  const node = cluster.leaderOf("t")!;
  const nodes = [node.nodeId, (node.nodeId % 3) + 1];
  await cluster.until(node.broker.cluster.reassign([{ topic: "t", partition: 0, nodes }]));
  await cluster.world.run(5_000);
  node.crash();
  await cluster.world.run(5_000);
  const other = nodes[1];
  nodes[1] = (other % 3) + 1;
  must(
    (
      await cluster.until(
        cluster.broker(other).cluster.reassign([{ topic: "t", partition: 0, nodes }]),
      )
    )[0],
  );
  // Also for a node that nobody warns or answers.
  const { state } = cluster.node(other).broker.controller;
  expect(initialMembersOf(state, `${state.topic("t")!.topicId}/0`, node.nodeId)?.voters).toEqual(
    [],
  );
  node.store = copies[node.nodeId - 1];
  await cluster.until(node.start());
  must(await cluster.until(cluster.append(node.nodeId, "t", ["b"]), 60_000));
  for (const nodeId of nodes)
    expect(await cluster.until(cluster.read(nodeId, "t"))).toEqual(["a", "b"]);
});

test("forgotten replicas are replaced after a crash while the metadata began anew", async () => {
  const { cluster, node } = await restoredFromBeforeTopic(3);
  const before = cluster.node(1).broker.controller.state.nodes.get(3)!.controllerIncarnation;
  void node.start().catch(() => undefined);
  const hasBegunAnew = (): boolean => {
    try {
      return [...node.journal.replicas()].some(
        (one) => one.incarnation > before && one.configuration !== null,
      );
    } catch {
      return false;
    }
  };
  for (let ms = 0; ms < 10_000 && !hasBegunAnew(); ms += 1) await cluster.world.run(1);
  node.crash();
  await cluster.until(node.start());
  expect(assignedTo(node)).toBeGreaterThan(1);
});

test("a restored sole voter that reaches nobody acknowledges nothing, and heeds a late warning", async () => {
  const cluster = await BrokerCluster.of(3);
  const [broker, node] = [cluster.broker(1), cluster.node(3)];
  const moveAndWrite = async (nodes: readonly number[], value: string): Promise<void> => {
    await cluster.until(broker.cluster.reassign([{ topic: "t", partition: 0, nodes }]));
    const { state } = cluster.node(1).broker.controller;
    await cluster.eventually("the move", () => state.unsettled === 0);
    must(await cluster.until(cluster.append(1, "t", [value])));
    await cluster.world.run(1_000);
  };
  must(await cluster.until(broker.topics.create({ name: "t", replicationFactor: 1 })));
  await moveAndWrite([3], "a");
  const copy = node.store.copy();
  await moveAndWrite([1, 3], "b");
  node.crash();
  node.store = copy;
  cluster.network.isolate(3);
  await cluster.until(node.start());
  expect((await cluster.until(cluster.append(3, "t", ["x"], { timeoutMs: 2_000 }))).ok).toBe(false);
  expect(node.host.replica(`${node.broker.topics.named("t")!.topicId}/0`)).toBeNull();
  cluster.network.heal();
  must(await cluster.until(cluster.append(3, "t", ["c"])));
  expect(await cluster.until(cluster.read(3, "t"))).toEqual(["a", "b", "c"]);
});

test("one of three voters that became one of two since the copy lets its successor in", async () => {
  const cluster = await BrokerCluster.of(3);
  const [broker, node] = [cluster.broker(1), cluster.node(3)];
  const moveAndWrite = async (nodes: readonly number[], value: string): Promise<void> => {
    await cluster.until(broker.cluster.reassign([{ topic: "t", partition: 0, nodes }]));
    await cluster.eventually(
      "the move",
      () => cluster.node(1).broker.controller.state.unsettled === 0,
    );
    must(await cluster.until(cluster.append(1, "t", [value])));
    await cluster.world.run(1_000);
  };
  must(await cluster.until(broker.topics.create({ name: "t", replicationFactor: 1 })));
  await moveAndWrite([1, 2, 3], "a");
  const copy = node.store.copy();
  await moveAndWrite([1, 3], "b");
  node.crash();
  node.store = copy;
  await cluster.until(node.start());
  await moveAndWrite([1, 3], "c");
  await moveAndWrite([1, 2, 3], "d");
  expect(await cluster.until(cluster.read(3, "t", { consistency: "local" }))).toEqual([
    "a",
    "b",
    "c",
    "d",
  ]);
});

test("a restored learner that is warned late is replaced", async () => {
  const { cluster, node, copy } = await promotedSinceCopy([1, 2], [1, 2, 4]);
  const voted = assignedTo(node);
  node.crash();
  // No leader is left that could notice the loss.
  cluster.node(1).crash();
  cluster.node(2).crash();
  node.store = copy;
  cluster.network.isolate(4);
  await cluster.until(node.start());
  await cluster.until(cluster.read(4, "t", { consistency: "local" }));
  cluster.network.heal();
  await cluster.until(cluster.node(2).start());
  await cluster.eventually("its successor", () => assignedTo(node) > voted);
  expect((await cluster.until(cluster.append(2, "t", ["x"], { timeoutMs: 3_000 }))).ok).toBe(false);
});

test("a restored learner that is warned late votes no more, also if it has a damaged record", async () => {
  const { cluster, node, copy } = await promotedSinceCopy([1, 2], [1, 2, 4]);
  const voted = assignedTo(node);
  const { number: log } = node.host.replica(`${node.broker.topics.named("t")!.topicId}/0`)!;
  // Nodes 1 and 4 alone have "b".
  cluster.node(2).crash();
  must(await cluster.until(cluster.append(1, "t", ["b"])));
  const { replica: metadata } = cluster.leading("controller")!.broker.controller;
  await cluster.until(metadata.transferLeadership(3));
  await cluster.world.run(1_000);
  cluster.node(1).crash();
  cluster.network.isolate(4, [2]);
  await cluster.until(cluster.node(2).start());
  node.crash();
  node.store = copy;
  copy.flip({ log, index: 5 });
  cluster.network.isolate(4);
  await cluster.until(node.start());
  await cluster.until(cluster.read(4, "t", { consistency: "local" }));
  expect(node.journal.state(log).damage).toMatchObject([{ baseOffset: 0, offsetCount: 1 }]);
  cluster.network.heal();
  cluster.network.isolate(4, [2]);
  await cluster.eventually("its successor", () => assignedTo(node) > voted);
  await cluster.world.run(3_000);
  cluster.network.heal();
  await cluster.until(cluster.append(2, "t", ["c"], { timeoutMs: 10_000 }));
  await cluster.until(cluster.node(1).start());
  await cluster.world.run(10_000);
  expect(await cluster.until(cluster.read(2, "t"))).toEqual(["a", "b"]);
}, 60_000);

test("two restored nodes do not elect each other without the copy that has the records", async () => {
  const cluster = await BrokerCluster.of(5);
  const restored = [cluster.node(4), cluster.node(5)];
  const copies = restored.map(({ store }) => store.copy());
  const assignments = [[3, 4, 5].map((nodeId) => ({ nodeId, incarnation: 1 }))];
  const topic = {
    name: "t",
    topicId: "00000000-0000-4000-8000-000000000001",
    assignments,
    configs: {},
  };
  must(
    await cluster.until(
      cluster.node(1).broker.controller.submit({ kind: "createTopic", ...topic }),
    ),
  );
  must(await cluster.until(cluster.append(1, "t", ["a"])));
  await cluster.world.run(1_000);
  for (const node of [cluster.node(3), ...restored]) node.crash();
  for (const [at, node] of restored.entries()) node.store = copies[at];
  await cluster.until(Promise.all([cluster.node(3), ...restored].map((node) => node.start())));
  cluster.node(3).crash();
  expect((await cluster.until(cluster.append(4, "t", ["x"], { timeoutMs: 5_000 }))).ok).toBe(false);
});

test.each([3, 4, 5, 6, 7, 8])(
  "a restored node may crash at flush %d of its start",
  async (crashAt) => {
    await runRestore({ from: [1, 2, 3], to: [3, 2, 1], copyAt: 0, restoreAt: 99, crashAt });
  },
);

test.each([10, 12, 14, 16])(
  "a sole voter may lose its log at flush %d of letting another in",
  async (restoreAt) => {
    await runRestore({ from: [3], to: [3, 1], copyAt: 0, restoreAt, crashAt: 0 });
  },
);

/** Node 3 has let node 1 in as a voter, which the metadata does not know. It is down, with a folder from before the topic. */
async function grownUnreported(nodes: number) {
  const cluster = await BrokerCluster.of(nodes);
  const [{ broker }, , node] = cluster.nodes;
  const copy = node.store.copy();
  const topicId = "00000000-0000-4000-8000-000000000001";
  const assignments = [[{ nodeId: 3, incarnation: 1 }]];
  const topic = { name: "t", topicId, assignments, configs: {}, explicitFactor: true };
  must(await cluster.until(broker.controller.submit({ kind: "createTopic", ...topic })));
  node.broker.controller.submit = () => Promise.resolve({ ok: true, change: { kind: "none" } });
  await cluster.until(broker.cluster.reassign([{ topic: "t", partition: 0, nodes: [3, 1] }]));
  await cluster.world.run(2_000);
  must(await cluster.until(cluster.append(1, "t", ["a"])));
  node.crash();
  node.store = copy;
  return { cluster, node };
}

test("a sole voter that could not report the voter it let in is not born again alone", async () => {
  const { cluster, node } = await grownUnreported(3);
  await cluster.until(node.start());
  must(await cluster.until(cluster.append(3, "t", ["b"])));
  expect(await cluster.until(cluster.read(3, "t"))).toEqual(["a", "b"]);
});

test("a restored sole voter remembers over a crash that it is not alone any more", async () => {
  const { cluster, node } = await grownUnreported(5);
  await cluster.world.run(5_000);
  void node.start().catch(() => undefined);
  const { state } = cluster.node(2).broker.controller;
  for (const quarantined of [true, false])
    for (let ms = 0; ms < 10_000 && state.nodes.get(3)!.quarantined !== quarantined; ms += 1)
      await cluster.world.run(1);
  node.crash();
  cluster.node(1).crash();
  await cluster.until(node.start());
  expect((await cluster.until(cluster.append(3, "t", ["x"], { timeoutMs: 8_000 }))).ok).toBe(false);
  await cluster.until(cluster.node(1).start());
  must(await cluster.until(cluster.append(3, "t", ["b"])));
  expect(await cluster.until(cluster.read(3, "t"))).toEqual(["a", "b"]);
});

/** Node 3 runs with a folder from when it was the sole voter and had "a"; "b" came later. Node 1 has lost its vote. */
async function restoredBesideDamage(nodes: readonly number[]): Promise<BrokerCluster> {
  const cluster = await BrokerCluster.of(3);
  const [first, , node] = cluster.nodes;
  const topicId = "00000000-0000-4000-8000-000000000001";
  const assignments = [[{ nodeId: 3, incarnation: 1 }]];
  const topic = { name: "t", topicId, assignments, configs: {}, explicitFactor: true };
  must(await cluster.until(first.broker.controller.submit({ kind: "createTopic", ...topic })));
  must(await cluster.until(cluster.append(1, "t", ["a"])));
  const copy = node.store.copy();
  await cluster.until(first.broker.cluster.reassign([{ topic: "t", partition: 0, nodes }]));
  await cluster.eventually("the move", () => first.broker.controller.state.unsettled === 0);
  must(await cluster.until(cluster.append(1, "t", ["b"])));
  await cluster.world.run(1_000);
  node.crash();
  node.store = copy;
  await cluster.until(first.loseVote(`${topicId}/0`));
  first.host.replica(`${topicId}/0`)!.lookForDamage();
  await cluster.world.run(3_000);
  await cluster.until(node.start());
  await cluster.world.run(3_000);
  return cluster;
}

test("a restored sole voter heeds a longer copy that is damaged", async () => {
  const cluster = await restoredBesideDamage([3, 1]);
  must(await cluster.until(cluster.append(3, "t", ["c"])));
  expect(await cluster.until(cluster.read(3, "t"))).toEqual(["a", "b", "c"]);
});

test.each(["record", "vote"])(
  "a restored sole voter that nobody warns heeds a longer copy that has lost a %s",
  async (lost) => {
    const cluster = await BrokerCluster.of(3);
    const [first, second, node] = cluster.nodes;
    must(await cluster.until(first.broker.topics.create({ name: "t", replicas: [[3]] })));
    must(await cluster.until(cluster.append(1, "t", ["a"])));
    const logId = `${first.broker.topics.named("t")!.topicId}/0`;
    const { lastIndex: index } = node.host.replica(logId)!;
    const copy = node.store.copy();
    const move = { topic: "t", partition: 0, nodes: [3, 1] };
    await cluster.until(first.broker.cluster.reassign([move]));
    await cluster.eventually("the move", () => first.broker.controller.state.unsettled === 0);
    must(await cluster.until(cluster.append(1, "t", ["b"])));
    await cluster.world.run(1_000);
    const { number: log } = first.host.replica(logId)!;
    if (lost === "vote") await cluster.until(first.loseVote(logId));
    for (const one of cluster.nodes) one.crash();
    node.store = copy;
    if (lost === "record") first.store.flip({ log, index });
    await cluster.until(Promise.all([first.start(), second.start()]));
    await cluster.until(cluster.read(1, "t", { consistency: "local" }));
    await cluster.world.run(3_000);
    expect(first.journal.state(log).damage).toHaveLength(1);
    await cluster.until(node.start());
    await cluster.world.run(3_000);
    must(await cluster.until(cluster.append(3, "t", ["c"]), 60_000));
    expect(await cluster.until(cluster.read(3, "t"))).toEqual(["a", "b", "c"]);
  },
  60_000,
);

test("a recovery does not count on a voter that the quarantine has given up", async () => {
  const cluster = await restoredBesideDamage([3, 1, 2]);
  const { broker } = cluster.node(1);
  must(await cluster.until(broker.cluster.recover(broker.controller.state.clusterId!)));
  for (const node of cluster.nodes.filter(({ order }) => order !== null)) {
    node.crash();
    await cluster.until(node.start());
  }
  must(await cluster.until(cluster.append(3, "t", ["c"])));
  expect(await cluster.until(cluster.read(3, "t"))).toEqual(["a", "b", "c"]);
});

test.each([0, 2_000])(
  "the first of two nodes refuses its older metadata, when the other is reached after %d ms",
  async (afterMs) => {
    const cluster = await BrokerCluster.of(2);
    await cluster.world.run(1_000);
    const node = cluster.node(1);
    const copy = node.store.copy();
    must(await cluster.until(node.broker.topics.create({ name: "t" })));
    await cluster.eventually("the topic", () => cluster.broker(2).topics.named("t"));
    node.crash();
    node.store = copy;
    cluster.network.isolate(1);
    cluster.world.setTimer(afterMs, () => cluster.network.heal());
    const outcome = await cluster.until(node.start().then(() => "started", String));
    expect(outcome).toContain("the metadata here ends at entry");
  },
);
