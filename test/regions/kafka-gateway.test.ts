// Behind a gateway, Kafka's consumers read among regions at home. Each partition ends for them where a Fetch says so, whatever
// the others have left: at that offset librdkafka tells its end of file, and `kcat -e` stops.

import { expect, setDefaultTimeout, test } from "bun:test";
import type { RunningNode } from "../../src/node/node.ts";
import { nextOffsetAt, splitBatches } from "../../src/records/batch-layout.ts";
import { Security } from "../../src/security/security.ts";
import { KafkaDoor } from "../simulation/controller/doors.ts";
import { openDoors, tripMs } from "./doors.ts";

setDefaultTimeout(60_000);

interface Answer {
  readonly responses: readonly {
    readonly partitions: readonly {
      errorCode: number;
      highWatermark: number;
      records: Uint8Array;
    }[];
  }[];
}

function nextOffsetOf(records: Uint8Array): number | null {
  const last = splitBatches(records).at(-1);
  return last === undefined ? null : nextOffsetAt(last, 0);
}

/** Partition 0 has three batches, of which a fetch takes one; partition 1 has one. */
async function openGateway(nodeId: number) {
  const doors = await openDoors(2);
  const { cluster, world, write } = doors;
  for (const partition of [0, 0, 0, 1]) await write(1, { partition });
  await world.run(500);
  const security = new Security({ world, auth: { mode: "off" } });
  const fetch = async (offsets: readonly number[], firstBytesMax = 1) => {
    const node = { broker: cluster.broker(nodeId), security } as RunningNode;
    const connection = new KafkaDoor(node, world, "gateway").connect();
    const partitions = offsets.map((fetchOffset, partition) => ({
      partition,
      fetchOffset,
      partitionMaxBytes: partition === 0 ? firstBytesMax : 10_000,
    }));
    const body = { maxWaitMs: 500, minBytes: 1, topics: [{ topic: "t", partitions }] };
    const answer = await cluster.until(connection({ name: "Fetch", version: 11, body }));
    return (answer as Answer).responses[0].partitions.map((one) => ({
      ...one,
      hasRecords: one.records.length > 0,
      nextOffset: nextOffsetOf(one.records),
    }));
  };
  return { ...doors, fetch };
}

test.each([
  [2, 0],
  [2, 1],
  [4, 0],
  [4, 1],
])(
  "beside history, node %d tells the leader's end of a partition that is read from %d to its replica's",
  async (nodeId, offset) => {
    const { cluster, world, write, fetch } = await openGateway(nodeId);
    cluster.node(2).diskMs.append = 600_000;
    await write(2, { partition: 1 });
    await world.run(100);
    expect(await fetch([0, offset])).toMatchObject([
      { errorCode: 0, hasRecords: true },
      { errorCode: 0, highWatermark: 3 },
    ]);
  },
);

test("history alone costs a Kafka consumer no trip, and goes on in a cut beside a partition that is at its end", async () => {
  const { cluster, world, fetch } = await openGateway(2);
  const began = world.monotonic();
  expect(await fetch([0])).toMatchObject([{ hasRecords: true }]);
  expect(world.monotonic() - began).toBeLessThan(tripMs);
  cluster.network.cutOff("us");
  await world.run(3_000);
  expect(await fetch([1, 1])).toMatchObject([{ errorCode: 0, hasRecords: true }, { errorCode: 6 }]);
});

test("history that ends early with a file is not read on to the replica's end while the leader is asked about another partition", async () => {
  const { cluster, world, write, fetch, restart } = await openGateway(2);
  // More than a flat file takes. After the restart they are read from the disk, a file at a time.
  for (let i = 0; i < 15; i++) await write(1, { value: world.randomBytes(150_000).toBase64() });
  await world.run(500);
  await restart(2);
  await world.run(4_000);
  await fetch([18, 1]);
  cluster.node(2).diskMs.append = 600_000;
  await write(2);
  await world.run(100);
  const ends = [];
  for (let offset = 7; offset < 18; offset++) {
    const [{ nextOffset, highWatermark }] = await fetch([offset, 1], 1_048_576);
    if (nextOffset === highWatermark) ends.push(highWatermark);
  }
  expect(new Set(ends)).toEqual(new Set([20]));
});
