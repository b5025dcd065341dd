// Mutants of what a node makes of writes that its disk has lost (mutant-list.ts says what a mutant is).

import type { Mutant } from "./mutant-list.ts";

const test = "test/simulation/lost-writes.test.ts";

export const lostWriteMutants: readonly Mutant[] = [
  {
    id: "only its first flush names a new log",
    file: "src/journal/flush.ts",
    find: "log.isInCheckpoint || ",
    replace: "log.declared || ",
    test,
  },
  {
    id: "a lost tail is never given up",
    file: "src/consensus/lost-tail.ts",
    find: "await journal.giveUpTail(state.replica);",
    replace: "return;",
    test,
  },
  {
    id: "the offsets of a lost tail are given out again",
    file: "src/journal/recovery.ts",
    find: "firstOffset + offsetsSkipped",
    replace: "firstOffset",
    test,
  },
  {
    id: "a tail is given up that a silent learner has",
    file: "src/consensus/lost-tail.ts",
    find: "!(await fetchTail(context, state))",
    replace: "(await fetchTail(context, state)) === null",
    test: "test/broker/sole-voter-damage.test.ts",
  },
  {
    id: "a missing tail is not named before its log is opened",
    file: "src/consensus/replica-faults.ts",
    find: "endsBeforeCommit(state) ?",
    replace: "false ?",
    test,
  },
  {
    id: "a single node that has lost its cluster's id draws another",
    file: "src/node/node.ts",
    find: "isDamaged ? named : {}",
    replace: "{}",
    test,
  },
];
