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
  const order = new KeyOrder(asScanned(table));
  const usual = sourceBlock(circumstances, name, 0);
  return {
    id: table.id,
    rows: (behind) => connection.rows(selection(scan, order, behind)),
    keyOf: (row) => order.keyOf(row),
    add: (batch, row, snapshot) =>
      events.read(batch, row, snapshot === "true" ? usual : { ...usual, snapshot }),
  };
}

/** With the key by which a snapshot reads it, and by which the log's rows are compared with its offset. */
export function asScanned(table: Table): Table {
  const key = new KeyOrder(table).columns.map(({ index }) => table.columns[index]);
  // The server and JavaScript print floating point differently, so such a key has no order that both know.
  const isOrdered = !key.some(({ typeName }) => /^(float|double|inet[46])$/.test(typeName));
  // All current rows have the same hidden `row_end`, and for its sake MariaDB would sort the table.
  const declared = key.filter(({ name, isOptional }) => name !== "row_end" || !isOptional);
  return { ...table, primaryKey: isOrdered ? declared.map(({ name }) => name) : [] };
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
    ${behind === null || parts.length === 0 ? "" : `WHERE ${conditions.join(" OR ")}`}
    ${parts.length === 0 ? "" : `ORDER BY ${parts.map(({ column }) => column).join(", ")}`}`;
}

/** In the form that the binary log gives. */
function valueOf({ name, typeName, type }: Column): string {
  const column = quoteName(name);
  if (type === null) return "NULL";
  // By itself the server prints six digits of it.
  if (typeName === "float") return `${column} + 0e0`;
  // Without the zeros of ZEROFILL.
  if (typeName === "decimal") return `${column} + 0`;
  return typeName === "uuid" ? `UNHEX(REPLACE(${column}, '-', ''))` : column;
}
