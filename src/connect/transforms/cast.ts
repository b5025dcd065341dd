// Kafka's Cast. Numbers are narrowed as Java narrows them: a fraction is cut off, and an integer keeps its low bits.

import { setMember } from "../../bytes/numeric-names.ts";
import { list } from "../config.ts";
import { shortestFloat, valueText } from "../converters/value-text.ts";
import type { Typed } from "../converters/wire.ts";
import { DataError, int64, kindOf, logical, memberOf, type Schema } from "../data.ts";
import { defaultsSetting, defineSided, membersOf, schemaChange } from "./transform.ts";

const targets = [
  "int8",
  "int16",
  "int32",
  "int64",
  "float32",
  "float64",
  "boolean",
  "string",
] as const;
type Target = (typeof targets)[number];

const spec = list({
  required: true,
  doc: `Pairs such as age:int32, or one type for the whole: ${targets.join(", ")}.`,
  check(items) {
    const pairs = items.map(pairOf);
    if (pairs.length === 0 || pairs.some(([, type]) => !targets.includes(type)))
      return `must be a type or pairs such as age:int32, of ${targets.join(", ")}`;
    const isMixed = pairs.length > 1 && pairs.some(([field]) => field === null);
    return isMixed ? "must not have anything beside a type for the whole" : null;
  },
});

export const cast = defineSided({ spec, ...defaultsSetting }, (settings) => {
  const casts = new Map(settings.spec.map(pairOf));
  const whole = casts.get(null);
  const castSchema = schemaChange((schema) => {
    const isLogical = Object.values<unknown>(logical).includes(schema.name);
    if (whole !== undefined) return { ...(!isLogical && schema), ...schemaAs(schema, whole) };
    const fields = schema.fields!.map(({ name, schema: own }) => {
      return { name, schema: casts.has(name) ? schemaAs(own, casts.get(name)!) : own };
    });
    return { ...schema, fields };
  });
  return (part) => {
    if (part.value === null) return part;
    if (whole !== undefined)
      return { value: valueAs(part, whole), schema: castSchema(part.schema) };
    const value = { ...membersOf(part, settings) };
    for (const [name, target] of casts as Map<string, Target>) {
      const schema = part.schema?.fields!.find((field) => field.name === name)?.schema;
      if (part.schema === undefined || schema !== undefined)
        setMember(value, name, valueAs({ schema, value: memberOf(value, name) }, target));
    }
    return { schema: castSchema(part.schema), value };
  };
});

function pairOf(item: string): [field: string | null, type: Target] {
  const colon = item.indexOf(":");
  const type = item
    .slice(colon + 1)
    .trim()
    .toLowerCase() as Target;
  return [colon < 0 ? null : item.slice(0, colon).trim(), type];
}

function schemaAs(schema: Schema, type: Target): Schema {
  const standIn = valueAs({ schema, value: schema.default ?? null }, type);
  return { type, optional: schema.optional, default: standIn ?? undefined };
}

function valueAs({ schema, value }: Typed, target: Target): unknown {
  if (value === null) return null;
  if (typeof value === "object") {
    const hasText = value instanceof Uint8Array || value instanceof Date;
    if (hasText && target === "string") return valueText(schema, value);
    throw new DataError(`it cannot cast ${kindOf(value)} to ${target}`);
  }
  if (target === "string") return valueText(schema, value);
  const isDecimal = schema?.name === logical.decimal;
  if (typeof value === "string" && !isDecimal) return textAs(value, target);
  if (target === "float64" && schema?.type === "float32") return Math.fround(Number(value));
  if (target === "float64") return Number(value);
  if (target === "float32") return shortestFloat(Number(value));
  const bits = target === "boolean" ? 64 : Number(target.slice(3));
  const whole = isDecimal
    ? BigInt((value as string).split(".")[0])
    : wholeOf(value as number, { schema, bits });
  return target === "boolean" ? whole !== 0n : int64(BigInt.asIntN(bits, whole));
}

/** A float that is too large becomes the largest int32 or int64 first. */
function wholeOf(
  value: number | bigint | boolean,
  { schema, bits }: { schema: Schema | undefined; bits: number },
): bigint {
  const isFloat = schema?.type.startsWith("float") ?? !Number.isSafeInteger(value);
  if (typeof value !== "number" || !isFloat) return BigInt(value);
  if (Number.isNaN(value)) return 0n;
  const end = 2n ** BigInt(Math.max(bits, 32) - 1);
  return value >= end ? end - 1n : value <= -end ? -end : BigInt(Math.trunc(value));
}

function textAs(text: string, target: Exclude<Target, "string">): unknown {
  if (target === "boolean") return text.toLowerCase() === "true";
  if (target.startsWith("float")) {
    if (/^[+-]?(NaN|Infinity|(\d+(\.\d*)?|\.\d+)([eE][+-]?\d+)?)$/.test(text.trim()))
      return target === "float32" ? shortestFloat(Number(text)) : Number(text);
  } else if (/^[+-]?\d{1,40}$/.test(text)) {
    const whole = BigInt(text);
    if (BigInt.asIntN(Number(target.slice(3)), whole) === whole) return int64(whole);
  }
  throw new DataError(`it cannot cast a string to ${target}: it is no such number`);
}
