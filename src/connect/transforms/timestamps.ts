// Kafka's TimestampConverter and TimestampRouter. Both work in UTC.

import { faultOf, oneOf, text, type ConfigOf } from "../config.ts";
import { dayMs, instantOf } from "../converters/value-text.ts";
import type { Typed } from "../converters/wire.ts";
import { DataError, dateSchema, int64, kindOf, memberOf, timeSchema } from "../data.ts";
import { timestampSchema, type ConnectRecord, type Schema } from "../data.ts";
import { timePattern, type TimePattern } from "../time-pattern.ts";
import { defaultsSetting, define, defineSided, membersOf } from "./transform.ts";
import { refuseSetting, schemaChange } from "./transform.ts";

const isPattern = (pattern: string) => faultOf(() => timePattern(pattern));

const schemas = {
  string: { type: "string" },
  unix: { type: "int64" },
  Date: dateSchema,
  Time: timeSchema,
  Timestamp: timestampSchema,
} satisfies Record<string, Schema>;

const nanosIn = {
  seconds: 10n ** 9n,
  milliseconds: 10n ** 6n,
  microseconds: 1_000n,
  nanoseconds: 1n,
};

const converterSettings = {
  field: text({ default: "", doc: "The field with the time. Left out: the whole." }),
  "target.type": oneOf(["string", "unix", "Date", "Time", "Timestamp"], {
    required: true,
    doc: "What it becomes.",
  }),
  format: text({ check: isPattern, doc: "The date pattern of texts, read or written." }),
  "unix.precision": oneOf(["seconds", "milliseconds", "microseconds", "nanoseconds"], {
    default: "milliseconds",
    doc: "The unit of numbers, read or written.",
  }),
  ...defaultsSetting,
};

type Conversion = ConfigOf<typeof converterSettings> & { readonly pattern: TimePattern | null };

export const timestampConverter = defineSided(converterSettings, (settings) => {
  const { field, format, "target.type": target } = settings;
  if (target === "string" && format === null) refuseSetting("format", "is required for strings");
  const conversion = { ...settings, pattern: format === null ? null : timePattern(format) };
  const retyped = ({ optional }: Schema): Schema => ({ ...schemas[target], optional });
  const converted = schemaChange((whole) => {
    if (field === "") return retyped(whole);
    const fields = whole.fields?.map((one) =>
      one.name === field ? { name: field, schema: retyped(one.schema) } : one,
    );
    return { ...whole, default: undefined, fields };
  });
  return (part) => {
    const schema = converted(part.schema);
    if (field === "" || part.value === null) return { schema, value: convert(part, conversion) };
    const members = membersOf(part, settings);
    const own = part.schema?.fields!.find(({ name }) => name === field)?.schema;
    if (part.schema !== undefined && own === undefined) return { schema, value: members };
    const time = convert({ schema: own, value: memberOf(members, field) }, conversion);
    return { schema, value: { ...members, [field]: time } };
  };
});

function convert(part: Typed, conversion: Conversion): unknown {
  if (part.value === null) return null;
  const ms = msOf(part, conversion);
  const target = conversion["target.type"];
  if (target === "unix")
    return int64((BigInt(ms) * nanosIn.milliseconds) / nanosIn[conversion["unix.precision"]]);
  if (Number.isNaN(new Date(ms).getTime()))
    throw new DataError("the time is beyond the year 275760: is unix.precision right?");
  if (target === "string") return conversion.pattern!.format(ms);
  const days = Math.floor(ms / dayMs);
  const kept = { Date: days * dayMs, Time: ms - days * dayMs, Timestamp: ms }[target];
  if (part.schema === undefined) return new Date(kept);
  return target === "Date" ? days : kept;
}

function msOf({ schema, value }: Typed, conversion: Conversion): number {
  const instant = instantOf(schema, value);
  if (instant !== null) return instant;
  if (typeof value === "string") {
    const ms = conversion.pattern?.parse(value) ?? null;
    if (ms !== null) return ms;
    throw new DataError(
      `the time does not fit the format ${conversion.format ?? "(none is given)"}`,
    );
  }
  const isWhole = typeof value === "bigint" || Number.isInteger(value);
  if (!isWhole || (schema !== undefined && schema.type !== "int64"))
    throw new DataError(
      `a time must be a string, an int64 or a date, got ${schema?.type ?? kindOf(value)}`,
    );
  const nanos = BigInt(value as number) * nanosIn[conversion["unix.precision"]];
  return Number(nanos / nanosIn.milliseconds);
}

export const timestampRouter = define(
  {
    "topic.format": text({ default: "${topic}-${timestamp}", doc: "The new topic." }),
    "timestamp.format": text({ default: "yyyyMMdd", check: isPattern, doc: "A date pattern." }),
  },
  (settings) => {
    const pattern = timePattern(settings["timestamp.format"]);
    return (record: ConnectRecord) => {
      const { timestamp } = record;
      if (timestamp === undefined) throw new DataError("the record has no timestamp");
      const topic = settings["topic.format"].replaceAll(/\$\{(topic|timestamp)\}/g, (_, name) =>
        name === "topic" ? record.topic : pattern.format(timestamp),
      );
      return { ...record, topic };
    };
  },
);
