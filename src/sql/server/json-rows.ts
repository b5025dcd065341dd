// Rows that come as JSON objects, as INSERT statements: so they are checked and written as any other.

import { isJsonObject, isRawNumber } from "../../registry/exact-json.ts";
import type { Source } from "../catalogue.ts";
import { fail } from "../errors.ts";
import type { Expression, InsertValues } from "../syntax.ts";
import { dateText, timeOfDay, timestampText } from "../time-text.ts";
import { BIGINT, isTemporal, type Column, type SqlType } from "../types.ts";

/** `row` is of parseExact(). Names match as they are, else in upper case. Throws SqlError. */
export function insertOf(source: Source, row: unknown): InsertValues {
  if (!isJsonObject(row)) fail("invalid_value", "A row must be a JSON object");
  const fields = fieldsOf(row, source);
  if (fields.length === 0) fail("invalid_value", "A row needs a column");
  const columns = fields.map(({ name }) => name);
  return {
    kind: "insertValues",
    target: source.name,
    columns,
    rows: [fields.map(({ value }) => value)],
  };
}

type Shape = Source | Extract<SqlType, { kind: "STRUCT" }>;

function fieldsOf(object: Record<string, unknown>, shape: Shape) {
  const columns = columnsByName(shape);
  return Object.entries(object).map(([given, json]) => {
    const bare = given.replace(/^[`"](.*)[`"]$/s, "$1");
    const { name, type } =
      columns.get(bare) ??
      columns.get(given.toUpperCase()) ??
      fail("unknown_column", `There is no column or field ${given.slice(0, 100)}`);
    return { name, value: expressionOf(json, type) };
  });
}

const indexes = new WeakMap<Shape, ReadonlyMap<string, Column>>();

/** Made once: one line may name thousands of fields among thousands, on the main thread. */
function columnsByName(shape: Shape): ReadonlyMap<string, Column> {
  if (!indexes.has(shape)) {
    const columns =
      shape.kind === "STRUCT"
        ? shape.fields
        : [{ name: "ROWTIME", type: BIGINT }, ...shape.values, ...shape.keys];
    indexes.set(shape, new Map(columns.map((one) => [one.name, one])));
  }
  return indexes.get(shape)!;
}

/** As deep as the type is, at most. */
function expressionOf(json: unknown, type: SqlType): Expression {
  if (json === null) return { kind: "null" };
  if (typeof json === "boolean") return { kind: "boolean", value: json };
  if (typeof json === "string") {
    // So ksqlDB's Java client sends a BigDecimal.
    if (type.kind === "DECIMAL" && /^-?\d+(\.\d+)?(e[+-]?\d+)?$/i.test(json))
      return { kind: "decimal", text: json };
    const args = [json, "base64"].map((value) => ({ kind: "string", value }) as const);
    return type.kind === "BYTES" ? { kind: "call", name: "TO_BYTES", args } : args[0];
  }
  if (typeof json === "number" || isRawNumber(json)) {
    const text = JSON.stringify(json);
    if (isTemporal(type)) return { kind: "string", value: isoText(Number(text), type) };
    if (type.kind === "DECIMAL") return { kind: "decimal", text };
    return {
      kind: /e/i.test(text) ? "double" : /\.|\d{20}/.test(text) ? "decimal" : "integer",
      text,
    };
  }
  if (Array.isArray(json) && type.kind === "ARRAY")
    return { kind: "array", items: json.map((item) => expressionOf(item, type.item)) };
  if (isJsonObject(json) && type.kind === "STRUCT")
    return { kind: "struct", fields: fieldsOf(json, type) };
  if (!isJsonObject(json) || type.kind !== "MAP")
    fail("type_mismatch", `A value of type ${type.kind} cannot be a JSON list or object`);
  const entries = Object.entries(json).map(([key, value]) => ({
    key: expressionOf(key, type.key),
    value: expressionOf(value, type.value),
  }));
  return { kind: "map", entries };
}

/** `count` is as in the JSON format: days for a DATE, else milliseconds. */
function isoText(count: number, { kind }: SqlType): string {
  if (!Number.isInteger(count) || (kind === "TIME" && count !== timeOfDay(count)))
    fail("invalid_value", `Cannot read ${count} as ${kind}`);
  return kind === "DATE" ? dateText(count) : timestampText(count).slice(kind === "TIME" ? 11 : 0);
}
