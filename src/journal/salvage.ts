// Makes a journal that has lost its newest checkpoint, or a state, usable again, from what is left: `rivulet start --accept-loss`.
//
//   flat files that are left --seal--> segments --read--> each log's start, terms, end and newest whole state
//                                                         --> one frame in a new flat file: checkpoint, a jump of offsets
//
// Promise: no record that can still be read is lost, unless it had been deleted, and offsets and terms go on far behind those that are left. Until that one frame is
// whole the journal refuses to open as before, so a crash means no more than doing it again. Votes and configurations are
// gone. Left to others: whether it is wanted (node/accept-loss.ts), keeping such a log from its former peers (node/salvaged-member.ts).

import { Fault } from "../errors.ts";
import { localReplicaId, logIndex, offset, term, termsBehindLoss } from "../quantities.ts";
import type { LogIndex } from "../quantities.ts";
import type { Outcomes } from "../records/loss-batch.ts";
import type { World } from "../world.ts";
import { entriesOf, seedOf } from "./block.ts";
import { catalogueOf, type Catalogue, type PlacedSpan } from "./catalogue.ts";
import { checkpointRows, followCheckpoint } from "./checkpoint.ts";
import { entryKindOf, isMoved, rowKinds, unpackCopy, unpackIdentity } from "./control-rows.ts";
import type { Disk } from "./disk.ts";
import { eachHead, flatSources, fullFilesOf } from "./flat-source.ts";
import type { FlatFile } from "./flat-file.ts";
import { hardStateRow } from "./flush.ts";
import type { LogRow, RowHead } from "./frame.ts";
import {
  firstWholeIndex,
  isCleaned,
  offsetsSkipped,
  type LogEntry,
  type LogStart,
  type StatePart,
} from "./journal.ts";
import { LogTable } from "./log-table.ts";
import { allInDoubt, emptyEntry } from "./lost-entries.ts";
import { ReplicaLog, type StoredState } from "./replica-log.ts";
import { lastSealed } from "./seal-mark.ts";
import { partSum, wholeHead } from "./segment-file.ts";
import type { SegmentFiles, SegmentHead, Span } from "./segment-file.ts";
import { jobOf, writeSegments, type LogSource } from "./segment-job.ts";
import type { SealRange } from "./segments.ts";
import { openSqlite } from "./sqlite.ts";
import { StateFiles } from "./state-copies.ts";
import { blocksOf, isDamage } from "./stored-blocks.ts";
import { Wal, walNumber } from "./wal.ts";

/** A batch counts its offsets in 31 bits. */
const jumpMax = 2 ** 31 - 1;

/** A state at `index`, with the log start that goes with it. */
export interface StateCopy {
  readonly index: number;
  readonly start: LogStart;
  readonly parts: readonly Omit<StatePart, "index">[];
}

/** What is left of a log. */
export interface LogRemains extends Pick<
  ReplicaLog,
  "logId" | "logStart" | "lastIndex" | "lastTerm" | "nextOffset"
> {
  /** Reads the parts of its newest whole state; null: it has none. */
  readonly state: (() => Uint8Array[]) | null;
  /** The entries behind this index are whole, and the state has not seen them. */
  readonly replayAfter: number;
  /** The last run had let go of all its entries. */
  readonly wasFreed: boolean;
  /** From its start on, anew at every call. */
  readonly entries: () => Iterable<LogEntry>;
}

export interface SalvageParts {
  readonly world: World;
  readonly disk: Disk;
  readonly files: SegmentFiles;
  readonly openFlat: (name: string) => FlatFile;
  /** The log without which the others are of no use. It has no records. */
  readonly metadataLogId: string;
  /** Logs that are known from elsewhere: their offsets jump too, also where nothing is left of them. */
  readonly logIds: Iterable<string>;
  /** The cluster has all else, the metadata too: only these logs stay, with these incarnations, and what is open at their ends is in
   *  doubt. Left out: all stay. */
  readonly only?: {
    readonly incarnations: ReadonlyMap<string, number>;
    /** Of these only the offsets and terms stay used. */
    readonly emptied?: ReadonlySet<string>;
    readonly configurationAt: (lastIndex: LogIndex) => Uint8Array;
  };
  /** A state of the metadata that leads up to `start`, kept elsewhere. It is used unless the journal has one as new. */
  readonly metadataCopy?: StateCopy | null;
  /** The catalogue of the last run, which knows what had been deleted. It is closed here. */
  readonly lastCatalogue?: Catalogue;
  /** False for a log whose entries make up a state that is wanted: all that is left of it counts, also if it had been cut off. */
  readonly holdsRecords?: (logId: string) => boolean;
  /** Asked for each log that holds records: a better state, at its end or behind it. Null: there is none. */
  readonly findState?: (log: LogRemains) => Promise<StateCopy | null>;
  /** The replicas' incarnations by log id, also of logs of which nothing is left; 1 for the others. Called before the journal
   *  becomes usable. */
  readonly nameReplicas?: (
    metadata: LogRemains,
    logIds: readonly string[],
  ) => Iterable<readonly [string, number]>;
  /** Called before the journal becomes usable. `logs` reads each log's id and entries, anew at every call. */
  readonly onRead?: (logs: () => Iterable<readonly [string, Iterable<LogEntry>]>) => void;
  /** Told of each log that lacks entries between its newest whole state and its end. */
  readonly onHole?: (logId: string) => void;
}

/** The journal is not open. Answers the offset behind the last record that is left, by log id. Rejects with
 *  storage_damaged where the metadata is lost, and as the disk does. Cost: reads every record once, and as onRead does. */
export async function salvage(parts: SalvageParts): Promise<ReadonlyMap<string, number>> {
  const { world, disk, files, metadataLogId } = parts;
  const names = (await disk.list()).map(({ name }) => name);
  const flat = names.filter((name) => walNumber(name) !== null);
  const left = new FlatRemains(headsOf(files), lastSealed(names));
  left.seal(flat, parts);
  const table = await tableOf(parts, left.dropped);
  if (!isUsable(table, parts)) {
    const detail =
      "Cannot go on with what is left: the list of topics is lost too. Restore the folder from a copy, or move it aside and start with an empty one";
    throw new Fault("storage_damaged", detail);
  }
  const ends = new Map<string, number>();
  const jumps = new Map<ReplicaLog, readonly LogRow[]>();
  for (const found of Array.from(table.logs.values())) {
    const isEmptied = parts.only?.emptied?.has(found.logId) === true;
    const log = isEmptied ? beginAnew(table, found) : found;
    log.hardState = {
      term: term(found.lastTerm + termsBehindLoss),
      vote: 0,
      commit: log.lastIndex,
    };
    log.configuration = parts.only?.configurationAt(log.lastIndex) ?? null;
    if (log.logId === metadataLogId) continue;
    const outcomes = parts.only === undefined || isEmptied ? null : allInDoubt;
    ends.set(log.logId, found.nextOffset);
    jumps.set(log, jumpsTo(log, found.nextOffset + offsetsSkipped, outcomes));
  }
  // It has forgotten what died by rows that are lost now, and is made again from the segments.
  await disk.remove(["catalogue.db", "catalogue.db-wal", "catalogue.db-shm"]);
  // A gap in the numbers keeps the journal closed while the new file is empty.
  const nextFile = Math.max(lastSealed(names), ...flat.map((name) => walNumber(name)!)) + 3;
  const wal = new Wal(
    { world, disk, durability: "full" },
    { files: [], nextFrame: 1, nextFile, spareReady: false },
  );
  await wal.begin([...checkpointRows(table), ...[...jumps.values()].flat()]);
  // A start carries the last frame and all that is not committed to its own file. A second loss would take the jumps with it.
  await wal.write([commitOfJumps(jumps)], { sync: true });
  await disk.remove(flat);
  // Not sooner: the old journal would go on with empty states, and without what findState() has found.
  const stateFiles = new StateFiles({ disk, table });
  await stateFiles.open();
  await stateFiles.giveUp([...jumps.keys()]);
  return ends;
}

/** What the frames of flat files hold, with or without a checkpoint before them. What a follower had not committed counts too. */
class FlatRemains {
  readonly dropped = new Set<number>();
  readonly #logIds: Map<number, string>;
  readonly #ranges = new Map<number, Omit<SealRange, "log" | "logId">>();
  /** The span of each log that reaches furthest. */
  readonly #ends: ReadonlyMap<number, Span>;
  /** By log id: the highest number that segments have. tableOf() goes on with that one. */
  readonly #newest: ReadonlyMap<string | undefined, number>;
  readonly #lastSealed: number;

  /** `lastSealedFile`: the number of the latest flat file of which segments were made. */
  constructor(heads: readonly SegmentHead[], lastSealedFile: number) {
    const spans = heads.flatMap((head) => head.spans).sort((a, b) => a.lastIndex - b.lastIndex);
    this.#logIds = new Map(heads.flatMap((head) => head.spans.map((one) => [one.log, one.logId])));
    this.#ends = new Map(spans.map((span) => [span.log, span]));
    const named = [...this.#logIds].sort(([a], [b]) => a - b);
    this.#newest = new Map(named.map(([log, logId]) => [logId, log]));
    this.#lastSealed = lastSealedFile;
  }

  /** `names`: oldest first. */
  seal(names: readonly string[], { files, openFlat }: SalvageParts): void {
    const full = fullFilesOf(names, openFlat);
    for (const { name, endNumber } of full) {
      const file = openFlat(name);
      eachHead(file, endNumber, (head) => this.#take(head, walNumber(name)!));
      file.close();
    }
    // Of two replicas that would continue the same segments, the later one does.
    const logs = new Map<number, SealRange>();
    for (const [rowsOf, range] of [...this.#ranges].sort(([a], [b]) => a - b)) {
      const logId = this.#logIds.get(rowsOf);
      const goesOn = range.firstIndex <= range.lastIndex && !this.dropped.has(rowsOf);
      const log = goesOn ? this.#sealedAs(rowsOf) : rowsOf;
      if (logId !== undefined) logs.set(log, { ...range, log, logId, rowsOf });
    }
    const sources = flatSources({ files: full, logs: [...logs.values()] }, openFlat);
    writeNow(files, sources.logs);
    sources.close();
  }

  /** A replica that got a copy of a compacted log writes rows under its own number, and seals them under the copy's (log-copies.ts).
   *  The checkpoint that says so may be what is lost. */
  #sealedAs(log: number): number {
    return Math.max(log, this.#newest.get(this.#logIds.get(log)) ?? log);
  }

  /** What is sealed here takes the place of the segments' entries. A file that was sealed before may be from an older copy: it would
   *  bring back what was overwritten, compacted or deleted since. So would rows from before a copy. */
  #isNews({ log, index, term: itsTerm }: RowHead, file: number): boolean {
    const end = this.#ends.get(this.#sealedAs(log));
    if (end === undefined || (file > this.#lastSealed && end.log === log)) return true;
    return index > end.lastIndex && itsTerm >= end.lastTerm;
  }

  #take(head: RowHead, file: number): void {
    const { log, kind, index } = head;
    const range = this.#ranges.get(log) ?? { firstIndex: Infinity, lastIndex: 0, states: [] };
    if (entryKindOf(kind) !== null) {
      const lastIndex = isMoved(kind) ? Math.max(index, range.lastIndex) : index;
      const firstIndex = Math.min(this.#isNews(head, file) ? index : Infinity, range.firstIndex);
      this.#ranges.set(log, { ...range, firstIndex, lastIndex });
    }
    if (kind === rowKinds.part && head.offsetCount === 1)
      this.#ranges.set(log, { ...range, states: [index] });
    if (kind === rowKinds.drop) this.dropped.add(log);
    if (kind === rowKinds.log) this.#logIds.set(log, unpackIdentity(head).logId);
    if (kind === rowKinds.copied) this.#nameBy(head, unpackCopy(head)[0]);
    if (kind === rowKinds.cleaned) this.#nameBy(head, index);
    if (kind !== rowKinds.checkpoint) return;
    const table = new LogTable();
    followCheckpoint(table, head);
    for (const { replica, logId } of table.logs.values()) this.#logIds.set(replica, logId);
  }

  /** Of a replica with a copy, segments may have nothing under its own number. */
  #nameBy({ log }: RowHead, sealedAs: number): void {
    const logId = this.#logIds.get(sealedAs);
    if (logId !== undefined) this.#logIds.set(log, logId);
  }
}

function writeNow(files: SegmentFiles, logs: readonly LogSource[]): void {
  const number = 1 + jobOf(files.list().at(-1) ?? "0");
  const steps = writeSegments(files, { number, merges: 0, logs });
  while (steps.next().done !== true);
}

/** Writes the state into a segment. The log then has its start. */
function restoreState(
  log: ReplicaLog,
  { index, start, parts }: StateCopy,
  files: SegmentFiles,
): void {
  const stored = parts.map(({ number, last, bytes }) => ({ index, part: number, last, bytes }));
  writeNow(files, [{ ...log.sealedName, bytes: 0, blocks: () => [], parts: () => stored }]);
  if (start.index > log.lastIndex) log.reset(start);
  else log.advanceLogStart(start);
  log.durableStart = start;
  log.state = { index, parts: parts.map(() => null) };
}

const headsOf = (files: SegmentFiles): SegmentHead[] =>
  files.list().flatMap((name) => wholeHead(files, name) ?? []);

/** All logs that segments hold. What is missing between their entries is named as damage when the journal opens. */
async function tableOf(parts: SalvageParts, dropped: ReadonlySet<number>): Promise<LogTable> {
  const { files, metadataLogId, metadataCopy = null, lastCatalogue, onRead, onHole } = parts;
  const holdsRecords = (logId: string) =>
    logId !== metadataLogId && parts.holdsRecords?.(logId) === true;
  const catalogue = catalogueOf(openSqlite(":memory:", "rw"));
  catalogue.enter(headsOf(files));
  const all = catalogue.files().flatMap(({ name }) => catalogue.contents(name).states);
  const states = Map.groupBy(
    all.toSorted((a, b) => b.index - a.index),
    ({ log }) => log,
  );
  const table = new LogTable();
  // Shared segments keep the entries of a replica that was replaced.
  const numbers = [...catalogue.logs()].sort((a, b) => a - b);
  for (const number of new Map(numbers.map((one) => [catalogue.logId(one), one])).values()) {
    const log = addLog(table, number, catalogue.logId(number));
    if (parts.only?.incarnations.has(log.logId) === false) {
      // Its number stays used: the segments have it.
      table.logs.delete(number);
      continue;
    }
    let lastMissingIndex = 0;
    const firstIndex =
      lastCatalogue !== undefined && holdsRecords(log.logId)
        ? indexBehindDeleted(catalogue.spans(number, 0), lastCatalogue)
        : 0;
    for (const entry of wholeEntries(log, { files, catalogue }, firstIndex)) {
      const before = (entry.firstIndex ?? entry.index) - 1;
      if (before > log.lastIndex) lastMissingIndex = before;
      if (log.logId !== metadataLogId) noteUnknownTerms(log, entry);
      extend(log, entry);
    }
    log.seal(log.lastIndex, 0);
    for (const { index } of states.get(number) ?? [])
      log.state ??= wholeState(log, index, { files, catalogue });
    if (log.logId === metadataLogId && metadataCopy !== null && isNewer(metadataCopy, log))
      restoreState(log, metadataCopy, files);
    if (lastMissingIndex > log.snapshotIndex) onHole?.(log.logId);
    if (dropped.has(number)) table.logs.delete(number);
  }
  const logs = [...table.logs.values()];
  const known = new Set(logs.map(({ logId }) => logId));
  if (metadataCopy !== null && !known.has(metadataLogId))
    restoreState(addLog(table, table.nextLog, metadataLogId), metadataCopy, files);
  for (const logId of parts.logIds) if (!known.has(logId)) addLog(table, table.nextLog, logId);
  try {
    if (!isUsable(table, parts)) return table;
    nameReplicas(table, parts, { files, catalogue });
    for (const log of table.logs.values().filter(({ logId }) => holdsRecords(logId))) {
      const found =
        (await parts.findState?.(remainsOf(log, { files, catalogue }, lastCatalogue))) ?? null;
      if (found !== null) restoreState(log, found, files);
    }
    onRead?.(() => logs.map((log) => [log.logId, wholeEntries(log, { files, catalogue })]));
    return table;
  } finally {
    catalogue.close();
    lastCatalogue?.close();
    files.forget(files.list());
  }
}

function nameReplicas(table: LogTable, parts: SalvageParts, sealed: SealedRemains): void {
  const { metadataLogId, metadataCopy: copy, only } = parts;
  const logs = new Map(table.logs.values().map((log) => [log.logId, log]));
  if (only !== undefined) {
    for (const [logId, log] of logs) log.incarnation = only.incarnations.get(logId)!;
    return;
  }
  const metadata = logs.get(metadataLogId)!;
  const remains = remainsOf(metadata, sealed);
  // The catalogue is older than the segment into which the copy was written.
  const isCopied = copy?.index === metadata.snapshotIndex;
  const state = isCopied ? () => copy.parts.map(({ bytes }) => bytes) : remains.state;
  const names = parts.nameReplicas?.({ ...remains, state }, [...logs.keys()]) ?? [];
  for (const [logId, incarnation] of names)
    (logs.get(logId) ?? addLog(table, table.nextLog, logId)).incarnation = incarnation;
}

const isNewer = ({ index, start }: StateCopy, log: ReplicaLog): boolean =>
  index > log.snapshotIndex && start.index >= log.logStart.index;

/** The index behind the last hole that a deletion has made; 0: there is none. Deleted entries stay in a segment that other logs share,
 *  while later ones go with their files. A hole alone proves nothing, for a segment may be lost. */
function indexBehindDeleted(spans: readonly PlacedSpan[], last: Catalogue): number {
  const behind = spans.findLast(
    ({ firstIndex }, i) =>
      i > 0 && firstIndex > spans[i - 1].lastIndex + 1 && wasFreed(spans[i - 1], last),
  );
  return behind?.firstIndex ?? 0;
}

/** The last run knew the span's file, and counted nothing up to its end as living. */
function wasFreed({ log, file, lastIndex }: PlacedSpan, last: Catalogue): boolean {
  const firstLiving = last.spanAt(log, 0)?.firstIndex ?? Infinity;
  return firstLiving > lastIndex && last.files().some(({ name }) => name === file);
}

function remainsOf(log: ReplicaLog, sealed: SealedRemains, last?: Catalogue): LogRemains {
  const newest = sealed.catalogue.spanAt(log.replica, log.lastIndex);
  const { logId, logStart, lastIndex, lastTerm, nextOffset, snapshotIndex } = log;
  return {
    logId,
    logStart,
    lastIndex,
    lastTerm,
    nextOffset,
    state: log.state && (() => wholeParts(log, snapshotIndex, sealed)!),
    replayAfter: Math.max(snapshotIndex, firstWholeIndex(log) - 1),
    wasFreed: last !== undefined && newest !== null && wasFreed(newest, last),
    entries: () => wholeEntries(log, sealed, logStart.index),
  };
}

/** It has the metadata, or needs none. */
function isUsable({ logs }: LogTable, { metadataLogId, only }: SalvageParts): boolean {
  if (only !== undefined) return true;
  const log = logs.values().find(({ logId }) => logId === metadataLogId);
  return log !== undefined && (log.state !== null || log.logStart.index === 1);
}

interface SealedRemains {
  readonly files: SegmentFiles;
  readonly catalogue: Catalogue;
}

function* wholeEntries(
  { replica, logId }: ReplicaLog,
  { files, catalogue }: SealedRemains,
  firstIndex = 0,
) {
  for (const span of catalogue.spans(replica, firstIndex))
    for (const item of blocksOf(files, { ...span, logId }, { index: span.firstIndex }))
      if (!isDamage(item)) yield* entriesOf(item);
}

function addLog(table: LogTable, number: number, logId: string): ReplicaLog {
  const log = new ReplicaLog(localReplicaId(number), {
    logId,
    incarnation: 1,
    configuration: null,
  });
  log.declared = true;
  table.logs.set(number, log);
  table.nextLog = Math.max(table.nextLog, number + 1);
  return log;
}

/** An empty log takes its place, under a number that no segment has. */
function beginAnew(table: LogTable, { replica, logId, incarnation }: ReplicaLog): ReplicaLog {
  table.logs.delete(replica);
  const log = addLog(table, table.nextLog, logId);
  log.incarnation = incarnation;
  return log;
}

/** Of a hole before the entry in which a term has ended. It is named now, so that no copy of a state is judged by its terms. */
function noteUnknownTerms(log: ReplicaLog, entry: LogEntry): void {
  const [firstIndex, lastIndex] = [log.lastIndex + 1, (entry.firstIndex ?? entry.index) - 1];
  if (log.lastIndex === 0 || firstIndex > lastIndex || entry.term === log.lastTerm) return;
  const offsets = { firstOffset: log.nextOffset, nextOffset: entry.baseOffset };
  log.noteDamage({ firstIndex, lastIndex, ...offsets, detail: "no segment has them whole" });
}

function extend(log: ReplicaLog, entry: LogEntry): void {
  const { baseOffset, offsetCount, firstIndex: index = entry.index } = entry;
  if (log.lastIndex === 0 && index > 1)
    log.reset({ index, prevTerm: entry.term, offset: baseOffset });
  log.endWith({ ...entry, index });
  if (!isCleaned(entry)) return;
  log.lastIndex = entry.index;
  log.cleaned = { ...log.cleaned, index: entry.index, offset: baseOffset + offsetCount };
}

/** Null: a part is lost, or the log does not reach from there to its end. */
function wholeState(log: ReplicaLog, index: number, sealed: SealedRemains): StoredState | null {
  if (index < firstWholeIndex(log) - 1 || index > log.lastIndex) return null;
  const parts = wholeParts(log, index, sealed);
  return parts && { index, parts: parts.map(() => null) };
}

/** Each from the newest file that has it, as readers take it. Null: one is lost. */
function wholeParts(
  { replica, logId }: ReplicaLog,
  index: number,
  { files, catalogue }: SealedRemains,
): Uint8Array[] | null {
  const whole = new Map<number, Uint8Array>();
  let count = -1;
  for (const { file, span } of catalogue.stateFiles(replica, index))
    for (const part of files.open(file)!.parts(span, index)) {
      if (partSum(seedOf(logId), part) !== part.sum) return null;
      if (whole.has(part.part)) continue;
      whole.set(part.part, new Uint8Array(part.bytes));
      if (part.last && count < 0) count = part.part + 1;
    }
  const parts = Array.from({ length: Math.max(count, 1) }, (_, number) => whole.get(number));
  return count > 0 && parts.every((part) => part !== undefined) ? parts : null;
}

/** Of like size: a short one would not be taken for a jump (mirror/divergence.ts). */
function jumpsTo(log: ReplicaLog, end: number, outcomes: Outcomes | null): readonly LogRow[] {
  const { replica, lastIndex, nextOffset, lastTime: time, hardState } = log;
  const length = Math.ceil((end - nextOffset) / jumpMax);
  const size = Math.ceil((end - nextOffset) / length);
  return Array.from({ length }, (_, i) => {
    const baseOffset = offset(nextOffset + i * size);
    const place = { index: logIndex(lastIndex + 1 + i), term: hardState.term, baseOffset, time };
    const offsetCount = Math.min(size, end - baseOffset);
    return { log: replica, row: emptyEntry({ ...place, offsetCount }, outcomes) };
  });
}

const commitOfJumps = (jumps: ReadonlyMap<ReplicaLog, readonly LogRow[]>): LogRow =>
  hardStateRow(
    Array.from(jumps, ([log, { length }]) => [
      log,
      { ...log.hardState, commit: logIndex(log.lastIndex + length) },
    ]),
  );
