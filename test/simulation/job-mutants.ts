// Mutants of jobs and connectors: each names the test that must fail with it.

import type { Mutant } from "./mutant-list.ts";

const test = "test/jobs/simulation.test.ts";

export const jobMutants: readonly Mutant[] = [
  {
    id: "jobs: uses a fence that it raised after its task had moved",
    file: "src/jobs/fence.ts",
    find: "if (await task.owns()) return fence;",
    replace: "return fence;",
    test,
  },
  {
    id: "jobs: never evens the nodes out",
    file: "src/jobs/placement.ts",
    find: "let mayImprove = true;",
    replace: "let mayImprove = false;",
    test,
  },
];
