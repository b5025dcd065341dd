// What a disk does to one log.
//
// Promise: each harm answers exactly the indexes that it has destroyed, and none undoes another. Left to others: when.

import { entryKindOf } from "../../../src/journal/control-rows.ts";
import type { SimulatedStore } from "../../journal/simulated-store.ts";

/** Of an entry that is whole. Empty: it does not lie where this harm strikes. */
type Harm = (store: SimulatedStore, entry: Entry) => number[];
type Entry = Readonly<Record<"log" | "index", number>>;
type Range = Readonly<Record<"firstIndex" | "lastIndex", number>>;

export const harms: Record<string, Harm> = {
  batch(store, entry) {
    return (stored(store, entry)?.batchBytes ?? 0) > 0 && store.flip(entry) ? [entry.index] : [];
  },

  flush(store, entry) {
    if (stored(store, entry)?.withCheckpoint !== false) return [];
    const flushes = store
      .flushes()
      .map(({ heads }) =>
        heads
          .filter(({ log, kind }) => log === entry.log && entryKindOf(kind) !== null)
          .map(({ index }): number => index),
      );
    store.loseFlush(entry);
    return flushes.filter((indexes) => indexes.includes(entry.index)).flat();
  },

  block(store, entry) {
    for (const { reader, span } of spansOf(store, entry))
      for (let id: number | null = 1; id !== null; id = reader.next(id)) {
        const block = reader.block(id);
        if (block?.span !== span.id || !indexesOf(block).includes(entry.index)) continue;
        Object.assign(block, { entries: block.entries.with(0, block.entries[0] + 1) });
        return indexesOf(block);
      }
    return [];
  },

  file(store, entry) {
    const spans = spansOf(store, entry);
    const name = spans.find(({ span }) => indexesOf(span).includes(entry.index))?.name;
    if (name !== undefined) store.segments.files.remove([name]);
    return spans.filter((one) => one.name === name).flatMap(({ span }) => indexesOf(span));
  },
};

const stored = (store: SimulatedStore, { log, index }: Entry) =>
  store.entries().find((one) => one.log === log && one.index === index);

function spansOf({ segments: { files } }: SimulatedStore, { log }: Entry) {
  return files.list().flatMap((name) => {
    const reader = files.open(name)!;
    return reader
      .head()
      .spans.filter((span) => span.log === log)
      .map((span) => ({ name, reader, span }));
  });
}

const indexesOf = ({ firstIndex, lastIndex }: Range): number[] =>
  Array.from({ length: lastIndex - firstIndex + 1 }, (_, i) => firstIndex + i);
