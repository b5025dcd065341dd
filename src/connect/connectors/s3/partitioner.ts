// In which folder a record's file lies, and which time a record has.

import { parseIsoTime } from "../../../iso-time.ts";
import { dayMs, instantOf, valueText } from "../../converters/value-text.ts";
import type { Typed } from "../../converters/wire.ts";
import { DataError, isStruct, memberOf, type SinkRecord } from "../../data.ts";
import { meaningOf } from "../../meaning.ts";
import { offsetsOf, timePattern } from "../../time-pattern.ts";
import type { S3Settings } from "./settings.ts";

export interface Partitioner {
  /** Folders go by time. */
  readonly isTimed: boolean;
  /** Below the topic's. Throws DataError. */
  folderOf(record: SinkRecord, ms: number): string;
}

const daily = "'year'=YYYY/'month'=MM/'day'=dd";
const paths = { Daily: daily, Hourly: `${daily}/'hour'=HH` };
/** Of one field in a folder's name; a whole key has at most 1,024 bytes. */
const stepBytesMax = 200;

export function partitionerOf(config: S3Settings): Partitioner {
  const kind = config["partitioner.class"];
  if (kind === "Default")
    return { isTimed: false, folderOf: ({ origin }) => `partition=${origin.partition}` };
  if (kind === "Field") {
    const names = config["partition.field.name"];
    return {
      isTimed: false,
      folderOf: (record) => names.map((name) => `${name}=${stepOf(record, name)}`).join("/"),
    };
  }
  const pattern = timePattern(
    kind === "TimeBased" ? config["path.format"]! : paths[kind],
    config.timezone,
  );
  // The pattern itself rounds to days and hours, also where the clocks change.
  const durationMs = kind === "TimeBased" ? config["partition.duration.ms"] : -1;
  const roundDown = roundingOf(config);
  let last = { second: NaN, folder: "" };
  return {
    isTimed: true,
    folderOf(_record, ms) {
      const second = Math.floor(ms / 1_000);
      if (second !== last.second)
        last = { second, folder: pattern.format(roundDown(second * 1_000, durationMs)) };
      return last.folder;
    },
  };
}

/** The last time at or before `ms` when the zone's clocks showed a multiple of the duration. */
export function roundingOf({ timezone }: S3Settings): (ms: number, durationMs: number) => number {
  const offsetAt = offsetsOf(timezone);
  return (ms, durationMs) => {
    if (durationMs <= 0) return ms;
    const local = Math.floor((ms + offsetAt(ms) * 60_000) / durationMs) * durationMs;
    return local - offsetAt(local - offsetAt(ms) * 60_000) * 60_000;
  };
}

/** ms since 1970, by timestamp.extractor. Throws DataError. */
export function timeOf(record: SinkRecord, config: S3Settings, now: number): number {
  const extractor = config["timestamp.extractor"];
  if (extractor === "Wallclock") return now;
  const ms =
    extractor === "Record"
      ? (record.timestamp ?? NaN)
      : msOf(fieldOf(record, config["timestamp.field"]));
  if (Math.abs(ms) < 253e12) return ms;
  throw new DataError(
    `The record has no time of the years up to 9999 in ${extractor === "Record" ? "its timestamp" : config["timestamp.field"]}`,
  );
}

function msOf({ schema, value }: Typed): number {
  if (typeof value === "string") return msOfText(value);
  // Number() would make 1970 of true and of a list.
  if (typeof value !== "number" && typeof value !== "bigint" && !(value instanceof Date))
    return NaN;
  const meaning = schema && meaningOf(schema);
  if (meaning?.kind === "date") return Number(value) * dayMs;
  if (meaning?.kind === "timestamp") return Math.floor(Number(value) / 10 ** (meaning.digits - 3));
  return instantOf(schema, value) ?? Number(value);
}

function msOfText(given: string): number {
  // ISO 8601 allows a decimal comma and an offset without minutes, which Date.parse does not.
  const text = given.replace(/(?<=:\d\d),(?=\d)/, ".").replace(/:[\d.]+[+-]\d\d$/, "$&:00");
  // Without an offset, Date.parse would take the zone of whichever node runs the task.
  const lacksOffset = /:[\d.]+$/.test(text) && !/[+-]\d\d:\d\d$/.test(text);
  return parseIsoTime(lacksOffset ? `${text}Z` : text) ?? NaN;
}

/** Escaped as Hive does, so that a value cannot name another folder. */
function stepOf(record: SinkRecord, name: string): string {
  const { schema, value } = fieldOf(record, name);
  if (value === null) return "__HIVE_DEFAULT_PARTITION__";
  const step = valueText(schema, value)
    .toWellFormed()
    .replaceAll(/[\p{Cc}"#%/:=?\\[\]^{}]/gu, encodeURIComponent);
  if (typeof value !== "object" && new TextEncoder().encode(step).length <= stepBytesMax)
    return step;
  throw new DataError(
    `The field ${name} must be a number, a boolean or a text of at most ${stepBytesMax} bytes, to name a folder`,
  );
}

function fieldOf(record: SinkRecord, path: string): Typed {
  // Flatten leaves names with dots.
  const isFlat = isStruct(record.value) && Object.hasOwn(record.value, path);
  return (isFlat ? [path] : path.split(".")).reduce<Typed>(
    ({ schema, value }, name) => ({
      schema: schema?.fields?.find((field) => field.name === name)?.schema,
      value: isStruct(value) ? memberOf(value, name) : null,
    }),
    { schema: record.valueSchema, value: record.value },
  );
}
