// A damaged row under a partition whose only voter is this node: named, never served, and the rest goes on.

import { expect, test } from "bun:test";

import { createSlabPool } from "../../src/bytes/slab-pool.ts";
import { createReplicaHost } from "../../src/consensus/host.ts";
import { openJournal } from "../../src/journal/open-journal.ts";
import { createPartition, openPartition, type Partition } from "../../src/partition/partition.ts";
import { VirtualWorld } from "../world/virtual-world.ts";
import { SimulatedStore, type StoredEntry } from "../journal/simulated-store.ts";
import { batchOf, recordsIn } from "./batches.ts";

const logId = "topic/0";

interface Started {
  readonly partition: Partition;
  readonly stop: () => Promise<void>;
}

async function start(world: VirtualWorld, store: SimulatedStore): Promise<Partition> {
  return (await startNode(world, store)).partition;
}

async function startNode(world: VirtualWorld, store: SimulatedStore): Promise<Started> {
  const slabs = createSlabPool();
  const journal = await world.until(openJournal({ world, store, slabs, freeBytesMin: 0 }));
  const host = createReplicaHost({ world, journal, nodeId: 1 });
  const options = { host, journal, slabs, logId, place: { topic: "orders", partition: 0 } };
  const partition = host.logIds().includes(logId)
    ? await world.until(openPartition(options))
    : createPartition(options);
  const stop = async (): Promise<void> => {
    await world.until(host.close());
    await world.until(journal.close());
  };
  return { partition, stop };
}

function append(world: VirtualWorld, partition: Partition, value: string, baseSequence: number) {
  const batch = batchOf({ values: [value], producer: { id: 1, epoch: 0, baseSequence } });
  return world.until(partition.append({ batch, acks: "all" }));
}

/** The records of one page, or the refusal's code. */
async function read(world: VirtualWorld, partition: Partition, offset: number): Promise<unknown> {
  const found = await world.until(
    Promise.resolve(partition.fetch({ offset, maxBytes: 1_000_000 })),
  );
  return found.ok ? recordsIn(found.batches) : found.code;
}

/** The entry that holds the offset. */
const entryAt = (store: SimulatedStore, offset: number): StoredEntry =>
  store.entries().find(({ kind, baseOffset }) => kind === 0 && baseOffset === offset)!;

test("a damaged entry is refused by name, what is whole before and behind it is served, appends go on", async () => {
  const world = new VirtualWorld(5);
  const store = new SimulatedStore({ random: () => world.random() });
  const first = await start(world, store);
  for (const [i, value] of ["a", "b", "c"].entries()) await append(world, first, value, i);
  await world.run(100);

  const next = store.crash("process");
  expect(next.flip(entryAt(next, 1))).toBe(true);
  const partition = await start(world, next);

  expect(await read(world, partition, 0)).toEqual(["0:a"]);
  expect(await read(world, partition, 1)).toBe("storage_damaged");
  expect(await read(world, partition, 2)).toEqual(["2:c"]);
  expect(partition.bounds()).toMatchObject({ logStartOffset: 0, highWatermark: 3 });
  expect(await append(world, partition, "d", 3)).toMatchObject({ ok: true, baseOffset: 3 });
  expect(await read(world, partition, 3)).toEqual(["3:d"]);
});

test("the last entries, damaged behind a clean stop, are refused by name, the fold passes over them, their offsets go to nobody", async () => {
  const world = new VirtualWorld(6);
  const store = new SimulatedStore({ random: () => world.random() });
  const first = await startNode(world, store);
  for (const [i, value] of ["a", "b", "c"].entries())
    await append(world, first.partition, value, i);
  await first.stop();

  for (const offset of [1, 2]) expect(store.flip(entryAt(store, offset))).toBe(true);
  let next = store;
  for (const ending of ["stop", "crash", "stop"]) {
    const { partition, stop } = await startNode(world, next);
    expect(await read(world, partition, 0)).toEqual(["0:a"]);
    expect(await read(world, partition, 1)).toBe("storage_damaged");
    expect(await read(world, partition, 2)).toBe("storage_damaged");
    const { highWatermark } = partition.bounds();
    const value = `behind ${highWatermark}`;
    const batch = batchOf({ values: [value] });
    const appended = await world.until(partition.append({ batch, acks: "all" }));
    expect(appended).toMatchObject({ ok: true, baseOffset: highWatermark });
    expect(highWatermark).toBeGreaterThanOrEqual(3);
    expect(await read(world, partition, highWatermark)).toEqual([`${highWatermark}:${value}`]);
    if (ending === "stop") await stop();
    else next = next.crash("process");
  }
});

test("the refusal of a damaged entry names the partition, and the offset to go on from", async () => {
  const world = new VirtualWorld(5);
  const store = new SimulatedStore({ random: () => world.random() });
  const first = await start(world, store);
  for (const [i, value] of ["a", "b", "c"].entries()) await append(world, first, value, i);
  await world.run(100);
  const next = store.crash("process");
  next.flip(entryAt(next, 1));
  const partition = await start(world, next);
  const refusal = await world.until(Promise.resolve(partition.fetch({ offset: 1, maxBytes: 1 })));
  expect(refusal).toMatchObject({
    detail: expect.stringMatching(/^Cannot read offset 1 of orders-0: .*Go on from offset 2$/),
    members: { offset: 1, nextOffset: 2 },
  });
});
