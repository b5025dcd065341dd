// Rows of one flat file, by their places: heads first, then each batch, every sum compared.
//
// Promise: what is handed out is as it was written; the first row that is not ends the reading and is named.

import type { EntryKind, LogEntry } from "./journal.ts";
import { privateSlice } from "../bytes/slab-pool.ts";
import { entryKindOf } from "./control-rows.ts";
import { batchFault, type RowHead } from "./frame.ts";
import { FrameReader, windowBytes, type FileReading, type HeadsCopy } from "./frame-reader.ts";
import { withOwnBatches } from "./own-batches.ts";
import { damagedEntry, type DamagedRange } from "./replica-log.ts";
import type { PlacedRow, RowPlace } from "./row-table.ts";

export interface EntriesRead {
  /** In order; their batches are the reading's own memory. */
  readonly entries: readonly LogEntry[];
  /** What stands behind them and cannot be read; null when nothing was wrong. */
  readonly damage: DamagedRange | null;
}

/** Entries of a log at these places, in order. Cost: heads of their frames once, and their batches. */
export function* readEntries(
  bytes: number,
  log: number,
  places: readonly PlacedRow[],
): FileReading<EntriesRead> {
  const file = new FrameReader(bytes, log);
  const entries: LogEntry[] = [];
  const ofWindow: LogEntry[] = [];
  let window: ArrayBufferLike | null = null;
  let damage: DamagedRange | null = null;
  let heads = new Map<number, RowHead>();
  let framePosition = -1;
  const runEnds = runEndsOf(places);
  for (const [i, place] of places.entries()) {
    file.wantedEnd = runEnds[i];
    if (framePosition !== place.framePosition) {
      framePosition = place.framePosition;
      heads = entryHeadsOf(yield* file.frameAt(framePosition));
    }
    const head = heads.get(place.index);
    const batch = yield* file.at(place.batchPosition, place.batchBytes);
    const detail = head === undefined ? "its head cannot be read" : batchFault(batch, head);
    if (detail !== null) {
      damage = damagedEntry(head ?? { ...place, offsetCount: 0 }, detail);
      break;
    }
    if (batch.buffer !== window) entries.push(...withOwnBatches(ofWindow.splice(0)));
    window = batch.buffer;
    ofWindow.push(entryOf(head!, batch));
  }
  entries.push(...withOwnBatches(ofWindow));
  return { entries, damage };
}

/** By index; of two rows the later one counts. A follower that catches up writes tens of thousands into one frame. */
function entryHeadsOf(frame: HeadsCopy | null): Map<number, RowHead> {
  const heads = (frame?.heads ?? []).filter(({ kind }) => entryKindOf(kind) !== null);
  return new Map(heads.map((head) => [head.index, head]));
}

/** For each place: where the last batch ends that follows it without a long gap. */
function runEndsOf(places: readonly PlacedRow[]): readonly number[] {
  const ends = places.map(({ batchPosition, batchBytes }) => batchPosition + batchBytes);
  for (let i = ends.length - 2; i >= 0; i--)
    if (places[i + 1].framePosition - ends[i] < windowBytes.small) ends[i] = ends[i + 1];
  return ends;
}

/** A part of a state; null when it is not as it was written. */
export function* readPart(bytes: number, place: RowPlace): FileReading<Uint8Array | null> {
  const file = new FrameReader(bytes);
  const frame = yield* file.frameAt(place.framePosition);
  const head = frame?.heads.find(
    (one) => one.batchPosition === place.batchPosition && one.batchBytes === place.batchBytes,
  );
  const part = yield* file.at(place.batchPosition, place.batchBytes);
  return head !== undefined && batchFault(part, head) === null ? part : null;
}

function entryOf(head: RowHead, batch: Uint8Array): LogEntry {
  const { index, term, baseOffset, offsetCount, time, maxTimestamp, meta, batchBytes } = head;
  const kind = entryKindOf(head.kind) as EntryKind;
  const slice = batchBytes === 0 ? null : privateSlice(batch);
  return { index, term, kind, baseOffset, offsetCount, time, maxTimestamp, meta, batch: slice };
}
