// The TypeScript types of a Protobuf schema, for ProtoJSON with the schema's own field names. The root is the file's first message.

import {
  ScalarType,
  type DescEnum,
  type DescField,
  type DescFile,
  type DescMessage,
} from "@bufbuild/protobuf";
import { nestedTypes } from "@bufbuild/protobuf/reflect";
import { FeatureSet_FieldPresence as Presence, isWrapperDesc } from "@bufbuild/protobuf/wkt";

import { arrayType, objectType, unionType, type Module, type Use } from "./module.ts";

/** The well-known types that have a JSON form of their own, but for the wrappers. */
const wellKnown = new Map([
  ["google.protobuf.Timestamp", "string"],
  ["google.protobuf.Duration", "`${number}s`"],
  ["google.protobuf.FieldMask", "string"],
  ["google.protobuf.Struct", "{ [key: string]: unknown }"],
  ["google.protobuf.Value", "unknown"],
  ["google.protobuf.ListValue", "unknown[]"],
  ["google.protobuf.NullValue", "null"],
  ["google.protobuf.Any", '{ "@type"?: string; [key: string]: unknown }'],
]);

export function declareProtobuf(file: DescFile, module: Module): void {
  const first = file.messages.at(0);
  module.root(first, (use) => (first ? fieldsType(first, use, module) : "never"));
  for (const type of nestedTypes(file))
    if (type.kind === "message" || type.kind === "enum")
      for (const use of ["read", "write"] as const) namedType(type, use, module);
}

function namedType(type: DescMessage | DescEnum, use: Use, module: Module): string {
  const special = wellKnown.get(type.typeName);
  if (special) return special;
  const name = type.typeName.slice(type.file.proto.package.length);
  if (type.kind === "enum") {
    // An open enum keeps a number that it has no name for.
    const body = () =>
      unionType([
        ...type.values.map((value) => `"${value.name}"`),
        ...(type.open ? ["number"] : []),
      ]);
    return module.alias({ key: type, name, body });
  }
  if (isWrapperDesc(type)) return elementType(type.fields[0], use, module);
  return module.alias({ key: type, name, use, body: () => fieldsType(type, use, module) });
}

function fieldsType({ fields, proto }: DescMessage, use: Use, module: Module): string {
  const properties = fields.map((field) => ({
    name: field.name,
    type: fieldType(field, use, module),
    isOptional:
      use === "read"
        ? field.presence === Presence.EXPLICIT
        : field.presence !== Presence.LEGACY_REQUIRED,
    doc: field.oneof && `At most one field of the oneof ${field.oneof.name} is set.`,
  }));
  // Extensions stand under their full names, in brackets.
  return objectType(properties, proto.extensionRange.length > 0 ? "unknown" : undefined);
}

function fieldType(field: DescField, use: Use, module: Module): string {
  const element = elementType(field, use, module);
  if (field.fieldKind === "map") return objectType([], element);
  return field.fieldKind === "list" ? arrayType(element) : element;
}

function elementType(field: DescField, use: Use, module: Module): string {
  if (field.scalar === undefined) return namedType(field.message ?? field.enum, use, module);
  const scalar = ScalarType[field.scalar];
  if (scalar.endsWith("32")) return "number";
  if (scalar.endsWith("64")) return use === "read" ? "string" : "string | number";
  if (scalar === "FLOAT" || scalar === "DOUBLE") return module.float();
  return scalar === "BOOL" ? "boolean" : "string";
}
