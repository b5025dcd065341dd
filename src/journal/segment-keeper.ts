// Makes, merges and deletes segments: what the compactor's thread does.
//
//   seal    flat files -> new segments -> catalogue              (the journal's row `sealed`, then the flat files go)
//   merge   16 shared segments, or mostly dead ones -> new ones -> catalogue -> the old ones go
//   clean   one log's segments -> new ones, lowest index first -> catalogue -> the old ones go
//   open    folder and catalogue compared; what neither a whole head nor a living entry has goes
//
// Promise: a file counts by itself, once its head is whole, so no step needs to be undone or repeated after a crash. A file
// is deleted only when the catalogue knows that nothing in it lives, never for being unknown. Left to others: telling readers before a
// file goes (its caller), when to merge (compactor.ts).

import { Fault } from "../errors.ts";
import type { Catalogue, FileState } from "./catalogue.ts";
import { flatSources } from "./flat-source.ts";
import type { FlatFile } from "./flat-file.ts";
import { mergeSources } from "./merge-source.ts";
import { Unreadable, wholeHead, type SegmentFiles, type SegmentHead } from "./segment-file.ts";
import { SegmentDeaths } from "./segment-deaths.ts";
import { isShared, jobOf, segmentName, writeSegments, type SegmentJob } from "./segment-job.ts";
import type { Dead, LivingLog, LogBytes, SealJob, Sealed } from "./segments.ts";
import type { LogName, Merged, SegmentDamage, SegmentsFound } from "./segments.ts";
import { blockBytesOf, type Block, type Run } from "./block.ts";
import {
  cleanPass,
  type CleanJob,
  type CleanOutcome,
  type CleanSteps,
  type SealedLog,
} from "./cleaning/clean-pass.ts";
import { pageOf, SegmentReading } from "./segment-reading.ts";
import { blocksOf, isDamage } from "./stored-blocks.ts";

/** Shared files of one age that are merged: a byte of a small log among a thousand is written 3 times then. */
const filesPerMerge = 16;
/** A mostly dead file of less is left to the next merge. */
const mostlyDeadBytesMin = 256 * 1024;
/** Where a database passes 1 GB, SQLite keeps a page for its locks: a segment's pages must lie side by side. */
const mergeBytesMax = 900 * 1024 * 1024;

export interface KeeperParts {
  readonly files: SegmentFiles;
  readonly catalogue: Catalogue;
  readonly openFlat: (name: string) => FlatFile;
  /** Told the name of a flat file before a segment is made from it. If it throws, none is. */
  readonly onSeal?: (name: string) => void;
  /** Called before the folder is read: see setAsideGivenUp(). */
  readonly setAside?: () => string[];
  readonly filesPerMerge?: number;
}

/** The jobs that run a step at a time, one of each kind at once. */
export type JobKind = "write" | "merge" | "clean";

export class SegmentKeeper {
  /** Those that are under way. */
  readonly #jobs = new Map<JobKind, CleanSteps<unknown>>();
  readonly #parts: KeeperParts;
  readonly #files: SegmentFiles;
  readonly #catalogue: Catalogue;
  #nextJob = 1;
  /** open() has succeeded: until then `#nextJob` may be the name of a file that lives. */
  #isOpen = false;
  #isSealing = false;
  /** Files that a merge reads: they stay until it has ended. */
  #merging: readonly string[] = [];
  /** What was dropped since that merge began, and must not come back with it. */
  #dropped: Dead[] = [];
  /** Files that a merge could not read. An EIO may pass and damaged entries may expire, so each is tried again, after twice as many
   *  looks as the last time. */
  readonly #backoffs = new Map<string, { readonly looks: number; readonly untilLook: number }>();
  /** How often no merge was due: the compactor asks until then, after each seal or drop. */
  #looks = 0;
  readonly #deaths: SegmentDeaths;

  constructor(parts: KeeperParts) {
    this.#parts = parts;
    this.#files = parts.files;
    this.#catalogue = parts.catalogue;
    this.#deaths = new SegmentDeaths(parts.files, parts.catalogue);
  }

  open(logs: readonly LivingLog[]): SegmentsFound {
    const setAside = this.#parts.setAside?.() ?? [];
    const found = this.#files.list();
    const known = this.#catalogue.files().map(({ name }) => name);
    this.#nextJob = 1 + Math.max(jobOf(found.at(-1) ?? ""), this.#catalogue.lastJob());
    for (const { cleaned } of logs)
      this.#nextJob = Math.max(this.#nextJob, cleaned?.rewritten.job ?? 0);
    const [inFolder, inCatalogue] = [new Set(found), new Set(known)];
    this.#catalogue.miss(known.filter((name) => !inFolder.has(name)));
    for (const log of logs) this.#deaths.died(log);
    const unknown = found.filter((name) => !inCatalogue.has(name));
    // Their writer may have been killed before its last sync, and older files are about to be deleted for them.
    if (unknown.length > 0) this.#files.sync(unknown);
    let broken = this.#enter(unknown);
    let holes = this.#living(logs);
    if (holes.length > 0) {
      // Perhaps the catalogue is what is damaged: it is made again from the heads. It keeps what it knows of a file
      // with a damaged head, whose blocks have sums of their own.
      broken = this.#enter(found);
      holes = this.#living(logs);
    }
    const file = broken.join(", ");
    const damage = holes.map((hole) => ({ ...hole, file }));
    // A file without a whole head was never finished, or it is damaged, and may be what is missed.
    if (damage.length === 0) this.#files.remove(broken.filter((name) => !inCatalogue.has(name)));
    this.#isOpen = true;
    const totals = this.#catalogue.totals();
    const bytes = logs.map(({ log }) => ({ log, bytes: totals.get(log)?.bytes ?? 0 }));
    const lastIndexes = new Map(logs.map(({ log }) => [log, totals.get(log)?.lastIndex ?? 0]));
    return { bytes, lastIndexes, damage, setAside };
  }

  #checkOpen(): void {
    if (!this.#isOpen) throw new Fault("storage_failed", "Cannot write segments: not open yet");
  }

  /** Leaves in the catalogue what lives. Returns what the logs lack. */
  #living(logs: readonly LivingLog[]): SegmentDamage[] {
    this.#drop([...logs, ...this.#strangers(logs)]);
    this.#catalogue.dropUnfinished(logs);
    return logs.flatMap((log) => this.#catalogue.holes(log, log.firstIndex, log.sealedIndex));
  }

  /** Enters whole files anew; returns the others. */
  #enter(names: readonly string[]): string[] {
    const heads: SegmentHead[] = [];
    const broken: string[] = [];
    for (const name of names) {
      const head = wholeHead(this.#files, name);
      if (head === null) broken.push(name);
      else heads.push(head);
    }
    this.#files.forget(names);
    this.#catalogue.forget(heads.map(({ name }) => name));
    this.#enterHeads(heads);
    return broken;
  }

  /** Cost: what is left of a span that they cover in part is read once. */
  #enterHeads(heads: readonly SegmentHead[], merged: readonly string[] = []): void {
    this.#catalogue.enter(heads, merged, (rest) => {
      const run = { ...rest, logId: this.#catalogue.logId(rest.log) };
      let bytes = 0;
      for (const item of blocksOf(this.#files, run, { index: run.firstIndex }))
        if (!isDamage(item)) bytes += item.batches.length;
      return bytes;
    });
  }

  #drop(dead: readonly Dead[]): void {
    this.#catalogue.drop(dead, (span, index) => {
      const run = { ...span, firstIndex: index, logId: this.#catalogue.logId(span.log) };
      const first = blocksOf(this.#files, run, { index }).next().value;
      return first?.firstIndex === index && !isDamage(first) ? first.firstOffset : null;
    });
  }

  /** Logs that the node does not know: dropped, and a crash came before their files went. */
  #strangers(logs: readonly LivingLog[]): Dead[] {
    const living = new Set(logs.map(({ log }) => log));
    const others = this.#catalogue.logs().filter((log) => !living.has(log));
    return others.map((log) => ({ log, firstIndex: Infinity, stateIndex: 0 }));
  }

  /** The first step of the job with this argument; null: the next step of the one that is under way. */
  step(kind: JobKind, argument: unknown): ReturnType<CleanSteps<unknown>["next"]> {
    this.#checkOpen();
    if (argument !== null) this.#jobs.set(kind, this[kind](argument as never));
    const answer = this.#jobs.get(kind)!.next();
    if (answer.done === true) this.#jobs.delete(kind);
    return answer;
  }

  /** Fails the job that is under way, so that it lets its half-made file go. Throws what the job then throws. */
  abandon(kind: JobKind): void {
    const job = this.#jobs.get(kind);
    this.#jobs.delete(kind);
    job?.throw(new Fault("storage_failed", `Cannot ${kind} segments: given up`));
  }

  /** Seals flat files, a few MB a step. */
  *write(job: SealJob): Generator<void, Sealed, undefined> {
    for (const { name } of job.files) this.#parts.onSeal?.(name);
    for (const { log } of job.logs) this.#deaths.begins(log);
    const sources = flatSources(job, this.#parts.openFlat);
    this.#isSealing = true;
    try {
      yield* this.#make({ merges: 0, logs: sources.logs });
      return { logs: this.#catalogue.bytes(job.logs), damage: sources.damage };
    } finally {
      this.#isSealing = false;
      sources.close();
    }
  }

  /** Merges what is due, a few MB a step; writes at most `roomBytes`. */
  *merge(roomBytes: number): Generator<void, Merged, undefined> {
    // Its files would be newer than the seal's, with parts of a state that those replace.
    if (this.#isSealing) return false;
    // A dead file that must stay (deadFiles()) would be due again after every merge.
    const passed = new Set(this.#catalogue.deadFiles());
    for (const [name, { untilLook }] of this.#backoffs)
      if (this.#looks < untilLook) passed.add(name);
    const files = this.#catalogue.files("candidates").filter(({ name }) => !passed.has(name));
    const bytesMax = Math.min(roomBytes, mergeBytesMax);
    const due = dueFiles(files, { count: this.#parts.filesPerMerge ?? filesPerMerge, bytesMax });
    if (due.length === 0) {
      this.#looks += 1;
      return false;
    }
    this.#merging = due.map(({ name }) => name);
    this.#dropped = [];
    try {
      const logs = mergeSources(this.#files, this.#catalogue, this.#merging);
      const merges = 1 + Math.max(...due.map((file) => file.merges));
      yield* this.#make({ merges, logs }, this.#merging);
      this.#drop(this.#dropped);
    } catch (error) {
      if (!(error instanceof Fault)) throw error;
      const { file } = error.members;
      if (typeof file !== "string") throw error;
      const looks = 2 * (this.#backoffs.get(file)?.looks ?? 1);
      this.#backoffs.set(file, { looks, untilLook: this.#looks + looks });
      return error.message;
    } finally {
      this.#merging = [];
    }
    return true;
  }

  /** One pass of compaction, a few MB a step. */
  clean(job: CleanJob): CleanSteps<CleanOutcome> {
    const reading = new SegmentReading(this.#files, this.#catalogue);
    const log: SealedLog = {
      firstJob: this.#nextJob,
      read: (read) => pageOf(read, reading.read(read)),
      replace: (blocks) => this.#replace(job, blocks),
      spans: () => reading.spans(job.log),
      keep: (run) => this.#keep(job.log, run),
    };
    return cleanPass(log, job);
  }

  /** In one step: a peer waits for it. */
  adopt(name: LogName, blocks: readonly Block[]): void {
    this.#checkOpen();
    Array.from(this.#replace(name, blocks));
  }

  /** Writes the blocks into one file, a few MB a step. */
  *#replace({ log, logId }: LogName, blocks: readonly Block[]): Generator<void, void, undefined> {
    this.#deaths.begins(log);
    const logs = [
      { log, logId, bytes: blockBytesOf(blocks), blocks: () => blocks, parts: () => [] },
    ];
    yield* this.#make({ merges: 0, logs });
  }

  /** Writes the segments of the next job and enters them, in the place of `merged`. */
  *#make(job: Omit<SegmentJob, "number">, merged?: readonly string[]): Generator<void, void> {
    const heads = yield* writeSegments(this.#files, { ...job, number: this.#nextJob++ });
    this.#enterOrRemove(heads, merged);
  }

  /** The file gets the name of a new job, for all that older jobs hold is dead after a pass (Dead.cleaned). */
  #keep(log: number, run: Pick<Run, "firstIndex" | "lastIndex">): boolean {
    const isRun = (span: Run): boolean =>
      span.firstIndex === run.firstIndex && span.lastIndex === run.lastIndex;
    const span = this.#catalogue.spanAt(log, run.firstIndex);
    const head = span !== null && isRun(span) ? wholeHead(this.#files, span.file) : null;
    if (head?.spans.length !== 1 || !isRun(head.spans[0]) || head.states.length > 0) return false;
    const name = segmentName(this.#nextJob++, isShared(head.name) ? 0 : 1);
    if (!this.#files.link({ from: head.name, to: name })) return false;
    this.#enterOrRemove([{ ...head, name }]);
    return true;
  }

  #enterOrRemove(heads: readonly SegmentHead[], merged: readonly string[] = []): void {
    try {
      this.#enterHeads(heads, merged);
    } catch (error) {
      // Every try would leave a file, and the next start would enter it below later jobs that knew nothing of it.
      this.#files.remove(heads.map(({ name }) => name));
      this.#files.sync();
      throw error;
    }
  }

  drop(dead: readonly Dead[]): LogBytes[] {
    this.#drop(dead);
    for (const log of dead) this.#deaths.died(log);
    if (this.#merging.length > 0) this.#dropped.push(...dead);
    return this.#catalogue.bytes(dead);
  }

  /** Files in which nothing lives any more: to be removed once no reader has them open. */
  deadFiles(): string[] {
    const dead: string[] = [];
    const living: SegmentHead[] = [];
    for (const name of this.#catalogue.deadFiles()) {
      if (this.#merging.includes(name)) continue;
      try {
        const head = this.#deaths.livingHead(name);
        if (head === null) dead.push(name);
        else living.push(head);
      } catch (error) {
        // It stays until the next look. Sealing must go on meanwhile.
        if (!(error instanceof Unreadable)) throw error;
      }
    }
    if (living.length === 0) return dead;
    // The catalogue has lost a bit: it is told again.
    this.#enterHeads(living);
    this.#drop(this.#deaths.logs);
    return dead;
  }

  remove(names: readonly string[]): void {
    this.#files.remove(names);
    this.#files.sync();
    this.#catalogue.forget(names);
    for (const name of names) this.#backoffs.delete(name);
  }
}

/** The oldest shared files that were merged equally often, or else mostly dead ones: as many as fit. */
function dueFiles(
  files: readonly FileState[],
  { count, bytesMax }: { readonly count: number; readonly bytesMax: number },
): FileState[] {
  const fitting = (group: readonly FileState[]): FileState[] => {
    let room = bytesMax;
    return group.filter(({ livingBytes }) => (room -= livingBytes) >= 0);
  };
  const shared = Map.groupBy(
    files.filter(({ name }) => isShared(name)),
    ({ merges }) => merges,
  );
  for (const group of shared.values()) {
    const due = fitting(group.slice(0, count));
    if (group.length >= count && due.length > 1) return due;
  }
  const mostlyDead = files.filter(
    ({ bytes, livingBytes }) => bytes >= mostlyDeadBytesMin && livingBytes < bytes / 2,
  );
  // On a full disk, one that is too large must not hold up those that would make room for it.
  return fitting(mostlyDead.filter(({ livingBytes }) => livingBytes <= bytesMax));
}
