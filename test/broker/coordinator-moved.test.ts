// A node only names a coordinator, so no refusal tells it that the one it remembers is gone.

import { expect, spyOn, test } from "bun:test";

// Loaded now: the broker loads it at its first use, for which virtual time does not wait.
import "../../src/groups/machine.ts";
import * as lateLoad from "../../src/late-load.ts";
import { BrokerCluster } from "./broker-cluster.ts";
import { must } from "./harness.ts";

test("nodes without a replica of a group's log name the successor of its coordinator", async () => {
  const cluster = await BrokerCluster.of(5);
  const named = async (): Promise<number[]> => {
    const nodeIds = new Set<number>();
    for (const { broker } of cluster.living)
      nodeIds.add(must(await cluster.until(broker.groups.coordinatorOf("g"))).nodeId);
    return [...nodeIds];
  };
  const [first] = await named();
  cluster.node(first).crash();
  await cluster.world.run(5_000);
  const later = await named();
  expect(later).not.toContain(first);
  expect(later).toHaveLength(1);
});

test("a node that loads a coordinator's code while its replica is moved away begins no log of its own", async () => {
  const cluster = await BrokerCluster.of(4);
  const [{ broker }, late] = cluster.nodes;
  const descriptors = Promise.withResolvers<void>();
  using _ = spyOn(lateLoad, "loadLate").mockImplementation((world, load) =>
    world === late["process"]!.world ? descriptors.promise.then(load) : load(),
  );
  // It lies in partition 0.
  const [topic, groupId] = ["__consumer_offsets", "d"];
  const { topicId } = must(await cluster.until(broker.topics.create({ name: "t" })));
  await cluster.until(broker.groups.coordinatorOf(groupId));
  const { state } = broker.controller;
  expect(state.topic(topic)!.assignments[0].map(({ nodeId }) => nodeId)).toContain(late.nodeId);
  const committing = late.broker.groups.ask(
    {
      kind: "commitOffsets",
      groupId,
      memberId: "",
      instanceId: null,
      generation: -1,
      knowsEpochs: true,
      topics: [
        {
          topic: "t",
          topicId,
          partitions: [{ partition: 0, offset: 7, leaderEpoch: -1, metadata: "" }],
        },
      ],
    },
    { where: "anywhere" },
  );
  await cluster.until(broker.cluster.reassign([{ topic, partition: 0, nodes: [4, 1, 3] }]));
  await cluster.eventually(
    "the move",
    () => late.broker.controller.state.topic(topic)!.moves.get(0)?.settled === true,
  );
  descriptors.resolve();
  must(await cluster.until(committing));
  const all = {
    kind: "fetchOffsets",
    groupId,
    memberId: null,
    memberEpoch: -1,
    topics: null,
  } as const;
  const told = must(await cluster.until(broker.groups.ask(all, { where: "anywhere" })));
  expect(told.topics).toMatchObject([{ partitions: [{ offset: 7 }] }]);
});
