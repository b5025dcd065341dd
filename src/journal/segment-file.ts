// A segment: a libSQL database that is written once, in one go, and then only read.
//
//   0000000123-0.db    a job's shared file: many logs, span after span
//   0000000123-1.db    one log with much data
//
//   create() -> block, block, part ... -> finish(spans)     the head comes last: without it the file does not count
//
// Promise: what finish() gave is durable; a head is whole, or damage; a block or part is given with its sum for the reader to
// compare. Left to others: what goes into which file (segment-job.ts), where it lies
// (segment-folder.ts), where it is in use (catalogue.ts).

import { Fault, isDamaged } from "../errors.ts";
import { createSchema, checkVersion } from "./schema.ts";
import type { Connection, SqlRow, SqlValue } from "./sqlite.ts";
import { crc32c } from "../bytes/crc32c.ts";
import { pageBytes } from "./page-reader.ts";
import { numbersOf, numbersSum, runOfColumns, seedOf, type Block, type Run } from "./block.ts";

/** A run of one log in one file. */
export interface Span extends Run {
  readonly id: number;
  readonly log: number;
  readonly logId: string;
  readonly lastTerm: number;
  /** Batch bytes. */
  readonly bytes: number;
}

/** Parts of a state in one file. */
export interface StoredState {
  readonly span: number;
  readonly index: number;
  readonly bytes: number;
}

export interface SegmentHead {
  readonly name: string;
  readonly merges: number;
  readonly spans: readonly Span[];
  readonly states: readonly StoredState[];
}

export interface Part {
  readonly span: number;
  /** Of the state. */
  readonly index: number;
  readonly part: number;
  readonly last: boolean;
  readonly bytes: Uint8Array;
}

export interface StoredPart extends Part {
  readonly sum: number;
}

/** With what the sum should be; `id` orders the blocks of a file. */
export interface StoredBlock extends Block {
  readonly id: number;
  readonly span: number;
  readonly sum: number;
}

/** Where a block is looked for in a span: the first one that ends at or behind the place. */
export type BlockPlace =
  | { readonly index: number }
  | { readonly offset: number }
  /** That, and has a record of this time or a later one. */
  | { readonly index: number; readonly timestamp: number };

export interface SegmentWriter {
  block(
    block: Block,
    place: { readonly span: number; readonly sum: number },
    witness: Uint8Array,
  ): void;
  part(part: Part, sum: number): void;
  /** Makes the file count. Nothing is written to it again. */
  finish(head: { readonly merges: number; readonly spans: readonly Span[] }): void;
  /** Lets the half-made file go. */
  abandon(): void;
}

export interface SegmentReader {
  /** Throws Fault storage_damaged. */
  head(): SegmentHead;
  /** Number of the block; "scanned": by the table alone, for an index may be damaged. Null also where it is seen to be. */
  find(span: number, place: BlockPlace, way: "indexed" | "scanned"): number | null;
  /** Number of the block behind this one. */
  next(id: number): number | null;
  /** "glance": only where it lies as it should. A query that fails costs milliseconds. */
  block(id: number, way?: "glance"): StoredBlock | null;
  /** What witnessOf() gave for the block; no bytes where that is lost. Null: an older build wrote the file, without any. */
  witness(id: number): Uint8Array | null;
  /** Of a block that was just read. False: a damaged link may have led into another one. Left out where no pages are read. */
  hasOwnPages?(id: number): boolean;
  part(span: number, index: number, part: number): StoredPart | null;
  /** All parts that the file has of the state, read one by one. */
  parts(span: number, index: number): Iterable<StoredPart>;
}

/** The folder of segments. */
export interface SegmentFiles {
  /** Ascending. */
  list(): string[];
  create(name: string): SegmentWriter;
  /** Null when there is no such file. Throws Unreadable, as every read may. */
  open(name: string): SegmentReader | null;
  /** Gives a file a second name, durably. False: the file system cannot. */
  link(names: { readonly from: string; readonly to: string }): boolean;
  /** Handles of these files are let go. */
  forget(names: readonly string[]): void;
  /** Deletes files; nobody reads them any more. */
  remove(names: readonly string[]): void;
  /** Makes what was created and deleted durable, and the bytes of these files. */
  sync(names?: readonly string[]): void;
}

/** No descriptor, no memory, no right to open a segment, or an EIO that may pass: that says nothing about what it holds. */
export class Unreadable extends Fault {}

/** Null: the file is gone, unfinished or damaged. Throws Unreadable. */
export function wholeHead(files: SegmentFiles, name: string): SegmentHead | null {
  try {
    return files.open(name)?.head() ?? null;
  } catch (error) {
    if (!(error instanceof Fault) || error instanceof Unreadable) throw error;
    return null;
  }
}

const runColumns = "first_idx, last_idx, first_offset, next_offset, max_timestamp";
/** The last columns of a span, here and in the catalogue; before them stand its id, its log and one text. */
export const spanNumberColumns = `${runColumns}, last_term, bytes`;
const spanColumns = `id, log, log_id, ${spanNumberColumns}`;

export const insertInto = (table: string, columns: string): string =>
  `INSERT INTO ${table} (${columns}) VALUES (${columns.replace(/\w+/g, "?")})`;
const insert = {
  block: insertInto("block", `id, span, ${runColumns}, sum, entries, batches`),
  witness: insertInto("witness", "block, marks"),
  part: insertInto("state", "span, idx, part, last, sum, bytes"),
  span: insertInto("span", spanColumns),
  head: insertInto("head", "merges, spans, blocks, parts, sum"),
} as const;

/** One flipped bit makes text of any column, and text that is no UTF-8 ends the process in libSQL: so none is selected. Nor is
 *  a bare column, whose declared type libSQL reads as text. */
export const asNumbers = (columns: string): string =>
  columns.replace(/\w+/g, "CAST($& AS NUMERIC)");
export const asBytes = (columns: string): string => columns.replace(/\w+/g, "CAST($& AS BLOB)");
const select = {
  block: `SELECT ${asNumbers(`span, ${runColumns}, sum`)}, ${asBytes("entries, batches")} FROM block WHERE id = ?`,
  witness: `SELECT ${asBytes("marks")} FROM witness WHERE block = ?`,
  part: `SELECT ${asNumbers("last, sum")}, ${asBytes("bytes")} FROM state WHERE span = ? AND idx = ? AND part = ?`,
  parts: `SELECT ${asNumbers("part")} FROM state WHERE span = ? AND idx = ?`,
  states: `SELECT ${asNumbers("span, idx")}, sum(octet_length(bytes)) FROM state GROUP BY span, idx`,
  spans: `SELECT ${asNumbers("id, log")}, ${asBytes("log_id")}, ${asNumbers(spanNumberColumns)} FROM span ORDER BY id`,
  head: `SELECT ${asNumbers("merges, spans, blocks, parts, sum")} FROM head`,
} as const;

const idAtIndex =
  "(SELECT id FROM block INDEXED BY block_by_index WHERE span = ?1 AND last_idx >= ?3 ORDER BY last_idx LIMIT 1)";
const findBlock = {
  index: "block_by_index WHERE span = ? AND last_idx >= ? ORDER BY last_idx LIMIT 1",
  offset: "block_by_offset WHERE span = ? AND next_offset > ? ORDER BY next_offset, id LIMIT 1",
  // Either copy of last_idx will do: one may have a flipped bit.
  timestamp: `block_by_offset WHERE span = ?1 AND max_timestamp >= ?2 AND (last_idx >= ?3 OR id >= ${idAtIndex})
    ORDER BY next_offset, id LIMIT 1`,
} as const;
/** An index has no sums, so a search by time asks the other one too. In an older build's file that has no times, and reads them from
 *  the table's leaves: up to a quarter of the file. */
const byTimeAgain =
  "INDEXED BY block_by_index WHERE span = ? AND max_timestamp >= ? AND last_idx >= ? ORDER BY last_idx LIMIT 1";

/** Synced at such steps while it is written: a larger heap of dirty pages makes the commits beside it wait (p99 of 146 ms
 *  instead of 56). */
const syncBytes = 4 * 1024 * 1024;

/** Where a database that is being written lies. */
export interface Medium {
  /** What was written until now becomes durable. */
  sync(): void;
  /** It is complete and durable. */
  keep(): void;
  discard(): void;
}

/** Writes a segment into an empty database. */
export function sqlWriter(db: Connection, medium: Medium): SegmentWriter {
  db.exec(`PRAGMA page_size=${pageBytes}; PRAGMA journal_mode=OFF; PRAGMA synchronous=OFF`);
  createSchema(db, "segment");
  db.exec("BEGIN");
  let [blocks, parts, unsynced] = [0, 0, 0];
  const syncAfter = (bytes: number): void => {
    unsynced += bytes;
    if (unsynced < syncBytes) return;
    unsynced = 0;
    medium.sync();
  };
  return {
    block(block, { span, sum }, witness) {
      const { entries, batches } = block;
      db.run(insert.block, [++blocks, span, ...numbersOf(block), sum, entries, batches]);
      db.run(insert.witness, [blocks, witness]);
      syncAfter(batches.length);
    },
    part({ span, index, part, last, bytes }, sum) {
      db.run(insert.part, [span, index, part, last ? 1 : 0, sum, bytes]);
      parts++;
      syncAfter(bytes.length);
    },
    finish({ merges, spans }) {
      for (const span of spans)
        db.run(insert.span, [span.id, span.log, span.logId, ...spanNumbers(span)]);
      db.exec("COMMIT");
      // Else a power cut could leave a whole head and lack the blocks.
      medium.sync();
      const counts = [merges, spans.length, blocks, parts];
      db.run(insert.head, [...counts, headSum(counts, spans)]);
      medium.sync();
      medium.keep();
    },
    abandon: () => medium.discard(),
  };
}

export type Queries = Pick<Connection, "path" | "schema" | "get" | "all" | "scalar">;

/** Reads the segment of that name by SQL. */
export function sqlReader(db: Queries, name: string): SegmentReader {
  const firstId = (from: string, values: readonly number[]): number | null => {
    const row = db.get(`SELECT ${asNumbers("id")} FROM block ${from}`, values);
    return row === undefined ? null : Number(row[0]);
  };
  return {
    head: () => readHead(db, name),
    find(span, place, way) {
      const [by, ...values] = lookUp(place);
      const from = way === "indexed" ? `INDEXED BY ${by}` : by.replace(/^\w+/, "NOT INDEXED");
      const id = firstId(from, [span, ...values]);
      if (id === null || !("timestamp" in place)) return id;
      try {
        return firstId(byTimeAgain, [span, ...values]) === id ? id : null;
      } catch (error) {
        // The damage lies elsewhere than in the index that has answered, and a reading of all blocks would end at it.
        if (isDamaged(error)) return id;
        throw error;
      }
    },
    next: (id) => firstId("WHERE id > ? ORDER BY id LIMIT 1", [id]),
    block(id) {
      const row = db.get(select.block, [id]);
      return row === undefined ? null : storedBlock(id, row);
    },
    witness(id) {
      const table = db.get(`SELECT 1 FROM ${db.schema}.sqlite_schema WHERE name = 'witness'`);
      return table === undefined ? null : bytesOf(db.get(select.witness, [id])?.[0]);
    },
    part(span, index, part) {
      const row = db.get(select.part, [span, index, part]);
      if (row === undefined) return null;
      const [last, sum, bytes] = row;
      return { span, index, part, last: last === 1, sum: Number(sum), bytes: bytesOf(bytes) };
    },
    *parts(span, index) {
      const numbers = db.all(select.parts, [span, index]);
      for (const [number] of numbers) {
        const part = this.part(span, index, Number(number));
        if (part !== null) yield part;
      }
    },
  };
}

function lookUp(place: BlockPlace): [sql: string, ...values: number[]] {
  if ("offset" in place) return [findBlock.offset, place.offset];
  if ("timestamp" in place) return [findBlock.timestamp, place.timestamp, place.index];
  return [findBlock.index, place.index];
}

function readHead(db: Queries, name: string): SegmentHead {
  checkVersion(db, "segment");
  const row = db.get(select.head);
  if (row === undefined) throw damagedSegment(name, "it has no head");
  const [merges, spanCount, blocks, parts, sum] = row.map(Number);
  const spans = db.all(select.spans).map(spanOf);
  if (spans.length !== spanCount || headSum([merges, spanCount, blocks, parts], spans) !== sum)
    throw damagedSegment(name, "its spans are not what its head says");
  const sizes = db.all(select.states);
  const states = sizes.map((found) => {
    const [span, index, bytes] = found.map(Number);
    return { span, index, bytes };
  });
  return { name, merges, spans, states };
}

export const damagedSegment = (file: string, what: string): Fault =>
  new Fault("storage_damaged", `Cannot read segment ${file}: ${what}`, { members: { file } });

/** libSQL calls a failed read corruption. Of a file that is only being made, that must not be taken for the loss of records. */
export const faultOfNewFile = (cause: unknown): unknown =>
  isDamaged(cause) && "sqlite" in cause.members
    ? new Fault("storage_failed", cause.message, { cause })
    : cause;

/** `row`: the columns of the table `block` behind the id. */
export function storedBlock(id: number, row: SqlRow): StoredBlock {
  const [span, run, sum] = [Number(row[0]), runOfColumns(row.slice(1)), Number(row[6])];
  return { id, span, sum, ...run, entries: bytesOf(row[7]), batches: bytesOf(row[8]) };
}

export function spanNumbers(span: Omit<Span, "logId">): number[] {
  return [...numbersOf(span), span.lastTerm, span.bytes];
}

export function spanOfColumns(row: SqlRow): Omit<Span, "logId"> {
  const [id, log, lastTerm, bytes] = [...row.slice(0, 2), ...row.slice(-2)].map(Number);
  return { id, log, ...runOfColumns(row.slice(3)), lastTerm, bytes };
}

const spanOf = (row: SqlRow): Span => ({ ...spanOfColumns(row), logId: textOf(row[2]) });

const decoder = new TextDecoder();
/** Of a column that was selected asBytes(). */
export const textOf = (value: SqlValue): string => decoder.decode(bytesOf(value));

/** No bytes for what is none (a flipped bit in a row's header): the sum tells. */
const bytesOf = (value: SqlValue | undefined): Uint8Array =>
  value instanceof Uint8Array ? value : new Uint8Array(0);

/** The head's sum: over its counts and all spans. */
function headSum(counts: readonly number[], spans: readonly Span[]): number {
  return spans.reduce(
    (sum, span) => numbersSum(sum, [seedOf(span.logId), span.id, span.log, ...spanNumbers(span)]),
    numbersSum(0, counts),
  );
}

export const partSum = (seed: number, { index, part, last, bytes }: Omit<Part, "span">): number =>
  crc32c(bytes, numbersSum(seed, [index, part, last ? 1 : 0]));
