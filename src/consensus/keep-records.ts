// Copies the records of a range of entries to a place where a person finds them, before their replica is given up.
//
// Promise: a damaged entry costs only its own records. Left to others: the place (node/set-aside.ts), and when records are kept
// (damage-reports.ts, cluster/holes.ts).

import { isDamaged } from "../errors.ts";
import type { IndexRange, Journal, ReadResult, ReplicaState } from "../journal/journal.ts";
import { logIndex } from "../quantities.ts";

const pageBytesMax = 4 * 1024 * 1024;

/** Keeps record batches of a log for a person, back to back as Kafka writes them; `offset` is that of the first record.
 *  They are borrowed. Resolves to the place's name when they are on the disk. */
export type KeepBatches = (
  of: { readonly logId: string; readonly offset: number },
  batches: readonly Uint8Array[],
) => Promise<string>;

/** How far keepRecords() has come. */
export interface Kept {
  records: number;
  place: string;
  /** Entries below are done with. */
  endIndex: number;
}

interface KeepParts {
  readonly journal: Journal;
  readonly keep: KeepBatches;
  /** Is kept current; given again, it goes on from there. */
  readonly kept?: Kept;
}

/** Entries that the log does not have are passed over. Rejects with what `keep` or the journal throws. Cost: reads the range, a
 *  page at a time. */
export async function keepRecords(
  { journal, keep, kept = { records: 0, place: "", endIndex: 0 } }: KeepParts,
  log: ReplicaState,
  range: IndexRange,
): Promise<void> {
  const first = Math.max(range.index, log.logStart.index, kept.endIndex);
  const endIndex = Math.min(range.endIndex, log.lastIndex + 1);
  for (let index = first; index < endIndex; index += 1) {
    const page = await pageAt(journal, log, { index, endIndex });
    if (page === null) continue;
    try {
      const data = page.entries.filter(({ batch }) => batch !== null);
      const batches = data.map(({ batch }) => batch!.bytes);
      if (data.length > 0)
        kept.place = await keep({ logId: log.logId, offset: data[0].baseOffset }, batches);
      kept.records += data.reduce((sum, { offsetCount }) => sum + offsetCount, 0);
      index = Math.max(index, page.entries.at(-1)?.index ?? endIndex);
      kept.endIndex = index + 1;
    } finally {
      page.release();
    }
  }
}

/** The caller releases it. Null: the first entry is damaged, which the journal has noted. Rejects as journal.read() otherwise. */
export async function pageAt(
  journal: Journal,
  { replica }: ReplicaState,
  { index, endIndex }: IndexRange,
): Promise<ReadResult | null> {
  const range = { from: { index: logIndex(index) }, endIndex: logIndex(endIndex) };
  try {
    return await journal.read({ replica, ...range, maxBytes: pageBytesMax, dataOnly: false });
  } catch (thrown) {
    if (isDamaged(thrown)) return null;
    throw thrown;
  }
}
