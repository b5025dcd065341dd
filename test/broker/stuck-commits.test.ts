// A partition whose follower's disk is full or hangs keeps its leader, and commits nothing. Rounds that serve many must go on.

import { expect, setDefaultTimeout, spyOn, test } from "bun:test";
import { partitionOfKey, transactionsTopic } from "../../src/broker/coordinators.ts";
import { verbs } from "../../src/broker/partition-verbs.ts";
import { granted, refuse } from "../../src/errors.ts";
import { sleep } from "../../src/world.ts";
import { beginTransaction } from "../mirror/sites.ts";
import { BrokerCluster } from "./broker-cluster.ts";

setDefaultTimeout(120_000);

test("moves that cannot be committed hold up no other, and go on when they can", async () => {
  const cluster = await BrokerCluster.of(4);
  const { topics, controller, cluster: admin } = cluster.node(1).broker;
  const move = async (topic: string, partition: number) =>
    granted((await cluster.until(admin.reassign([{ topic, partition, nodes: [1, 3] }])))[0]);
  const stuck = Array.from({ length: 10 }, () => [1, 4]);
  granted(await cluster.until(topics.create({ name: "stuck", replicas: stuck })));
  granted(await cluster.until(topics.create({ name: "t", replicas: [[1, 2]] })));
  granted(await cluster.until(cluster.append(1, "t", ["a"])));
  for (const partition of stuck.keys())
    granted(await cluster.until(cluster.append(1, "stuck", ["a"], { partition })));
  const { disk } = cluster.node(4).store;
  disk.capacityBytes = disk.usedBytes();
  for (const partition of stuck.keys()) await move("stuck", partition);
  await move("t", 0);
  await cluster.world.run(10_000);
  expect(controller.state.topic("t")!.moves.get(0)!.settled).toBe(true);
  expect(controller.state.unsettled).toBe(stuck.length);

  disk.capacityBytes = Number.MAX_SAFE_INTEGER;
  await cluster.eventually("all moves", () => controller.state.unsettled === 0);
});

test("beside a disk that is only slow, moves end before all others have begun", async () => {
  const cluster = await BrokerCluster.of(3);
  const { topics, controller, cluster: admin } = cluster.node(1).broker;
  const replicas = Array.from({ length: 40 }, () => [1, 2]);
  granted(await cluster.until(topics.create({ name: "t", replicas })));
  const partitions = [...replicas.keys()];
  const written = partitions.map((partition) => cluster.append(1, "t", ["a"], { partition }));
  (await cluster.until(Promise.all(written))).forEach(granted);
  const { disk } = cluster.node(2).store;
  const append = disk.append.bind(disk);
  spyOn(disk, "append").mockImplementation((one) =>
    sleep(cluster.world, 4_500).then(() => append(one)),
  );
  const moves = partitions.map((partition) => ({ topic: "t", partition, nodes: [1, 3] }));
  (await cluster.until(admin.reassign(moves))).forEach(granted);
  let copiesMax = 0;
  for (let seconds = 0; seconds < 120 && controller.state.unsettled > 0; seconds += 1) {
    await cluster.world.run(1_000);
    const copies = [...cluster.node(1).host.led()].filter((one) => one.members.learners.length > 0);
    copiesMax = Math.max(copiesMax, copies.length);
  }
  expect(controller.state.unsettled).toBe(0);
  expect(copiesMax).toBeLessThan(32);
});

test("a marker that cannot be committed at its coordinator's node keeps no other from being sent again", async () => {
  const cluster = await BrokerCluster.of(3);
  const wish = { transactionalId: "x", timeoutMs: 4_000, current: null };
  granted(await cluster.until(cluster.broker(1).transactions.init(wish)));
  const states = cluster.node(1).broker.internals.topics.byName(transactionsTopic)!;
  const { nodeId, broker } = cluster.leaderOf(transactionsTopic, partitionOfKey(states, "x"))!;
  const [full, other] = cluster.nodes.filter((node) => node.nodeId !== nodeId);
  const replicas = [full, other].map((node) => [nodeId, node.nodeId]);
  granted(await cluster.until(broker.topics.create({ name: "t", replicas })));
  const { end } = await cluster.until(beginTransaction(broker, "x", 1));
  full.store.disk.capacityBytes = full.store.disk.usedBytes();
  const healthy = broker.internals.topics.byName("t")!.log(1)!;
  using asked = spyOn(healthy, "atLeader");
  asked.mockResolvedValueOnce(refuse("not_leader_or_follower", "It holds an election"));
  await cluster.until(end("commit"));
  await cluster.world.run(1_000);
  expect(healthy.bounds().lastStableOffset).toBe(0);
  await cluster.world.run(5_000);
  expect(healthy.bounds().lastStableOffset).toBe(2);
});

test("a change that cannot be committed times out at the leader's node as at any other", async () => {
  const cluster = await BrokerCluster.of(3);
  const { topics } = cluster.broker(1);
  granted(await cluster.until(topics.create({ name: "t", replicas: [[1, 2]] })));
  granted(await cluster.until(cluster.append(1, "t", ["a"])));
  const leader = cluster.leaderOf("t", 0)!;
  const { disk } = cluster.node(3 - leader.nodeId).store;
  disk.capacityBytes = disk.usedBytes();
  const changes = [leader, cluster.node(3)].flatMap(({ broker }) => {
    const log = broker.internals.topics.byName("t")!.log(0)!;
    return [
      broker.records.setFence("t", 0, { token: "x" }),
      log.atLeader(verbs.setSeal, { epoch: 1, sealed: false }),
      log.atLeader(verbs.countOfKey, { principal: "p", key: "k", knownCount: 2 }),
    ];
  });
  const late = { code: "request_timed_out", sideEffects: "unknown" };
  expect(await cluster.until(Promise.all(changes), 11_000)).toMatchObject(changes.map(() => late));
});

test("what waits for the disk of a sole replica after a start times out, and names its partition", async () => {
  const cluster = await BrokerCluster.of(1);
  const node = cluster.node(1);
  granted(await cluster.until(node.broker.topics.create({ name: "t" })));
  granted(await cluster.until(cluster.append(1, "t", ["a"])));
  node.crash();
  await cluster.until(node.start());
  node.diskMs.append = 600_000;
  const { records } = node.broker;
  const asked = [records.producers("t", 0), records.setFence("t", 0, { token: "x" })];
  const answers = await cluster.until(Promise.all(asked), 11_000);
  expect(answers).toMatchObject([
    { code: "request_timed_out", sideEffects: "none" },
    { code: "request_timed_out", sideEffects: "unknown" },
  ]);
  expect(answers[1]).toHaveProperty(
    "detail",
    expect.stringMatching(/^Cannot set the fence of t-0: /),
  );
});

test("a change of topics times out at a sole node whose disk hangs, and may still happen", async () => {
  const cluster = await BrokerCluster.of(1);
  const node = cluster.node(1);
  const { topics, groups } = node.broker;
  granted(await cluster.until(topics.create({ name: "old" })));
  node.diskMs.append = 60_000;
  const changes = [
    topics.create({ name: "new" }),
    topics.delete("old"),
    Promise.resolve(topics.forWrite("written")),
    groups.coordinatorOf("the first group"),
  ];
  const answers = await cluster.until(Promise.all(changes), 31_000);
  expect(answers).toMatchObject(changes.map(() => ({ code: "request_timed_out" })));
  expect(answers[0]).toHaveProperty("sideEffects", "unknown");

  node.diskMs.append = 1;
  await cluster.world.run(180_000);
  expect(topics.named("old")).toBeNull();
  granted(await cluster.until(cluster.append(1, "new", ["a"])));
});
