// The new rows of one table or query, and the position behind them.
//
// A position's time is the database's own text, so that no microsecond is lost. It is committed only between two rows that
// differ in it: rows of the same time come together, or again.

import { inBatches } from "../../batches.ts";
import { dayMs } from "../../converters/value-text.ts";
import { int64, logical, scaleOf, structSchema, type Schema } from "../../data.ts";
import type { Position, SourceBatch } from "../../plugin.ts";
import { quoted, select, type Column, type Database } from "./database.ts";
import type { SqlSourceContext } from "./source.ts";

export interface Polled {
  /** The table's schema and name; null: the query. */
  readonly name: readonly string[] | null;
  /** What stands behind FROM. */
  readonly from: string;
}

type Row = readonly unknown[];

/** Rows of one time that wait for the last of them. */
const tiedMax = 10_000;

export class Poll {
  readonly #context: SqlSourceContext;
  readonly #database: Database;
  readonly #polled: Polled;
  readonly #partition: Position;
  /** Of `timestamp` and `incrementing`, those that the mode has, in this order. */
  readonly #parts: readonly string[];
  #position: Position | null;
  #shape: { readonly text: string; readonly schema: Schema | undefined } | null = null;

  constructor(context: SqlSourceContext, database: Database, polled: Polled) {
    this.#context = context;
    this.#database = database;
    this.#polled = polled;
    this.#partition =
      polled.name === null ? { query: "query" } : { protocol: "1", table: polled.name.join(".") };
    this.#parts = context.config.mode.split("+").filter((part) => part !== "bulk");
    this.#position = context.offset(this.#partition);
  }

  async *newRows(): AsyncGenerator<SourceBatch> {
    const { config } = this.#context;
    if (
      this.#position === null &&
      this.#parts[0] === "timestamp" &&
      config["timestamp.initial"] !== null
    ) {
      const initial = config["timestamp.initial"];
      this.#position = { timestamp: initial < 0 ? this.#context.world.now() : initial };
      yield { records: [], partition: this.#partition, offset: this.#position };
    }
    const sql = await this.#query();
    let held: Row[] = [];
    let columns: readonly Column[] = [];
    for await (const part of this.#database.scan(sql, [], config["batch.max.rows"])) {
      const rows = [...held, ...part.rows];
      const last = this.#markOf(rows.at(-1) ?? []);
      const end =
        this.#parts.length === 0
          ? rows.length
          : rows.findIndex((row) => this.#markOf(row) === last);
      columns = part.columns;
      held = rows.slice(end);
      yield* this.#batchesOf(rows.slice(0, Math.max(end, 0)), columns, "behind");
      if (held.length > tiedMax)
        yield* this.#batchesOf(held.splice(0, held.length - 1), columns, "as before");
    }
    yield* this.#batchesOf(held, columns, "behind");
  }

  /** The position's parts are the last columns. It has no parameters: MySQL's driver would also fill in a ? of the user's query. */
  async #query(): Promise<string> {
    const { dialect } = this.#database;
    const { config } = this.#context;
    const from = `${this.#polled.from} polled`;
    if (this.#parts.length === 0) return `SELECT * FROM ${from}`;
    const { columns } = await select(this.#database, `SELECT * FROM ${from} WHERE 1 = 0`);
    const named = (name: string) => `polled.${quoted(dialect, this.#columnIn(columns, name).name)}`;
    const { timestamp = null, incrementing = null } = this.#position ?? {};
    const id = this.#parts.includes("incrementing")
      ? named(config["incrementing.column.name"]!)
      : null;
    const idAfter = () =>
      incrementing === null ? `${id} IS NOT NULL` : `${id} > ${BigInt(incrementing)}`;
    if (this.#parts[0] !== "timestamp")
      return `SELECT polled.*, ${id} FROM ${from} WHERE ${idAfter()} ORDER BY ${id}`;
    const times = config["timestamp.column.name"].map(named);
    const given = times.length === 1 ? times[0] : `COALESCE(${times.join(", ")})`;
    const time = dialect.comparable?.(given) ?? given;
    const since =
      typeof timestamp === "number"
        ? new Date(timestamp).toISOString().slice(0, -1).replace("T", " ")
        : timestamp;
    // Only seconds that are over: a column of whole seconds gives later rows of the present one the same time.
    // So it is with days, unless a number tells their rows apart.
    const isDate = (name: string) => this.#columnIn(columns, name).schema?.name === logical.date;
    const openMs = id === null && config["timestamp.column.name"].every(isDate) ? dayMs : 0;
    const delaySeconds = Math.ceil((openMs + config["timestamp.delay.interval.ms"]) / 1_000);
    const conditions = [`${time} < ${dialect.ago(delaySeconds)}`];
    if (since !== null && id === null) conditions.push(`${time} > ${literalOf(since)}`);
    if (since !== null && id !== null)
      conditions.push(
        `${time} >= ${literalOf(since)}`,
        `(${time} > ${literalOf(since)} OR ${idAfter()})`,
      );
    const also = id === null ? "" : `, ${id}`;
    return `SELECT polled.*, ${dialect.asText(given)} AS polled_at${also} FROM ${from} WHERE ${conditions.join(" AND ")} ORDER BY ${time}${also}`;
  }

  #columnIn(columns: readonly Column[], name: string): Column {
    const found =
      columns.find((one) => one.name === name) ??
      columns.find((one) => one.name.toLowerCase() === name.toLowerCase());
    if (found !== undefined) return found;
    const where = this.#polled.name?.join(".") ?? "the query";
    throw new Error(
      `There is no column ${name} in ${where}. See to incrementing.column.name, timestamp.column.name and table.whitelist`,
    );
  }

  #markOf(row: Row): string {
    return row.slice(row.length - this.#parts.length).join();
  }

  *#batchesOf(
    rows: readonly Row[],
    all: readonly Column[],
    position: "behind" | "as before",
  ): Generator<SourceBatch> {
    if (rows.length === 0) return;
    const { config } = this.#context;
    const table = this.#polled.name?.[1];
    const columns = all
      .slice(0, all.length - this.#parts.length)
      .map((one) => fitted(one, config["numeric.mapping"]));
    const valueSchema = this.#schemaOf(columns);
    const records = rows.map((row) => ({
      topic: config["topic.prefix"] + (table ?? ""),
      valueSchema,
      value: Object.fromEntries(
        columns.map(({ name, convert }, at) => [
          name,
          row[at] === null ? null : convert(row[at] as never),
        ]),
      ),
    }));
    if (position === "as before" || this.#parts.length === 0) {
      yield* inBatches(records, {});
      return;
    }
    const marks = rows
      .at(-1)!
      .slice(columns.length)
      .map((mark) => (typeof mark === "bigint" ? String(mark) : (mark as string | number)));
    this.#position = Object.fromEntries(this.#parts.map((part, at) => [part, marks[at]]));
    yield* inBatches(records, { partition: this.#partition, offset: this.#position });
  }

  /** The same object while the columns stay as they are. */
  #schemaOf(columns: readonly Column[]): Schema | undefined {
    const text = JSON.stringify(columns.map(({ name, schema }) => [name, schema]));
    if (this.#shape?.text !== text) {
      const twice = columns.map(({ name }) => name).find((name, at, all) => all.indexOf(name) < at);
      if (twice !== undefined)
        throw new Error(
          `The query has two columns named ${twice}: leave one out, or rename it by AS`,
        );
      const isTyped = columns.every(({ schema }) => schema !== undefined);
      const fields = columns.map(({ name, schema }) => [name, schema!] as const);
      this.#shape = {
        text,
        schema: isTyped ? structSchema(this.#polled.name?.[1], fields) : undefined,
      };
    }
    return this.#shape.schema;
  }
}

function fitted(
  { name, schema }: Column,
  mapping: "none" | "best_fit",
): Column & { convert: (value: never) => unknown } {
  const precision = Number(schema?.parameters?.["connect.decimal.precision"]);
  if (mapping === "none" || schema?.name !== logical.decimal || !(precision <= 18))
    return { name, schema, convert: (value) => value };
  const isWhole = scaleOf(schema) <= 0;
  return {
    name,
    schema: { type: isWhole ? "int64" : "float64", optional: true },
    convert: isWhole ? int64 : Number,
  };
}

/** A position may have been set by hand. */
function literalOf(time: string | boolean): string {
  if (/^[\w :.+-]+$/.test(String(time))) return `'${time}'`;
  throw new Error(`The offset's timestamp must be ms, or a text such as "2026-01-31 12:00:00"`);
}
