// JSON under a JSON Schema: checked by ajv and stored as it was written.

import { Ajv, type ErrorObject, type Options, type ValidateFunction } from "ajv";
import Ajv04 from "ajv-draft-04";
import addFormats from "ajv-formats";
import { Ajv2019 } from "ajv/dist/2019.js";
import { Ajv2020 } from "ajv/dist/2020.js";
import { decodeUtf8, encodeUtf8 } from "../../bytes/unicode.ts";
import { Mismatch, parseValue, pointerTo, type Codec } from "../codec.ts";
import { isJsonObject } from "../exact-json.ts";
import type { SchemaSource } from "../format.ts";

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
  // Else 19.99 is no multiple of 0.01.
  multipleOfPrecision: 6,
  code: { regExp: Object.assign(regExpOf, { code: "RegExp" }), process: withErrorsBounded },
};

export function jsonCodec(source: SchemaSource): Codec {
  let validate: ValidateFunction | undefined;
  return {
    encode(json) {
      validate ??= compile(source);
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

function compile({ text, references }: SchemaSource): ValidateFunction {
  const root = schemaOf(text);
  const draft = /draft-04|2019-09|2020-12/.exec(String(root["$schema"]))?.[0];
  const ajv = new (
    { "draft-04": Ajv04, "2019-09": Ajv2019, "2020-12": Ajv2020 }[draft ?? ""] ?? Ajv
  )(options);
  addFormats(ajv, { keywords: false });
  // ajv refuses what later drafts only ignore.
  if (draft !== "draft-04") ajv.removeKeyword("id");
  const base = root["$id"] ?? root["id"];
  for (const { name, text: referenced } of references)
    ajv.addSchema(
      schemaOf(referenced),
      typeof base === "string" ? ajv.opts.uriResolver.resolve(base, name) : name,
    );
  return ajv.compile(root);
}

/** With $async ajv would answer by a promise, which is always true. */
function schemaOf(text: string): Record<string, unknown> {
  const json: unknown = JSON.parse(text);
  if (pathChars(json, 0) > pathCharsMax) throw new Error("the paths in the schema are too long");
  return isJsonObject(json) ? { ...json, $async: false } : { allOf: [json] };
}

/** ajv's code holds the whole path of each keyword. */
function pathChars(json: unknown, own: number): number {
  if (typeof json !== "object" || json === null) return own;
  return Object.entries(json).reduce(
    (sum, [name, one]) => sum + pathChars(one, own + name.length),
    own,
  );
}

/** ajv keeps the errors of every branch that it has tried, which can double at each $ref. It has no option against that. */
function withErrorsBounded(code: string): string {
  return code.replaceAll(
    "errors = vErrors.length;",
    `$&if (errors > ${errorsMax}) throw new Error('too many branches fail');`,
  );
}

/** Patterns that were written for Java escape more characters than the flag u allows. */
function regExpOf(pattern: string, flags: string): RegExp {
  try {
    return new RegExp(pattern, flags);
  } catch {
    return new RegExp(pattern);
  }
}

/** Of the branches of a oneOf, the one that came furthest. */
function mismatchOf(errors: readonly ErrorObject[]): Mismatch {
  const all = errors.map(({ instancePath, params, message = "is invalid" }) => {
    const { missingProperty, additionalProperty, unevaluatedProperty } = params as Record<
      string,
      string | undefined
    >;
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
