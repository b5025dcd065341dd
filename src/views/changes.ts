// What has changed in a view's table since some offsets. Each row knows the offset of its last change, so there is no
// queue: a slow reader gets each row as it is now, and any node can go on from another's offsets.

import { hexIfText, type Connection, type SqlValue } from "../journal/sqlite.ts";
import type { ViewTable } from "./table.ts";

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
  const sizes = db.all(
    `SELECT CAST(_offset AS INTEGER), octet_length(_row) FROM ${table} ${place}`,
    [shard, from, pieceRows + 1],
  ) as number[][];
  const gone = db.all(`SELECT ${offsetAndKey} FROM ${table}_gone ${place}`, [
    shard,
    Math.max(from, span.goneFrom),
    pieceRows + 1,
  ]);
  let [count, bytes] = [0, 0];
  while (count < Math.min(sizes.length, pieceRows) && bytes < pieceBytes)
    bytes += sizes[count++][1];
  const next = Math.min(sizes[count]?.[0] ?? end, Number(gone[pieceRows]?.[0] ?? end));
  const cells = ["_row", ...columns.map(({ column }) => column)].map(hexIfText).join();
  const rows =
    count === 0
      ? []
      : db.allExact(`SELECT ${offsetAndKey}, ${cells} FROM ${table} ${place}`, [
          shard,
          from,
          count,
        ]);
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
