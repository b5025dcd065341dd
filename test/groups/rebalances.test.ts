// Plays of groups (play.ts), a few in every test run. PLAYS=5000 runs so many.

import { test } from "bun:test";

import { Play } from "./play.ts";

const first = Array.from({ length: Number(process.env["PLAYS"] ?? 20) }, (_, n) => n + 1);
/** Each finds a mutant (test/simulation/group-mutants.ts) that the first do not. Who changes the draws looks for them anew. */
const rare = [37, 56, 78, 117, 246, 373, 561, 1_324];

test.each([...first, ...rare])(
  "a partition has one owner, rebalances end, and members live on: seed %d",
  (seed) => {
    const play = new Play(seed);
    try {
      play.run();
    } catch (thrown) {
      console.error(play.story.map((line) => JSON.stringify(line)).join("\n"));
      throw thrown;
    }
  },
  60_000,
);
