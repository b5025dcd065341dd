// Mutants of placement (mutant-list.ts says what a mutant is).

import type { Mutant } from "./mutant-list.ts";

export const placementMutants: readonly Mutant[] = [
  {
    id: "placement: two replicas share a machine",
    file: "src/cluster/layout.ts",
    find: "machineOf(node) !== machineOf(next)",
    replace: "node !== next",
    test: "test/cluster/layout.test.ts",
  },
  {
    id: "placement: only binds nothing",
    file: "src/cluster/placement-rules.ts",
    find: "only === null ||",
    replace: "true ||",
    test: "test/cluster/placement-storm.test.ts",
  },
  {
    id: "placement: a region may have most voters",
    file: "src/cluster/layout.ts",
    find: "Math.max(1, minority)",
    replace: "9",
    test: "test/cluster/placement-storm.test.ts",
  },
  {
    id: "placement: a reader is taken for gone",
    file: "src/cluster/initial-members.ts",
    find: "!includes(withLeaving(topic, partition), replica)",
    replace:
      "!includes([...topic.assignments[partition], ...(topic.moves.get(partition)?.removing ?? [])], replica)",
    test: "test/broker/placement.test.ts",
  },
  {
    id: "placement: a partition moves to silent voters",
    file: "src/cluster/placement.ts",
    find: "hasMajority(idsOf(chosen), this.#silent)",
    replace: "true",
    test: "test/cluster/layout.test.ts",
  },
  {
    id: "placement: a silent region loses its last vote in the controller",
    file: "src/cluster/voters.ts",
    find: "[withoutDown, downWhereNeeded]",
    replace: "[withoutDown]",
    test: "test/cluster/layout.test.ts",
  },
  {
    id: "placement: a new partition leaves a silent region out",
    file: "src/cluster/placement.ts",
    find: "[choose(nobody)]",
    replace: "[heard]",
    test: "test/cluster/layout.test.ts",
  },
  {
    id: "placement: a lost voter of the controller cannot leave",
    file: "src/cluster/voters.ts",
    find: " && allStay",
    replace: "",
    test: "test/broker/placement.test.ts",
  },
  {
    id: "a recovery does not note which nodes it gave up",
    file: "src/cluster/recovery-order.ts",
    find: "survivors?.includes(nodeId) === false",
    replace: "survivors?.length === 0",
    test: "test/simulation/topics-after-recovery.test.ts",
  },
  {
    id: "a topic that is made before a recovery has ended counts on the lost nodes",
    file: "src/broker/topic-admin.ts",
    find: "quarantined || isRecovering()",
    replace: "quarantined",
    test: "test/simulation/topics-after-recovery.test.ts",
  },
];
