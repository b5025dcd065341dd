// catalogue.db: which segment holds what of which log. An index, never the truth.
//
//   log 7   | 1 ... 5120 | 5121 ... 9000 | 9001 ...        one file a run, none overlap: where two files hold the same
//             0000000003-0  0000000009-2                   index, the later job counts
//
// Promise: look-ups cost some 20 us among 500,000 runs; a file is told to be dead when nothing in it lives. Losing all of it, or its
// last hours, costs time and no record: open() compares it with the folder (segment-keeper.ts). Left to others: the files.

import { rmSync } from "node:fs";
import { Fault } from "../errors.ts";
import { migrate } from "./schema.ts";
import { openSqlite, type Connection, type SqlRow, type SqlValue } from "./sqlite.ts";
import { numbersOf, runOfColumns, type Run } from "./block.ts";
import type { SegmentHead, Span, StoredState } from "./segment-file.ts";
import type { Dead, LogBytes, LogName, SegmentDamage } from "./segments.ts";

/** A living run, and where it lies; `id` is the span's in its file. */
export interface PlacedSpan extends Omit<Span, "logId"> {
  readonly file: string;
}

export interface FileState {
  readonly name: string;
  readonly merges: number;
  readonly bytes: number;
  readonly livingBytes: number;
}

/** What lives in a file. */
export interface FileContents {
  readonly spans: readonly PlacedSpan[];
  readonly states: readonly (StoredState & { readonly file: string; readonly log: number })[];
}

const spanColumns =
  "log, span, file, first_idx, last_idx, first_offset, next_offset, max_timestamp, last_term, bytes";
const select = `SELECT ${spanColumns} FROM segment`;

/** Bytes of the rest of a divided span, until enter() has measured it. */
const unmeasured = -1;

/** Over all that lives in file ?1. */
const living = (value: string): string =>
  `(SELECT ${value} FROM segment WHERE file = ?1) + (SELECT ${value} FROM state WHERE file = ?1)`;

/** Opens the catalogue for the one thread that writes it; one that is not whole is made anew, empty. Cost: 4 us a run. */
export function openCatalogue(path: string): Catalogue {
  return openWhole(path) ?? remake(path);
}

function openWhole(path: string): Catalogue | null {
  try {
    const db = openSqlite(path, "rw");
    if (db.scalar("PRAGMA integrity_check(1)") === "ok") return catalogueOf(db);
    db.close();
  } catch (error) {
    if (!(error instanceof Fault) || error.code === "storage_full") throw error;
  }
  return null;
}

function remake(path: string): Catalogue {
  for (const suffix of ["", "-wal", "-shm"]) rmSync(path + suffix, { force: true });
  return catalogueOf(openSqlite(path, "rw"));
}

/** A WAL, so that readers never wait. */
export function catalogueOf(db: Connection): Catalogue {
  db.exec("PRAGMA journal_mode=WAL; PRAGMA synchronous=NORMAL");
  migrate(db, "catalogue");
  return new Catalogue(db);
}

export class Catalogue {
  readonly #db: Connection;

  constructor(db: Connection) {
    this.#db = db;
  }

  /** Changes with every commit of another connection. */
  version(): number {
    return Number(this.#db.scalar("PRAGMA data_version"));
  }

  /** The run that holds the index, or the first one behind it. */
  spanAt(log: number, index: number): PlacedSpan | null {
    return this.#span("log = ? AND last_idx >= ? ORDER BY last_idx LIMIT 1", [log, index]);
  }

  /** The last run that begins before the index. */
  spanBefore(log: number, index: number): PlacedSpan | null {
    return this.#span("log = ? AND last_idx < ? ORDER BY last_idx DESC LIMIT 1", [log, index]);
  }

  spanWith(log: number, offset: number): PlacedSpan | null {
    return this.#span("log = ? AND next_offset > ? ORDER BY next_offset, last_idx LIMIT 1", [
      log,
      offset,
    ]);
  }

  /** The first run at or behind the index that has a record of this time or a later one. */
  spanSince(log: number, index: number, timestamp: number): PlacedSpan | null {
    const where = "log = ? AND last_idx >= ? AND max_timestamp >= ? ORDER BY last_idx LIMIT 1";
    return this.#span(where, [log, index, timestamp]);
  }

  /** All runs from the index on. */
  spans(log: number, index: number): PlacedSpan[] {
    return this.#all(`${select} WHERE log = ? AND last_idx >= ? ORDER BY last_idx`, [
      log,
      index,
    ]).map(spanOf);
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
    return this.#all("SELECT log FROM segment UNION SELECT log FROM state", []).map(([log]) =>
      Number(log),
    );
  }

  /** Files that have parts of the state. */
  stateFiles(log: number, index: number): { readonly file: string; readonly span: number }[] {
    const sql = "SELECT file, span FROM state WHERE log = ? AND idx = ? ORDER BY file DESC";
    return this.#all(sql, [log, index]).map(([file, span]) => ({
      file: String(file),
      span: Number(span),
    }));
  }

  files(): FileState[] {
    return this.#all("SELECT name, merges, bytes, living_bytes FROM file ORDER BY name", []).map(
      ([name, ...numbers]) => {
        const [merges, bytes, livingBytes] = numbers.map(Number);
        return { name: String(name), merges, bytes, livingBytes };
      },
    );
  }

  contents(file: string): FileContents {
    const spans = this.#all(`${select} WHERE file = ? ORDER BY span, last_idx`, [file]).map(spanOf);
    const states = this.#all("SELECT log, span, idx, bytes FROM state WHERE file = ?", [file]).map(
      (row) => {
        const [log, span, index, bytes] = row.map(Number);
        return { file, log, span, index, bytes };
      },
    );
    return { spans, states };
  }

  logId(log: number): string {
    const row = this.#get("SELECT log_id FROM log WHERE number = ?", [log]);
    return String(row?.[0] ?? "");
  }

  /** Batch bytes of each of the logs, or of all. */
  bytes(logs: readonly number[] | null): LogBytes[] {
    const sum = "SELECT log, sum(bytes) FROM segment";
    if (logs === null)
      return this.#all(`${sum} GROUP BY log`, []).map(([log, bytes]) => ({
        log: Number(log),
        bytes: Number(bytes),
      }));
    return logs.map((log) => {
      const row = this.#get(`${sum} WHERE log = ?`, [log])!;
      return { log, bytes: Number(row[1]) };
    });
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
        this.#run("DELETE FROM state WHERE file = ?", [name]);
        touched.add(name);
      }
      for (const head of heads) {
        this.#enterFile(head);
        for (const span of head.spans)
          if (span.firstIndex <= span.lastIndex) this.#lay({ ...span, file: head.name }, touched);
        touched.add(head.name);
      }
      const rests = `${select} WHERE file = ? AND bytes = ${unmeasured}`;
      const update = "UPDATE segment SET bytes = ? WHERE log = ? AND last_idx = ?";
      for (const name of touched)
        for (const rest of this.#all(rests, [name]).map(spanOf))
          this.#run(update, [measure(rest), rest.log, rest.lastIndex]);
    });
  }

  /** Lets what is dead go. Cost: two look-ups a log. */
  drop(dead: readonly Dead[]): void {
    this.#change((touched) => {
      for (const { log, firstIndex, stateIndex, rewritten } of dead) {
        const below = Math.min(firstIndex, Number.MAX_SAFE_INTEGER);
        this.#delete("segment", "log = ? AND last_idx < ?", [log, below], touched);
        if (rewritten !== undefined && rewritten.index >= firstIndex) {
          const older = "log = ? AND first_idx <= ? AND CAST(file AS INTEGER) < ?";
          this.#delete("segment", older, [log, rewritten.index, rewritten.job], touched);
        }
        const state = firstIndex === Infinity ? below : stateIndex;
        this.#delete("state", "log = ? AND idx < ?", [log, state], touched);
      }
    });
  }

  /** States newer than the newest whole one: their writer is gone, and another may begin at the same index. */
  dropUnfinished(logs: readonly Dead[]): void {
    this.#change((touched) => {
      for (const { log, stateIndex } of logs)
        this.#delete("state", "log = ? AND idx > ?", [log, stateIndex], touched);
    });
  }

  /** The files are gone, or will be read anew. */
  forget(names: readonly string[]): void {
    this.#change(() => {
      for (const name of names)
        for (const rows of ["segment WHERE file", "state WHERE file", "file WHERE name"])
          this.#run(`DELETE FROM ${rows} = ?`, [name]);
    });
  }

  deadFiles(): string[] {
    return this.#all("SELECT name FROM file WHERE living_rows = 0", []).map(([name]) =>
      String(name),
    );
  }

  close(): void {
    this.#db.close();
  }

  #enterFile({ name, merges, spans, states }: SegmentHead): void {
    const bytes = [...spans, ...states].reduce((sum, one) => sum + one.bytes, 0);
    this.#run("REPLACE INTO file VALUES (?, ?, ?, 0, 0)", [name, merges, bytes]);
    for (const { log, logId } of spans)
      this.#run("INSERT OR IGNORE INTO log VALUES (?, ?)", [log, logId]);
    const logs = new Map(spans.map(({ id, log }) => [id, log]));
    for (const { span, index, bytes: stateBytes } of states)
      this.#run("REPLACE INTO state VALUES (?, ?, ?, ?, ?)", [
        logs.get(span) ?? -1,
        index,
        name,
        span,
        stateBytes,
      ]);
  }

  /** Enters a run among those that it overlaps. */
  #lay(span: PlacedSpan, touched: Set<string>): void {
    const { log, firstIndex, lastIndex } = span;
    const within = `${select} WHERE log = ? AND last_idx BETWEEN ? AND ?`;
    const next = this.spanAt(log, lastIndex + 1);
    const overlapped = this.#rarelyAny(within, [log, firstIndex, lastIndex]).map(spanOf);
    if (next !== null && next.firstIndex <= lastIndex) overlapped.push(next);
    for (const old of overlapped) {
      this.#run("DELETE FROM segment WHERE log = ? AND last_idx = ?", [log, old.lastIndex]);
      touched.add(old.file);
    }
    for (const one of layered([...overlapped, span]))
      this.#run(`INSERT INTO segment (${spanColumns}) VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?, ?)`, [
        one.log,
        one.id,
        one.file,
        ...numbersOf(one),
        one.lastTerm,
        one.bytes,
      ]);
  }

  #delete(table: string, where: string, values: readonly SqlValue[], touched: Set<string>): void {
    const files = this.#rarelyAny(`SELECT DISTINCT file FROM ${table} WHERE ${where}`, values);
    if (files.length === 0) return;
    for (const [file] of files) touched.add(String(file));
    this.#run(`DELETE FROM ${table} WHERE ${where}`, values);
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
    this.#run(`UPDATE file SET ${sums} WHERE name = ?1`, [name]);
  }

  #span(where: string, values: readonly SqlValue[]): PlacedSpan | null {
    const row = this.#get(`${select} WHERE ${where}`, values);
    return row === undefined ? null : spanOf(row);
  }

  #get(sql: string, values: readonly SqlValue[]): SqlRow | undefined {
    return this.#db.prepare(sql).get(values);
  }

  /** For what is asked of every log and seldom found: Statement.all() says what it costs. */
  #rarelyAny(sql: string, values: readonly SqlValue[]): SqlRow[] {
    return this.#get(`${sql} LIMIT 1`, values) === undefined ? [] : this.#all(sql, values);
  }

  #all(sql: string, values: readonly SqlValue[]): SqlRow[] {
    return this.#db.prepare(sql).all(values);
  }

  #run(sql: string, values: readonly SqlValue[]): void {
    this.#db.prepare(sql).run(values);
  }
}

function spanOf(row: SqlRow): PlacedSpan {
  const [log, id, lastTerm, bytes] = [...row.slice(0, 2), ...row.slice(-2)].map(Number);
  return { log, id, file: String(row[2]), ...runOfColumns(row.slice(3)), lastTerm, bytes };
}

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
