// A new disk costs several commands for each partition, so one command must not cost a look at all of them.

import { expect, spyOn, test } from "bun:test";
import type { FetchRequest } from "../../src/broker/broker.ts";
import { encodeState } from "../../src/cluster/cluster-snapshot.ts";
import { CopiesUnderWay, movesMax } from "../../src/cluster/copies-under-way.ts";
import { replacements } from "../../src/cluster/member-service.ts";
import type { HostedReplica } from "../../src/consensus/hosted-replica.ts";
import { BrokerCluster } from "./broker-cluster.ts";
import { must } from "./harness.ts";

test("those who hear that one partition has moved look at no other", async () => {
  const cluster = await BrokerCluster.of(3);
  const { topics, controller } = cluster.node(2).broker;
  const replicas = Array.from({ length: 20 }, () => [1, 2, 3]);
  must(await cluster.until(topics.create({ name: "t", replicas })));
  const { topicId } = controller.state.topic("t")!;
  const reorder = (partitions: readonly number[]) => {
    const changes = partitions.map((partition) => ({
      partition,
      nodes: [2, 1, 3],
      expected: [1, 2, 3],
    }));
    return cluster.until(controller.submit({ kind: "assignReplicas", topicId, changes }));
  };
  must(await reorder([...replicas.keys()].slice(1)));
  await cluster.world.run(100);
  using looked = spyOn(controller.state.topic("t")!.moves, "get");
  must(await reorder([0]));
  expect(new Set(looked.mock.calls.flat())).toEqual(new Set([0]));
});

test("beside more moves than it would begin, the planner does not count them at each step", async () => {
  const cluster = await BrokerCluster.of(3);
  const { topics, controller } = cluster.node(1).broker;
  must(await cluster.until(topics.create({ name: "t", partitions: movesMax + 20 })));
  cluster.node(3).crash();
  await cluster.world.run(3_000);
  const commands = [...replacements(controller.state, 3)];
  await cluster.until(
    Promise.all(commands.splice(0, movesMax).map((one) => controller.submit(one))),
  );
  using counted = spyOn(CopiesUnderWay.prototype, "movesLeft");
  for (const command of commands) must(await cluster.until(controller.submit(command)));
  await cluster.world.run(250);
  expect(counted.mock.calls.length).toBeWithin(1, 5);
});

test("a mute voter of many logs is asked once a second in each, and filled when it answers", async () => {
  const cluster = await BrokerCluster.of(3);
  const replicas = Array.from({ length: 110 }, () => [1, 2, 3]);
  const deaf = spyOn(cluster.node(3).broker, "wanted").mockReturnValue();
  must(await cluster.until(cluster.broker(1).topics.create({ name: "t", replicas })));
  await cluster.world.run(2_000);
  const { host } = cluster.node(1);
  const before = host.metrics().consensus_messages_sent_total;
  await cluster.world.run(1_000);
  expect(host.metrics().consensus_messages_sent_total - before).toBeWithin(110, 330);
  deaf.mockRestore();
  await cluster.world.run(2_500);
  const whole = [...host.led()].filter((one) => one.progress().every(({ follows }) => follows));
  expect(whole).toHaveLength(111);
});

test("beside a mute voter of many logs, a follower that missed a commit hears of it at the next tick", async () => {
  const cluster = await BrokerCluster.of(3);
  const replicas = Array.from({ length: 110 }, () => [1, 2, 3]);
  spyOn(cluster.node(3).broker, "wanted").mockReturnValue();
  must(await cluster.until(cluster.broker(1).topics.create({ name: "t", replicas })));
  await cluster.world.run(2_000);
  const { topicId } = cluster.broker(1).topics.named("t")!;
  const follower = cluster.node(2).host.replica(`${topicId}/0`) as HostedReplica;
  const receive = follower.receive.bind(follower);
  // As when a lane breaks, and an older answer ends the probe that follows.
  spyOn(follower, "receive").mockImplementation((message) => {
    if (message.type !== "MsgApp" || message.entries.length > 0) receive(message);
  });
  for (const count of [1, 2, 3]) {
    must(await cluster.until(cluster.append(1, "t", ["a"])));
    await cluster.world.run(120);
    expect<number>(follower.highWatermark).toBe(count);
  }
});

test("a node takes metadata in which a topic has fewer partitions, as after a recovery", async () => {
  const cluster = await BrokerCluster.of(2);
  const { topics, controller } = cluster.node(2).broker;
  must(await cluster.until(topics.create({ name: "t", partitions: 1 })));
  const older = encodeState(controller.state);
  const { topicId, assignments } = controller.state.topic("t")!;
  must(
    await cluster.until(
      controller.submit({ kind: "addPartitions", topicId, first: 1, assignments }),
    ),
  );
  const sink = controller.restore(controller.replica.commitIndex);
  sink.take(older);
  sink.end();
  expect(controller.state.partitions).toBe(1);
});

/** Forty partitions, a record in the first, and a fetch of them all at node 2 that must end within `msMax`. */
async function wideTopic(replicasOf: (partition: number) => number[]) {
  const cluster = await BrokerCluster.of(3);
  const replicas = Array.from({ length: 40 }, (_, partition) => replicasOf(partition));
  must(await cluster.until(cluster.broker(1).topics.create({ name: "t", replicas })));
  await cluster.world.run(2_000);
  for (const to of [2, 3]) cluster.network.delay(1, to, { minMs: 20, maxMs: 20 });
  must(await cluster.until(cluster.append(1, "t", ["v"])));
  const positions = replicas.map((_, partition) => ({
    topic: "t",
    partition,
    offset: 0,
    maxBytes: 1_000,
  }));
  async function fetch(msMax: number, more: Partial<FetchRequest>) {
    const request = { positions, maxBytes: 1_000, minBytes: 1, maxWaitMs: 0, ...more };
    const fetched = await cluster.until(cluster.broker(2).records.fetch(request), msMax);
    if ("ok" in fetched) throw new Error(fetched.detail);
    fetched.release();
    return fetched.partitions.filter((one) => one.ok);
  }
  return { cluster, positions, fetch };
}

test("a wide fetch asks the leaders of idle partitions side by side, and tells their bounds", async () => {
  // Node 2 has not heard of the record's commit yet.
  const { cluster, positions, fetch } = await wideTopic(() => [1, 2, 3]);
  for (const consistency of ["leader", "linearizable"] as const)
    expect((await fetch(300, { consistency })).flatMap((one) => one.batches)).toHaveLength(1);
  cluster.node(2).diskMs.append = 3_000;
  must(await cluster.until(cluster.broker(1).records.deleteRecords("t", 0, 1)));
  positions[0].offset = 1;
  expect((await fetch(300, {}))[0].logStartOffset).toBe(1);
});

test("a wide fetch that is full takes one more trip, and waits once for what is offline", async () => {
  const { cluster, fetch } = await wideTopic((partition) => [partition % 2 === 0 ? 1 : 3]);
  await fetch(1_000, {});
  await fetch(60, { maxBytes: 10 });
  cluster.node(3).crash();
  for (const maxBytes of [10, 1_000]) expect(await fetch(11_000, { maxBytes })).toHaveLength(20);
});
