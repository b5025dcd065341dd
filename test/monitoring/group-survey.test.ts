// The lag of groups beside a broken link, or an offline partition. In virtual time.

import { expect, test } from "bun:test";
import type { Broker } from "../../src/broker/broker.ts";
import { offsetsTopic, partitionOfKey } from "../../src/broker/coordinators.ts";
import { groupOverview } from "../../src/broker/group-overview.ts";
import { verbs } from "../../src/broker/partition-verbs.ts";
import "../../src/groups/machine.ts";
import { groupSamples, GroupSurvey } from "../../src/monitoring/group-survey.ts";
import { kafkaSamples } from "../../src/monitoring/kafka-names.ts";
import { surveyForKafka } from "../../src/monitoring/kafka-survey.ts";
import { BrokerCluster } from "../broker/broker-cluster.ts";
import { must } from "../broker/harness.ts";

test("a node tells the lag of its own groups while it does not hear another coordinator", async () => {
  const cluster = await BrokerCluster.of(3);
  const { world } = cluster;
  const { nodeId } = must(await cluster.until(cluster.broker(1).groups.coordinatorOf("g")));
  const broker = cluster.broker(nodeId);
  const wish = { name: "t", replicas: [[nodeId]] };
  const { topicId } = must(await cluster.until(broker.topics.create(wish)));
  const who = { groupId: "g", memberId: "", generation: -1, instanceId: null, knowsEpochs: true };
  const partitions = [{ partition: 0, offset: 0, leaderEpoch: -1, metadata: "" }];
  const topics = [{ topic: "t", topicId, partitions }];
  const commit = { kind: "commitOffsets", ...who, topics } as const;
  must(await cluster.until(broker.groups.ask(commit, { where: "here" })));
  const survey = new GroupSurvey({ broker, world });
  expect(await cluster.until(survey.read())).toMatchObject({ groups: [{ lag: 0 }] });

  cluster.network.cut(nodeId, (nodeId % 3) + 1);
  must(await cluster.until(cluster.append(nodeId, "t", ["a"])));
  await world.run(4_000);
  expect(await cluster.until(survey.read())).toMatchObject({ groups: [{ lag: 1 }] });
}, 30_000);

test("a lag that is not known has no sample, where 0 would say that the group keeps up", async () => {
  const cluster = await BrokerCluster.of(3);
  const { world } = cluster;
  const { nodeId } = must(await cluster.until(cluster.broker(1).groups.coordinatorOf("g")));
  const { broker } = cluster.node(nodeId);
  const holder = (nodeId % 3) + 1;
  const wish = { name: "t", replicas: [[holder]] };
  const { topicId } = must(await cluster.until(broker.topics.create(wish)));
  const who = { groupId: "g", memberId: "", generation: -1, instanceId: null, knowsEpochs: true };
  const partitions = [{ partition: 0, offset: 0, leaderEpoch: -1, metadata: "" }];
  const topics = [{ topic: "t", topicId, partitions }];
  const commit = { kind: "commitOffsets", ...who, topics } as const;
  must(await cluster.until(broker.groups.ask(commit, { where: "here" })));
  const lags = async () => {
    const surveyed = await cluster.until(new GroupSurvey({ broker, world }).read());
    expect(surveyed.groups).toHaveLength(1);
    const forKafka = await cluster.until(surveyForKafka(broker, surveyed.groups));
    return [...groupSamples(broker, surveyed), ...kafkaSamples(forKafka, "c")]
      .filter(({ name }) => name.includes("_lag"))
      .map(({ value }) => value);
  };
  expect(await lags()).toEqual(Array.from({ length: 9 }, () => 0));

  must(await cluster.until(cluster.append(holder, "t", ["a"])));
  cluster.node(holder).crash();
  await world.run(5_000);
  expect(await lags()).toEqual([]);
}, 30_000);

/** Commits offset 0 in the first partition of each topic. */
function commitStart({ groups, topics: known }: Broker, groupId: string, names: readonly string[]) {
  const who = { groupId, memberId: "", generation: -1, instanceId: null, knowsEpochs: true };
  const partitions = [{ partition: 0, offset: 0, leaderEpoch: -1, metadata: "" }];
  const topics = names.map((topic) => ({
    topic,
    topicId: known.named(topic)!.topicId,
    partitions,
  }));
  return groups.ask({ kind: "commitOffsets", ...who, topics }, { where: "anywhere" });
}

test("a coordinator that cannot commit does not freeze the lags of its node's other groups", async () => {
  const cluster = await BrokerCluster.of(4);
  const { world } = cluster;
  const { broker } = cluster.node(1);
  for (const name of ["t", "u"])
    must(await cluster.until(broker.topics.create({ name, replicas: [[1]] })));
  // They lie in different partitions.
  const groups = { stuck: 3, sound: 4 };
  for (const [groupId, follower] of Object.entries(groups)) {
    must(await cluster.until(commitStart(broker, groupId, ["t"])));
    const offsets = broker.internals.topics.byName(offsetsTopic)!;
    const partition = partitionOfKey(offsets, groupId);
    const move = { topic: offsetsTopic, partition, nodes: [1, 2, follower] };
    must((await cluster.until(broker.cluster.reassign([move])))[0]);
    await cluster.eventually("the move", () => broker.controller.state.unsettled === 0);
    must(await cluster.until(offsets.log(partition)!.atLeader(verbs.transfer, { toNode: 1 })));
  }
  const survey = new GroupSurvey({ broker, world });
  const lags = async () => {
    await world.run(3_000);
    return (await cluster.until(survey.read())).groups.map(({ groupId, lag }) => [groupId, lag]);
  };
  expect(await lags()).toEqual([
    ["sound", 0],
    ["stuck", 0],
  ]);
  expect(survey.isPartial).toBe(false);

  for (const nodeId of [2, groups.stuck]) cluster.node(nodeId).diskMs.append = 3_600_000;
  void commitStart(broker, "stuck", ["u"]);
  // At first it does not answer; after half a minute it refuses.
  for (const [at, waitMs] of [0, 20_000].entries()) {
    await world.run(waitMs);
    must(await cluster.until(cluster.append(1, "t", ["a"])));
    await lags();
    expect(await lags()).toEqual([["sound", at + 1]]);
    expect(survey.isPartial).toBe(true);
  }
}, 60_000);

test("offline topics do not make a survey late, nor hide the age of what waits in others", async () => {
  const cluster = await BrokerCluster.of(3);
  const { world } = cluster;
  const { nodeId } = must(await cluster.until(cluster.broker(1).groups.coordinatorOf("g")));
  const { broker } = cluster.node(nodeId);
  const holder = (nodeId % 3) + 1;
  const names = ["a", "b", "c", "d", "e", "z"];
  for (const name of names) {
    const replicas = [name === "z" ? [nodeId] : [nodeId, holder]];
    must(await cluster.until(broker.topics.create({ name, replicas })));
  }
  must(await cluster.until(commitStart(broker, "g", names)));
  must(await cluster.until(cluster.append(nodeId, "z", ["a"])));
  cluster.node(holder).crash();
  await world.run(20_000);
  const overview = must(await cluster.until(groupOverview({ broker, world }, "g")));
  expect(overview.lagMs).toBeGreaterThanOrEqual(20_000);
  const { groups } = await cluster.until(new GroupSurvey({ broker, world }).read());
  expect(groups).toMatchObject([{ lag: 1 }]);
}, 60_000);

test("a survey is partial while groups have no coordinator, though every node answers", async () => {
  const cluster = await BrokerCluster.of(3);
  const { world } = cluster;
  const { broker } = cluster.node(1);
  for (const name of ["t", "u"]) must(await cluster.until(broker.topics.create({ name })));
  must(await cluster.until(commitStart(broker, "g", ["t"])));
  const { nodeId } = must(await cluster.until(broker.groups.coordinatorOf("g")));
  // It has no replica.
  await cluster.join();
  const surveys = async () => {
    await world.run(20_000);
    const all = cluster.nodes.map((node) => new GroupSurvey({ broker: node.broker, world }));
    await cluster.until(Promise.all(all.map((survey) => survey.read())));
    await world.run(10_000);
    return all.map(({ isPartial }) => isPartial);
  };
  expect(await surveys()).not.toContain(true);

  for (const failing of [nodeId, (nodeId % 3) + 1])
    cluster.node(failing).store.disk.failNext("append", "storage_failed");
  void commitStart(broker, "g", ["u"]);
  expect(await surveys()).toContain(true);
}, 60_000);
