// One record in all three formats, and topics that have its schema.

import type { SchemaType } from "../../src/registry/format.ts";

export const order = { id: "o-1", total: 12.5, lines: [{ sku: "tée", count: 2 }] };
/** Wrong at /lines/1/count. */
export const badOrder = { ...order, lines: [...order.lines, { sku: "cup", count: "many" }] };

export const avroRecord = (name: string, fields: Readonly<Record<string, unknown>>) => ({
  type: "record",
  name,
  fields: Object.entries(fields).map(([field, type]) => ({ name: field, type })),
});

const object = (properties: object) => ({
  type: "object",
  properties,
  additionalProperties: false,
});

export const orderSchemas: Readonly<Record<SchemaType, string>> = {
  AVRO: JSON.stringify({
    namespace: "shop",
    ...avroRecord("Order", {
      id: "string",
      total: "double",
      lines: { type: "array", items: avroRecord("Line", { sku: "string", count: "int" }) },
    }),
  }),
  PROTOBUF: `syntax = "proto3"; package shop;
    message Order { string id = 1; double total = 2; repeated Line lines = 3; }
    message Line { string sku = 1; int32 count = 2; }`,
  JSON: JSON.stringify({
    title: "Order",
    ...object({
      id: { type: "string" },
      total: { type: "number" },
      lines: {
        type: "array",
        items: object({ sku: { type: "string" }, count: { type: "integer" } }),
      },
    }),
  }),
};

/** Of a topic whose values are encoded and validated. */
export const schemaConfigs = (topic: string) => ({
  "value.schema.subject": `${topic}-value`,
  "confluent.value.schema.validation": "true",
});

/** Resolves to its id. */
export async function register(
  { url }: { readonly url: string },
  subject: string,
  body: { readonly schema: string; readonly schemaType?: SchemaType },
): Promise<number> {
  const answer = await fetch(`${url}/compat/registry/subjects/${subject}/versions`, {
    method: "POST",
    headers: { "content-type": "application/json" },
    body: JSON.stringify(body),
  });
  if (!answer.ok) throw new Error(await answer.text());
  return ((await answer.json()) as { id: number }).id;
}
