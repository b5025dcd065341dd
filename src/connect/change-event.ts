// Debezium's change events, for those who take them: {before, after, source, op, ...}.

import { isStruct, type ConnectRecord, type Schema, type Struct } from "./data.ts";

export interface ChangeEvent extends Struct {
  /** read, create, update, delete, truncate, message */
  readonly op: "r" | "c" | "u" | "d" | "t" | "m";
  readonly before?: Struct | null;
  readonly after?: Struct | null;
  readonly source: Struct;
}

/** The record's value, if it is such an event. It is known by its shape, since it may have come without a schema. */
export function changeEventOf({ value }: ConnectRecord): ChangeEvent | null {
  if (!isStruct(value) || !isStruct(value["source"])) return null;
  const isEvent = typeof value["op"] === "string" && /^[rcudtm]$/.test(value["op"]);
  return isEvent && ("after" in value || "ts_ms" in value) ? (value as ChangeEvent) : null;
}

/** Of `before` and `after`. */
export const rowSchemaOf = (envelope: Schema | undefined): Schema | undefined =>
  envelope?.fields?.find(({ name }) => name === "after")?.schema;

/** What stands for a large value that an update left as it was, and that PostgreSQL therefore does not send. */
export const unavailableValue = "__debezium_unavailable_value";
const unavailableBytes = new TextEncoder().encode(unavailableValue);

/** With a field's name behind it: that field stands for such a value, though its type can hold no placeholder. */
export const unavailableHeader = "__rivulet.unavailable.";

/** On the event that makes a row anew under a changed key. */
export const oldKeyHeader = "__debezium.oldkey";

export const hasNewKey = ({ headers }: ConnectRecord): boolean =>
  headers?.some(({ key }) => key === oldKeyHeader) === true;

/** What tells whether a field of the record's row only stands for a large value. */
export function unavailableIn(record: ConnectRecord): (name: string, value: unknown) => boolean {
  const keys = new Set(record.headers?.map(({ key }) => key));
  return (name, value) =>
    isPlaceholder(value) || (keys.size > 0 && keys.has(unavailableHeader + name));
}

/** The placeholder as a text, as a map's entry, as an array's one item, or as its bytes, also in an array of numbers. */
function isPlaceholder(given: unknown): boolean {
  let value = given;
  // A record may be deeper than Deno's stack.
  while (Array.isArray(value) && value.length === 1) value = value[0];
  if (isStruct(value)) return value[unavailableValue] === unavailableValue;
  if (!Array.isArray(value) && !(value instanceof Uint8Array)) return value === unavailableValue;
  const items: ArrayLike<unknown> = value;
  return (
    items.length === unavailableBytes.length &&
    unavailableBytes.every((byte, at) => byte === items[at])
  );
}

/** The days that stand for PostgreSQL's dates -infinity and infinity. Both are negative: Debezium's overflow an int32. */
export const infiniteDays = [-2_147_472_691, -2_147_472_692] as const;

/** From here on, Debezium's ms and microseconds stand for infinity. */
export const infiniteUnits = 9_223_372_036_825_200_000n;
