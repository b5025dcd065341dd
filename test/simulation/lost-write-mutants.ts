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
    find: "if (!hasLostVote(state)) return;",
    replace: "return;",
    test,
  },
  {
    id: "the offsets of a lost tail are given out again",
    file: "src/journal/recovery.ts",
    find: "firstOffset + offsetsBehindLoss(end)",
    replace: "firstOffset",
    test,
  },
  {
    id: "a lost tail is noticed only by the note of its commit",
    file: "src/journal/recovery.ts",
    find: "      this.#doubtEnds();\n    });",
    replace: "    });",
    test,
  },
  {
    id: "zeros that begin in an answered write pass for one that was cut off",
    file: "src/journal/wal-scan.ts",
    find: "second.every((byte) => byte === 0)",
    replace: "false",
    test: "test/journal/recovery-table.test.ts",
  },
  {
    id: "a checkpoint forgets that a log may have gone further",
    file: "src/journal/checkpoint.ts",
    find: "last[4] ?? 0",
    replace: "0",
    test: "test/journal/recovery-table.test.ts",
  },
  {
    id: "a second loss jumps to where the first one did",
    file: "src/journal/journal.ts",
    find: "Math.max(lossesAtEnd, 1)",
    replace: "1",
    test,
  },
  {
    id: "a partition that has lost every write begins at 0 again",
    file: "src/broker/create-broker.ts",
    find: "options.mayLackLogs === true",
    replace: "false",
    test,
  },
  {
    id: "a mirror's offsets jump behind lost writes",
    file: "src/consensus/lost-tail.ts",
    find: "wasUnsure && !isCopy",
    replace: "wasUnsure",
    test,
  },
  {
    id: "a mirror's offsets jump where the note of a commit is left",
    file: "src/consensus/lost-tail.ts",
    find: "isCopy && state.logStart.offset <= state.nextOffset",
    replace: "false",
    test,
  },
  {
    id: "a topic that is being handed over counts as a copy",
    file: "src/cluster/topic-owner.ts",
    find: "isCompared(topic.owner!)",
    replace: "true",
    test,
  },
  {
    id: "a transaction stays open over a jump",
    file: "src/consensus/lost-tail.ts",
    find: "? allInDoubt : null",
    replace: "? null : null",
    test: "test/broker/sole-voter-damage.test.ts",
  },
  {
    id: "the row of a lost tail is written in level 2",
    file: "src/consensus/lost-tail.ts",
    find: 'levels.writes("lost tail", 3)',
    replace: "true",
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
    find: "loss.mayLackCommands(journal) ? named : {}",
    replace: "{}",
    test,
  },
];
