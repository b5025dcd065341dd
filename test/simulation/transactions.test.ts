// Transactions on simulated brokers, a few seeds in every test run; transactions/simulation.ts runs more.

import { expect, test } from "bun:test";

import { simulateTransactions } from "./transactions/simulation.ts";

test.each([3, 1, 35, 134])(
  "committed readers see all of a transaction or nothing and get on, whoever dies: seed %d",
  async (seed) => {
    expect((await simulateTransactions(seed)).committed).toBeGreaterThan(10);
  },
  300_000,
);

test("they do so while disks fail to read", async () => {
  expect((await simulateTransactions(27, { readErrors: true })).committed).toBeGreaterThan(10);
}, 300_000);
