// Damage that is to be written down while the flush that cuts its entry off is under way.

import { expect, spyOn, test } from "bun:test";
import { createSlabPool } from "../../src/bytes/slab-pool.ts";
import { FullFiles } from "../../src/journal/full-files.ts";
import { openJournal } from "../../src/journal/open-journal.ts";
import { logIndex, term } from "../../src/quantities.ts";
import { VirtualWorld } from "../world/virtual-world.ts";
import { entryOf } from "./entries.ts";
import { SimulatedStore } from "./simulated-store.ts";

/** Of three entries the first is committed, and the second is flipped. */
async function flipped() {
  const world = new VirtualWorld(7);
  const store = new SimulatedStore({ random: () => world.random() });
  const slabs = createSlabPool({ slabBytes: 16 * 1024 });
  const open = () =>
    world.until(openJournal({ world, store, slabs, freeBytesMin: 0, fileRowsMax: 8 }));
  const entry = (index: number, term = 1) => entryOf(slabs, { index, term, baseOffset: index - 1 });
  let journal = await open();
  const replica = journal.createReplica({ logId: "a/0", incarnation: 1 });
  const lost = () => journal.state(replica).damage.map(({ index }) => Number(index));
  const hardState = { term: term(2), vote: 0, commit: logIndex(1) };
  const entries = [entry(1), entry(2), entry(3)];
  await world.until(journal.enqueue({ replica, entries, hardState }));
  await world.until(journal.close());
  journal = await open();
  expect(store.flip(store.entries()[1])).toBe(true);
  return {
    world,
    fillFile: () =>
      journal.enqueue({ replica, entries: [4, 5, 6, 7, 8, 9, 10, 11].map((at) => entry(at)) }),
    meet: async () => {
      const range = { from: { index: logIndex(2) }, endIndex: logIndex(3) };
      await Promise.allSettled([journal.read({ replica, ...range, maxBytes: 1, dataOnly: false })]);
      expect(lost()).toEqual([2]);
    },
    cut(index: number, meanwhile: () => Promise<void> | void) {
      const append = spyOn(store.disk, "append").mockImplementation(async (what) => {
        append.mockRestore();
        await meanwhile();
        await store.disk.append(what);
      });
      return journal.enqueue({ replica, entries: [entry(index, 2)] });
    },
    async expectLost(indexes: readonly number[]) {
      await world.until(journal.close());
      expect(lost()).toEqual([...indexes]);
      journal = await open();
      expect(lost()).toEqual([...indexes]);
      await world.until(journal.close());
    },
  };
}

test.each([
  { cut: 2, lost: [] },
  { cut: 3, lost: [2] },
])("a read's damage does not pass to what is written from $cut on", async ({ cut, lost }) => {
  const log = await flipped();
  await log.world.until(log.cut(cut, log.meet));
  await log.expectLost(lost);
});

test("nor does the hole that is told again with a seal", async () => {
  const log = await flipped();
  const sealed = Promise.withResolvers<void>();
  using spy = spyOn(FullFiles.prototype, "noteSealed");
  spy.mockImplementation(async function (this: FullFiles, ends) {
    if (ends.length === 0) return;
    spy.mockRestore();
    await log.cut(2, () => sealed.resolve(this.noteSealed(ends)));
    await sealed.promise;
  });
  await log.world.until(log.meet());
  await log.world.until(log.fillFile());
  await log.world.until(sealed.promise);
  await log.expectLost([]);
});
