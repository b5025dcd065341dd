// How values lie in the cells of a view's SQLite table. Where it can be had, cells sort as their values do, so that an
// index serves comparisons and ORDER BY.
//
//   DECIMAL   its unscaled integer; beyond 18 digits its text, which serves equality alone
//   DOUBLE    NaN, which SQLite would take for NULL, as the text "NaN"
//   ARRAY, MAP, STRUCT   the JSON of the value as types.ts holds it; bigints, bytes and doubles that JSON lacks in objects

import { fail } from "./errors.ts";
import { parseAnyNames } from "../bytes/numeric-names.ts";
import { withPoint } from "../bytes/decimal.ts";
import type { CellType, ViewColumn } from "../views/table.ts";
import { unscaledOf } from "./decimal.ts";
import {
  BIGINT,
  BOOLEAN,
  BYTES,
  DOUBLE,
  precisionMax,
  STRING,
  typesIn,
  type Column,
  type SqlType,
  type Value,
} from "./types.ts";
import { long } from "./values.ts";

export type Cell = number | bigint | string | Uint8Array | null;

export function viewColumnOf({ name, type }: Column, key: boolean): ViewColumn {
  return { name, type: cellTypeOf(type), key, declared: type };
}

export function cellTypeOf(type: SqlType): CellType {
  if (type.kind === "DECIMAL") return type.precision <= 18 ? "integer" : "text";
  if (type.kind === "ARRAY" || type.kind === "MAP" || type.kind === "STRUCT") return "json";
  const types: Partial<Record<string, CellType>> = {
    BOOLEAN: "boolean",
    DOUBLE: "real",
    STRING: "text",
    BYTES: "blob",
  };
  return types[type.kind] ?? "integer";
}

export function cellOf(type: SqlType): (value: Value) => Cell {
  const cellType = cellTypeOf(type);
  return (value) => {
    if (value === null) return null;
    if (cellType === "json") return JSON.stringify(value, tagged);
    if (typeof value === "boolean") return Number(value);
    if (type.kind === "DECIMAL" && cellType === "integer") return long(unscaledOf(value as string));
    // MessagePack would make three characters of half a surrogate pair in a short text.
    if (typeof value === "string") return value.toWellFormed();
    return Number.isNaN(value) ? "NaN" : (value as Cell);
  };
}

/** A column of an app's view has the type of its first value; nested JSON is a STRING. */
export function typeOfColumn({ name, type, key, declared }: ViewColumn): SqlType {
  if (declared !== undefined) return checked(declared as SqlType);
  if (type === "integer" || (key && /^window(?:Start|End)$/.test(name))) return BIGINT;
  if (type === "boolean") return BOOLEAN;
  if (type === "real") return DOUBLE;
  return type === "blob" ? BYTES : STRING;
}

/** Any writer of the changelog may have declared it, and each value is padded to its scale. Throws SqlError. */
function checked(declared: SqlType): SqlType {
  for (const type of typesIn(declared))
    if (type.kind === "DECIMAL" && !(type.scale >= 0 && type.scale <= precisionMax))
      fail("invalid_type", `The scale of a view's DECIMAL must be 0 to ${precisionMax}`);
  return declared;
}

/** Takes an integer as a bigint or as its digits too. In an app's view, a cell of another kind than its column is null. */
export function valueOfCell(column: ViewColumn): (cell: Cell) => Value {
  const type = typeOfColumn(column);
  const read = presentValue(type, column.declared !== undefined);
  return (cell) => (cell === null ? null : read(cell));
}

function presentValue(type: SqlType, isDeclared: boolean): (cell: NonNullable<Cell>) => Value {
  switch (cellTypeOf(type)) {
    case "boolean":
      return (cell) => (typeof cell === "string" ? null : Number(cell) !== 0);
    case "integer":
      if (type.kind === "DECIMAL") return (cell) => withPoint(BigInt(cell as number), type.scale);
      return (cell) => (typeof cell === "number" ? cell : long(BigInt(cell as string)));
    case "real":
      return (cell) => (typeof cell !== "string" || isDeclared ? Number(cell) : null);
    case "text":
      return (cell) => (typeof cell === "string" ? cell : null);
    case "blob":
      return (cell) => (typeof cell === "object" ? new Uint8Array(cell) : null);
    default:
      return (cell) =>
        parseAnyNames(
          cell as string,
          (cell as string).includes("{") ? untagged : undefined,
        ) as Value;
  }
}

function tagged(this: Record<string, unknown>, name: string, value: unknown): unknown {
  const given = this[name];
  if (typeof given === "bigint") return { long: String(given) };
  if (given instanceof Uint8Array) return { bytes: given.toBase64() };
  return typeof given === "number" && !Number.isFinite(given) ? { double: String(given) } : value;
}

function untagged(_name: string, json: unknown): unknown {
  if (typeof json !== "object" || json === null || Array.isArray(json)) return json;
  const { long, bytes, double } = json as Partial<Record<string, string>>;
  if (long !== undefined) return BigInt(long);
  return bytes === undefined ? Number(double) : Uint8Array.fromBase64(bytes);
}
