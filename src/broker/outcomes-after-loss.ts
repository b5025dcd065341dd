// How transactions that a loss left open had ended, as far as the markers in other partitions tell.
//
// From level 4 on, batches and a coordinator's markers name their transaction by its serial (transaction-rules.ts).
// Where either does not, the marker belongs to the open one if it ends records of the same
// epoch and either raises that epoch (KIP-890: an epoch has one transaction) or ends records written during the same time.
// Otherwise it may be the next transaction's. It then counts only while nothing shows that the producer went on.
//
// Promise: an outcome that is not proven says so. Left to others: writing the markers (transactions-after-loss.ts).

import { entryKinds, isCleaned, type LogEntry } from "../journal/journal.ts";
import { decodeDataMeta, type DataMeta } from "../partition/entry-meta.ts";
import { noSerial } from "../partition/transaction-rules.ts";
import { eachBatch } from "../records/batch-layout.ts";
import { markerAt, type MarkerType } from "../records/control-batch.ts";

/** What one transaction wrote to one partition. Times are those of the entries, ms; NaN where compaction took them. */
interface Part {
  readonly logId: string;
  readonly producerId: number;
  readonly epoch: number;
  readonly firstTime: number;
  readonly lastTime: number;
  readonly lastOffset: number;
  /** Of its last batch; noSerial: it names none. */
  readonly serial: number;
  /** Entries are missing between its first record and its marker, or the log's end. */
  hasHole: boolean;
  readonly marker: {
    readonly type: MarkerType;
    readonly epoch: number;
    readonly time: number;
    readonly serial: number;
  } | null;
}

export interface Outcome extends Pick<Part, "logId" | "producerId" | "lastOffset"> {
  readonly type: MarkerType;
  readonly proven: boolean;
  /** Proven by a serial, and so by no clock: it counts for more than what is left of its coordinator. */
  readonly isNamed?: boolean;
  /** Left out in the file of an older version. */
  readonly serial?: number;
}

/** Each log's id and entries, anew at every call. */
type Logs = () => Iterable<readonly [string, Iterable<LogEntry>]>;

/** One for each transaction and partition without a marker. Cost: reads the logs once, and again if there is any. */
export function outcomesOf(logs: Logs): Outcome[] {
  const open: { readonly part: Part; readonly others: Part[] }[] = [];
  for (const part of allParts(logs)) if (part.marker === null) open.push({ part, others: [] });
  if (open.length === 0) return [];
  const byProducer = Map.groupBy(open, ({ part }) => part.producerId);
  for (const other of allParts(logs))
    for (const { part, others } of byProducer.get(other.producerId) ?? [])
      if (other.logId !== part.logId && !mayBeEarlier(other, part)) others.push(other);
  return open.map(({ part, others }) => {
    const { logId, producerId, lastOffset, serial } = part;
    return { logId, producerId, lastOffset, serial, ...decide(part, others) };
  });
}

const areNamed = (open: Part, marker: Part["marker"]): boolean =>
  open.serial !== noSerial && marker !== null && marker.serial !== noSerial;

function mayBeEarlier({ epoch, marker }: Part, open: Part): boolean {
  if (areNamed(open, marker)) return marker!.serial < open.serial;
  if (epoch !== open.epoch) return epoch < open.epoch;
  if (marker === null || marker.epoch > epoch) return false;
  return !(marker.time > open.firstTime && marker.time >= open.lastTime);
}

/** `others`: of the same transaction or of later ones. */
function decide(open: Part, others: readonly Part[]): Pick<Outcome, "type" | "proven" | "isNamed"> {
  const proven = !open.hasHole;
  const own = others.find(({ marker }) => areNamed(open, marker) && marker!.serial === open.serial);
  if (own !== undefined) return { type: own.marker!.type, proven, isNamed: proven };
  let endTime = Infinity;
  for (const { epoch, marker, firstTime, hasHole } of others) {
    if (marker === null || epoch !== open.epoch || hasHole || areNamed(open, marker)) continue;
    // An abort raises the epoch also where it fences a producer that had many transactions in it.
    const endsEpoch = marker.type === "commit" && marker.epoch === epoch + 1;
    if (endsEpoch || firstTime < open.lastTime) return { type: marker.type, proven };
    endTime = Math.min(endTime, marker.time);
  }
  const isOneCommit = others.every(
    ({ epoch, marker, firstTime }) =>
      epoch === open.epoch && marker?.type !== "abort" && firstTime <= endTime,
  );
  return {
    type: endTime < Infinity && isOneCommit && !open.hasHole ? "commit" : "abort",
    proven: false,
  };
}

function* allParts(logs: Logs): Generator<Part> {
  for (const [logId, entries] of logs()) {
    const open = new Map<number, Part>();
    let nextIndex = 0;
    for (const entry of entries) {
      if ((entry.firstIndex ?? entry.index) > nextIndex)
        for (const part of open.values()) part.hasHole = true;
      nextIndex = entry.index + 1;
      yield* follow(open, entry, logId);
    }
    yield* open.values();
  }
}

/** Yields the parts that the entry ends. `open`: by producer id. */
function* follow(open: Map<number, Part>, entry: LogEntry, logId: string): Generator<Part> {
  if (entry.kind !== entryKinds.data || entry.batch === null) return;
  const { bytes } = entry.batch;
  const time = isCleaned(entry) ? NaN : entry.time;
  const last = { lastTime: time, lastOffset: entry.baseOffset + entry.offsetCount - 1 };
  let meta: DataMeta | undefined;
  let markers = 0;
  for (const header of eachBatch(bytes)) {
    if (!header.ok || !header.transactional) continue;
    const { producerId, producerEpoch: epoch } = header;
    const part = open.get(producerId);
    if (!isCleaned(entry)) meta ??= decodeDataMeta(entry);
    const serial =
      (header.control ? meta?.serials[markers++] : meta?.batchSerials?.get(header.baseOffset)) ??
      noSerial;
    if (!header.control) {
      const first = { logId, producerId, epoch, firstTime: time, hasHole: false, marker: null };
      open.set(producerId, { ...(part ?? first), ...last, serial });
    } else if (part !== undefined) {
      open.delete(producerId);
      yield { ...part, marker: { type: markerAt(bytes, header.at).type, epoch, time, serial } };
    }
  }
}
