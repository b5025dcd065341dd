// The keywords of JSON Schema that the registry reads: what each must be, which type it speaks of, and since which draft.
// All others are kept in the text and otherwise ignored.

import { isJsonObject, shown } from "../exact-json.ts";
import { registryLimits } from "../limits.ts";
import type { Draft } from "./documents.ts";

const { patternCharsMax } = registryLimits;

const types = ["object", "array", "string", "number", "integer", "boolean", "null"] as const;
export type TypeName = (typeof types)[number];

interface Form<Value> {
  readonly wanted: string;
  readonly fits: (value: unknown) => value is Value;
}

function form<Value>(wanted: string, fits: (value: unknown) => boolean): Form<Value> {
  return { wanted, fits: (value): value is Value => fits(value) };
}

const text = form<string>("a string", (value) => typeof value === "string");
const number = form<number>("a number", (value) => typeof value === "number");
const flag = form<boolean>("true or false", (value) => typeof value === "boolean");
const count = form<number>("a whole number", Number.isInteger);
const list = form<unknown[]>("an array", Array.isArray);
const map = form<Record<string, unknown>>("an object", isJsonObject);
/** Subschemas are checked when they are loaded. */
const anything = form<unknown>("anything", () => true);
/** In draft 4 a flag that makes `maximum` or `minimum` exclusive. */
const exclusive = form<number | boolean>(
  "a number",
  (value) => number.fits(value) || flag.fits(value),
);
export const names = form<string[]>(
  "an array of strings",
  (value) => list.fits(value) && value.every(text.fits),
);

const keywords = {
  type: form<TypeName | TypeName[]>(`one or several of ${types.join(", ")}`, (value) =>
    [value].flat().every((name) => types.includes(name as TypeName)),
  ),
  $ref: text,
  $recursiveRef: { ...text, since: 2019 },
  $dynamicRef: { ...text, since: 2020 },
  title: text,
  description: text,
  default: anything,
  enum: list,
  const: { ...anything, since: 6 },
  allOf: list,
  anyOf: list,
  oneOf: list,
  not: anything,
  if: { ...anything, since: 7 },
  maxLength: { ...count, of: "string" },
  minLength: { ...count, of: "string" },
  pattern: {
    ...form<string>(`a regular expression of at most ${patternCharsMax} characters`, isPattern),
    of: "string",
  },
  format: { ...text, of: "string" },
  maximum: { ...number, of: "number" },
  minimum: { ...number, of: "number" },
  exclusiveMaximum: { ...exclusive, of: "number" },
  exclusiveMinimum: { ...exclusive, of: "number" },
  multipleOf: {
    ...form<number>(
      "a number above 0",
      (value) => number.fits(value) && value > 0 && value < Infinity,
    ),
    of: "number",
  },
  properties: { ...map, of: "object" },
  patternProperties: { ...map, of: "object" },
  additionalProperties: { ...anything, of: "object" },
  unevaluatedProperties: { ...anything, of: "object", since: 2019 },
  propertyNames: { ...anything, of: "object", since: 6 },
  required: { ...names, of: "object" },
  maxProperties: { ...count, of: "object" },
  minProperties: { ...count, of: "object" },
  dependencies: { ...map, of: "object" },
  dependentRequired: { ...map, of: "object", since: 2019 },
  dependentSchemas: { ...map, of: "object", since: 2019 },
  items: { ...anything, of: "array" },
  prefixItems: { ...list, of: "array", since: 2020 },
  additionalItems: { ...anything, of: "array" },
  unevaluatedItems: { ...anything, of: "array", since: 2019 },
  uniqueItems: { ...flag, of: "array" },
  maxItems: { ...count, of: "array" },
  minItems: { ...count, of: "array" },
  contains: { ...anything, of: "array", since: 6 },
  maxContains: { ...count, of: "array", since: 2019 },
  minContains: { ...count, of: "array", since: 2019 },
} as const;

const rows = new Map<string, Form<unknown> & { of?: TypeName; since?: Draft }>(
  Object.entries(keywords),
);

export type Keywords = {
  readonly [Name in keyof typeof keywords]?: (typeof keywords)[Name] extends Form<infer Value>
    ? Value
    : never;
};

/** The well-formed keywords of a subschema that its draft knows. Each malformed one is reported: "type must be ...". */
export function keywordsOf(
  json: Record<string, unknown>,
  draft: Draft,
  report: (fault: string) => void,
): Keywords {
  const found: Record<string, unknown> = {};
  for (const [name, value] of Object.entries(json)) {
    const row = rows.get(name);
    if (row === undefined || draft < (row.since ?? 4)) continue;
    if (row.fits(value)) found[name] = value;
    // Draft 3's `required: true` on a string is common, and means nothing there.
    else if (name !== "required" || (json.type ?? "object") === "object")
      report(`${name} must be ${row.wanted}, got ${shown(value)}`);
  }
  return found;
}

/** The type that a keyword says something about. */
export const typeOfKeyword = (name: string): TypeName | undefined => rows.get(name)?.of;

/** Parses it and never runs it. Java's flags, atomic groups and possessive quantifiers pass, as they do at Confluent. */
function isPattern(value: unknown): boolean {
  if (typeof value !== "string" || value.length > patternCharsMax) return false;
  const source = value
    .replace(/\(\?(?:[a-zU-]+:?|>)/g, "(")
    .replace(/([*+?}])\+(?!-)/g, "$1")
    .replace(/\\p\{\w+\}-/gi, "\\w\\-")
    .replace(/\\x\{/g, "\\u{");
  return ["", "u"].some((flags) => {
    try {
      return Boolean(new RegExp(source, flags));
    } catch {
      return false;
    }
  });
}
