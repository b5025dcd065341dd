// Values as JSON and back, as ksqlDB has them: times as numbers, bytes in base64, no digit of a BIGINT or DECIMAL lost.
//
// Reading is lenient: a member without a field of its own name matches the one in upper case, numbers may stand in strings,
// times may be ISO 8601, and anything can be read as a STRING.

import { parseAnyNames } from "../../bytes/numeric-names.ts";
import { digitsOf, isJsonObject, parseExact } from "../../registry/exact-json.ts";
import { doubleText, parseBase64, parseDouble, parseInteger, textOf } from "../cast.ts";
import { exactOf, fitted } from "../decimal.ts";
import { fail, SqlError } from "../errors.ts";
import { dayMs, parseDate, parseTime, parseTimestamp } from "../time-text.ts";
import {
  isTemporal,
  typesIn,
  typeText,
  type SqlType,
  type StructType,
  type Value,
} from "../types.ts";
import type { Entries, List } from "../values.ts";

type Reader = (json: unknown) => Value;

/** Set by a reader that met a number whose digits JSON.parse may have changed. */
interface Doubt {
  isRaised: boolean;
}

/** In prepared JSON: a part whose form depends on the type that reads it. undefined: it stands within a JSON text. */
export class ByType {
  readonly as: (kind?: SqlType["kind"]) => unknown;
  /** It comes of a number that JSON.parse may have changed. */
  readonly needsDigits: boolean;

  constructor(as: ByType["as"], { needsDigits = false } = {}) {
    this.as = as;
    this.needsDigits = needsDigits;
  }

  toJSON(): unknown {
    return this.as();
  }
}

/** Of parsed JSON, with numbers as they are or as exact-json.ts has them. Throws SqlError (invalid_value). */
export const jsonReader = (type: SqlType): Reader => readerOf(type, { isRaised: false });

/**
 * What reads a JSON text; `prepare` may rearrange it first. It throws SqlError (invalid_value), or SyntaxError.
 * Keeping digits costs eight times a plain JSON.parse, so a text is parsed so only where a column needs it.
 */
export function jsonTextReader(
  type: SqlType,
  prepare?: (json: unknown) => unknown,
): (text: string) => Value {
  const doubt = { isRaised: false };
  const plain = readerOf(type, doubt);
  const read: Reader = prepare === undefined ? plain : (json) => plain(prepare(json));
  const hasDecimal = typesIn(type).some(({ kind }) => kind === "DECIMAL");
  // `prepare` makes texts of a map's keys before a reader could doubt their digits.
  const hasKeys = prepare !== undefined && typesIn(type).some(({ kind }) => kind === "MAP");
  return (text) => {
    doubt.isRaised = hasDecimal
      ? /[\d.]{16}/.test(text)
      : hasKeys && /"key"\s*:\s*-?\d{16}/.test(text);
    try {
      const value = doubt.isRaised ? null : read(parseAnyNames(text));
      if (!doubt.isRaised) return value;
    } catch (thrown) {
      if (!doubt.isRaised) throw thrown;
    }
    return read(parseExact(text));
  };
}

function readerOf(type: SqlType, doubt: Doubt): Reader {
  const read = presentReader(type, doubt);
  return (json) => {
    while (json instanceof ByType) {
      doubt.isRaised ||= json.needsDigits;
      json = json.as(type.kind);
    }
    if (json === null || json === undefined) return null;
    return read(json) ?? fail("invalid_value", `Cannot read ${kindOf(json)} as ${typeText(type)}`);
  };
}

/** Its result is undefined for JSON of the wrong kind. */
function presentReader(type: SqlType, doubt: Doubt): (json: unknown) => Value | undefined {
  switch (type.kind) {
    case "BOOLEAN":
      return (json) => (typeof json === "boolean" ? json : undefined);
    case "INTEGER":
      return (json) =>
        typeof json === "number" && (json | 0) === json ? json | 0 : integer(json, 32);
    case "BIGINT":
      return (json) => {
        if (Number.isSafeInteger(json)) return (json as number) + 0;
        doubt.isRaised = true;
        return integer(json, 64);
      };
    case "DOUBLE":
      return (json) => (typeof json === "number" ? json : double(json));
    case "DECIMAL":
      return (json) => {
        const digits = numeralOf(json);
        return digits === undefined ? undefined : fitted(exactOf(digits), type);
      };
    case "STRING":
      return (json) => {
        if (typeof json === "string") return json;
        doubt.isRaised = true;
        return asText(json);
      };
    case "BYTES":
      return (json) => (typeof json === "string" ? parseBase64(json) : undefined);
    case "ARRAY": {
      const item = readerOf(type.item, doubt);
      return (json) => (Array.isArray(json) ? json.map((one) => item(one)) : undefined);
    }
    case "MAP": {
      const [key, value] = [readerOf(type.key, doubt), readerOf(type.value, doubt)];
      return (json) =>
        isJsonObject(json)
          ? Object.keys(json).map((name) => [key(name), value(json[name])])
          : undefined;
    }
    case "STRUCT":
      return structReader(type, doubt);
    default:
      return (json) => time(json, type.kind);
  }
}

function structReader({ fields }: StructType, doubt: Doubt): (json: unknown) => Value | undefined {
  const readers = fields.map(({ type }) => readerOf(type, doubt));
  /** How each field was last spelled: records of a topic mostly agree. */
  const spellings = fields.map(({ name }) => name);
  const names = new Set(spellings);
  return (json) => {
    if (!isJsonObject(json)) return undefined;
    let byUpperCase: Map<string, string> | undefined;
    return fields.map(({ name }, at) => {
      let member = memberOf(json, name);
      if (member === undefined && spellings[at] !== name) member = memberOf(json, spellings[at]);
      if (member === undefined) {
        byUpperCase ??= new Map(
          Object.keys(json)
            .filter((key) => !names.has(key))
            .map((key) => [key.toUpperCase(), key]),
        );
        const spelling = byUpperCase.get(name);
        if (spelling === undefined) return null;
        member = json[(spellings[at] = spelling)];
      }
      try {
        return readers[at](member);
      } catch (thrown) {
        throw thrown instanceof SqlError
          ? new SqlError(thrown.code, `${name}: ${thrown.message}`)
          : thrown;
      }
    });
  };
}

/** All that an object inherits are functions, but its prototype. Cheaper than Object.hasOwn. */
function memberOf(json: Record<string, unknown>, name: string): unknown {
  const member = json[name];
  return typeof member === "function" || member === Object.prototype ? undefined : member;
}

function numeralOf(json: unknown): string | undefined {
  return typeof json === "string" ? json : (digitsOf(json) ?? undefined);
}

/** A number's fraction is cut off; a string's is refused. */
function integer(json: unknown, bits: 32 | 64): number | bigint | undefined {
  const digits = numeralOf(json);
  if (digits === undefined) return undefined;
  if (typeof json === "string" || Math.abs(Number(digits)) > 2 ** 64)
    return parseInteger(digits, bits);
  return parseInteger(exactOf(digits).trunc().toFixed(), bits);
}

function double(json: unknown): number | undefined {
  const digits = numeralOf(json);
  if (digits === undefined) return undefined;
  return /^(?:NaN|-?Infinity)$/.test(digits) ? Number(digits) : parseDouble(digits.trim());
}

function time(json: unknown, kind: SqlType["kind"]): number | undefined {
  if (typeof json === "string" && !/^[-+]?\d+$/.test(json))
    return (kind === "DATE" ? parseDate : kind === "TIME" ? parseTime : parseTimestamp)(json);
  const count = Number.isSafeInteger(json) ? (json as number) : integer(json, 64);
  if (count === undefined) return undefined;
  const isInRange = kind === "TIME" ? count >= 0 && count <= dayMs : typeof count === "number";
  return isInRange
    ? Number(count)
    : fail("invalid_value", `${count} is out of the range of a ${kind}`);
}

function asText(json: unknown): string {
  if (json instanceof ByType) return asText(json.as());
  if (typeof json === "string") return json;
  return Array.isArray(json) ? `[${json.map(asText).join(", ")}]` : JSON.stringify(json);
}

/** The value itself is not told: the processing log may be read by others. */
function kindOf(json: unknown): string {
  if (Array.isArray(json)) return "an array";
  if (isJsonObject(json)) return "an object";
  return typeof json === "object" ? "a number" : `a ${typeof json}`;
}

/** "texts": ISO 8601, as ksqlDB's REST API has them in rows. Within a STRUCT it has numbers too. Default: "numbers". */
type TimeForm = "numbers" | "texts";

/** Among the settings of a query, for its rows. */
export const timesAsTexts = { times: "texts" } as const;

/** What writes values of a type as JSON text. NaN and the infinities are strings. */
export function jsonTextWriter(type: SqlType, times?: TimeForm): (value: Value) => string {
  const write = presentWriter(type, times) as (value: Value) => string;
  return (value) => (value === null ? "null" : write(value));
}

/** What writes a row as a JSON array. */
export function jsonRowWriter(
  columns: readonly { type: SqlType }[],
  { times }: { readonly times?: TimeForm } = {},
): (row: List) => string {
  const writers = columns.map(({ type }) => jsonTextWriter(type, times));
  return (row) => `[${writers.map((write, at) => write(row[at])).join()}]`;
}

function presentWriter(type: SqlType, times?: TimeForm): (value: never) => string {
  switch (type.kind) {
    case "STRING":
      return (text: string) => JSON.stringify(text);
    case "BYTES":
      return (bytes: Uint8Array) => `"${bytes.toBase64()}"`;
    case "DOUBLE":
      return (value: number) => (Number.isFinite(value) ? doubleText(value) : `"${value}"`);
    case "ARRAY": {
      const item = jsonTextWriter(type.item, times);
      return (items: List) => `[${items.map(item).join()}]`;
    }
    case "MAP": {
      const value = jsonTextWriter(type.value, times);
      const entry = ([key, item]: Entries[number]) =>
        `${JSON.stringify(textOf(key, type.key))}:${value(item)}`;
      return (entries: Entries) => `{${entries.map(entry).join()}}`;
    }
    case "STRUCT": {
      const heads = type.fields.map(
        ({ name }, at) => `${at === 0 ? "" : ","}${JSON.stringify(name)}:`,
      );
      const writers = type.fields.map((field) => jsonTextWriter(field.type));
      return (values: List) => {
        let text = "{";
        for (let at = 0; at < heads.length; at++) text += heads[at] + writers[at](values[at]);
        return `${text}}`;
      };
    }
    default:
      return times === "texts" && isTemporal(type) ? timeTextWriter(type) : String;
  }
}

/** What no Date holds stays a number, so that it does not end the query. */
function timeTextWriter(type: SqlType): (count: number) => string {
  const countMax = 100_000_000 * (type.kind === "DATE" ? 1 : dayMs);
  return (count) =>
    count < -countMax || count > countMax ? String(count) : `"${textOf(count, type)}"`;
}
