// The newest entries of a log in memory: what the cache may let go of, and what must stay until it is applied.

import { expect, test } from "bun:test";

import { createSlabPool } from "../../src/bytes/slab-pool.ts";
import { TailCache, TailEntries } from "../../src/journal/tail-cache.ts";
import { logIndex } from "../../src/quantities.ts";
import { entryOf } from "./entries.ts";

/** A log whose entries up to `lastIndex` were flushed one by one, with no room in the cache. */
function flushed(tail: TailEntries, lastIndex: number) {
  const slabs = createSlabPool();
  const cache = new TailCache(slabs, () => 0);
  const log = { tail, lastIndex: 0 };
  for (let index = 1; index <= lastIndex; index += 1) {
    tail.push(entryOf(slabs, { index, term: 1, baseOffset: index - 1 }));
    log.lastIndex = logIndex(index);
    cache.added([log], 1);
  }
  return { slabs, cache, log };
}

test("a full cache keeps nothing that nobody waits for", () => {
  const { slabs, log } = flushed(new TailEntries(), 3);
  expect([log.tail.count, slabs.bytesInUse]).toEqual([0, 0]);
});

test("what is not applied stays until it is, then it goes at once", () => {
  const tail = new TailEntries();
  tail.keepFrom(2);
  const { slabs } = flushed(tail, 5);
  expect([tail.firstIndex, tail.count]).toEqual([2, 4]);
  tail.keepFrom(5);
  expect([tail.firstIndex, tail.count]).toEqual([5, 1]);
  tail.keepFrom(6);
  expect([tail.count, slabs.bytesInUse]).toEqual([0, 0]);
});

test("entries that take the place of others are cached though those were to go", () => {
  const tail = new TailEntries();
  tail.keepFrom(2);
  const { slabs } = flushed(tail, 5);
  tail.cutFrom(3);
  tail.push(entryOf(slabs, { index: 3, term: 2, baseOffset: 2 }));
  tail.keepFrom(4);
  expect([tail.firstIndex, tail.count]).toEqual([3, 1]);
});
