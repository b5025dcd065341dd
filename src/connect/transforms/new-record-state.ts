// Debezium's ExtractNewRecordState: a change event becomes the row as it is now.
//
// Unlike Debezium's, it also takes events that came without a schema. Other records pass as they are.

import { setMember } from "../../bytes/numeric-names.ts";
import { changeEventOf, rowSchemaOf, type ChangeEvent } from "../change-event.ts";
import { bool, list, oneOf, text, type ConfigOf, type RawConfig } from "../config.ts";
import { isStruct, memberOf, oncePerSchema, optional } from "../data.ts";
import type { ConnectRecord, Header, Schema } from "../data.ts";
import { defaultsSetting, define, fieldOf, membersOf, withFields } from "./transform.ts";

const modes = [
  "drop",
  "tombstone",
  "rewrite",
  "rewrite-with-tombstone",
  "delete-to-tombstone",
] as const;
const pairs = "such as op, table, source.ts_ms or source.lsn:position";

const table = {
  "delete.tombstone.handling.mode": oneOf(modes, {
    doc: "What becomes of a delete and of the tombstone behind it. Default: tombstone.",
  }),
  "delete.handling.mode": oneOf(["drop", "none", "rewrite"], { doc: "The older way to say it." }),
  "drop.tombstones": bool({ doc: "Goes with delete.handling.mode." }),
  "add.fields": list({ doc: `Members of the event that are added to the row, ${pairs}.` }),
  "add.fields.prefix": text({ default: "__", doc: "Before their names." }),
  "add.headers": list({ doc: `Members of the event that become headers, ${pairs}.` }),
  "add.headers.prefix": text({ default: "__", doc: "Before their names." }),
  "route.by.field": text({
    doc: "A field of the row whose value becomes the topic, unless it is null or blank.",
  }),
  ...defaultsSetting,
};
type Settings = ConfigOf<typeof table>;

interface Handling {
  readonly deletes: "drop" | "null" | "rewrite";
  readonly tombstones: "drop" | "keep";
}

const handlings: Readonly<Record<(typeof modes)[number], Handling>> = {
  drop: { deletes: "drop", tombstones: "drop" },
  tombstone: { deletes: "null", tombstones: "drop" },
  rewrite: { deletes: "rewrite", tombstones: "drop" },
  "rewrite-with-tombstone": { deletes: "rewrite", tombstones: "keep" },
  "delete-to-tombstone": { deletes: "null", tombstones: "drop" },
};

interface Addition {
  readonly name: string;
  readonly path: readonly string[];
}

export const extractNewRecordState = define(table, (settings) => {
  const { deletes, tombstones } = handlingOf(settings);
  const fields = additionsOf(settings["add.fields"], settings["add.fields.prefix"]);
  const headers = additionsOf(settings["add.headers"], settings["add.headers.prefix"]);
  const schemaOf = oncePerSchema((envelope) => widened(envelope, { fields, deletes }));
  // Debezium's puts defaults in only by the InsertField with which it adds __deleted.
  const defaults = deletes === "rewrite" ? settings : { "replace.null.with.default": false };
  return (record: ConnectRecord) => {
    if (record.value === null) return tombstones === "keep" ? withHeaders(record, headers) : null;
    const event = changeEventOf(record);
    if (event === null) return record;
    const isDelete = event.op === "d";
    if (event.op === "t" || event.op === "m" || (isDelete && deletes === "drop")) return null;
    const given = isDelete ? event.before : event.after;
    const schema = rowSchemaOf(record.valueSchema);
    const row = given ? { ...membersOf({ schema, value: given }, defaults) } : {};
    const route = settings["route.by.field"];
    const place = route === null ? null : (memberOf(row, route) as string | number | null);
    const topic = place === null || String(place).trim() === "" ? record.topic : String(place);
    const routed = { ...withHeaders(record, headers), topic };
    if (isDelete && deletes === "null") return { ...routed, value: null, valueSchema: undefined };
    if (deletes === "rewrite") row["__deleted"] = String(isDelete);
    for (const { name, path } of fields) setMember(row, name, valueAt(event, path));

    return { ...routed, value: row, valueSchema: schema && schemaOf(record.valueSchema!) };
  };
});

/** Of a connector's settings. Else an impossible name is their fault, and to tolerate it would drop every record. */
export const routesByRow = (raw: RawConfig): boolean =>
  Object.keys(raw).some((name) => name.endsWith(".route.by.field"));

function handlingOf(settings: Settings): Handling {
  const { "delete.handling.mode": old, "drop.tombstones": drops } = settings;
  const mode = settings["delete.tombstone.handling.mode"];
  if (mode !== null || (old === null && drops === null)) return handlings[mode ?? "tombstone"];
  return {
    deletes: old === "none" ? "null" : (old ?? "drop"),
    tombstones: drops === false ? "keep" : "drop",
  };
}

/** A bare name is of the event, of its transaction, or else of its source. */
function additionsOf(items: readonly string[], prefix: string): Addition[] {
  return items.map((item) => {
    const [reference, name = reference.replaceAll(".", "_")] = item.split(":");
    const isOwn = reference.includes(".") || /^(op|ts_[mun]s)$/.test(reference);
    const parent = /^(id|total_order|data_collection_order)$/.test(reference)
      ? "transaction"
      : "source";
    return { name: prefix + name, path: isOwn ? reference.split(".") : [parent, reference] };
  });
}

function widened(
  envelope: Schema,
  { fields, deletes }: { fields: readonly Addition[]; deletes: Handling["deletes"] },
): Schema {
  const row = rowSchemaOf(envelope)!;
  const added = fields.map(({ name, path }) => ({ name, schema: schemaAt(envelope, path) }));
  if (deletes === "rewrite")
    added.unshift({ name: "__deleted", schema: optional({ type: "string" }) });
  return withFields(row, [...row.fields!, ...added]);
}

function withHeaders(record: ConnectRecord, additions: readonly Addition[]): ConnectRecord {
  if (additions.length === 0) return record;
  const { value: event, valueSchema } = record;
  const added = additions.flatMap(({ name: key, path }): Header[] => {
    if (event === null) return path.join() === "op" ? [{ key, value: "d" }] : [];
    const schema = valueSchema && schemaAt(valueSchema, path);
    return [{ key, schema, value: valueAt(event as ChangeEvent, path) }];
  });
  return { ...record, headers: [...(record.headers ?? []), ...added] };
}

const schemaAt = (envelope: Schema, path: readonly string[]): Schema =>
  optional({ ...path.reduce(fieldOf, envelope), default: undefined });

const valueAt = (event: ChangeEvent, path: readonly string[]): unknown =>
  path.reduce<unknown>((parent, name) => (isStruct(parent) ? memberOf(parent, name) : null), event);
