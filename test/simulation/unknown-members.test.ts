// A restored node that knows none of the members that run.

import { expect, test } from "bun:test";
import { existsSync } from "node:fs";
import { join } from "node:path";
import { nodeOf } from "../../src/consensus/identity.ts";
import { Fault } from "../../src/errors.ts";
import { writeRefusal } from "../../src/node/refused-folder.ts";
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

test("a copy that decides alone is refused, and gives no vote, when a later member campaigns", () => {
  using site = new Site(7);
  const first = site.add();
  site.run(1_000);
  const second = site.add();
  site.run(2_000);
  site.await(first.broker!.controller.submit({ kind: "pauseRebalance", paused: true }));
  site.run(200);
  first.backUp();
  const copy = first.copies.at(-1)!;
  site.add();
  site.run(2_500);
  first.kill();
  site.run(4_000);
  first.start();
  site.run(3_000);
  second.kill();
  first.replaceFolder(copy);
  site.run(3_000);
  first.start();
  site.run(6_000);
  expect(first.failure?.message).toContain("this folder does not know it");
  expect(nodeOf(first.replicas()[0].hardState.vote)).toBe(1);
}, 60_000);

test("so is a copy of the first node from before it had metadata, however slow its start", () => {
  using site = new Site(7);
  const first = site.add();
  while (!existsSync(join(site.dir, "1", "identity.json"))) site.run(0.1);
  first.backUp();
  const copy = first.copies.at(-1)!;
  site.run(1_000);
  site.add();
  site.add();
  site.run(3_000);
  first.replaceFolder(copy);
  expect(first.replicas()).toEqual([]);
  first.diskDelayMs = 1_500;
  first.start();
  site.waitFor(() => first.failure !== null, 60_000);
  expect(first.failure?.message).toContain("this folder knows of no other node");
}, 60_000);

test("a refused folder takes no introduction while it listens", () => {
  using site = new Site(1);
  // It listens as long as a real node then.
  site.hasRegions = true;
  site.add();
  site.run(4_000);
  const second = site.add();
  site.run(2_000);
  second.kill();
  writeRefusal(join(site.dir, "2"), new Fault("policy_violation", "Refused"));
  second.start();
  const isLinked = () => (site.network.at(2)?.links().length ?? 0) > 0;
  expect(site.waitFor(isLinked, 3_000)).toBe(false);
  expect(second.failure?.message).toContain("Refused");
}, 60_000);
