// Replicas that begin anew: each is one that never voted, comes up by itself, and ends with what the others have.

import { expect, spyOn, test } from "bun:test";

// Loaded now: the broker loads it at its first use, for which virtual time does not wait.
import "../../src/groups/machine.ts";
import type { HostedReplica } from "../../src/consensus/hosted-replica.ts";
import { entryKinds } from "../../src/journal/journal.ts";
import { BrokerCluster, type BrokerNode } from "./broker-cluster.ts";
import { must } from "./harness.ts";
import { backUp, written } from "./written-partition.ts";

const incarnations = ({ journal }: BrokerNode): number[] =>
  [...journal.replicas()].map(({ incarnation }) => incarnation);

const assignedTo = ({ broker, nodeId }: BrokerNode): number =>
  broker.controller.state.topic("t")!.assignments[0].find((one) => one.nodeId === nodeId)!
    .incarnation;

test.each(["remember its disk", "were restarted"])(
  "a folder that is put back a second time takes no incarnation again, when its peers %s",
  async (peers) => {
    const cluster = await BrokerCluster.of(3);
    must(await cluster.until(cluster.broker(1).topics.create({ name: "t" })));
    must(await cluster.until(cluster.append(1, "t", ["a"])));
    const [first, second, node] = cluster.nodes;
    node.crash();
    const copy = node.store.copy();
    await cluster.until(node.start());
    for (const value of ["b", "c"]) {
      must(await cluster.until(cluster.append(1, "t", [value])));
      // A replica opens up to a second after its node, and peers hear of its disk a heartbeat later.
      await cluster.world.run(2_000);
      const used = Math.max(...incarnations(node));
      node.crash();
      if (value === "c" && peers === "were restarted") {
        for (const peer of [first, second]) peer.crash();
        await cluster.until(Promise.all([first.start(), second.start()]));
      }
      node.store = copy.copy();
      await cluster.until(node.start(), 10_000);
      if (value === "c" && peers === "remember its disk")
        expect(assignedTo(node)).toBeGreaterThan(used);
      await cluster.world.run(10_000);
      expect(incarnations(node).map((one) => one > used)).toEqual([true, true]);
    }
    first.crash();
    expect(await cluster.until(cluster.read(3, "t"))).toEqual(["a", "b", "c"]);
  },
);

test("a coordinator's replica that is asked for while its predecessor is still on the disk opens", async () => {
  const cluster = await BrokerCluster.of(3);
  must(await cluster.until(cluster.broker(1).groups.coordinatorOf("")));
  const { topicId, assignments } = cluster
    .node(1)
    .broker.controller.state.topic("__consumer_offsets")!;
  const [logId, node] = [`${topicId}/0`, cluster.node(3)];
  await cluster.world.run(1_000);
  node.crash();
  const { controller } = cluster.node(1).broker;
  const replica = assignments[0].find(({ nodeId }) => nodeId === 3)!;
  must(
    await cluster.until(
      controller.submit({ kind: "replaceReplica", topicId, partition: 0, replica }),
    ),
  );
  const successor = controller.state.nextIncarnation - 1;
  await cluster.world.run(5_000);
  await cluster.until(node.start().then(() => node.broker.wanted(logId, successor)));
  await cluster.eventually(
    "the successor",
    () => node.host.replica(logId)?.identity.incarnation === successor,
    5_000,
  );
});

test("a node that joins knows a topic whose command is damaged on the only disk", async () => {
  const cluster = await BrokerCluster.of(1);
  const first = cluster.node(1);
  must(await cluster.until(first.broker.topics.create({ name: "t" })));
  await cluster.until(first.broker.close());
  first.crash();
  const created = first.store.entries().findLast(({ kind }) => kind === entryKinds.command)!;
  await cluster.until(first.start());
  expect(first.store.flip(created)).toBe(true);
  const second = await cluster.join();
  expect(second.broker.controller.state.names).toEqual(["t"]);
});

test.each([
  { before: [3], after: [1, 2, 3] },
  { before: [3], after: [1, 3] },
  { before: [1, 3], after: [1, 2, 3] },
])(
  "a folder from before the voters grew does not part from the others: %j",
  async ({ before, after }) => {
    const cluster = await BrokerCluster.of(3);
    const [broker, node] = [cluster.broker(1), cluster.node(3)];
    const moveAndWrite = async (nodes: readonly number[], value: string): Promise<void> => {
      const [moved] = await cluster.until(
        broker.cluster.reassign([{ topic: "t", partition: 0, nodes }]),
      );
      must(moved);
      await cluster.world.run(5_000);
      must(await cluster.until(cluster.append(1, "t", [value])));
      await cluster.world.run(1_000);
    };
    must(await cluster.until(broker.topics.create({ name: "t", replicationFactor: 1 })));
    await moveAndWrite(before, "a");
    node.crash();
    const copy = node.store.copy();
    await cluster.until(node.start());
    await moveAndWrite(after, "b");
    const logId = `${broker.topics.named("t")!.topicId}/0`;
    const voted = node.host.incarnationOf(logId);
    node.crash();
    await cluster.world.run(5_000);
    node.store = copy;
    await cluster.until(node.start());
    // Before it serves, not only when a leader notices.
    expect(assignedTo(node) !== voted).toBe(after.length === 3);
    must(await cluster.until(cluster.append(3, "t", ["c"])));
    await cluster.world.run(10_000);
    for (const nodeId of after)
      expect(await cluster.until(cluster.read(nodeId, "t", { consistency: "local" }))).toEqual([
        "a",
        "b",
        "c",
      ]);
    expect(node.host.incarnationOf(logId) !== voted).toBe(after.length === 3);
  },
);

test("a folder from before a third voter came is compared though no peer warns it", async () => {
  const { cluster, logId, write, moveTo, start } = await written([4, 5]);
  const [, , third, other, loser] = cluster.nodes;
  const restore = backUp(loser);
  await moveTo([4, 5, 3]);
  third.crash();
  await write("b");
  const voted = loser.host.incarnationOf(logId)!;
  restore();
  // They forget what they knew of its disk.
  for (const node of cluster.living) node.crash();
  await cluster.until(Promise.all([1, 2, 3].map((nodeId) => cluster.node(nodeId).start())));
  await start(loser);
  // Its vote would elect the third, which lacks "b".
  const refused = await cluster.until(cluster.append(1, "t", ["x"], { timeoutMs: 5_000 }));
  expect(refused).toMatchObject({ ok: false });
  await start(other);
  await write("c");
  expect(await cluster.until(cluster.read(1, "t"))).toEqual(["a", "b", "c"]);
  expect(assignedTo(loser)).toBeGreaterThan(voted);
});

test("a folder from before the topic does not begin a log again whose voters grew", async () => {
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
  node.store = copies[node.nodeId - 1];
  await cluster.until(node.start());
  must(await cluster.until(cluster.append(node.nodeId, "t", ["b"]), 60_000));
  for (const nodeId of nodes)
    expect(await cluster.until(cluster.read(nodeId, "t"))).toEqual(["a", "b"]);
});

test.each([0, 15, 30, 45, 60])(
  "a sole replica's move that is taken back after %d ms ends",
  async (ms) => {
    const cluster = await BrokerCluster.of(3);
    const { broker } = cluster.node(1);
    must(await cluster.until(broker.topics.create({ name: "t", replicationFactor: 1 })));
    must(await cluster.until(cluster.append(1, "t", ["a"])));
    const { nodeId } = cluster.leaderOf("t")!;
    for (const nodes of [[(nodeId % 3) + 1], [nodeId]]) {
      must(
        (await cluster.until(broker.cluster.reassign([{ topic: "t", partition: 0, nodes }])))[0],
      );
      await cluster.world.run(ms);
    }
    await cluster.eventually("the end of the move", () => broker.controller.state.unsettled === 0);
    must(await cluster.until(cluster.append(2, "t", ["b"])));
    expect(cluster.leaderOf("t")?.nodeId).toBe(nodeId);
    expect(await cluster.until(cluster.read(3, "t"))).toEqual(["a", "b"]);
  },
);

test("a node that was away while its replica moved on and the topic was deleted drops it", async () => {
  const cluster = await BrokerCluster.of(4);
  const { broker } = cluster.node(1);
  const { state } = broker.controller;
  must(await cluster.until(broker.topics.create({ name: "t", replicas: [[1, 2, 4]] })));
  must(await cluster.until(cluster.append(1, "t", ["a"])));
  const node = cluster.node(4);
  await cluster.eventually("its replica", () => incarnations(node).length === 2);
  node.crash();
  await cluster.until(broker.cluster.reassign([{ topic: "t", partition: 0, nodes: [1, 2, 3] }]));
  await cluster.eventually("the end of the move", () => state.unsettled === 0);
  const topicIds = [state.topic("t")!.topicId];
  must(await cluster.until(broker.topics.delete("t")));
  // As the other holders do at their next round of retention.
  for (const nodeId of [1, 2, 3])
    must(await cluster.until(broker.controller.submit({ kind: "forgetTopics", topicIds, nodeId })));
  await cluster.until(node.start());
  await cluster.eventually("only the metadata", () => incarnations(node).length === 1);
});

// At a start the quarantine asks for that, later the reconciler.
test.each(["at its start", "while it runs"])(
  "a replica that is to become the only one is replaced from those that leave if it is found damaged %s",
  async (when) => {
    const cluster = await BrokerCluster.of(3);
    const { topics, controller } = cluster.node(1).broker;
    const { topicId } = must(await cluster.until(topics.create({ name: "t", replicas: [[1]] })));
    const move = async (expected: number[], nodes: number[]) => {
      const changes = [{ partition: 0, expected, nodes }];
      must(await cluster.until(controller.submit({ kind: "assignReplicas", topicId, changes })));
    };
    const settled = () =>
      cluster.eventually("the move's end", () => controller.state.unsettled === 0);
    must(await cluster.until(cluster.append(1, "t", ["a"])));
    await move([1], [1, 2, 3]);
    await settled();
    await cluster.world.run(1_000);
    const [node, logId] = [cluster.node(3), `${topicId}/0`];
    // It falls behind, so the move waits for it.
    spyOn(node.host.replica(logId) as HostedReplica, "receive").mockReturnValue();
    must(await cluster.until(cluster.append(1, "t", ["b"])));
    await cluster.world.run(5_000);
    await move([1, 2, 3], [3]);
    await cluster.world.run(1_000);
    await cluster.until(node.loseVote(logId));
    if (when === "at its start") {
      node.crash();
      await cluster.until(node.start());
    } else node.host.replica(logId)!.lookForDamage();
    await settled();
    expect(await cluster.until(cluster.read(3, "t"))).toEqual(["a", "b"]);
  },
);
