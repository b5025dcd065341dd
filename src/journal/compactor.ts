// The compactor: seals full flat files, lets what died in segments go, and merges segments.
//
//   a file is full --> segments.write() --> rows `sealed` and `moved` are durable --> the file is deleted
//   a log start moved, a log ended --> its row is durable --> segments.drop()
//   neither --> segments.merge(), or a pass of compaction, which stop for both
//
// Promise: it pauses while the flush queue is long, unless the writer waits for it (two full files at most). What
// cannot be done now is tried again and named in troubles(), and the writer does not wait for that. Left to others: the copy (segments.ts), what lives
// (full-files.ts).

import { Fault } from "../errors.ts";
import { nextTurn, type Timer, type World } from "../world.ts";
import type { Wal } from "./wal.ts";
import type { FullFiles } from "./full-files.ts";
import type { LogTable } from "./log-table.ts";
import type { DamagedRange, ReplicaLog } from "./replica-log.ts";
import type { Dead, LivingLog, LogBytes, LogName, Segments } from "./segments.ts";
import { blockBytesOf, nextOffsetOf, type Block } from "./block.ts";
import { WritePace } from "./write-pace.ts";

/** Full files that may wait before the writer does. */
const fullFilesMax = 2;
/** A lone full file waits so long, so that its last entries are committed and need not be written again; and no longer
 *  than an eighth of the time that it took to fill. */
const sealAfterMs = 1_000;
/** Between two looks whether the queue is short again. */
const restMs = 5;
/** After a job that found no room, or no writer to rely on. */
const retryMs = 5_000;

export interface CompactorEvents {
  /** The catalogue was found damaged while the journal was open, and is being made again. */
  readonly onCatalogueFault?: (fault: Fault) => void;
  /** Sealing has begun to fail. It is tried again; writes are refused once the flat files are full. */
  readonly onTrouble?: (fault: Fault) => void;
  /** Merges of segments have begun to fail. They are tried again. */
  readonly onMergeFailed?: (detail: string) => void;
  /** A segment that was given up has been put back, and now has this path (given-up-segments.ts). */
  readonly onSetAside?: (file: string) => void;
  /** See Journal.outdated. */
  readonly onOutdated?: (detail: string) => void;
}

export interface CompactorParts extends CompactorEvents {
  readonly world: World;
  readonly segments: Segments;
  readonly files: FullFiles;
  readonly wal: Wal;
  readonly table: LogTable;
  /** The flush queue is long. */
  readonly busy: () => boolean;
  /** Bytes that are free on the disk. */
  readonly freeBytes: () => number;
  readonly onDamage: (log: ReplicaLog, range: DamagedRange) => void;
}

/** What one read of sealed data brings. */
const pageBytes = 1_048_576;

/** Free bytes that a segment of so many needs, so that the flat files keep ample room. */
export const roomFor = (bytes: number): number => 4 * bytes;

export class Compactor {
  readonly #parts: CompactorParts;
  readonly #pace: WritePace;
  readonly #waiting: ((hasRoom: boolean) => void)[] = [];
  /** The writer wanted to begin a file, and must go on with the one that it has. */
  #turnedAway = false;
  readonly #dead = new Map<number, ReplicaLog>();
  #trouble: Fault | null = null;
  #retry: Timer | null = null;
  #running: Promise<void> | null = null;
  /** Ends the rest of a job. */
  readonly #resting = new Set<() => void>();
  /** Something may have become due since it looked. */
  #woken = false;
  #merging: Promise<void> = Promise.resolve();
  #hasLastMergeFailed = false;
  /** At the last look that found the disk full. */
  #lastFreeBytes = Infinity;
  /** A lone full file waits. */
  #early = false;
  #rolled = false;
  #opened = false;
  /** How often the thread that makes segments has died, or was replaced for a damaged catalogue. */
  deaths = 0;
  #opening: Promise<void> | null = null;
  #finding: Promise<void> | null = null;
  #closed = false;
  /** Where the logs ended at the start; until the segments were compared with that. */
  #ends: readonly (LogName & { readonly lastIndex: number })[] = [];
  /** See Journal.outdated. */
  outdated: string | null = null;

  constructor(parts: CompactorParts) {
    this.#parts = parts;
    this.#pace = new WritePace(parts.world);
  }

  /** A flat file is full. */
  rolled(): void {
    const { world, files } = this.#parts;
    const since = files.full().at(-1)?.since ?? 0;
    // The file of an earlier life is full from the start on: who leads is to be found out first.
    const filledMs = this.#rolled ? world.monotonic() - since : Infinity;
    const waitMs = Math.min(sealAfterMs, filledMs / 8);
    this.#rolled = true;
    this.#early = true;
    world.setTimer(waitMs, () => {
      this.#early = false;
      this.wake();
    });
    this.wake();
  }

  /** Looks whether something is to be done. */
  wake(): void {
    if (this.#closed) return;
    this.#woken = true;
    this.#running ??= this.#run().finally(() => {
      this.#running = null;
      if (this.#woken) this.wake();
      else this.#merge();
    });
  }

  /** The log ended, or a later start or a newer state of it is durable. */
  died(log: ReplicaLog): void {
    this.#dead.set(log.replica, log);
    this.wake();
  }

  /** The disk is full, so no seal will ask again for a merge that had no room. */
  mergeIfRoomGrew(): void {
    const before = this.#lastFreeBytes;
    this.#lastFreeBytes = this.#parts.freeBytes();
    if (this.#lastFreeBytes > before) this.#merge();
  }

  /** Resolves with true when the writer may leave one more full file behind; with false when full files cannot be sealed
   *  now: what frees the disk must be written all the same. */
  room(): Promise<boolean> {
    if (this.#hasRoom()) return Promise.resolve(true);
    if (this.#trouble !== null) {
      this.#turnedAway = true;
      return Promise.resolve(false);
    }
    return new Promise((resolve) => {
      this.#waiting.push(resolve);
      this.#endRest();
      this.wake();
    });
  }

  /** What the writer awaits after a flush of so many bytes; null: nothing. */
  pace(bytes: number): Promise<void> | null {
    return this.#hasRoom() || this.#trouble !== null ? null : this.#pace.wrote(bytes);
  }

  /** Runs a long job between merges. It awaits `turn` between its steps, which gives way to sealing and to flushes. */
  inBackground(job: (turn: () => Promise<void>) => Promise<void>): Promise<void> {
    const turn = async (): Promise<void> => {
      await nextTurn(this.#parts.world);
      await this.#backgroundTurn();
      await this.#ready();
    };
    const done = this.#merging.then(turn).then(() => job(turn));
    this.#merging = done.catch(() => undefined);
    return done;
  }

  /** Segments.adopt(), with the segments open. */
  async adopt(name: LogName, blocks: readonly Block[]): Promise<void> {
    this.checkRoom(blockBytesOf(blocks));
    await this.#ready();
    await this.#parts.segments.adopt(name, blocks);
  }

  /** Throws storage_full unless there is room for a segment of so many bytes. */
  checkRoom(bytes: number): void {
    const [free, wanted] = [this.#parts.freeBytes(), roomFor(bytes)];
    if (free >= wanted) return;
    throw new Fault(
      "storage_full",
      `Cannot write a segment: ${free} bytes are free, wanted ${wanted}`,
    );
  }

  async #ready(): Promise<void> {
    if (!this.#opened && !this.#closed) await this.#open();
    if (this.#closed) throw new Fault("shutting_down", "Cannot write segments: closing");
  }

  /** What it could not do, for people. */
  troubles(): readonly string[] {
    return this.#trouble === null ? [] : [this.#trouble.message];
  }

  /** Why the writer cannot begin a file; null while it need not, or nothing is wrong. */
  get stuck(): Fault | null {
    return this.#turnedAway ? this.#trouble : null;
  }

  /** Closes the segments too: the job that is under way is given up, and begun anew after the next start. */
  async close(): Promise<void> {
    this.#closed = true;
    this.#endRest();
    this.#letWriterGo();
    await this.#parts.segments.close();
    await this.#running;
    await this.#merging;
  }

  #hasRoom(): boolean {
    return this.#closed || this.#parts.files.full().length < fullFilesMax;
  }

  #letWriterGo(): void {
    if (!this.#hasRoom()) return;
    this.#pace.reset();
    this.#turnedAway = false;
    for (const resolve of this.#waiting.splice(0)) resolve(true);
  }

  async #run(): Promise<void> {
    try {
      do {
        this.#woken = false;
        while (!this.#closed && (await this.#step())) this.#letWriterGo();
      } while (this.#woken);
      this.#trouble = null;
    } catch (error) {
      if (!(error instanceof Fault)) throw error;
      if (this.#trouble === null && !this.#closed) this.#parts.onTrouble?.(error);
      this.#trouble = error;
      this.#turnedAway ||= this.#waiting.length > 0;
      for (const resolve of this.#waiting.splice(0)) resolve(false);
      // Whoever woke it meanwhile waits for the next try too: a Worker that has died refuses at once, again and again.
      this.#woken = false;
      this.#retry?.cancel();
      if (!this.#closed) this.#retry = this.#parts.world.setTimer(retryMs, () => this.wake());
    }
  }

  /** Damage of the newest flat file may have taken the row `sealed` along, when the file that it speaks of is gone
   *  already: what has no place in flat files may lie in segments. Looked for once, before a start or a seal counts it as lost. */
  findSealed(): Promise<void> {
    return (this.#finding ??= this.#findSealed());
  }

  async #findSealed(): Promise<void> {
    const { files, table } = this.#parts;
    this.#ends = Array.from(table.logs.values(), ({ sealedName, lastIndex }) => ({
      ...sealedName,
      lastIndex,
    }));
    const doubtful = [...table.logs.values()].filter((log) => unplacedEnd(log) > log.rows.first);
    if (doubtful.length === 0) return;
    await this.#open();
    for (const log of doubtful) {
      const end = await this.#sealedEnd(log);
      if (end > log.rows.first) await files.noteSealed([[log.replica, end - 1, log.sealedBytes]]);
    }
  }

  /** Behind the last of those entries that segments have whole. What they lack before it is noted as damage. */
  async #sealedEnd(log: ReplicaLog): Promise<number> {
    const endIndex = unplacedEnd(log);
    const lacking: DamagedRange[] = [];
    let end = log.rows.first;
    // From the last sealed entry on: a hole behind it has the checkpoint's offset, which may be older than the seal.
    for (let index = Math.max(end - 1, log.logStart.index); index < endIndex;) {
      const from = { index };
      const read = { ...log.sealedName, from, endIndex, maxBytes: pageBytes, dataOnly: false };
      const { entries, nextIndex, damage } = await this.#parts.segments.read(read);
      if (nextIndex > index) end = nextIndex;
      const last = entries.at(-1);
      if (last !== undefined && end < endIndex) log.rows.offsetOfHole(end, nextOffsetOf(last));
      // A segment knows where its damaged entries end.
      if (damage?.lastIndex === end - 1 && damage.file !== "" && end < endIndex)
        log.rows.offsetOfHole(end, damage.nextOffset);
      if (damage !== null) lacking.push(damage);
      index = Math.max(index + 1, damage === null ? nextIndex : damage.lastIndex + 1);
    }
    for (const range of lacking) if (range.lastIndex < end) log.noteDamage(log.boundHole(range));
    return end;
  }

  /** One opening at a time: a pass or a peer's blocks may ask for it beside the compactor's own step. */
  #open(): Promise<void> {
    this.#opening ??= this.#openSegments().finally(() => {
      this.#opening = null;
    });
    return this.#opening;
  }

  async #openSegments(): Promise<void> {
    const { segments, table, onDamage } = this.#parts;
    let logs = [...table.logs.values()].flatMap(livingLogs);
    // Unlike a start, a thread's death leaves the writers of unfinished states at work.
    if (this.deaths > 0)
      logs = logs.map((one) => ({ ...one, partialIndex: table.logs.get(one.log)?.partial?.index }));
    for (const log of table.reserved)
      logs.push({ log, logId: "", firstIndex: 1, stateIndex: 0, sealedIndex: 0 });
    const { bytes, lastIndexes, damage, setAside } = await segments.open(logs, (fault) => {
      this.#parts.onCatalogueFault?.(fault);
      this.wake();
    });
    for (const file of setAside) this.#parts.onSetAside?.(file);
    this.#follow(bytes);
    for (const range of damage) {
      const log = table.sealedAs(range.log);
      if (log !== undefined) onDamage(log, log.boundHole(range));
    }
    this.#opened = true;
    this.#compareEnds(lastIndexes);
  }

  /** Only what was committed is sealed, so no segment reaches behind the end of its log. */
  #compareEnds(sealed: ReadonlyMap<number, number>): void {
    const short = this.#ends.filter(({ log, lastIndex }) => (sealed.get(log) ?? 0) > lastIndex);
    this.#ends = [];
    if (short.length === 0) return;
    this.outdated =
      `the wal files are older than the segments: ${short.length} logs lack their last entries, the first is ${short[0].logId}. ` +
      "New records may get offsets that were used. Stop the node and copy its folder. Then restore it as a whole, or move " +
      "journal/wal-* away and start as the refusal says";
    this.#parts.onOutdated?.(this.outdated);
  }

  /** False when nothing was due. Until something is, and as long as no log has sealed data, the segments stay closed:
   *  their Worker would cost a start its time, and an idle node its memory. */
  async #step(): Promise<boolean> {
    const { segments, files, table } = this.#parts;
    await this.findSealed();
    if (this.#opened && segments.dead) {
      this.#opened = false;
      this.deaths += 1;
    }
    const due = this.#dead.size > 0 || (files.full().length > 0 && this.#isDue());
    if (!this.#opened) {
      const wanted = due || [...table.logs.values()].some(hasSealed);
      if (wanted) await this.#open();
      return wanted;
    }
    if (this.#dead.size > 0) {
      await this.#dropDead();
      return true;
    }
    const [file] = files.full();
    if (file === undefined || !this.#isDue()) return false;
    const job = files.living(file);
    const nothing = { logs: [], damage: [] };
    const turn = (): Promise<void> => {
      this.#pace.sealedStep();
      return this.#turn();
    };
    try {
      const sealed = job.logs.length === 0 ? nothing : await segments.write(job, turn);
      if (!this.#closed) await files.leave(file, job, sealed);
      // Under load the run may never end, and a writer that ought to wait would be turned away for a fault that is over.
      this.#trouble = null;
    } catch (error) {
      const mayBeUnreadable = error instanceof Fault && error.code === "storage_failed";
      if (mayBeUnreadable && !this.#closed) await this.#parts.wal.probe(file);
      throw error;
    }
    return true;
  }

  async #dropDead(): Promise<void> {
    const logs = [...this.#dead.values()];
    this.#dead.clear();
    const replaced = logs.map((log) => log.replaced.length);
    try {
      this.#follow(await this.#parts.segments.drop(logs.flatMap(deadOf)));
      logs.forEach((log, i) => log.replaced.splice(0, replaced[i]));
    } catch (error) {
      // Nobody tells of a deleted log a second time.
      for (const log of logs) this.#dead.set(log.replica, log);
      throw error;
    }
  }

  #isDue(): boolean {
    return !this.#early || this.#waiting.length > 0 || this.#parts.files.full().length > 1;
  }

  /** Settles when sealing may go on: the queue is short, or the writer waits for it. */
  async #turn(): Promise<void> {
    const { world, busy } = this.#parts;
    while (!this.#closed && this.#waiting.length === 0 && !this.#pace.isWaiting && busy()) {
      const { promise, resolve } = Promise.withResolvers<void>();
      this.#resting.add(resolve);
      world.setTimer(restMs, resolve);
      await promise;
      this.#resting.delete(resolve);
    }
  }

  #endRest(): void {
    for (const resolve of this.#resting) resolve();
  }

  /** Merges what is due, one job after the other, while nothing else is to be done. */
  #merge(): void {
    // One after the other: what became due while the last one looked must not be missed.
    if (this.#opened && !this.#closed) this.#merging = this.#merging.then(() => this.#mergeAll());
  }

  async #backgroundTurn(): Promise<void> {
    while (this.#running !== null) await this.#running;
    await this.#turn();
  }

  async #mergeAll(): Promise<void> {
    const { segments, freeBytes } = this.#parts;
    try {
      // An opening may have failed since this was queued: the next one would take a merge's file for a leftover.
      while (this.#opened) {
        const merged = await segments.merge(freeBytes() / 2, () => this.#backgroundTurn());
        if (merged === false) return;
        this.#noteMerge(merged === true ? null : merged);
      }
    } catch (error) {
      // It is asked for again when the next file is sealed.
      if (!(error instanceof Fault)) throw error;
      this.#noteMerge(error.message);
    }
  }

  #noteMerge(failure: string | null): void {
    if (failure !== null && !this.#hasLastMergeFailed && !this.#closed)
      this.#parts.onMergeFailed?.(failure);
    this.#hasLastMergeFailed = failure !== null;
  }

  #follow(logs: readonly LogBytes[]): void {
    for (const { log, bytes } of logs) {
      const found = this.#parts.table.sealedAs(log);
      if (found !== undefined) found.sealedBytes = bytes;
    }
  }
}

/** A trim never passes the newest state, so what lies below the log's start is dead. */
function livingLogs(log: ReplicaLog): LivingLog[] {
  const { index, offset, rewritten } = log.cleaned;
  const { replica, logId, sealedAs, sealedIndex, snapshotIndex: stateIndex } = log;
  const firstIndex = log.dropped ? Infinity : log.durableStart.index;
  const entries = {
    log: sealedAs,
    logId,
    firstIndex,
    stateIndex,
    sealedIndex,
    cleaned: { index, offset, rewritten },
  };
  if (sealedAs === replica) return [entries];
  const noEntries = Math.max(firstIndex, Number.MAX_SAFE_INTEGER);
  return [entries, { log: replica, logId, firstIndex: noEntries, stateIndex, sealedIndex: 0 }];
}

function deadOf(log: ReplicaLog): Dead[] {
  const copies = log.replaced.filter((number) => number !== log.replica);
  return [
    ...livingLogs(log),
    ...copies.map((copy) => ({ log: copy, firstIndex: Infinity, stateIndex: 0 })),
  ];
}

/** Behind the first rows that no flat file has. */
function unplacedEnd({ rows }: ReplicaLog): number {
  let index = rows.first;
  while (index < rows.end && rows.file(index) === 0) index++;
  return index;
}

/** Parts of a state may lie in segments too: those that have no place in flat files. */
const hasSealed = ({ sealedIndex, state }: ReplicaLog): boolean =>
  sealedIndex > 0 || state?.parts.includes(null) === true;
