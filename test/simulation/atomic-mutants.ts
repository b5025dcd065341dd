// Mutants of the atomic commit: each names the test that must fail with it.

import type { Mutant } from "./mutant-list.ts";

export const atomicMutants: readonly Mutant[] = [
  {
    id: "atomic: a repeat does not find the receipts",
    file: "src/transactions/transitions.ts",
    find: 'before.receipts !== ""',
    replace: 'before.receipts === "?"',
    test: "test/atomic/crashes.test.ts",
  },
  {
    id: "atomic: a repeat leaves what was begun open",
    file: "src/transactions/transitions.ts",
    find: 'if (before?.status === "Ongoing")',
    replace: "if (false)",
    test: "test/atomic/crashes.test.ts",
  },
  {
    id: "atomic: an old epoch passes a fence",
    file: "src/transactions/transitions.ts",
    find: "before?.fenceEpoch !== fenceEpoch",
    replace: "before === undefined",
    test: "test/atomic/cluster.test.ts",
  },
  {
    id: "atomic: a lost answer counts as an abort",
    file: "src/broker/atomic/attempt.ts",
    find: 'answer.sideEffects === "unknown" ? lost : interrupted',
    replace: "interrupted",
    test: "test/atomic/cluster.test.ts",
  },
  {
    id: "atomic: conditions are checked before the writes only",
    file: "src/broker/atomic/attempt.ts",
    find: "(await this.#check(unwritten))",
    replace: "null",
    test: "test/atomic/door.test.ts",
  },
  {
    id: "atomic: two keys have one producer at once",
    file: "src/transactions/machine.ts",
    find: "  internal.idle.pop();\n",
    replace: "",
    test: "test/atomic/coordinator.test.ts",
  },
  {
    id: "atomic: a heartbeat commits progress without its output",
    file: "edge/client/group-consumer.ts",
    find: "hasOutput ? [] : ",
    replace: "",
    test: "test/atomic/client.test.ts",
  },
];
