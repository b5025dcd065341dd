// Sealed data: the committed past of every log, in database files that are written once and then only read.
//
//   flat file  -- write() -->  segments/0000000123-1.db       a log with 8 MB or more in the job has a file of its own
//                              segments/0000000123-0.db       all others share one
//   segments   -- merge() -->  fewer, larger segments
//   segments   -- clean() -->  segments without the records that compaction removes
//   a peer     -- adopt() -->  a segment of its blocks
//                              catalogue.db                   which file holds what: an index, made again in doubt
//
// Promise: what is sealed was committed, so it is never cut off; an entry comes back as it was written, or its range is
// named as damage; a crash at any moment leaves files that count or files that open() deletes. Where two files hold
// the same index, the later job counts. Left to others: which entries are committed and living, and the rows that say
// so in the flat files (journal.ts); when to seal and to merge (compactor.ts).
//
// The caller's thread holds no connection. One other thread writes (segment-keeper.ts) and a few read (segment-reading.ts), each
// started when it is first needed. A file is deleted only after all readers have let it go. When one of them finds the catalogue
// damaged, the next open() replaces them all: a new thread that writes begins by checking it, and makes it again.

import { Fault } from "../errors.ts";
import type { LogEntry } from "./journal.ts";
import type { DamagedRange } from "./replica-log.ts";
import type { Block, Run } from "./block.ts";
import type { CleanJob, CleanOutcome, CleanProgress } from "./cleaning/clean-pass.ts";
import type { CleanedPart } from "./cleaning/cleaned.ts";
import type { JobKind, SegmentKeeper } from "./segment-keeper.ts";
import { pageOf, type SegmentReading } from "./segment-reading.ts";
import type { Port } from "./worker-port.ts";

/** A log of this node: its number is given once, its id is covered by every sum. */
export interface LogName {
  readonly log: number;
  readonly logId: string;
}

/** Each call starts a thread over the same files. */
export interface SegmentThreads {
  keeper(rights: { readonly mayMakeFolder: boolean }): Port<SegmentKeeper>;
  reader(): Port<SegmentReading>;
}

type Turn = (progress?: CleanProgress) => Promise<void>;

const readersMax = 2;

/** The verbs alone, so that they can be wrapped (testing/life.ts). */
export type Segments = Pick<SegmentStore, keyof SegmentStore>;

export class SegmentStore {
  readonly #threads: SegmentThreads;
  #started: Port<SegmentKeeper> | null = null;
  #readers: Port<SegmentReading>[] = [];
  #opened: Promise<unknown> = Promise.resolve();
  #closed = false;
  /** From then on a folder that is not there is out of sight, and no other may take its place. */
  #hasSeenFolder = false;
  /** Until the next open(). */
  #catalogueFault: Fault | null = null;
  #onCatalogueFault: ((fault: Fault) => void) | undefined;

  constructor(threads: SegmentThreads) {
    this.#threads = threads;
  }

  /** The thread that makes segments has died, or the catalogue is damaged: open() begins another. */
  get dead(): boolean {
    return this.#started?.dead === true || this.#catalogueFault !== null;
  }

  /** Compares the folder with the catalogue: files that are whole are entered, others and dead ones are deleted. Told
   *  are all logs of the node; spans of any other are dead. Later calls wait for it; a start need not.
   *  `onCatalogueFault`, told once: reads fail from now on, until open() is called again. */
  async open(
    logs: readonly LivingLog[],
    onCatalogueFault?: (fault: Fault) => void,
  ): Promise<SegmentsFound> {
    if (this.#catalogueFault !== null && !this.#closed) {
      // They would go on with the deleted file.
      await this.#endThreads();
      this.#checkOpen();
    }
    if (this.dead || this.#closed) this.#started = null;
    this.#closed = false;
    this.#catalogueFault = null;
    this.#onCatalogueFault = onCatalogueFault;
    const found = this.#keeper.call("open", logs);
    this.#opened = found;
    await found;
    this.#hasSeenFolder = true;
    await this.#removeDead();
    return found;
  }

  /** Seals full flat files: every batch is read, checked and written to segments, which are durable when it settles.
   *  The flat files stay until the caller has written the rows `sealed`. Rejects with storage_full or storage_failed,
   *  and then nothing has changed. `turn` is awaited before every few MB: who holds it back holds the job. */
  write(job: SealJob, turn: Turn): Promise<Sealed> {
    return this.#run("write", job, turn);
  }

  /** Writes the segments that are due anew, as fewer: many of one age, or such that are mostly dead. One job a call, of
   *  `roomBytes` at most. Same faults. */
  async merge(roomBytes: number, turn: Turn): Promise<Merged> {
    const merged = await this.#run<Merged>("merge", roomBytes, turn);
    if (merged !== false) await this.#removeDead();
    return merged;
  }

  /** One pass of compaction; null when nothing could be done. Never beside a merge. `turn` hears of its progress.
   *  Same faults, and storage_damaged; the files that were finished by then count. */
  clean(job: CleanJob, turn: Turn): Promise<CleanOutcome | null> {
    return this.#run("clean", job, turn);
  }

  /** Writes consecutive blocks of a peer in place of what lies at their indexes; durable when it settles. Same faults. */
  async adopt(name: LogName, blocks: readonly Block[]): Promise<void> {
    await this.#keeper.call("adopt", name, blocks);
  }

  /** The log's runs in order, each with its batch bytes. */
  async spans(log: number): Promise<readonly SizedRun[]> {
    return (await this.#reader()).call("spans", log);
  }

  /** A page of entries, in order and without holes. */
  async read(read: SegmentRead): Promise<SegmentPage> {
    return pageOf(read, await (await this.#reader()).call("read", read));
  }

  /** One part of a state machine's state; null when it is in no segment. Rejects with storage_damaged. */
  async readPart(name: LogName, part: PartPlace): Promise<StatePart | null> {
    return (await this.#reader()).call("part", name, part);
  }

  /** A place in the log; null when no sealed entry is what is wanted: the log's newer rows may know. */
  async find(name: LogName, wanted: Wanted): Promise<Place | null> {
    return (await this.#reader()).call("find", name, wanted);
  }

  /** Lets dead spans and states go, and deletes the files in which nothing lives any more. Call it when the row that
   *  says so (`start`, `drop`) is durable. Answers what is left of each log. */
  async drop(dead: readonly Dead[]): Promise<readonly LogBytes[]> {
    const left = await this.#keeper.call("drop", dead);
    await this.#removeDead();
    return left;
  }

  /** Ends the threads, after the steps under way. Until the next open() every call is refused. */
  async close(): Promise<void> {
    this.#closed = true;
    await this.#endThreads();
  }

  async #endThreads(): Promise<void> {
    for (const port of [...this.#readers.splice(0), this.#started]) await port?.close();
  }

  /** All steps go to the thread that began: one that took its place knows nothing of the job. */
  async #run<T>(kind: JobKind, argument: unknown, turn: Turn): Promise<T> {
    const keeper = this.#keeper;
    let told: CleanProgress | undefined;
    try {
      for (let next = argument; ; next = null) {
        await turn(told);
        this.#checkOpen();
        const answer = await keeper.call("step", kind, next);
        // As it goes, so that a pass needs little more room than one file.
        if (kind === "clean") await this.#removeDead();
        if (answer.done === true) return answer.value as T;
        told = answer.value ?? undefined;
      }
    } catch (error) {
      // Not awaited: the thread may be gone, and then the next open() deletes the half-made file.
      if (!this.#closed) keeper.call("abandon", kind).catch(() => undefined);
      throw error;
    }
  }

  async #removeDead(): Promise<void> {
    if (this.#closed) return;
    const keeper = this.#keeper;
    const names = await keeper.call("deadFiles");
    if (names.length === 0) return;
    const living = this.#readers.filter(({ dead }) => !dead);
    await Promise.all(living.map((reader) => reader.call("forget", names)));
    if (!this.#closed) await keeper.call("remove", names);
  }

  get #keeper(): Port<SegmentKeeper> {
    this.#checkOpen();
    const mayMakeFolder = !this.#hasSeenFolder;
    return (this.#started ??= this.#watched(this.#threads.keeper({ mayMakeFolder })));
  }

  /** A reader that is idle, a new one while there may be more, else the least busy one. */
  async #reader(): Promise<Port<SegmentReading>> {
    await this.#opened;
    this.#checkOpen();
    if (this.#catalogueFault !== null) throw this.#catalogueFault;
    const readers = (this.#readers = this.#readers.filter(({ dead }) => !dead));
    if (readers.length < readersMax && readers.every(({ pending }) => pending > 0))
      readers.push(this.#watched(this.#threads.reader()));
    return readers.reduce((a, b) => (b.pending < a.pending ? b : a));
  }

  #watched<V>(port: Port<V>): Port<V> {
    const call = port.call.bind(port);
    port.call = (verb, ...args) => {
      const answer = call(verb, ...args);
      answer.catch((error: unknown) => {
        if (!(error instanceof Fault) || error.members["catalogue"] !== true) return;
        if (this.#catalogueFault !== null) return;
        this.#catalogueFault = error;
        this.#onCatalogueFault?.(error);
      });
      return answer;
    };
    return port;
  }

  #checkOpen(): void {
    if (this.#closed) throw new Fault("shutting_down", "Cannot use segments: closing");
  }
}

/** False: nothing was due. A text: why a file could not be read; the next merges pass it over for a while. */
export type Merged = boolean | string;

export interface SizedRun extends Run {
  readonly bytes: number;
}

export interface LivingLog extends LogName, Dead {
  /** Up to here the log was sealed; 0: nothing was. */
  readonly sealedIndex: number;
  /** Of a state that is still being written: its parts stay. */
  readonly partialIndex?: number | undefined;
}

/** What of a log is dead. */
export interface Dead {
  readonly log: number;
  /** Entries below: they lie below the log's start and below its newest whole state. Infinity: the log was dropped. */
  readonly firstIndex: number;
  /** States of a lower index: that of the newest whole one; 0: there is none. */
  readonly stateIndex: number;
  /** What earlier jobs hold of its rewritten part: it must not stand in for a cleaned file that is lost, or deleted keys come back. */
  readonly cleaned?: CleanedPart;
}

export interface SegmentsFound {
  readonly bytes: readonly LogBytes[];
  /** The last index that segments hold, by log. */
  readonly lastIndexes: ReadonlyMap<number, number>;
  /** Living ranges that no whole segment has. */
  readonly damage: readonly SegmentDamage[];
  /** New paths of segments that were given up, and put back (given-up-segments.ts). */
  readonly setAside: readonly string[];
}

/** Batch bytes that segments hold of a log. */
export interface LogBytes {
  readonly log: number;
  readonly bytes: number;
}

/** Entries that are missing or are not what was written. */
export interface SegmentDamage extends LogName, DamagedRange {
  /** The file that should have them; "" when no segment is known that has. */
  readonly file: string;
}

export interface SealJob {
  /** The oldest first. Of two rows with one index the later one counts. */
  readonly files: readonly FullFile[];
  readonly logs: readonly SealRange[];
}

export interface FullFile {
  readonly name: string;
  /** The frame with which the next file begins: what this one holds from there on is void. */
  readonly endNumber: number;
  /** Byte positions, ascending (bad-sectors.ts). */
  readonly badSectors?: readonly number[] | undefined;
}

/** What lives in the files of one log, and is committed. */
export interface SealRange extends LogName {
  /** Of each entry, where the log is known: an overwritten row must not take the place of a lost one. */
  readonly terms?: readonly (number | null)[];
  /** The number that its rows have in the files, where that is not `log`. */
  readonly rowsOf?: number;
  readonly firstIndex: number;
  /** Inclusive; firstIndex - 1 when only parts of states are wanted. */
  readonly lastIndex: number;
  /** Indexes of the states whose parts go along: the newest whole one, and one that is being written. */
  readonly states: readonly number[];
}

export interface Sealed {
  /** What segments hold of each log of the job now. */
  readonly logs: readonly LogBytes[];
  /** Entries that were left out, because they are not what was written. */
  readonly damage: readonly SegmentDamage[];
}

export interface SegmentRead extends LogName {
  /** An index, or the entry that holds an offset. Sealed and living: where no segment has it, that is damage. */
  readonly from: { readonly index: number } | { readonly offset: number };
  /** Exclusive. */
  readonly endIndex: number;
  /** Bound over batch bytes; the first entry always comes whole. */
  readonly maxBytes: number;
  /** Only entries that take offsets. */
  readonly dataOnly: boolean;
}

export interface SegmentPage {
  /** Every sum was compared. Batches are the page's own memory: release() frees nothing. */
  readonly entries: readonly LogEntry[];
  /** Where the next page begins: all below was looked at. */
  readonly nextIndex: number;
  /** What stands at nextIndex and cannot be read; null when nothing was wrong. */
  readonly damage: SegmentDamage | null;
}

export interface PartPlace {
  /** Index up to which the state has applied the log. */
  readonly index: number;
  /** From 0. */
  readonly part: number;
}

export interface StatePart {
  readonly bytes: Uint8Array;
  /** No part follows. */
  readonly last: boolean;
}

export type Wanted =
  /** The first entry in [fromIndex, endIndex) with records whose largest timestamp is this or a later one. */
  | { readonly timestamp: number; readonly fromIndex: number; readonly endIndex: number }
  /** Retention by age: the first entry in [fromIndex, endIndex) that has a record of this time or a later one. What cannot be
   *  read counts as young. */
  | { readonly youngerThan: number; readonly fromIndex: number; readonly endIndex: number }
  /** Retention by size: the first span before endIndex that must stay, so that at least `keptBytes` do; null: none
   *  must. */
  | { readonly keptBytes: number; readonly fromIndex: number; readonly endIndex: number };

/** An entry's index and the offset of its first record (or of the next one, where it has none). */
export interface Place {
  readonly index: number;
  readonly offset: number;
}
