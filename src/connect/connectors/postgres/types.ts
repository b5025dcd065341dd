// PostgreSQL's types as those of Debezium's events, read from the text that the server prints (see connection.ts).

import { Buffer } from "node:buffer";
import { quotedEnd } from "../../../bytes/quoted.ts";
import { infiniteDays } from "../../change-event.ts";
import { DataError, float32Of, int64, optional, structSchema, type Schema } from "../../data.ts";
import { decimalText, decimalToBytes } from "../../decimal.ts";
import {
  bigintType,
  binaryType,
  dateType,
  decimalType,
  finite,
  isoTimestamp,
  microsOf,
  numberType,
  textType,
  timestampType,
  timeType,
  type ColumnType,
} from "../capture/column-type.ts";
import { int32, named, string } from "../capture/envelope.ts";
import type { PostgresConfig } from "./settings.ts";

/** A domain is its base type. */
export interface PostgresType {
  readonly name: string;
  /** Such as a length or a precision; -1: none. */
  readonly modifier: number;
  /** Of an enum. */
  readonly labels: readonly string[] | null;
  /** Of an array. */
  readonly element: PostgresType | null;
}

type Maker = (config: PostgresConfig, modifier: number) => ColumnType;

const texts = `text varchar bpchar char name citext inet cidr macaddr macaddr8 isbn
  int4range int8range numrange tsrange tstzrange daterange`.split(/\s+/);

const makers = new Map<string, Maker>(
  Object.entries<Maker>({
    ...Object.fromEntries(texts.map((name) => [name, () => textType()])),
    bool: () => booleanType,
    int2: () => numberType({ type: "int16" }),
    int4: () => numberType(int32),
    int8: () => bigintType,
    oid: () => bigintType,
    float4: () => ({ schema: { type: "float32" }, convert: float32Of, zero: 0 }),
    float8: () => numberType({ type: "float64" }),
    numeric: numericType,
    money: (config, modifier) => moneyType(config, modifier < 0 ? 2 : modifier),
    bytea: (config) => from(binaryType(config), (text) => Buffer.from(text.slice(2), "hex")),
    bit: bitsType,
    varbit: bitsType,
    json: () => textType(named("string", "data.Json")),
    jsonb: () => textType(named("string", "data.Json")),
    xml: () => textType(named("string", "data.Xml")),
    uuid: () => textType(named("string", "data.Uuid")),
    ltree: () => textType(named("string", "data.Ltree")),
    tsvector: () => textType(named("string", "data.Tsvector")),
    date: (config) => withInfinity(dateType(config), infiniteDays),
    time: (config, digits) => timeType(config, digits < 0 ? 6 : digits),
    timestamp: (config, digits) => plainTimestampType(config, digits < 0 ? 6 : digits),
    timestamptz: (_, digits) => zonedTimestampType(digits < 0 ? 6 : digits),
    timetz: () => ({
      schema: named("string", "time.ZonedTime"),
      convert: utcTime,
      zero: "00:00:00Z",
    }),
    interval: intervalType,
    hstore: hstoreType,
    point: () => pointType,
    vector: () => vectorType("DoubleVector", "float64"),
    halfvec: () => vectorType("FloatVector", "float32"),
  }),
);

/** null: there is none. */
export function columnType(config: PostgresConfig, type: PostgresType): ColumnType | null {
  if (type.labels !== null)
    return textType(named("string", "data.Enum", { allowed: type.labels.join(",") }));
  if (type.element !== null) {
    const element = columnType(config, type.element);
    return element === null ? null : arrayType(element);
  }
  const known = makers.get(type.name)?.(config, type.modifier);
  if (known !== undefined || !config["include.unknown.datatypes"]) return known ?? null;
  return from(binaryType(config), (text) => Buffer.from(text));
}

/** What stands for a value that was left out of the log; undefined where the schema can hold no such thing. */
export function placeholderOf(config: PostgresConfig, schema: Schema): unknown {
  const text = config["unavailable.value.placeholder"];
  if (schema.type === "string") return text;
  if (schema.type === "bytes" && schema.name === undefined) return Buffer.from(text);
  if (schema.type === "map") return { [text]: text };
  if (schema.items === undefined) return undefined;
  if (/^(int|float)/.test(schema.items.type)) return [...Buffer.from(text)];
  const item = placeholderOf(config, schema.items);
  return item === undefined ? undefined : [item];
}

/** `digits`: of the currency, behind the point. Debezium's scale is 2, also for yen. */
function moneyType(config: PostgresConfig, digits: number): ColumnType {
  const scale = Math.max(digits, 2);
  const coin = 10n ** BigInt(scale - digits);
  return from(decimalType(config, { scale }), (text) =>
    decimalText(BigInt(text.replaceAll(/[$,.]/g, "")) * coin, scale),
  );
}

const booleanType: ColumnType = {
  schema: { type: "boolean" },
  convert: (text) => text === "t" || text === "true" || text === "1",
  zero: false,
};

function from(type: ColumnType, read: (text: string) => string | Uint8Array): ColumnType {
  return { ...type, convert: (text: string) => type.convert(read(text)) };
}

/** With the numbers that Debezium writes for -infinity and infinity. */
function withInfinity(type: ColumnType, [least, most]: readonly [unknown, unknown]): ColumnType {
  const convert = (text: string): unknown => {
    if (!text.endsWith("infinity")) return type.convert(text);
    return text === "infinity" ? most : least;
  };
  return { ...type, convert };
}

const variableScale: Schema = {
  ...structSchema("io.debezium.data.VariableScaleDecimal", [
    ["scale", int32],
    ["value", { type: "bytes" }],
  ]),
  version: 1,
  doc: "Variable scaled decimal",
};

/** Of a numeric. Behind a header of 4, the precision is in the high half, the scale in 11 bits with a sign. */
export function digitsOf(modifier: number): { readonly precision: number; readonly scale: number } {
  return { precision: (modifier - 4) >> 16, scale: ((modifier - 4) << 21) >> 21 };
}

function numericType(config: PostgresConfig, modifier: number): ColumnType {
  if (modifier >= 0) return decimalType(config, digitsOf(modifier));
  if (config["decimal.handling.mode"] !== "precise") return decimalType(config, { scale: 0 });
  return { schema: variableScale, convert: variableScaleOf, zero: variableScaleOf("0") };
}

function variableScaleOf(text: string): unknown {
  const scale = /\.(\d*[1-9])/.exec(finite(text))?.[1].length ?? 0;
  return { scale, value: decimalToBytes(text, scale) };
}

function bitsType(_: PostgresConfig, length: number): ColumnType {
  if (length === 1) return booleanType;
  const schema = named("bytes", "data.Bits", { length: String(length < 0 ? 2 ** 31 - 1 : length) });
  return { schema, convert: bitsOf, zero: new Uint8Array() };
}

/** The low byte first, and no more bytes than the value needs. */
function bitsOf(text: string): Uint8Array {
  const bytes: number[] = [];
  const start = text.includes("1") ? text.indexOf("1") : text.length;
  for (let end = text.length; end > start; end -= 8)
    bytes.push(Number.parseInt(text.slice(Math.max(0, end - 8), end), 2));
  return new Uint8Array(bytes);
}

function plainTimestampType(config: PostgresConfig, precision: number): ColumnType {
  const type = timestampType(config, precision);
  if (type.schema.name?.endsWith("MicroTimestamp"))
    return withInfinity(type, [-(2n ** 63n), 2n ** 63n - 1n]);
  return withInfinity(type, [-9_223_372_036_832_400_000n, 9_223_372_036_825_200_000n]);
}

function zonedTimestampType(precision: number): ColumnType {
  const convert = (text: string): string => {
    if (text.endsWith("infinity")) return text;
    const iso = isoTimestamp(text.slice(0, text.lastIndexOf("+")), precision);
    if (!text.endsWith(" BC")) return iso[4] === "-" ? iso : `+${iso}`;
    const year = Number(iso.slice(0, 4)) - 1;
    return `${year === 0 ? "" : "-"}${String(year).padStart(4, "0")}${iso.slice(4)}`;
  };
  return {
    schema: named("string", "time.ZonedTimestamp"),
    convert,
    zero: convert("1970-01-01 00:00:00+00"),
  };
}

/** "10:11:12.5+02" is "08:11:12.5Z". */
function utcTime(text: string): string {
  const [, clock, fraction = "", zone] = /^([\d:]+)(\.\d+)?(.*)$/.exec(text)!;
  const utcMs = (microsOf(clock) - microsOf(`${zone}:00:00`)) / 1_000;
  return `${new Date(utcMs).toISOString().slice(11, 19)}${fraction}Z`;
}

/** Reads "1 year 2 mons -3 days +04:05:06.5". As a number, a month has 365.25 / 12 days. */
function intervalType(config: PostgresConfig): ColumnType {
  const isText = config["interval.handling.mode"] === "string";
  const convert = (text: string): unknown => {
    if (text.endsWith("infinity")) throw new DataError("an interval must be finite");
    const [years, months, days] = [/(-?\d+) year/, /(-?\d+) mon/, /(-?\d+) day/].map((unit) =>
      Number(unit.exec(text)?.[1] ?? 0),
    );
    const [, sign = "", ...clock] = /(-?)(\d+):(\d+):([\d.]+)/.exec(text) ?? [
      "",
      "",
      "0",
      "0",
      "0",
    ];
    const [hours, minutes, seconds] = clock.map((part) => Number(sign + part));
    if (isText) return `P${years}Y${months}M${days}DT${hours}H${minutes}M${seconds}S`;
    const allDays = (years * 12 + months) * (365.25 / 12) + days;
    const allMinutes = (allDays * 24 + hours) * 60 + minutes;
    const micros = BigInt(allMinutes) * 60_000_000n + BigInt(Math.round(seconds * 1e6));
    if (micros !== BigInt.asIntN(64, micros))
      throw new DataError("it is too long: set interval.handling.mode=string");
    return int64(micros);
  };
  const schema = isText ? named("string", "time.Interval") : named("int64", "time.MicroDuration");
  return { schema, convert, zero: convert("00:00:00") };
}

const unquote = (text: string): string => text.slice(1, -1).replaceAll(/\\(.)/gs, "$1");

/** Reads `"a"=>"1", "b"=>NULL`. */
function hstoreOf(text: string): unknown {
  const entries: [string, string | null][] = [];
  for (let at = text.indexOf('"'); at >= 0;) {
    const arrow = quotedEnd(text, at);
    const isNull = text[arrow + 2] !== '"';
    const end = isNull ? arrow : quotedEnd(text, arrow + 2);
    const value = isNull ? null : unquote(text.slice(arrow + 2, end));
    entries.push([unquote(text.slice(at, arrow)), value]);
    at = text.indexOf('"', end);
  }
  return Object.fromEntries(entries);
}

function hstoreType(config: PostgresConfig): ColumnType {
  if (config["hstore.handling.mode"] === "map")
    return {
      schema: { type: "map", keys: string, values: optional(string) },
      convert: hstoreOf,
      zero: {},
    };
  return {
    schema: named("string", "data.Json"),
    convert: (text: string) => JSON.stringify(hstoreOf(text)),
    zero: "{}",
  };
}

function arrayType(element: ColumnType): ColumnType {
  const convert = (text: string): unknown[] =>
    itemsOf(text).map((item) => (item === null ? null : element.convert(item)));
  return { schema: { type: "array", items: optional(element.schema) }, convert, zero: [] };
}

/** Of `{1,NULL,"a b"}`, or `[0:1]={1,2}`. */
function itemsOf(text: string): (string | null)[] {
  const items: (string | null)[] = [];
  for (let at = text.indexOf("{") + 1; at < text.length - 1;) {
    if (text[at] === "{") throw new DataError("an array must have one dimension");
    const isQuoted = text[at] === '"';
    let end = at + 1;
    if (isQuoted) end = quotedEnd(text, at);
    else while (end < text.length - 1 && text[end] !== ",") end += 1;
    const item = text.slice(at, end);
    if (isQuoted) items.push(unquote(item));
    else items.push(item === "NULL" ? null : item);
    at = end + 1;
  }
  return items;
}

function vectorType(name: string, type: Schema["type"]): ColumnType {
  const schema = { ...named("array", `data.${name}`), items: { type } };
  return { schema, convert: (text: string) => JSON.parse(text) as unknown, zero: [] };
}

/** Reads "(1,2)". `wkb` is the same point in OGC's well-known binary. */
function pointOf(text: string): unknown {
  const [x, y] = text.slice(1, -1).split(",").map(Number);
  const wkb = Buffer.alloc(21);
  wkb.set([1, 1]);
  wkb.writeDoubleLE(x, 5);
  wkb.writeDoubleLE(y, 13);
  return { x, y, wkb, srid: null };
}

const pointType: ColumnType = {
  schema: {
    ...structSchema("io.debezium.data.geometry.Point", [
      ["x", { type: "float64" }],
      ["y", { type: "float64" }],
      ["wkb", { type: "bytes", optional: true }],
      ["srid", optional(int32)],
    ]),
    version: 1,
    doc: "Geometry (POINT)",
  },
  convert: pointOf,
  zero: pointOf("(0,0)"),
};
