// Consumer groups through the broker of any node, in virtual time.

import { expect, spyOn, test } from "bun:test";

import { groupOverview, type GroupOverview } from "../../src/broker/group-overview.ts";
import { PartitionLogs } from "../../src/broker/partition-logs.ts";
import type { RequestOf } from "../../src/broker/groups.ts";
// Loaded now: the broker loads it at its first use, for which virtual time does not wait.
import "../../src/groups/machine.ts";
import { noUuid } from "../../src/schema/field.ts";
import { sleep } from "../../src/world.ts";
import { BrokerCluster } from "./broker-cluster.ts";
import { must } from "./harness.ts";

const all = [1, 2, 3];
const anywhere = { where: "anywhere" } as const;
const here = { where: "here" } as const;

const commit = (groupId: string, offset: number): RequestOf<"commitOffsets"> => ({
  kind: "commitOffsets",
  groupId,
  memberId: "",
  generation: -1,
  instanceId: null,
  knowsEpochs: true,
  topics: [
    {
      topic: "t",
      topicId: noUuid,
      partitions: [{ partition: 0, offset, leaderEpoch: -1, metadata: "" }],
    },
  ],
});
const fetch = (groupId: string): RequestOf<"fetchOffsets"> => ({
  kind: "fetchOffsets",
  groupId,
  memberId: null,
  memberEpoch: -1,
  topics: null,
});

async function clusterWithTopic(): Promise<BrokerCluster> {
  const cluster = await BrokerCluster.of(3);
  must(await cluster.until(cluster.broker(1).topics.create({ name: "t" })));
  return cluster;
}

test("any node takes a group's request; with `here` only its coordinator does, and all know who that is", async () => {
  const cluster = await clusterWithTopic();
  const groups = all.map((nodeId) => cluster.broker(nodeId).groups);
  for (const [i, one] of groups.entries()) {
    must(await cluster.until(one.ask(commit("billing", i + 1), anywhere)));
    for (const other of groups) {
      const { topics } = must(await cluster.until(other.ask(fetch("billing"), anywhere)));
      expect(topics[0].partitions[0].offset).toBe(i + 1);
    }
  }
  const told = await cluster.until(Promise.all(groups.map((one) => one.coordinatorOf("billing"))));
  const answers = await cluster.until(
    Promise.all(groups.map((one) => one.ask(commit("billing", 4), here))),
  );
  const coordinators = all.filter((_, i) => answers[i].ok);
  expect(told).toEqual(all.map(() => ({ ok: true, nodeId: coordinators[0] })));
  expect(coordinators).toHaveLength(1);
  const refused = answers.flatMap((one) => (one.ok ? [] : one.code));
  expect(refused).toEqual(["not_leader_or_follower", "not_leader_or_follower"]);
});

test("a group outlives the node that coordinated it", async () => {
  const cluster = await clusterWithTopic();
  const { groups } = cluster.broker(1);
  must(await cluster.until(groups.ask(commit("billing", 7), anywhere)));
  const coordinator = must(await cluster.until(groups.coordinatorOf("billing"))).nodeId;
  cluster.node(coordinator).crash();
  const other = cluster.broker(all.find((nodeId) => nodeId !== coordinator)!).groups;
  const { topics } = must(await cluster.until(other.ask(fetch("billing"), anywhere)));
  expect(topics[0].partitions[0].offset).toBe(7);
});

test("a coordinator that is cut off answers no change from its own states, though that would write nothing", async () => {
  const cluster = await clusterWithTopic();
  const { groups: first } = cluster.broker(1);
  must(await cluster.until(first.ask(commit("billing", 7), anywhere)));
  const { nodeId } = must(await cluster.until(first.coordinatorOf("billing")));
  cluster.network.isolate(nodeId);
  const { groups } = cluster.broker(nodeId);
  const topics = [{ topic: "t", topicId: noUuid, partitions: [1] }];
  const asked = [
    groups.ask(commit("billing", 7), here),
    groups.ask({ kind: "deleteOffsets", groupId: "billing", topics }, here),
  ] as const;
  expect(await cluster.until(Promise.all(asked))).toMatchObject([{ ok: false }, { ok: false }]);
});

test("a new coordinator that finds offsets of a deleted topic goes on once it has the metadata", async () => {
  const cluster = await clusterWithTopic();
  const { groups: first, topics } = cluster.broker(1);
  must(await cluster.until(first.ask(commit("billing", 7), anywhere)));
  must(await cluster.until(topics.delete("t")));
  must(await cluster.until(topics.create({ name: "t" })));
  const { nodeId } = must(await cluster.until(first.coordinatorOf("billing")));
  cluster.network.isolate(nodeId);
  const { groups } = cluster.broker((nodeId % 3) + 1);
  const ask = () => cluster.until(groups.ask(fetch("billing"), anywhere));
  let told = await ask();
  for (let tries = 0; !told.ok && tries < 50; tries += 1) {
    await cluster.until(sleep(cluster.world, 100));
    told = await ask();
  }
  expect(must(told).topics).toEqual([]);
}, 30_000);

test("nobody but the node writes to its own topic, deletes it or gives it partitions", async () => {
  const cluster = await clusterWithTopic();
  const { groups, topics } = cluster.broker(1);
  must(await cluster.until(groups.ask(commit("billing", 1), anywhere)));
  const name = "__consumer_offsets";
  const outcomes = [
    await cluster.until(cluster.append(1, name, ["forged"], { partition: 0 })),
    await cluster.until(topics.delete(name)),
    await cluster.until(topics.addPartitions(name, 60)),
  ];
  for (const outcome of outcomes)
    expect(outcome).toMatchObject({ ok: false, code: "invalid_topic_exception" });
});

test("lag in time grows while nothing is written, is the same at every node, and outlives the leader", async () => {
  const cluster = await clusterWithTopic();
  const { world } = cluster;
  must(await cluster.until(cluster.append(1, "t", ["done", "waits"])));
  must(await cluster.until(cluster.broker(1).groups.ask(commit("billing", 1), anywhere)));
  const writtenAt = world.now();
  const behind = async (nodeId: number) => {
    const overview = groupOverview({ broker: cluster.broker(nodeId), world }, "billing");
    const { lag, lagMs } = (await cluster.until(overview)) as GroupOverview;
    expect(lag).toBe(1);
    expect(Math.abs(lagMs! - (world.now() - writtenAt))).toBeLessThan(1_000);
  };
  await world.run(60_000);
  for (const nodeId of all) await behind(nodeId);
  const leader = cluster.broker(1).cluster.leaderOf("t", 0)!.nodeId;
  cluster.node(leader).crash();
  await world.run(10_000);
  for (const nodeId of all) if (nodeId !== leader) await behind(nodeId);
});

test("lag in time is not known while a partition's only node is away, and the answer does not wait for it", async () => {
  const cluster = await BrokerCluster.of(3);
  const { world } = cluster;
  const topic = { name: "t", partitions: 3, replicationFactor: 1 };
  must(await cluster.until(cluster.broker(1).topics.create(topic)));
  must(await cluster.until(cluster.append(1, "t", ["waits"], { partition: 0 })));
  must(await cluster.until(cluster.broker(1).groups.ask(commit("billing", 0), anywhere)));
  const leader = cluster.broker(1).cluster.leaderOf("t", 0)!.nodeId;
  cluster.node(leader).crash();
  await world.run(10_000);
  const other = cluster.broker(all.find((nodeId) => nodeId !== leader)!);
  const askedAt = world.now();
  const overview = await cluster.until(groupOverview({ broker: other, world }, "billing"));
  expect(overview).toMatchObject({ lagMs: null, partitions: [{ partition: 0, lagMs: null }] });
  expect(world.now() - askedAt).toBeLessThan(5_000);
});

test("lag in time is not 0 where a leader is known that does not tell its end", async () => {
  const cluster = await BrokerCluster.of(3);
  const { world } = cluster;
  const coordinator = must(await cluster.until(cluster.broker(1).groups.coordinatorOf("billing")));
  const [broker, away] = [cluster.broker(coordinator.nodeId), (coordinator.nodeId % 3) + 1];
  must(await cluster.until(broker.topics.create({ name: "t", replicas: [[away]] })));
  await world.run(2_000);
  must(await cluster.until(cluster.append(away, "t", ["waits"])));
  must(await cluster.until(broker.groups.ask(commit("billing", 0), anywhere)));
  using _ = spyOn(PartitionLogs.prototype, "reports").mockReturnValue(Promise.resolve(new Map()));
  const overview = await cluster.until(groupOverview({ broker, world }, "billing"));
  expect(broker.cluster.leaderOf("t", 0)).not.toBeNull();
  expect(overview).toMatchObject({ lag: 0, lagMs: null });
});

test("a node that still knows the former topic of a name is not told that nothing is committed", async () => {
  const cluster = await clusterWithTopic();
  const { groups, topics: admin } = cluster.broker(1);
  const former = admin.named("t")!.topicId;
  must(await cluster.until(admin.delete("t")));
  const present = must(await cluster.until(admin.create({ name: "t" }))).topicId;
  must(await cluster.until(groups.ask(commit("billing", 7), anywhere)));
  const coordinator = must(await cluster.until(groups.coordinatorOf("billing"))).nodeId;
  const other = cluster.broker(all.find((nodeId) => nodeId !== coordinator)!).groups;
  async function told(topicId: string, how: typeof here | typeof anywhere) {
    const topics = [{ topic: "t", topicId, partitions: [0] }];
    const answer = await cluster.until(other.ask({ ...fetch("billing"), topics }, how));
    return answer.ok ? answer.topics[0].partitions[0].offset : answer.code;
  }
  expect(await told(former, here)).toBe("coordinator_load_in_progress");
  expect([await told(present, here), await told(noUuid, here)]).toEqual([7, 7]);
  // A member's token means the former topic, however long one waits.
  expect(await told(former, anywhere)).toBe(-1);
});
