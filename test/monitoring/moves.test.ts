import { expect, test } from "bun:test";

import { surveyForKafka } from "../../src/monitoring/kafka-survey.ts";
import { healthSamples } from "../../src/monitoring/node-samples.ts";
import { formed } from "../simulation/controller/formed.ts";
import { Site } from "../simulation/controller/site.ts";

test.each([
  { from: [3], to: [2], dead: [3], leader: null, inSync: 0 },
  { from: [3], to: [3, 2, 1], dead: [3], leader: null, inSync: 0 },
  { from: [3, 4, 5], to: [1, 2, 3], dead: [4, 5], leader: null, inSync: 1 },
  { from: [2], to: [3], dead: [3], leader: 2, inSync: 1 },
])("a partition that moves is judged by those that vote: %j", ({ from, to, dead, ...told }) => {
  using site = new Site(1);
  const { node, write } = formed(site, Math.max(...dead), [...from]);
  site.await(write(from[0]));
  for (const nodeId of dead) node(nodeId).kill();
  const { controller } = node(1).broker!;
  const { topicId } = controller.state.topic("t")!;
  const changes = [{ partition: 0, nodes: to, expected: from }];
  site.await(controller.submit({ kind: "assignReplicas", topicId, changes }));
  site.run(6_000);
  expect(controller.state.unsettled).toBe(1);

  const value = Number(told.leader === null);
  for (const samples of site.brokers.map(healthSamples))
    expect(samples).toContainEqual({ name: "rivulet_partitions_offline", labels: {}, value });
  const partitions = site.brokers.flatMap((one) => site.await(surveyForKafka(one, []))!.partition);
  expect(partitions.map(({ leader, inSync }) => ({ leader, inSync }))).toEqual([told]);
});
