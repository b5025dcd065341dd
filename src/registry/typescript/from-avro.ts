// The TypeScript types of an Avro schema, for the JSON of ../avro/encode.ts and ../avro/decode.ts.

import { unreachable } from "../../assert.ts";
import { timeUnitOf } from "../avro/dates.ts";
import {
  decimalOf,
  isWrapped,
  nameOf,
  simpleName,
  type AvroRecord,
  type AvroType,
} from "../avro/schema.ts";
import { arrayType, objectType, unionType, type Module, type Use } from "./module.ts";

export function declareAvro(root: AvroType, module: Module): void {
  if (root.kind === "record") module.root(root, (use) => recordType(root, use, module), root.doc);
  else module.root("root", (use) => typeOf(root, use, module));
}

function typeOf(type: AvroType, use: Use, module: Module): string {
  switch (type.kind) {
    case "null":
    case "boolean":
    case "string":
      return type.kind;
    case "int":
    case "long":
      return use === "write" && timeUnitOf(type) !== undefined
        ? "number | string | globalThis.Date"
        : "number";
    case "float":
    case "double":
      return module.float();
    case "bytes":
    case "fixed":
      if (decimalOf(type) === null) return "string";
      return use === "read" ? "number" : "number | `${number}`";
    case "array":
      return arrayType(typeOf(type.items, use, module));
    case "map":
      return objectType([], typeOf(type.values, use, module));
    case "enum":
      return module.alias({
        key: type,
        name: simpleName(type.name),
        doc: type.doc,
        body: () => unionType(type.symbols.map((symbol) => JSON.stringify(symbol))),
      });
    case "record":
      return module.alias({
        key: type,
        name: simpleName(type.name),
        doc: type.doc,
        use,
        body: () => recordType(type, use, module),
      });
    case "union":
      return unionType(
        type.branches.map((branch) => {
          const plain = typeOf(branch, use, module);
          return isWrapped(type, branch)
            ? `{ ${JSON.stringify(nameOf(branch))}: ${plain} }`
            : plain;
        }),
      );
    default:
      return unreachable(type);
  }
}

function recordType({ fields }: AvroRecord, use: Use, module: Module): string {
  return objectType(
    fields.map((field) => ({
      name: field.name,
      type: typeOf(field.type, use, module),
      isOptional: use === "write" && field.default !== undefined,
      doc: field.doc ?? logicalTypeOf(field.type),
    })),
  );
}

/** It gives a number its unit. */
function logicalTypeOf(type: AvroType): string | undefined {
  if (type.kind === "union") return type.branches.map(logicalTypeOf).find(Boolean);
  return typeof type.properties.logicalType === "string" ? type.properties.logicalType : undefined;
}
