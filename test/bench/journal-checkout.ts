// The journal of this checkout or of another, back to d8e0a89, so that one bench drives both.

import { existsSync } from "node:fs";
import { join } from "node:path";
import type { SlabPool } from "../../src/bytes/slab.ts";
import type { Journal } from "../../src/journal/journal.ts";
import { logIndex, offset, term } from "../../src/quantities.ts";
import { batchBytes, buildBatch, type NewRecord } from "../../src/records/batch-builder.ts";
import { stampBatch } from "../../src/records/batch-layout.ts";

export const thisCheckout = join(import.meta.dirname, "..", "..");

interface Opened {
  readonly journal: Journal;
  readonly slabs: SlabPool;
}

/** Opens the folder `dir` with the code of the checkout `root`. */
export async function openCheckout({ root, dir }: { root: string; dir: string }): Promise<Opened> {
  const its = (file: string) => import(join(root, "src", file));
  const slabs: SlabPool = (await its("bytes/slab-pool.ts")).createSlabPool();
  const { systemWorld: world } = await its("world.ts");
  const files = existsSync(join(root, "src/journal/libsql-disk.ts"))
    ? { disk: new (await its("journal/libsql-disk.ts")).LibsqlDisk({ dir, slabs, world }) }
    : { store: (await its("journal/folder-store.ts")).folderStore({ dir, slabs }) };
  const bounds = { freeBytesMin: 0, queueBytesMax: 128 << 20 };
  const { openJournal } = await its("journal/open-journal.ts");
  return { journal: await openJournal({ world, slabs, ...files, ...bounds }), slabs };
}

/** A new log. Its commit index follows as a leader's would: what is not committed is not sealed. */
export function createLog({ journal, slabs }: Opened, number: number) {
  const logId = `0123456789abcdef/${number}`;
  // d8e0a89 says groupId.
  const name = { logId, groupId: logId, incarnation: 1 };
  const replica = journal.createReplica(name);
  let last = 0;
  const append = (batch: Uint8Array, commit = last): Promise<unknown> => {
    const slice = slabs.allocate(batch.length);
    slice.bytes.set(batch);
    const index = ++last;
    stampBatch(slice.bytes, 0, { baseOffset: index - 1, leaderEpoch: 1 });
    const place = { index: logIndex(index), term: term(1), baseOffset: offset(index - 1) };
    const entry = {
      ...place,
      kind: 0,
      offsetCount: 1,
      time: 1,
      maxTimestamp: 1,
      meta: null,
      batch: slice,
    } as const;
    const hardState = { term: term(1), vote: 1, commit: logIndex(commit) };
    const done = journal.enqueue({ replica, hardState, entries: [entry] });
    slice.release();
    return done;
  };
  return { replica, append };
}

const recordOf = (length: number): NewRecord[] => [
  { key: null, value: new Uint8Array(length).fill(120), headers: [], timestamp: 1 },
];

/** A real batch of one record whose stored size is `bytes`, or a few more. */
export function batchOf(bytes: number): Uint8Array {
  const overhead = batchBytes(recordOf(bytes)) - bytes;
  const records = recordOf(Math.max(0, bytes - overhead));
  const batch = new Uint8Array(batchBytes(records));
  buildBatch(batch, records);
  return batch;
}

/** Waits until nothing was sealed or deleted for a while. */
export async function settled(journal: Journal): Promise<void> {
  let same = 0;
  for (let last = ""; same < 15;) {
    await Bun.sleep(100);
    const { files, files_sealed: sealed } = journal.metrics();
    const now = `${files} ${sealed}`;
    same = now === last ? same + 1 : 0;
    last = now;
  }
}
