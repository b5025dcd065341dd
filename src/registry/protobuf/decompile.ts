// From a FileDescriptorProto back to a syntax tree. Clients in Python, Go, .NET and JavaScript register descriptors, and the
// registry stores text.
//
// The entry of a map stays a nested message with `option map_entry`, as in Confluent's text: records name their message
// by its position among the nested ones, and `map<,>` could move it.

import * as pb from "@bufbuild/protobuf/wkt";

import { InvalidSchema } from "../format.ts";
import { unescapeBytes } from "./literals.ts";
import type { OptionOwner } from "./options.ts";
import { jsonNameOf, stringValue } from "./tree.ts";
import type { EnumNode, FieldNode, FileNode, MessageNode, Option, Scope, Value } from "./tree.ts";

const { FieldDescriptorProto_Type: Type, FieldDescriptorProto_Label: Label } = pb;

interface Context {
  readonly syntax: string;
  readonly optionsOf: (owner: OptionOwner) => Option[];
}

/** Names are taken unchecked: print and parse the tree of a stranger's descriptor before using it. */
export function decompile(
  proto: pb.FileDescriptorProto,
  optionsOf: Context["optionsOf"],
): FileNode {
  const syntax =
    proto.syntax === "editions" ? pb.Edition[proto.edition].replace("EDITION_", "") : proto.syntax;
  const modifiers = new Map([
    ...proto.publicDependency.map((index) => [index, "public"] as const),
    ...proto.weakDependency.map((index) => [index, "weak"] as const),
  ]);
  return {
    ...scope(proto, { syntax: syntax || "proto2", optionsOf }),
    syntax: syntax || undefined,
    package: proto.package || undefined,
    imports: proto.dependency.map((path, index) => ({ path, modifier: modifiers.get(index) })),
    services: proto.service.map((service) => ({
      name: service.name,
      options: optionsOf(service),
      methods: service.method.map((method) => ({
        name: method.name,
        input: { type: method.inputType, isStream: method.clientStreaming },
        output: { type: method.outputType, isStream: method.serverStreaming },
        options: optionsOf(method),
      })),
    })),
  };
}

function scope(proto: pb.FileDescriptorProto | pb.DescriptorProto, context: Context): Scope {
  const messages = ("nestedType" in proto ? proto.nestedType : proto.messageType).map((each) =>
    message(each, context),
  );
  const blocks: Scope["extends"] = [];
  for (const extension of proto.extension) {
    if (blocks.at(-1)?.extendee !== extension.extendee)
      blocks.push({ extendee: extension.extendee, fields: [] });
    blocks.at(-1)!.fields.push(field(extension, messages, context));
  }
  const enums = proto.enumType.map((each) => enumeration(each, context));
  return { options: context.optionsOf(proto), messages, enums, extends: blocks };
}

function message(proto: pb.DescriptorProto, context: Context): MessageNode {
  const inner = scope(proto, context);
  const oneofs = proto.oneofDecl.map((oneof) => ({
    name: oneof.name,
    options: context.optionsOf(oneof),
  }));
  const fields = proto.field.map((member) => {
    const node = field(member, inner.messages, context);
    const isInOneof = Object.hasOwn(member, "oneofIndex") && !member.proto3Optional;
    return isInOneof ? { ...node, label: undefined, oneof: oneofs[member.oneofIndex] } : node;
  });
  const written = new Set(fields.map(({ oneof }) => oneof));
  const ranges = proto.reservedRange.map(({ start, end }) => ({ min: start, max: end - 1 }));
  return {
    ...inner,
    name: proto.name,
    fields,
    oneofs: oneofs.filter((oneof) => written.has(oneof)),
    reserved: [...ranges, ...proto.reservedName].map((item) => [item]),
    extensions: proto.extensionRange.map((range) => ({
      ranges: [{ min: range.start, max: range.end - 1 }],
      options: context.optionsOf(range),
    })),
  };
}

function field(
  proto: pb.FieldDescriptorProto,
  siblings: MessageNode[],
  context: Context,
): FieldNode {
  const { name, number, jsonName } = proto;
  const options = context.optionsOf(proto);
  if (Object.hasOwn(proto, "defaultValue"))
    options.push({ name: "default", value: defaultOf(proto) });
  if (jsonName !== "" && jsonName !== jsonNameOf(name))
    options.push({ name: "json_name", value: stringValue(jsonName) });
  const hasLabel =
    proto.label !== Label.OPTIONAL || proto.proto3Optional || context.syntax === "proto2";
  const label = hasLabel ? Label[proto.label].toLowerCase() : undefined;
  const node = {
    label,
    type: proto.typeName || Type[proto.type].toLowerCase(),
    name,
    number,
    options,
  };
  if (proto.type !== Type.GROUP) return node;
  const groupName = proto.typeName.split(".").at(-1);
  const group = siblings.find((sibling) => sibling.name === groupName);
  // A body that two groups share would be printed twice, at every level.
  if (group === undefined || group.isImplied)
    throw new InvalidSchema(`The group ${name} has no message of its own`);
  group.isImplied = true;
  return { ...node, group };
}

function defaultOf({ type, defaultValue: text }: pb.FieldDescriptorProto): Value {
  if (type === Type.STRING) return stringValue(text);
  const bytes = type === Type.BYTES ? unescapeBytes(text) : undefined;
  return bytes ? { kind: "string", bytes } : { kind: "word", text };
}

function enumeration(proto: pb.EnumDescriptorProto, { optionsOf }: Context): EnumNode {
  const ranges = proto.reservedRange.map(({ start, end }) => ({ min: start, max: end }));
  return {
    name: proto.name,
    options: optionsOf(proto),
    values: proto.value.map((value) => ({
      name: value.name,
      number: value.number,
      options: optionsOf(value),
    })),
    reserved: [...ranges, ...proto.reservedName].map((item) => [item]),
  };
}
