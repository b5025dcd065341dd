// A node's life within a test's process.

import { expect, test } from "bun:test";
import { Life, worldOf } from "../../src/testing/life.ts";
import { Stream } from "../world/random.ts";
import { ProcessWorld, VirtualTime } from "../world/virtual-time.ts";

test("no timer keeps a dead node in memory", () => {
  const [time, life] = [new VirtualTime(), new Life()];
  const world = worldOf(life, new ProcessWorld(time, new Stream(1, "life")));
  world.setTimer(300_000, () => undefined);
  expect(time.pending).toBe(1);
  life.end();
  world.setTimer(300_000, () => undefined);
  expect(time.pending).toBe(0);
});
