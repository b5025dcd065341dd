// The filter language of `where=`, for the node and for the console. Terms are parted by spaces, and all must hold.
//
//   lisbon  "rain coat"     the text stands in key, value or a header, in any case
//   state:paid              a field of the JSON value is that     address.city:Oslo     items.sku:a-7 (of any item)
//   total>100               also >= < <=; numbers digit by digit, other text by code unit: placedAt>=2026-01-31
//   key:c-*                 begins with it                        coupon:*   is there
//   -state:refunded         not
//
// key, value, partition, offset, timestamp and header.NAME are the record's own; value.key is the field "key". Quotes are
// JSON's, and what stands in them is plain text.
//
// Promise: a filter is data, never a program nor a regular expression (a console that ran filters as scripts ran
// strangers' commands: CVE-2023-52251). A term costs one pass over the record.

import { compareDecimals, parseDecimal } from "./decimal.ts";
import { someField, stringEnd, unquote } from "./json-field.ts";

const whereLimits = { charsMax: 1_024, termsMax: 8, searchCharsMax: 128 } as const;

/** null: there is none, or its bytes are no UTF-8. */
export interface WhereRecord {
  readonly partition: number;
  readonly offset: number;
  readonly timestamp: number;
  readonly key: string | null;
  readonly value: string | null;
  readonly headers: readonly (readonly [name: string, value: string | null])[];
}

type Test<T> = (given: T) => boolean;

export interface Where {
  readonly ok: true;
  /** Without any, every record matches. */
  readonly terms: readonly Test<WhereRecord>[];
  readonly matches: Test<WhereRecord>;
}

export interface WrongWhere {
  readonly ok: false;
  /** A sentence for who typed it. */
  readonly detail: string;
}

/** The filter that a text says, or what is wrong with it. Never throws. */
export function parseWhere(text: string): Where | WrongWhere {
  const { charsMax, termsMax } = whereLimits;
  if (text.length > charsMax)
    return wrong(`A filter has at most ${charsMax} characters, got ${text.length}`);
  const words = split(text, " \t\r\n")?.filter((word) => word !== "");
  if (words === undefined) return wrong("A quote in the filter is not closed");
  if (words.length > termsMax)
    return wrong(`A filter has at most ${termsMax} terms, got ${words.length}`);
  const tests: Test<WhereRecord>[] = [];
  for (const word of words) {
    const isNegated = word.length > 1 && word.startsWith("-");
    const test = parseTerm(isNegated ? word.slice(1) : word);
    if ("ok" in test) return test;
    tests.push(isNegated ? (record) => !test(record) : test);
  }
  return { ok: true, terms: tests, matches: (one) => tests.every((test) => test(one)) };
}

/** What each operator wants of a comparison's result. The longer ones come first. */
const operators: readonly (readonly [string, Test<number>])[] = [
  [">=", (order) => order >= 0],
  ["<=", (order) => order <= 0],
  [">", (order) => order > 0],
  ["<", (order) => order < 0],
  [":", (order) => order === 0],
  ["=", (order) => order === 0],
];

/** Of other languages: searched for as text, they would find nothing and not say why. */
const connectives = new Set(["AND", "OR", "NOT", "&&", "||"]);

function parseTerm(term: string): Test<WhereRecord> | WrongWhere {
  if (connectives.has(term))
    return wrong(`A filter has no ${term}: all terms must hold, and -term negates one`);
  const [name] = split(term, ":=<>")!;
  const operator = operators.find(([sign]) => term.startsWith(sign, name.length));
  if (operator === undefined) return search(plain(term));
  const [sign, holds] = operator;
  const wanted = term.slice(name.length + sign.length);
  if (name === "" || wanted === "" || name.endsWith("!") || "=<>".includes(wanted[0]))
    return wrong(
      `Cannot read ${term} in the filter: write field:value, -field:value or field>number without spaces, or "text" in quotes`,
    );
  const path = split(name, ".")!.map(plain);
  if (":=".includes(sign) && wanted.endsWith("*")) {
    const prefix = plain(wanted.slice(0, -1));
    return field(path, (found) => found.startsWith(prefix));
  }
  if (ownNumbers.some((own) => own === name) && parseDecimal(plain(wanted)) === null)
    return wrong(
      `A record's ${name} is a number${name === "timestamp" ? " (ms since 1970)" : ""}, got ${wanted}. For a field of the value write value.${name}`,
    );
  return field(path, comparison(wanted, holds));
}

function search(text: string): Test<WhereRecord> | WrongWhere {
  const { searchCharsMax } = whereLimits;
  // A runtime's search may compare the whole text at each place.
  if (text.length > searchCharsMax)
    return wrong(`A text to search for has at most ${searchCharsMax} characters`);
  const wanted = text.toLowerCase();
  const has: Test<string | null> = (found) => found?.toLowerCase().includes(wanted) ?? false;
  return (record) =>
    has(record.value) || has(record.key) || record.headers.some((header) => header.some(has));
}

function comparison(wanted: string, holds: Test<number>): Test<string> {
  const number = parseDecimal(wanted);
  const text = plain(wanted);
  if (number === null) return (found) => holds(Number(found > text) - Number(found < text));
  const rounded = Number(wanted);
  // Five characters lose nothing in rounding: all that round to the same double are the same number.
  const holdsAtTie = holds(compareDecimals(parseDecimal(String(rounded)) ?? number, number));
  return (found) => {
    // Rounding keeps the order, so most numbers are ruled out without a look at their digits.
    const distance = Number(found) - rounded;
    if (Math.abs(distance) > 0 && !holds(distance)) return false;
    if (distance === 0 && found.length <= 5 && !holdsAtTie) return false;
    const other = parseDecimal(found);
    return other !== null && holds(compareDecimals(other, number));
  };
}

const ownNumbers = ["partition", "offset", "timestamp"] as const;
const ownFields = ["key", "value", ...ownNumbers] as const;

function field(path: readonly string[], test: Test<string>): Test<WhereRecord> {
  const [first, ...rest] = path;
  const own = ownFields.find((name) => name === first);
  if (own !== undefined && rest.length === 0)
    return (record) => record[own] !== null && test(String(record[own]));
  if (first === "header" && rest.length > 0) {
    const wanted = rest.join(".");
    return ({ headers }) =>
      headers.some(([name, value]) => name === wanted && value !== null && test(value));
  }
  const part = first === "key" ? "key" : "value";
  const names = first === part ? rest : path;
  return (record) => someField(record[part] ?? "", names, test);
}

/** At each of the separators that stands outside quotes; null: a quote is not closed. */
export function split(text: string, separators: string): readonly string[] | null {
  const parts: string[] = [];
  let start = 0;
  for (let at = 0; at < text.length; at = text[at] === '"' ? stringEnd(text, at) : at + 1) {
    if (at < 0) return null;
    if (!separators.includes(text[at])) continue;
    parts.push(text.slice(start, at));
    start = at + 1;
  }
  return [...parts, text.slice(start)];
}

/** Without its quotes, all of which are closed. */
export function plain(text: string): string {
  const start = text.indexOf('"');
  if (start < 0) return text;
  const end = stringEnd(text, start);
  return text.slice(0, start) + unquote(text.slice(start, end)) + plain(text.slice(end));
}

const wrong = (detail: string): WrongWhere => ({ ok: false, detail });
