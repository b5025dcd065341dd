// Changes as SQL statements, in their order: those that follow each other and look alike share one.

import { weightOf } from "../../batches.ts";
import type { Typed } from "../../converters/wire.ts";
import { DataError, type Schema } from "../../data.ts";
import { isRoundedByDouble } from "../../infer.ts";
import { meaningOf } from "../../meaning.ts";
import { cellOf } from "./cells.ts";
import { identityOf, type Change, type Member } from "./changes.ts";
import { columnOf, quoted, type Cell, type Dialect, type Table } from "./database.ts";

export interface Statement extends Pick<Change, "faultIfMissing"> {
  readonly sql: string;
  readonly cells: readonly Cell[];
}

/** Changes of one kind to the same columns of different rows. */
interface Run {
  readonly table: Table;
  readonly first: Change;
  /** The columns' names; the key's come first. */
  readonly names: readonly string[];
  readonly rows: Cell[][];
  readonly identities: Set<string>;
  bytes: number;
}

/** Below each database's limit of parameters, and MySQL's smallest usual packet. */
const cellsMax = 30_000;
const bytesMax = 1_048_576;

const tooLong = "cannot hold all digits of the record's number";
const texts: Schema = { type: "array", items: { type: "string" } };
const numberText = /^\s*[-+]?(\d+(\.\d*)?|\.\d+)(e[-+]?\d+)?\s*$/i;
/** One, or an array as cells.ts writes it. */
const plainNumbers = /^(-?\d+(\.\d+)?|\{(("-?\d+(\.\d+)?"|NULL)[,}])+)$/;

/** Throws DataError. */
export function statementsOf(
  changes: Iterable<readonly [Table, Change]>,
  { dialect, rowsMax }: { readonly dialect: Dialect; readonly rowsMax: number },
): Statement[] {
  const runs: Run[] = [];
  for (const [table, change] of changes) {
    const { kind, key } = change;
    const members = [...key, ...change.others].filter(
      ({ name }) => columnOf(table, name) !== undefined,
    );
    if (kind === "update" && members.length === key.length && !change.faultIfMissing) continue;
    const names = members.map(({ name }) => columnOf(table, name)!.name);
    if (new Set(names).size < names.length || (names.length === 0 && kind !== "truncate"))
      throw new DataError(
        `The record's fields must be different columns of ${table.name}, at least one`,
      );
    for (const member of members) {
      refuseMisread(table, member, change);
      refuseOrdinal(table, member);
    }
    if (kind === "delete" || kind === "update") refuseUnfitKey(dialect, table, key);
    const row = members.map((member) => checkedCell(dialect, table, member));
    const identity = kind === "upsert" ? identityOf(change) : "";
    let run = runs.at(-1);
    const isAlike =
      run?.table === table &&
      run.first.kind === kind &&
      run.first.key.length === key.length &&
      run.names.length === names.length &&
      run.names.every((name, at) => name === names[at]);
    const countMax =
      kind === "update" ? 1 : Math.min(rowsMax, dialect.rowsMax, cellsMax / names.length);
    if (
      run === undefined ||
      !isAlike ||
      run.rows.length + 1 > countMax ||
      run.bytes > bytesMax ||
      run.identities.has(identity)
    )
      runs.push((run = { table, first: change, names, rows: [], identities: new Set(), bytes: 0 }));
    run.rows.push(row);
    for (const cell of row) run.bytes += weightOf(cell);
    if (kind === "upsert") run.identities.add(identity);
  }
  return runs.map((run) => statementOf(run, dialect));
}

/** The database would take the 20112 days of 2025-01-24 for 2020-11-02, and base64 for the bytes themselves. */
function refuseMisread(
  table: Table,
  { name, schema, value }: Member,
  { isCaptured }: Change,
): void {
  const { schema: column, holdsTimes, bits } = columnOf(table, name)!;
  const kind = column && (meaningOf(column)?.kind ?? column.type);
  const isTime = isOfTimes(kind, holdsTimes);
  if (!isTime && kind !== "bytes" && !bits) return;
  // Protobuf keeps a schema, but not the names of its types.
  if (schema && meaningOf(asClock(schema.items ?? schema))) return;
  const isMisread = isTime
    ? [value].flat().some((one) => typeof one === "number" || typeof one === "bigint")
    : isCaptured &&
      (value instanceof Uint8Array
        ? bits && value.length > 1 && schema?.name === undefined
        : kind === "bytes" && typeof value === "string" && schema === undefined);
  if (isMisread)
    throw new DataError(
      `The column ${name} of ${table.name} would misread ${isTime ? "a number" : "bytes"} without a schema that names the type: set key.converter and value.converter to JsonConverter in the source and here, or convert the field by a transform`,
    );
}

/** MySQL takes digits that are no label for a label's place: true as the 'N' of ENUM('N','Y'), 2 as the '20' of ENUM('10','20'). */
function refuseOrdinal(table: Table, { name, value }: Member): void {
  const { numerals } = columnOf(table, name)!;
  const isBoolean = typeof value === "boolean";
  if (numerals === undefined || (numerals.length === 0 && !isBoolean)) return;
  if (typeof value === "object") return;
  const text = String(isBoolean ? Number(value) : (value as Cell));
  if (/^\d+$/.test(text) && !numerals.includes(text))
    throw new DataError(
      `The column ${name} of ${table.name} has no label ${text}, and would take it for a label's place: change its type, or the field by a transform`,
    );
}

/** MySQL stores bytes into a BIT, but compares them with it as the text of a number. MariaDB deletes the row 12 for "12abc". */
function refuseUnfitKey({ roundsFractions }: Dialect, table: Table, key: readonly Member[]): void {
  for (const { name, value } of key) {
    const { schema, bits } = columnOf(table, name)!;
    if (value instanceof Uint8Array && bits === "bytes")
      throw new DataError(
        `Cannot find a row of ${table.name} by the BIT column ${name}: make it VARBINARY`,
      );
    if (!roundsFractions || typeof value !== "string" || numberText.test(value)) continue;
    if (schema && /^(int|float|decimal)/.test(meaningOf(schema)?.kind ?? schema.type))
      throw new DataError(`The key ${name} of ${table.name} must be a number, got another text`);
  }
}

function checkedCell(dialect: Dialect, table: Table, { name, schema, value }: Member): Cell {
  const { schema: column, holdsTimes, isJson, isText, takesList, bits } = columnOf(table, name)!;
  if (isJson && schema?.items) return cellOf({ ...dialect, hasArrays: false }, schema, value);
  if (isJson && typeof value === "boolean") return String(value);
  if (takesList && schema === undefined && isFlatList(value)) return cellOf(dialect, texts, value);
  if (isRoundedByFloat(column, { schema, value }))
    throw new DataError(`The column ${name} of ${table.name} ${tooLong}: change its type`);
  // MySQL compares a FLOAT as a double, so 0.1 would not find its row.
  if (column?.type === "float32" && (typeof value === "number" || typeof value === "bigint")) {
    const float = Math.fround(Number(value));
    if (float !== 0 && Number.isFinite(float)) return float;
  }
  // To MariaDB, false equals every text that is no number. A number is sent as its text.
  if (typeof value === "boolean" && (bits || isText || column?.type === "bytes"))
    return bits === "bytes" ? value : Number(value);
  if (bits && schema?.name === "io.debezium.data.Bits" && value instanceof Uint8Array) {
    const bytes = Uint8Array.from(value).reverse();
    if (bits === "bytes") return bytes;
    return BigInt(`0x0${bytes.toHex()}`).toString(2).padStart(bits, "0");
  }
  // It would store the bytes of the number's text: 5 as 53.
  if (bits === "bytes" && ["number", "bigint", "string"].includes(typeof value))
    throw new DataError(
      `The BIT column ${name} of ${table.name} takes bytes or a boolean, got a number or a text: change its type`,
    );
  const held = column && meaningOf(column);
  const isTime = isOfTimes(held?.kind, holdsTimes);
  const cell = cellOf(dialect, isTime && schema ? asClock(schema) : schema, value);
  const { bytesTaken } = columnOf(table, name)!;
  if (cell instanceof Uint8Array && (bytesTaken ?? cell.length) !== cell.length)
    throw new DataError(
      `The column ${name} of ${table.name} would misread ${cell.length} bytes: make it BYTEA, or see to the converter`,
    );
  const loss = column && column.name === undefined && lossOf(dialect, column, cell);
  if (loss) throw new DataError(`The column ${name} of ${table.name} ${loss}: change its type`);
  // A smaller scale is somebody's choice; 30 is MySQL's most, which auto.create takes for all beyond.
  const isFinest = dialect.roundsFractions && held?.kind === "decimal" && held.scale === 30;
  if (isFinest && /\.\d{30}0*[1-9]/.test(String(cell)))
    throw new DataError(
      `The column ${name} of ${table.name} holds 30 digits behind the point, and the record has more: make it TEXT, or give it a smaller scale to round`,
    );
  return cell;
}

/** Of a column, by the kind of its schema. */
const isOfTimes = (kind: string | undefined, holdsTimes = false): boolean =>
  holdsTimes || kind === "date" || kind === "time" || kind === "timestamp";

const isFlatList = (value: unknown): boolean =>
  Array.isArray(value) && value.every((item) => item === null || typeof item !== "object");

/** What a column of integers would round without a word; null: nothing. */
function lossOf({ roundsFractions }: Dialect, { type }: Schema, cell: Cell): string | null {
  if (!type.startsWith("int") || Number.isInteger(cell)) return null;
  const text = String(cell);
  if (roundsFractions && (typeof cell === "number" || /^-?\d*\.0*[1-9]\d*$/.test(text)))
    return "holds whole numbers, and the record has a fraction";
  return /^-?\d{19,}$/.test(text) && BigInt.asIntN(64, BigInt(text)) !== BigInt(text)
    ? tooLong
    : null;
}

/** It is a whole number of which a column of floats or doubles would lose digits. */
function isRoundedByFloat(column: Schema | undefined, { schema, value }: Typed): boolean {
  if (!column?.type.startsWith("float") || schema?.type.startsWith("float")) return false;
  if (typeof value !== "bigint" && !Number.isSafeInteger(value)) return false;
  const double = Number(value);
  const held = column.type === "float32" ? Math.fround(double) : double;
  if (schema !== undefined)
    return !Number.isFinite(held) || BigInt(held) !== BigInt(value as number);
  // JSON has a large float as its first digits, and zeros.
  const isKept =
    held === double || [6, 7, 8, 9].some((digits) => +held.toPrecision(digits) === double);
  return !isKept || isRoundedByDouble(value);
}

/** So that a duration's microseconds are written as hours:minutes:seconds. */
function asClock(schema: Schema): Schema {
  if (schema.items !== undefined) return { ...schema, items: asClock(schema.items) };
  const isDuration = schema.name === "io.debezium.time.MicroDuration";
  return isDuration ? { ...schema, name: "io.debezium.time.MicroTime" } : schema;
}

function statementOf(run: Run, dialect: Dialect): Statement {
  const { table, names, rows } = run;
  const { kind, key, faultIfMissing } = run.first;
  const columns = names.map((name) => quoted(dialect, name));
  const [keys, others] = [columns.slice(0, key.length), columns.slice(key.length)];
  let count = 0;
  const casts = names.map((name) => columnOf(table, name)!.numberCast);
  const next = (cell: Cell, at: number) =>
    dialect.placeholder(++count) + (casts[at] && plainNumbers.test(String(cell)) ? casts[at] : "");
  const equal = (some: readonly string[], first = 0) =>
    some.map((name, at) => `${name} = ${next(rows[0][first + at], first + at)}`);
  if (kind === "truncate") return { sql: `DELETE FROM ${table.name}`, cells: [] };
  if (kind === "update") {
    // With nothing to set, it still tells whether the row is there.
    const set = equal(others, key.length).join(", ") || `${keys[0]} = ${keys[0]}`;
    const sql = `UPDATE ${table.name} SET ${set} WHERE ${equal(keys).join(" AND ")}`;
    const cells = [...rows[0].slice(key.length), ...rows[0].slice(0, key.length)];
    return { sql, cells, faultIfMissing };
  }
  const tuples = rows.map((row) => `(${row.map(next).join(", ")})`).join(", ");
  const cells = rows.flat();
  if (kind === "delete")
    return { sql: `DELETE FROM ${table.name} WHERE (${keys.join(", ")}) IN (${tuples})`, cells };
  const sql = `INSERT INTO ${table.name} (${columns.join(", ")}) VALUES ${tuples}`;
  return { sql: kind === "insert" ? sql : `${sql} ${dialect.onConflict(keys, others)}`, cells };
}
