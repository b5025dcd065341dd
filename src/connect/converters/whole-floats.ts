// Which whole numbers of a value without a schema were written as floats (10.0, 1.5E7), for targets that choose types by them.
//
// They stay numbers. Their object or array names them under a symbol, which `{ ...row }` keeps and no other writer sees, so keys
// and ids do not change. Whatever holds such an object has the symbol too.

import { parseAnyNames } from "../../bytes/numeric-names.ts";
import { valueDepthMax } from "../../registry/codec.ts";
import type { Struct } from "../data.ts";
import { anyJson } from "./json-writer.ts";

const floats = Symbol("whole floats");
type Holder = Struct & { [floats]?: Set<string> };

/** The end of such a number. Within a text it does no harm. */
const floatEnd = /\.(?:0+|\d+[eE]\+?\d+)(?=\s*[,}\]])/g;

/** `value`: owned, and parsed from `text`. Where it has such a number, this costs a second parse: a reviver would cost ten. */
export function noteFloats(value: unknown, text: string): void {
  if (text.search(floatEnd) >= 0) note(value, parseAnyNames(text.replace(floatEnd, ".5")), 0);
}

function note(value: unknown, twin: unknown, depth: number): void {
  if (!isHolder(value) || !isHolder(twin) || depth >= valueDepthMax) return;
  for (const name of Object.keys(value)) {
    const member = value[name];
    note(member, twin[name], depth + 1);
    const differs = typeof twin[name] === "number" && member !== twin[name];
    if (hasFloats(member) || (differs && Number.isSafeInteger(member)))
      (value[floats] ??= new Set()).add(name);
  }
}

export const isWholeFloat = (holder: Holder, name: string): boolean =>
  holder[floats]?.has(name) === true && Number.isSafeInteger(holder[name]);

/** `holder`: owned, a copy. */
export function forgetFloat(holder: Holder, name: string): void {
  if (isWholeFloat(holder, name)) holder[floats] = holder[floats]!.difference(new Set([name]));
}

const hasFloats = (value: unknown): value is Holder => isHolder(value) && floats in value;

/** As anyJson(), with a point in those numbers. */
export function jsonWithFloats(value: unknown): string {
  if (!hasFloats(value)) return anyJson(value);
  const textOf = (name: string) =>
    jsonWithFloats(value[name]) + (isWholeFloat(value, name) ? ".0" : "");
  const names = Object.keys(value);
  if (Array.isArray(value)) return `[${names.map(textOf).join()}]`;
  return `{${names.map((name) => `${JSON.stringify(name)}:${textOf(name)}`).join()}}`;
}

const isHolder = (value: unknown): value is Holder => typeof value === "object" && value !== null;
