// What Kafka's requests hold while they wait for the disk, or for room.

import { expect, test } from "bun:test";
import { Budget } from "../../src/kafka/budget.ts";
import { LongRequests } from "../../src/kafka/long-requests.ts";
import { RequestRoom } from "../../src/kafka/request-room.ts";
import { nextTurn, systemWorld } from "../../src/world.ts";
import { VirtualWorld } from "../world/virtual-world.ts";

test("few wide requests wait for reads at once, without a busy loop, and the others follow", async () => {
  let deferred = 0;
  const long = new LongRequests({ defer: (work) => ((deferred += 1), systemWorld.defer(work)) });
  const disk = Promise.withResolvers<void>();
  let begun = 0;
  const all = Array.from({ length: 100 }, async () => {
    const budget = new Budget(systemWorld);
    const request = { address: "a", budget, signal: null, writeBytes: null };
    await long.enter(request, 1_000);
    begun += 1;
    await long.reading(disk.promise, 1_000);
    long.leave(request);
  });
  for (let turn = 0; turn < 200; turn += 1) await nextTurn(systemWorld);
  expect(begun).toBe(33);
  expect(deferred).toBeLessThan(50);
  disk.resolve();
  await Promise.all(all);
});

test.each([
  { shortage: 0, left: 100 },
  { shortage: 3, left: 36 },
])("of 100 who wait with 512 KiB, $left stay at shortage $shortage", ({ shortage, left }) => {
  const world = Object.assign(new VirtualWorld(), { memoryShortage: () => shortage });
  const room = new RequestRoom(world, 0);
  let dropped = 0;
  for (let i = 0; i < 100; i += 1) {
    const claim = {
      address: "a",
      bytes: 1e6,
      unreadBytes: () => 524_288,
      progress: () => null,
      admitted: () => undefined,
      drop: () => ((dropped += 1), room.leave(claim)),
    };
    room.enter(claim);
    room.waits(claim);
  }
  expect(100 - dropped).toBe(left);
});
