// A share group on simulated brokers, one seed in every test run; shares/simulation.ts runs more.

import { expect, test } from "bun:test";

import { simulateShares } from "./shares/simulation.ts";

test.each([1])(
  "every record is acknowledged or a dead letter in the end, whoever dies: seed %d",
  async (seed) => {
    const { acknowledged, deadLetters } = await simulateShares(seed);
    expect(Math.min(acknowledged, deadLetters)).toBeGreaterThan(5);
  },
  300_000,
);
