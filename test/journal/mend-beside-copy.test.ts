// A leader's copy takes a log's place while a range of it is mended, of which the peers have only the beginning.

import { expect, spyOn, test } from "bun:test";
import { createSlabPool } from "../../src/bytes/slab-pool.ts";
import { blocksOfEntries } from "../../src/journal/block.ts";
import type { IndexRange } from "../../src/journal/journal.ts";
import { openJournal } from "../../src/journal/open-journal.ts";
import { damagedEntry, type ReplicaLog } from "../../src/journal/replica-log.ts";
import { logIndex, offset, term } from "../../src/quantities.ts";
import { VirtualWorld } from "../world/virtual-world.ts";
import { entryOf } from "./entries.ts";
import { SimulatedStore } from "./simulated-store.ts";

test.each(["durable", "being written"])("mending leaves a copy alone that is %s", async (when) => {
  const world = new VirtualWorld(7);
  const store = new SimulatedStore({ random: () => world.random() });
  const slabs = createSlabPool({ slabBytes: 16 * 1024 });
  const journal = await world.until(openJournal({ world, store, slabs, freeBytesMin: 0 }));
  const entriesAt = (indexes: number[], bytes = 100) =>
    indexes.map((index) => entryOf(slabs, { index, term: 1, baseOffset: index - 1, bytes }));
  const replica = journal.createReplica({ logId: "a/0", incarnation: 1 });
  const hardState = { term: term(1), vote: 0, commit: logIndex(3) };
  await world.until(journal.enqueue({ replica, entries: entriesAt([1, 2, 3]), hardState }));
  const log = journal.state(replica) as ReplicaLog;
  const lost = damagedEntry({ index: 1, baseOffset: 0, offsetCount: 2 }, "a test says so");
  log.noteDamage({ ...lost, lastIndex: 2 });

  const { logStart: start, epochs, lastTime } = log;
  const cleaned = { ...log.cleaned, index: 4, offset: 4 };
  const copy = journal.copies.receive(replica, { start, epochs, lastTime, cleaned });
  await world.until(copy.add(blocksOfEntries(entriesAt([1, 2, 3, 4], 70))));
  const fetch = async ({ index }: IndexRange) => {
    if (index === 1) return blocksOfEntries(entriesAt([1]));
    const begun = Promise.withResolvers<void>();
    const append = spyOn(store.disk, "append").mockImplementation(async (what) => {
      append.mockRestore();
      begun.resolve();
      await new Promise<void>((resolve) => void world.setTimer(100, resolve));
      await store.disk.append(what);
    });
    const reset = { index: logIndex(5), prevTerm: term(1), offset: offset(4) };
    const installed = journal.enqueue({ replica, reset, copy });
    await (when === "durable" ? installed : begun.promise);
    return [];
  };
  await world.until(Promise.allSettled([journal.copies.mend(replica, fetch)]));

  const range = { from: { index: logIndex(1) }, endIndex: logIndex(2) };
  const read = journal.read({ replica, ...range, maxBytes: 1, dataOnly: false });
  const page = await world.until(Promise.resolve(read));
  expect([page.entries[0].batch!.bytes.length, log.damage]).toEqual([70, []]);
  page.release();
  await world.until(journal.close());
});
