// Opens the journal over a disk and its segments: recovery, the first frame, then the parts that the Journal's verbs
// are made of.
//
//   recover() -> first frame of a new file: the checkpoint, the last frame again -> Journal     (segments open meanwhile)
//
// Promise: journal.ts. That frame comes before anything is acknowledged or voted: what recovery saw may have been in
// the operating system's cache only, and a vote must not be given on it twice. Left to others: see each part's head.

import { assert } from "../assert.ts";
import type { SlabPool } from "../bytes/slab.ts";
import { Fault, isFull } from "../errors.ts";
import type {
  FoundTimestamp,
  Journal,
  JournalHealth,
  LogEnd,
  LogEntry,
  LogStart,
  ReadRequest,
  ReadResult,
  ReplicaState,
  ReplicaWrite,
  StatePart,
} from "./journal.ts";
import {
  localReplicaId,
  type LogIndex,
  type LocalReplicaId,
  type Offset,
  type Term,
} from "../quantities.ts";
import { cacheLimit, sleep, type World } from "../world.ts";
import { checkpointRows } from "./checkpoint.ts";
import { Compactor, type CompactorEvents } from "./compactor.ts";
import { ballastName, type Disk } from "./disk.ts";
import { damageRow } from "./control-rows.ts";
import { encodeFrame } from "./frame.ts";
import { FullFiles } from "./full-files.ts";
import type { LogTable } from "./log-table.ts";
import { batchBytesOf } from "./own-batches.ts";
import { followsState, queuedDrop, queuedWrite } from "./queued-write.ts";
import { Reading } from "./reading.ts";
import { missingTail, nameHoles, recover, type Recovered } from "./recovery.ts";
import { noEntry, ReplicaLog, startsLater, type DamagedRange } from "./replica-log.ts";
import { journalSettings, type JournalSettings } from "./settings.ts";
import { SpaceWatch } from "./space-watch.ts";
import { OpenStateCopies, StateFiles } from "./state-copies.ts";
import type { Store } from "./store.ts";
import { TailCache } from "./tail-cache.ts";
import { Wal } from "./wal.ts";
import { holdsData, Writer } from "./writer.ts";
import { LogCleaner } from "./cleaning/log-cleaner.ts";
import { LogCopies } from "./log-copies.ts";

export interface OpenJournalOptions extends Partial<JournalSettings>, CompactorEvents {
  readonly world: World;
  readonly store: Store;
  /** Where batches live. */
  readonly slabs: SlabPool;
  /** A write has failed, and none is made until a restart. Told once. */
  readonly onFailed?: (fault: Fault) => void;
  /** Free space has fallen below its mark, and why clients are refused; null: it is above it again. */
  readonly onSpace?: (refusal: Fault | null) => void;
  /** See Journal.hasLostFlushes. Told before the first frame, behind which no opening finds that again; if it throws, that frame is
   *  not written. After storage_full it is told once more. */
  readonly onLostFlushes?: () => void;
}

/** Recovers what the disk holds and opens for writing. Rejects with Fault storage_damaged when the state cannot be
 *  told, storage_full or storage_failed when the first frame cannot be written. Cost: heads of at most three files. */
export async function openJournal(options: OpenJournalOptions): Promise<Journal> {
  const recovered = await recover(options.store.disk, options.world.monotonic());
  const journal = new OpenJournal(options, recovered);
  await journal.start(recovered);
  return journal;
}

/** How often, and how many times, it is looked whether entries that are wanted in segments have got there. */
const sealing = { lookMs: 50, looksMax: 200 } as const;

/** Of a full file's bytes: a smaller one is not sealed early, for each costs a checkpoint. */
const freedShareMin = 1 / 64;

const stateOfSpace = { ok: "ok", low: "low_space", full: "full" } as const;

class OpenJournal implements Journal {
  readonly cleaner: LogCleaner;
  readonly copies: LogCopies;
  readonly stateCopies: OpenStateCopies;
  readonly #stateFiles: StateFiles;
  readonly #world: World;
  readonly #settings: JournalSettings;
  readonly #disk: Disk;
  readonly #slabs: SlabPool;
  readonly #table: LogTable;
  readonly #wal: Wal;
  readonly #cache: TailCache;
  readonly #writer: Writer;
  readonly #reading: Reading;
  readonly #files: FullFiles;
  readonly #compactor: Compactor;
  readonly #space: SpaceWatch;
  readonly #notes: readonly string[];
  readonly #onLostFlushes: (() => void) | undefined;
  /** The newest frame that was there at the start. */
  readonly #found: number;
  /** Losses that the start found or noteLoss() was told of, and those that were met in rows since. While both are 0, nobody looks
   *  for damaged replicas. */
  #damageNoted = 0;
  #damageMet = 0;
  #closing: Promise<void> | null = null;

  constructor(options: OpenJournalOptions, recovered: Recovered) {
    const { world, store, slabs, onFailed } = options;
    const { disk, segments } = store;
    const settings = journalSettings(options);
    const { table } = recovered;
    const cache = new TailCache(slabs, cacheLimit(world, settings.cacheBytesMax));
    const wal = new Wal({ world, disk, durability: settings.durability }, recovered);
    const onDamage = (log: ReplicaLog, range: DamagedRange) => this.#onDamage(log, range);
    this.#world = world;
    this.#settings = settings;
    this.#disk = disk;
    this.#slabs = slabs;
    this.#table = table;
    this.#wal = wal;
    this.#cache = cache;
    this.#notes = recovered.notes;
    this.#onLostFlushes = options.onLostFlushes;
    // The last frame is written again, under its own number.
    this.#found = recovered.lastFrame;
    this.#space = new SpaceWatch({
      world,
      disk,
      freeBytesMin: settings.freeBytesMin,
      onCrossed: () => options.onSpace?.(this.#shortOfSpace()),
      onFull: () => this.#freeDeleted(),
    });
    this.#reading = new Reading({ world, disk, wal, segments, cache, onDamage });
    this.#writer = new Writer({
      world,
      wal,
      table,
      cache,
      settings,
      roomForFullFile: () => this.#compactor.room(),
      pace: (bytes) => this.#compactor.pace(bytes),
      onRolled: () => {
        this.#compactor.rolled();
        void this.#space.look();
      },
      onStopped: () => void this.#space.look(),
      onWritten: () => this.#space.onWritten(),
      onDied: (log) => this.#compactor.died(log),
      onFailed,
    });
    const [writer, reading, space] = [this.#writer, this.#reading, this.#space];
    const files = new FullFiles({ wal, table, writer, reading, onDamage });
    this.#files = files;
    const busy = () => writer.queue.bytes > settings.flushBytesMax;
    const freeBytes = () => this.#space.freeBytes;
    const parts = { world, settings, table, wal, writer, reading, segments, space, files };
    const compactor = new Compactor({ ...options, ...parts, busy, freeBytes, onDamage });
    this.#compactor = compactor;
    const seal = (log: ReplicaLog, index: number) => this.#seal(log, index);
    this.cleaner = new LogCleaner({ ...parts, compactor, seal });
    this.copies = new LogCopies({ ...parts, compactor, seal });
    this.#stateFiles = new StateFiles({ disk, table });
    this.stateCopies = new OpenStateCopies({
      table,
      files: this.#stateFiles,
      readPart: (log, part) => reading.statePart(log, part),
      isFull: () => this.healthState === "full",
    });
  }

  async start({ rows, unsynced }: Recovered): Promise<void> {
    if (unsynced) for (const file of this.#wal.files) await this.#wal.sync(file);
    await this.#begin(rows);
    await this.#compactor.findSealed();
    await this.#stateFiles.open();
    for (const log of this.#table.logs.values()) {
      nameHoles(log);
      this.#damageNoted += log.damage.length;
      // Whoever wrote it is gone.
      log.abandonPartial();
      log.queued = log.durableEnd();
    }
    this.#compactor.wake();
    await this.#space.look();
  }

  /** Where others have filled the disk, the first refusal frees the room that the disk keeps (file-disk.ts). */
  async #begin(rows: Recovered["rows"]): Promise<void> {
    try {
      await this.#tellAndBegin(rows);
    } catch (error) {
      if (!isFull(error)) throw error;
      await this.#tellAndBegin(rows).catch((again: unknown) => {
        throw isFull(again) ? this.#noRoomToStart(rows, again) : again;
      });
    }
  }

  async #tellAndBegin(rows: Recovered["rows"]): Promise<void> {
    try {
      if (this.hasLostFlushes) this.#onLostFlushes?.();
    } catch (error) {
      if (isFull(error)) await this.#disk.remove([ballastName]);
      throw error;
    }
    await this.#writer.begin(rows);
  }

  /** Wants room for the first frame, and as much beside it as the disk would have kept. */
  #noRoomToStart(rows: Recovered["rows"], cause: Fault): Fault {
    const { fileBytesMax, freeBytesMin } = this.#settings;
    const place = { salt: 0n, number: 0, position: 0, flags: 0, apart: true };
    const frame = encodeFrame([...checkpointRows(this.#table), ...rows], place);
    const wantedBytes = frame.end + fileBytesMax / 4;
    const detail =
      `Cannot start: the disk is full. Nothing is lost. Free ${wantedBytes} bytes on it, but delete no file of the data folder, and start again. ` +
      `Topics and records can then be deleted; new records are taken while ${freeBytesMin} bytes are free`;
    return new Fault("storage_full", detail, { cause, members: { wantedBytes } });
  }

  /** Settles when the committed entries up to the index lie in segments, or after ten seconds. */
  async #seal(log: ReplicaLog, index: number): Promise<void> {
    for (let looks = 0; looks < sealing.looksMax; looks++) {
      if (log.rows.first > index || log.dropped || this.#closing !== null) return;
      if (index > log.hardState.commit) return;
      if (this.#files.full().length === 0) this.#writer.roll();
      await sleep(this.#world, sealing.lookMs);
    }
  }

  /** Deleted entries give their room back when their file is sealed, and a node that refuses records never fills the active one.
   *  Not where what lives in it has no room for its segments. */
  #freeDeleted(): void {
    this.#compactor.mergeIfRoomGrew();
    const isWorthIt = this.#writer.deletedBytesMax >= this.#settings.fileBytesMax * freedShareMin;
    if (!isWorthIt || this.#files.full().length > 0) return;
    const livingBytes = this.#table.logs.values().reduce((sum, { rows }) => sum + rows.bytes, 0);
    if (livingBytes < this.#space.freeBytes) this.#writer.roll();
  }

  /** What was lost is a row too, written once, when it is seen. */
  #onDamage(log: ReplicaLog, range: DamagedRange): void {
    if (!log.noteDamage(range)) return;
    this.#damageMet++;
    this.#noteDamage(log, range).catch(() => undefined);
  }

  #noteDamage(log: ReplicaLog, { firstIndex }: DamagedRange): Promise<void> {
    return this.#writer.note(() =>
      log.damagedRanges
        .filter((range) => range.firstIndex === firstIndex)
        .map((range) => ({ log: log.replica, row: damageRow(range) })),
    );
  }

  *replicas(): IterableIterator<ReplicaState> {
    yield* this.#table.logs.values();
  }

  state(replica: LocalReplicaId): ReplicaState {
    return this.#log(replica);
  }

  #log(replica: LocalReplicaId): ReplicaLog {
    const log = this.#table.logs.get(replica);
    assert(log !== undefined, () => `Replica ${replica} is not in the journal`);
    return log;
  }

  createReplica(identity: { logId: string; incarnation: number }): LocalReplicaId {
    const number = localReplicaId(this.#table.nextLog++);
    const { logId, incarnation } = identity;
    const log = new ReplicaLog(number, { logId, incarnation, configuration: null });
    this.#table.logs.set(number, log);
    return number;
  }

  enqueue(write: ReplicaWrite): Promise<void> {
    const log = this.#log(write.replica);
    this.#admit(log, write);
    return new Promise((resolve, reject) => {
      const queued = queuedWrite(log, write, { resolve, reject });
      if (queued.bytes > 0 || this.#writer.busyWith(log)) return this.#writer.push(queued);
      // A commit index alone: no row, no flush.
      log.hardState = write.hardState ?? log.hardState;
      this.#writer.committed(log);
      resolve();
    });
  }

  /** Refuses before anything is queued. */
  #admit(log: ReplicaLog, write: ReplicaWrite): void {
    const { fault, stopped } = this.#writer;
    if (this.#closing !== null)
      throw new Fault("shutting_down", "Cannot append: the journal is closing");
    if (fault !== null && !stopped) throw fault;
    const { entries = [], state } = write;
    if (state !== undefined && !followsState(log, state)) throw stateGivenUp(log, state);
    if (!holdsData(entries)) return;
    const refusal = write.usesReserve === true ? this.#fault : this.#refusal();
    if (refusal !== null) throw refusal;
    const bytes = batchBytesOf(entries);
    const { queueBytesMax } = this.#settings;
    const pending = this.#writer.bytesPending;
    if (pending + bytes <= queueBytesMax || pending === 0) return;
    const detail = `Cannot queue ${bytes} bytes: ${pending} of ${queueBytesMax} wait for the disk`;
    throw new Fault("overloaded", detail);
  }

  /** Why no entries are taken, whatever room is free. */
  get #fault(): Fault | null {
    return this.#writer.fault ?? this.#compactor.stuck;
  }

  /** Why clients' entries are refused. */
  #refusal(): Fault | null {
    return this.#fault ?? this.#shortOfSpace();
  }

  #shortOfSpace(): Fault | null {
    if (this.#space.level !== "full") return null;
    const { freeBytes } = this.#space;
    const { freeBytesMin } = this.#settings;
    const detail = `Cannot append: ${freeBytes} bytes are free on the disk, wanted ${freeBytesMin}`;
    return new Fault("storage_full", detail);
  }

  async noteLoss(replica: LocalReplicaId, detail: string): Promise<void> {
    const log = this.#log(replica);
    const range = { ...noEntry, detail };
    log.voteFloor = null;
    if (!log.noteDamage(range)) return;
    this.#damageNoted++;
    await this.#noteDamage(log, range);
  }

  notePassedOver(replica: LocalReplicaId, index: LogIndex): void {
    const log = this.#log(replica);
    const range = log.damageAt(index);
    if (range !== undefined && log.noteDamage({ ...range, isPassedOver: true }))
      this.#noteDamage(log, range).catch(() => undefined);
  }

  setVoteFloor(replica: LocalReplicaId, floor: LogEnd): void {
    this.#log(replica).voteFloor = floor;
  }

  giveUpTail(replica: LocalReplicaId): Promise<void> {
    const row = damageRow(missingTail(this.#log(replica)), "lostTail");
    this.#damageMet++;
    return this.#writer.note([{ log: replica, row }]);
  }

  drop(replica: LocalReplicaId): Promise<void> {
    const log = this.#log(replica);
    const { fault, stopped } = this.#writer;
    if (fault !== null && !stopped) return Promise.reject(fault);
    return new Promise<void>((resolve, reject) => {
      const dropped = () => resolve(this.#stateFiles.drop(replica));
      this.#writer.push(queuedDrop(log, { resolve: dropped, reject }));
    }).catch((error: unknown) => {
      // Its flush found no room. Nobody asks a second time, and the log's bytes would stay until the next start.
      if (this.#writer.stopped) return this.drop(replica);
      throw error;
    });
  }

  async trim(replica: LocalReplicaId, start: LogStart): Promise<void> {
    const log = this.#log(replica);
    if (startsLater(start, log.logStart)) {
      checkStart(log, start);
      log.advanceLogStart(start);
      this.#writer.trimmed(log);
    }
    await this.#writer.syncStarts();
    this.#compactor.died(log);
  }

  sync(): Promise<void> {
    return this.#writer.sync();
  }

  read(request: ReadRequest): ReadResult | Promise<ReadResult> {
    return this.#reading.read(this.#table.living(request.replica), request);
  }

  applied(replica: LocalReplicaId, index: LogIndex): void {
    this.#log(replica).tail.keepFrom(index + 1);
  }

  inMemory(replica: LocalReplicaId, index: LogIndex): LogEntry | undefined {
    return this.#log(replica).tail.at(index);
  }

  term(replica: LocalReplicaId, index: LogIndex): Term | null {
    return this.#log(replica).termAt(index);
  }

  offsetOf(replica: LocalReplicaId, index: LogIndex): Offset {
    return this.#log(replica).offsetAt(index);
  }

  async findTimestamp(
    replica: LocalReplicaId,
    timestamp: number,
    endIndex: LogIndex,
    fromIndex = 0,
  ): Promise<FoundTimestamp | null> {
    return this.#reading.findTimestamp(this.#table.living(replica), {
      timestamp,
      fromIndex,
      endIndex,
    });
  }

  async retentionPoint(
    replica: LocalReplicaId,
    keep: { readonly timestampMin: number | null; readonly bytesMax: number | null },
    endIndex: LogIndex,
  ): Promise<LogStart | null> {
    return this.#reading.retentionPoint(this.#table.living(replica), keep, endIndex);
  }

  async readState(
    replica: LocalReplicaId,
    part: { readonly index: LogIndex; readonly number: number },
  ): Promise<StatePart | null> {
    return this.#reading.statePart(this.#table.living(replica), part);
  }

  liveBytes(replica: LocalReplicaId): number {
    return this.#log(replica).liveBytes;
  }

  get hasLostFlushes(): boolean {
    return this.#table.gapped;
  }

  get outdated(): string | null {
    return this.#compactor.outdated;
  }

  get reach(): Journal["reach"] {
    return { found: this.#found, durable: this.#wal.lastFrame };
  }

  get healthState(): JournalHealth["state"] {
    const fault = this.#fault;
    if (fault !== null) return fault.code === "storage_full" ? "full" : "failed";
    return stateOfSpace[this.#space.level];
  }

  health(): JournalHealth {
    const { oldestFlushMs } = this.#writer;
    const isStopped = this.#fault !== null;
    return { state: this.healthState, isStopped, detail: this.#detail(), oldestFlushMs };
  }

  #detail(): string {
    const refusal = this.#refusal();
    if (refusal !== null) return refusal.message;
    if (this.#space.level === "low") return `${this.#space.freeBytes} bytes are free on the disk`;
    return [...this.#notes, ...this.#compactor.troubles()].join("; ");
  }

  get flushes(): Journal["flushes"] {
    return this.#writer.durations;
  }

  metrics(): Readonly<Record<string, number>> {
    const { flushes, rows, bytes, rolls, failedFlushes } = this.#writer.counters;
    return {
      flushes,
      flush_ms: this.#writer.durations.sumMs,
      rows_written: rows,
      bytes_written: bytes,
      rolls,
      failed_flushes: failedFlushes,
      queue_bytes: this.#writer.bytesPending,
      cache_hits: this.#cache.hits,
      cache_misses: this.#cache.misses,
      cache_entries: this.#cache.entries,
      slab_bytes_in_use: this.#slabs.bytesInUse,
      slab_bytes_allocated: this.#slabs.bytesAllocated,
      flat_pages_read: this.#reading.counters.flatPages,
      sealed_pages_read: this.#reading.counters.sealedPages,
      damage: this.#damageNoted + this.#damageMet,
      damaged_rows_met: this.#damageMet + this.stateCopies.used,
      ranges_mended: this.copies.mended,
      files: this.#wal.files.length,
      files_sealed: this.#files.sealed,
      compaction_passes: this.cleaner.counters.passes,
      compaction_bytes_read: this.cleaner.counters.bytesRead,
      compaction_bytes_written: this.cleaner.counters.bytesWritten,
      compactor_deaths: this.#compactor.deaths,
      free_bytes: this.#space.freeBytes,
      used_bytes: this.#space.usedBytes,
      replicas: this.#table.logs.size,
    };
  }

  stopWaitingForRoom(): void {
    this.#writer.stopWaitingForRoom();
  }

  close(): Promise<void> {
    this.#closing ??= this.#close();
    return this.#closing;
  }

  async #close(): Promise<void> {
    this.#space.close();
    this.#stateFiles.close();
    this.stopWaitingForRoom();
    await this.#compactor.close();
    await this.#writer.close();
    this.#cache.clear(this.#table.logs.values());
    await this.#disk.close();
  }
}

function stateGivenUp({ logId }: ReplicaLog, { index, number }: StatePart): Fault {
  const detail = `Cannot save part ${number} of the state of ${logId} at ${index}: a write failed meanwhile, begin with part 0`;
  return new Fault("overloaded", detail);
}

function checkStart(log: ReplicaLog, start: LogStart): void {
  const { logId, lastIndex, hardState, snapshotIndex } = log;
  assert(
    start.index <= Math.min(lastIndex, hardState.commit) + 1,
    () => `Log start of ${logId} must be at most ${hardState.commit + 1}, got ${start.index}`,
  );
  assert(
    snapshotIndex === 0 || start.index <= snapshotIndex + 1,
    () =>
      `Log start of ${logId} must not pass its snapshot at ${snapshotIndex}, got ${start.index}`,
  );
}
