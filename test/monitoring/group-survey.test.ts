// The lag of groups beside a broken link, or an offline partition. In virtual time.

import { expect, test } from "bun:test";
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
