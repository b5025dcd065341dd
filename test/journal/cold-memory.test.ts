// What a read from the disk keeps alive, and reads, stays in proportion to what it brings.

import { expect, spyOn, test } from "bun:test";
import { createSlabPool } from "../../src/bytes/slab-pool.ts";
import { createMemoryStore } from "../../src/journal/memory-store.ts";
import { openJournal } from "../../src/journal/open-journal.ts";
import { logIndex, term } from "../../src/quantities.ts";
import { VirtualWorld } from "../world/virtual-world.ts";
import { oneEntry } from "./flat-file.ts";

test.each([
  { where: "a flat file", fileBytesMax: 8_000_000 },
  { where: "a segment", fileBytesMax: 1_000_000 },
])("a small batch from $where comes without its neighbours", async ({ where, fileBytesMax }) => {
  const [world, store] = [new VirtualWorld(1), createMemoryStore()];
  const settings = { freeBytesMin: 0, cacheBytesMax: 0, fileBytesMax };
  const journal = await world.until(
    openJournal({ world, store, slabs: createSlabPool(), ...settings }),
  );
  const replica = journal.createReplica({ logId: "topic/0", incarnation: 1 });
  for (let index = 1; index <= 30; index++) {
    const hardState = { term: term(1), vote: 1, commit: logIndex(index) };
    const entries = [oneEntry({ index, bytes: index <= 10 ? 100 : 100_000 })];
    await world.until(journal.enqueue({ replica, entries, hardState }));
  }
  await world.run(10_000);
  using reads = spyOn(store.disk, "read");
  const range = { from: { index: logIndex(5) }, endIndex: logIndex(7) };
  const read = journal.read({ replica, ...range, maxBytes: 1_000, dataOnly: true });
  const { entries } = await world.until(Promise.resolve(read));
  const buffers = new Set(entries.map(({ batch }) => batch!.bytes.buffer));
  expect(entries.map(({ batch }) => batch!.bytes.length)).toEqual([98, 98]);
  expect([...buffers].reduce((sum, { byteLength }) => sum + byteLength, 0)).toBe(2 * 98);
  const readBytes = reads.mock.calls.reduce((sum, [, , length]) => sum + length, 0);
  expect(readBytes > 0).toBe(where === "a flat file");
  expect(readBytes).toBeLessThan(8_192);
});

test("a consumer's page of scattered batches is short, and a follower's is not", async () => {
  const [world, store] = [new VirtualWorld(1), createMemoryStore()];
  const settings = { freeBytesMin: 0, cacheBytesMax: 0, fileBytesMax: 64_000_000 };
  const journal = await world.until(
    openJournal({ world, store, slabs: createSlabPool(), ...settings }),
  );
  const [other, replica] = ["other/0", "topic/0"].map((logId) =>
    journal.createReplica({ logId, incarnation: 1 }),
  );
  for (let index = 1; index <= 50; index++) {
    const hardState = { term: term(1), vote: 1, commit: logIndex(index) };
    const write = (to: typeof replica, bytes: number) =>
      journal.enqueue({ replica: to, entries: [oneEntry({ index, bytes })], hardState });
    await world.until(Promise.all([write(other, 100_000), write(replica, 100)]));
  }
  const range = { from: { index: logIndex(1) }, endIndex: logIndex(51), maxBytes: 100_000 };
  const count = async (dataOnly: boolean) =>
    (await world.until(Promise.resolve(journal.read({ replica, ...range, dataOnly })))).entries
      .length;
  expect([await count(true), await count(false)]).toEqual([34, 50]);
});
