// Protobuf and JSON schemas for tests, parsed and checked as a registration would.

import type { CompareOptions } from "../../src/registry/format.ts";
import { jsonSchema } from "../../src/registry/json-schema/format.ts";
import { protobuf } from "../../src/registry/protobuf/format.ts";

export const backward: CompareOptions = { readerIs: "new", policy: "STRICT" };

export function protoOf(text: string, imports: Record<string, string> = {}) {
  const references = Object.entries(imports).map(([name, text]) => ({ name, text }));
  const schema = protobuf.parse({ type: "PROTOBUF", text, references });
  protobuf.validate(schema);
  return schema;
}

/** A string is taken as the schema's text. */
export function jsonOf(json: unknown, documents: Record<string, unknown> = {}) {
  const references = Object.entries(documents).map(([name, document]) => ({
    name,
    text: JSON.stringify(document),
  }));
  const schema = jsonSchema.parse({
    type: "JSON",
    text: typeof json === "string" ? json : JSON.stringify(json),
    references,
  });
  jsonSchema.validate(schema);
  return schema;
}
