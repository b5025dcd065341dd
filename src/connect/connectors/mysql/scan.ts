// One table of a MySQL or MariaDB snapshot: the query that reads it, and its rows as events.

import { KeyOrder, type SnapshotTable } from "../capture/snapshot.ts";
import { TableEvents, type Column, type Row, type Table } from "../capture/table-events.ts";
import { quoteName, quoteTable, type Connection } from "./connection.ts";
import type { MysqlContext, TableName } from "./settings.ts";
import { sourceBlock, sourceSchemas, type Circumstances } from "./source-block.ts";

export interface Scan {
  /** In the snapshot's transaction. */
  readonly connection: Connection;
  readonly circumstances: Circumstances;
  readonly name: TableName;
  readonly table: Table;
}

export function scanOf(context: MysqlContext, scan: Scan): SnapshotTable<Row> {
  const { connection, circumstances, name, table } = scan;
  const events = new TableEvents(context, table, sourceSchemas[circumstances.flavor]);
  // The server and JavaScript print floating point differently, so such a key has no order that both know.
  const isOrdered = !new KeyOrder(table).columns.some(({ typeName }) =>
    /^(float|double|inet[46])$/.test(typeName),
  );
  const order = new KeyOrder({ ...table, primaryKey: isOrdered ? declaredKey(table) : [] });
  const usual = sourceBlock(circumstances, name, 0);
  return {
    id: table.id,
    rows: (behind) => connection.rows(selection(scan, order, behind)),
    keyOf: (row) => order.keyOf(row),
    add: (batch, row, snapshot) =>
      events.read(batch, row, snapshot === "true" ? usual : { ...usual, snapshot }),
  };
}

/** Without MariaDB's hidden `row_end`, the only part of a key that is optional. All current rows have the same, and for its sake
 *  the server would sort the table. */
function declaredKey({ columns, primaryKey }: Table): readonly string[] {
  const isHidden = columns.some(({ name, isOptional }) => name === "row_end" && isOptional);
  return isHidden && primaryKey.at(-1) === "row_end" ? primaryKey.slice(0, -1) : primaryKey;
}

function selection({ name, table }: Scan, order: KeyOrder, behind: string | null): string {
  const last = JSON.parse(behind ?? "[]") as string[];
  if (!last.every((part) => /^-?[\da-f]*$/.test(part)))
    throw new Error(`Cannot read the offset's snapshotKey: ${behind}`);
  const parts = order.columns.map(({ index, typeName, isWhole }, at) => {
    const value = valueOf(table.columns[index]);
    const bytes = /binary$|blob$|^uuid$|^bit$/.test(typeName)
      ? value
      : `CAST(CONVERT(${value} USING utf8mb4) AS BINARY)`;
    return isWhole
      ? { column: value, bound: last[at] }
      : { column: bytes, bound: `X'${last[at]}'` };
  });
  // Spelled out, since no index is used for a comparison of rows.
  const conditions = parts.map(({ column, bound }, at) =>
    [
      ...parts.slice(0, at).map((part) => `${part.column} = ${part.bound}`),
      `${column} > ${bound}`,
    ].join(" AND "),
  );
  return `SELECT ${table.columns.map(valueOf).join(", ")} FROM ${quoteTable(name)}
    ${behind === null ? "" : `WHERE ${conditions.join(" OR ")}`}
    ${parts.length === 0 ? "" : `ORDER BY ${parts.map(({ column }) => column).join(", ")}`}`;
}

/** In the form that the binary log gives. */
function valueOf({ name, typeName, type }: Column): string {
  const column = quoteName(name);
  if (type === null) return "NULL";
  // By itself the server prints six digits of it.
  if (typeName === "float") return `${column} + 0e0`;
  return typeName === "uuid" ? `UNHEX(REPLACE(${column}, '-', ''))` : column;
}
