// Records as rows of PostgreSQL, MySQL, MariaDB or SQLite.
//
//   a batch --> changes --> tables made or widened --> BEGIN, positions, statements, COMMIT
//
// Promise: exactly once (positions.ts). A row that the database refuses is a DataError, and nothing of its batch is written.
// After any other error the task starts anew and asks the target where it is, which also settles a commit without an answer.

import { changeEventOf } from "../../change-event.ts";
import { DataError, type Origin, type SinkRecord } from "../../data.ts";
import { defineSink, type SinkWriter } from "../../plugin.ts";
import { changeOf, reduced, type Change } from "./changes.ts";
import { openDatabase } from "./connection.ts";
import { inTransaction, type Database, type Table } from "./database.ts";
import { Positions } from "./positions.ts";
import {
  confluentClass,
  sinkSettings,
  validateSink,
  type SqlSinkContext,
} from "./sink-settings.ts";
import { statementsOf, type Statement } from "./statements.ts";
import { Tables } from "./tables.ts";

export const sqlSink = defineSink({
  name: "sql-sink",
  aliases: [
    confluentClass,
    "io.debezium.connector.jdbc.JdbcSinkConnector",
    "io.aiven.connect.jdbc.JdbcSinkConnector",
  ],
  doc: "Writes records and change events to tables of PostgreSQL, MySQL, MariaDB or SQLite.",
  config: sinkSettings,
  validate: validateSink,
  async open(context) {
    const database = await openDatabase(context, "write");
    try {
      const positions =
        context.config["offsets.table"] === "" ? null : await Positions.open(database, context);
      return new SqlWriter(context, database, positions);
    } catch (thrown) {
      database.close();
      throw thrown;
    }
  },
});

class SqlWriter implements SinkWriter {
  readonly start: readonly Origin[] | undefined;
  readonly #context: SqlSinkContext;
  readonly #database: Database;
  readonly #positions: Positions | null;
  readonly #tables: Tables;

  constructor(context: SqlSinkContext, database: Database, positions: Positions | null) {
    this.#context = context;
    this.#database = database;
    this.#positions = positions;
    this.#tables = new Tables(database, context.config);
    this.start = positions?.start;
  }

  async write(records: readonly SinkRecord[]): Promise<void> {
    this.#warnOfBareEvents(records[0]);
    const statements = await this.#statementsOf(records);
    const moved = await inTransaction(this.#database, async () => {
      const advanced = await this.#positions?.advance(records);
      for (const statement of statements) await this.#run(statement);
      return advanced;
    });
    moved?.();
  }

  async flush({ reached = [] }: { readonly reached?: readonly Origin[] }): Promise<void> {
    await this.#positions?.passTo(reached);
  }

  async close(): Promise<void> {
    this.#database.close();
  }

  async #run({ sql, cells, faultIfMissing }: Statement): Promise<void> {
    if ((await this.#database.run(sql, cells)) > 0 || faultIfMissing === undefined) return;
    if (this.#positions !== null) throw new DataError(faultIfMissing);
    // Without positions the record may be a repeated one, whose row was rightly deleted since.
    this.#context.warn("large values", `Passed over a record. ${faultIfMissing}`);
  }

  async #statementsOf(records: readonly SinkRecord[]): Promise<Statement[]> {
    const { config } = this.#context;
    const all = records.flatMap((record) => changeOf(record, this.#context) ?? []);
    const changes = config["use.reduction.buffer"] ? reduced(all) : all;
    const tables = new Map<string, Table | null>();
    for (const [name, own] of Map.groupBy(changes, nameOf))
      tables.set(name, await this.#tables.readyFor(own));
    const placed = changes.flatMap((change) => {
      const table = tables.get(nameOf(change));
      return table ? [[table, change] as const] : [];
    });
    try {
      return statementsOf(placed, {
        dialect: this.#database.dialect,
        rowsMax: config["batch.size"],
      });
    } catch (thrown) {
      // Somebody may have changed a column's type, as an earlier refusal told them to.
      if (records.length > 1 || !(await this.#tables.hasChanged(nameOf(changes[0])))) throw thrown;
      return await this.#statementsOf(records);
    }
  }

  #warnOfBareEvents(record: SinkRecord | undefined): void {
    if (record === undefined || record.valueSchema !== undefined || changeEventOf(record) === null)
      return;
    this.#context.warn(
      "schemas",
      "The change events have no schema, so times arrive as numbers and decimals as base64. Set value.converter=JsonConverter (or AvroConverter) in the source and here",
    );
  }
}

const nameOf = ({ table }: Change): string => table.join(".");
