// Whether a source still has the records that its copy has. After a recovery or a restore it may have others at those offsets.
//
// Promise: no false alarm. The timestamp of one of the copy's last records is compared, which compaction does not change. Where
// the source has no record at that offset, only a jump over it tells of a loss. Left to others: changes of owner (history.ts).

import { isJump } from "../cluster/sole-survivor.ts";
import { granted } from "../errors.ts";
import { limits } from "../limits.ts";
import { baseOffsetAt, nextOffsetAt, recordCountAt } from "../records/batch-layout.ts";
import { openRecords } from "../records/record-iterator.ts";
import type { MirrorParts } from "./site.ts";

export interface Sample {
  readonly offset: number;
  readonly timestamp: number;
}

interface Place {
  readonly topic: string;
  readonly partition: number;
}

export const sourceHasLost =
  "The source has lost records that are here. Save them, then delete the topic here; or promote";

/** A copy may end in holes. */
export const stepsBack = [1, 2, 16, 1_024];

/** A record shortly before `end`; null: there is none. Throws refusals. */
export async function sampleBefore(
  parts: MirrorParts,
  place: Place,
  end: number,
): Promise<Sample | null> {
  for (const step of end === 0 ? [] : stepsBack) {
    const found = await recordFrom(parts, place, Math.max(0, end - step));
    if (found.offset >= 0) return found;
  }
  return null;
}

/** The batch's last record, or an earlier one if it unpacks to much. Throws refusals, also for a batch that is garbage. */
export async function sampleIn({ broker }: MirrorParts, batch: Uint8Array): Promise<Sample | null> {
  const [plain] = granted(await broker.forMirrors.large.plain([batch], baseOffsetAt(batch, 0)));
  const cursor = granted(openRecords(plain, 0, { decodedBytesMax: limits.decodedBytesMax }));
  let sample: Sample | null = null;
  while (cursor.next()) sample = { offset: cursor.offset, timestamp: cursor.timestamp };
  return sample;
}

/** Another record lies at its offset here, or a loss has passed over it. Throws refusals. */
export async function differs(
  parts: MirrorParts,
  place: Place,
  sample: Sample | null,
): Promise<boolean> {
  if (sample === null) return false;
  const { offset, timestamp } = await recordFrom(parts, place, sample.offset);
  if (offset === sample.offset) return timestamp !== sample.timestamp;
  return await isInJump(parts, place, sample.offset);
}

async function isInJump(
  { broker }: MirrorParts,
  { topic, partition }: Place,
  offset: number,
): Promise<boolean> {
  const positions = [{ topic, partition, offset, maxBytes: 1 }];
  const now = { maxBytes: 1, minBytes: 0, maxWaitMs: 0 };
  const read = granted(await broker.records.fetch({ positions, ...now }));
  try {
    const [page] = read.partitions;
    if (!page.ok && page.code === "offset_out_of_range") return false;
    const batch = granted(page).batches.at(0);
    if (batch === undefined || recordCountAt(batch, 0) > 0) return false;
    const baseOffset = baseOffsetAt(batch, 0);
    return baseOffset <= offset && isJump(nextOffsetAt(batch, 0) - baseOffset);
  } finally {
    read.release();
  }
}

/** The first at or behind `from`; offset -1: there is none. Throws refusals. */
export async function recordFrom(
  { broker }: MirrorParts,
  { topic, partition }: Place,
  from: number,
): Promise<Sample> {
  const [found] = await broker.records.listOffsets([{ topic, partition, at: { offset: from } }]);
  const { offset, timestamp } = granted(found);
  return { offset, timestamp };
}
