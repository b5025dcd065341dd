// One write of a replica on its way to the disk, after it was asserted that it follows from what is queued before it.
//
// Promise: "nothing is inferred from order": a hole, a lost commit or a swapped offset is a bug found here, before a
// row is made of it. Every batch is held until the write settles. Left to others: order and bounds (write-queue.ts),
// rows (flush.ts).

import { assert } from "../assert.ts";
import type {
  HardState,
  IncomingCopy,
  LogEntry,
  LogStart,
  ReplicaWrite,
  StatePart,
} from "./journal.ts";
import type { ReplicaLog } from "./replica-log.ts";

export interface QueuedWrite {
  readonly log: ReplicaLog;
  /** The log ends; everything else is empty. */
  readonly drop: boolean;
  readonly reset: LogStart | null;
  readonly copy: IncomingCopy | null;
  readonly entries: readonly LogEntry[];
  /** The first entry replaces the log's tail. */
  readonly cuts: boolean;
  readonly hardState: HardState | null;
  /** Term or vote differ from what was queued before. */
  readonly votes: boolean;
  readonly configuration: Uint8Array | null;
  readonly part: StatePart | null;
  /** What it takes of the queue; 0: nothing but a commit index, or nothing at all, and no row comes of it. */
  readonly bytes: number;
  /** Called once, after the state follows. */
  readonly settle: Omit<PromiseWithResolvers<void>, "promise">;
}

/** Bytes that a row occupies in the queue beside its batch and meta. */
const rowBytes = 100;

/** Asserts, holds the batches and moves the queued end of the log. */
export function queuedWrite(
  log: ReplicaLog,
  write: ReplicaWrite,
  settle: QueuedWrite["settle"],
): QueuedWrite {
  const { reset = null, entries = [], hardState = null, configuration = null } = write;
  const { state: part = null, copy = null } = write;
  if (reset !== null) followReset(log, reset);
  const cuts = entries.length > 0 && followEntries(log, entries);
  const votes = hardState !== null && followHardState(log, hardState);
  if (part !== null) followPart(log, part);
  for (const entry of entries) entry.batch?.retain();
  const rowful =
    reset !== null || entries.length > 0 || votes || configuration !== null || part !== null;
  const bytes = rowful ? bytesOf(entries) + (part?.bytes.length ?? 0) : 0;
  const drop = false;
  return {
    log,
    drop,
    reset,
    copy,
    entries,
    cuts,
    hardState,
    votes,
    configuration,
    part,
    bytes,
    settle,
  };
}

/** Whether the part goes on with the state that is being written. It may not though its writer did nothing wrong: a
 *  write that failed takes an unfinished state along, and whoever sends its parts hears of his own alone. */
export function followsState({ queued }: ReplicaLog, { index, number }: StatePart): boolean {
  const { unfinished } = queued;
  return number === 0 || (unfinished?.index === index && unfinished.parts === number);
}

/** The end of a log. */
export function queuedDrop(log: ReplicaLog, settle: QueuedWrite["settle"]): QueuedWrite {
  return { ...queuedWrite(log, { replica: log.replica }, settle), drop: true, bytes: rowBytes };
}

function bytesOf(entries: readonly LogEntry[]): number {
  let bytes = rowBytes;
  for (const { batch, meta } of entries)
    bytes += rowBytes + (batch?.bytes.length ?? 0) + (meta?.length ?? 0);
  return bytes;
}

function followPart({ queued }: ReplicaLog, { index, number, last }: StatePart): void {
  queued.unfinished = last ? null : { index, parts: number + 1 };
}

function followReset({ queued }: ReplicaLog, start: LogStart): void {
  queued.lastIndex = start.index - 1;
  queued.lastTerm = start.prevTerm;
  queued.nextOffset = start.offset;
}

/** Returns whether the entries replace a tail. */
function followEntries(log: ReplicaLog, entries: readonly LogEntry[]): boolean {
  const { queued, logId } = log;
  const first = entries[0];
  const cuts = first.index <= queued.lastIndex;
  assert(
    first.index <= queued.lastIndex + 1,
    () =>
      `Cannot append to ${logId}: index must be at most ${queued.lastIndex + 1}, got ${first.index}`,
  );
  assert(
    !cuts || first.index > log.hardState.commit,
    () =>
      `Cannot cut ${logId}: index must be above commit ${log.hardState.commit}, got ${first.index}`,
  );
  let { lastIndex, lastTerm, nextOffset } = queued;
  if (cuts) [lastIndex, lastTerm, nextOffset] = [first.index - 1, 0, first.baseOffset];
  for (const { index, term, baseOffset, offsetCount } of entries) {
    assert(
      index === lastIndex + 1 && term >= lastTerm && baseOffset === nextOffset,
      () =>
        `Cannot append to ${logId}: entry must follow index ${lastIndex}, term ${lastTerm}, offset ` +
        `${nextOffset}, got index ${index}, term ${term}, offset ${baseOffset}`,
    );
    lastIndex = index;
    lastTerm = term;
    nextOffset = baseOffset + offsetCount;
  }
  queued.lastIndex = lastIndex;
  queued.lastTerm = lastTerm;
  queued.nextOffset = nextOffset;
  return cuts;
}

/** Returns whether term or vote changed. */
function followHardState({ queued, logId }: ReplicaLog, hardState: HardState): boolean {
  assert(
    hardState.term >= queued.term && hardState.commit <= queued.lastIndex,
    () =>
      `Hard state of ${logId} must have term >= ${queued.term} and commit <= ${queued.lastIndex}, ` +
      `got term ${hardState.term}, commit ${hardState.commit}`,
  );
  const votes = hardState.term !== queued.term || hardState.vote !== queued.vote;
  queued.term = hardState.term;
  queued.vote = hardState.vote;
  return votes;
}
