// Parquet files, by hyparquet-writer: Connect's schemas as Parquet's, with its logical types, lists, maps and groups.
//
// Records without a schema get one for each file, from their members; what is nested in them is a column of JSON.

import { gzipSync, zstdCompressSync } from "node:zlib";
import type { SchemaElement } from "hyparquet-writer";
import { infiniteDays, infiniteUnits } from "../../change-event.ts";
import { anyJson } from "../../converters/json-writer.ts";
import { readableJson } from "../../converters/readable.ts";
import { DataError, isStruct, kindOf, memberOf, oncePerSchema, optional } from "../../data.ts";
import type { Schema, SchemaType, Struct } from "../../data.ts";
import { unscaledOf } from "../../decimal.ts";
import { isRoundedByDouble, nestedSchema, schemaOfRows } from "../../infer.ts";
import { digitsOfDecimal, meaningOf } from "../../meaning.ts";
import { driver } from "../../plugin.ts";
import type { FileFormat } from "./formats.ts";
import type { S3Settings } from "./settings.ts";

/** A field in Parquet's schema, depth first, and what makes the library's value of one that is not null. */
interface Column {
  readonly elements: readonly SchemaElement[];
  readonly cellOf: (value: never) => unknown;
}

type Leaf = Omit<SchemaElement, "name">;

const codecs = { snappy: "SNAPPY", gzip: "GZIP", zstd: "ZSTD", none: "UNCOMPRESSED" } as const;
const compressors = {
  GZIP: (bytes: Uint8Array) => gzipSync(bytes),
  ZSTD: (bytes: Uint8Array) => zstdCompressSync(bytes),
};
const units = { 3: "MILLIS", 6: "MICROS", 9: "NANOS" } as const;
/** The most that readers take. */
const precisionMax = 38;

const text: Leaf = { type: "BYTE_ARRAY", converted_type: "UTF8" };
const leaves: Partial<Record<SchemaType, Leaf>> = {
  boolean: { type: "BOOLEAN" },
  int8: { type: "INT32", converted_type: "INT_8" },
  int16: { type: "INT32", converted_type: "INT_16" },
  int32: { type: "INT32" },
  int64: { type: "INT64" },
  float32: { type: "FLOAT" },
  float64: { type: "DOUBLE" },
  string: text,
  bytes: { type: "BYTE_ARRAY" },
};

/** Without its name, which might be a decimal's. */
const tableOf = oncePerSchema(({ fields }) => columnOf("root", { type: "struct", fields }));

export async function parquetFormat(config: S3Settings): Promise<FileFormat<Struct>> {
  const { parquetWriteBuffer } = await driver("hyparquet-writer", () => import("hyparquet-writer"));
  const codec = config["parquet.codec"];
  return {
    extension: `${{ snappy: ".snappy", gzip: ".gz", zstd: ".zstd", none: "" }[codec]}.parquet`,
    type: "application/vnd.apache.parquet",
    hasSchema: true,
    itemOf(record) {
      const { valueSchema: schema, value } = record;
      if (!isStruct(value) || schema?.type === "map")
        throw new DataError(
          `A row of a Parquet file must be a struct or an object, got ${kindOf(value)}: use HoistField`,
        );
      // Checks it against its schema, and weighs it.
      const { length } = readableJson(record);
      return [
        schema === undefined ? value : (tableOf(schema).cellOf(value as never) as Struct),
        2 * length,
      ];
    },
    countOf,
    fileOf(items, given) {
      const schema = given ?? inferred(items);
      const { elements, cellOf } = tableOf(schema);
      const rows =
        given === undefined ? items.map((item) => cellOf(item as never) as Struct) : items;
      const columnData = schema.fields!.map(({ name }) => ({
        name,
        data: rows.map((row) => row[name]),
      }));
      const options = {
        columnData,
        schema: [...elements],
        codec: codecs[codec],
        compressors,
        rowGroupSize: 100_000,
      };
      return new Uint8Array(parquetWriteBuffer(options));
    },
  };
}

/** Each row has a cell for each name of any row: one of 5,000 members among a thousand others took 600 MB. */
function countOf(rows: readonly Struct[]): number {
  const names = new Set<string>();
  let members = 0;
  for (const [at, row] of rows.entries()) {
    const own = Object.keys(row);
    for (const name of own) names.add(name);
    members += own.length;
    if (names.size * (at + 1) > Math.max(1_000_000, 4 * members)) return at;
  }
  return rows.length;
}

function inferred(rows: readonly Struct[]): Schema {
  const fields = schemaOfRows(rows).fields!.map(({ name, schema }) => {
    const isRounded = schema.type === "float64" && rows.some((row) => isRoundedByDouble(row[name]));
    return { name, schema: isRounded ? optional(nestedSchema) : schema };
  });
  // A file needs a column, also when all its rows are {}.
  if (fields.length === 0) fields.push({ name: "empty", schema: optional({ type: "string" }) });
  return { type: "struct", fields };
}

function columnOf(name: string, schema: Schema): Column {
  const head = { name, repetition_type: schema.optional ? "OPTIONAL" : "REQUIRED" } as const;
  const leaf = leafOf(schema);
  if (leaf !== null) return { elements: [{ ...head, ...leaf[0] }], cellOf: leaf[1] };
  if (schema.items !== undefined) {
    const item = columnOf("element", schema.items);
    const list = { name: "list", repetition_type: "REPEATED", num_children: 1 } as const;
    return {
      elements: [{ ...head, converted_type: "LIST", num_children: 1 }, list, ...item.elements],
      cellOf: (items: unknown[]) => items.map((one) => cell(item, one)),
    };
  }
  if (schema.keys !== undefined) {
    const [keys, values] = [
      columnOf("key", { ...schema.keys, optional: false }),
      columnOf("value", schema.values!),
    ];
    const pairs = { name: "key_value", repetition_type: "REPEATED", num_children: 2 } as const;
    return {
      elements: [
        { ...head, converted_type: "MAP", num_children: 1 },
        pairs,
        ...keys.elements,
        ...values.elements,
      ],
      cellOf: (map: Map<unknown, unknown> | Struct) =>
        (map instanceof Map ? [...map] : Object.entries(map)).map(([key, value]) => {
          if (key === null)
            throw new DataError(`The map ${name} has null as a key, which Parquet does not allow`);
          return { key: cell(keys, key), value: cell(values, value) };
        }),
    };
  }
  const fields = schema.fields!.map(
    (field) => [field.name, columnOf(field.name, field.schema)] as const,
  );
  if (fields.length === 0)
    throw new DataError(`The struct ${name} has no fields, which Parquet does not allow`);
  return {
    elements: [
      { ...head, num_children: fields.length },
      ...fields.flatMap(([, column]) => column.elements),
    ],
    cellOf: (struct: Struct) =>
      Object.fromEntries(
        fields.map(([field, column]) => [field, cell(column, memberOf(struct, field))]),
      ),
  };
}

const cell = ({ cellOf }: Column, value: unknown): unknown =>
  (value ?? null) === null ? null : cellOf(value as never);

/** null: it is a group. */
function leafOf(schema: Schema): readonly [Leaf, Column["cellOf"]] | null {
  const meaning = meaningOf(schema);
  if (schema.name === nestedSchema.name && meaning) return [text, anyJson];
  if (meaning?.kind === "decimal") {
    const { scale } = meaning;
    const precision = Math.min(meaning.precision ?? precisionMax, precisionMax);
    if (scale === null || scale < 0 || scale > precision) return [text, digitsOfDecimal];
    const leaf = {
      type: "FIXED_LEN_BYTE_ARRAY",
      type_length: 16,
      converted_type: "DECIMAL",
      scale,
      precision,
    } as const;
    return [leaf, (digits: string) => bounded(unscaledOf(digits, scale), precision)];
  }
  const leaf = leaves[schema.type];
  if (leaf === undefined) return null;
  const cellOf =
    schema.type === "int64"
      ? (value: number | Date) => BigInt(value instanceof Date ? +value : value)
      : schema.type.startsWith("float")
        ? Number
        : (value: unknown) => value;
  // A JSON Schema's plain integer is an int64, also under a date's name; the whole file would fail on it.
  const isNarrow = meaning?.kind === "date" || (meaning?.kind === "time" && meaning.digits === 3);
  if (schema.type !== (isNarrow ? "int32" : "int64")) return [leaf, cellOf];
  if (meaning?.kind === "date") return [{ ...leaf, converted_type: "DATE" }, dateCell];
  if (meaning?.kind !== "time" && meaning?.kind !== "timestamp") return [leaf, cellOf];
  const type = meaning.kind === "time" ? "TIME" : "TIMESTAMP";
  // Debezium's are a clock's reading in no zone; Connect's own are instants.
  const isAdjustedToUTC = !schema.name!.startsWith("io.debezium");
  return [
    { ...leaf, logical_type: { type, isAdjustedToUTC, unit: units[meaning.digits] } },
    (value: never) =>
      (type === "TIME" ? timeCell : timestampCell)(cellOf(value) as bigint, meaning.digits),
  ];
}

/** Infinities become the ends of their type, as DuckDB writes them: Debezium's infinity would lie before all dates. */
function dateCell(days: number): number {
  if (days === infiniteDays[0]) return 1 - 2 ** 31;
  return days === infiniteDays[1] ? 2 ** 31 - 1 : days;
}

function timestampCell(count: bigint, digits: number): bigint {
  if (digits === 9 || (count > -infiniteUnits && count < infiniteUnits)) return count;
  return count > 0n ? 2n ** 63n - 1n : 1n - 2n ** 63n;
}

/** MySQL's times may be negative, or longer than a day. One such makes a reader refuse the whole column. */
function timeCell(count: number | bigint, digits: number): number | bigint {
  if (count >= 0 && count <= 86_400 * 10 ** digits) return count;
  throw new DataError("A time in Parquet must be within a day: cast it to an int64");
}

function bounded(unscaled: bigint, precision: number): bigint {
  if (String(unscaled).replace("-", "").length <= precision) return unscaled;
  throw new DataError(
    `A decimal has more than the ${precision} digits of its Parquet column: cast it to a string`,
  );
}
