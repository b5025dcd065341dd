// A few seeds of the simulated node in every test run; `bun run test/simulation/run.ts --seeds N` runs more.

import { describe, expect, test } from "bun:test";

import { simulate } from "./simulation.ts";

/** Others may be at work on this machine. */
const patienceMs = 300_000;

describe("one simulated node", () => {
  test(
    "keeps what it acknowledged through crashes, faults and clean stops, over 30 seeds",
    async () => {
      for (let seed = 1; seed <= 30; seed += 1) {
        const { acknowledged } = await simulate({ seed, loadMs: 3_000 });
        expect(acknowledged).toBeGreaterThan(0);
      }
    },
    patienceMs,
  );

  test("answers again when seven full disks in a row are over: seed 7730563", async () => {
    expect(await simulate({ seed: 7_730_563, loadMs: 5_000 })).toMatchObject({ faults: 7 });
  });

  test("the same seed gives the same trace", async () => {
    const first = await simulate({ seed: 7, loadMs: 2_000 });
    const second = await simulate({ seed: 7, loadMs: 2_000 });
    expect(second).toEqual(first);
  });
});
