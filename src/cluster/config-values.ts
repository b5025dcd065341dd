// Config values: Kafka's types, parsed strictly and written back in one canonical form.
//
// Promise: two spellings of one value have one canonical form ("+0100" and "100", "TRUE" and "true"), so that values
// can be compared as strings; a long keeps all 64 bits. Left to others: which config takes which type (topic-configs.ts).

import { isRegionName } from "./regions.ts";

export type ConfigType = "boolean" | "int" | "long" | "double" | "string" | "list";

/** What a value must be. Bounds are inclusive. */
export interface ValueRule {
  readonly type: ConfigType;
  readonly min?: bigint | number;
  readonly max?: bigint | number;
  /** The strings that a string may be, or that a list may hold. */
  readonly values?: readonly string[];
  /** A list that holds regions, or one of these words alone. */
  readonly regionsOr?: readonly string[];
}

export type ParsedValue =
  { readonly ok: true; readonly value: string } | { readonly ok: false; readonly fault: string };

const longMax = 9_223_372_036_854_775_807n;
const ranges = {
  int: { min: -2_147_483_648n, max: 2_147_483_647n },
  long: { min: -9_223_372_036_854_775_808n, max: longMax },
} as const;

const parsers = {
  boolean: parseBoolean,
  int: parseInteger,
  long: parseInteger,
  double: parseDouble,
  string: parseString,
  list: parseList,
} as const satisfies Record<ConfigType, (text: string, rule: ValueRule) => ParsedValue>;

/** The canonical form of `text` under the rule, or what is wrong with it ("must be ..., got ..."). */
export function parseValue(text: string, rule: ValueRule): ParsedValue {
  // 4 KiB is more than any value needs; a longer one is not echoed.
  if (text.length > 4096) return { ok: false, fault: "must be at most 4096 characters long" };
  return parsers[rule.type](text, rule);
}

/** The items of a list, without blanks around them, each once. */
export function itemsOf(list: string): readonly string[] {
  return list.trim() === "" ? [] : [...new Set(list.split(",").map((item) => item.trim()))];
}

function wrong(wanted: string, text: string): ParsedValue {
  return { ok: false, fault: `must be ${wanted}, got ${JSON.stringify(text)}` };
}

function parseBoolean(text: string): ParsedValue {
  const value = text.trim().toLowerCase();
  if (value === "true" || value === "false") return { ok: true, value };
  return wrong("true or false", text);
}

function parseInteger(text: string, rule: ValueRule): ParsedValue {
  const trimmed = text.trim();
  if (!/^[+-]?\d{1,40}$/.test(trimmed)) return wrong("an integer", text);
  const value = BigInt(trimmed.startsWith("+") ? trimmed.slice(1) : trimmed);
  const range = rule.type === "int" ? ranges.int : ranges.long;
  const min = rule.min === undefined ? range.min : BigInt(rule.min);
  const max = rule.max === undefined ? range.max : BigInt(rule.max);
  if (value < min || value > max) return wrong(`an integer from ${min} to ${max}`, text);
  return { ok: true, value: String(value) };
}

function parseDouble(text: string, rule: ValueRule): ParsedValue {
  const trimmed = text.trim();
  if (!/^[+-]?(\d+(\.\d*)?|\.\d+)(e[+-]?\d+)?$/i.test(trimmed)) return wrong("a number", text);
  const value = Number(trimmed);
  const { min = -Infinity, max = Infinity } = rule;
  if (value < min || value > max) return wrong(`a number from ${min} to ${max}`, text);
  return { ok: true, value: doubleText(value) };
}

/** As Java writes it, and so Kafka: tools compare that text with what they have set. */
function doubleText(value: number): string {
  const isPlain = value === 0 || (Math.abs(value) >= 1e-3 && Math.abs(value) < 1e7);
  const text = isPlain ? String(value) : value.toExponential().replace(/e\+?/, "E");
  return text.includes(".") ? text : text.replace(/\d+/, "$&.0");
}

function parseString(text: string, rule: ValueRule): ParsedValue {
  if (rule.values === undefined) return { ok: true, value: text };
  if (rule.values.includes(text.trim())) return { ok: true, value: text.trim() };
  return wrong(`one of ${rule.values.join(", ")}`, text);
}

function parseList(text: string, rule: ValueRule): ParsedValue {
  const items = itemsOf(text);
  const value = items.join(",");
  if (rule.regionsOr?.includes(value) === false && !(items.length > 0 && items.every(isRegionName)))
    return wrong(`${rule.regionsOr.join(", ")} or a list of regions without zones`, text);
  const allowed = rule.values;
  if (allowed !== undefined && !items.every((item) => allowed.includes(item)))
    return wrong(`a list of ${allowed.join(", ")}`, text);
  return { ok: true, value };
}
