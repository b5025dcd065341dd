// Reading what tables hold, in an order that lets another task go on where this one ended: tables by their names, rows
// by their keys. So one table's name and one key say which rows are in the log (see capture.ts).

import { Buffer } from "node:buffer";
import { plural } from "../../../plural.ts";
import type { Position, SourceBatch, SourceContext } from "../../plugin.ts";
import { Batch } from "./batch.ts";
import type { SnapshotMark } from "./envelope.ts";
import { nameFilter, type CaptureConfig } from "./settings.ts";
import type { Row, Table } from "./table-events.ts";

/** The last row that was read. Part of the offset while a snapshot is under way. */
export type Progress = {
  readonly snapshotTable: string;
  /** JSON. null: the table has no key, and is read from its start again. */
  readonly snapshotKey: string | null;
  /** It follows a gap, so the topics may hold rows that it has yet to read. */
  readonly snapshotAgain?: true;
};

export interface SnapshotTable<Item = unknown> {
  readonly id: string;
  /** Those behind a key that keyOf() has made; null: all. */
  rows(behind: string | null): AsyncIterable<readonly Item[]>;
  keyOf(row: Item): string | null;
  /** Adds its event. */
  add(batch: Batch, row: Item, mark: SnapshotMark): void;
}

export interface SnapshotPlan {
  readonly tables: readonly SnapshotTable[];
  /** Where the database's log stands in this view of the tables. */
  readonly position: Position;
  readonly progress: Progress;
}

export const noProgress: Progress = { snapshotTable: "", snapshotKey: null };

/** The last batch has `position` alone as its offset. */
export async function* readSnapshot(
  context: SourceContext<CaptureConfig>,
  plan: SnapshotPlan,
): AsyncGenerator<SourceBatch> {
  const { position, progress } = plan;
  const batch = new Batch(context.config);
  // A row is held back until the next is seen, since the last of a table and the last of all are marked.
  let held: { table: SnapshotTable; row: unknown; mark: SnapshotMark } | null = null;
  let count = 0;
  for (const table of tablesToRead(context.config, plan)) {
    const behind = table.id === progress.snapshotTable ? progress.snapshotKey : null;
    if (table.id === progress.snapshotTable && behind === null)
      context.log(
        "warn",
        `${table.id} has no primary key, so its snapshot begins anew: rows may come twice`,
      );
    let mark: SnapshotMark = behind === null ? "first_in_data_collection" : "true";
    if (held === null && progress.snapshotTable === "") mark = "first";
    for await (const rows of table.rows(behind)) {
      for (const row of rows) {
        if (held !== null) {
          const endsTable = held.table !== table;
          held.table.add(
            batch,
            held.row,
            endsTable && held.mark !== "first" ? "last_in_data_collection" : held.mark,
          );
          if (batch.isFull) {
            const reached = {
              snapshotTable: held.table.id,
              snapshotKey: held.table.keyOf(held.row),
            };
            context.report({ snapshot: { table: table.id, rows: count } });
            yield { records: batch.take(), offset: { ...position, ...progress, ...reached } };
          }
        }
        held = { table, row, mark };
        mark = "true";
        count += 1;
      }
    }
  }
  held?.table.add(batch, held.row, "last");
  context.report({ snapshot: null });
  context.log("info", `The snapshot has ended after ${plural(count, "row")}`);
  yield { records: batch.take(), offset: position };
}

function tablesToRead(config: CaptureConfig, { tables, progress }: SnapshotPlan): SnapshotTable[] {
  const isWanted = nameFilter(config["snapshot.include.collection.list"]);
  return tables
    .filter(({ id }) => isWanted(id) && id >= progress.snapshotTable)
    .sort((one, other) => (one.id < other.id ? -1 : 1));
}

/** Which rows of a table a snapshot may have sent, or will not read; undefined: all of them. */
export function coverage(
  config: CaptureConfig,
  progress: Progress,
  table: Table,
): ((row: Row) => boolean) | undefined {
  const isRead = nameFilter(config["snapshot.include.collection.list"])(table.id);
  if (!isRead || table.id < progress.snapshotTable) return undefined;
  if (table.id > progress.snapshotTable) return () => false;
  if (progress.snapshotKey === null) return undefined;
  const order = new KeyOrder(table);
  const last = JSON.parse(progress.snapshotKey) as string[];
  return (row) => !order.isBehind(row, last);
}

/** The order of a table's rows in a snapshot, which the database and this process must agree on: whole numbers by
 *  their value, all else by its bytes, and not by a collation that the database alone knows. */
export class KeyOrder {
  readonly columns: readonly {
    readonly name: string;
    readonly typeName: string;
    readonly index: number;
    readonly isWhole: boolean;
  }[];

  constructor({ columns, primaryKey }: Table) {
    this.columns = primaryKey.map((name) => {
      const index = columns.findIndex((column) => column.name === name);
      const { typeName } = columns[index];
      return {
        name,
        typeName,
        index,
        isWhole: /^(tiny|small|medium|big)?int[248]?$/.test(typeName),
      };
    });
  }

  /** A JSON list: whole numbers as their digits, all else as its bytes in hex. */
  keyOf(row: Row): string | null {
    return this.columns.length === 0 ? null : JSON.stringify(this.#parts(row));
  }

  /** False also for a row whose key the database does not tell: its change is better sent twice than never. */
  isBehind(row: Row, key: readonly string[]): boolean {
    if (
      this.columns.some(({ index }) => row[index] === undefined || typeof row[index] === "symbol")
    )
      return false;
    const parts = this.#parts(row);
    const at = parts.findIndex((part, index) => part !== key[index]);
    if (at < 0) return false;
    return this.columns[at].isWhole ? BigInt(parts[at]) > BigInt(key[at]) : parts[at] > key[at];
  }

  #parts(row: Row): string[] {
    return this.columns.map(({ index, isWhole }) => {
      const cell = row[index] as string | number | Uint8Array;
      if (cell instanceof Uint8Array) return Buffer.from(cell).toString("hex");
      return isWhole ? String(BigInt(cell)) : Buffer.from(String(cell)).toString("hex");
    });
  }
}
