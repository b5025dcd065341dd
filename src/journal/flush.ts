// One flush: the rows of one frame, and what follows from them once they are durable.
//
//   [notes][cut][log][reset][copied][truncate][entry][entry]...[part][drop]   each replica's writes, in queue order
//   [cut][start] [cut][hard state]                                            one packed row each, for all logs
//
// [cut] stands before the first row that speaks of a log which was cut since the checkpoint.
//
// Promise: making the rows touches no state, so a failed write leaves everything as it was; apply() makes the logs
// follow them in the same order. Left to others: when to flush (writer.ts), what follows from a row (log-table.ts).

import { privateSlice } from "../bytes/slab-pool.ts";
import type { HardState, LogEntry, LogStart, StatePart } from "./journal.ts";
import { offset } from "../quantities.ts";
import {
  controlRow,
  packCopy,
  packHardStates,
  packIdentity,
  packStarts,
  sinceCutRow,
} from "./control-rows.ts";
import type { LogRow, Row } from "./frame.ts";
import type { LogTable } from "./log-table.ts";
import type { QueuedWrite } from "./queued-write.ts";
import type { ReplicaLog } from "./replica-log.ts";
import type { RowPlace } from "./row-table.ts";

/** What all replicas share and rides along. */
export interface FlushExtras {
  /** Rows of the journal itself. */
  readonly notes: readonly LogRow[];
  /** Replicas whose commit index moved since the last row. */
  readonly committed: readonly ReplicaLog[];
  /** Replicas whose log start moved since the last row. */
  readonly trimmed: readonly ReplicaLog[];
}

export class Flush {
  readonly writes: readonly QueuedWrite[];
  readonly notes: readonly LogRow[];
  /** The notes, and what the writes say. */
  readonly rows: LogRow[];
  /** Holds a vote, a term, a note, or a row for which older files are deleted (a drop, a log start, the end of a state): synced
   *  under any durability. */
  sync: boolean;
  /** Rows that say nothing new. */
  repeats = 0;
  /** How many rows stand when each write is complete. */
  readonly #ends: number[] = [];
  readonly #declared = new Set<ReplicaLog>();
  readonly #cutsTold = new Set<ReplicaLog>();
  #writesOf: Map<ReplicaLog, QueuedWrite[]> | null = null;
  readonly #hardStates = new Map<ReplicaLog, HardState>();

  constructor(writes: readonly QueuedWrite[], extras: FlushExtras) {
    this.writes = writes;
    this.notes = extras.notes;
    this.rows = [...extras.notes];
    this.sync = extras.notes.length > 0;
    for (const write of writes) this.#addWrite(write);
    this.#addStarts(extras.trimmed);
    if (this.rows.length > 0 || this.sync) this.#addHardStates(extras.committed);
  }

  /** True: nothing to write, a commit index at most. */
  get empty(): boolean {
    return this.rows.length === 0;
  }

  #addWrite(write: QueuedWrite): void {
    const { log, reset, copy, entries, part, hardState, configuration } = write;
    if (write.bytes > 0) this.#tellCut(log);
    if (write.bytes > 0) this.#declare(log, configuration);
    if (reset !== null) this.#add(log, resetRow(reset));
    if (copy !== null)
      this.#add(log, controlRow("copied", { meta: packCopy(copy.number, copy.head) }));
    if (write.cuts) this.#add(log, truncateRow(entries[0]));
    for (const entry of entries) this.#add(log, entry);
    if (part !== null) this.#add(log, partRow(part));
    if (write.drop) this.#add(log, controlRow("drop"));
    if (hardState !== null) this.#hardStates.set(log, hardState);
    this.sync ||= write.votes || write.drop || reset !== null || part?.last === true;
    this.#ends.push(this.rows.length);
  }

  #add(log: ReplicaLog, row: Row): void {
    this.rows.push({ log: log.replica, row });
  }

  /** Again and again for a new log: else its first flush, if the disk lost it, would take all later ones along. */
  #declare(log: ReplicaLog, changed: Uint8Array | null): void {
    if (changed === null && (log.isInCheckpoint || log.dropped || this.#declared.has(log))) return;
    if (changed === null && log.declared) this.repeats++;
    this.#declared.add(log);
    const { logId, incarnation, configuration } = log;
    const identity = { logId, incarnation, configuration: changed ?? configuration };
    this.#add(log, controlRow("log", { meta: packIdentity(identity) }));
  }

  /** Else, if the disk lost the flush of a cut, later entries and commit indexes would vouch for what was given up there. */
  #tellCut(log: ReplicaLog): void {
    if (log.cut === null || this.#cutsTold.has(log)) return;
    this.#writesOf ??= Map.groupBy(this.writes, (write) => write.log);
    const since = log.sinceCut(log.cut, vouchedBy(this.#writesOf.get(log) ?? [], log));
    this.#cutsTold.add(log);
    this.repeats++;
    this.rows.push({ log: -1, row: sinceCutRow(log.replica, since) });
  }

  #addStarts(logs: readonly ReplicaLog[]): void {
    if (logs.length === 0) return;
    for (const log of logs) this.#tellCut(log);
    const starts = logs.map((log) => [log.replica, log.logStart] as const);
    this.sync = true;
    this.rows.push({ log: -1, row: controlRow("start", { meta: packStarts(starts) }) });
  }

  /** Commit indexes that moved ride along with a flush that takes place anyway. */
  #addHardStates(committed: readonly ReplicaLog[]): void {
    for (const log of committed)
      if (!this.#hardStates.has(log)) this.#hardStates.set(log, log.hardState);
    if (this.#hardStates.size === 0) return;
    for (const log of this.#hardStates.keys()) this.#tellCut(log);
    this.rows.push(hardStateRow([...this.#hardStates]));
  }

  /** The rows are durable at these places: the logs follow. Holds of entries pass to the tail rings. */
  apply(table: LogTable, places: readonly RowPlace[]): void {
    let next = 0;
    const follow = (end: number) => {
      for (; next < end; next++) {
        const { log, row } = this.rows[next];
        table.follow(log, row, places[next]);
      }
    };
    this.writes.forEach((write, i) => {
      follow(this.#ends[i]);
      complete(write);
    });
    follow(this.rows.length);
  }
}

/** The last index that the log must have once these writes are read. A hole behind it would make a copy longer for nothing. */
function vouchedBy(writes: readonly QueuedWrite[], log: ReplicaLog): number {
  if (writes.some(({ entries }) => entries.length > 0)) return log.lastIndex;
  return Math.max(log.hardState.commit, ...writes.map(({ hardState }) => hardState?.commit ?? 0));
}

function complete({ log, entries, hardState }: QueuedWrite): void {
  for (const entry of entries) log.tail.push(entry);
  if (hardState !== null) {
    log.hardState = hardState;
    log.commitMoved = true;
    log.packed = null;
  }
}

export function hardStateRow(states: readonly (readonly [ReplicaLog, HardState])[]): LogRow {
  const meta = packHardStates(states.map(([log, state]) => [log.replica, state]));
  return { log: -1, row: controlRow("hardState", { meta }) };
}

const truncateRow = ({ index, baseOffset }: LogEntry): Row =>
  controlRow("truncate", { index, baseOffset });

const resetRow = (start: LogStart): Row =>
  controlRow("reset", { index: start.index, term: start.prevTerm, baseOffset: start.offset });

function partRow({ index, number, last, bytes }: StatePart): Row {
  const place = { index, baseOffset: offset(number), offsetCount: last ? 1 : 0 };
  return controlRow("part", { ...place, batch: privateSlice(bytes) });
}
