// A lack of room, or reads that fail for a while, leave nothing behind once they are over.

import { expect, spyOn, test } from "bun:test";
import { createSlabPool } from "../../src/bytes/slab-pool.ts";
import { storageFault } from "../../src/journal/disk.ts";
import type { Journal } from "../../src/journal/journal.ts";
import { openJournal } from "../../src/journal/open-journal.ts";
import { logIndex, term } from "../../src/quantities.ts";
import { sleep } from "../../src/world.ts";
import { VirtualWorld } from "../world/virtual-world.ts";
import { entryOf } from "./entries.ts";
import { SimulatedStore } from "./simulated-store.ts";

const slabs = createSlabPool();
const index = logIndex(1);

async function logOf(journal: Journal, bytes: number) {
  const replica = journal.createReplica({ logId: `${bytes}/0`, incarnation: 1 });
  const entries = [entryOf(slabs, { index, term: 1, baseOffset: 0, bytes })];
  await journal.enqueue({ replica, entries, hardState: { term: term(1), vote: 1, commit: index } });
  return replica;
}

async function run(
  story: (parts: { world: VirtualWorld; store: SimulatedStore }) => Promise<void>,
) {
  const world = new VirtualWorld(1);
  await Promise.all([
    story({ world, store: new SimulatedStore({ random: () => 0.5 }) }),
    world.run(30_000),
  ]);
}

test("a full disk is freed by a merge whose room comes later", () =>
  run(async ({ world, store }) => {
    let capacity = 1_300_000;
    const journal = await openJournal({
      world,
      store,
      slabs,
      fileBytesMax: 900_000,
      freeBytesMin: 1e6,
    });
    spyOn(store.disk, "space").mockImplementation(() =>
      Promise.resolve({ freeBytes: capacity - store.segments.files.usedBytes, usedBytes: 0 }),
    );
    await logOf(journal, 200_000);
    const large = await logOf(journal, 800_000);
    await sleep(world, 10_000);
    await journal.drop(large);
    await sleep(world, 3_000);
    expect(journal.healthState).toBe("full");
    capacity += 300_000;
    await sleep(world, 3_000);
    expect(journal.healthState).toBe("low_space");
  }));

test("the copy of a state outlives a time in which no read succeeds", () =>
  run(async (parts) => {
    const first = await openJournal({ ...parts, slabs });
    const replica = await logOf(first, 100);
    await first.enqueue({
      replica,
      state: { index, number: 0, last: true, bytes: Uint8Array.of(7) },
    });
    await first.stateCopies.keep(replica, index);
    await first.close();
    const { stateCopies } = await openJournal({ ...parts, slabs });
    const fault = storageFault("read", Object.assign(new Error("i/o error"), { code: "EIO" }));
    const read = spyOn(parts.store.disk, "read").mockImplementation(() => Promise.reject(fault));
    expect(await stateCopies.keep(replica, index).catch((error: unknown) => error)).toBe(fault);
    read.mockRestore();
    expect((await stateCopies.read(replica))?.index).toBe(index);
  }));

test("a close that cuts off the beginning of a file is no failure of the storage", () =>
  run(async (parts) => {
    const told: unknown[] = [];
    const onFailed = (fault: unknown) => told.push(fault);
    const journal = await openJournal({ ...parts, slabs, fileRowsMax: 1, onFailed });
    const created = Promise.withResolvers<undefined>();
    spyOn(parts.store.disk, "create").mockReturnValue(created.promise);
    await logOf(journal, 100);
    await journal.close();
    created.reject(new Error("The Worker was ended"));
    await sleep(parts.world, 1);
    expect(told).toEqual([]);
  }));
