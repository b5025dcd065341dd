// Mutants of what a whole node does about its clock, its disk and its cluster: each is killed by a test of its own, or
// by seeds of whole nodes.

import type { Mutant } from "./mutant-list.ts";

export const nodeMutants: readonly Mutant[] = [
  {
    id: "a leader stamps entries by a clock that is off",
    file: "src/consensus/durable-log.ts",
    find: "Math.max(this.#parts.context.clock.now(), ",
    replace: "Math.max(this.#parts.context.world.now(), ",
    test: "test/broker/wrong-clock.test.ts",
  },
  {
    id: "a replica that a recovery left behind votes on",
    file: "src/cluster/recovery-order.ts",
    find: "if (!chosen.has(logId) && othersStay !== true) await standAside(node.journal, replica);",
    replace: "if (!chosen.has(logId)) void [standAside, replica];",
    test: "test/broker/recovery.test.ts",
  },
  {
    id: "a member whose journal is gone goes on with its old replicas",
    file: "src/node/node.ts",
    find: "if (peers !== null) await refuseEmpty(journal, identity);",
    replace: "if (peers === null) await refuseEmpty(journal, identity);",
    test: "test/node/lost-files.test.ts",
  },
  {
    id: "a sole voter of the metadata leads a member that it has not compared with",
    file: "src/node/peer-side.ts",
    find: "this.#withheld.add(nodeId);",
    replace: "",
    test: "test/simulation/controller.test.ts",
  },
  {
    id: "a restored voter is taken to know the newest voters",
    file: "src/cluster/lost-majority.ts",
    find: "if (!isFurther(best, copy)) return true;",
    replace: "return true;",
    test: "test/simulation/controller.test.ts",
  },
  {
    id: "the retry of a record that a recovery lost is a duplicate",
    file: "src/partition/partition-state.ts",
    find: "this.#forgetFrom(entry.baseOffset)",
    replace: "void entry",
    test: "test/broker/recovery.test.ts",
  },
  {
    id: "a failed transfer leaves an idle log joint",
    file: "raft/raw-node.ts",
    find: "this.campaign();\n    leaveJointIfDue(this.core);",
    replace: "this.campaign();",
    test: "test/raft/raw-node.test.ts",
  },
  {
    id: "a sole voter that only committed its tail is never moved",
    file: "src/cluster/reconciler.ts",
    find: "const known = leaderId",
    replace: "const known = host.replica(logId)?.role.leader === true || leaderId",
    test: "test/broker/recovery.test.ts",
  },
  {
    id: "the other copies of a recovered partition keep their voters",
    file: "src/cluster/recovery.ts",
    find: "await this.#replaceOthers(plan);",
    replace: "void plan;",
    test: "test/broker/recovery.test.ts",
  },
  {
    id: "a refused folder serves at the next start",
    file: "src/node/peer-side.ts",
    find: "if (refusal !== null) {",
    replace: "if (refusal === undefined) {",
    test: "test/simulation/controller.test.ts",
  },
  {
    id: "a preferred replica asks no other for the leader",
    file: "src/broker/leader-finder.ts",
    find: "this.#nodeId, ...nodes]",
    replace: "this.#nodeId, ...(here === null ? nodes : [])]",
    test: "test/simulation/controller.test.ts",
  },
  {
    id: "a restored voter ignores a member that it does not know",
    file: "src/node/peer-side.ts",
    find: "this.#host?.recollection?.onUnknown(from);",
    replace: "void from;",
    test: "test/simulation/controller.test.ts",
  },
  {
    id: "a survivor gets no notice of its order",
    file: "src/cluster/recovery.ts",
    find: "await this.#giveNotice(orders);",
    replace: "void orders;",
    test: "test/simulation/controller.test.ts",
  },
  {
    id: "a voter waits for a removed node",
    file: "src/node/peer-side.ts",
    find: "this.#host?.recollection?.onRemoved(nodeId);",
    replace: "void nodeId;",
    test: "test/simulation/controller.test.ts",
  },
];
