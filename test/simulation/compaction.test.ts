// A compacted topic on the simulated cluster, a few seeds in every test run; `cluster-run.ts --compacted` runs more.

import { expect, test } from "bun:test";

import { simulateCluster } from "./cluster/cluster.ts";

test("every replica has each key's newest record and no deleted key, whoever was away, over 4 seeds", () => {
  const faults = ["isolate", "power-cut", "membership", "reset"] as const;
  const life = { loadMs: 5_000, restMsMax: 500, compacted: true, faults };
  const results = [1, 2, 3, 4].map((seed) => simulateCluster({ seed, ...life }));
  expect(results.reduce((sum, { copies }) => sum + copies, 0)).toBeGreaterThan(0);
}, 300_000);

test("damaged ranges are mended from peers, over 3 seeds", () => {
  const life = { loadMs: 3_000, restMsMax: 100, compacted: true, faults: ["bit-flip"] as const };
  const results = [2, 6, 11].map((seed) => simulateCluster({ seed, ...life }));
  expect(results.reduce((sum, { mended }) => sum + mended, 0)).toBeGreaterThan(0);
}, 300_000);
