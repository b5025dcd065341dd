// The canonical text of a .proto file, in the layout that Confluent's registry returns: no comments, two spaces, and
// declarations grouped by kind. Ids and GUIDs follow from this text, so any change here gives old schemas new ids.

import { quote } from "./literals.ts";
import { enumNumberMax, fieldNumberMax } from "./tree.ts";
import type {
  EnumNode,
  FieldNode,
  FileNode,
  MessageNode,
  Option,
  Parameter,
  Range,
  Scope,
  ServiceNode,
  Value,
} from "./tree.ts";

/** Editions write reserved names without quotes. */
type Dialect = "syntax" | "edition";

/** Parsing the result and printing it again gives the same text. */
export function printFile(file: FileNode): string {
  const dialect = /^\d/.test(file.syntax ?? "") ? "edition" : "syntax";
  const syntax = file.syntax === undefined ? "" : `${dialect} = "${file.syntax}";\n`;
  const name = file.package === undefined ? "" : `package ${file.package};\n`;
  const imports = file.imports
    .toSorted((a, b) => Number(a.modifier === "public") - Number(b.modifier === "public"))
    .map(({ modifier, path }) => `import ${prefix(modifier)}${quote(path)};`);
  const body = [
    imports,
    statements(file.options),
    types(file, dialect),
    extendBlocks(file, dialect),
    file.services.map(service),
  ];
  return syntax + name + sections(body);
}

/** The value of an option; valid in Protobuf's text format too. */
export function printValue(value: Value): string {
  if (value.kind === "word") return value.text;
  if (value.kind === "string") return quote(value.bytes);
  if (value.kind === "list") return `[${commaLines(value.items.map(printValue))}]`;
  return `{${commaLines(value.fields.map((field) => `${field.name}: ${printValue(field.value)}`))}}`;
}

function types(scope: Scope, dialect: Dialect): string[] {
  return [
    ...scope.messages
      .filter((node) => !node.isImplied)
      .map((node) => `message ${node.name} ${messageBody(node, dialect)}`),
    ...scope.enums.map((node) => enumeration(node, dialect)),
  ];
}

function messageBody(node: MessageNode, dialect: Dialect): string {
  const byOneof = Map.groupBy(node.fields, ({ oneof }) => oneof);
  const fields = (members: FieldNode[] = []) => members.map((member) => field(member, dialect));
  return block([
    node.reserved.map((items) => `reserved ${ranges(items, fieldNumberMax, dialect)};`),
    statements(node.options),
    fields(byOneof.get(undefined)),
    node.oneofs.map(
      (oneof) =>
        `oneof ${oneof.name} ${block([statements(oneof.options), fields(byOneof.get(oneof))])}`,
    ),
    node.extensions.map(
      (each) =>
        `extensions ${ranges(each.ranges, fieldNumberMax, dialect)}${inline(each.options)};`,
    ),
    extendBlocks(node, dialect),
    types(node, dialect),
  ]);
}

function field(node: FieldNode, dialect: Dialect): string {
  const last = ["default", "json_name"];
  const options = node.options.toSorted((a, b) => last.indexOf(a.name) - last.indexOf(b.name));
  const tail = `= ${node.number}${inline(options)}`;
  if (node.group)
    return `${prefix(node.label)}group ${node.group.name} ${tail} ${messageBody(node.group, dialect)}`;
  if (node.mapEntry)
    return `map<${node.mapEntry.fields.map(({ type }) => type).join(", ")}> ${node.name} ${tail};`;
  return `${prefix(node.label)}${node.type} ${node.name} ${tail};`;
}

function enumeration(node: EnumNode, dialect: Dialect): string {
  const reserved = node.reserved.map(
    (items) => `reserved ${ranges(items, enumNumberMax, dialect)};`,
  );
  const values = node.values.map(
    ({ name, number, options }) => `${name} = ${number}${inline(options)};`,
  );
  return `enum ${node.name} ${block([reserved, [...statements(node.options), ...values]])}`;
}

function extendBlocks(scope: Scope, dialect: Dialect): string[] {
  return scope.extends.map(
    ({ extendee, fields }) =>
      `extend ${extendee} ${block([fields.map((node) => field(node, dialect))])}`,
  );
}

function service(node: ServiceNode): string {
  const methods = node.methods.map(({ name, input, output, options }) => {
    const body = options.length === 0 ? "" : ` ${block([statements(options)])}`;
    return `rpc ${name} ${parameter(input)} returns ${parameter(output)}${body};`;
  });
  return `service ${node.name} ${block([statements(node.options), methods])}`;
}

function ranges(items: readonly (Range | string)[], numberMax: number, dialect: Dialect): string {
  const texts = items.map((item) => {
    if (typeof item === "string")
      return dialect === "edition" && /^[a-z_]\w*$/i.test(item) ? item : quote(item);
    return item.min === item.max
      ? item.min
      : `${item.min} to ${item.max === numberMax ? "max" : item.max}`;
  });
  return texts.join(", ");
}

function inline(options: readonly Option[]): string {
  if (options.length === 0) return "";
  return ` [${options.length === 1 ? assignment(options[0]) : commaLines(options.map(assignment))}]`;
}

/** An empty line stands between two sections. */
function sections(parts: readonly string[][]): string {
  return parts.map((lines) => (lines.length === 0 ? "" : `\n${lines.join("\n")}\n`)).join("");
}

const parameter = ({ type, isStream }: Parameter): string =>
  `(${isStream ? "stream " : ""}${type})`;
const assignment = ({ name, value }: Option): string => `${name} = ${printValue(value)}`;
const statements = (options: readonly Option[]): string[] =>
  options.map((option) => `option ${assignment(option)};`);
const block = (parts: readonly string[][]): string =>
  `{${sections(parts.map((lines) => lines.map(indent)))}}`;
const commaLines = (items: readonly string[]): string =>
  items.length === 0 ? "\n" : `\n${indent(items.join(",\n"))}\n`;
const indent = (text: string): string => `  ${text.replaceAll("\n", "\n  ")}`;
const prefix = (word: string | undefined): string => (word === undefined ? "" : `${word} `);
