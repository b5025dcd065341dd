// JSON under a JSON Schema: checked by ajv and stored as it was written.

import {
  Ajv,
  type ErrorObject,
  type FuncKeywordDefinition,
  type Options,
  type ValidateFunction,
} from "ajv";
import Ajv04 from "ajv-draft-04";
import addFormats from "ajv-formats";
import { Ajv2019 } from "ajv/dist/2019.js";
import { Ajv2020 } from "ajv/dist/2020.js";
import equal from "ajv/dist/runtime/equal.js";
import { parseAnyNames } from "../../bytes/numeric-names.ts";
import { decodeUtf8, encodeUtf8 } from "../../bytes/unicode.ts";
import { Mismatch, parseValue, pointerTo, type Codec } from "../codec.ts";
import { isJsonObject, shown } from "../exact-json.ts";
import type { SchemaSource } from "../format.ts";
import { registryLimits } from "../limits.ts";
import { isMultiple } from "./compare-values.ts";
import { draftOf, subschemasOf, type Draft } from "./documents.ts";
import { resolveDynamicReferences } from "./dynamic-references.ts";
import { mendEvaluated, mendShortLists } from "./evaluated.ts";
import { sortedText } from "./text.ts";

/** Both bound memory. job-watch.ts is late on Deno, whose Workers run on for seconds after they were ended. */
const errorsMax = 100_000;
const pathCharsMax = 16_000_000;

const options: Options = {
  strict: false,
  validateSchema: false,
  logger: false,
  // Inlined references can double the code at each level.
  inlineRefs: false,
  ownProperties: true,
  code: {
    regExp: Object.assign(matcherOf, { code: "RegExp" }),
    process(code, compiled) {
      checkId(compiled!.schema);
      return withErrorsBounded(withEmptyNamesMissed(code));
    },
  },
};

const validators = { 4: Ajv04, 6: Ajv, 7: Ajv, 2019: Ajv2019, 2020: Ajv2020 };

/** Java's. Alpha, Lower and Upper are JavaScript's too, where they reach beyond ASCII. */
const posixClasses = new Map([
  ["Alnum", "0-9A-Za-z"],
  ["Blank", "\\t "],
  ["Cntrl", "\\0-\\x1f\\x7f"],
  ["Digit", "0-9"],
  ["Graph", "!-~"],
  ["Print", " -~"],
  ["Punct", "!-/:-@\\[-`{-~"],
  ["Space", "\\t-\\r "],
  ["XDigit", "0-9A-Fa-f"],
]);

const anchors = new Map([
  ["\\A", "(?<![^])"],
  ["\\z", "(?![^])"],
  ["\\Z", "(?=(?:\\r\\n?|(?<!\\r)\\n|[\\x85\\u2028\\u2029])?(?![^]))"],
]);

/** ajv's own divides doubles, so that 19.99 is no multiple of 0.01. */
const multipleOf: FuncKeywordDefinition = {
  keyword: "multipleOf",
  type: "number",
  errors: false,
  error: { message: ({ schema }) => `must be multiple of ${Number(schema)}` },
  validate: (step: number, value: number) => Number.isFinite(value) && isMultiple(value, step),
};

/** ajv's own overlooks "__proto__", and those of the `prefixItems` that are of another type than the `items`. */
const uniqueItems: FuncKeywordDefinition = {
  keyword: "uniqueItems",
  type: "array",
  errors: false,
  error: { message: "must NOT have duplicate items" },
  validate: (isAsked: boolean, items: unknown[]) => !isAsked || areDistinct(items),
};

/** A text costs an item's whole size, at each level of a recursive schema: only lists and objects get one, and only beside another. */
function areDistinct(items: readonly unknown[]): boolean {
  if (new Set(items).size < items.length) return false;
  const nested = items.filter((item) => typeof item === "object" && item !== null);
  return nested.length < 2 || new Set(nested.map(sortedText)).size === nested.length;
}

/** For `const` and `enum`. ajv's own takes members named `constructor`, `toString` or `valueOf` for methods. */
function isEqual(one: unknown, other: unknown): boolean {
  if (Array.isArray(one) && Array.isArray(other))
    return one.length === other.length && one.every((item, at) => isEqual(item, other[at]));
  if (!isJsonObject(one) || !isJsonObject(other)) return one === other;
  const names = Object.keys(one);
  return (
    names.length === Object.keys(other).length &&
    names.every((name) => Object.hasOwn(other, name) && isEqual(one[name], other[name]))
  );
}

export function jsonCodec(source: SchemaSource): Codec {
  let validate: ValidateFunction | Error | undefined;
  return {
    encode(json) {
      validate ??= validatorOf(source);
      if (validate instanceof Error) throw validate;
      if (!validate(parseValue(json, Number))) throw mismatchOf(validate.errors!);
      return encodeUtf8(json);
    },
    decode(payload) {
      const json = decodeUtf8(payload) ?? "";
      parseValue(json, Number);
      return json;
    },
  };
}

/** The error is kept, since it may take seconds to get it. ajv nests its code once for each property. */
function validatorOf(source: SchemaSource): ValidateFunction | Error {
  try {
    return compile(source);
  } catch (thrown) {
    if (!(thrown instanceof RangeError)) return thrown as Error;
    return new Mismatch("cannot be checked: its JSON Schema has too many properties or levels");
  }
}

function compile({ text, references }: SchemaSource): ValidateFunction {
  const draft = draftOf(parseAnyNames(text));
  const root = schemaOf(text, draft);
  const ajv = new validators[draft](options);
  addFormats(ajv, { keywords: false });
  ajv.removeKeyword("multipleOf").addKeyword(multipleOf);
  ajv.removeKeyword("uniqueItems").addKeyword(uniqueItems);
  // Its code finds a function by this key. Deno imports the whole of a CommonJS module as its default.
  ajv.scope.value("func", { key: Reflect.get(equal, "default") ?? equal, ref: isEqual });
  // ajv refuses what later drafts only ignore.
  if (draft !== 4) ajv.removeKeyword("id");
  mendShortLists(ajv);
  if (draft >= 2019 && [{ text }, ...references].some((one) => one.text.includes('"unevaluated')))
    mendEvaluated(ajv, draft);
  const base = root["$id"] ?? root["id"];
  const standard = ajv.opts.uriResolver;
  // Only a fragment can be relative to a URN.
  const absolute = (from: string, name: string): string =>
    standard.resolve(/^urn:/i.test(from) && /^[^#]/.test(name) ? "" : from, name);
  const uris = new Map(
    references.map(({ name }) => [name, typeof base === "string" ? absolute(base, name) : name]),
  );
  // ajv takes an id twice only from the same object.
  const withId = new Map<string, Record<string, unknown>>();
  const documents = new Set([root]);
  for (const { name, text: referenced } of references) {
    const schema = withId.get(referenced) ?? schemaOf(referenced, draft);
    if (schema[ajv.opts.schemaId]) withId.set(referenced, schema);
    ajv.addSchema(schema, uris.get(name));
    documents.add(schema);
  }
  if (draft === 2020) resolveDynamicReferences(documents);
  // As in documents.ts, a `$ref` whose URI leads nowhere may be the name of a reference.
  ajv.opts.uriResolver = {
    ...standard,
    resolve(from, reference) {
      const [name] = reference.split("#");
      const uri = absolute(from, name);
      const isByName = uris.has(name) && !(uri in ajv.schemas) && !(uri in ajv.refs);
      return isByName ? uris.get(name)! + reference.slice(name.length) : absolute(from, reference);
    },
  };
  return ajv.compile(root);
}

/** With $async ajv would answer by a promise, which is always true. */
function schemaOf(text: string, draft: Draft): Record<string, unknown> {
  const json: unknown = parseAnyNames(text);
  if (pathChars(json, 0) > pathCharsMax) throw new Error("the paths in the schema are too long");
  adapt(json, draft);
  return isJsonObject(json) ? { ...json, $async: false } : { allOf: [json] };
}

/** Rewrites, in place, the habits of older drafts, OpenAPI and generators that the registry accepts and ajv cannot compile. */
function adapt(json: unknown, draft: Draft): void {
  if (Array.isArray(json)) for (const item of json) adapt(item, draft);
  if (!isJsonObject(json)) return;
  if (typeof json.required !== "object") delete json.required;
  if (json.nullable === false || (json.nullable === true && !json.type)) delete json.nullable;
  // Such an id only repeats the subschema's place, and is often copied along with it.
  for (const id of ["$id", "id"])
    if (typeof json[id] === "string" && json[id].startsWith("#/")) delete json[id];
  if (draft === 4)
    for (const name in json) if (/^(x-)?examples?$/.test(name)) removeIds(json[name]);
  // Without a further keyword, ajv follows the `$ref` while it still looks for the id, without end.
  if (typeof json.$id === "string" && typeof json.$ref === "string") json.$comment ??= "";
  for (const [flag, bound] of [
    ["exclusiveMinimum", "minimum"],
    ["exclusiveMaximum", "maximum"],
  ])
    if (draft !== 4 && typeof json[flag] === "boolean")
      json[flag] = json[flag] ? json[bound] : undefined;
  adapt(subschemasOf(json), draft);
}

/** ajv would take an `id` in an example for that of a schema, and refuse two that are the same. */
function removeIds(example: unknown): void {
  if (!isJsonObject(example)) return;
  if (typeof example.id === "string") delete example.id;
  Object.values(example).forEach(removeIds);
}

/** ajv's code holds the whole path of each keyword. */
function pathChars(json: unknown, own: number): number {
  if (typeof json !== "object" || json === null) return own;
  return Object.entries(json).reduce(
    (sum, [name, one]) => sum + pathChars(one, own + name.length),
    own,
  );
}

/**
 * Given `process`, ajv copies the id of each subschema that becomes a function into a comment there. An id that closed the
 * comment would run as code. adapt() cannot check this: a `$ref` may point where it does not look, such as into a `default`.
 */
function checkId(schema: unknown): void {
  if (isJsonObject(schema) && JSON.stringify([schema.$id, schema.id]).includes("*/"))
    throw new Error('an id in the schema must not hold "*/"');
}

/** ajv keeps the errors of every branch that it has tried, which can double at each $ref. It has no option against that. */
function withErrorsBounded(code: string): string {
  return code.replaceAll(
    "errors = vErrors.length;",
    `$&if (errors > ${errorsMax}) throw new Error('too many branches fail');`,
  );
}

/** ajv takes the name of a missing property for the verdict, and "" is false. Within a string, these quotes are escaped. */
function withEmptyNamesMissed(code: string): string {
  return code.replaceAll(/(\(missing\d+ = "")\)/g, "$1, true)");
}

/** Bun's engine answers "no match" when it gives up, which `not` would take for a pass. It then also misses the text's end. */
function matcherOf(pattern: string, flags: string): Pick<RegExp, "test"> & { toString(): string } {
  const { patternCharsMax } = registryLimits;
  if (pattern.length > patternCharsMax)
    throw new Mismatch(`cannot be checked by a pattern of more than ${patternCharsMax} characters`);
  const regExp = regExpOf(pattern, flags);
  const orEnd = new RegExp(`${regExp.source}|$(?![^])`, regExp.flags);
  // Without the flag u, these escapes of Java's would stand for their letters. Its intersection would be read as a union.
  const bare = pattern.replace(/\\\W/g, "_");
  const isMisread = /\\[pPAZzGQhHRVX]/.test(bare) && (!regExp.unicode || /\[[^\]]*&&/.test(bare));
  return {
    test(text) {
      if (isMisread) throw new Mismatch(`cannot be checked by Java's pattern ${shown(pattern)}`);
      if (regExp.test(text)) return true;
      if (text.search(orEnd) === text.length) return false;
      throw new Mismatch(`has a text that takes too many steps to check by ${shown(pattern)}`);
    },
    // ajv tells patterns apart by this.
    toString: () => String(regExp),
  };
}

/** Patterns that were written for Java may begin with flags, and escape more characters than the flag u allows. */
function regExpOf(pattern: string, flags: string): RegExp {
  const [head = "", own = ""] = /^\(\?([ims]+)\)/.exec(pattern) ?? [];
  // A leading .* changes no verdict, but would run to the line's end from each character.
  const source = pattern.slice(head.length).replace(/^(\.\*\??)+/, "");
  // Without that flag, \p{L} would stand for the text "p{L}". With it, [\s-_] is a bad range.
  const strict = source.replace(
    /\\([^a-z\d])|(\\[dsw]|\\p\w|\\p\{[\w=]+\})-/giu,
    (_, sign = "-", before = "") => `${before}\\u{${sign.codePointAt(0)!.toString(16)}}`,
  );
  try {
    return new RegExp(/\\[pPAZz]/.test(source) ? withoutJavaEscapes(strict) : source, own + flags);
  } catch {
    return new RegExp(source, own);
  }
}

/** Of a pattern without escaped signs. What it cannot rewrite stays, and the flag u refuses that. */
function withoutJavaEscapes(source: string): string {
  let isInClass = false;
  const braced = source.replace(/(\\p)(\w)/gi, "$1{$2}");
  return braced.replace(/[[\]]|\\[AZz]|\\[pP]\{\w+\}/g, (found) => {
    if (found.length === 1) isInClass = found === "[";
    const [ranges, not] = [posixClasses.get(found.slice(3, -1)), found[1] === "P" ? "^" : ""];
    if (isInClass) return ranges && !not ? ranges : found;
    return ranges ? `[${not}${ranges}]` : (anchors.get(found) ?? found);
  });
}

/** Of the branches of a oneOf, the one that came furthest. */
function mismatchOf(errors: readonly ErrorObject[]): Mismatch {
  const all = errors.map(({ instancePath, params, message = "is invalid" }) => {
    const names = params as Record<string, string | undefined>;
    const { missingProperty, additionalProperty, unevaluatedProperty } = names;
    const name = missingProperty ?? additionalProperty ?? unevaluatedProperty;
    if (name === undefined) return { message, path: instancePath };
    return {
      message: name === missingProperty ? "is missing" : "is not allowed",
      path: instancePath + pointerTo(name),
    };
  });
  const { message, path } = all.reduce((a, b) => (b.path.length >= a.path.length ? b : a));
  return new Mismatch(message, path);
}
