// Mutants of what keeps the controller's only voter and its learners together where its disk is damaged.

import type { Mutant } from "./mutant-list.ts";

const test = "test/broker/damaged-metadata.test.ts";

export const metadataMutants: readonly (Mutant & { readonly test: string })[] = [
  {
    id: "a newcomer that never came keeps a damaged voter from starting",
    file: "src/cluster/damaged-metadata.ts",
    find: "if (!alone) return",
    replace: "if (alone) return",
    test,
  },
  {
    id: "a learner gets nothing in place of a lost command",
    file: "src/consensus/durable-log.ts",
    find: "if (machine.cutLog !== undefined) {",
    replace: "if (machine.cutLog !== undefined && lo < 0) {",
    test,
  },
  {
    id: "a replay passes over a command that a learner has",
    file: "src/consensus/lost-commands.ts",
    find: "holders.length === 0",
    replace: "holders.length >= 0",
    test,
  },
  {
    id: "a replay waits for a command that no learner has",
    file: "src/consensus/lost-commands.ts",
    find: "?? Infinity) > index",
    replace: "?? Infinity) > 0",
    test,
  },
  {
    id: "a replay takes no command from a learner that lacks a later damaged one",
    file: "src/consensus/lost-commands.ts",
    find: "if (entries.length > 0) return entries;",
    replace: "if (entries.length < 0) return entries;",
    test,
  },
  {
    id: "a learner keeps its metadata after an accepted loss",
    file: "src/cluster/recovery-order.ts",
    find: "return await replaceOthersMetadata(controller, used);",
    replace: "return;",
    test,
  },
];
