// A restored node that knows none of the members that run.

import { expect, test } from "bun:test";
import { simulateController } from "./controller/simulation.ts";
import { Site } from "./controller/site.ts";

test("a member that joined after the copy warns a node that cannot finish its start", () => {
  const told: string[] = [];
  const hasTold = (words: string): boolean => told.some((line) => line.includes(words));
  using site = new Site(1, (line) => told.push(line));
  const first = site.add();
  site.run(1_000);
  const second = site.add();
  // It has its identity then, and no metadata.
  while (!hasTold("m2 logs: Joined")) site.run(1);
  second.backUp();
  const copy = second.copies.at(-1)!;
  site.add();
  site.run(3_000);
  first.kill();
  second.replaceFolder(copy);
  second.start();
  site.run(3_000);
  expect(second.broker).toBeNull();
  expect(hasTold("node 3 remembers that this node's disk had more")).toBe(true);
}, 60_000);

test("so no record is lost when that member restarts later (seed 86100171)", () => {
  expect(() => simulateController({ seed: 86100171 })).not.toThrow();
}, 120_000);
