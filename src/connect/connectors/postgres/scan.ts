// One table of a PostgreSQL snapshot: the query that reads it, and its rows as events.

import { Buffer } from "node:buffer";
import { KeyOrder, type SnapshotTable } from "../capture/snapshot.ts";
import { TableEvents, type Row, type Table } from "../capture/table-events.ts";
import type { CatalogTable } from "./catalog.ts";
import { quoteName, quoteTable, quoteText, type Connection } from "./connection.ts";
import type { PostgresContext } from "./settings.ts";
import { postgresSource, sourceBlock, type Circumstances } from "./source-block.ts";

export interface Scan {
  /** In the snapshot's transaction. */
  readonly connection: Connection;
  readonly circumstances: Circumstances;
  readonly lsn: number;
  readonly entry: CatalogTable;
  readonly table: Table;
}

export function scanOf(context: PostgresContext, scan: Scan): SnapshotTable<Row> {
  const { connection, circumstances, lsn, entry, table } = scan;
  const events = new TableEvents(context, table, postgresSource);
  const order = new KeyOrder(table);
  const usual = sourceBlock(circumstances, entry, lsn);
  return {
    id: table.id,
    rows: (behind) => connection.rows(selection(scan, order, behind)),
    keyOf: (row) => order.keyOf(row),
    add: (batch, row, snapshot) =>
      events.read(batch, row, snapshot === "true" ? usual : { ...usual, snapshot }),
  };
}

function selection({ entry, table }: Scan, order: KeyOrder, behind: string | null): string {
  const last = JSON.parse(behind ?? "[]") as string[];
  const parts = order.columns.map(({ name, typeName, isWhole }, at) => {
    const [column, part] = [quoteName(name), last.at(at) ?? ""];
    if (isWhole) return { column, bound: quoteText(part) };
    // The order of UUIDs is that of their text, so that the index serves. format() prints what the driver is sent.
    if (typeName === "uuid")
      return { column, bound: quoteText(Buffer.from(part, "hex").toString()) };
    return {
      column: `convert_to(format('%s', ${column}), 'UTF8')`,
      bound: `decode(${quoteText(part)}, 'hex')`,
    };
  });
  const key = parts.map(({ column }) => column).join(", ");
  const conditions = [entry.published?.rowfilter ?? "true"];
  if (behind !== null)
    conditions.push(`(${key}) > (${parts.map(({ bound }) => bound).join(", ")})`);
  return `SELECT ${table.columns.map(({ name }) => quoteName(name)).join(", ")}
    FROM ${entry.isPartitioned ? "" : "ONLY"} ${quoteTable(entry)}
    WHERE ${conditions.map((condition) => `(${condition})`).join(" AND ")} ${key === "" ? "" : `ORDER BY ${key}`}`;
}
