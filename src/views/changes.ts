// What has changed in a view's table since some offsets. Each row knows the offset of its last change, so there is no
// queue: a slow reader gets each row as it is now, and any node can go on from another's offsets.

import { hexIfText, type Connection, type SqlValue } from "../journal/sqlite.ts";
import { rowBytesText, type ViewTable } from "./table.ts";

export interface Changed {
  readonly offset: number;
  readonly key: Uint8Array;
  /** null: deleted. */
  readonly json: string | null;
  /** In the order of the table's columns. */
  readonly cells: readonly SqlValue[];
}

export interface Span {
  readonly shard: number;
  readonly from: number;
  /** Deletions before it are of no interest. */
  readonly goneFrom: number;
  /** Where the copy ends. */
  readonly end: number;
}

const offsetAndKey = "CAST(_offset AS INTEGER), CAST(_key AS BLOB)";
const pieceRows = 500;
const pieceBytes = 512 * 1024;

/** The first changes of the span, oldest first, and where the next ones begin. */
export function changesIn(
  db: Connection,
  { table, columns }: ViewTable,
  span: Span,
): { changes: Changed[]; next: number } {
  const { shard, from, end } = span;
  const place = "WHERE _shard = ? AND _offset >= ? ORDER BY _offset LIMIT ?";
  const goneFrom = Math.max(from, span.goneFrom);
  const names = columns.map(({ column }) => column);
  const pieceOf = (source: string, first: number, size: string) => {
    const sizes = db.all(`SELECT CAST(_offset AS INTEGER), ${size} FROM ${source} ${place}`, [
      shard,
      first,
      pieceRows + 1,
    ]) as number[][];
    let [count, bytes] = [0, 0];
    while (count < Math.min(sizes.length, pieceRows) && bytes < pieceBytes)
      bytes += sizes[count++][1];
    return { count, next: sizes[count]?.[0] ?? end };
  };
  const set = pieceOf(table, from, `max(octet_length(_key), ${rowBytesText(names)})`);
  const deleted = pieceOf(`${table}_gone`, goneFrom, "octet_length(_key)");
  const next = Math.min(set.next, deleted.next);
  const cells = ["_row", ...names].map(hexIfText).join();
  const rows =
    set.count === 0
      ? []
      : db.allExact(`SELECT ${offsetAndKey}, ${cells} FROM ${table} ${place}`, [
          shard,
          from,
          set.count,
        ]);
  // A key may be back by another shard, whose changes the reader has had already.
  const stillGone = `SELECT ${offsetAndKey} FROM (SELECT * FROM ${table}_gone ${place}) AS gone
    WHERE NOT EXISTS (SELECT 1 FROM ${table} WHERE _key = gone._key)`;
  const gone = deleted.count === 0 ? [] : db.all(stillGone, [shard, goneFrom, deleted.count]);
  const changes = [...rows.map((row) => db.decode(row)), ...gone]
    .filter(([offset]) => Number(offset) < next)
    .sort(([a], [b]) => Number(a) - Number(b))
    .map(([offset, key, json = null, ...cells]) => ({
      offset: Number(offset),
      key: key as Uint8Array,
      json: json as string | null,
      cells,
    }));
  return { changes, next };
}

const since = (name: string): string =>
  `EXISTS (SELECT 1 FROM ${name} WHERE _shard = ?1 AND _offset >= ?2)`;

export function hasChanged(
  db: Connection,
  { table }: ViewTable,
  offsets: readonly number[],
): boolean {
  return offsets.some(
    (offset, shard) =>
      db.scalar(`SELECT ${since(table)} OR ${since(`${table}_gone`)}`, [shard, offset]) === 1,
  );
}
