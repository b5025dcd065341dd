// The lag of groups beside a broken link. In virtual time.

import { expect, test } from "bun:test";
import "../../src/groups/machine.ts";
import { GroupSurvey } from "../../src/monitoring/group-survey.ts";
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
