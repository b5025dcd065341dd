// The rules of protoc that neither the grammar nor linking enforces. A schema that breaks one would be registered, and then
// fail in every client that compiles it.

import {
  ScalarType,
  type DescEnum,
  type DescExtension,
  type DescField,
  type DescMessage,
} from "@bufbuild/protobuf";
import { nestedTypes } from "@bufbuild/protobuf/reflect";

import { InvalidSchema } from "../format.ts";
import type { ProtobufSchema } from "./link.ts";
import {
  fieldNumberMax,
  jsonNameOf,
  messagesIn,
  type FieldNode,
  type FileNode,
  type Range,
} from "./tree.ts";

/** Numbers, and who has them. */
type Claim = Range & { readonly by: string };

/** Throws `InvalidSchema` for the first rule that is broken. */
export function validate({ tree, file, registry: linked }: ProtobufSchema): void {
  checkSyntax(tree);
  for (const type of nestedTypes(file)) {
    if (type.kind === "message") checkMessage(type);
    if (type.kind === "enum") checkEnum(type);
    if (type.kind !== "extension") continue;
    const { extendee, number, typeName } = type;
    checkField(type, typeName);
    const isAllowed = extendee.proto.extensionRange.some(
      ({ start, end }) => start <= number && number < end,
    );
    demand(isAllowed, `${typeName}: ${extendee.typeName} has no extension range with ${number}`);
    demand(
      linked.getExtensionFor(extendee, number)?.typeName === typeName,
      `${typeName}: another extension has the number ${number}`,
    );
  }
}

function checkSyntax(tree: FileNode): void {
  const { syntax = "proto2" } = tree;
  const messages = messagesIn(tree);
  for (const scope of [tree, ...messages])
    for (const field of scope.extends.flatMap(({ fields }) => fields)) {
      checkLabel(field, syntax);
      demand(field.label !== "required", `The extension ${field.name} cannot be required`);
    }
  for (const { name, fields, oneofs, options, extensions } of messages) {
    demand(
      syntax !== "proto3" || extensions.length === 0,
      `${name}: proto3 has no extension ranges`,
    );
    const used = new Set(fields.map(({ oneof }) => oneof));
    for (const oneof of oneofs)
      demand(used.has(oneof), `The oneof ${name}.${oneof.name} needs a field`);
    if (options.some((option) => option.name === "map_entry")) continue;
    for (const field of fields) checkLabel(field, syntax);
  }
}

function checkLabel(
  { name, label, oneof, mapEntry, group, options }: FieldNode,
  syntax: string,
): void {
  if (syntax === "proto2")
    return demand(
      Boolean(label ?? oneof ?? mapEntry),
      `The field ${name} must be optional, required or repeated, unless the file begins with syntax = "proto3";`,
    );
  demand(
    label !== "required" && !group,
    `The field ${name}: only proto2 has required fields and groups`,
  );
  if (syntax === "proto3")
    demand(
      options.every((option) => option.name !== "default"),
      `The field ${name}: proto3 has no default values`,
    );
  else
    demand(
      label !== "optional",
      `The field ${name}: editions have features.field_presence in place of optional`,
    );
}

function checkMessage({ typeName, proto, fields, file }: DescMessage): void {
  const claims = [
    ...fields.map(claimOf),
    ...proto.reservedRange.map(({ start, end }) => ({
      min: start,
      max: end - 1,
      by: "a reserved range",
    })),
    ...proto.extensionRange.map(({ start, end }) => ({
      min: start,
      max: end - 1,
      by: "an extension range",
    })),
  ];
  for (const { min, max, by } of claims)
    demand(
      min >= 1 && max <= fieldNumberMax,
      `${typeName}: the number of ${by} must be from 1 to ${fieldNumberMax}`,
    );
  checkClaims(typeName, claims);
  checkNames(typeName, fields, proto.reservedName);
  for (const field of fields) checkField(field, `${typeName}.${field.name}`);
  // proto2 allows a clash unless both names were chosen by json_name.
  const named = fields.filter(
    ({ name, jsonName }) => file.proto.syntax !== "" || jsonName !== jsonNameOf(name),
  );
  for (const [jsonName, same] of Map.groupBy(named, (field) => field.jsonName))
    demand(same.length === 1, `${typeName}: two fields are called ${jsonName} in JSON`);
}

function checkField(field: DescField | DescExtension, name: string): void {
  const { proto, number, fieldKind } = field;
  demand(
    number < 19_000 || number > 19_999,
    `${name}: Protobuf keeps the numbers 19000 to 19999 for itself`,
  );
  if (proto.options?.packed) {
    const isNumeric =
      !field.message && field.scalar !== ScalarType.STRING && field.scalar !== ScalarType.BYTES;
    demand(fieldKind === "list" && isNumeric, `${name}: only repeated numbers can be packed`);
  }
  if (field.kind === "field" && field.parent.file.proto.syntax === "proto3")
    demand(field.enum?.open !== false, `${name}: proto3 cannot use an enum of proto2`);
  if (!Object.hasOwn(proto, "defaultValue")) return;
  demand(
    fieldKind === "scalar" || fieldKind === "enum",
    `${name}: messages and repeated fields have no default`,
  );
  if (field.enum)
    demand(
      field.enum.values.some((value) => value.name === proto.defaultValue),
      `${name}: its enum has no value ${proto.defaultValue}`,
    );
}

function checkEnum({ typeName, proto, values, open }: DescEnum): void {
  demand(values.length > 0, `The enum ${typeName} needs a value`);
  demand(!open || values[0].number === 0, `The first value of the enum ${typeName} must be 0`);
  const distinct = proto.options?.allowAlias
    ? [...new Map(values.map((value) => [value.number, value])).values()]
    : values;
  const reserved = proto.reservedRange.map(({ start, end }) => ({
    min: start,
    max: end,
    by: "a reserved range",
  }));
  checkClaims(typeName, [...distinct.map(claimOf), ...reserved]);
  checkNames(typeName, values, proto.reservedName);
}

function checkClaims(typeName: string, claims: readonly Claim[]): void {
  let last: Claim | undefined;
  for (const claim of claims.toSorted((a, b) => a.min - b.min)) {
    demand(claim.min <= claim.max, `${typeName}: ${claim.by} ends before it begins`);
    if (last)
      demand(
        last.max < claim.min,
        `${typeName}: both ${last.by} and ${claim.by} have the number ${claim.min}`,
      );
    last = claim;
  }
}

function checkNames(
  typeName: string,
  members: readonly { name: string }[],
  reservedNames: readonly string[],
): void {
  const reserved = new Set(reservedNames);
  for (const { name } of members)
    demand(!reserved.has(name), `${typeName}: the name ${name} is reserved`);
}

const claimOf = ({ name, number }: { name: string; number: number }): Claim => ({
  min: number,
  max: number,
  by: name,
});

function demand(isKept: boolean, rule: string): void {
  if (!isKept) throw new InvalidSchema(rule);
}
