// JSON whose numbers keep their digits: a long has 19 of them, a double holds 15.

import { parseAnyNames } from "../bytes/numeric-names.ts";
import { clipped } from "../clipped.ts";
import { isObject } from "../parsed-json.ts";

/** A number as it was written. JSON.stringify writes it so again. */
export interface RawNumber {
  readonly rawJSON: string;
}

const json = JSON as JSON & {
  rawJSON(text: string): RawNumber;
  isRawJSON(value: unknown): boolean;
};

export const isRawNumber = (value: unknown): value is RawNumber => json.isRawJSON(value);

export const isJsonObject = (value: unknown): value is Record<string, unknown> =>
  isObject(value) && !isRawNumber(value);

/** JSON.parse, but a number that a double would change becomes what `keep` makes of its text. */
export function parseExact(
  text: string,
  keep = (source: string): unknown => json.rawJSON(source),
): unknown {
  return parseAnyNames(text, (_name, value: unknown, context?: { source: string }) =>
    typeof value === "number" && !isExact(value, context!.source) ? keep(context!.source) : value,
  );
}

/** For parseExact(): one form for all spellings of a double, which is not that of an integer. */
export function asDouble(source: string): unknown {
  const value = Number(source);
  if (!/[.e]/i.test(source) || !Number.isFinite(value)) return json.rawJSON(source);
  if (Object.is(value, -0)) return json.rawJSON("-0.0");
  return Number.isInteger(value) ? json.rawJSON(value.toFixed(1)) : value;
}

/** The double that is printed as 1700000000123456800 is 1700000000123456768. */
const isExact = (value: number, source: string): boolean =>
  String(value) === source && (!/^-?\d{16,}$/.test(source) || BigInt(value) === BigInt(source));

/** The text of a number; null for any other value. */
export function digitsOf(value: unknown): string | null {
  if (typeof value === "number") return String(value);
  return isRawNumber(value) ? value.rawJSON : null;
}

/** A value for a message. */
export function shown(value: unknown): string {
  return clipped(JSON.stringify(value) ?? "nothing", 60);
}
