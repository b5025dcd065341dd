// Makes a journal that has lost its newest checkpoint, or a state, usable again, from what is left: `rivulet start --accept-loss`.
//
//   flat files that are left --seal--> segments --read--> each log's start, terms, end and newest whole state
//                                                         --> one frame in a new flat file: checkpoint, a jump of offsets
//
// Promise: no record that can still be read is lost, unless it had been deleted or the caller is told, and offsets and terms go on far behind those that are left. Until that one frame is
// whole the journal refuses to open as before, so a crash means no more than doing it again. Votes and configurations are
// gone. Left to others: whether it is wanted (node/accept-loss.ts), keeping such a log from its former peers (node/salvaged-member.ts).

import { Fault, isDamaged } from "../errors.ts";
import {
  localReplicaId,
  logIndex,
  offset,
  offsetsSkipped,
  term,
  termsBehindLoss,
} from "../quantities.ts";
import type { LogIndex } from "../quantities.ts";
import type { Outcomes } from "../records/loss-batch.ts";
import type { World } from "../world.ts";
import { isIoError } from "./bad-sectors.ts";
import { entriesOf, seedOf } from "./block.ts";
import { catalogueOf, type Catalogue, type PlacedSpan, type PlacedState } from "./catalogue.ts";
import { checkpointRows } from "./checkpoint.ts";
import type { Disk } from "./disk.ts";
import { FlatRemains } from "./flat-remains.ts";
import { flatSources } from "./flat-source.ts";
import type { FlatFile } from "./flat-file.ts";
import { hardStateRow } from "./flush.ts";
import type { LogRow } from "./frame.ts";
import {
  firstWholeIndex,
  isCleaned,
  type LogEntry,
  type LogStart,
  type StatePart,
} from "./journal.ts";
import { LogTable } from "./log-table.ts";
import { allInDoubt, emptyEntry } from "./lost-entries.ts";
import { ReplicaLog, type StoredState } from "./replica-log.ts";
import { lastSealed } from "./seal-mark.ts";
import { partSum, wholeHead, type SegmentFiles, type SegmentHead } from "./segment-file.ts";
import { jobOf, writeSegments, type LogSource } from "./segment-job.ts";
import { openSqlite } from "./sqlite.ts";
import { copyOfName, StateFiles } from "./state-copies.ts";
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
  /** Its file was deleted, and the journal is not usable yet. */
  readonly onCatalogueGone?: () => void;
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
  /** Told of each log that now begins behind records which are damaged, or whose segment the last catalogue misses. */
  readonly onLostStart?: (logId: string, fromOffset: number, nextOffset: number) => void;
  /** Told of each compacted log that goes on with what may be the first part of a copy. */
  readonly onBareCopy?: (logId: string) => void;
  /** Told how many records of a replica are given up, because nothing tells which log it is of. */
  readonly onUnnamed?: (replica: number, records: number) => void;
  /** Told of each segment that has no whole head, and of which the last catalogue knows nothing. */
  readonly onUnknownSegment?: (name: string) => void;
}

/** The journal is not open. Answers the offset behind the last record that is left, by log id. Rejects with
 *  storage_damaged where the metadata is lost, and as the disk does. Cost: reads every record once, and as onRead does. */
export async function salvage(parts: SalvageParts): Promise<ReadonlyMap<string, number>> {
  const { world, disk, files, metadataLogId } = parts;
  const names = (await disk.list()).map(({ name }) => name);
  const flat = names.filter((name) => walNumber(name) !== null);
  rewriteHeadless(parts);
  const left = new FlatRemains({
    ...parts,
    flat,
    heads: headsOf(files),
    lastSealed: lastSealed(names),
  });
  const sources = flatSources(left.job(), parts.openFlat);
  writeNow(parts, sources.logs);
  sources.close();
  const table = await tableOf(parts, left);
  if (!isUsable(table, parts)) {
    const detail =
      "Cannot go on with what is left: the list of topics is lost too. Restore the folder from a copy, or move it aside and start with an empty one";
    throw new Fault("storage_damaged", detail);
  }
  for (const [replica, records] of left.unnamed) parts.onUnnamed?.(replica, records);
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
  parts.onCatalogueGone?.();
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

/** Not under the name of a segment that is missing: it may be put back. */
function writeNow(
  { files, lastCatalogue }: SalvageParts,
  logs: readonly LogSource[],
): SegmentHead[] {
  const number = 1 + Math.max(jobOf(files.list().at(-1) ?? "0"), lastCatalogue?.lastJob() ?? 0);
  const steps = writeSegments(files, { number, merges: 0, logs });
  for (;;) {
    const step = steps.next();
    if (step.done === true) return step.value;
  }
}

/** Into a segment. It is the log's state then. */
function writeState(
  log: ReplicaLog,
  { index, parts }: Omit<StateCopy, "start">,
  into: SalvageParts,
): SegmentHead[] {
  const stored = parts.map(({ number, last, bytes }) => ({ index, part: number, last, bytes }));
  log.state = { index, parts: parts.map(() => null) };
  return writeNow(into, [{ ...log.sealedName, bytes: 0, blocks: () => [], parts: () => stored }]);
}

/** Writes the state into a segment. The log then has its start. */
function restoreState(
  log: ReplicaLog,
  { index, start, parts }: StateCopy,
  into: SalvageParts,
): void {
  if (start.index > log.lastIndex) log.reset(start);
  else log.advanceLogStart(start);
  log.durableStart = start;
  writeState(log, { index, parts }, into);
}

const headsOf = (files: SegmentFiles): SegmentHead[] =>
  files.list().flatMap((name) => wholeHead(files, name) ?? []);

/** A segment whose head is damaged is read by the catalogue alone, which is about to go: what lives in it gets a new file. */
function rewriteHeadless(parts: SalvageParts): void {
  const { files, lastCatalogue: last, onUnknownSegment } = parts;
  const known = new Set(last?.files().map(({ name }) => name));
  const headless = files.list().filter((name) => wholeHead(files, name) === null);
  for (const name of headless) if (!known.has(name)) onUnknownSegment?.(name);
  const names = headless.filter((name) => known.has(name));
  if (last === undefined || names.length === 0) return;
  // The last one may not know of later jobs, whose entries must stay on top.
  const catalogue = catalogueOf(openSqlite(":memory:", "rw"));
  try {
    catalogue.enter([...headsOf(files), ...names.map((name) => rememberedHead(name, last))]);
    for (const name of names) writeNow(parts, readableIn(name, { files, catalogue }));
  } finally {
    catalogue.close();
  }
}

function rememberedHead(name: string, last: Catalogue): SegmentHead {
  const { spans, states } = last.contents(name);
  // A state names its log by a span, in which no entry need live.
  const run = { firstIndex: 1, lastIndex: 0, firstOffset: 0, nextOffset: 0, maxTimestamp: -1 };
  const empty = states.map(({ span: id, log }) => ({ ...run, id, log, lastTerm: 0, bytes: 0 }));
  const named = [...spans, ...empty].map((span) => ({ ...span, logId: last.logId(span.log) }));
  return { name, merges: 0, spans: named, states };
}

function readableIn(name: string, sealed: SealedRemains): LogSource[] {
  const { spans, states } = sealed.catalogue.contents(name);
  return [...Map.groupBy([...spans, ...states], ({ log }) => log)].map(([log, living]) => {
    const logId = sealed.catalogue.logId(log);
    return {
      log,
      logId,
      bytes: living.reduce((sum, { bytes }) => sum + bytes, 0),
      *blocks() {
        for (const span of living.filter((one) => "firstIndex" in one))
          for (const item of blocksOf(sealed.files, { ...span, logId }, { index: span.firstIndex }))
            if (!isDamage(item)) yield item;
      },
      *parts() {
        for (const { index } of living.filter((one) => "index" in one)) {
          const all = wholeParts({ replica: log, logId }, index, sealed) ?? [];
          yield* all.map((bytes, part) => ({ index, part, last: part === all.length - 1, bytes }));
        }
      },
    };
  });
}

/** All logs that segments hold. What is missing between their entries is named as damage when the journal opens. */
async function tableOf(parts: SalvageParts, left: FlatRemains): Promise<LogTable> {
  const { files, metadataLogId, metadataCopy = null, lastCatalogue, onRead, onHole } = parts;
  const holdsRecords = (logId: string) =>
    logId !== metadataLogId && parts.holdsRecords?.(logId) === true;
  const catalogue = catalogueOf(openSqlite(":memory:", "rw"));
  catalogue.enter(headsOf(files));
  const sealed = { files, catalogue };
  const all = catalogue.files().flatMap(({ name }) => catalogue.contents(name).states);
  const states = Map.groupBy(
    all.toSorted((a, b) => b.index - a.index),
    ({ log }) => catalogue.logId(log),
  );
  const table = new LogTable();
  const copies = (await parts.disk.list()).flatMap(({ name }) => copyOfName(name) ?? []);
  // Their numbers stay used: the segments have them.
  for (const number of left.unfinished) table.nextLog = Math.max(table.nextLog, number + 1);
  // Shared segments keep the entries of a replica that was replaced.
  const numbers = catalogue
    .logs()
    .filter((one) => !left.unfinished.has(one))
    .sort((a, b) => a - b);
  for (const number of new Map(numbers.map((one) => [catalogue.logId(one), one])).values()) {
    const log = addLog(table, number, catalogue.logId(number));
    if (parts.only?.incarnations.has(log.logId) === false) {
      // Its number stays used: the segments have it.
      table.logs.delete(number);
      continue;
    }
    const firstIndex =
      lastCatalogue !== undefined && holdsRecords(log.logId)
        ? indexBehindDeleted(catalogue.spans(number, 0), lastCatalogue)
        : 0;
    const lastMissingIndex = fill(log, wholeEntries(log, sealed, firstIndex), metadataLogId);
    const saved = states.get(log.logId) ?? [];
    for (const { index } of saved.filter((state) => state.log === number))
      log.state ??= wholeState(log, index, sealed);
    if (log.state === null && firstWholeIndex(log) > 1 && log.logId !== metadataLogId) {
      const others = copies.filter(({ replica }) => left.mayBeOf(replica, log.logId));
      const stateFiles = new StateFiles({ disk: parts.disk, table });
      const state = await receiversState(log, { ...sealed, saved, copies: others, stateFiles });
      if (state !== null) catalogue.enter(writeState(log, state, parts));
      else if (left.bareCopies.has(number) && log.lastIndex === log.cleaned.index)
        parts.onBareCopy?.(log.logId);
    }
    if (log.logId === metadataLogId && metadataCopy !== null && isNewer(metadataCopy, log))
      restoreState(log, metadataCopy, parts);
    if (lastMissingIndex > log.snapshotIndex) onHole?.(log.logId);
    if (left.dropped.has(number)) table.logs.delete(number);
    else tellLostStart(log, catalogue.spanAt(number, firstIndex), parts);
  }
  const logs = [...table.logs.values()];
  const known = new Set(logs.map(({ logId }) => logId));
  if (metadataCopy !== null && !known.has(metadataLogId))
    restoreState(addLog(table, table.nextLog, metadataLogId), metadataCopy, parts);
  for (const logId of parts.logIds) if (!known.has(logId)) addLog(table, table.nextLog, logId);
  try {
    if (!isUsable(table, parts)) return table;
    nameReplicas(table, parts, sealed);
    for (const log of table.logs.values().filter(({ logId }) => holdsRecords(logId))) {
      const found = (await parts.findState?.(remainsOf(log, sealed, lastCatalogue))) ?? null;
      if (found !== null) restoreState(log, found, parts);
    }
    onRead?.(() => logs.map((log) => [log.logId, wholeEntries(log, sealed)]));
    return table;
  } finally {
    catalogue.close();
    lastCatalogue?.close();
    files.forget(files.list());
  }
}

/** No reader will meet it as damage: it looks like retention. */
function tellLostStart(log: ReplicaLog, first: PlacedSpan | null, parts: SalvageParts): void {
  const from = (parts.lastCatalogue?.spanAt(log.replica, 0) ?? first)?.firstOffset ?? Infinity;
  if (from < log.logStart.offset) parts.onLostStart?.(log.logId, from, log.logStart.offset);
}

/** Returns the last index that is missing among the entries; 0: none is. */
function fill(log: ReplicaLog, entries: Iterable<LogEntry>, metadataLogId: string): number {
  let lastMissingIndex = 0;
  for (const entry of entries) {
    const before = (entry.firstIndex ?? entry.index) - 1;
    if (before > log.lastIndex) lastMissingIndex = before;
    if (log.logId !== metadataLogId) noteUnknownTerms(log, entry);
    extend(log, entry);
  }
  log.seal(log.lastIndex, 0);
  return lastMissingIndex;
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
  if (!goesOnFrom(log, index)) return null;
  const parts = wholeParts(log, index, sealed);
  return parts && { index, parts: parts.map(() => null) };
}

const goesOnFrom = (log: ReplicaLog, index: number): boolean =>
  index >= firstWholeIndex(log) - 1 && index <= log.lastIndex;

interface StatesLeft extends SealedRemains {
  /** Of all numbers that the log has had, the newest first. */
  readonly saved: readonly PlacedState[];
  readonly copies: readonly { readonly replica: number; readonly index: LogIndex }[];
  readonly stateFiles: StateFiles;
}

/** A replica that got a copy of a compacted log keeps its states, and their second copies, under its own number. Null: none fits. */
async function receiversState(
  log: ReplicaLog,
  left: StatesLeft,
): Promise<Omit<StateCopy, "start"> | null> {
  // One that has the entry itself was replaced, and may be of another history.
  const fits = (replica: number, index: number): boolean =>
    replica < log.replica &&
    goesOnFrom(log, index) &&
    left.catalogue.spanAt(replica, index) === null;
  for (const { log: replica, index } of left.saved.filter((one) => fits(one.log, one.index))) {
    const parts = wholeParts({ replica, logId: log.logId }, index, left)?.map(
      (bytes, number, all) => ({ number, last: number === all.length - 1, bytes }),
    );
    if (parts !== undefined) return { index, parts };
  }
  for (const { replica, index } of left.copies.filter((one) => fits(one.replica, one.index))) {
    try {
      const parts = await Array.fromAsync(left.stateFiles.read(log, index, replica));
      if (parts[0].bytes.length > 0) return { index, parts };
    } catch (error) {
      if (!isDamaged(error) && !isIoError(error)) throw error;
    }
  }
  return null;
}

/** Each from the newest file that has it, as readers take it. Null: one is lost. */
function wholeParts(
  { replica, logId }: { readonly replica: number; readonly logId: string },
  index: number,
  { files, catalogue }: SealedRemains,
): Uint8Array[] | null {
  const places = catalogue.stateFiles(replica, index);
  const parts: Uint8Array[] = [];
  try {
    for (;;) {
      const part = places
        .values()
        .map(({ file, span }) => files.open(file)!.part(span, index, parts.length))
        .find((found) => found !== null);
      if (part === undefined || partSum(seedOf(logId), part) !== part.sum) return null;
      parts.push(new Uint8Array(part.bytes));
      if (part.last) return parts;
    }
  } catch (error) {
    if (isDamaged(error)) return null;
    throw error;
  }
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
