// A record as a document: its id, its fields, and the mapping that its schema asks for.

import { changeEventOf, hasNewKey, rowSchemaOf, unavailableIn } from "../../change-event.ts";
import { readableJson } from "../../converters/readable.ts";
import {
  DataError,
  isStruct,
  type ConnectRecord,
  type Schema,
  type SchemaType,
  type Struct,
} from "../../data.ts";
import { meaningOf } from "../../meaning.ts";

const idBytesMax = 512;

/** A key of one field, as a change event has it, is that field's value; one of several is JSON. Throws DataError. */
export function idOf(key: unknown): string {
  const members = isStruct(key) ? Object.values(key) : [];
  // As ValueToKey makes it of missing fields: each such record would replace the one before.
  if (members.length > 0 && members.every((member) => member === null))
    throw new DataError("The key's fields are all null: see to the key, or set key.ignore=true");
  const part = members.length === 1 ? members[0] : key;
  const value = part instanceof Uint8Array ? part.toBase64() : part;
  const id = typeof value === "string" ? value : readableJson({ value });
  // The cluster would refuse the whole request.
  if (id === "" || (id.length * 3 > idBytesMax && new TextEncoder().encode(id).length > idBytesMax))
    throw new DataError(
      `A document's id must have 1 to ${idBytesMax} bytes: see to the key, or set key.ignore=true`,
    );
  return id;
}

/** Lucene stores half of a sign as U+FFFD. With two names that differ only so, the shard fails and cannot be opened again.
 *  Throws DataError. */
export function refuseBrokenNames(document: string): void {
  // A half is always escaped, and a whole sign never.
  if (!document.includes("\\ud")) return;
  JSON.parse(document, (name, value: unknown) => {
    if (name.isWellFormed()) return value;
    throw new DataError("A field's name has half of a sign, such as an emoji that was cut");
  });
}

/** Without the large values that PostgreSQL did not send, which only a merge into the old document keeps. Throws DataError. */
export function withoutUnavailable(
  record: ConnectRecord,
  method: "insert" | "upsert",
): ConnectRecord {
  const [event, schema] = [changeEventOf(record), record.valueSchema];
  if (event === null || !isStruct(event.after)) return availableRow(record, method);
  const row = availableRow(
    { ...record, value: event.after, valueSchema: rowSchemaOf(schema) },
    method,
  );
  if (row.value === event.after) return record;
  const fields = schema?.fields?.map((field) =>
    field.name === "after" ? { ...field, schema: row.valueSchema! } : field,
  );
  return {
    ...record,
    value: { ...event, after: row.value },
    valueSchema: schema && fields ? { ...schema, fields } : schema,
  };
}

function availableRow(record: ConnectRecord, method: "insert" | "upsert"): ConnectRecord {
  const [row, schema] = [record.value as Struct, record.valueSchema];
  const isUnavailable = unavailableIn(record);
  const lacking = Object.keys(row).filter((name) => isUnavailable(name, row[name]));
  if (lacking.length === 0) return record;
  if (method === "insert" || hasNewKey(record))
    throw new DataError(
      `The document lacks ${lacking[0]}, a large value that PostgreSQL did not send. At the source, run ALTER TABLE … REPLICA IDENTITY FULL and update that row; here, pass over this record${hasNewKey(record) ? "" : ", or set write.method=upsert"}`,
    );
  const left = new Set(lacking);
  const fields = schema?.fields?.filter(({ name }) => !left.has(name));
  return {
    ...record,
    value: Object.fromEntries(Object.entries(row).filter(([name]) => !left.has(name))),
    valueSchema: schema && fields ? { ...schema, fields } : schema,
  };
}

const types: Partial<Record<SchemaType, string>> = {
  boolean: "boolean",
  int8: "byte",
  int16: "short",
  int32: "integer",
  int64: "long",
  float32: "float",
  float64: "double",
  bytes: "binary",
};

/** undefined: left to the cluster, which sees it from the first document. */
export function mappingOf(schema: Schema): object | undefined {
  const meaning = meaningOf(schema);
  if (meaning?.kind === "decimal") return { type: "double" };
  if (
    meaning?.kind === "zoned timestamp" ||
    (meaning?.kind === "timestamp" && meaning.digits === 3)
  )
    return { type: "date" };
  if (schema.items !== undefined) return mappingOf(schema.items);
  if (schema.fields !== undefined)
    return {
      properties: Object.fromEntries(schema.fields.map((one) => [one.name, mappingOf(one.schema)])),
    };
  // Said, or a text that looks like a date would make its field one.
  if (schema.type === "string")
    return { type: "text", fields: { keyword: { type: "keyword", ignore_above: 256 } } };
  return schema.type === "map" ? undefined : { type: types[schema.type] };
}

export interface Mapping {
  readonly _meta?: Readonly<Record<string, unknown>>;
  readonly _data_stream_timestamp?: { readonly enabled: boolean };
  readonly type?: string;
  readonly properties?: Readonly<Record<string, Mapping>>;
  readonly enabled?: boolean;
  readonly dynamic?: string;
  readonly dynamic_templates?: readonly unknown[];
}

/** The fields of `wanted` that `found`, as an index template has made it, leaves open. Those that one of its rules may take become
 *  rules behind its own. So do those of an object that it names, for a mapping that repeats one resets its parameters. */
export function lackingIn(found: Mapping, wanted?: Mapping): Mapping {
  // Such an index only stores. To a mapping that does not say so again it answers 500, which is waited out for ever.
  if (found.enabled === false) return { enabled: false };
  const { dynamic = "true", dynamic_templates: rules = [], properties = {} } = found;
  const isOpen = dynamic === "true" ? rules.length === 0 : Object.keys(properties).length === 0;
  const isFree = (name: string) => isOpen && !Object.hasOwn(properties, name.split(".")[0]);
  const fields = Object.entries(wanted?.properties ?? {});
  const added = fields.flatMap(([name, field]) => (isFree(name) ? [] : rulesOf(name, field)));
  return {
    properties: Object.fromEntries(fields.filter(([name]) => isFree(name))),
    ...(added.length > 0 && { dynamic_templates: [...rules, ...added] }),
  };
}

/** One for each leaf. A star would match other fields too. */
function rulesOf(path: string, mapping: Mapping | undefined): object[] {
  if (mapping === undefined || path.includes("*")) return [];
  if (mapping.properties === undefined)
    return [{ [`rivulet:${path}`]: { path_match: path, mapping } }];
  return Object.entries(mapping.properties).flatMap(([name, field]) =>
    rulesOf(`${path}.${name}`, field),
  );
}

/** The paths of days, µs and ns that the index has as dates, and so takes for ms. */
export function misreadDates(schema: Schema, mapping?: Mapping, path: string[] = []): string[] {
  if (schema.items !== undefined) return misreadDates(schema.items, mapping, path);
  const meaning = meaningOf(schema);
  if (meaning?.kind === "date" || (meaning?.kind === "timestamp" && meaning.digits > 3))
    return mapping?.type?.startsWith("date") ? [path.join(".")] : [];
  return (schema.fields ?? []).flatMap((one) =>
    misreadDates(one.schema, mapping?.properties?.[one.name], [...path, one.name]),
  );
}
