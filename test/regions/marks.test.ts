// Errors in an age that are too small for the seeds of simulation/ages.test.ts to see.

import { expect, test } from "bun:test";
import { openDoors, tripMs } from "./doors.ts";

test("an age is never under a trip, and a leader's grows once its majority is silent", async () => {
  const { cluster, world, topicId } = await openDoors();
  const ageAt = async (node: number) => (await cluster.broker(node).records.age("t", [0])).ms;
  for (let i = 0; i < 20; i++) {
    expect(await ageAt(2)).toBeGreaterThanOrEqual(tripMs);
    await world.run(20);
  }
  expect(await ageAt(1)).toBe(0);
  cluster.network.cutOff("eu");
  await world.run(1_100);
  expect(cluster.node(1).host.replica(`${topicId}/0`)!.ready).toBe(true);
  expect(await ageAt(1)).toBeGreaterThan(0);
}, 60_000);
