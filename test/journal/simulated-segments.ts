// Segments for the simulator: the real keeper and reading over files that are arrays, and a catalogue that is a libSQL
// database in memory.
//
// Promise: what the simulator breaks is broken so: a lost file is gone, a flipped bit fails its sum, a torn file lacks its head
// and what came last. crash() gives what a start would see. Left to others: when to break what.

import { Fault } from "../../src/errors.ts";
import { openSqlite } from "../../src/journal/sqlite.ts";
import { catalogueOf, type Catalogue } from "../../src/journal/catalogue.ts";
import type { FlatFile } from "../../src/journal/flat-source.ts";
import { MemoryFiles } from "./memory-files.ts";
import { SegmentKeeper } from "../../src/journal/segment-keeper.ts";
import { pageOf, SegmentReading } from "../../src/journal/segment-reading.ts";
import type {
  CleanResult,
  Dead,
  LivingLog,
  LogBytes,
  LogName,
  PartPlace,
  Place,
  SealJob,
  Sealed,
  SegmentPage,
  SegmentRead,
  Segments,
  SegmentsFound,
  SizedRun,
  StatePart,
  Wanted,
} from "../../src/journal/segments.ts";
import type { Block } from "../../src/journal/block.ts";
import type { CleanEnd, CleanJob } from "../../src/journal/cleaning/clean-pass.ts";

export type SegmentVerb = "open" | "write" | "merge" | "read" | "drop";

export interface SimulatedSegmentsOptions {
  /** The flat files of the same node. */
  readonly openFlat: (name: string) => FlatFile;
  /** What lay in the folder. */
  readonly files?: MemoryFiles;
  /** Few make merges frequent, as long lives do. */
  readonly filesPerMerge?: number;
  /** Waits before each step of a call: turns of the event loop, or virtual time. */
  readonly delay?: (verb: SegmentVerb) => Promise<void>;
}

export class SimulatedSegments implements Segments {
  readonly dead = false;
  readonly files: MemoryFiles;
  readonly #options: SimulatedSegmentsOptions;
  #keeper!: SegmentKeeper;
  #reading!: SegmentReading;
  #catalogue!: Catalogue;
  /** Counts openings: what an owner that is gone had begun never goes on. */
  #life = 0;
  readonly #faults: {
    readonly verb: SegmentVerb;
    readonly code: "storage_full" | "storage_failed";
  }[] = [];
  #ended = false;
  #closed = false;
  /** Settles when the folder was compared with the catalogue: everything else waits for it. */
  #opened: Promise<unknown> = Promise.resolve();

  constructor(options: SimulatedSegmentsOptions) {
    this.#options = options;
    this.files = options.files ?? new MemoryFiles();
    this.#begin();
  }

  #begin(): void {
    const { files } = this;
    const catalogue = catalogueOf(openSqlite(":memory:", "rw"));
    this.#catalogue = catalogue;
    this.#keeper = new SegmentKeeper({ ...this.#options, files, catalogue });
    this.#reading = new SegmentReading(files, catalogue);
    this.#closed = false;
    this.#life++;
  }

  /** The next call of this verb rejects, after what it did so far was undone. */
  failNext(verb: SegmentVerb, code: "storage_full" | "storage_failed"): void {
    this.#faults.push({ verb, code });
  }

  /** Ends these segments, whose calls never settle, and gives the files as a start would find them. */
  crash(): MemoryFiles {
    this.#ended = true;
    return this.files;
  }

  /** May be called again when its owner has closed it or was killed: the files are what they were. */
  open(logs: readonly LivingLog[]): Promise<SegmentsFound> {
    this.#catalogue.close();
    this.#begin();
    const found = this.#open(logs);
    this.#opened = found.catch(() => undefined);
    return found;
  }

  async #open(logs: readonly LivingLog[]): Promise<SegmentsFound> {
    await this.#turn("open");
    const found = this.#keeper.open(logs);
    this.#removeDead();
    return found;
  }

  write(job: SealJob, turn: () => Promise<void>): Promise<Sealed> {
    return this.#run("write", this.#keeper.write(job), turn);
  }

  async merge(roomBytes: number, turn: () => Promise<void>): Promise<boolean> {
    const merged = await this.#run("merge", this.#keeper.merge(roomBytes), turn);
    this.#removeDead();
    return merged;
  }

  async clean(job: CleanJob, turn: (end?: CleanEnd) => Promise<void>): Promise<CleanResult | null> {
    const result = await this.#run("merge", this.#keeper.clean(job), (end) => {
      this.#removeDead();
      return turn(end);
    });
    this.#removeDead();
    return result;
  }

  adopt(name: LogName, blocks: readonly Block[]): Promise<void> {
    return this.#run("write", this.#keeper.adopt(name, blocks), () => Promise.resolve());
  }

  async spans(log: number): Promise<readonly SizedRun[]> {
    await this.#turn("read");
    return this.#reading.spans(log);
  }

  async read(read: SegmentRead): Promise<SegmentPage> {
    await this.#turn("read");
    return pageOf(read, this.#reading.read(read));
  }

  async readPart(name: LogName, place: PartPlace): Promise<StatePart | null> {
    await this.#turn("read");
    return this.#reading.part(name, place);
  }

  async find(name: LogName, wanted: Wanted): Promise<Place | null> {
    await this.#turn("read");
    return this.#reading.find(name, wanted);
  }

  async drop(dead: readonly Dead[]): Promise<readonly LogBytes[]> {
    await this.#turn("drop");
    const left = this.#keeper.drop(dead);
    this.#removeDead();
    return left;
  }

  async close(): Promise<void> {
    this.#closed = true;
  }

  async #run<T>(
    verb: SegmentVerb,
    job: Generator<CleanEnd | void, T>,
    turn: (end?: CleanEnd) => Promise<void>,
  ): Promise<T> {
    const life = this.#life;
    for (let told: CleanEnd | undefined; ;) {
      await turn(told);
      await this.#turn(verb, job);
      if (life !== this.#life) await new Promise(() => undefined);
      if (this.#closed) throw new Fault("shutting_down", `Cannot ${verb} segments: closing`);
      const { done, value } = job.next();
      if (done === true) return value;
      told = value ?? undefined;
    }
  }

  async #turn(verb: SegmentVerb, job?: Generator<unknown, unknown>): Promise<void> {
    const life = this.#life;
    if (verb !== "open") await this.#opened;
    await (this.#options.delay?.(verb) ?? Promise.resolve());
    if (this.#ended || life !== this.#life) await new Promise(() => undefined);
    const next = this.#faults.findIndex((fault) => fault.verb === verb);
    if (next < 0) return;
    const [{ code }] = this.#faults.splice(next, 1);
    const fault = new Fault(code, `Cannot ${verb} segments: the simulated disk says so`);
    if (job === undefined) throw fault;
    job.throw(fault);
  }

  #removeDead(): void {
    this.#keeper.remove(this.#keeper.deadFiles());
  }
}
