// The new rows of one table or query, and the position behind them.
//
// A position's time is the database's own text, so that no microsecond is lost. It is committed only between two rows that
// differ in it: rows of the same time come together, or again. Rows that no position can reach are told by a warning.

import { isDeepStrictEqual } from "node:util";
import { messageOf } from "../../../errors.ts";
import { batchEnd } from "../../batches.ts";
import { dayMs } from "../../converters/value-text.ts";
import { int64, logical, scaleOf, structSchema, type Schema } from "../../data.ts";
import type { Position, SourceBatch } from "../../plugin.ts";
import { checkBasis } from "../offset-basis.ts";
import { quoted, select, type Column, type Database, type Rows } from "./database.ts";
import type { SqlSourceContext } from "./source.ts";

export interface Polled {
  /** The table's schema and name; null: the query. */
  readonly name: readonly string[] | null;
  /** What stands behind FROM. */
  readonly from: string;
  /** Without a position, rows count after this time, in ms; null: all do. */
  readonly initialMs: number | null;
}

/** The connection that a task's polls share. */
export interface Link {
  readonly database: Database;
  /** After an error, which leaves the old one unfit. */
  reopen(): Promise<void>;
}

type Row = readonly unknown[];

/** Expressions for the parts of a position; null: the mode has none. */
interface Order {
  readonly id: string | null;
  readonly time: {
    readonly compared: string;
    readonly text: string;
    readonly isDate: boolean;
  } | null;
}

/** The search for unread rows may read the whole table. */
const pollsPerSearch = 20;
/** More than clocks differ, less than time zones do. */
const aheadSeconds = 1_800;
/** Rows of one time that wait for the last of them. */
const tiedMax = 10_000;

export class Poll {
  readonly #context: SqlSourceContext;
  readonly #link: Link;
  readonly #polled: Polled;
  /** For messages. */
  readonly #where: string;
  readonly #partition: Position;
  /** Of `timestamp` and `incrementing`, those that the mode has, in this order. */
  readonly #parts: readonly string[];
  /** Their columns. */
  readonly #by: string;
  #position: Position | null;
  /** Of the last rows that this task has read: their mark, and how many had it. */
  #tied = { mark: "", count: 0 };
  #polls = 0;
  #searches = true;
  #shape: { readonly text: string; readonly schema: Schema | undefined } | null = null;

  constructor(context: SqlSourceContext, link: Link, polled: Polled) {
    this.#context = context;
    this.#link = link;
    this.#polled = polled;
    this.#where = polled.name?.join(".") ?? "the query";
    this.#partition =
      polled.name === null ? { query: "query" } : { protocol: "1", table: polled.name.join(".") };
    this.#parts = context.config.mode.split("+").filter((part) => part !== "bulk");
    this.#position = context.offset(this.#partition);
    const columns = this.#parts.map((part) =>
      String(Reflect.get(context.config, `${part}.column.name`)).toLowerCase(),
    );
    this.#by = columns.join("+");
    // Without its first part all is read anew; without its second, the rows of its time.
    if (this.#position?.[this.#parts[0]] !== undefined)
      checkBasis(this.#position, [this.#by, columns[0]], this.#where);
  }

  async *newRows(): AsyncGenerator<SourceBatch> {
    const { initialMs } = this.#polled;
    if (this.#position === null && this.#parts[0] === "timestamp" && initialMs !== null) {
      this.#position = { timestamp: initialMs };
      yield { records: [], partition: this.#partition, offset: this.#position };
    }
    const order = await this.#order();
    const [position, { count }] = [this.#position, this.#tied];
    yield* this.#read(this.#query(order));
    if (this.#parts.length === 0 || !this.#searches || this.#polls++ % pollsPerSearch !== 0) return;
    try {
      await this.#warnOfUnreachable(order);
      if (position !== null && count > 0) await this.#warnOfMissed(order, position, count);
    } catch (thrown) {
      if (this.#context.signal.aborted) throw thrown;
      // It is only advice. A task that failed here would do so at each start, and never reach its other tables.
      await this.#link.reopen();
      this.#searches = false;
      this.#warn(
        "search",
        `polling goes on, but unread rows are no longer looked for: ${messageOf(thrown)}`,
      );
    }
  }

  async *#read(sql: string): AsyncGenerator<SourceBatch> {
    let held: Row[] = [];
    let columns: readonly Column[] = [];
    const rowsMax = this.#context.config["batch.max.rows"];
    for await (const part of this.#link.database.scan(sql, [], rowsMax)) {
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

  async #order(): Promise<Order> {
    if (this.#parts.length === 0) return { id: null, time: null };
    const { dialect } = this.#link.database;
    const { config } = this.#context;
    const { columns } = await this.#select("*", "1 = 0");
    const named = ({ name }: Column) => `polled.${quoted(dialect, name)}`;
    const counter = this.#parts.includes("incrementing")
      ? this.#columnIn(columns, config["incrementing.column.name"]!)
      : null;
    // Dates and times are read as numbers, which the database does not take them for.
    if ((counter?.schema?.name ?? logical.decimal) !== logical.decimal) throw this.#notWhole();
    this.#warn(
      "text",
      counter?.isText === true &&
        "the incrementing column is a text, which sorts 10 before 9: rows may be missed or repeated. Cast it to an integer in a view or in query",
    );
    const id = counter && named(counter);
    if (this.#parts[0] !== "timestamp") return { id, time: null };
    const times = config["timestamp.column.name"].map((name) => this.#columnIn(columns, name));
    const given = times.length === 1 ? named(times[0]) : `COALESCE(${times.map(named).join(", ")})`;
    const isDate = times.every(({ schema }) => schema?.name === logical.date);
    const compared = dialect.comparable?.(given) ?? given;
    return { id, time: { compared, text: dialect.asText(given), isDate } };
  }

  /** The position's parts are the last columns. It has no parameters: MySQL's driver would also fill in a ? of the user's query. */
  #query({ id, time: by }: Order): string {
    const { dialect } = this.#link.database;
    const { config } = this.#context;
    const from = `${this.#polled.from} polled`;
    if (this.#parts.length === 0) return `SELECT * FROM ${from}`;
    const { timestamp = null, incrementing = null } = this.#position ?? {};
    const idAfter = () =>
      incrementing === null ? `${id} IS NOT NULL` : `${id} > ${this.#whole(incrementing)}`;
    if (by === null) return `SELECT polled.*, ${id} FROM ${from} WHERE ${idAfter()} ORDER BY ${id}`;
    const time = by.compared;
    const since =
      typeof timestamp === "number"
        ? new Date(timestamp).toISOString().slice(0, -1).replace("T", " ")
        : timestamp;
    // Only seconds that are over: a column of whole seconds gives later rows of the present one the same time.
    // So it is with days, unless a number tells their rows apart.
    const openMs = id === null && by.isDate ? dayMs : 0;
    const delaySeconds = Math.ceil((openMs + config["timestamp.delay.interval.ms"]) / 1_000);
    const conditions = [`${time} < ${dialect.ago(delaySeconds)}`];
    if (since !== null && id === null) conditions.push(`${time} > ${literalOf(since)}`);
    if (since !== null && id !== null)
      conditions.push(
        `${time} >= ${literalOf(since)}`,
        `(${time} > ${literalOf(since)} OR ${idAfter()})`,
      );
    const also = id === null ? "" : `, ${id}`;
    return `SELECT polled.*, ${by.text} AS polled_at${also} FROM ${from} WHERE ${conditions.join(" AND ")} ORDER BY ${time}${also}`;
  }

  async #warnOfUnreachable({ id, time }: Order): Promise<void> {
    const has = async (condition: string) =>
      (await this.#select("1", `${condition} LIMIT 1`)).rows.length > 0;
    const what =
      time === null ? "incrementing column is null" : "timestamp column is null or no time";
    this.#warn(
      "nulls",
      (await has(`${time?.compared ?? id} IS NULL`)) &&
        `rows whose ${what} are not read. Give them a value, or leave them out in a view or in query`,
    );
    if (time === null || time.isDate) return;
    this.#warn(
      "future",
      (await has(`${time.compared} > ${this.#link.database.dialect.ago(-aheadSeconds)}`)) &&
        "rows have a time in the future, and are not read before it. A time without a zone is taken for UTC: convert it in a view or in query",
    );
  }

  /** `count`: the rows that were read at this position. The warning stays, as the gap does. */
  async #warnOfMissed({ id, time }: Order, position: Position, count: number): Promise<void> {
    if (position["incrementing"] === null) return;
    const same = [
      time && `${time.compared} = ${literalOf(String(position["timestamp"]))}`,
      id && `${id} = ${this.#whole(position["incrementing"])}`,
    ];
    const { rows } = await this.#select("COUNT(*)", same.filter(Boolean).join(" AND "));
    if (Number(rows[0][0]) <= count) return;
    const cure =
      id === null
        ? "The time is coarse, behind UTC or committed late: use timestamp+incrementing, or raise timestamp.delay.interval.ms"
        : "The incrementing column must be unique";
    this.#warn(
      "missed",
      `rows were missed: they came after others of their position had been read. ${cure}`,
    );
  }

  #select(what: string, condition: string): Promise<Rows> {
    return select(
      this.#link.database,
      `SELECT ${what} FROM ${this.#polled.from} polled WHERE ${condition}`,
    );
  }

  #warn(name: string, message: string | false): void {
    this.#context.warn(
      `${name} in ${this.#where}`,
      message ? `In ${this.#where}, ${message}` : null,
    );
  }

  #whole(id: Position[string]): bigint {
    if (Number.isInteger(id) || /^\s*[+-]?\d+\s*$/.test(String(id))) return BigInt(id!);
    throw this.#notWhole();
  }

  #notWhole(): Error {
    return new Error(
      `The incrementing column of ${this.#where}, and its offset, must be whole numbers. See to incrementing.column.name and mode`,
    );
  }

  #columnIn(columns: readonly Column[], name: string): Column {
    const found =
      columns.find((one) => one.name === name) ??
      columns.find((one) => one.name.toLowerCase() === name.toLowerCase());
    if (found !== undefined) return found;
    throw new Error(
      `There is no column ${name} in ${this.#where}. See to incrementing.column.name, timestamp.column.name and table.whitelist`,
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
    refuseTwins(columns, rows);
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
    const hasPosition = position === "behind" && this.#parts.length > 0;
    for (let start = 0, end; start < rows.length; start = end) {
      const most = batchEnd(records, start);
      const between = hasPosition ? this.#lastChange(rows, { start, end: most }) : start;
      end = between > start ? between : most;
      if (this.#parts.length > 0) this.#noteMarks(rows.slice(start, end));
      yield {
        records: records.slice(start, end),
        ...(between > start && this.#passTo(rows[end - 1])),
      };
    }
  }

  /** The last place up to `end` that is not between two rows of one mark; `start`: there is none behind that. */
  #lastChange(rows: readonly Row[], { start, end }: { start: number; end: number }): number {
    if (end === rows.length) return end;
    const mark = this.#markOf(rows[end]);
    return start + 1 + rows.slice(start, end).findLastIndex((row) => this.#markOf(row) !== mark);
  }

  #passTo(row: Row): Pick<SourceBatch, "partition" | "offset"> {
    const marks = row
      .slice(-this.#parts.length)
      .map((mark) => (typeof mark === "bigint" ? String(mark) : (mark as string | number)));
    this.#position = Object.fromEntries(this.#parts.map((part, at) => [part, marks[at]]));
    return { partition: this.#partition, offset: { ...this.#position, by: this.#by } };
  }

  #noteMarks(rows: readonly Row[]): void {
    const mark = this.#markOf(rows.at(-1)!);
    const count = rows.length - 1 - rows.findLastIndex((row) => this.#markOf(row) !== mark);
    this.#tied = { mark, count: count + (mark === this.#tied.mark ? this.#tied.count : 0) };
    if (!this.#parts.includes("incrementing")) return;
    // Before it is committed: no poll could go on from it.
    this.#whole((rows.at(-1)!.at(-1) ?? 0) as string | number);
    if (rows.some((row) => row.at(-1) === null))
      this.#warn(
        "null numbers",
        "the incrementing column has nulls: rows of their time may be missed or repeated",
      );
  }

  /** The same object while the columns stay as they are. */
  #schemaOf(columns: readonly Column[]): Schema | undefined {
    const text = JSON.stringify(columns.map(({ name, schema }) => [name, schema]));
    if (this.#shape?.text !== text) {
      const isTyped = columns.every(({ schema }) => schema !== undefined);
      const fields = [...new Map(columns.map(({ name, schema }) => [name, schema!]))];
      this.#shape = {
        text,
        schema: isTyped ? structSchema(this.#polled.name?.[1], fields) : undefined,
      };
    }
    return this.#shape.schema;
  }
}

/** Columns of one name are one field, which is right only while they agree, as the two sides of a join's key do. */
function refuseTwins(columns: readonly Column[], rows: readonly Row[]): void {
  const names = columns.map(({ name }) => name);
  for (const [at, name] of names.entries()) {
    const first = names.indexOf(name);
    if (first < at && rows.some((row) => !isDeepStrictEqual(row[first], row[at])))
      throw new Error(`The query has two columns named ${name}: leave one out, or rename it by AS`);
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
