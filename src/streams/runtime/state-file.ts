// A shard's state on the local disk: a prefix of its changelog, folded into one SQLite file.
//
// Promise: rows and the offset that they reach are written in one transaction, and only what the log has acknowledged: the
// file may lag the changelog, and never leads it. So there is nothing to roll back after a crash, and it may be deleted.

import { rmSync, statSync } from "node:fs";
import { hasCode } from "../../jobs/client-errors.ts";
import { fromArray, toArray } from "../../dataflow/key-bytes.ts";
import { restoreRow } from "../../dataflow/state.ts";
import { SqliteStore } from "../../dataflow/store/sqlite.ts";
import type { Rows } from "../../dataflow/store/store.ts";
import { Fault, isDamaged } from "../../errors.ts";
import { openSqlite, type Connection, type SqlValue } from "../../journal/sqlite.ts";
import { pause, type World } from "../../world.ts";
import { hasLost, tags, textOf, type ChangelogRecord, type EpochEnd } from "./changelog-format.ts";
import type { Changelog } from "./changelog.ts";
import type { ViewDefinition } from "./view-row.ts";

interface Reach {
  readonly topicId: string;
  /** A file from before a restore may hold what the backup lacks. */
  readonly restoredAt?: number | undefined;
  /** Of the first record that is not in it. */
  readonly offset: number;
  /** Of the last record that is; markers and jumps may follow it. Older files lack it. */
  readonly lastOffset?: number;
  /** Of the last page that was read. Older files lack it. */
  readonly highWatermark?: number;
  /** When it last reached the changelog's end, or was empty; ms since the Unix epoch. */
  readonly endSeenAt: number;
  /** trustMsOf() at that time: a longer retention brings no tombstone back. Older files lack it. */
  readonly trustMs?: number;
}

const writeBehind = { ms: 1_000, rows: 100_000 } as const;
/** The check of pages holds the thread for about 5 ms a MB, and a member that is silent for 6 s loses its shards. */
const checkedBytesMax = 128 * 1024 * 1024;
/** A larger file's rows are counted instead, in slices. Not in another thread: one that is ended within libSQL ends the process. */
const sliceRows = 5_000;
/** Once in a thread's life, or a standby would be slow to take over. */
const checkedPaths = new Set<string>();

const keepRowCount = `CREATE TABLE IF NOT EXISTS row_count AS SELECT count(*) AS n FROM checked_state;
  CREATE TRIGGER IF NOT EXISTS row_added AFTER INSERT ON checked_state BEGIN UPDATE row_count SET n = n + 1; END;
  CREATE TRIGGER IF NOT EXISTS row_deleted AFTER DELETE ON checked_state BEGIN UPDATE row_count SET n = n - 1; END`;
/** Only keys that ascend count: a wrong pointer shows one page twice, in the place of another. */
const countSlice = `SELECT total(key > before), CAST(max(key) AS BLOB) FROM (SELECT key, lag(key, 1, ?1) OVER () AS before
  FROM (SELECT key FROM checked_state WHERE key > ?1 ORDER BY key LIMIT ${sliceRows}))`;

export class StateFile {
  readonly #path: string;
  readonly #world: World;
  #db: Connection | null = null;
  #store!: SqliteStore;
  #writtenAt = 0;

  constructor(path: string, world: World) {
    this.#path = path;
    this.#world = world;
  }

  get store(): SqliteStore {
    return this.#store;
  }

  /** The end of the last epoch; null: there was none. */
  get end(): EpochEnd | null {
    return this.#json(tags.end) as EpochEnd | null;
  }

  get views(): readonly ViewDefinition[] {
    return (this.#json(tags.views) ?? []) as ViewDefinition[];
  }

  /** What is there of a huge epoch. */
  get parts(): ChangelogRecord[] {
    const all = this.#own.range("", "\xff").map(([key, value]) => ({ key: toArray(key), value }));
    return all.filter(({ key }) => key[0] === tags.part || key[0] === tags.huge);
  }

  /** Forgets what was not written. A file that cannot be read is begun anew. */
  open(): void {
    try {
      this.#openStore();
    } catch (error) {
      if (!isDamaged(error)) throw error;
      this.discard();
    }
  }

  /** Begins an empty one. */
  discard(): void {
    this.close();
    for (const ending of ["", "-wal", "-shm"]) rmSync(this.#path + ending, { force: true });
    this.#openStore();
  }

  /** Reads the changelog to its end; resolves with the number of records. */
  async catchUp(changelog: Changelog, signal: AbortSignal): Promise<number> {
    const isUnchecked = !checkedPaths.has(this.#path) && isLarge(this.#path);
    if (isUnchecked && !(await this.#hasAllRows(signal))) this.discard();
    checkedPaths.add(this.#path);
    const reach = this.#reach.get("");
    const isTrusted =
      reach?.topicId === changelog.topicId &&
      reach.restoredAt === changelog.restoredAt &&
      this.#world.now() - reach.endSeenAt < Math.min(changelog.trustMs, reach.trustMs ?? Infinity);
    if (reach !== undefined && !isTrusted) this.discard();
    try {
      return await this.#readOn(changelog, signal);
    } catch (error) {
      // The log is shorter than the file: records were lost.
      if (!hasCode(error, "offset_out_of_range") || !isTrusted) throw error;
      this.discard();
      return await this.#readOn(changelog, signal);
    }
  }

  /** The log has taken the store's changes and these records, up to the offset. */
  acknowledged(records: readonly ChangelogRecord[], offset: number): void {
    for (const { key, value } of records) this.#own.set(fromArray(key), value ?? undefined);
    const reached = { offset, lastOffset: offset - 1, endSeenAt: this.#world.now() };
    this.#reach.set("", { ...this.#reach.get("")!, ...reached });
  }

  /** Between epochs. */
  writeIfDue(): void {
    const isOld = this.#world.monotonic() - this.#writtenAt >= writeBehind.ms;
    if (isOld || this.#store.uncommitted >= writeBehind.rows) this.write();
  }

  /** Between epochs. */
  write(): void {
    if (this.#store.uncommitted > 0) this.#store.commit();
    this.#writtenAt = this.#world.monotonic();
  }

  close(): void {
    this.#db?.close();
    this.#db = null;
  }

  #openStore(): void {
    if (this.#db === null) {
      this.#db = connect(this.#path);
      checkPages(this.#db);
    }
    this.#store = new SqliteStore(this.#db);
    this.#db.exec(keepRowCount);
  }

  get #reach(): Rows<Reach> {
    return this.#store.rows("#reach");
  }

  /** Records of the changelog that are neither state nor rows of views. */
  get #own(): Rows<Uint8Array> {
    return this.#store.rows("#own");
  }

  #json(tag: number): unknown {
    const value = this.#own.get(String.fromCharCode(tag));
    return value === undefined ? null : JSON.parse(textOf(value));
  }

  async #hasAllRows(signal: AbortSignal): Promise<boolean> {
    const db = this.#db!;
    let left = Number(db.scalar("SELECT total(n) FROM row_count"));
    for (let after: SqlValue = new Uint8Array(); left >= 0;) {
      const [count, last]: readonly SqlValue[] = db.get(countSlice, [after])!;
      left -= Number(count);
      if (count !== sliceRows) break;
      after = last;
      await pause(this.#world, 0, signal);
      signal.throwIfAborted();
    }
    return left === 0;
  }

  async #readOn(changelog: Changelog, signal: AbortSignal): Promise<number> {
    const sighting = () => ({ endSeenAt: this.#world.now(), trustMs: changelog.trustMs });
    let reach: Reach = this.#reach.get("") ?? {
      topicId: changelog.topicId,
      restoredAt: changelog.restoredAt,
      offset: 0,
      ...sighting(),
    };
    let count = 0;
    const pages = changelog.read(reach.offset, signal);
    for await (const { records, nextOffset, highWatermark, isLast } of pages) {
      const last = reach.lastOffset ?? reach.offset - 1;
      const endBefore = Math.max(reach.offset, reach.highWatermark ?? 0);
      const next = async () => (await changelog.page(last, signal)).records[0]?.offset;
      if (await hasLost({ last, endBefore, end: highWatermark }, next)) {
        this.discard();
        return await this.#readOn(changelog, signal);
      }
      for (const { key, value } of records) {
        if (key[0] === tags.state) restoreRow(this.#store, { key: key.subarray(1), value });
        else if (key[0] !== tags.view) this.#own.set(fromArray(key), value ?? undefined);
      }
      const lastOffset = records.at(-1)?.offset ?? last;
      reach = {
        ...reach,
        offset: nextOffset,
        lastOffset,
        highWatermark,
        ...(isLast && sighting()),
      };
      this.#reach.set("", reach);
      count += records.length;
      this.writeIfDue();
    }
    return count;
  }
}

function connect(path: string): Connection {
  const db = openSqlite(path, "rw");
  db.exec("PRAGMA journal_mode=WAL; PRAGMA synchronous=NORMAL");
  return db;
}

/** Throws Fault storage_damaged. A wrong count or pointer of SQLite's leaves whole rows out, which their checksums cannot tell. */
function checkPages(db: Connection): void {
  if (isLarge(db.path)) return;
  if (db.scalar("SELECT quick_check = 'ok' FROM pragma_quick_check(1)") !== 1)
    throw new Fault("storage_damaged", `Cannot read ${db.path}: its pages do not fit together`);
}

const isLarge = (path: string): boolean => statSync(path).size > checkedBytesMax;
