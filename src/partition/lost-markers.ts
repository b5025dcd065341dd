// Markers that a recovery writes again: a leader's state has seen them, and the entries that held them are lost.
//
//   log     | 7: a | 9: x |         lost          | jump | 7: abort | 9: commit |
//   state                   7: abort    9: commit ^
//
// Kafka's consumers and compaction go by the log, where the producer's next marker would end the old transaction too.
//
// Promise: pure; a transaction that the state has open in what is left stays open. Left to others: when (sole-survivor.ts).

import { privateSlice } from "../bytes/slab-pool.ts";
import { entryKinds, type EntryPlace, type LogEntry } from "../journal/journal.ts";
import { portions } from "../portions.ts";
import { logIndex, offset } from "../quantities.ts";
import { stampBatch } from "../records/batch-layout.ts";
import { buildControlBatch, controlBatchBytes } from "../records/control-batch.ts";
import { encodeDataMeta } from "./entry-meta.ts";
import type { PartitionState } from "./partition-state.ts";
import { noSerial, type TransactionMarker } from "./transaction-rules.ts";

/** They fit into an entry of a MiB. */
const markersPerEntryMax = 10_000;

/** For a log that ends at `end`, before its state. That remembers no commits, so every transactional producer gets a marker:
 *  where nothing is open it ends nothing. If aborts behind `end` are forgotten already, none is known to have committed. */
export function lostMarkers(
  { producers, aborted }: PartitionState,
  end: number,
): TransactionMarker[] {
  const cut = aborted.all.filter((one) => one.firstOffset < end && one.markerOffset >= end);
  const aborting = new Set(cut.map(({ producerId }) => producerId));
  const known = producers.list().map(({ producerId }) => producerId);
  return [...new Set([...known, ...aborting])].flatMap((producerId) => {
    const { epoch: producerEpoch = 0, transaction } = producers.get(producerId) ?? {};
    const { firstOffset = -1, coordinatorEpoch = -1 } = transaction ?? {};
    if (transaction === undefined && !aborting.has(producerId)) return [];
    if (firstOffset >= 0 && firstOffset < end) return [];
    const type = aborting.has(producerId) || aborted.completeFrom > end ? "abort" : "commit";
    return { producerId, producerEpoch, coordinatorEpoch, type, serial: noSerial };
  });
}

/** Consecutive entries from `place` on; their batches are private memory. */
export function markerEntries(
  markers: readonly TransactionMarker[],
  place: EntryPlace,
): LogEntry[] {
  return portions(markers, markersPerEntryMax).map((some, n) => {
    const from = n * markersPerEntryMax;
    const own = { index: logIndex(place.index + n), baseOffset: offset(place.baseOffset + from) };
    return entryOf(some, { ...place, ...own });
  });
}

function entryOf(markers: readonly TransactionMarker[], place: EntryPlace): LogEntry {
  const bytes = new Uint8Array(markers.length * controlBatchBytes);
  const timestamp = Math.floor(place.time);
  for (const [n, marker] of markers.entries()) {
    const batch = bytes.subarray(n * controlBatchBytes, (n + 1) * controlBatchBytes);
    buildControlBatch(batch, { ...marker, timestamp });
    stampBatch(batch, 0, { baseOffset: place.baseOffset + n, leaderEpoch: place.term });
  }
  const serials = markers.map(({ serial }) => serial);
  return {
    ...place,
    kind: entryKinds.data,
    offsetCount: markers.length,
    maxTimestamp: timestamp,
    meta: encodeDataMeta({ receipts: [], serials }, place.baseOffset),
    batch: privateSlice(bytes),
  };
}
