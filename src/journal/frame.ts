// A flush as the flat file holds it: one frame, one write.
//
//   frame    | A | batches, back to back | zeros | A | zeros |       begins and ends at a multiple of 4,096; both A at multiples of 64
//   A        | header, 64 bytes | heads | zeros |            the same bytes twice
//   header   | magic with format level u32 | sum of the next 56 bytes u32 | 8 random bytes of the file | number f64 |
//            | position f64 | bytes of A u32 | rows u32 | bytes between the A's f64 | sum of the heads u32 | flags u32 | 0 u64 |
//   head     | log | kind | index | term | first offset | records | time | max timestamp | meta | bytes of the batch | its sum |
//
// Little-endian, sums CRC-32C, heads in varints; a length of -1 is "none". A frame has its pages for itself, so that a write
// which the power cuts off harms nothing that was answered. The random bytes keep a record that holds a journal from being
// read as one. A record batch has a sum of its own: its head says -1 then, and what that sum does not cover (base offset,
// epoch) must equal the head's offset and term. Anything else gets its sum from here.
//
// Promise: what is read equals what was written, or is told apart from it. Left to others: where frames lie and which of
// them count (wal-scan.ts), what rows mean (control-rows.ts, replica-log.ts).

import { crc32c } from "../bytes/crc32c.ts";
import { grown } from "../bytes/grown.ts";
import { VarintReader, writeVarlong } from "../bytes/varint.ts";
import { logIndex, offset, term } from "../quantities.ts";
import {
  batchBytesAt,
  batchHeaderBytes,
  checkBatch,
  field,
  magic as batchMagic,
  baseOffsetAt,
  leaderEpochAt,
  nextOffsetAt,
} from "../records/batch-layout.ts";
import { zeroBytes, type Piece } from "./disk.ts";
import type { LogEntry } from "./journal.ts";

/** An entry, or a row of a kind from 32 on (control-rows.ts). */
export interface Row extends Omit<LogEntry, "kind"> {
  readonly kind: number;
}

/** A row of the log with this number. */
export interface LogRow {
  readonly log: number;
  readonly row: Row;
}

/** What a frame tells of a row without its batch. */
export interface RowHead extends Omit<Row, "batch"> {
  readonly log: number;
  /** 0 for a row without a batch. */
  readonly batchBytes: number;
  /** CRC-32C of the batch; -1: record batches, each with its own. */
  readonly sum: number;
  /** Where in the file the batch lies. */
  readonly batchPosition: number;
}

export const frameFlags = {
  /** On the platter once it was answered. */
  synced: 1,
  /** The frames before it may not have been (durability "os"). */
  relaxed: 2,
} as const;

export interface FrameHeader {
  /** The file's random bytes. */
  readonly salt: bigint;
  /** Counts all flushes of the journal, from file to file. */
  readonly number: number;
  /** Where the frame begins. */
  readonly position: number;
  /** Bytes of A, and what lies between the two. */
  readonly headsBytes: number;
  readonly bodyBytes: number;
  readonly rows: number;
  readonly headsSum: number;
  readonly flags: number;
}

export const frameAlignment = 4_096;
export const copyAlignment = 64;
export const headerBytes = 64;
/** The lowest byte is the format's level. */
const magic = 0x4c56_5201;
/** Eleven varints, without meta. */
const [headBytesMin, headBytesMax] = [11, 88];
const ownSums = -1;

/** Heads grow here before they are cut to length. */
let scratch = new Uint8Array(64 * 1024);

export interface EncodedFrame {
  readonly pieces: readonly Piece[];
  /** Where the first batch lies; the others follow back to back. */
  readonly bodyPosition: number;
  /** Behind the second A. */
  readonly end: number;
}

/** One flush. `apart` puts a page between the copies, for a frame that must outlive a bad one. The batches are borrowed.
 *  Cost: one pass over the heads; no batch that has a sum is read. */
export function encodeFrame(
  rows: readonly LogRow[],
  at: Pick<FrameHeader, "salt" | "number" | "position" | "flags"> & { readonly apart?: boolean },
): EncodedFrame {
  let end = headerBytes;
  let batchBytes = 0;
  const batches: Piece[] = [];
  for (const { log, row } of rows) {
    end = putHead(end, log, row);
    if (row.batch === null || row.batch.bytes.length === 0) continue;
    batches.push(row.batch);
    batchBytes += row.batch.bytes.length;
  }
  const headsBytes = alignUp(end, copyAlignment);
  scratch = grown(scratch, headsBytes);
  scratch.fill(0, end, headsBytes);
  const a = scratch.slice(0, headsBytes);
  const bodyBytes = alignUp(batchBytes, copyAlignment) + (at.apart === true ? frameAlignment : 0);
  putHeader(a, { ...at, headsBytes, bodyBytes, rows: rows.length });
  const bodyPosition = at.position + headsBytes;
  const frameEnd = bodyPosition + bodyBytes + headsBytes;
  // Else the file system fills the last page when the next frame comes, and writes it again: ext4 took 8 KB a small flush.
  const padding = zeros(alignUp(frameEnd, frameAlignment) - frameEnd);
  const pieces = [a, ...batches, ...zeros(bodyBytes - batchBytes), a, ...padding];
  return { pieces, bodyPosition, end: frameEnd };
}

const zeros = (bytes: number): Uint8Array[] => (bytes === 0 ? [] : [zeroBytes.subarray(0, bytes)]);

export const alignUp = (bytes: number, alignment: number): number =>
  Math.ceil(bytes / alignment) * alignment;

function putHead(start: number, log: number, row: Row): number {
  const { meta } = row;
  scratch = grown(scratch, start + headBytesMax + (meta?.length ?? 0));
  let at = writeVarlong(scratch, start, log);
  at = writeVarlong(scratch, at, row.kind);
  at = writeVarlong(scratch, at, row.index);
  at = writeVarlong(scratch, at, row.term);
  at = writeVarlong(scratch, at, row.baseOffset);
  at = writeVarlong(scratch, at, row.offsetCount);
  at = writeVarlong(scratch, at, row.time);
  at = writeVarlong(scratch, at, row.maxTimestamp);
  at = writeVarlong(scratch, at, meta === null ? -1 : meta.length);
  if (meta !== null) {
    scratch.set(meta, at);
    at += meta.length;
  }
  const batch = row.batch?.bytes ?? null;
  at = writeVarlong(scratch, at, batch === null ? -1 : batch.length);
  return writeVarlong(scratch, at, batch === null ? 0 : sumOf(batch, row));
}

function putHeader(a: Uint8Array<ArrayBuffer>, header: Omit<FrameHeader, "headsSum">): void {
  const view = new DataView(a.buffer);
  view.setUint32(0, magic, true);
  view.setBigUint64(8, header.salt, true);
  view.setFloat64(16, header.number, true);
  view.setFloat64(24, header.position, true);
  view.setUint32(32, header.headsBytes, true);
  view.setUint32(36, header.rows, true);
  view.setFloat64(40, header.bodyBytes, true);
  view.setUint32(48, crc32c(a.subarray(headerBytes)), true);
  view.setUint32(52, header.flags, true);
  view.setUint32(4, crc32c(a.subarray(8, headerBytes)), true);
}

/** The bytes begin like a frame of another format. */
export function isOtherFormat(bytes: Uint8Array): boolean {
  if (bytes.length < 4) return false;
  const found = new DataView(bytes.buffer, bytes.byteOffset).getUint32(0, true);
  return found !== magic && found >>> 8 === magic >>> 8;
}

/** The header at bytes[at...]; null when there is none whose sum holds and whose numbers can be. */
export function readHeader(bytes: Uint8Array, at = 0): FrameHeader | null {
  if (at + headerBytes > bytes.length) return null;
  const view = new DataView(bytes.buffer, bytes.byteOffset + at, headerBytes);
  if (view.getUint32(0, true) !== magic) return null;
  if (view.getUint32(4, true) !== crc32c(bytes.subarray(at + 8, at + headerBytes))) return null;
  const header = {
    salt: view.getBigUint64(8, true),
    number: view.getFloat64(16, true),
    position: view.getFloat64(24, true),
    headsBytes: view.getUint32(32, true),
    rows: view.getUint32(36, true),
    bodyBytes: view.getFloat64(40, true),
    headsSum: view.getUint32(48, true),
    flags: view.getUint32(52, true),
  };
  return canBe(header) ? header : null;
}

/** A scan goes on at a frame's end, and makes an object for each row: other numbers could hold it for ever. */
const canBe = ({ number, position, headsBytes, bodyBytes, rows }: FrameHeader): boolean =>
  [number, position, bodyBytes].every((count) => Number.isSafeInteger(count) && count >= 0) &&
  headerBytes + rows * headBytesMin <= headsBytes;

/** Whether the sum of an A's heads holds (header included). */
export const isWhole = (a: Uint8Array, { headsBytes, headsSum }: FrameHeader): boolean =>
  a.length >= headsBytes && crc32c(a.subarray(headerBytes, headsBytes)) === headsSum;

/** The heads of a whole A; given `log`, its own alone. Metas are copied. null: they cannot be read, though their sum holds. */
export function readHeads(a: Uint8Array, header: FrameHeader, log?: number): RowHead[] | null {
  const { headsBytes, rows } = header;
  const reader = new VarintReader(a, headerBytes, headsBytes);
  const heads: RowHead[] = [];
  let batchPosition = header.position + headsBytes;
  for (let i = 0; i < rows; i++) {
    const owner = reader.varlong();
    const head = (log ?? owner) === owner ? readHead(reader, owner, batchPosition) : null;
    batchPosition += head?.batchBytes ?? skipHead(reader);
    if (head !== null) heads.push(head);
  }
  return reader.failed ? null : heads;
}

/** As readHead(), and makes no object: the bytes of its batch. */
function skipHead(reader: VarintReader): number {
  reader.skipVarints(7);
  reader.skip(Math.max(0, reader.varlong()));
  const batchBytes = Math.max(0, reader.varlong());
  reader.skipVarints(1);
  return batchBytes;
}

function readHead(reader: VarintReader, log: number, batchPosition: number): RowHead {
  return {
    log,
    kind: reader.varlong(),
    index: logIndex(reader.varlong()),
    term: term(reader.varlong()),
    baseOffset: offset(reader.varlong()),
    offsetCount: reader.varlong(),
    time: reader.varlong(),
    maxTimestamp: reader.varlong(),
    meta: readMeta(reader),
    batchBytes: Math.max(0, reader.varlong()),
    sum: reader.varlong(),
    batchPosition,
  };
}

function readMeta(reader: VarintReader): Uint8Array | null {
  const length = reader.varlong();
  if (length < 0) return null;
  const start = reader.skip(length);
  return reader.bytes.slice(start, start + length);
}

function sumOf(batch: Uint8Array, row: Row): number {
  return isStamped(batch, row) ? ownSums : crc32c(batch);
}

type Stamp = Pick<Row, "term" | "baseOffset" | "offsetCount">;

/** Record batches, back to back, whose offsets and epoch are those of the row. Looks at headers alone. */
function isStamped(batch: Uint8Array, row: Stamp): boolean {
  let next: number = row.baseOffset;
  let at = 0;
  while (at < batch.length) {
    if (batch.length - at < batchHeaderBytes || batch[at + field.magic] !== batchMagic)
      return false;
    const bytes = batchBytesAt(batch, at);
    if (bytes < batchHeaderBytes || bytes > batch.length - at) return false;
    if (baseOffsetAt(batch, at) !== next || leaderEpochAt(batch, at) !== row.term) return false;
    next = nextOffsetAt(batch, at);
    at += bytes;
  }
  return at > 0 && next === row.baseOffset + row.offsetCount;
}

/** What is wrong with a batch as it was read, for a person; null when it is as it was written. Reads every byte once. */
export function batchFault(
  batch: Uint8Array,
  head: Stamp & Pick<RowHead, "batchBytes" | "sum">,
): string | null {
  if (batch.length !== head.batchBytes)
    return `${head.batchBytes} bytes are wanted, found ${batch.length}`;
  if (head.sum !== ownSums) {
    const sum = crc32c(batch);
    return sum === head.sum ? null : `its bytes sum to ${hex(sum)}, wanted ${hex(head.sum)}`;
  }
  if (!isStamped(batch, head))
    return `its headers are not those of offset ${head.baseOffset}, term ${head.term}`;
  for (let at = 0; at < batch.length; at += batchBytesAt(batch, at)) {
    const found = checkBatch(batch, at);
    if (!found.ok) return found.detail;
  }
  return null;
}

const hex = (sum: number): string => `0x${(sum >>> 0).toString(16).padStart(8, "0")}`;
