// Mutants of what keeps the last whole copy of something from being given up.

import type { Mutant } from "./mutant-list.ts";

const metadata = "test/simulation/recovered-metadata.test.ts";
const damage = "test/broker/replaced-damage.test.ts";
const address = "test/simulation/reused-address.test.ts";

export const lastCopyMutants: readonly Mutant[] = [
  {
    id: "last copy: the metadata is not saved before a recovery",
    file: "src/cluster/scrub.ts",
    find: "await saveState(replica);",
    replace: "",
    test: metadata,
  },
  {
    id: "last copy: the metadata's saved state is not read",
    file: "src/cluster/scrub.ts",
    find: "if (log !== null) await",
    replace: "if (false) await",
    test: metadata,
  },
  {
    id: "last copy: a partition shrinks unread",
    file: "src/cluster/leader-scrub.ts",
    find: "if (!hasSuccessor(voter, view)) return true;",
    replace: "if (!hasSuccessor(voter, view)) return false;",
    test: damage,
  },
  {
    id: "last copy: one failed read gives a damaged voter up",
    file: "src/cluster/leader-scrub.ts",
    find: " && attempt.failing.ms > failingMsMax",
    replace: "",
    test: damage,
  },
  {
    id: "last copy: a partition shrinks onto an old saved state",
    file: "src/cluster/leader-scrub.ts",
    find: "saveState(replica)",
    replace: "Promise.resolve()",
    test: damage,
  },
  {
    id: "last copy: an empty folder takes the place of its holder",
    file: "src/cluster/member-service.ts",
    find: "if (unasked !== null) return unasked;",
    replace: "",
    test: address,
  },
  {
    id: "last copy: --replace alone gives it up",
    file: "src/cluster/member-service.ts",
    find: "acceptsLoss === true",
    replace: "true",
    test: address,
  },
];
