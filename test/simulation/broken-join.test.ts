// A member that is killed as it joins anew, before the metadata has reached it. Whole nodes in virtual time.

import { expect, test } from "bun:test";

import { formed } from "./controller/formed.ts";
import { Site } from "./controller/site.ts";

test("its next start waits for the others as long as the join would have", () => {
  using site = new Site(1);
  const { node, write, lose, recover, check } = formed(site, 3, [1, 2, 3]);
  site.await(write(1));
  site.run(1_000);
  lose([2, 3]);
  site.await(recover(1));
  site.run(5_000);
  node(2).start();
  site.time.runUntil(() => node(2).recovery > 0, 30_000);
  expect(node(2).broker).toBeNull();
  lose([1, 2]);
  node(2).start();
  site.run(30_000);
  expect(node(2).failure).toBeNull();
  node(1).start();
  site.run(10_000);
  expect(node(2).broker?.controller.reachesLeader).toBe(true);
  check();
}, 60_000);
