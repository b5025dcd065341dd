// From a syntax tree to the FileDescriptorProto that protoc would make of it, with one difference: the entries of `map<,>`
// fields stand behind the other nested messages, as at Confluent, so that they do not count in a record's message indexes.
// Left to others: the values of options (options.ts), which need the linked file.

import { create } from "@bufbuild/protobuf";
import * as pb from "@bufbuild/protobuf/wkt";

import { InvalidSchema } from "../format.ts";
import { escapeBytes, floatText, integerOf } from "./literals.ts";
import type { OptionSite } from "./options.ts";
import { printValue } from "./print.ts";
import { qualify, Symbols, type SymbolKind } from "./symbols.ts";
import { jsonNameOf } from "./tree.ts";
import type {
  EnumNode,
  FieldNode,
  FileNode,
  MessageNode,
  Scope,
  ServiceNode,
  Value,
} from "./tree.ts";

const { FieldDescriptorProto_Type: Type, FieldDescriptorProto_Label: Label } = pb;
const scalar = /^(double|float|bool|string|bytes|([su]?int|s?fixed)(32|64))$/;

export interface Described {
  readonly proto: pb.FileDescriptorProto;
  readonly symbols: Symbols;
  readonly sites: readonly OptionSite[];
}

interface Context {
  readonly syntax: string;
  readonly scope: string;
  readonly sites: OptionSite[];
  /** Run once all names are declared. */
  readonly lookups: ((symbols: Symbols) => void)[];
}

/** `imported` are the files whose names it may use. Throws `InvalidSchema` for unknown types and wrong defaults. */
export function describe(file: FileNode, imported: Iterable<pb.FileDescriptorProto>): Described {
  const { syntax = "proto2", imports } = file;
  const context: Context = { syntax, scope: file.package ?? "", sites: [], lookups: [] };
  const marked = (word: string) =>
    imports.flatMap(({ modifier }, index) => (modifier === word ? [index] : []));
  const proto = create(pb.FileDescriptorProtoSchema, {
    package: file.package,
    dependency: imports.map(({ path }) => path),
    publicDependency: marked("public"),
    weakDependency: marked("weak"),
    messageType: file.messages.map((node) => message(node, context)),
    enumType: file.enums.map((node) => enumeration(node, context)),
    extension: extensions(file, context),
    service: file.services.map((node) => service(node, context)),
    ...(syntax === "proto3" && { syntax }),
    ...(syntax === "2023" && { syntax: "editions", edition: pb.Edition.EDITION_2023 }),
  });
  withOptions(proto, file, context);
  const symbols = new Symbols([...imported, proto]);
  for (const lookup of context.lookups) lookup(symbols);
  return { proto, symbols, sites: context.sites };
}

function message(node: MessageNode, outer: Context): pb.DescriptorProto {
  const context = { ...outer, scope: qualify(outer.scope, node.name) };
  const reserved = node.reserved.flat();
  const entries = new Set(node.fields.map(({ mapEntry }) => mapEntry));
  const proto = create(pb.DescriptorProtoSchema, {
    name: node.name,
    field: node.fields.map((member) => field(member, context)),
    oneofDecl: node.oneofs.map((oneof) =>
      withOptions(create(pb.OneofDescriptorProtoSchema, { name: oneof.name }), oneof, context),
    ),
    nestedType: node.messages
      .toSorted((a, b) => Number(entries.has(a)) - Number(entries.has(b)))
      .map((nested) => message(nested, context)),
    enumType: node.enums.map((nested) => enumeration(nested, context)),
    extension: extensions(node, context),
    extensionRange: node.extensions.flatMap((statement) =>
      statement.ranges.map(({ min, max }) => {
        const range = create(pb.DescriptorProto_ExtensionRangeSchema, { start: min, end: max + 1 });
        return withOptions(range, statement, context);
      }),
    ),
    reservedName: reserved.filter((item) => typeof item === "string"),
    reservedRange: reserved
      .filter((item) => typeof item !== "string")
      .map(({ min, max }) => ({ start: min, end: max + 1 })),
  });
  assignOneofs(node, proto);
  return withOptions(proto, node, outer);
}

/** An `optional` field of proto3 gets a oneof of its own, behind the written ones. */
function assignOneofs(node: MessageNode, proto: pb.DescriptorProto): void {
  const indexes = new Map(node.oneofs.map((oneof, index) => [oneof, index]));
  const taken = new Set([...node.fields, ...node.oneofs].map(({ name }) => name));
  for (const [index, member] of proto.field.entries()) {
    const { oneof } = node.fields[index];
    if (oneof) member.oneofIndex = indexes.get(oneof)!;
    if (!member.proto3Optional) continue;
    let name = member.name.replace(/^_?/, "_");
    while (taken.has(name)) name = `X${name}`;
    taken.add(name);
    member.oneofIndex = proto.oneofDecl.push(create(pb.OneofDescriptorProtoSchema, { name })) - 1;
  }
}

function field(node: FieldNode, context: Context): pb.FieldDescriptorProto {
  const { name, number, type, label = node.mapEntry ? "repeated" : "optional" } = node;
  const proto = create(pb.FieldDescriptorProtoSchema, { name, number, jsonName: jsonNameOf(name) });
  proto.label = Label[label.toUpperCase() as keyof typeof Label];
  if (context.syntax === "proto3" && node.label === "optional") proto.proto3Optional = true;
  if (scalar.test(type)) proto.type = Type[type.toUpperCase() as keyof typeof Type];
  else
    context.lookups.push((symbols) => {
      proto.typeName = resolve(symbols, {
        name: type,
        scope: context.scope,
        kinds: ["message", "enum"],
      });
      if (symbols.kindOf(proto.typeName.slice(1)) === "enum") proto.type = Type.ENUM;
      else proto.type = node.group ? Type.GROUP : Type.MESSAGE;
    });
  const options = [];
  for (const option of node.options) {
    if (option.name === "default" || option.name === "json_name") {
      const text = constantText(option.value, option.name === "default" ? type : "string");
      if (text === undefined)
        throw new InvalidSchema(
          `${printValue(option.value)} cannot be the ${option.name} of ${type} ${qualify(context.scope, name)}`,
        );
      proto[option.name === "default" ? "defaultValue" : "jsonName"] = text;
    } else options.push(option);
  }
  return withOptions(proto, { options }, context);
}

/** A constant as a descriptor holds it; undefined if it is not of the type. */
function constantText(value: Value, type: string): string | undefined {
  if (type === "string" || type === "bytes") {
    if (value.kind !== "string") return undefined;
    return type === "bytes" ? escapeBytes(value.bytes) : value.bytes.toString();
  }
  if (value.kind !== "word") return undefined;
  const { text } = value;
  if (!scalar.test(type)) return text;
  if (type === "bool") return text === "true" || text === "false" ? text : undefined;
  const integer = integerOf(text);
  if (type === "float" || type === "double") {
    if (/^-?(inf|nan)$/.test(text)) return text.replace("-nan", "nan");
    const number = Number(integer || text);
    return Number.isNaN(number) ? undefined : floatText(number, type);
  }
  if (integer === undefined) return undefined;
  const bits = Number(type.slice(-2));
  const wrapped = /^[uf]/.test(type) ? BigInt.asUintN(bits, integer) : BigInt.asIntN(bits, integer);
  return wrapped === integer ? String(integer) : undefined;
}

function extensions(node: Scope, context: Context): pb.FieldDescriptorProto[] {
  return node.extends.flatMap(({ extendee, fields }) =>
    fields.map((member) => {
      const proto = field(member, context);
      context.lookups.push((symbols) => {
        proto.extendee = resolve(symbols, { name: extendee, scope: context.scope });
      });
      return proto;
    }),
  );
}

function enumeration(node: EnumNode, context: Context): pb.EnumDescriptorProto {
  const reserved = node.reserved.flat();
  const proto = create(pb.EnumDescriptorProtoSchema, {
    name: node.name,
    value: node.values.map(({ name, number, options }) =>
      withOptions(
        create(pb.EnumValueDescriptorProtoSchema, { name, number }),
        { options },
        context,
      ),
    ),
    reservedName: reserved.filter((item) => typeof item === "string"),
    // Unlike a message's, the ranges of an enum include their end.
    reservedRange: reserved
      .filter((item) => typeof item !== "string")
      .map(({ min, max }) => ({ start: min, end: max })),
  });
  return withOptions(proto, node, context);
}

function service(node: ServiceNode, context: Context): pb.ServiceDescriptorProto {
  const method = node.methods.map(({ name, input, output, options }) => {
    const proto = create(pb.MethodDescriptorProtoSchema, {
      name,
      clientStreaming: input.isStream || undefined,
      serverStreaming: output.isStream || undefined,
    });
    context.lookups.push((symbols) => {
      proto.inputType = resolve(symbols, { name: input.type, scope: context.scope });
      proto.outputType = resolve(symbols, { name: output.type, scope: context.scope });
    });
    return withOptions(proto, { options }, context);
  });
  return withOptions(
    create(pb.ServiceDescriptorProtoSchema, { name: node.name, method }),
    node,
    context,
  );
}

function resolve(
  symbols: Symbols,
  use: { name: string; scope: string; kinds?: SymbolKind[] },
): string {
  const { name, scope, kinds = ["message"] } = use;
  const found = symbols.find(name, { scope, kinds });
  if (found !== undefined) return `.${found}`;
  throw new InvalidSchema(
    `Cannot find the ${kinds.join(" or ")} ${name}, used in ${scope || "the file"}: define it, or import the file that does`,
  );
}

function withOptions<Owner extends OptionSite["owner"]>(
  owner: Owner,
  { options }: Pick<OptionSite, "options">,
  { sites, scope }: Context,
): Owner {
  if (options.length > 0) sites.push({ owner, options, scope });
  return owner;
}
