// A few seeds of sole-voter/simulation.ts; sole-voter-run.ts runs more.

import { test } from "bun:test";

import { simulateSoleVoter } from "./sole-voter/simulation.ts";

test.each([3, 4, 8, 12, 15])(
  "a sole voter hands on all that it has not lost, seed %d",
  (seed) => simulateSoleVoter(seed),
  60_000,
);
