// Segments on real files: libSQL in Workers (segments.ts says what is promised).
//
//   main thread            compactor Worker    seals, merges, deletes; writes the catalogue
//   LibsqlSegments  ---->  reader Workers      a few, started when needed
//
//   DIR/segments/0000000123-0.db  DIR/catalogue.db
//
// Promise: the main thread holds no connection; a file is deleted only after all readers have let it go.

import { join } from "node:path";
import { Fault } from "../errors.ts";
import { WorkerPort } from "./worker-port.ts";
import type { CompactorVerbs, SegmentFolders, StepAnswer } from "./compactor-worker.ts";
import { pageOf } from "./segment-reading.ts";
import type { ReaderVerbs } from "./segment-reader-worker.ts";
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
} from "./segments.ts";
import type { Block } from "./block.ts";
import type { CleanEnd, CleanJob } from "./cleaning/clean-pass.ts";

const readersMax = 2;

export class LibsqlSegments implements Segments {
  readonly #folders: SegmentFolders;
  /** Started when first asked. */
  #started: WorkerPort<CompactorVerbs> | null = null;
  #readers: WorkerPort<ReaderVerbs>[] = [];
  #opened: Promise<unknown> = Promise.resolve();
  #closed = false;

  /** `dir`: flat files lie in it, segments and catalogue below. */
  constructor({ dir }: { readonly dir: string }) {
    const [segments, catalogue] = [join(dir, "segments"), join(dir, "catalogue.db")];
    this.#folders = { flat: dir, segments, catalogue };
  }

  get dead(): boolean {
    return this.#started?.dead === true;
  }

  async open(logs: readonly LivingLog[]): Promise<SegmentsFound> {
    if (this.dead) this.#started = null;
    const found = this.#compactor.call("open", { folders: this.#folders, logs });
    this.#opened = found;
    await found;
    await this.#removeDead();
    return found;
  }

  write(job: SealJob, turn: () => Promise<void>): Promise<Sealed> {
    const compactor = this.#compactor;
    return this.#run((next: SealJob | null) => compactor.call("write", next), job, turn);
  }

  async merge(roomBytes: number, turn: () => Promise<void>): Promise<boolean> {
    const compactor = this.#compactor;
    const step = (next: number | null) => compactor.call("merge", next);
    const merged = await this.#run(step, roomBytes, turn);
    if (merged) await this.#removeDead();
    return merged;
  }

  clean(job: CleanJob, turn: (end?: CleanEnd) => Promise<void>): Promise<CleanResult | null> {
    const compactor = this.#compactor;
    const step = async (next: CleanJob | null) => {
      const answer = await compactor.call("clean", next);
      // As it goes, so that a pass needs little more room than one file.
      await this.#removeDead();
      return answer;
    };
    return this.#run(step, job, turn);
  }

  adopt(name: LogName, blocks: readonly Block[]): Promise<void> {
    return this.#compactor.call("adopt", { name, blocks });
  }

  async spans(log: number): Promise<readonly SizedRun[]> {
    return (await this.#reader()).call("spans", log);
  }

  async read(read: SegmentRead): Promise<SegmentPage> {
    return pageOf(read, await (await this.#reader()).call("read", read));
  }

  async readPart(name: LogName, place: PartPlace): Promise<StatePart | null> {
    return (await this.#reader()).call("part", { name, place });
  }

  async find(name: LogName, wanted: Wanted): Promise<Place | null> {
    return (await this.#reader()).call("find", { name, wanted });
  }

  async drop(dead: readonly Dead[]): Promise<readonly LogBytes[]> {
    const left = await this.#compactor.call("drop", dead);
    await this.#removeDead();
    return left;
  }

  async close(): Promise<void> {
    if (this.#closed) return;
    this.#closed = true;
    const ports = [this.#started, ...this.#readers];
    for (const one of ports) await one?.idle();
    for (const one of ports) one?.terminate();
  }

  get #compactor(): WorkerPort<CompactorVerbs> {
    this.#started ??= new WorkerPort<CompactorVerbs>("compactor-worker");
    return this.#started;
  }

  /** All steps go to the Worker that began: one that took its place knows nothing of the job. */
  async #run<B, T>(
    step: (next: B | null) => Promise<StepAnswer<T>>,
    job: B,
    turn: (end?: CleanEnd) => Promise<void>,
  ): Promise<T> {
    let told: CleanEnd | undefined;
    for (let next: B | null = job; ; next = null) {
      await turn(told);
      if (this.#closed) throw new Fault("shutting_down", "Cannot go on with segments: closing");
      const answer = await step(next);
      if (answer.done === true) return answer.value;
      told = answer.value ?? undefined;
    }
  }

  async #removeDead(): Promise<void> {
    if (this.#closed) return;
    const names = await this.#compactor.call("deadFiles");
    if (names.length === 0) return;
    const living = this.#readers.filter(({ dead }) => !dead);
    await Promise.all(living.map((reader) => reader.call("forget", names)));
    if (!this.#closed) await this.#compactor.call("remove", names);
  }

  /** A reader that is idle, a new one while there may be more, else the least busy one. */
  async #reader(): Promise<WorkerPort<ReaderVerbs>> {
    await this.#opened;
    if (this.#closed) throw new Fault("shutting_down", "Cannot read segments: closing");
    this.#readers = this.#readers.filter(({ dead }) => !dead);
    const idle = this.#readers.find((reader) => reader.pending === 0);
    if (idle !== undefined) return idle;
    if (this.#readers.length === readersMax)
      return this.#readers.reduce((a, b) => (b.pending < a.pending ? b : a));
    const reader = new WorkerPort<ReaderVerbs>("segment-reader-worker");
    this.#readers.push(reader);
    reader.call("open", this.#folders).catch(() => undefined);
    return reader;
  }
}
