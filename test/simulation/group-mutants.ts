// Mutants of committed offsets that take one exact course of events.

import type { Mutant } from "./mutant-list.ts";

export const groupMutants: readonly Mutant[] = [
  {
    id: "a deposed coordinator answers a commit that it has stored already",
    file: "src/groups/machine.ts",
    find: "if (changes.has(request.kind)) turn.confirm();",
    replace: "",
    test: "test/broker/groups.test.ts",
  },
  {
    id: "a coordinator that lags behind the metadata drops a poll's commit",
    file: "src/groups/machine.ts",
    find: "turn.memory.unheard = findUnheard(turn);",
    replace: "",
    test: "test/groups/poll.test.ts",
  },
];
