// The schema registry on simulated brokers, one seed in every test run; registry/simulation.ts runs more.

import { expect, test } from "bun:test";
import { simulateRegistry } from "./registry/simulation.ts";

test.each([6])(
  "no id means two schemas and nothing deleted comes back, whoever dies: seed %d",
  async (seed) => expect(await simulateRegistry(seed)).toBeGreaterThan(10),
  300_000,
);
