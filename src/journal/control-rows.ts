// Rows that are no entries: what they say and how it is packed. They are heads of kinds from 32 on; numbers that belong to
// many logs stand packed in one row's meta.
//
//   row          columns                                   meta
//   checkpoint   index: row number, records: rows in all   states of up to 1,000 logs (checkpoint.ts)
//                first offset: the next log number
//   log          log                                       [logId, incarnation, configuration]
//   hard state                                             (log, term, vote, commit)...
//   truncate     log, index, first offset                  index and all above are gone
//   truncate     no log; index, first offset, time: end    log, (term, index, offset)...  how it has gone on since a cut;
//                                                          older programs pass over it
//   reset        log, index, term, first offset            the log begins anew here; `term` is that of index - 1
//   start                                                  (log, index, term before it, offset)...  what may be deleted
//   sealed                                                 (log, last index, bytes)...  up to there it lies in segments
//   part         log, index, first offset: number,         a part of a state, which stands as the batch
//                records: 1 for the last
//   damage       log, index, first offset, records         [last index, what was wrong, true if a replay has passed over it]
//   lost tail    as damage                                 the log goes on behind these entries, which are nowhere (from level 4 on)
//   mended       log                                       (first index, last index) are whole again
//   drop         log                                       the log ends
//   cleaned      log, index: the number of its segments    how far it is compacted (cleaning/cleaned.ts)
//   reserved     log                                       this number is taken, by a copy that is being received
//   copied       log                                       behind a reset: the copy of this number, with this head, is the log before it
//   moved        an entry again, its kind + 64             only its place is new
//
// Promise: decoding what was encoded gives it back; anything else is a Fault. Left to others: what follows from a row
// (log-table.ts).

import { pack } from "msgpackr/pack";
import { unpack } from "msgpackr/unpack";
import { VarintReader, writeVarlong } from "../bytes/varint.ts";
import { Fault } from "../errors.ts";
import { logIndex, offset, term } from "../quantities.ts";
import type { CopyHead, EpochStart, HardState, LogStart } from "./journal.ts";
import type { Row } from "./frame.ts";
import { damagedEntry, type DamagedRange, type EntryStart } from "./replica-log.ts";
import { cleanedNumbers, cleanedOf, type Cleaned } from "./cleaning/cleaned.ts";

export const rowKinds = {
  checkpoint: 32,
  log: 33,
  hardState: 34,
  truncate: 35,
  reset: 36,
  start: 37,
  sealed: 38,
  part: 39,
  damage: 40,
  drop: 41,
  cleaned: 42,
  reserved: 43,
  copied: 44,
  mended: 45,
  lostTail: 46,
} as const;

/** Added to the kind of an entry that is written again. */
const movedKinds = 64;

/** The kind of an entry, also of a moved one; null for a control row. */
export function entryKindOf(kind: number): number | null {
  if (kind >= movedKinds) return kind - movedKinds;
  return kind < rowKinds.checkpoint ? kind : null;
}

export const isMoved = (kind: number): boolean => kind >= movedKinds;

/** The same entry, written again because its file goes. */
export const movedRow = (row: Row): Row => ({ ...row, kind: row.kind + movedKinds });

const empty = {
  index: logIndex(0),
  term: term(0),
  baseOffset: offset(0),
  offsetCount: 0,
  time: 0,
  maxTimestamp: -1,
  meta: null,
  batch: null,
} as const;

/** A control row with the given columns; the others are empty. */
export function controlRow(kind: keyof typeof rowKinds, columns: Partial<Row> = {}): Row {
  return { ...empty, ...columns, kind: rowKinds[kind] };
}

export interface LogIdentity {
  readonly logId: string;
  readonly incarnation: number;
  readonly configuration: Uint8Array | null;
}

export const packIdentity = (log: LogIdentity): Uint8Array =>
  pack([log.logId, log.incarnation, log.configuration]);

export function unpackIdentity({ meta }: Pick<Row, "meta">): LogIdentity {
  const [logId, incarnation, configuration] = unpackArray(meta);
  if (typeof logId !== "string" || typeof incarnation !== "number") throw malformed("a log");
  return { logId, incarnation, configuration: bytesOrNull(configuration) };
}

export function damageRow(range: DamagedRange, kind: "damage" | "lostTail" = "damage"): Row {
  const { firstIndex, lastIndex, firstOffset, nextOffset, detail } = range;
  const place = { index: logIndex(firstIndex), baseOffset: offset(firstOffset) };
  const meta = pack(range.isPassedOver === true ? [lastIndex, detail, true] : [lastIndex, detail]);
  return controlRow(kind, { ...place, offsetCount: nextOffset - firstOffset, meta });
}

export function unpackDamage(row: Omit<Row, "batch">): DamagedRange {
  const [lastIndex, detail, isPassedOver] = unpackArray(row.meta);
  if (typeof lastIndex !== "number" || typeof detail !== "string") throw malformed("damage");
  return {
    ...damagedEntry(row, detail),
    lastIndex,
    ...(isPassedOver === true && { isPassedOver }),
  };
}

/** How a log has gone on since it was cut. */
export interface SinceCut {
  /** The first begins at the cut. */
  readonly epochs: readonly EpochStart[];
  /** It has at least the entries before this one. */
  readonly end: EntryStart;
  readonly lastTime: number;
}

export function sinceCutRow(log: number, { epochs, end, lastTime: time }: SinceCut): Row {
  const meta = packNumbers([log, ...epochNumbers(epochs)]);
  return controlRow("truncate", { index: end.index, baseOffset: end.offset, time, meta });
}

export function unpackSinceCut(row: Omit<Row, "batch">): readonly [log: number, SinceCut] {
  const [log, ...numbers] = unpackNumbers(row.meta);
  const end = { index: row.index, offset: row.baseOffset };
  return [log, { epochs: epochsOf(numbers), end, lastTime: row.time }];
}

export type LogHardState = readonly [log: number, hardState: HardState];
export type LogStarts = readonly [log: number, start: LogStart];
export type SealedTo = readonly [log: number, lastIndex: number, bytes: number];

export const packHardStates = (states: readonly LogHardState[]): Uint8Array =>
  packNumbers(states.flatMap(([log, s]) => [log, s.term, s.vote, s.commit]));

export function unpackHardStates({ meta }: Pick<Row, "meta">): LogHardState[] {
  return groups(unpackNumbers(meta), 4).map(([log, termOf, vote, commit]) => [
    log,
    { term: term(termOf), vote, commit: logIndex(commit) },
  ]);
}

export const packStarts = (starts: readonly LogStarts[]): Uint8Array =>
  packNumbers(starts.flatMap(([log, s]) => [log, s.index, s.prevTerm, s.offset]));

export function unpackStarts({ meta }: Pick<Row, "meta">): LogStarts[] {
  return groups(unpackNumbers(meta), 4).map(([log, index, prevTerm, at]) => [
    log,
    { index: logIndex(index), prevTerm: term(prevTerm), offset: offset(at) },
  ]);
}

export const packSealed = (sealed: readonly SealedTo[]): Uint8Array => packNumbers(sealed.flat());

export const unpackSealed = ({ meta }: Pick<Row, "meta">): SealedTo[] =>
  groups(unpackNumbers(meta), 3).map(([log, lastIndex, bytes]) => [log, lastIndex, bytes]);

export const cleanedRow = (sealedAs: number, cleaned: Cleaned): Row =>
  controlRow("cleaned", { index: logIndex(sealedAs), meta: packNumbers(cleanedNumbers(cleaned)) });

/** A copy's head, behind a number: in a row that of its segments, between nodes its version. */
export function packCopy(
  number: number,
  { start, lastTime, epochs, cleaned }: CopyHead,
): Uint8Array {
  const first = [number, start.index, start.prevTerm, start.offset, lastTime, epochs.length];
  return packNumbers([...first, ...epochNumbers(epochs), ...cleanedNumbers(cleaned)]);
}

export function unpackCopy({ meta }: Pick<Row, "meta">): [number, CopyHead] {
  const [number, index, prevTerm, at, lastTime, epochCount, ...rest] = unpackNumbers(meta);
  const epochs = epochsOf(rest.splice(0, 3 * epochCount));
  if (epochs.length === 0 || rest.length < 5) throw malformed("the head of a copy");
  const start = { index: logIndex(index), prevTerm: term(prevTerm), offset: offset(at) };
  return [number, { start, lastTime, epochs, cleaned: cleanedOf(rest) }];
}

export const epochNumbers = (epochs: readonly EpochStart[]): number[] =>
  epochs.flatMap((epoch) => [epoch.term, epoch.index, epoch.offset]);

export const epochsOf = (numbers: readonly number[]): EpochStart[] =>
  groups(numbers, 3).map(([of, index, at]) => ({
    term: term(of),
    index: logIndex(index),
    offset: offset(at),
  }));

/** Whole numbers as varints. */
export function packNumbers(numbers: readonly number[]): Uint8Array {
  const bytes = new Uint8Array(numbers.length * 8);
  let end = 0;
  for (const number of numbers) end = writeVarlong(bytes, end, number);
  return bytes.subarray(0, end);
}

export function unpackNumbers(bytes: Uint8Array | null): number[] {
  if (bytes === null) throw malformed("numbers");
  const reader = new VarintReader(bytes);
  const numbers: number[] = [];
  while (reader.at < reader.end && !reader.failed) numbers.push(reader.varlong());
  if (reader.failed) throw malformed("numbers");
  return numbers;
}

function groups(numbers: readonly number[], size: number): number[][] {
  if (numbers.length % size !== 0) throw malformed(`groups of ${size} numbers`);
  return Array.from({ length: numbers.length / size }, (_, i) =>
    numbers.slice(i * size, (i + 1) * size),
  );
}

function unpackArray(meta: Uint8Array | null): unknown[] {
  const value: unknown = meta === null ? null : unpack(meta);
  if (!Array.isArray(value)) throw malformed("an array");
  return value;
}

/** A copy, so that a few bytes do not keep a whole buffer alive. */
export const bytesOrNull = (value: unknown): Uint8Array | null =>
  value instanceof Uint8Array ? new Uint8Array(value) : null;

/** Its sum held and yet it makes no sense: written by something else than this journal. */
export function malformed(wanted: string): Fault {
  return new Fault("storage_damaged", `Cannot read a control row: ${wanted} is wanted`);
}
