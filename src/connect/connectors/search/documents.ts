// A record as a document: its id, and the mapping that its schema asks for.

import { anyJson } from "../../converters/json-writer.ts";
import { DataError, isStruct, type Schema, type SchemaType } from "../../data.ts";
import { meaningOf } from "../../meaning.ts";

const idBytesMax = 512;

/** A key of one field, as a change event has it, is that field's value; one of several is JSON. Throws DataError. */
export function idOf(key: unknown): string {
  const members = isStruct(key) ? Object.values(key) : [];
  const part = members.length === 1 ? members[0] : key;
  const id =
    typeof part === "string" ? part : part instanceof Uint8Array ? part.toBase64() : anyJson(part);
  // The cluster would refuse the whole request.
  if (id === "" || (id.length * 3 > idBytesMax && new TextEncoder().encode(id).length > idBytesMax))
    throw new DataError(
      `A document's id must have 1 to ${idBytesMax} bytes: see to the key, or set key.ignore=true`,
    );
  return id;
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
