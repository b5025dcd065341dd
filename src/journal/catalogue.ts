// catalogue.db: which segment holds what of which log. An index, never the truth.
//
//   log 7   | 1 ... 5120 | 5121 ... 9000 | 9001 ...        one file a run, none overlap: where two files hold the same
//             0000000003-0  0000000009-2                   index, the later job counts
//
// Promise: look-ups cost some 20 us among 500,000 runs; a file is told to be dead when nothing in it lives. Losing all of it, or its
// last hours, costs time and no record: open() compares it with the folder (segment-keeper.ts). Damage that is met here is thrown
// as the catalogue's own, never as that of records. Left to others: the files, opening it again after such a fault (segments.ts).

import { rmSync } from "node:fs";
import { dirname } from "node:path";
import { Fault } from "../errors.ts";
import { isThere } from "../file-presence.ts";
import { lacksDescriptors } from "../late-load.ts";
import { migrate } from "./schema.ts";
import { openSqlite, readTries, type Connection, type SqlRow, type SqlValue } from "./sqlite.ts";
import type { Run } from "./block.ts";
import type { CleanedPart } from "./cleaning/cleaned.ts";
import { asBytes, asNumbers, faultOfNewFile, insertInto, textOf } from "./segment-file.ts";
import { spanNumberColumns, spanNumbers, spanOfColumns } from "./segment-file.ts";
import type { SegmentHead, Span, StoredState } from "./segment-file.ts";
import { jobOf } from "./segment-job.ts";
import type { Dead, LivingLog, LogBytes, LogName, SegmentDamage } from "./segments.ts";

/** A living run, and where it lies; `id` is the span's in its file. */
export interface PlacedSpan extends Omit<Span, "logId"> {
  readonly file: string;
}

export type PlacedState = StoredState & Pick<PlacedSpan, "file" | "log">;

export interface FileState {
  readonly name: string;
  readonly merges: number;
  readonly bytes: number;
  readonly livingBytes: number;
}

/** What lives in a file. */
export interface FileContents {
  readonly spans: readonly PlacedSpan[];
  readonly states: readonly PlacedState[];
}

/** Reads the offset at which an entry of the run begins; null: its block does not tell. */
type OffsetAt = (span: PlacedSpan, index: number) => number | null;

const spanColumns = `span, log, file, ${spanNumberColumns}`;
const select = `SELECT ${asNumbers("span, log")}, ${asBytes("file")}, ${asNumbers(spanNumberColumns)} FROM segment`;
const insertSpan = insertInto("segment", spanColumns);
const insertState = "REPLACE INTO state VALUES (?, ?, ?, ?, ?)";

const checkedColumns = "file, span, first_idx, first_offset, max_timestamp, bytes";
/** What retention deletes by and what readers go by stands twice: SQLite has no sums, but its integrity check compares an index with its
 *  table. It is no migration, which an older release would refuse. */
const secondCopy = `CREATE INDEX IF NOT EXISTS segment_checked ON segment (${checkedColumns});
  CREATE INDEX IF NOT EXISTS log_checked ON log (log_id);
  CREATE INDEX IF NOT EXISTS state_checked ON state (span)`;
/** The run is what its second copy says: a bit may also flip after the start. */
const isChecked = `EXISTS (SELECT 1 FROM segment AS copy INDEXED BY segment_checked
  WHERE ${`${checkedColumns}, log, last_idx`.replace(/\w+/g, "copy.$& = segment.$&").replaceAll(",", " AND")})`;
const checkedFrom = `log = ? AND last_idx >= ? AND ${isChecked} ORDER BY last_idx`;

/** Files that may be deleted or merged: dead, shared or mostly dead ones. They are looked for after each saved state and each cut,
 *  and a terabyte is up to 130,000 others. Must hold for all that dueFiles() of segment-keeper.ts may choose. */
const isCandidate = "(living_rows = 0 OR name GLOB '*-0' OR bytes > 2 * living_bytes)";

/** Bytes of the rest of a divided span, until enter() has measured it. */
const unmeasured = -1;

/** Over all that lives in file ?1. */
const living = (value: string): string =>
  `(SELECT ${value} FROM segment WHERE file = ?1) + (SELECT ${value} FROM state WHERE file = ?1)`;

/** Opens the catalogue for the one thread that writes it; one that is not whole is made anew, empty. Not at the first
 *  failure: it alone knows what a segment with a damaged head holds. Cost: 4 us a run. */
export function openCatalogue(path: string): Catalogue {
  for (let tries = 0; tries < readTries; tries++) {
    let db: Connection | undefined;
    let isShort = false;
    try {
      db = openSqlite(path, "rw");
      if (hasKnownSchema(db) && isWhole(db)) return catalogueOf(db);
    } catch (error) {
      if (!(error instanceof Fault) || ["storage_full", "overloaded"].includes(error.code)) {
        db?.close();
        throw error;
      }
      isShort = lacksDescriptors();
    }
    db?.close();
    // That says nothing about the file, and it takes none to delete it.
    if (isShort)
      throw new Fault("storage_failed", `Cannot open ${path}: no file descriptors are left`);
  }
  for (const suffix of ["", "-wal", "-shm"]) rmSync(path + suffix, { force: true });
  try {
    return catalogueOf(openSqlite(path, "rw"));
  } catch (error) {
    throw faultOfNewFile(error);
  }
}

/** Opens it for a thread that reads. One that was deleted counts as damaged, unless its folder is out of sight too. */
export function readCatalogue(path: string): Catalogue {
  if (!isThere(path) && isThere(dirname(path))) throw damagedCatalogue("it was deleted");
  return new Catalogue(guarded(() => openSqlite(path, "ro")));
}

const isWhole = (db: Queries): boolean =>
  db.scalar("SELECT integrity_check = 'ok' FROM pragma_integrity_check(1)") === 1;

/** A flipped bit in a column's name passes the integrity check, and would fail every job. A later build's table or plain index
 *  under a new name is no damage: a name stands twice, and SQLite refuses a schema in which the two differ. */
function hasKnownSchema(db: Connection): boolean {
  const model = openSqlite(":memory:", "rw");
  catalogueOf(model);
  const [known, names] = [schemaTexts(model, "sql"), schemaTexts(model, "name")];
  model.close();
  const isAdded = schemaTexts(db, "name").map((name) => !names.includes(name));
  return schemaTexts(db, "sql").every(
    (statement, i) =>
      known.includes(statement) || (isAdded[i] && /^CREATE (?:TABLE|INDEX) /.test(statement)),
  );
}

const schemaTexts = (db: Connection, column: "name" | "sql"): string[] =>
  db.all(`SELECT ${asBytes(column)} FROM sqlite_schema`).map(([text]) => textOf(text));

/** A WAL, so that readers never wait. */
export function catalogueOf(db: Connection): Catalogue {
  db.exec("PRAGMA journal_mode=WAL; PRAGMA synchronous=NORMAL");
  migrate(db, "catalogue");
  db.exec(secondCopy);
  db.exec("CREATE TABLE IF NOT EXISTS missing_file (name TEXT PRIMARY KEY)");
  db.exec("CREATE TABLE IF NOT EXISTS given_up_file (name TEXT PRIMARY KEY)");
  db.exec(`CREATE INDEX IF NOT EXISTS file_candidates ON file (name) WHERE ${isCandidate}`);
  // Fails where a flipped bit in the header forbids writing, which the integrity check does not see.
  db.exec("DELETE FROM log WHERE 0");
  return new Catalogue(db);
}

export class Catalogue {
  readonly #db: Queries;

  constructor(db: Connection) {
    this.#db = withOwnFaults(db);
  }

  /** Throws Fault storage_failed if a bit has flipped. Cost: 4 us a run. */
  check(): void {
    if (!isWhole(this.#db)) throw damagedCatalogue("its tables and indexes differ");
  }

  /** The same for one run, at the cost of a look-up. With a flipped bit it may name a file whose blocks are whole, and others. */
  checkSpan({ log, lastIndex, file, id }: PlacedSpan): void {
    const checked = this.checkedSpanAt(log, lastIndex);
    if (checked?.lastIndex !== lastIndex || checked.file !== file || checked.id !== id)
      this.check();
  }

  /** Changes with every commit of another connection. */
  version(): number {
    return Number(this.#db.scalar("PRAGMA data_version"));
  }

  /** The run that holds the index, or the first one behind it. */
  spanAt(log: number, index: number): PlacedSpan | null {
    return this.#span("log = ? AND last_idx >= ? ORDER BY last_idx", [log, index]);
  }

  /** The last run that begins before the index. */
  spanBefore(log: number, index: number): PlacedSpan | null {
    return this.#span("log = ? AND last_idx < ? ORDER BY last_idx DESC", [log, index]);
  }

  spanWith(log: number, offset: number): PlacedSpan | null {
    return this.#span("log = ? AND next_offset > ? ORDER BY next_offset, last_idx", [log, offset]);
  }

  /** The first run at or behind the index that has a record of this time or a later one, or a flipped bit. */
  spanSince(log: number, index: number, timestamp: number): PlacedSpan | null {
    const young = `log = ? AND (max_timestamp >= ? OR NOT ${isChecked})`;
    // By two indexes: one that has lost a run would pass over it unnoticed.
    const [found, again] = [
      "last_idx >= ? ORDER BY last_idx",
      "+last_idx >= ? ORDER BY next_offset, +last_idx",
    ].map((from) => this.#span(`${young} AND ${from}`, [log, timestamp, index]));
    if (found?.lastIndex !== again?.lastIndex) this.check();
    return found;
  }

  /** All runs from the index on. */
  spans(log: number, index: number): PlacedSpan[] {
    return this.#spans("log = ? AND last_idx >= ? ORDER BY last_idx", [log, index]);
  }

  /** As spanAt() and spans(), for who deletes by the answer: a run with a flipped bit is left out. */
  checkedSpanAt(log: number, index: number): PlacedSpan | null {
    return this.#span(checkedFrom, [log, index]);
  }

  checkedSpans(log: number, index: number): PlacedSpan[] {
    return this.#spans(checkedFrom, [log, index]);
  }

  /** Ranges from first to last (inclusive) that no run has. Behind the last run the offsets are those of its end. */
  holes(name: LogName, firstIndex: number, lastIndex: number): SegmentDamage[] {
    const firstOffset = this.spanBefore(name.log, firstIndex)?.nextOffset ?? 0;
    const runs: Run[] = [];
    for (let index = firstIndex; index <= lastIndex;) {
      const run = this.spanAt(name.log, index);
      // A damaged table may answer with an earlier run.
      if (run === null || run.lastIndex + 1 <= index) break;
      runs.push(run);
      index = run.lastIndex + 1;
    }
    return holesAmong(runs, { ...name, firstIndex, lastIndex, firstOffset });
  }

  /** Numbers of all logs that have something here. */
  logs(): number[] {
    const all = "SELECT log FROM segment UNION SELECT log FROM state";
    return this.#db.all(`SELECT ${asNumbers("log")} FROM (${all})`).map(([log]) => Number(log));
  }

  /** Where parts of the state lie, the newest file first. */
  stateFiles(log: number, index: number): PlacedState[] {
    return this.#states("log = ? AND idx = ? ORDER BY file DESC", [log, index]);
  }

  files(which: "all" | "candidates" = "all"): FileState[] {
    const columns = `${asBytes("name")}, ${asNumbers("merges, bytes, living_bytes")}`;
    const from = which === "all" ? "file" : `file WHERE ${isCandidate}`;
    return this.#db
      .all(`SELECT ${columns} FROM ${from} ORDER BY name`)
      .map(([name, ...numbers]) => {
        const [merges, bytes, livingBytes] = numbers.map(Number);
        return { name: textOf(name), merges, bytes, livingBytes };
      });
  }

  contents(file: string): FileContents {
    const spans = this.#spans("file = ? ORDER BY span, last_idx", [file]);
    return { spans, states: this.#states("file = ?", [file]) };
  }

  logId(log: number): string {
    return textOf(this.#db.scalar(`SELECT ${asBytes("log_id")} FROM log WHERE number = ?`, [log]));
  }

  /** Batch bytes of each of the logs. */
  bytes(logs: readonly { readonly log: number }[]): LogBytes[] {
    const sum = "SELECT sum(bytes) FROM segment WHERE log = ?";
    return logs.map(({ log }) => ({ log, bytes: Number(this.#db.scalar(sum, [log])) }));
  }

  /** Batch bytes and last index of all logs that have entries here, by number. */
  totals(): Map<number, { readonly bytes: number; readonly lastIndex: number }> {
    const all = `SELECT ${asNumbers("log")}, sum(bytes), CAST(max(last_idx) AS NUMERIC) FROM segment GROUP BY log`;
    const rows = this.#db.all(all).map((row) => row.map(Number));
    return new Map(rows.map(([log, bytes, lastIndex]) => [log, { bytes, lastIndex }]));
  }

  /** Enters whole files. Their spans take the place of what older jobs have there; states that were merged no longer lie
   *  in the files `merged`. `measure` tells the batch bytes in what is left of a span that they cover in part: with an
   *  estimate, retention by size would delete too much. Without it such a rest counts as empty. */
  enter(
    heads: readonly SegmentHead[],
    merged: readonly string[] = [],
    measure: (rest: PlacedSpan) => number = () => 0,
  ): void {
    this.#change((touched) => {
      for (const name of merged) {
        this.#db.run("DELETE FROM state WHERE file = ?", [name]);
        touched.add(name);
      }
      for (const head of heads) {
        this.#enterFile(head);
        for (const span of head.spans)
          if (span.firstIndex <= span.lastIndex) this.#lay({ ...span, file: head.name }, touched);
        touched.add(head.name);
      }
      const update = "UPDATE segment SET bytes = ? WHERE log = ? AND last_idx = ?";
      for (const name of touched)
        for (const rest of this.#spans("file = ? AND bytes = ?", [name, unmeasured]))
          this.#db.run(update, [measure(rest), rest.log, rest.lastIndex]);
    });
  }

  /** Lets what is dead go. Cost: two look-ups a log. */
  drop(dead: readonly Dead[], offsetAt: OffsetAt = () => null): void {
    this.#change((touched) => {
      for (const { log, firstIndex, stateIndex, cleaned } of dead) {
        const below = Math.min(firstIndex, Number.MAX_SAFE_INTEGER);
        this.#delete("segment", "log = ? AND last_idx < ?", [log, below], touched);
        if (cleaned !== undefined && cleaned.rewritten.index >= firstIndex)
          this.#dropRewritten({ log, ...cleaned }, offsetAt, touched);
        const state = firstIndex === Infinity ? below : stateIndex;
        this.#delete("state", "log = ? AND idx < ?", [log, state], touched);
      }
    });
  }

  /** States newer than the newest whole one whose writer is gone: another may begin at the same index. */
  dropUnfinished(logs: readonly LivingLog[]): void {
    this.#change((touched) => {
      for (const { log, stateIndex, partialIndex = 0 } of logs)
        this.#delete(
          "state",
          "log = ? AND idx > ?",
          [log, Math.max(stateIndex, partialIndex)],
          touched,
        );
    });
  }

  /** Of its files, and of those that it was told to miss(). */
  names(): string[] {
    return [...this.#names("file"), ...this.#names("missing_file")];
  }

  /** The latest job among names(): the next must be later. */
  lastJob(): number {
    return this.names().reduce((last, name) => Math.max(last, jobOf(name)), 0);
  }

  /** What it was told to giveUp(), unless an older release has made another file of that name. */
  givenUp(): string[] {
    return this.#names("given_up_file WHERE name NOT IN (SELECT name FROM file)");
  }

  /** See given-up-segments.ts. Durable: the folder cannot tell it again. */
  giveUp(names: readonly string[]): void {
    this.#change(() => {
      for (const name of names)
        for (const table of ["missing_file", "given_up_file"])
          this.#db.run(`REPLACE INTO ${table} VALUES (?)`, [name]);
    });
    this.#db.exec("PRAGMA wal_checkpoint");
  }

  /** Somebody took the files away, and may put them back: over newer ones, if their names were given again. */
  miss(names: readonly string[]): void {
    for (const name of names) this.#db.run("REPLACE INTO missing_file VALUES (?)", [name]);
    this.forget(names);
  }

  /** The files are gone, or will be read anew. */
  forget(names: readonly string[]): void {
    this.#change(() => {
      for (const name of names)
        for (const rows of ["segment WHERE file", "state WHERE file", "file WHERE name"])
          this.#db.run(`DELETE FROM ${rows} = ?`, [name]);
    });
  }

  deadFiles(): string[] {
    return this.#names("file WHERE living_rows = 0 ORDER BY name");
  }

  close(): void {
    this.#db.close();
  }

  #enterFile({ name, merges, spans, states }: SegmentHead): void {
    const bytes = [...spans, ...states].reduce((sum, one) => sum + one.bytes, 0);
    this.#db.run("REPLACE INTO file VALUES (?, ?, ?, 0, 0)", [name, merges, bytes]);
    for (const { log, logId } of spans)
      this.#db.run("INSERT OR IGNORE INTO log VALUES (?, ?)", [log, logId]);
    const logs = new Map(spans.map(({ id, log }) => [id, log]));
    for (const { span, index, bytes: stateBytes } of states)
      this.#db.run(insertState, [logs.get(span) ?? -1, index, name, span, stateBytes]);
  }

  /** Enters a run among those that it overlaps. */
  #lay(span: PlacedSpan, touched: Set<string>): void {
    const { log, firstIndex, lastIndex } = span;
    const within = `${select} WHERE log = ? AND last_idx BETWEEN ? AND ?`;
    const next = this.spanAt(log, lastIndex + 1);
    const overlapped = this.#rarelyAny(within, [log, firstIndex, lastIndex]).map(spanOf);
    if (next !== null && next.firstIndex <= lastIndex) overlapped.push(next);
    for (const old of overlapped) {
      this.#db.run("DELETE FROM segment WHERE log = ? AND last_idx = ?", [log, old.lastIndex]);
      touched.add(old.file);
    }
    for (const one of layered([...overlapped, span]))
      this.#db.run(insertSpan, [one.id, one.log, one.file, ...spanNumbers(one)]);
  }

  /** Finds something only where a cleaned file is lost. What an older run has behind the rewritten part is still the only copy: it
   *  stays, and counts as empty. */
  #dropRewritten(
    { log, index, offset, rewritten }: CleanedPart & Pick<Dead, "log">,
    offsetAt: OffsetAt,
    touched: Set<string>,
  ): void {
    const older = "log = ? AND first_idx <= ? AND CAST(file AS INTEGER) < ?";
    const values = [log, rewritten.index, rewritten.job];
    const across = this.#span(`${older} AND last_idx > ? AND ${isChecked}`, [
      ...values,
      rewritten.index,
    ]);
    this.#delete("segment", older, values, touched);
    if (across === null) return;
    // Of an unfinished pass the journal has only the offset at which it was to end.
    const found = rewritten.index < index ? offsetAt(across, rewritten.index + 1) : null;
    const firstIndex = 1 + (found === null ? index : rewritten.index);
    if (firstIndex <= across.lastIndex)
      this.#lay({ ...across, firstIndex, firstOffset: found ?? offset, bytes: 0 }, touched);
  }

  #delete(table: string, where: string, values: readonly SqlValue[], touched: Set<string>): void {
    const files = this.#rarelyAny(
      `SELECT DISTINCT ${asBytes("file")} FROM ${table} WHERE ${where}`,
      values,
    );
    if (files.length === 0) return;
    // A row that is dead by an index alone would go together with the sign of the flipped bit.
    const alive = `SELECT 1 FROM ${table} NOT INDEXED WHERE rowid IN (SELECT rowid FROM ${table} WHERE ${where}) AND NOT (${where})`;
    if (this.#db.get(alive, [...values, ...values]) !== undefined) this.check();
    for (const [file] of files) touched.add(textOf(file));
    this.#db.run(`DELETE FROM ${table} WHERE ${where}`, values);
  }

  /** One transaction; the touched files are counted anew in it. */
  #change(work: (touched: Set<string>) => void): void {
    const touched = new Set<string>();
    this.#db.exec("BEGIN IMMEDIATE");
    try {
      work(touched);
      for (const name of touched) this.#count(name);
      this.#db.exec("COMMIT");
    } catch (error) {
      this.#db.rollBack();
      throw error;
    }
  }

  #count(name: string): void {
    const sums = `living_bytes = ${living("coalesce(sum(bytes), 0)")}, living_rows = ${living("count(*)")}`;
    this.#db.run(`UPDATE file SET ${sums} WHERE name = ?1`, [name]);
  }

  #names(from: string): string[] {
    return this.#db.all(`SELECT ${asBytes("name")} FROM ${from}`).map(([name]) => textOf(name));
  }

  #span(where: string, values: readonly SqlValue[]): PlacedSpan | null {
    const row = this.#db.get(`${select} WHERE ${where} LIMIT 1`, values);
    return row === undefined ? null : spanOf(row);
  }

  #spans(where: string, values: readonly SqlValue[]): PlacedSpan[] {
    return this.#db.all(`${select} WHERE ${where}`, values).map(spanOf);
  }

  #states(where: string, values: readonly SqlValue[]): PlacedState[] {
    const rows = this.#db.all(
      `SELECT ${asBytes("file")}, ${asNumbers("log, span, idx, bytes")} FROM state WHERE ${where}`,
      values,
    );
    return rows.map(([file, ...numbers]) => {
      const [log, span, index, bytes] = numbers.map(Number);
      return { file: textOf(file), log, span, index, bytes };
    });
  }

  /** For what is asked of every log and seldom found: Connection.all() says what it costs. */
  #rarelyAny(sql: string, values: readonly SqlValue[]): SqlRow[] {
    return this.#db.get(`${sql} LIMIT 1`, values) === undefined ? [] : this.#db.all(sql, values);
  }
}

type Queries = Pick<Connection, "exec" | "run" | "get" | "all" | "scalar" | "rollBack" | "close">;

/** As storage_damaged it would be taken for the loss of records. */
function withOwnFaults(db: Connection): Queries {
  return {
    exec: (sql) => guarded(() => db.exec(sql)),
    run: (sql, values) => guarded(() => db.run(sql, values)),
    get: (sql, values) => guarded(() => db.get(sql, values)),
    all: (sql, values) => guarded(() => db.all(sql, values)),
    scalar: (sql, values) => guarded(() => db.scalar(sql, values)),
    rollBack: () => db.rollBack(),
    close: () => db.close(),
  };
}

/** SQLITE_CONSTRAINT: no key is entered twice, unless an index is wrong. */
const constraintFailed = 19;

function guarded<T>(query: () => T): T {
  try {
    return query();
  } catch (error) {
    const isDamage =
      error instanceof Fault &&
      (error.code === "storage_damaged" || error.members["sqlite"] === constraintFailed);
    throw isDamage ? damagedCatalogue(error.message) : error;
  }
}

function damagedCatalogue(why: string): Fault {
  const detail = `Cannot use catalogue.db (${why}): it is made again from the segments, and no record is lost`;
  return new Fault("storage_failed", detail, { members: { catalogue: true } });
}

const spanOf = (row: SqlRow): PlacedSpan => ({ ...spanOfColumns(row), file: textOf(row[2]) });

/** What none of the runs has of a log's range. They are ordered by their first index, and may overlap. */
export function holesAmong(
  runs: readonly Run[],
  range: LogName & Pick<Run, "firstIndex" | "lastIndex" | "firstOffset"> & Partial<Run>,
): SegmentDamage[] {
  const missing = { log: range.log, logId: range.logId, file: "", detail: "no segment has them" };
  const holes: SegmentDamage[] = [];
  let { firstIndex, firstOffset } = range;
  const missUpTo = (lastIndex: number, nextOffset: number): void => {
    if (firstIndex <= lastIndex)
      holes.push({ ...missing, firstIndex, lastIndex, firstOffset, nextOffset });
  };
  for (const run of runs) {
    missUpTo(Math.min(run.firstIndex - 1, range.lastIndex), run.firstOffset);
    if (run.lastIndex >= firstIndex)
      [firstIndex, firstOffset] = [run.lastIndex + 1, run.nextOffset];
  }
  missUpTo(range.lastIndex, range.nextOffset ?? firstOffset);
  return holes;
}

/** The runs without overlaps: of two that hold the same index, the one of the later job keeps it. */
function layered(spans: readonly PlacedSpan[]): PlacedSpan[] {
  const byJob = spans.toSorted((a, b) => (a.file < b.file ? -1 : 1));
  return byJob.reduce<PlacedSpan[]>(
    (laid, top) => [...laid.flatMap((old) => outside(old, top)), top],
    [],
  );
}

/** What of a run lies outside another one. */
function outside(old: PlacedSpan, top: PlacedSpan): PlacedSpan[] {
  if (old.lastIndex < top.firstIndex || old.firstIndex > top.lastIndex) return [old];
  const before = { ...old, lastIndex: top.firstIndex - 1, nextOffset: top.firstOffset };
  const behind = { ...old, firstIndex: top.lastIndex + 1, firstOffset: top.nextOffset };
  return [before, behind]
    .filter((rest) => rest.firstIndex <= rest.lastIndex)
    .map((rest) => ({ ...rest, bytes: unmeasured }));
}
