// Whole nodes with their controller in virtual time; `controller-run.ts` runs more seeds.

import { expect, test } from "bun:test";

import { simulateController } from "./controller/simulation.ts";
import { Site } from "./controller/site.ts";

test("a seed keeps every promise, and gives the same course twice", () => {
  const result = simulateController({ seed: 1 });
  expect(result.acknowledged).toBeGreaterThan(result.excused);
  expect(simulateController({ seed: 1 })).toEqual(result);
}, 120_000);

/** The first of two nodes has made a topic since its backup, and has started again while the other was down. */
function firstAlone(site: Site, folder: "current" | "restored") {
  const [first, second] = [site.add(), site.add()];
  site.run(3_000);
  first.backUp();
  first.kill();
  first.start();
  site.run(1_000);
  site.await(first.broker!.topics.create({ name: "since" }));
  site.run(2_000);
  for (const machine of site.machines) machine.kill();
  if (folder === "restored") first.replaceFolder(first.copies[0]);
  first.start();
  site.run(6_000);
  return { first, second };
}

test.each([0, 5])(
  "a restored first node that has made %d topics alone stops when the other returns",
  (count) => {
    using site = new Site(1);
    const { first, second } = firstAlone(site, "restored");
    for (let n = 0; n < count; n += 1)
      site.await(first.broker!.topics.create({ name: `alone-${n}`, replicas: [[1]] }));
    second.start();
    site.run(10_000);
    expect(first.failure?.message).toContain("older copy");
    expect(second.broker!.controller.state.names).toEqual(["since"]);
    expect(second.replicas().flatMap(({ damage }) => damage)).toEqual([]);
  },
  60_000,
);

test("a first node that has merely started alone leads the other when that returns", () => {
  using site = new Site(1);
  const { first, second } = firstAlone(site, "current");
  site.await(first.broker!.topics.create({ name: "alone", replicas: [[1]] }));
  second.start();
  site.run(2_000);
  expect(second.broker!.controller.state.names).toEqual(["alone", "since"]);
}, 60_000);
