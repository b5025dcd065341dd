// What a job takes out of full flat files: their heads are read once, then each log's batches where they lie.
//
//   flat file   | 7 3 7 9 | 3 7 | 9 9 3 ...      in the order of arrival
//   log 3       3 . 3 . 3                        by index; of two rows with one index the later one counts
//
// Promise: every batch is compared with its sum on the way; one that fails, or is not there, is left out and named. Left
// to others: which entries live and are committed (the journal says so in the job).

import { firstExtent, isIoError } from "./bad-sectors.ts";
import { BlockBuilder, nextOffsetOf, type Block } from "./block.ts";
import { entryKindOf, isMoved, rowKinds, unpackSinceCut, type SinceCut } from "./control-rows.ts";
import { batchFault, type RowHead } from "./frame.ts";
import { damagedEntry, type DamagedRange } from "./replica-log.ts";
import type { Part } from "./segment-file.ts";
import type { LogSource } from "./segment-job.ts";
import type { FullFile, SealJob, SealRange, SegmentDamage } from "./segments.ts";
import { readFile, readFlat, type FlatFile } from "./flat-file.ts";
import { firstFrameNumber, scanWal } from "./wal-scan.ts";
import { walNumber } from "./wal.ts";

interface FlatRow {
  readonly file: FlatFile;
  readonly head: RowHead;
}

/** A range of the job and its rows. */
interface Range extends SealRange {
  /** From the first index on; empty where no frame has the entry. */
  readonly entries: (FlatRow | undefined)[];
  parts: FlatRow[];
}

/** The logs of the job, each with what lives of it. `damage` grows while their blocks are taken. */
export interface FlatSources {
  readonly logs: readonly LogSource[];
  readonly damage: readonly SegmentDamage[];
  close(): void;
}

export function flatSources(job: SealJob, open: (name: string) => FlatFile): FlatSources {
  const ranges = job.logs.map((range): Range => ({ ...range, entries: [], parts: [] }));
  const byRows = Map.groupBy(ranges, ({ log, rowsOf = log }) => rowsOf);
  const files: FlatFile[] = [];
  const close = (): void => files.forEach((file) => file.close());
  try {
    for (const [i, { name, endNumber, badSectors }] of job.files.entries()) {
      if (i > 0 && walNumber(name)! > walNumber(job.files[i - 1].name)! + 1)
        ranges.forEach(dropUnfinished);
      const file = badSectors === undefined ? open(name) : withBadSectors(open(name), badSectors);
      files.push(file);
      eachHead(file, endNumber, (head) => {
        for (const range of byRows.get(head.log) ?? []) takeRow(range, { file, head });
        if (head.kind !== rowKinds.truncate || head.meta === null) return;
        const [log, since] = unpackSinceCut(head);
        for (const range of byRows.get(log) ?? []) dropReplaced(range, since);
      });
    }
  } catch (error) {
    close();
    throw error;
  }
  const damage: SegmentDamage[] = [];
  const file = job.files.map(({ name }) => name).join(", ");
  // One for all logs, which are taken one after the other: each would grow a buffer of its own.
  const builder = new BlockBuilder();
  const logs = ranges.map((range): LogSource => {
    const { log, logId, entries, parts } = range;
    if (range.terms === undefined) dropMisfits(entries);
    const leaveOut = (lost: DamagedRange) => addDamage(damage, { log, logId, file, ...lost });
    const bytes = entries.concat(parts).reduce((sum, row) => sum + (row?.head.batchBytes ?? 0), 0);
    return {
      log,
      logId,
      bytes,
      blocks: () => blocksIn(range, builder, leaveOut),
      parts: () => partsIn(range),
    };
  });
  return { logs, damage, close };
}

function withBadSectors(file: FlatFile, badSectors: readonly number[]): FlatFile {
  const read = (into: Uint8Array, position: number): number => {
    const { length, isBad } = firstExtent({ position, length: into.length }, badSectors);
    try {
      return file.read(into.subarray(0, length), position);
    } catch (error) {
      if (!isBad || !isIoError(error)) throw error;
      into.fill(0, 0, length);
      return length;
    }
  };
  return { bytes: file.bytes, read, close: () => file.close() };
}

/** The files of a journal that is not open, oldest first, each with the frame at which a later one takes over. As at a start, newest
 *  ones in which no flush counts are left out: their number must not void the flush before, which was to be written again there. */
export function fullFilesOf(all: readonly string[], open: (name: string) => FlatFile): FullFile[] {
  const names = all.slice(0, 1 + all.findLastIndex((name) => hasFlush(open(name))));
  const firsts = names.map((name) => readFile(open(name), firstFrameNumber) ?? Infinity);
  return names.map((name, i) => ({ name, endNumber: Math.min(...firsts.slice(i + 1)) }));
}

/** Also one that is damaged. Closes the file. */
function hasFlush(file: FlatFile): boolean {
  let items = 0;
  const follow = () => void items++;
  readFile(file, (bytes) => scanWal({ bytes, endNumber: Infinity, batches: "last", follow }));
  return items > 0;
}

/** The heads of all frames below `endNumber` that can be read, in order. */
export function eachHead(file: FlatFile, endNumber: number, take: (head: RowHead) => void): void {
  const { bytes } = file;
  const scan = scanWal({
    bytes,
    endNumber,
    batches: "last",
    follow: (item) => {
      if (item.kind === "frame") item.heads.forEach(take);
    },
  });
  readFlat(file, scan);
}

function takeRow(range: Range, row: FlatRow): void {
  const { kind, index } = row.head;
  if (kind === rowKinds.part && range.states.includes(index)) takePart(range, row);
  const entryKind = entryKindOf(kind);
  if (entryKind === null || index < range.firstIndex || index > range.lastIndex) return;
  if (row.head.term !== (range.terms?.[index - range.firstIndex] ?? row.head.term)) return;
  // One that was moved is what it was, unless a newer term had replaced it before its copy got here.
  const known = range.entries[index - range.firstIndex];
  if (isMoved(kind) && known !== undefined && known.head.term > row.head.term) return;
  // Any other was the log's last when it was written.
  if (!isMoved(kind) && range.terms === undefined) range.entries.splice(index - range.firstIndex);
  range.entries[index - range.firstIndex] =
    entryKind === kind ? row : { ...row, head: { ...row.head, kind: entryKind } };
}

/** A number that was there already begins anew, also where its part 0 is lost: what came before was never finished. */
function takePart(range: Range, row: FlatRow): void {
  const { index, baseOffset: part } = row.head;
  const before = range.parts.findLast(({ head }) => head.index === index);
  if (part <= (before?.head.baseOffset ?? -1))
    range.parts = range.parts.filter(({ head }) => head.index !== index);
  range.parts.push(row);
}

/** A salvage misses a file here, in which its one state may have been begun anew. What was sealed of it still counts. */
function dropUnfinished(range: Range): void {
  if (range.parts.at(-1)?.head.offsetCount === 0) range.parts = [];
}

/** Where no terms are known, rows may have given way to a snapshot, or to a cut whose flush is lost. Later flushes tell of it: rows go
 *  from the end until one has the log's term, for logs that agree in an entry agree before it. */
function dropReplaced({ terms, entries }: Range, { epochs }: SinceCut): void {
  if (terms !== undefined) return;
  const agrees = ({ index, term }: RowHead): boolean =>
    term === (epochs.findLast((epoch) => epoch.index <= index)?.term ?? term);
  entries.length = 1 + entries.findLastIndex((row) => row !== undefined && agrees(row.head));
}

/** Of replaced rows of which no flush has told in time, those go whose offsets show it. */
function dropMisfits(entries: Range["entries"]): void {
  let next: RowHead | undefined;
  for (let i = entries.length - 1; i >= 0; i--) {
    const head = entries[i]?.head;
    if (head === undefined) continue;
    if (next === undefined || canPrecede(head, next)) next = head;
    else entries[i] = undefined;
  }
}

function canPrecede(head: RowHead, next: RowHead): boolean {
  const between = next.baseOffset - nextOffsetOf(head);
  return head.index + 1 === next.index ? between === 0 : between >= 0;
}

function* blocksIn(
  range: Range,
  builder: BlockBuilder,
  leaveOut: (lost: DamagedRange) => void,
): Iterable<Block> {
  const { firstIndex, lastIndex, entries } = range;
  let next = entries.find((row) => row !== undefined)?.head.baseOffset ?? 0;
  for (let index = firstIndex; index <= lastIndex; index++) {
    const row = entries.at(index - firstIndex);
    if (row === undefined) {
      const offsetCount = (entries.at(index - firstIndex + 1)?.head.baseOffset ?? next) - next;
      leaveOut(damagedEntry({ index, baseOffset: next, offsetCount }, "no frame has it"));
      continue;
    }
    const { head } = row;
    next = nextOffsetOf(head);
    if (!builder.takes(head, head.batchBytes)) yield builder.finish();
    const problem = readBatch(row, builder.room(head.batchBytes));
    if (problem === null) builder.add(head, head.batchBytes);
    else leaveOut(damagedEntry(head, problem));
  }
  if (!builder.empty) yield builder.finish();
}

function* partsIn({ parts }: Range): Iterable<Omit<Part, "span">> {
  for (const row of parts) {
    const { index, baseOffset, offsetCount, batchBytes } = row.head;
    const bytes = new Uint8Array(batchBytes);
    // A part that is not as it was written is missed, and named, by who reads the state.
    if (readBatch(row, bytes) !== null) continue;
    yield { index, part: baseOffset, last: offsetCount === 1, bytes };
  }
}

/** Neighbours become one range. */
function addDamage(damage: SegmentDamage[], lost: SegmentDamage): void {
  const { log, firstIndex, lastIndex, nextOffset } = lost;
  const last = damage.at(-1);
  const goesOn = last?.log === log && last.lastIndex + 1 === firstIndex;
  damage.push(goesOn ? { ...damage.pop()!, lastIndex, nextOffset } : lost);
}

/** What is wrong with the bytes, or null. */
function readBatch({ file, head }: FlatRow, into: Uint8Array): string | null {
  let filled = file.read(into, head.batchPosition);
  for (let got = filled; got > 0 && filled < into.length; filled += got)
    got = file.read(into.subarray(filled), head.batchPosition + filled);
  return batchFault(into.subarray(0, filled), head);
}
