// The writer: takes flushes from the queue, writes them, begins the next file, and stops when the disk says so.
//
//   enqueue ---> queue --(end of turn)--> flush n ---------> settled
//                             gathers     flush n + 1 ----------------> settled
//
// Promise: one flush is under way at a time and the next gathers meanwhile (group commit); state follows a flush before
// anyone hears of it; after a failed one nothing of the same replica is written behind it. Storage states:
//
//   running --no room, no descriptor--> stopped --(once a second: the next file's checkpoint stands)--> running
//   running --any other fault--> failed (until restart: a sync is never repeated)
//
// Tried and left, November 2026: handing flush n + 1 to the Worker before flush n was answered. 200 B at 64 in flight
// made 13,000 appends/s instead of 22,000 on one replica: the callers are answered by flush n, so there is rarely
// anything to hand over before. Not worth a second failure in flight.
//
// Left to others: rows (flush.ts), files (wal.ts), what is dead (compactor.ts), free space (space-watch.ts).

import { Durations } from "../durations.ts";
import { Fault, messageOf } from "../errors.ts";
import { entryKinds, type LogEntry } from "./journal.ts";
import type { World } from "../world.ts";
import { checkpointRows } from "./checkpoint.ts";
import { isShortage } from "./disk.ts";
import { Flush, hardStateRow } from "./flush.ts";
import type { LogRow } from "./frame.ts";
import type { LogTable } from "./log-table.ts";
import type { QueuedWrite } from "./queued-write.ts";
import { startsLater, type ReplicaLog } from "./replica-log.ts";
import type { RowPlace } from "./row-table.ts";
import type { JournalSettings } from "./settings.ts";
import type { TailCache } from "./tail-cache.ts";
import type { Wal } from "./wal.ts";
import { WriteQueue } from "./write-queue.ts";

/** How often a stopped writer looks for room. */
const probeMs = 1_000;

export interface WriterParts {
  readonly world: World;
  readonly wal: Wal;
  readonly table: LogTable;
  readonly cache: TailCache;
  readonly settings: JournalSettings;
  /** Resolves with true when fewer than two full files wait to be sealed, with false when they cannot be. */
  readonly roomForFullFile: () => Promise<boolean>;
  /** What to await after a flush of so many bytes, so that sealing keeps up; null: nothing. */
  readonly pace: (bytes: number) => Promise<void> | null;
  /** A write has found no room or no descriptor; it is tried again later. */
  readonly onStopped: () => void;
  /** A file became full, or bytes were written: the compactor and the space watch look around. */
  readonly onRolled: () => void;
  readonly onWritten: () => void;
  /** A drop, a new beginning or a newer state became durable. */
  readonly onDied: (log: ReplicaLog) => void;
  /** Told once: nothing is written until a restart. */
  readonly onFailed: ((fault: Fault) => void) | undefined;
}

/** Rows of the journal itself that ride with the next flush; none: it only wants that flush to be over. */
interface Note {
  /** A function is asked when its flush begins: the one under way may yet cut off what the rows speak of. */
  readonly rows: readonly LogRow[] | (() => readonly LogRow[]);
  readonly resolve: () => void;
  readonly reject: (reason: unknown) => void;
}

export class Writer {
  readonly #parts: WriterParts;
  readonly queue = new WriteQueue();
  /** Replicas whose commit index moved since the last row that told it. */
  readonly #committed = new Set<ReplicaLog>();
  /** Replicas whose log start moved since the last row or checkpoint. */
  readonly #trimmed = new Set<ReplicaLog>();
  #notes: Note[] = [];
  #scheduled = false;
  #running = false;
  #rollWanted = false;
  /** What the active file got beside its checkpoint and notes. Those must not fill it: what is not committed is written
   *  again for every file that goes, and a node without a quorum would do nothing else. */
  #news = { bytes: 0, rows: 0 };
  /** A log was dropped, cut or begun anew since the active file began. */
  #hasDeleted = false;
  /** Replicas of the flush that is under way. */
  #underWay: ReadonlySet<ReplicaLog> = new Set();
  #flushStart: number | null = null;
  /** Entries wait for a roll as for a flush, and a disk can hang in either. */
  #rollStart: number | null = null;
  #flushBytes = 0;
  /** Null while running. */
  #fault: Fault | null = null;
  #hasFailed = false;
  /** Wakes the writer while it waits for room. */
  #onNote: (() => void) | null = null;
  #waitsForRoom = true;
  #closed = false;
  readonly counters = { flushes: 0, rows: 0, bytes: 0, rolls: 0, failedFlushes: 0 };
  readonly durations = new Durations();

  constructor(parts: WriterParts) {
    this.#parts = parts;
  }

  /** The fault that stopped the writer, null while it runs. */
  get fault(): Fault | null {
    return this.#fault;
  }

  /** True: stopped for want of room or of descriptors, and trying again. */
  get stopped(): boolean {
    return this.#waitsForRoom && this.#fault !== null && isShortage(this.#fault);
  }

  get bytesPending(): number {
    return this.queue.bytes + this.#flushBytes;
  }

  /** At most so many bytes of the active file are deleted entries. */
  get deletedBytesMax(): number {
    return this.#hasDeleted ? this.#news.bytes : 0;
  }

  get oldestFlushMs(): number {
    const start = this.#rollStart ?? this.#flushStart;
    return start === null ? 0 : this.#parts.world.monotonic() - start;
  }

  /** Something of the replica waits or is under way: what comes now settles behind it. */
  busyWith(log: ReplicaLog): boolean {
    return this.queue.byLog.has(log) || this.#underWay.has(log);
  }

  push(write: QueuedWrite): void {
    if (this.#closed) return rejectWrite(write, closedFault());
    this.queue.push(write);
    this.#schedule();
  }

  trimmed(log: ReplicaLog): void {
    log.packed = null;
    this.#trimmed.add(log);
    this.#hasDeleted = true;
  }

  /** A commit index that needs no row. */
  committed(log: ReplicaLog): void {
    log.packed = null;
    log.commitMoved = true;
    this.#committed.add(log);
  }

  /** The active file counts as full, so that what it holds gets sealed. */
  roll(): void {
    this.#rollWanted = true;
    this.#schedule();
  }

  /** Resolves when every log start that moved until now is durable. */
  syncStarts(): Promise<void> {
    return this.#trimmed.size === 0 ? Promise.resolve() : this.note([]);
  }

  /** Resolves when all that was answered is on the platter, commit indexes too. */
  sync(): Promise<void> {
    const isBehind = this.#parts.settings.durability === "os" || this.#committed.size > 0;
    return isBehind ? this.note([hardStateRow([])]) : Promise.resolve();
  }

  /** Writes rows of the journal itself with the next flush; their batches are borrowed until it settles. They pass when
   *  entries must wait for the compactor, which relies on them. */
  note(rows: Note["rows"]): Promise<void> {
    if (this.#fault !== null && !this.stopped) return Promise.reject(this.#fault);
    if (this.#closed) return Promise.reject(closedFault());
    return new Promise((resolve, reject) => {
      this.#notes.push({ rows, resolve, reject });
      this.#onNote?.();
      this.#schedule();
    });
  }

  /** From now on a full disk rejects what would wait for room: a node must be able to stop on one. */
  stopWaitingForRoom(): void {
    this.#waitsForRoom = false;
    if (this.#fault !== null) this.#fail(this.#fault);
  }

  /** Flushes what is queued, and the commit indexes that no row has told yet; nothing is written behind them. */
  async close(): Promise<void> {
    try {
      while (this.#fault === null && this.#hasWrites()) await this.note([]);
      if (this.#fault === null) await this.sync();
      // Only a flush behind the synced one tells a start that nothing before is torn: else damage would pass for the end.
      if (this.#fault === null) await this.sync();
    } catch (error) {
      // The next start finds what a crash would have left.
      if (!(error instanceof Fault)) throw error;
    }
    this.#closed = true;
    // What came during the last flush.
    this.#rejectAll(closedFault());
    this.#onNote?.();
  }

  #schedule(): void {
    if (this.#scheduled || this.#running || this.#fault !== null) return;
    this.#scheduled = true;
    this.#parts.world.defer(() => {
      this.#scheduled = false;
      if (!this.#running) void this.#run();
    });
  }

  async #run(): Promise<void> {
    this.#running = true;
    try {
      while (this.#fault === null && this.#hasWork()) {
        if (this.#mustRoll() && (await this.#roll())) continue;
        if (!this.#hasWrites()) return;
        const before = this.#news.bytes;
        await this.#flush(this.queue.take(this.#parts.settings.flushBytesMax));
        const pause = this.#parts.pace(this.#news.bytes - before);
        if (pause !== null) await this.#holdEntries(pause);
      }
    } catch (error) {
      this.#fail(asFault(error));
    } finally {
      this.#running = false;
    }
  }

  #hasWork(): boolean {
    return !this.#closed && (this.#hasWrites() || this.#mustRoll());
  }

  #hasWrites(): boolean {
    return !this.queue.empty || this.#notes.length > 0;
  }

  #mustRoll(): boolean {
    const { settings, wal, world } = this.#parts;
    const { bytes, rows } = this.#news;
    if (this.#rollWanted) return true;
    const old = rows > 0 && world.monotonic() - wal.active.since > settings.fileMsMax;
    return bytes >= settings.fileBytesMax || rows >= settings.fileRowsMax || old;
  }

  /** False: the full files before this one cannot be sealed, so that it takes what comes. That is not much: clients are
   *  refused. But on a full disk nothing could be deleted if it had to wait. */
  async #roll(): Promise<boolean> {
    this.#rollStart = this.#parts.world.monotonic();
    try {
      const hasRoom = await this.#holdEntries(this.#parts.roomForFullFile());
      if (this.#fault !== null || this.#closed) return true;
      if (hasRoom === false) return false;
      await this.begin([]);
    } catch (error) {
      this.#stop(asFault(error));
    } finally {
      this.#rollStart = null;
    }
    return true;
  }

  /** Entries wait for the compactor's answer; notes go on, for it relies on them. Null: the writer stopped first. */
  async #holdEntries<T>(until: Promise<T>): Promise<T | null> {
    const answer: { is: T | null } = { is: null };
    const told = until.then((is) => (answer.is = is));
    while (answer.is === null && this.#fault === null && !this.#closed) {
      if (this.#notes.length > 0) await this.#flush([]);
      else await Promise.race([told, new Promise<void>((wake) => (this.#onNote = wake))]);
    }
    return answer.is;
  }

  /** The next file takes its first frame: the checkpoint, and `rows` behind it. */
  async begin(rows: readonly LogRow[]): Promise<void> {
    const { wal, table } = this.#parts;
    const starts = liveOf(this.#trimmed).map((log) => [log, log.logStart] as const);
    const commits = liveOf(this.#committed).map((log) => [log, log.hardState] as const);
    const checkpoint = checkpointRows(table);
    const places = await wal.begin([...checkpoint, ...rows]);
    this.#news = { bytes: 0, rows: 0 };
    this.#hasDeleted = false;
    this.#rollWanted = false;
    for (const log of table.logs.values()) {
      log.isInCheckpoint = log.declared;
      log.cut = null;
    }
    rows.forEach(({ log, row }, i) => table.follow(log, row, places[checkpoint.length + i]));
    for (const [log, start] of starts) log.durableStart = start;
    for (const [log, told] of commits) if (log.hardState === told) log.commitMoved = false;
    this.#forgetTold();
    this.counters.rolls++;
    this.#parts.onRolled();
  }

  async #flush(writes: readonly QueuedWrite[]): Promise<void> {
    const notes = this.#notes.splice(0);
    const flush = new Flush(writes, {
      notes: notes.flatMap(({ rows }) => (typeof rows === "function" ? rows() : rows)),
      committed: liveOf(this.#committed),
      trimmed: liveOf(this.#trimmed),
    });
    this.#underWay = new Set(writes.map((write) => write.log));
    let places: readonly RowPlace[] = [];
    try {
      if (!flush.empty) places = await this.#write(flush);
    } catch (error) {
      this.#flushFailed(writes, notes, asFault(error));
      return;
    }
    this.#flushed(flush, places);
    for (const note of notes) note.resolve();
  }

  async #write(flush: Flush): Promise<RowPlace[]> {
    const { wal, settings, world } = this.#parts;
    this.#flushStart = world.monotonic();
    this.#flushBytes = flush.writes.reduce((sum, write) => sum + write.bytes, 0);
    const before = wal.active.bytes;
    try {
      const sync = flush.sync || settings.durability === "full";
      const places = await wal.write(flush.rows, { sync });
      this.#count(flush, wal.active.bytes - before);
      return places;
    } finally {
      this.#flushStart = null;
      this.#flushBytes = 0;
    }
  }

  #count({ rows, notes, repeats }: Flush, grownBytes: number): void {
    this.counters.flushes++;
    this.durations.add(this.#parts.world.monotonic() - this.#flushStart!);
    this.counters.rows += rows.length;
    this.counters.bytes += grownBytes;
    if (rows.length === notes.length) return;
    const noted = notes.reduce((sum, { row }) => sum + (row.batch?.bytes.length ?? 0), 0);
    this.#news.bytes += grownBytes - noted;
    this.#news.rows += rows.length - notes.length - repeats;
  }

  #flushed(flush: Flush, places: readonly RowPlace[]): void {
    const { table, cache } = this.#parts;
    this.#underWay = new Set();
    flush.apply(table, places);
    for (const { log, drop, reset, part } of flush.writes) {
      if (log.commitMoved) this.#committed.add(log);
      this.#hasDeleted ||= drop || reset !== null;
      if (drop || reset !== null || part?.last === true) this.#parts.onDied(log);
    }
    this.#forgetTold();
    const appends = flush.writes.filter(({ entries }) => entries.length > 0);
    const count = appends.reduce((sum, { entries }) => sum + entries.length, 0);
    cache.added([...new Set(appends.map(({ log }) => log))], count);
    for (const { settle } of flush.writes) settle.resolve();
    this.#parts.onWritten();
  }

  #forgetTold(): void {
    for (const log of this.#committed)
      if (!log.commitMoved || log.dropped) this.#committed.delete(log);
    for (const log of this.#trimmed)
      if (!startsLater(log.logStart, log.durableStart) || log.dropped) this.#trimmed.delete(log);
  }

  #flushFailed(writes: readonly QueuedWrite[], notes: readonly Note[], fault: Fault): void {
    this.#underWay = new Set();
    this.counters.failedFlushes++;
    for (const write of writes) rejectWrite(write, unknownEffects(fault));
    for (const log of new Set(writes.map((write) => write.log))) this.#rejectQueued(log, fault);
    this.#notes.unshift(...notes);
    this.#stop(fault);
  }

  /** Everything that the replica still has queued fails: behind a failed write its index would leave a hole. */
  #rejectQueued(log: ReplicaLog, fault: Fault): void {
    for (const write of this.queue.takeAllOf(log)) rejectWrite(write, fault);
    log.abandonPartial();
    log.queued = log.durableEnd();
  }

  #stop(fault: Fault): void {
    this.#fault = fault;
    if (!this.stopped) return this.#fail(fault);
    // Client data hears at once; what retention needs waits for room.
    for (const [log, writes] of this.queue.byLog)
      if (writes.some(({ entries }) => holdsData(entries))) this.#rejectQueued(log, fault);
    this.#parts.onStopped();
    this.#parts.world.setTimer(probeMs, () => void this.#probe());
  }

  #fail(fault: Fault): void {
    this.#fault = fault;
    // A shortage ends here only while the journal opens or closes. A close cuts off a roll that is under way.
    if (!this.#hasFailed && !this.#closed && !isShortage(fault)) this.#parts.onFailed?.(fault);
    this.#hasFailed = true;
    this.#rejectAll(fault);
  }

  #rejectAll(fault: Fault): void {
    for (const log of this.queue.byLog.keys()) this.#rejectQueued(log, fault);
    for (const note of this.#notes.splice(0)) note.reject(fault);
  }

  /** Looks for room; with some, the next file's checkpoint decides. */
  async #probe(): Promise<void> {
    if (!this.stopped || this.#running || this.#closed) return;
    this.#running = true;
    try {
      await this.begin([]);
      this.#fault = null;
    } catch (error) {
      this.#stop(asFault(error));
    } finally {
      this.#running = false;
    }
    if (this.#hasWork()) this.#schedule();
  }
}

/** A write that carries records of clients: refused first when room is short. */
export function holdsData(entries: readonly LogEntry[]): boolean {
  return entries.some((entry) => entry.kind === entryKinds.data);
}

const liveOf = (logs: Set<ReplicaLog>): ReplicaLog[] => [...logs].filter((log) => !log.dropped);

const closedFault = (): Fault => new Fault("shutting_down", "The journal is closed");

function rejectWrite(write: QueuedWrite, fault: Fault): void {
  for (const entry of write.entries) entry.batch?.release();
  write.settle.reject(fault);
}

function unknownEffects(fault: Fault): Fault {
  const { code, message, members } = fault;
  return new Fault(code, message, { cause: fault, sideEffects: "unknown", members });
}

/** A disk throws Faults; anything else is a bug in it, and the journal stops all the same. */
function asFault(error: unknown): Fault {
  if (error instanceof Fault)
    return new Fault(error.code, error.message, { cause: error, members: error.members });
  const detail = messageOf(error);
  return new Fault("storage_failed", `Cannot write the journal: ${detail}`, { cause: error });
}
