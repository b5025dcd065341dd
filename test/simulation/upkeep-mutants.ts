// Mutants of a cluster's upkeep (mutant-list.ts says what a mutant is).

import type { Mutant } from "./mutant-list.ts";

const pure = "test/cluster/upkeep.test.ts";
const whole = "test/simulation/upkeep.test.ts";

export const upkeepMutants: readonly Mutant[] = [
  {
    id: "upkeep: a silent region is replaced like a node",
    file: "src/cluster/absences.ts",
    find: 'isAlone ? "node" : "region"',
    replace: '"node"',
    test: pure,
  },
  {
    id: "upkeep: a node that is back stays absent",
    file: "src/cluster/absences.ts",
    find: "nobody: heardMs",
    replace: "nobody: Infinity",
    test: whole,
  },
  {
    id: "upkeep: a partition without a majority is moved",
    file: "src/cluster/placement.ts",
    find: "isAnyLost && !loses && !hasMajority(voters, this.#silent)",
    replace: "false",
    test: pure,
  },
  {
    id: "upkeep: a move waits for an absent node",
    file: "src/cluster/placement.ts",
    find: "!isAnyLost && ",
    replace: "",
    test: pure,
  },
  {
    id: "upkeep: a restart ends a drain",
    file: "src/cluster/node-registry.ts",
    find: 'before?.maintenance ?? "none"',
    replace: '"none"',
    test: pure,
  },
  {
    id: "upkeep: the balance breaks the rules",
    file: "src/cluster/balance.ts",
    find: "Layout.of(this.#state, configs).fault(after) === null",
    replace: "true",
    test: pure,
  },
  {
    id: "upkeep: a hot partition is passed round",
    file: "src/cluster/balance.ts",
    find: "to.load + load > (1 - gainMin) * from.load",
    replace: "false",
    test: pure,
  },
  {
    id: "upkeep: a drained node gets its leaderships back",
    file: "src/cluster/leaderships.ts",
    find: "isInMaintenance(controller.state, first.nodeId)",
    replace: "false",
    test: whole,
  },
  {
    id: "upkeep: a replacement votes as its predecessor",
    file: "src/cluster/member-service.ts",
    find: "replacements(controller.state, nodeId);",
    replace: "[];",
    test: whole,
  },
  {
    id: "upkeep: a replacement votes for a replica that is leaving",
    file: "src/cluster/member-service.ts",
    find: "lost: true",
    replace: "lost: false",
    test: whole,
  },
  {
    id: "upkeep: a node is renewed by old metadata",
    file: "src/cluster/member-service.ts",
    find: "await refreshMetadata(controller)",
    replace: "true",
    test: whole,
  },
  {
    id: "upkeep: replicas are moved by old metadata",
    file: "src/cluster/reconciler.ts",
    find: "!this.#isInformed(replica)",
    replace: "false",
    test: whole,
  },
  {
    id: "upkeep: the source of a sole replica is forgotten",
    file: "src/cluster/placement.ts",
    find: "factor !== 1 ||",
    replace: "true ||",
    test: whole,
  },
  {
    id: "upkeep: a sole replica that is planned again counts as copied",
    file: "src/cluster/topic-state.ts",
    find: "wasSole ? [...sole, ...before] : sole",
    replace: "wasSole ? sole : sole",
    test: whole,
  },
  {
    id: "upkeep: an append passes one that the former leader is about to refuse",
    file: "src/broker/ordered-appends.ts",
    find: "if (this.#flight.count > 0) await this.#drain();",
    replace: "",
    test: "test/broker/ordered-appends.test.ts",
  },
  {
    id: "upkeep: a session is read at a replica that a move has just created",
    file: "src/broker/partition-log.ts",
    find: "Math.max(this.#shownEnd, offset)",
    replace: "0",
    test: whole,
  },
  {
    id: "upkeep: a drained node and a leaving one pass the leadership back and forth",
    file: "src/cluster/leaderships.ts",
    find: "move?.removing ?? []",
    replace: "[]",
    test: whole,
  },
  {
    id: "upkeep: a pause is not heeded",
    file: "src/cluster/rebalancer.ts",
    find: "rebalancePaused || ",
    replace: "",
    test: whole,
  },
  {
    id: "upkeep: a new address needs a quorum",
    file: "src/cluster/peer-list.ts",
    find: "isNews && ",
    replace: "false && ",
    test: whole,
  },
  {
    id: "upkeep: copies are not throttled",
    file: "src/consensus/catch-up.ts",
    find: "lo <= history.lastIndex",
    replace: "false",
    test: whole,
  },
];
