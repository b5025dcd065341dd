// A segment on the disk: a libSQL database that is written once, in one go, and then only read.
//
//   0000000123-0.db    a job's shared file: many logs, span after span
//   0000000123-1.db    one log with much data
//
//   create() -> block, block, part ... -> finish(spans)     the head comes last: without it the file does not count
//
// Promise: what finish() gave is durable; a head is whole, or damage; a block or part is given with its sum for the reader to
// compare. Left to others: what goes into which file (segment-job.ts), where a file is in use (catalogue.ts).

import {
  closeSync,
  existsSync,
  linkSync,
  mkdirSync,
  openSync,
  readdirSync,
  rmSync,
  statSync,
  truncateSync,
} from "node:fs";
import { join } from "node:path";
import { Bug } from "../assert.ts";
import { Fault } from "../errors.ts";
import { syncFile, syncFolder } from "./file-sync.ts";
import { createSchema, checkVersion } from "./schema.ts";
import { openSqlite, type Connection, type SqlRow, type SqlValue } from "./sqlite.ts";
import { crc32c } from "../bytes/crc32c.ts";
import { pageBytes, PageReader } from "./page-reader.ts";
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
  block(block: Block, place: { readonly span: number; readonly sum: number }): void;
  part(part: Part, sum: number): void;
  /** Makes the file count. Nothing is written to it again. */
  finish(head: { readonly merges: number; readonly spans: readonly Span[] }): void;
  /** Lets the half-made file go. */
  abandon(): void;
}

export interface SegmentReader {
  /** Throws Fault storage_damaged. */
  head(): SegmentHead;
  /** Number of the block; "scanned": by the table alone, for an index may be damaged. */
  find(span: number, place: BlockPlace, way: "indexed" | "scanned"): number | null;
  /** Number of the block behind this one. */
  next(id: number): number | null;
  block(id: number): StoredBlock | null;
  part(span: number, index: number, part: number): StoredPart | null;
  /** All parts that the file has of the state, read one by one. */
  parts(span: number, index: number): Iterable<StoredPart>;
}

/** The folder of segments. */
export interface SegmentFiles {
  list(): string[];
  create(name: string): SegmentWriter;
  /** Null when there is no such file. Throws CannotOpen, as the reader's first block() may. */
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

/** No descriptor, no memory or no right to open a segment: that says nothing about what it holds. */
export class CannotOpen extends Fault {}

const readTries = 3;

/** Reads again at once, for an EIO may pass, and libSQL does not tell it from corruption. Throws what the last try threw. */
export function withRetries<T>(read: () => T): T {
  for (let tries = 1; ; tries++) {
    try {
      return read();
    } catch (error) {
      if (tries === readTries || error instanceof Bug) throw error;
    }
  }
}

/** Null: the file is gone, unfinished or damaged. Throws CannotOpen. */
export function wholeHead(files: SegmentFiles, name: string): SegmentHead | null {
  try {
    return withRetries(() => files.open(name)?.head()) ?? null;
  } catch (error) {
    if (!(error instanceof Fault) || error instanceof CannotOpen) throw error;
    return null;
  }
}

function opening<T>(path: string, open: () => T): T {
  try {
    return open();
  } catch (cause) {
    if (cause instanceof Fault && cause.code === "storage_damaged") throw cause;
    throw new CannotOpen("storage_failed", `Cannot open ${path}: ${String(cause)}`, { cause });
  }
}

const suffix = ".db";
/** Handles that one thread keeps open; the least recently used one goes. */
const handlesMax = 64;

export class LibsqlFiles implements SegmentFiles {
  readonly #dir: string;
  /** Least recently used first. */
  readonly #open = new Map<string, LibsqlReader>();

  constructor(dir: string) {
    this.#dir = dir;
    mkdirSync(dir, { recursive: true });
  }

  list(): string[] {
    const files = readdirSync(this.#dir).filter((file) => file.endsWith(suffix));
    return files.map((file) => file.slice(0, -suffix.length)).sort();
  }

  create(name: string): SegmentWriter {
    return new LibsqlWriter(this.#path(name));
  }

  open(name: string): SegmentReader | null {
    const known = this.#open.get(name);
    this.#open.delete(name);
    const path = this.#path(name);
    if (known === undefined && !existsSync(path)) return null;
    const reader = known ?? new LibsqlReader(path, name);
    this.#open.set(name, reader);
    const [oldest] = this.#open.keys();
    if (this.#open.size > handlesMax) this.forget([oldest]);
    return reader;
  }

  link({ from, to }: { readonly from: string; readonly to: string }): boolean {
    try {
      linkSync(this.#path(from), this.#path(to));
    } catch {
      return false;
    }
    // Where a file system does not count names, discard() would empty the file under both.
    const isCounted = statSync(this.#path(from)).nlink > 1;
    if (!isCounted) rmSync(this.#path(to));
    this.sync();
    return isCounted;
  }

  forget(names: readonly string[]): void {
    for (const name of names) {
      this.#open.get(name)?.close();
      this.#open.delete(name);
    }
  }

  remove(names: readonly string[]): void {
    this.forget(names);
    for (const name of names) discard(this.#path(name));
  }

  sync(names: readonly string[] = []): void {
    for (const name of names) {
      const fd = openSync(this.#path(name), "r");
      try {
        syncFile(fd);
      } finally {
        closeSync(fd);
      }
    }
    syncFolder(this.#dir);
  }

  #path(name: string): string {
    return join(this.#dir, name + suffix);
  }
}

/** Cut to nothing first, unless it has another name: a handle lives until its statements were collected, and would keep the room. */
function discard(path: string): void {
  if (statSync(path, { throwIfNoEntry: false })?.nlink === 1) truncateSync(path, 0);
  rmSync(path, { force: true });
}

const runColumns = "first_idx, last_idx, first_offset, next_offset, max_timestamp";
const spanColumns = `id, log, log_id, ${runColumns}, last_term, bytes`;

const inserted = (table: string, columns: string): string =>
  `INSERT INTO ${table} (${columns}) VALUES (${columns.replace(/\w+/g, "?")})`;
const insert = {
  block: inserted("block", `id, span, ${runColumns}, sum, entries, batches`),
  part: inserted("state", "span, idx, part, last, sum, bytes"),
  span: inserted("span", spanColumns),
  head: inserted("head", "merges, spans, blocks, parts, sum"),
} as const;

const findBlock = {
  index: "block_by_index WHERE span = ? AND last_idx >= ? ORDER BY last_idx LIMIT 1",
  offset: "block_by_offset WHERE span = ? AND next_offset > ? ORDER BY next_offset, id LIMIT 1",
  timestamp:
    "block_by_offset WHERE span = ? AND max_timestamp >= ? AND last_idx >= ? ORDER BY next_offset, id LIMIT 1",
} as const;

/** Synced at such steps while it is written: a larger heap of dirty pages makes the commits beside it wait (p99 of 146 ms
 *  instead of 56). */
const syncBytes = 4 * 1024 * 1024;

class LibsqlWriter implements SegmentWriter {
  readonly #path: string;
  readonly #db: Connection;
  readonly #fd: number;
  #blocks = 0;
  #parts = 0;
  #unsynced = 0;

  constructor(path: string) {
    this.#path = path;
    discard(path);
    this.#db = openSqlite(path, "rw");
    try {
      this.#db.exec(
        `PRAGMA page_size=${pageBytes}; PRAGMA journal_mode=OFF; PRAGMA synchronous=OFF`,
      );
      createSchema(this.#db, "segment");
      this.#db.exec("BEGIN");
      // Closed when the last transaction has ended: its close would drop that one's lock.
      this.#fd = openSync(path, "r+");
    } catch (error) {
      // Else every try on a full disk would leave a file.
      this.#db.close();
      discard(path);
      throw error;
    }
  }

  block(block: Block, { span, sum }: { readonly span: number; readonly sum: number }): void {
    const { entries, batches } = block;
    this.#run(insert.block, [++this.#blocks, span, ...numbersOf(block), sum, entries, batches]);
    this.#syncAfter(batches.length);
  }

  part({ span, index, part, last, bytes }: Part, sum: number): void {
    this.#run(insert.part, [span, index, part, last ? 1 : 0, sum, bytes]);
    this.#parts++;
    this.#syncAfter(bytes.length);
  }

  finish({ merges, spans }: { readonly merges: number; readonly spans: readonly Span[] }): void {
    for (const span of spans)
      this.#run(insert.span, [
        span.id,
        span.log,
        span.logId,
        ...numbersOf(span),
        span.lastTerm,
        span.bytes,
      ]);
    this.#db.exec("COMMIT");
    // Else a power cut could leave a whole head and lack the blocks.
    syncFile(this.#fd);
    const counts = [merges, spans.length, this.#blocks, this.#parts];
    this.#run(insert.head, [...counts, headSum(counts, spans)]);
    this.#db.close();
    syncFile(this.#fd);
    closeSync(this.#fd);
  }

  abandon(): void {
    this.#db.close();
    closeSync(this.#fd);
    discard(this.#path);
  }

  #run(sql: string, values: readonly SqlValue[]): void {
    this.#db.prepare(sql).run(values);
  }

  #syncAfter(bytes: number): void {
    this.#unsynced += bytes;
    if (this.#unsynced < syncBytes) return;
    this.#unsynced = 0;
    syncFile(this.#fd);
  }
}

class LibsqlReader implements SegmentReader {
  readonly #db: Connection;
  readonly #path: string;
  #pages: PageReader | null = null;
  readonly #name: string;

  constructor(path: string, name: string) {
    // Not mapped into memory, though it reads a tenth faster: a page that the disk cannot give would end the process.
    this.#db = opening(path, () => openSqlite(path, "immutable"));
    this.#path = path;
    this.#name = name;
  }

  head(): SegmentHead {
    checkVersion(this.#db, "segment");
    const row = this.#get("SELECT merges, spans, blocks, parts, sum FROM head", []);
    if (row === undefined) throw this.#damaged("it has no head");
    const [merges, spanCount, blocks, parts, sum] = row.map(Number);
    const spans = this.#all(`SELECT ${spanColumns} FROM span ORDER BY id`).map(spanOf);
    if (spans.length !== spanCount || headSum([merges, spanCount, blocks, parts], spans) !== sum)
      throw this.#damaged("its spans are not what its head says");
    const states = this.#all(
      "SELECT span, idx, sum(octet_length(bytes)) FROM state GROUP BY span, idx",
    ).map((found) => {
      const [span, index, bytes] = found.map(Number);
      return { span, index, bytes };
    });
    return { name: this.#name, merges, spans, states };
  }

  find(span: number, place: BlockPlace, way: "indexed" | "scanned"): number | null {
    const [by, values] =
      "offset" in place
        ? ([findBlock.offset, [place.offset]] as const)
        : "timestamp" in place
          ? ([findBlock.timestamp, [place.timestamp, place.index]] as const)
          : ([findBlock.index, [place.index]] as const);
    const from = way === "indexed" ? `INDEXED BY ${by}` : by.replace(/^\w+/, "NOT INDEXED");
    return this.#number(`SELECT id FROM block ${from}`, [span, ...values]);
  }

  next(id: number): number | null {
    return this.#number("SELECT id FROM block WHERE id > ? ORDER BY id LIMIT 1", [id]);
  }

  block(id: number): StoredBlock | null {
    if (this.#pages === null) {
      const root = this.#number("SELECT rootpage FROM sqlite_schema WHERE name = 'block'", []) ?? 1;
      this.#pages = opening(this.#path, () => new PageReader(this.#path, root));
    }
    return this.#pages.block(id) ?? this.#askForBlock(id);
  }

  /** Where the pages are not as they should be, SQL may still find it. */
  #askForBlock(id: number): StoredBlock | null {
    const sql = `SELECT span, ${runColumns}, sum, entries, batches FROM block WHERE id = ?`;
    const row = this.#get(sql, [id]);
    if (row === undefined) return null;
    const [span, run, sum] = [Number(row[0]), runOfColumns(row.slice(1)), Number(row[6])];
    return { id, span, sum, ...run, entries: bytesOf(row[7]), batches: bytesOf(row[8]) };
  }

  part(span: number, index: number, part: number): StoredPart | null {
    const sql = "SELECT last, sum, bytes FROM state WHERE span = ? AND idx = ? AND part = ?";
    const row = this.#get(sql, [span, index, part]);
    if (row === undefined) return null;
    const [last, sum, bytes] = row;
    return { span, index, part, last: last === 1, sum: Number(sum), bytes: bytesOf(bytes) };
  }

  *parts(span: number, index: number): Generator<StoredPart, void, undefined> {
    const numbers = this.#db.prepare("SELECT part FROM state WHERE span = ? AND idx = ?");
    for (const [number] of numbers.all([span, index])) {
      const part = this.part(span, index, Number(number));
      if (part !== null) yield part;
    }
  }

  close(): void {
    this.#pages?.close();
    this.#db.close();
  }

  #number(sql: string, values: readonly SqlValue[]): number | null {
    const row = this.#get(sql, values);
    return row === undefined ? null : Number(row[0]);
  }

  #get(sql: string, values: readonly SqlValue[]): SqlRow | undefined {
    return this.#db.prepare(sql).get(values);
  }

  #all(sql: string): SqlRow[] {
    return this.#db.prepare(sql).all([]);
  }

  #damaged(what: string): Fault {
    const detail = `Cannot read segment ${this.#name}: ${what}`;
    return new Fault("storage_damaged", detail, { members: { file: this.#name } });
  }
}

function spanOf(row: SqlRow): Span {
  const [id, log, lastTerm, bytes] = [...row.slice(0, 2), ...row.slice(-2)].map(Number);
  return { id, log, logId: String(row[2]), ...runOfColumns(row.slice(3)), lastTerm, bytes };
}

/** No bytes for what is none (a flipped bit in a row's header): the sum tells. */
const bytesOf = (value: SqlValue | undefined): Uint8Array =>
  value instanceof Uint8Array ? value : new Uint8Array(0);

/** The head's sum: over its counts and all spans. */
function headSum(counts: readonly number[], spans: readonly Span[]): number {
  return spans.reduce(
    (sum, span) =>
      numbersSum(sum, [
        seedOf(span.logId),
        span.id,
        span.log,
        ...numbersOf(span),
        span.lastTerm,
        span.bytes,
      ]),
    numbersSum(0, counts),
  );
}

export const partSum = (seed: number, { index, part, last, bytes }: Omit<Part, "span">): number =>
  crc32c(bytes, numbersSum(seed, [index, part, last ? 1 : 0]));
