// Large leases keep their megabytes while they wait for the disk.

import { expect, test } from "bun:test";
import type { PartitionLog } from "../../src/broker/partition-log.ts";
import type { Demand } from "../../src/broker/shares/share-calls.ts";
import { Taking, type TakingParts } from "../../src/broker/shares/taking.ts";
import { SharePartition } from "../../src/shares/share-partition.ts";
import { VirtualWorld } from "../world/virtual-world.ts";

test("behind a disk that stands still few large leases begin, and the others are not held up for ever", async () => {
  const world = new VirtualWorld(1);
  let begun = 0;
  for (let n = 0; n < 100; n += 1) {
    // The first read tells that it is large; the one in its turn never ends.
    const reads = [{ ok: true, batches: [new Uint8Array(300_000)], release: () => undefined }];
    const log = {
      bounds: () => ({ logStartOffset: 0, highWatermark: 1 }),
      fetch: () => reads.pop() ?? new Promise(() => (begun += 1)),
    } as unknown as PartitionLog;
    const partition = new SharePartition({ startOffset: 0, stateBatches: [] });
    const demand = { maxRecords: 10, maxBytes: 4e6, slotsMax: 100, order: "none" } as Demand;
    void new Taking({ world, log } as unknown as TakingParts, partition, demand).run();
  }
  await world.run(3_000);
  expect(begun).toBe(5);
  await world.run(32_000);
  expect(begun).toBe(15);
});
