// Makes a journal that has lost its newest checkpoint usable again, from what is left: `rivulet start --accept-loss`.
//
//   flat files that are left --seal--> segments --read--> each log's start, terms, end and newest whole state
//                                                         --> one frame in a new flat file: checkpoint, a jump of offsets
//
// Promise: no record that can still be read is lost, and offsets and terms go on far behind those that are left. Until that one frame is
// whole the journal refuses to open as before, so a crash means no more than doing it again. Only for logs that never had
// peers: votes and configurations are gone. Left to others: whether it is wanted (node/accept-loss.ts).

import { Fault } from "../errors.ts";
import { localReplicaId, logIndex, term } from "../quantities.ts";
import type { World } from "../world.ts";
import { entriesOf, seedOf } from "./block.ts";
import { catalogueOf, type Catalogue } from "./catalogue.ts";
import { checkpointRows, followCheckpoint } from "./checkpoint.ts";
import { entryKindOf, isMoved, rowKinds, unpackIdentity } from "./control-rows.ts";
import type { Disk } from "./disk.ts";
import { eachHead, flatSources, fullFilesOf } from "./flat-source.ts";
import type { FlatFile } from "./flat-file.ts";
import type { LogRow, RowHead } from "./frame.ts";
import {
  firstWholeIndex,
  isCleaned,
  type LogEntry,
  type LogStart,
  type StatePart,
} from "./journal.ts";
import { LogTable } from "./log-table.ts";
import { emptyEntry } from "./lost-entries.ts";
import { ReplicaLog, type StoredState } from "./replica-log.ts";
import { partSum, wholeHead, type SegmentFiles, type SegmentHead } from "./segment-file.ts";
import { jobOf, writeSegments, type LogSource } from "./segment-job.ts";
import type { SealRange } from "./segments.ts";
import { openSqlite } from "./sqlite.ts";
import { blocksOf, isDamage } from "./stored-blocks.ts";
import { Wal, walNumber } from "./wal.ts";

/** More than the records of a flat file, however small and well compressed. */
export const offsetsSkipped = 100_000_000;
/** Kafka's clients refuse a leader epoch below one that they have seen. */
const termsSkipped = 1_000;

interface StateCopy {
  readonly start: LogStart;
  readonly parts: readonly Omit<StatePart, "index">[];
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
  /** A state of the metadata that leads up to `start`, kept elsewhere. It is used unless the journal has one as new. */
  readonly metadataCopy?: StateCopy | null;
  /** Called before the journal becomes usable. `logs` reads each log's id and entries, anew at every call. */
  readonly onRead?: (logs: () => Iterable<readonly [string, Iterable<LogEntry>]>) => void;
  /** Told of each log that lacks entries between its newest whole state and its end. */
  readonly onHole?: (logId: string) => void;
}

/** The journal is not open. Answers the offset behind the last record that is left, by log id. Rejects with
 *  storage_damaged where the metadata is lost, and as the disk does. Cost: reads every record once, and as onRead does. */
export async function salvage(parts: SalvageParts): Promise<ReadonlyMap<string, number>> {
  const { world, disk, files, metadataLogId } = parts;
  const flat = (await disk.list())
    .map(({ name }) => name)
    .filter((name) => walNumber(name) !== null);
  const left = new FlatRemains(headsOf(files));
  left.seal(flat, parts);
  const table = tableOf(parts, left.dropped);
  const byId = new Map([...table.logs.values()].map((log) => [log.logId, log]));
  const metadata = byId.get(metadataLogId);
  if (!hasMetadata(table, metadataLogId)) {
    const detail =
      "Cannot go on with what is left: the list of topics is lost too. Restore the folder from a copy, or start with an empty one";
    throw new Fault("storage_damaged", detail);
  }
  for (const logId of parts.logIds) if (!byId.has(logId)) addLog(table, table.nextLog, logId);
  const logs = [...table.logs.values()];
  for (const log of logs)
    log.hardState = { term: term(log.lastTerm + termsSkipped), vote: 0, commit: log.lastIndex };
  const partitions = logs.filter((log) => log !== metadata);
  // It has forgotten what died by rows that are lost now, and is made again from the segments.
  await disk.remove(["catalogue.db", "catalogue.db-wal", "catalogue.db-shm"]);
  // A gap in the numbers keeps the journal closed while the new file is empty.
  const nextFile = Math.max(0, ...flat.map((name) => walNumber(name)!)) + 3;
  const wal = new Wal(
    { world, disk, durability: "full" },
    { files: [], nextFrame: 1, nextFile, spareReady: false },
  );
  await wal.begin([...checkpointRows(table), ...partitions.map(jumpOf)]);
  await disk.remove(flat);
  return new Map(partitions.map(({ logId, nextOffset }) => [logId, nextOffset]));
}

/** What the frames of flat files hold, with or without a checkpoint before them. A log without peers cuts nothing off. */
class FlatRemains {
  readonly dropped = new Set<number>();
  readonly #logIds: Map<number, string>;
  readonly #ranges = new Map<number, Omit<SealRange, "log" | "logId">>();

  constructor(heads: readonly SegmentHead[]) {
    this.#logIds = new Map(
      heads.flatMap(({ spans }) => spans.map(({ log, logId }) => [log, logId] as const)),
    );
  }

  /** `names`: oldest first. */
  seal(names: readonly string[], { files, openFlat }: SalvageParts): void {
    const full = fullFilesOf(names, openFlat);
    for (const { name, endNumber } of full) {
      const file = openFlat(name);
      eachHead(file, endNumber, (head) => this.#take(head));
      file.close();
    }
    const logs = [...this.#ranges].flatMap(([log, range]) => {
      const logId = this.#logIds.get(log);
      return logId === undefined ? [] : { log, logId, ...range };
    });
    const sources = flatSources({ files: full, logs }, openFlat);
    writeNow(files, sources.logs);
    sources.close();
  }

  #take(head: RowHead): void {
    const { log, kind, index } = head;
    const range = this.#ranges.get(log) ?? { firstIndex: Infinity, lastIndex: 0, states: [] };
    if (entryKindOf(kind) !== null) {
      const lastIndex = isMoved(kind) ? Math.max(index, range.lastIndex) : index;
      this.#ranges.set(log, { ...range, firstIndex: Math.min(index, range.firstIndex), lastIndex });
    }
    if (kind === rowKinds.part && head.offsetCount === 1)
      this.#ranges.set(log, { ...range, states: [index] });
    if (kind === rowKinds.drop) this.dropped.add(log);
    if (kind === rowKinds.log) this.#logIds.set(log, unpackIdentity(head).logId);
    if (kind !== rowKinds.checkpoint) return;
    const table = new LogTable();
    followCheckpoint(table, head);
    for (const { replica, logId } of table.logs.values()) this.#logIds.set(replica, logId);
  }
}

function writeNow(files: SegmentFiles, logs: readonly LogSource[]): void {
  const number = 1 + jobOf(files.list().at(-1) ?? "0");
  const steps = writeSegments(files, { number, merges: 0, logs });
  while (steps.next().done !== true);
}

/** Writes the state into a segment. The log then starts behind it. */
function restoreState(log: ReplicaLog, { start, parts }: StateCopy, files: SegmentFiles): void {
  const index = start.index - 1;
  if (index <= log.snapshotIndex || start.index < log.logStart.index) return;
  const stored = parts.map(({ number, last, bytes }) => ({ index, part: number, last, bytes }));
  writeNow(files, [{ ...log.sealedName, bytes: 0, blocks: () => [], parts: () => stored }]);
  if (index >= log.lastIndex) log.reset(start);
  else log.advanceLogStart(start);
  log.durableStart = start;
  log.state = { index, parts: parts.map(() => null) };
}

const headsOf = (files: SegmentFiles): SegmentHead[] =>
  files.list().flatMap((name) => wholeHead(files, name) ?? []);

/** All logs that segments hold. What is missing between their entries is named as damage when the journal opens. */
function tableOf(parts: SalvageParts, dropped: ReadonlySet<number>): LogTable {
  const { files, metadataLogId, metadataCopy = null, onRead, onHole } = parts;
  const catalogue = catalogueOf(openSqlite(":memory:", "rw"));
  catalogue.enter(headsOf(files));
  const all = catalogue.files().flatMap(({ name }) => catalogue.contents(name).states);
  const states = Map.groupBy(
    all.toSorted((a, b) => b.index - a.index),
    ({ log }) => log,
  );
  const table = new LogTable();
  for (const number of catalogue.logs()) {
    const log = addLog(table, number, catalogue.logId(number));
    let lastMissingIndex = 0;
    for (const entry of wholeEntries(log, { files, catalogue })) {
      const before = (entry.firstIndex ?? entry.index) - 1;
      if (before > log.lastIndex) lastMissingIndex = before;
      extend(log, entry);
    }
    log.seal(log.lastIndex, 0);
    for (const { index } of states.get(number) ?? [])
      log.state ??= wholeState(log, index, { files, catalogue });
    if (log.logId === metadataLogId && metadataCopy !== null)
      restoreState(log, metadataCopy, files);
    if (lastMissingIndex > log.snapshotIndex) onHole?.(log.logId);
    if (dropped.has(number)) table.logs.delete(number);
  }
  const logs = [...table.logs.values()];
  if (metadataCopy !== null && logs.every(({ logId }) => logId !== metadataLogId))
    restoreState(addLog(table, table.nextLog, metadataLogId), metadataCopy, files);
  if (hasMetadata(table, metadataLogId))
    onRead?.(() => logs.map((log) => [log.logId, wholeEntries(log, { files, catalogue })]));
  catalogue.close();
  files.forget(files.list());
  return table;
}

function hasMetadata({ logs }: LogTable, metadataLogId: string): boolean {
  const log = logs.values().find(({ logId }) => logId === metadataLogId);
  return log !== undefined && (log.state !== null || log.logStart.index === 1);
}

interface SealedRemains {
  readonly files: SegmentFiles;
  readonly catalogue: Catalogue;
}

function* wholeEntries({ replica, logId }: ReplicaLog, { files, catalogue }: SealedRemains) {
  for (const span of catalogue.spans(replica, 0))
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
function wholeState(
  log: ReplicaLog,
  index: number,
  { files, catalogue }: SealedRemains,
): StoredState | null {
  const { replica, logId, lastIndex } = log;
  if (index < firstWholeIndex(log) - 1 || index > lastIndex) return null;
  const whole = new Set<number>();
  let count = -1;
  for (const { file, span } of catalogue.stateFiles(replica, index))
    for (const part of files.open(file)!.parts(span, index)) {
      if (partSum(seedOf(logId), part) !== part.sum) return null;
      whole.add(part.part);
      if (part.last) count = part.part + 1;
    }
  return whole.size === count ? { index, parts: Array.from(whole, () => null) } : null;
}

function jumpOf({ replica, lastIndex, nextOffset, lastTime, hardState }: ReplicaLog): LogRow {
  const place = { index: logIndex(lastIndex + 1), term: hardState.term, baseOffset: nextOffset };
  return {
    log: replica,
    row: emptyEntry({ ...place, offsetCount: offsetsSkipped, time: lastTime }),
  };
}
