// State in a SQLite file, behind a write-back cache.
//
//   get:   waiting (set since the last commit)  ->  cache (read or written lately)  ->  the file
//
// Promise: the file changes in `commit()` alone, in one transaction. A call into libSQL costs as much as twenty steps of an
// operator, so rows are written a hundred to a statement, and a file whose rows all are in the cache is not asked at all.
//
//   row:   key | CRC-32 of the key, packed value, CRC-32 of all before
//
// A damaged key hides its row, and misleads searches for others. Such a search ends beside that key, so wherever rows are found
// to be absent, the keys on both sides are checked. So are those of a row that is written unread: it could come to stand between the
// damage and a search. Not noticed: damage to SQLite's own counts and pointers that leaves whole rows out.
// Left to others: opening and closing the file, and when to commit.

import { crc32 } from "node:zlib";
import { Fault } from "../../errors.ts";
import type { Connection, SqlRow, SqlValue } from "../../journal/sqlite.ts";
import { fromArray, toArray, type KeyBytes } from "../key-bytes.ts";
import { packAgain, unpackValue } from "../value-bytes.ts";
import { SortedMap } from "./sorted-map.ts";
import type { Entry, Rows, Store } from "./store.ts";

export interface SqliteStoreOptions {
  /** Rows kept in memory besides those that wait for a commit, for each name; one counts once for each KiB that it begins.
   *  Default 100,000. */
  readonly cachedRowsMax?: number;
}

/** Every method throws the Faults of the connection, and storage_damaged for a row that fails its checksum. */
export class SqliteStore implements Store {
  readonly #db: Connection;
  readonly #cachedRowsMax: number;
  readonly #rows = new Map<string, SqliteRows<unknown>>();

  /** Keeps its rows in the table `checked_state` of `db`; other tables are the caller's. */
  constructor(db: Connection, { cachedRowsMax = 100_000 }: SqliteStoreOptions = {}) {
    this.#db = db;
    this.#cachedRowsMax = cachedRowsMax;
    // Older builds keep rows without checksums in `state`. To each build the other's file is empty, and is restored.
    db.exec(`DROP TABLE IF EXISTS state;
      CREATE TABLE IF NOT EXISTS checked_state (key BLOB PRIMARY KEY, value BLOB) WITHOUT ROWID`);
  }

  /** How many rows wait for `commit()`. */
  get uncommitted(): number {
    return this.#rows.values().reduce((sum, rows) => sum + rows.uncommitted, 0);
  }

  rows<V>(name: string): Rows<V> {
    if (!this.#rows.has(name))
      this.#rows.set(name, new SqliteRows(new FileRows(this.#db, name), this.#cachedRowsMax));
    return this.#rows.get(name) as Rows<V>;
  }

  /** After a failure the rows still wait. */
  commit(): void {
    const written: (() => void)[] = [];
    this.#db.exec("BEGIN IMMEDIATE");
    try {
      for (const rows of this.#rows.values()) written.push(rows.write());
      this.#db.exec("COMMIT");
    } catch (error) {
      this.#db.rollBack();
      throw error;
    }
    for (const settle of written) settle();
  }
}

/** Stands in a Map for "there is no such row", where undefined says "not known". */
const absent = Symbol("absent");
type Known<V> = V | typeof absent;

interface Filed<V> {
  readonly value: Known<V>;
  /** The KiB that its key and value begin. */
  readonly weight: number;
}

const weightOf = (bytes: number): number => Math.ceil(bytes / 1024);

/** No byte is so high. */
const behindAll = "\u0100";

class SqliteRows<V> implements Rows<V> {
  readonly #file: FileRows<V>;
  readonly #cachedRowsMax: number;
  #waiting = new SortedMap<Known<V>>();
  /** Rows as they are in the file, oldest first. */
  readonly #cache = new Map<KeyBytes, Filed<V>>();
  /** Of all in the cache. */
  #weight = 0;
  /** The cache holds every row of the file. */
  #isComplete: boolean;

  constructor(file: FileRows<V>, cachedRowsMax: number) {
    this.#file = file;
    this.#cachedRowsMax = cachedRowsMax;
    this.#isComplete = file.range("", "\xff", 1).length === 0;
  }

  get uncommitted(): number {
    return this.#waiting.size;
  }

  get(key: KeyBytes): V | undefined {
    let known = this.#waiting.get(key);
    if (known === undefined) known = this.#cache.get(key)?.value;
    if (known === undefined && !this.#isComplete) {
      const filed = this.#file.get(key);
      this.#remember(key, filed);
      known = filed.value;
    }
    return known === absent ? undefined : known;
  }

  set(key: KeyBytes, value: V | undefined): void {
    const isInNoFile = value === undefined && this.#isComplete && !this.#cache.has(key);
    if (isInNoFile) this.#waiting.delete(key);
    else this.#waiting.set(key, value === undefined ? absent : value);
  }

  /** Merges two ascending walks; of a key in both, the waiting row is the newer. */
  range(from: KeyBytes, end: KeyBytes, limit = Infinity): Entry<V>[] {
    const found: Entry<V>[] = [];
    const newer = this.#waiting.walk(from, end);
    const older = this.#file.walk(from, end);
    let waiting = newer.next().value;
    let filed = older.next().value;
    while (found.length < limit && (waiting !== undefined || filed !== undefined)) {
      const isWaitingFirst =
        filed === undefined || (waiting !== undefined && waiting[0] <= filed[0]);
      const [key, value] = isWaitingFirst ? waiting! : filed!;
      if (value !== absent) found.push([key, value]);
      if (waiting?.[0] === key) waiting = newer.next().value;
      if (filed?.[0] === key) filed = older.next().value;
    }
    return found;
  }

  /** In order, so that each page of the file is visited once. Call what it returns when that is committed. */
  write(): () => void {
    const rows = [...this.#waiting.walk("", behindAll)];
    if (!this.#isComplete)
      this.#file.checkAround(rows.map(([key]) => key).filter((key) => !this.#cache.has(key)));
    const weights = this.#file.write(rows);
    return () => {
      for (const [at, [key, value]] of rows.entries())
        if (value === absent) this.#forget(key);
        else this.#remember(key, { value, weight: weights[at] });
      this.#waiting = new SortedMap();
    };
  }

  #remember(key: KeyBytes, filed: Filed<V>): void {
    this.#weight += filed.weight - (this.#cache.get(key)?.weight ?? 0);
    this.#cache.set(key, filed);
    if (this.#weight <= this.#cachedRowsMax) return;
    // A quarter at once: to find a Map's oldest key takes as long as there are deleted ones before it.
    this.#isComplete = false;
    for (const oldest of this.#cache.keys()) {
      if (this.#weight <= this.#cachedRowsMax * 0.75) break;
      this.#forget(oldest);
    }
  }

  #forget(key: KeyBytes): void {
    this.#weight -= this.#cache.get(key)?.weight ?? 0;
    this.#cache.delete(key);
  }
}

const rowsPerCall = 100;
const marks = (mark: string, count: number): string => Array(count).fill(mark).join(",");
const put = (count: number): string =>
  `INSERT INTO checked_state VALUES ${marks("(?,?)", count)} ON CONFLICT DO UPDATE SET value = excluded.value`;
const drop = (count: number): string =>
  `DELETE FROM checked_state WHERE key IN (${marks("?", count)})`;

const sumBytes = 4;
/** The CRC-32 of any bytes that end in their own. */
const residue = 0x2144df1c;
/** Always a blob, whatever types a flipped bit has made (journal/sqlite.ts). A key of another type is out of order. */
const keyAnd = (value: string): string =>
  `CAST(iif(typeof(key) = 'blob', key || ifnull(${value}, ''), '') AS BLOB)`;
const wholeRow = `length(key), ${keyAnd("value")}`;
/** Without the value, which may be megabytes. */
const firstKey = (where: string): string =>
  `(SELECT ${keyAnd(`substr(value, 1, ${sumBytes})`)} FROM checked_state WHERE ${where} LIMIT 1)`;
const keyBefore = (mark: string): string => firstKey(`key < ${mark} ORDER BY key DESC`);
const keyFrom = (mark: string): string => firstKey(`key >= ${mark} ORDER BY key`);
const selectOne = `SELECT ${wholeRow}, iif(key IS NULL, ${keyBefore("?1")}, NULL), iif(key IS NULL, ${keyFrom("?1")}, NULL)
  FROM (SELECT 1) LEFT JOIN checked_state ON key = ?1`;
const selectRange = `SELECT ${wholeRow} FROM checked_state WHERE key >= ? AND key < ? ORDER BY key LIMIT ?`;
const selectNeighbours = `SELECT ${keyBefore("?1")}, ${keyFrom("?2")}`;
const selectAround = (count: number): string =>
  `SELECT DISTINCT ${keyBefore("column1")}, ${keyFrom("column1")} FROM (VALUES ${marks("(?)", count)})`;

/** One name's rows in the file. Their keys begin with the name and a zero, as in the changelog. */
class FileRows<V> {
  readonly #db: Connection;
  readonly #prefix: KeyBytes;

  constructor(db: Connection, name: string) {
    this.#db = db;
    this.#prefix = `${fromArray(new TextEncoder().encode(name))}\0`;
  }

  get(key: KeyBytes): Filed<V> {
    const [keyLength, row, ...neighbours] = this.#db.get(selectOne, [this.#blob(key)])!;
    this.#check(neighbours);
    if (keyLength === null) return { value: absent, weight: weightOf(key.length + 1) };
    const [, value] = this.#entry([keyLength, row]);
    return { value, weight: weightOf((row as Uint8Array).length) };
  }

  range(from: KeyBytes, end: KeyBytes, limit: number): Entry<V>[] {
    const first = this.#blob(from);
    const rows = this.#db.all(selectRange, [first, this.#blob(end), limit]);
    const entries = rows.map((row) => this.#entry(row));
    const next = entries.length === 0 ? first : this.#blob(`${entries.at(-1)![0]}\0`);
    this.#check(this.#db.get(selectNeighbours, [first, next])!);
    return entries;
  }

  /** In pages that grow: most walks end after a row or two. */
  *walk(from: KeyBytes, end: KeyBytes): Generator<Entry<V>, undefined> {
    for (let limit = 4; ; limit = Math.min(limit * 4, 1024)) {
      const page = this.range(from, end, limit);
      yield* page;
      if (page.length < limit) return;
      from = `${page[limit - 1][0]}\0`;
    }
  }

  checkAround(keys: readonly KeyBytes[]): void {
    const rows = keys.map((key) => [this.#blob(key)]);
    for (const call of callsFor(selectAround, rows)) this.#check(this.#db.all(...call).flat());
  }

  /** Returns the weight of each. */
  write(rows: readonly [KeyBytes, Known<V>][]): number[] {
    const puts: SqlValue[][] = [];
    const drops: SqlValue[][] = [];
    const weights = rows.map(([key, value]) => {
      const packed = value === absent ? null : packAgain(value);
      if (packed === null) drops.push([this.#blob(key)]);
      else puts.push(withSums(this.#blob(key), packed));
      return weightOf(key.length + (packed?.length ?? 0));
    });
    for (const call of callsFor(put, puts)) this.#db.run(...call);
    for (const call of callsFor(drop, drops)) this.#db.run(...call);
    return weights;
  }

  #entry(row: SqlRow): Entry<V> {
    const [keyLength, bytes] = row as [number, Uint8Array];
    this.#check([bytes]);
    return [
      fromArray(bytes.subarray(this.#prefix.length, keyLength)),
      unpackValue(bytes.subarray(keyLength + sumBytes, -sumBytes)) as V,
    ];
  }

  #check(cells: SqlRow): void {
    if (cells.some((cell) => cell !== null && crc32(cell as Uint8Array) !== residue))
      throw new Fault("storage_damaged", `Cannot read ${this.#db.path}: a row fails its checksum`);
  }

  #blob(key: KeyBytes): Uint8Array {
    return toArray(this.#prefix + key);
  }
}

/** Two statements serve every count: the connection keeps each that it has prepared. */
function* callsFor(
  sqlFor: (count: number) => string,
  rows: readonly SqlValue[][],
): Generator<[string, SqlValue[]]> {
  const [many, one] = [sqlFor(rowsPerCall), sqlFor(1)];
  let at = 0;
  for (; at + rowsPerCall <= rows.length; at += rowsPerCall)
    yield [many, rows.slice(at, at + rowsPerCall).flat()];
  for (; at < rows.length; at++) yield [one, rows[at]];
}

function withSums(key: Uint8Array, packed: Uint8Array): SqlValue[] {
  const value = Buffer.allocUnsafe(packed.length + 2 * sumBytes);
  value.writeUInt32LE(crc32(key));
  value.set(packed, sumBytes);
  value.writeUInt32LE(crc32(packed, residue), sumBytes + packed.length);
  return [key, value];
}
