// What a record does to a table. A change event is taken for what it says, with no transform.

import { changeEventOf, hasNewKey, rowSchemaOf, unavailableIn } from "../../change-event.ts";
import { readableJson } from "../../converters/readable.ts";
import type { Typed } from "../../converters/wire.ts";
import { DataError, isStruct, kindOf, memberOf, type Schema, type SinkRecord } from "../../data.ts";
import { confluentClass, type SinkSettings, type SqlSinkContext } from "./sink-settings.ts";

export interface Member extends Typed {
  readonly name: string;
}

export interface Change {
  /** Its name, with its schema's before it or not. */
  readonly table: readonly string[];
  readonly kind: "insert" | "upsert" | "update" | "delete" | "truncate";
  readonly key: readonly Member[];
  /** Without those of the key. */
  readonly others: readonly Member[];
  /** It is a change event's. */
  readonly isCaptured?: boolean;
  /** Of an update that stands for an upsert: what to say if it finds no row. */
  readonly faultIfMissing?: string | undefined;
}

const coordinates: readonly Schema[] = [{ type: "string" }, { type: "int32" }, { type: "int64" }];
const coordinateNames = ["__connect_topic", "__connect_partition", "__connect_offset"];

/** null: nothing. Throws DataError. */
export function changeOf(record: SinkRecord, context: SqlSinkContext): Change | null {
  const { config } = context;
  const event = changeEventOf(record);
  const table = tableOf(record.topic, context);
  if (event?.op === "m") return null;
  if (event?.op === "t")
    return config["truncate.enabled"] ? { table, kind: "truncate", key: [], others: [] } : null;
  const isCaptured = event !== null;
  if (record.value === null || event?.op === "d")
    return config["delete.enabled"]
      ? { table, kind: "delete", key: keyOf(record, [], config), others: [], isCaptured }
      : null;
  const row = event
    ? { schema: rowSchemaOf(record.valueSchema), value: event.after }
    : { schema: record.valueSchema, value: record.value };
  if (!isStruct(row.value))
    throw new DataError(
      `A row must be a struct or an object, got ${kindOf(row.value)}: see to value.converter, or use HoistField`,
    );
  const members = membersOf(row);
  const key = keyOf(record, members, config);
  const [keyNames, isUnavailable] = [namesOf(key), unavailableIn(record)];
  const wanted = members.filter(
    ({ name }) => !keyNames.has(name) && isWanted(name, record.topic, config),
  );
  const others = wanted.filter(({ name, value }) => !isUnavailable(name, value));
  if (key.length + others.length === 0) throw new DataError("The record has no field to write");
  const lacking = wanted.find((one, at) => one !== others[at])?.name;
  const lack =
    lacking &&
    `A new row of ${table.join(".")} lacks ${lacking}, a large value that PostgreSQL did not send. At the source, run ALTER TABLE … REPLICA IDENTITY FULL and update that row; here, pass over this record, or name the field in field.exclude.list`;
  const isAppended = config["insert.mode"] === "insert" || config["pk.mode"] === "kafka";
  // The row of an old key is no help: its delete may be in another partition, and long done.
  if (lack && (isAppended || hasNewKey(record))) throw new DataError(lack);
  // The row should be there, with the large value that the event leaves out; an INSERT would stumble over its NOT NULL.
  const isPartial = lack && config["insert.mode"] === "upsert";
  return {
    table,
    kind: isPartial ? "update" : config["insert.mode"],
    key,
    others,
    isCaptured,
    faultIfMissing: isPartial ? lack : undefined,
  };
}

/** Each key's last state, by table, with deletes first. */
export function reduced(changes: readonly Change[]): Change[] {
  const last = new Map<string, Change>();
  for (const change of changes) {
    const table = change.table.join(".");
    if (change.kind === "truncate")
      for (const [id, one] of last) if (one.table.join(".") === table) last.delete(id);
    const id = `${table} ${identityOf(change)}`;
    const before = last.get(id);
    if (change.kind === "delete") {
      // It stays also if the row comes again, which may then lack some of its old columns.
      last.set(`${id} deleted`, change);
      last.delete(id);
    } else if (before !== undefined) last.set(id, merged(before, change));
    else if (change.kind !== "update" || change.faultIfMissing || !last.has(`${id} deleted`))
      last.set(id, change);
  }
  const order = ["truncate", "delete", "upsert", "update"];
  const groups = Map.groupBy(last.values(), ({ table }) => table.join(".")).values();
  return [...groups].flatMap((group) =>
    group.sort((one, other) => order.indexOf(one.kind) - order.indexOf(other.kind)),
  );
}

/** Equal for changes of one row, in whatever order a key without a schema has its members. */
export function identityOf({ key }: Change): string {
  const pairs = key.map(({ name, value }) => [name.toLowerCase(), value] as const);
  return readableJson({ value: pairs.sort(([one], [other]) => (one < other ? -1 : 1)) });
}

export const namesOf = (members: readonly Member[]): Set<string> =>
  new Set(members.map(({ name }) => name));

function merged(before: Change, change: Change): Change {
  const changed = namesOf(change.others);
  const kept = before.others.filter(({ name }) => !changed.has(name));
  const kind = before.kind === "upsert" ? "upsert" : change.kind;
  return { ...change, kind, others: [...change.others, ...kept] };
}

/** Confluent's sink takes a topic's dots for those of SCHEMA.TABLE; Debezium's makes underscores of them. */
function tableOf(topic: string, { config, raw }: SqlSinkContext): string[] {
  const name = raw["connector.class"] === confluentClass ? topic : topic.replaceAll(".", "_");
  return config["table.name.format"]
    .replaceAll("${topic}", () => name)
    .split(".")
    .slice(-2);
}

function membersOf({ schema, value }: Typed): Member[] {
  const struct = value as Record<string, unknown>;
  if (schema?.fields === undefined)
    return Object.entries(struct).map(([name, own]) => ({ name, value: own ?? null }));
  return schema.fields.map((field) => ({ ...field, value: memberOf(struct, field.name) }));
}

function keyOf(record: SinkRecord, row: readonly Member[], config: SinkSettings): Member[] {
  const { "pk.mode": mode, "pk.fields": names } = config;
  const { topic, partition, offset } = record.first ?? record.origin;
  if (mode === "none") return [];
  if (mode === "kafka")
    return [topic, partition, offset].map((value, at) => ({
      name: names.at(at) ?? coordinateNames[at],
      schema: coordinates[at],
      value,
    }));
  const members = mode === "record_value" ? row : keyMembersOf(record, names);
  const key =
    names.length === 0
      ? [...members]
      : names.map((name) => members.find((one) => one.name === name) ?? { name, value: null });
  const missing = key.find(({ value }) => value === null);
  if (missing === undefined && key.length > 0) return key;
  throw new DataError(
    `The row's key lacks ${missing?.name ?? "fields"}: see to pk.mode and pk.fields`,
  );
}

function keyMembersOf(
  { key = null, keySchema: schema }: SinkRecord,
  names: readonly string[],
): Member[] {
  if (isStruct(key)) return membersOf({ schema, value: key });
  if (key === null)
    throw new DataError(
      "The record has no key, and pk.mode is record_key. A captured table without a primary key needs message.key.columns at the source",
    );
  if (names.length === 1) return [{ name: names[0], schema, value: key }];
  throw new DataError(`The record's key is ${kindOf(key)}: name its one column in pk.fields`);
}

function isWanted(name: string, topic: string, config: SinkSettings): boolean {
  const { "fields.whitelist": only, "field.exclude.list": never } = config;
  const isIn = (list: readonly string[]) =>
    list.length > 0 && (list.includes(name) || list.includes(`${topic}:${name}`));
  return !isIn(never) && (only.length === 0 || isIn(only));
}
