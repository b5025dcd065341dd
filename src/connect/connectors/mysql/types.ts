// The types of MySQL and MariaDB as those of Debezium's events.

import { uuidText } from "../../../bytes/uuid-text.ts";
import { shortestFloat } from "../../converters/value-text.ts";
import { decimalSchema, int64 } from "../../data.ts";
import {
  bigintType,
  binaryType,
  dateType,
  decimalType,
  isoTimestamp,
  numberType,
  textType,
  timestampType,
  timeType,
  type Cell,
  type ColumnType,
} from "../capture/column-type.ts";
import { int32, named } from "../capture/envelope.ts";
import type { MysqlConfig } from "./settings.ts";

/** Of a text such as "decimal(10,2) unsigned" or "enum('a','b')". */
export interface MysqlType {
  readonly name: string;
  /** What stands in brackets, without quotes. */
  readonly sizes: readonly string[];
  readonly isUnsigned: boolean;
}

export function parseType(text: string): MysqlType {
  const [, name, inner = "", rest] = /^(\w+)(?:\((.*)\))?(.*)$/s.exec(text)!;
  const sizes = Array.from(
    inner.matchAll(/'((?:[^']|'')*)'|\d+/g),
    ([number, quoted]) => quoted?.replaceAll("''", "'") ?? number,
  );
  return { name, sizes, isUnsigned: rest.includes("unsigned") };
}

const int16 = numberType({ type: "int16" });

/** null: there is none. */
export function columnType(
  config: MysqlConfig,
  { name, sizes, isUnsigned }: MysqlType,
): ColumnType | null {
  const [first = 0, second = 0] = sizes.map(Number);
  if (/char$|text$/.test(name)) return textType();
  if (/binary$|blob$/.test(name)) return binaryType(config);
  switch (name) {
    case "tinyint":
      return isUnsigned ? int16 : numberType({ type: "int8" });
    case "smallint":
      return isUnsigned ? numberType(int32) : int16;
    case "mediumint":
      return numberType(int32);
    case "int":
      return isUnsigned ? bigintType : numberType(int32);
    case "bigint":
      return isUnsigned ? unsignedBigintType(config) : bigintType;
    case "float":
      return {
        schema: { type: "float32" },
        convert: (cell) => shortestFloat(Number(cell)),
        zero: 0,
      };
    case "double":
      return numberType({ type: "float64" });
    case "decimal":
      return decimalType(config, { precision: first, scale: second });
    case "bit":
      return bitsType(first);
    case "json":
      return textType(named("string", "data.Json"));
    case "uuid":
      return { ...textType(named("string", "data.Uuid")), convert: uuidOf };
    case "enum":
    case "set":
      return {
        schema: named("string", name === "set" ? "data.EnumSet" : "data.Enum", {
          allowed: sizes.map((size) => size.replaceAll(",", "\\,")).join(","),
        }),
        // In the character set binary, a snapshot has a Buffer.
        convert: String,
        zero: "",
      };
    case "year":
      // The log's reader takes the year 0000 for 1900, which a column cannot hold.
      return {
        schema: named("int32", "time.Year"),
        convert: (year) => (Number(year) === 1_900 ? 0 : Number(year)),
        zero: 0,
      };
    case "date":
      return dateType(config);
    case "time":
      return timeType(config, first);
    case "datetime":
      return timestampType(config, first);
    case "timestamp":
      return {
        schema: named("string", "time.ZonedTimestamp"),
        convert: (text: string) => isoTimestamp(text, first),
        zero: isoTimestamp("1970-01-01 00:00:00", first),
      };
    default:
      return null;
  }
}

const isZero = (text: string): boolean => text.slice(5, 7) === "00" || text.slice(8, 10) === "00";

/** MySQL's dates with a month or a day of 0 become null, or the epoch where a column may not be null. */
export function withZeroDates(
  type: ColumnType,
  { isOptional }: { readonly isOptional: boolean },
): ColumnType {
  const instead = isOptional ? null : type.zero;
  return { ...type, convert: (text: string) => (isZero(text) ? instead : type.convert(text)) };
}

function unsignedBigintType(config: MysqlConfig): ColumnType {
  if (config["bigint.unsigned.handling.mode"] === "precise")
    return { schema: decimalSchema(0, 20), convert: String, zero: "0" };
  return {
    ...bigintType,
    convert: (cell) =>
      typeof cell === "number" ? cell : int64(BigInt.asIntN(64, BigInt(cell as string))),
  };
}

/** The server has the high byte first, the event the low one. */
function bitsType(length: number): ColumnType {
  if (length === 1)
    return {
      schema: { type: "boolean" },
      convert: (bytes: Uint8Array) => bytes[0] !== 0,
      zero: false,
    };
  const schema = named("bytes", "data.Bits", { length: String(length) });
  return {
    schema,
    convert: (bytes: Uint8Array) => Uint8Array.from(bytes).reverse(),
    zero: new Uint8Array(),
  };
}

/** MariaDB's log has the 16 bytes. */
const uuidOf = (cell: Cell): string => (cell instanceof Uint8Array ? uuidText(cell) : String(cell));
