// A node's copy of the views of one app: their tables, and how far each partition of the changelog is in them.
//
// Promise: rows and offsets are written in one transaction, so after a crash it goes on where it was. Left to others:
// reading the changelog, and keeping readers from half an epoch (follower.ts).

import { parseAnyNames } from "../bytes/numeric-names.ts";
import { unpackFromStranger } from "../bytes/message-pack.ts";
import { Fault } from "../errors.ts";
import { hexIfText, type Connection } from "../journal/sqlite.ts";
import {
  tags,
  textOf,
  type ChangelogRecord,
  type EpochEnd,
} from "../streams/runtime/changelog-format.ts";
import type { Cell, StoredRow, ViewDefinition } from "../streams/runtime/view-row.ts";
import { columnsMax, indexesMax, ViewRows, type RowsState } from "./rows.ts";
import type { AsOf } from "./table.ts";

export interface LoggedRecord extends ChangelogRecord {
  readonly offset: number;
}

interface ShardState {
  /** Of the first record that is not applied. */
  offset: number;
  /** No row has come since the last end of an epoch. */
  isWhole: boolean;
  end: { time: number; inputs: Record<string, { readonly offsets: readonly number[] }> } | null;
}

interface CopyState {
  shards: ShardState[];
  /** The definitions in force, and where they stand in partition 0. */
  defined: { readonly text: string; readonly offset: number };
  /** When it last reached the changelog's end, or was empty; ms since the Unix epoch. */
  endSeenAt: number;
  /** trustMsOf() at that time: a longer retention brings no tombstone back. Older files lack it. */
  trustMs?: number | undefined;
  views: readonly RowsState[];
}

type Sighting = Pick<CopyState, "trustMs"> & { readonly now: number };

const noViews = { text: "[]", offset: -1 };
/** Deleted keys are remembered for so many offsets. */
export const goneOffsets = 200_000;
/** Of one app, whose tables are made in one turn. Only SQL declares columns, and for one view. */
const appMax = { views: 100, indexes: 200, declaredColumns: 2 * columnsMax };
/** Far above what an app writes. A record may have 16 MiB, and each byte of it can be an object. */
const rowValuesMax = 50_000;
const jsonMax = { chars: 4 * 1_048_576, brackets: 100_000 };
/** Each transaction writes the ends of all shards. Enough for 256 shards over 10,000 partitions. */
const endsCharsMax = 8 * 1_048_576;

export class Copy {
  /** Of its changelog. The names of its tables have it, and so have cursors. */
  readonly incarnation: string;
  /** How often it has begun anew. Each time it forgets deletions, though its tables get the same names. */
  builds = 0;
  readonly #db: Connection;
  #state!: CopyState;
  #views = new Map<string, ViewRows>();

  constructor(db: Connection, incarnation: string) {
    this.#db = db;
    this.incarnation = incarnation;
    this.#load();
  }

  /** Throws Fault storage_damaged if the schema or the state of a copy cannot be read. */
  static prepare(db: Connection): void {
    db.exec(
      `CREATE TABLE IF NOT EXISTS copies (topic_id TEXT PRIMARY KEY, state TEXT) WITHOUT ROWID`,
    );
    for (const row of db.all(`SELECT ${hexIfText("sql")} FROM sqlite_schema`)) db.decode(row);
    for (const incarnation of Copy.listed(db)) void new Copy(db, incarnation);
  }

  /** The incarnations of the changelogs that have a copy in the file. */
  static listed(db: Connection): string[] {
    return db
      .all(`SELECT ${hexIfText("topic_id")} FROM copies`)
      .map((row) => String(db.decode(row)[0]));
  }

  /** By name in lower case. */
  get views(): ReadonlyMap<string, ViewRows> {
    return this.#views;
  }

  get offsets(): readonly number[] {
    return this.#state.shards.map(({ offset }) => offset);
  }

  get isWhole(): boolean {
    return this.#state.shards.every(({ isWhole }) => isWhole);
  }

  get endSeenAt(): number {
    return this.#state.endSeenAt;
  }

  get trustMs(): number {
    return this.#state.trustMs ?? Infinity;
  }

  /** Written with the next rows. */
  sawEnd({ now, trustMs }: Sighting): void {
    [this.#state.endSeenAt, this.#state.trustMs] = [now, trustMs];
  }

  get asOf(): AsOf {
    const ends = this.#state.shards.flatMap(({ end }) => end ?? []);
    const inputs = ends.flatMap((end) => Object.entries(end.inputs));
    const offsets = [...Map.groupBy(inputs, ([topic]) => topic)].map(
      ([topic, own]) => [topic, slowestOf(own.map(([, position]) => position.offsets))] as const,
    );
    const time = ends.length === 0 ? null : Math.max(...ends.map((end) => end.time));
    return { time, offsets: Object.fromEntries(offsets) };
  }

  /** Empty, and at the start of each of so many partitions. */
  begin({ shards, ...sighting }: Sighting & { readonly shards: number }): void {
    this.builds += 1;
    this.#write(() => {
      this.#define(noViews);
      this.#state.shards = Array.from({ length: shards }, atStart);
      this.sawEnd(sighting);
    });
  }

  /** False: other definitions came after rows, which were laid out by the old ones. It is at the start again.
   *  Throws TooNarrow, and has then changed nothing: widen() first. */
  apply(shard: number, records: readonly LoggedRecord[], nextOffset: number): boolean {
    return this.#write(() => {
      const state = this.#state.shards[shard];
      for (const record of records) {
        if (record.key[0] === tags.view) this.#applyRow(shard, record);
        else if (record.key[0] === tags.end)
          [state.isWhole, state.end] = [true, endOf(record, this.#state.shards.length)];
        else if (record.key[0] === tags.views && shard === 0 && this.#redefines(record)) {
          this.#state.shards = this.#state.shards.map(atStart);
          return false;
        }
      }
      if (Math.floor(nextOffset / 10_000) > Math.floor(state.offset / 10_000))
        for (const rows of this.#views.values()) rows.forgetGone(shard, nextOffset - goneOffsets);
      state.offset = nextOffset;
      return true;
    });
  }

  /** Adds the columns that these rows need, one a step. The copy is not whole until they are applied. */
  *widen(shard: number, records: readonly LoggedRecord[]): Generator<void> {
    for (const record of records.filter(({ key }) => key[0] === tags.view)) {
      const { view, row } = readViewRecord(record);
      const rows = this.#views.get(view);
      for (const column of (row && rows?.lacking(row)) ?? []) {
        this.#write(() => {
          this.#state.shards[shard].isWhole = false;
          rows!.add(column);
        });
        yield;
      }
    }
  }

  drop(): void {
    this.#write(() => this.#define(noViews));
    this.#db.run("DELETE FROM copies WHERE topic_id = ?", [this.incarnation]);
  }

  #applyRow(shard: number, record: LoggedRecord): void {
    const { view, key, row } = readViewRecord(record);
    this.#state.shards[shard].isWhole = false;
    this.#views.get(view)?.apply({ key, row, shard, offset: record.offset });
  }

  #redefines({ value, offset }: LoggedRecord): boolean {
    const { defined } = this.#state;
    if (value === null || offset <= defined.offset || textOf(value) === defined.text) return false;
    this.#define({ text: textOf(value), offset });
    return true;
  }

  #define(defined: CopyState["defined"]): void {
    const definitions = definitionsIn(defined.text);
    for (const rows of this.#views.values()) rows.drop();
    this.#state.defined = defined;
    const prefix = `v${this.incarnation.replaceAll("-", "")}_${defined.offset}`;
    this.#views = byName(
      definitions.map((one, at) => ViewRows.create(this.#db, `${prefix}_${at}`, one)),
    );
  }

  #write<T>(change: () => T): T {
    this.#db.exec("BEGIN");
    try {
      const result = change();
      this.#state.views = [...this.#views.values()].map(({ state }) => state);
      this.#db.run("INSERT OR REPLACE INTO copies VALUES (?, ?)", [
        this.incarnation,
        JSON.stringify(this.#state),
      ]);
      this.#db.exec("COMMIT");
      return result;
    } catch (error) {
      this.#db.rollBack();
      this.#load();
      throw error;
    }
  }

  #load(): void {
    const sql = `SELECT ${hexIfText("state")} FROM copies WHERE topic_id = ?`;
    const [text] = this.#db.decode(this.#db.get(sql, [this.incarnation]) ?? [null]);
    const empty = { shards: [], defined: noViews, endSeenAt: 0, views: [] };
    try {
      this.#state = text === null ? empty : (parseAnyNames(String(text)) as CopyState);
      this.#views = byName(this.#state.views.map((state) => new ViewRows(this.#db, state)));
    } catch (cause) {
      const detail = `Cannot read ${this.#db.path}: the state of a copy is damaged`;
      throw new Fault("storage_damaged", detail, { cause });
    }
  }
}

/** `view` is in lower case. Any writer of the changelog may have forged the record: throws if it is no row. */
export function readViewRecord({ key, value }: ChangelogRecord): {
  view: string;
  key: Uint8Array;
  row: StoredRow | null;
} {
  const end = key.indexOf(0);
  const place = {
    view: String.fromCharCode(...key.subarray(1, Math.min(end, 256))),
    key: key.subarray(end + 1),
  };
  if (value === null) return { ...place, row: null };
  const read = unpackFromStranger(value, rowValuesMax);
  if (!read.ok) throw new TypeError("Cannot read a row of a view: it must be plain MessagePack");
  const [json, cells] = read.value as [string, Cell[] | null];
  if (typeof json !== "string")
    throw new TypeError("Cannot read a row of a view: it must begin with its JSON");
  return { ...place, row: cells === null ? { json } : { json, cells } };
}

const byName = (views: readonly ViewRows[]) =>
  new Map(views.map((rows) => [rows.state.definition.name.toLowerCase(), rows]));

const atStart = (): ShardState => ({ offset: 0, isWhole: true, end: null });

/** By partition, of the shards that read it; the others have -1. All read a global table, and any may have written a row last. */
function slowestOf(byShard: readonly (readonly number[])[]): number[] {
  const lowest: number[] = [];
  for (const offsets of byShard)
    for (const [at, offset] of offsets.entries())
      lowest[at] = Math.min(lowest[at] ?? Infinity, offset < 0 ? Infinity : offset);
  return lowest.map((offset) => (offset < Infinity ? offset : 0));
}

function endOf({ value }: ChangelogRecord, shards: number): ShardState["end"] {
  if (value === null) return null;
  const { time, inputs } = parseBounded(textOf(value)) as EpochEnd;
  const positions = Object.entries(inputs).map(
    ([topic, { offsets }]) => [topic, { offsets: offsets.map(Number) }] as const,
  );
  const end = { time, inputs: Object.fromEntries(positions) };
  if (JSON.stringify(end).length * shards > endsCharsMax)
    throw new RangeError("Cannot read the end of an epoch: its positions are too large");
  return end;
}

/** Without the views and indexes beyond `appMax`. Throws for what no app writes. */
function definitionsIn(json: string): ViewDefinition[] {
  const room = { ...appMax };
  return (parseBounded(json) as ViewDefinition[]).slice(0, appMax.views).map((one) => {
    room.declaredColumns -= Math.min(one.columns?.length ?? 0, columnsMax);
    if (room.declaredColumns < 0)
      throw new RangeError(
        `Cannot define views: they may declare ${appMax.declaredColumns} columns`,
      );
    const indexes = one.indexes.slice(0, Math.min(indexesMax, room.indexes));
    room.indexes -= indexes.length;
    return { ...one, indexes: indexes.map((names) => names.slice(0, indexesMax)) };
  });
}

function parseBounded(json: string): unknown {
  const { chars, brackets } = jsonMax;
  if (json.length > chars || json.split(/[[{]/, brackets + 1).length > brackets)
    throw new RangeError("Cannot read a record of a changelog: its JSON is too large");
  return parseAnyNames(json);
}
