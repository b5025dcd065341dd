// TypeScript types for the JSON of a schema's records, as the HTTP door gives it (`decode=true`) and takes it (`valueJson`).

import { avro } from "../avro/format.ts";
import type { SchemaSource, SchemaType } from "../format.ts";
import { jsonSchema } from "../json-schema/format.ts";
import { protobuf } from "../protobuf/format.ts";
import { declareAvro } from "./from-avro.ts";
import { declareJsonSchema } from "./from-json-schema.ts";
import { declareProtobuf } from "./from-protobuf.ts";
import { Module } from "./module.ts";

const declare: Record<SchemaType, (source: SchemaSource, module: Module) => void> = {
  AVRO: (source, module) => declareAvro(avro.parse(source).root, module),
  JSON: (source, module) => declareJsonSchema(jsonSchema.parse(source).root, module),
  PROTOBUF: (source, module) => declareProtobuf(protobuf.parse(source).file, module),
};

/**
 * The text of a module without imports. For the name "orders-value" it exports `OrdersValue`, which is what a read gives,
 * `OrdersValueInput`, which is what a write takes, and the schema's named types. Throws `InvalidSchema`.
 */
export function typeScriptOf(source: SchemaSource, { name }: { readonly name: string }): string {
  const module = new Module(name);
  declare[source.type](source, module);
  return module.print();
}
