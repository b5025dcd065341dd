// The converters that a connector's configuration names: `key.converter`, `value.converter`, `header.converter`, and the
// settings below each.
//
// Promise: what cannot be converted is a DataError that names the place in the value and never shows the value; anything
// else that is thrown is the registry's trouble and worth another try. Avro, Protobuf and JSON Schema are loaded late.

import { Mismatch } from "../../registry/codec.ts";
import { bool, oneOf, oneOfClasses, parseConfig, type RawConfig } from "../config.ts";
import type { Header } from "../data.ts";
import { problemsOf, warnOfOthers, type Problem, type Warn } from "../problems.ts";
import { jsonConverter, type JsonOptions } from "./json.ts";
import { bytesConverter, primitiveConverter, stringConverter } from "./plain.ts";
import { asDataError } from "./readable.ts";
import { registryConverter, registrySettings, type AskRegistry } from "./registry.ts";
import { parseValueText, valueText } from "./value-text.ts";
import { textOf, type Converter, type Typed, type Wire } from "./wire.ts";

export type { AskRegistry, Converter, Typed, Wire };

export interface ConverterContext {
  readonly registry?: AskRegistry | undefined;
  /** Hears of settings that have no effect. */
  readonly warn?: Warn | undefined;
}

export interface HeaderConverter {
  encode(header: Header): [name: string, value: Wire];
  decode(header: readonly [name: string, value: Wire]): Header;
}

const jsonSettings = {
  "schemas.enable": bool({
    default: true,
    doc: "Each record is {schema, payload}. Where no converter is named, the default is false.",
  }),
  "decimal.format": oneOf(["BASE64", "NUMERIC"], {
    default: "BASE64",
    doc: "How decimals are written; both are read.",
  }),
  "replace.null.with.default": bool({
    default: true,
    doc: "Null becomes a field's default. Where no converter is named, by default only in a required field.",
  }),
};

/** Kafka's SimpleHeaderConverter: a value as its text. What is no UTF-8 stays bytes. */
const headerTexts: Converter = {
  encode: (_topic, schema, value) => ((value ?? null) === null ? null : valueText(schema, value)),
  decode: (_topic, wire) => (typeof wire === "string" ? parseValueText(wire) : { value: wire }),
};

/** By the class's name, without its package and "Converter", in lower case. */
const plain: Readonly<Record<string, Converter>> = {
  string: stringConverter,
  bytearray: bytesConverter,
  boolean: primitiveConverter("boolean"),
  short: primitiveConverter("int16"),
  integer: primitiveConverter("int32"),
  long: primitiveConverter("int64"),
  float: primitiveConverter("float32"),
  double: primitiveConverter("float64"),
  simpleheader: headerTexts,
};

const formats = {
  avro: async () => (await import("./avro.ts")).avro,
  protobuf: async () => (await import("./protobuf.ts")).protobuf,
  jsonschema: async () => (await import("./json-schema.ts")).jsonSchema,
};

const sides = ["key", "value", "header"] as const;
type Side = (typeof sides)[number];

/** Where none is named: plain JSON; for keys, with texts as they are. Throws ConfigError. */
export async function converterOf(
  side: "key" | "value",
  config: RawConfig,
  context: ConverterContext = {},
): Promise<Converter> {
  const kind = kindOf(side, config);
  if (!isFormat(kind)) return guarded(side, localConverter(side, config, context));
  const prefix = `${side}.converter.`;
  warnOfOthers(registrySettings, config, { prefix, warn: context.warn });
  const settings = parseConfig(registrySettings, config, prefix);
  const { registry } = context;
  if (registry === undefined) throw new Error(`The ${kind} converter needs the schema registry`);
  return guarded(side, registryConverter(await formats[kind](), { side, settings, registry }));
}

/** Where none is named, values are texts. Throws ConfigError. */
export function headerConverterOf(
  config: RawConfig,
  context: ConverterContext = {},
): HeaderConverter {
  const converter = guarded("header", localConverter("header", config, context));
  return {
    encode: ({ key, schema, value }) => [key, converter.encode("", schema, value) as Wire],
    decode: ([key, wire]) => ({ key, ...(converter.decode("", wire) as Typed) }),
  };
}

/** What is wrong with the three converters' settings. No I/O. */
export function converterProblems(config: RawConfig): Problem[] {
  return sides.flatMap((side) =>
    problemsOf(() => {
      if (!isFormat(kindOf(side, config))) localConverter(side, config, {});
      else parseConfig(registrySettings, config, `${side}.converter.`);
    }),
  );
}

/** Whether it is Kafka's JsonConverter, by name or by default. Throws ConfigError. */
export const isJson = (side: "key" | "value", config: RawConfig): boolean =>
  (kindOf(side, config) ?? "json") === "json";

/** null: none is named. */
function kindOf(side: Side, config: RawConfig): string | null {
  const key = `${side}.converter`;
  const kinds = ["json", ...Object.keys(plain), ...(side === "header" ? [] : Object.keys(formats))];
  return parseConfig({ [key]: oneOfClasses(kinds, /Converter$/, { doc: "" }) }, config)[key];
}

const isFormat = (kind: string | null): kind is keyof typeof formats =>
  kind !== null && kind in formats;

function localConverter(side: Side, config: RawConfig, { warn }: ConverterContext): Converter {
  const named = kindOf(side, config);
  const kind = named ?? (side === "header" ? "simpleheader" : "json");
  const prefix = `${side}.converter.`;
  // People write schemas.enable=false behind every converter.
  warnOfOthers(jsonSettings, config, { prefix, warn });
  if (kind !== "json") return plain[kind];
  const unnamed = named === null && { [`${prefix}schemas.enable`]: "false" };
  const keepsNulls = named === null && !(`${prefix}replace.null.with.default` in config);
  const settings = parseConfig(jsonSettings, { ...unnamed, ...config }, prefix);
  const options: JsonOptions = {
    schemas: settings["schemas.enable"],
    decimals: settings["decimal.format"],
    defaults: keepsNulls ? "missing" : settings["replace.null.with.default"],
    isKey: side === "key",
  };
  const isSaid = named !== null || `${prefix}schemas.enable` in config;
  const json = isSaid ? jsonConverter(options) : plainOrEnvelope(options);
  const isBare = named === null && side === "key" && !settings["schemas.enable"];
  return isBare ? textsOrJson(json) : json;
}

/** A pasted configuration often names no converter, since its worker's was Kafka's default, which has schemas. Taken as plain
 *  JSON, its records would become rows of two columns, "schema" and "payload". */
function plainOrEnvelope(options: JsonOptions): Converter {
  const [bare, enveloped] = [false, true].map((schemas) => jsonConverter({ ...options, schemas }));
  return {
    ...bare,
    decode(topic, wire) {
      const text = wire === null ? null : textOf(wire);
      try {
        if (text !== null && /^\s*\{\s*("payload".*)?"schema"/s.test(text))
          return enveloped.decode(topic, text);
      } catch (thrown) {
        // With a valid schema it is an envelope, also if its payload does not fit.
        if (!(thrown instanceof Mismatch) || thrown.path.startsWith("/payload")) throw thrown;
      }
      return bare.decode(topic, text);
    },
  };
}

/** Most keys are bare texts, which JSON alone would refuse. */
function textsOrJson(json: Converter): Converter {
  return {
    encode: (topic, schema, value) =>
      typeof value === "string" ? value : json.encode(topic, schema, value),
    decode(topic, wire) {
      try {
        const isObject = wire !== null && textOf(wire).startsWith("{");
        return isObject ? json.decode(topic, wire) : { value: wire && textOf(wire) };
      } catch {
        return { value: wire };
      }
    },
  };
}

function guarded(side: Side, converter: Converter): Converter {
  const [write, read] = [`write the ${side}`, `read the ${side}`];
  return {
    encode: (topic, schema, value) =>
      asDataError(() => converter.encode(topic, schema, value), write),
    decode: (topic, wire, headers) =>
      asDataError(() => converter.decode(topic, wire, headers), read),
  };
}
