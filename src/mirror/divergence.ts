// Whether a source still has the records that its copy has. After a recovery or a restore it may have others at those offsets.
//
// Both ends are compared before each page, so a copy goes on only where it is the source's prefix:
//
//   differs()  at the source: has it lost the copy's last record? Where it has none at that offset, only a jump, a marker
//              or an aborted batch tells.
//   lacks()    at the copy: has it the source's last record before its end? If the source has taken others, that is one of them.
//
// Promise: compaction and retention raise no alarm. Left to others: changes of owner (tails.ts).

import { visibleBatches } from "../broker/visible-batches.ts";
import { granted } from "../errors.ts";
import { isJump } from "../quantities.ts";
import { baseOffsetAt, nextOffsetAt, recordCountAt } from "../records/batch-layout.ts";
import { isLossAt } from "../records/loss-batch.ts";
import { isSameRecord, lookInto, readNow, type Fingerprint, type Place } from "./fingerprints.ts";
import type { MirrorParts } from "./site.ts";

export type Sample = Pick<Fingerprint, "offset" | "timestamp">;

export const sourceHasLost =
  "The source has lost records that are here. Save them, then delete the topic here; or promote";
export const copyHasJumped =
  "The offsets here have jumped beyond the source's, as by a recovery of this cluster, so copying stands still. Save what the source no longer has, then delete the topic here: it is copied anew";

export const hasJumped = (own: readonly number[], theirs: readonly number[] | null): boolean =>
  theirs?.some((end, partition) => isJump(own[partition] - end)) ?? false;

/** A copy may end in holes. */
const stepsBack = [1, 2, 16, 1_024];

/** A record shortly before `end`; null: there is none. Throws refusals. */
export async function sampleBefore(
  parts: MirrorParts,
  place: Place,
  end: number,
): Promise<Sample | null> {
  for (const step of end === 0 ? [] : stepsBack) {
    const found = await recordFrom(parts, place, Math.max(0, end - step));
    if (found.offset < 0) continue;
    // Far behind its start, a search stops at a marker or an aborted record too, which differs() would take for a loss.
    if (
      found.offset < end ||
      (await recordFrom(parts, place, found.offset)).offset === found.offset
    )
      return found;
  }
  return null;
}

/** The copy has another record in the place of that one, or a hole that no cleanup explains. `mayBeReplaced`: by a record that
 *  is not here yet. Throws refusals. */
export async function lacks(
  parts: MirrorParts,
  place: Place,
  theirs: Fingerprint & { readonly mayBeReplaced?: boolean },
): Promise<boolean> {
  const own = await lookInto(parts, place, { from: theirs.offset, end: theirs.offset + 1 });
  if (typeof own === "object") return !isSameRecord(own, theirs);
  const mayBeGone = theirs.isFleeting || theirs.mayBeReplaced === true;
  return own !== "expired" && !(mayBeGone && isCompacted(parts, place.topic));
}

export const isCompacted = ({ broker }: MirrorParts, topic: string): boolean =>
  broker.topics.named(topic)?.compacted ?? false;

/** Another record lies at its offset here, or a loss has passed over it. Throws refusals. */
export async function differs(
  parts: MirrorParts,
  place: Place,
  sample: Sample | null,
): Promise<boolean> {
  if (sample === null) return false;
  const { offset, timestamp } = await recordFrom(parts, place, sample.offset);
  if (offset === sample.offset) return timestamp !== sample.timestamp;
  return await isReplaced(parts, place, sample.offset);
}

/** By a jump, a marker or an aborted batch: no cleanup puts those where a committed record was. */
async function isReplaced(
  parts: MirrorParts,
  { topic, partition }: Place,
  offset: number,
): Promise<boolean> {
  const read = await readNow(parts, { topic, partition, offset, maxBytes: 1 });
  try {
    const [page] = read.partitions;
    if (!page.ok && page.code === "offset_out_of_range") return false;
    const batch = granted(page).batches.at(0);
    if (batch === undefined || baseOffsetAt(batch, 0) > offset) return false;
    if (recordCountAt(batch, 0) === 0)
      return isJump(nextOffsetAt(batch, 0) - baseOffsetAt(batch, 0));
    return !isLossAt(batch, 0) && !visibleBatches(granted(page)).includes(batch);
  } finally {
    read.release();
  }
}

/** The first at or behind `from`; offset -1: there is none. Throws refusals. */
async function recordFrom(
  { broker }: MirrorParts,
  { topic, partition }: Place,
  from: number,
): Promise<Sample> {
  const [found] = await broker.records.listOffsets([{ topic, partition, at: { offset: from } }]);
  const { offset, timestamp } = granted(found);
  return { offset, timestamp };
}
