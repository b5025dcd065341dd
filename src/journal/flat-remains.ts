// What a salvage takes out of flat files, with or without a checkpoint before their frames, and under which number it is sealed.
//
//   replica 3   | 1 ... 40 |                rows and states stay under 3
//   copy 7      | 1 ......... 90 | 91 ...   installed: the rows of 3 are sealed under 7 (log-copies.ts)
//   copy 9      | 1 ... 55                  unfinished
//
// Promise: a log goes on under the highest number that segments have, but for a copy that ends within the log before it. What a follower
// had not committed counts too. Left to others: writing it, and all that follows from the segments (salvage.ts).

import { isCleanedBlock } from "./block.ts";
import type { Catalogue } from "./catalogue.ts";
import { followCheckpoint } from "./checkpoint.ts";
import { entryKindOf, isMoved, rowKinds, unpackCopy, unpackIdentity } from "./control-rows.ts";
import type { FlatFile } from "./flat-file.ts";
import { eachHead, fullFilesOf } from "./flat-source.ts";
import type { RowHead } from "./frame.ts";
import { LogTable } from "./log-table.ts";
import type { SegmentFiles, SegmentHead, Span } from "./segment-file.ts";
import type { FullFile, SealJob, SealRange } from "./segments.ts";
import { blocksOf, isDamage, type NamedRun } from "./stored-blocks.ts";
import { walNumber } from "./wal.ts";

export interface FlatRemainsParts {
  /** Names of the flat files, oldest first. */
  readonly flat: readonly string[];
  readonly openFlat: (name: string) => FlatFile;
  readonly files: SegmentFiles;
  readonly heads: readonly SegmentHead[];
  /** The number of the latest flat file of which segments were made. */
  readonly lastSealed: number;
  /** It also names replicas whose segments are all deleted. */
  readonly lastCatalogue?: Catalogue;
}

type Entries = Pick<Span, "firstIndex" | "lastIndex" | "lastTerm">;

export class FlatRemains {
  readonly dropped = new Set<number>();
  /** Numbers that end in a cleaned block, and of which nothing shows that they were in use. */
  readonly bareCopies = new Set<number>();
  /** Those of them that end within the log before them. */
  readonly unfinished = new Set<number>();
  /** Records by replica, where nothing tells its log. */
  readonly unnamed = new Map<number, number>();
  readonly #parts: FlatRemainsParts;
  readonly #full: readonly FullFile[];
  readonly #logIds: Map<number, string>;
  /** By number; the one that reaches furthest is the last. */
  readonly #spans: ReadonlyMap<number, readonly NamedRun[]>;
  /** What the flat files have of each replica. */
  readonly #rows = new Map<number, Entries[]>();
  /** Numbers of replicas, and of copies that were installed. */
  readonly #used = new Set<number>();
  /** By log id: the number that it goes on with, of those that segments have. */
  readonly #newest = new Map<string | undefined, number>();
  readonly #ranges = new Map<number, Entries & Pick<SealRange, "states">>();

  /** Cost: the heads of the flat files are read twice, for a replica may be named only behind its rows. */
  constructor(parts: FlatRemainsParts) {
    this.#parts = parts;
    this.#full = fullFilesOf(parts.flat, parts.openFlat);
    const all = parts.heads.flatMap(({ name, spans }) =>
      spans.map((one) => ({ ...one, file: name })),
    );
    this.#logIds = new Map(all.map(({ log, logId }) => [log, logId]));
    this.#spans = Map.groupBy(
      all.sort((a, b) => a.lastIndex - b.lastIndex),
      ({ log }) => log,
    );
    for (const { spans, states } of parts.heads) {
      const withState = new Set(states.map(({ span }) => span));
      for (const { id, log } of spans) if (withState.has(id)) this.#used.add(log);
    }
    this.#eachHead((head) => this.#survey(head));
    for (const log of this.#used)
      this.#name(log, this.#logIds.get(log) ?? parts.lastCatalogue?.logId(log));
    const numbers = [...this.#logIds.keys()].sort((a, b) => a - b);
    for (const ofLog of Map.groupBy(numbers, (log) => this.#logIds.get(log)).values())
      this.#choose(ofLog);
    this.#eachHead((head, file) => this.#take(head, file));
  }

  /** What is to be sealed. */
  job(): SealJob {
    // Of two replicas that would continue the same segments, the later one does.
    const logs = new Map<number, SealRange>();
    for (const [rowsOf, range] of [...this.#ranges].sort(([a], [b]) => a - b)) {
      const logId = this.#logIds.get(rowsOf);
      const goesOn = range.firstIndex <= range.lastIndex && !this.dropped.has(rowsOf);
      const log = goesOn ? this.#sealedAs(rowsOf) : rowsOf;
      if (logId !== undefined) logs.set(log, { ...range, log, logId, rowsOf });
    }
    return { files: this.#full, logs: [...logs.values()] };
  }

  /** The replica is not known to be of another log. */
  mayBeOf(replica: number, logId: string): boolean {
    return (this.#logIds.get(replica) ?? logId) === logId;
  }

  #eachHead(take: (head: RowHead, file: number) => void): void {
    for (const { name, endNumber } of this.#full) {
      const [file, number] = [this.#parts.openFlat(name), walNumber(name)!];
      eachHead(file, endNumber, (head) => take(head, number));
      file.close();
    }
  }

  #survey(head: RowHead): void {
    const { log, kind } = head;
    if (kind !== rowKinds.reserved) this.#used.add(log);
    if (entryKindOf(kind) !== null) this.#noteRow(head);
    if (kind === rowKinds.drop) this.dropped.add(log);
    if (kind === rowKinds.log) this.#name(log, unpackIdentity(head).logId);
    if (kind === rowKinds.copied) this.#noteCopy(head, unpackCopy(head)[0]);
    if (kind === rowKinds.cleaned) this.#noteCopy(head, head.index);
    if (kind !== rowKinds.checkpoint) return;
    const table = new LogTable();
    followCheckpoint(table, head);
    for (const { replica, logId, sealedAs } of table.logs.values()) {
      this.#name(replica, logId);
      this.#used.add(sealedAs);
    }
  }

  #noteRow({ log, index, term }: RowHead): void {
    const runs = this.#rows.get(log) ?? [];
    const firstIndex = runs.at(-1)?.lastIndex === index - 1 ? runs.pop()!.firstIndex : index;
    runs.push({ firstIndex, lastIndex: index, lastTerm: term });
    this.#rows.set(log, runs);
  }

  /** Of a replica with a copy, segments may have nothing under its own number. */
  #noteCopy({ log }: RowHead, sealedAs: number): void {
    this.#used.add(sealedAs);
    this.#name(log, this.#logIds.get(sealedAs));
  }

  #name(log: number, logId = ""): void {
    if (logId !== "") this.#logIds.set(log, logId);
  }

  /** `numbers`: of one log, ascending. A copy is sent to a replica that lacks its end, so a whole one reaches further. */
  #choose(numbers: readonly number[]): void {
    let sealed: readonly Entries[] = [];
    let rows: readonly Entries[] = [];
    for (const log of numbers) {
      const spans = this.#spans.get(log) ?? [];
      if (this.#isBareCopy(log)) this.bareCopies.add(log);
      if (this.bareCopies.has(log) && covers([...sealed, ...rows], spans)) {
        this.unfinished.add(log);
        continue;
      }
      if (spans.length > 0) this.#newest.set(this.#logIds.get(log), log);
      [sealed, rows] = this.dropped.has(log) ? [[], []] : [spans, this.#rows.get(log) ?? rows];
    }
  }

  #isBareCopy(log: number): boolean {
    const end = this.#spans.get(log)?.at(-1);
    if (end === undefined || this.#used.has(log)) return false;
    const last = blocksOf(this.#parts.files, end, { index: end.lastIndex });
    return last.some((item) => !isDamage(item) && isCleanedBlock(item));
  }

  #take(head: RowHead, file: number): void {
    const { log, kind, index, term, offsetCount } = head;
    const range = this.#ranges.get(log) ?? {
      firstIndex: Infinity,
      lastIndex: 0,
      lastTerm: 0,
      states: [],
    };
    if (kind === rowKinds.part && offsetCount === 1)
      this.#ranges.set(log, { ...range, states: [index] });
    if (entryKindOf(kind) === null) return;
    // It was cut while it was being moved.
    if (isMoved(kind) && index > range.lastIndex && term < range.lastTerm) return;
    const lastIndex = isMoved(kind) ? Math.max(index, range.lastIndex) : index;
    const firstIndex = Math.min(this.#isNews(head, file) ? index : Infinity, range.firstIndex);
    const lastTerm = isMoved(kind) && index <= range.lastIndex ? range.lastTerm : term;
    this.#ranges.set(log, { ...range, firstIndex, lastIndex, lastTerm });
    if (offsetCount > 0 && !this.#logIds.has(log) && !this.dropped.has(log))
      this.unnamed.set(log, (this.unnamed.get(log) ?? 0) + offsetCount);
  }

  /** What is sealed here takes the place of the segments' entries. A file that was sealed before may be from an older copy: it would
   *  bring back what was overwritten, compacted or deleted since. So would rows from before a copy. */
  #isNews({ log, index, term }: RowHead, file: number): boolean {
    const end = this.#spans.get(this.#sealedAs(log))?.at(-1);
    if (end === undefined || (file > this.#parts.lastSealed && end.log === log)) return true;
    return index > end.lastIndex && term >= end.lastTerm;
  }

  #sealedAs(log: number): number {
    return Math.max(log, this.#newest.get(this.#logIds.get(log)) ?? log);
  }
}

/** The log has every index of the copy, and is as up to date (Raft, section 5.4.1). The copy's furthest run is its last. */
function covers(log: readonly Entries[], copy: readonly Entries[]): boolean {
  const end = copy.at(-1)!;
  let next = copy[0].firstIndex;
  for (const { firstIndex, lastIndex, lastTerm } of log.toSorted(
    (a, b) => a.firstIndex - b.firstIndex,
  )) {
    if (firstIndex > next) break;
    if (lastIndex >= end.lastIndex && lastTerm >= end.lastTerm) return true;
    next = Math.max(next, lastIndex + 1);
  }
  return false;
}
