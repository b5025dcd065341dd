// The grammar of proto2, proto3 and edition 2023 (protobuf.dev/reference/protobuf), by recursive descent.
// Left to others: what names refer to (link.ts), and the rules beyond the grammar (validate.ts).

import { Lexer } from "./lexer.ts";
import { emptyMessage, emptyScope, entryNameOf, enumNumberMax, fieldNumberMax } from "./tree.ts";
import type {
  EnumNode,
  FieldNode,
  FileNode,
  MessageNode,
  OneofNode,
  Option,
  Parameter,
  Range,
  Scope,
  ServiceNode,
  Value,
} from "./tree.ts";

/** The tree of a file, in linear time. Throws `InvalidSchema` with line and column. */
export function parseFile(text: string): FileNode {
  const lexer = new Lexer(text);
  const file: FileNode = { ...emptyScope(), syntax: syntax(lexer), imports: [], services: [] };
  while (lexer.peek() !== "") {
    if (lexer.take(";") || declaration(lexer, file)) continue;
    if (lexer.take("service")) file.services.push(service(lexer));
    else if (file.package === undefined && lexer.take("package"))
      file.package = ended(lexer, lexer.dottedName());
    else if (lexer.take("import"))
      file.imports.push(
        ended(lexer, { modifier: lexer.take("public", "weak"), path: lexer.string().toString() }),
      );
    else lexer.expected("message, enum, import, option, extend or service");
  }
  return file;
}

/** The fields of a message in Protobuf's text format. */
export function parseTextFormat(text: string): Option[] {
  return messageValue(new Lexer(`{${text}}`));
}

function syntax(lexer: Lexer): string | undefined {
  const keyword = lexer.take("syntax", "edition");
  if (keyword === undefined) return undefined;
  lexer.expect("=");
  const known = keyword === "syntax" ? ["proto2", "proto3"] : ["2023"];
  const name = lexer.string().toString();
  if (!known.includes(name))
    lexer.fail(`${keyword} must be ${known.join(" or ")}, got ${name.slice(0, 40)}`);
  return ended(lexer, name);
}

/** Takes what may stand in a file and in a message alike; false if something else comes. */
function declaration(lexer: Lexer, scope: Scope): boolean {
  if (lexer.take("message")) scope.messages.push(message(lexer, lexer.identifier()));
  else if (lexer.take("enum")) scope.enums.push(enumeration(lexer));
  else if (lexer.take("extend")) {
    const fields: FieldNode[] = [];
    scope.extends.push({ extendee: lexer.typeName(), fields });
    lexer.block(() => fields.push(field(lexer, scope)));
  } else return optionStatement(lexer, scope.options);
  return true;
}

function message(lexer: Lexer, name: string): MessageNode {
  const node = emptyMessage(name);
  lexer.block(() => {
    if (declaration(lexer, node)) return;
    if (lexer.take("reserved")) node.reserved.push(reserved(lexer, fieldNumberMax));
    else if (lexer.take("oneof")) oneof(lexer, node);
    else if (lexer.take("extensions")) {
      const ranges = lexer.list(() => range(lexer, fieldNumberMax));
      node.extensions.push({ ranges, options: ended(lexer, inlineOptions(lexer)) });
    } else node.fields.push(field(lexer, node));
  });
  return node;
}

function oneof(lexer: Lexer, parent: MessageNode): void {
  const node: OneofNode = { name: lexer.identifier(), options: [] };
  parent.oneofs.push(node);
  lexer.block(() => {
    if (optionStatement(lexer, node.options)) return;
    const member = field(lexer, parent);
    if (member.label || member.mapEntry)
      lexer.fail(`${member.name} is in a oneof, so it cannot be ${member.label ?? "a map"}`);
    parent.fields.push({ ...member, oneof: node });
  });
}

/** A map or a group also adds its message to `scope`. */
function field(lexer: Lexer, scope: Scope): FieldNode {
  const label = lexer.take("optional", "required", "repeated");
  const type = lexer.typeName();
  const entryFields = type === "map" && lexer.take("<") ? keyAndValue(lexer) : undefined;
  const node = { label, type, ...numbered(lexer) };
  if (type === "group") {
    if (!/^[A-Z]/.test(node.name))
      lexer.fail("the name of a group must begin with a capital letter");
    const group = { ...message(lexer, node.name), isImplied: true };
    scope.messages.push(group);
    return { ...node, name: node.name.toLowerCase(), type: node.name, group };
  }
  if (entryFields === undefined) return ended(lexer, node);
  if (label) lexer.fail(`a map cannot be ${label}`);
  const mapEntry = {
    ...emptyMessage(entryNameOf(node.name)),
    isImplied: true,
    fields: entryFields,
  };
  mapEntry.options.push({ name: "map_entry", value: { kind: "word", text: "true" } });
  scope.messages.push(mapEntry);
  return ended(lexer, { ...node, type: mapEntry.name, mapEntry });
}

function keyAndValue(lexer: Lexer): FieldNode[] {
  return ["key", "value"].map((name, index) => {
    if (index === 0 && !/^(bool|string|([su]?int|s?fixed)(32|64))$/.test(lexer.peek()))
      lexer.expected("an integer type, bool or string as the key of a map");
    const type = lexer.typeName();
    lexer.expect(index === 0 ? "," : ">");
    return { name, type, number: index + 1, options: [] };
  });
}

/** `name = 1 [options]` */
function numbered(lexer: Lexer): EnumNode["values"][number] {
  const name = lexer.identifier();
  lexer.expect("=");
  return { name, number: lexer.int32(), options: inlineOptions(lexer) };
}

function enumeration(lexer: Lexer): EnumNode {
  const node: EnumNode = { name: lexer.identifier(), options: [], values: [], reserved: [] };
  lexer.block(() => {
    if (lexer.take("reserved")) node.reserved.push(reserved(lexer, enumNumberMax));
    else if (!optionStatement(lexer, node.options)) node.values.push(ended(lexer, numbered(lexer)));
  });
  return node;
}

function reserved(lexer: Lexer, numberMax: number): (Range | string)[] {
  const items = lexer.list(() => {
    if (/^[-\d]/.test(lexer.peek())) return range(lexer, numberMax);
    return lexer.isString() ? lexer.string().toString() : lexer.identifier();
  });
  return ended(lexer, items);
}

function range(lexer: Lexer, numberMax: number): Range {
  const min = lexer.int32();
  if (!lexer.take("to")) return { min, max: min };
  return { min, max: lexer.take("max") ? numberMax : lexer.int32() };
}

function service(lexer: Lexer): ServiceNode {
  const node: ServiceNode = { name: lexer.identifier(), options: [], methods: [] };
  lexer.block(() => {
    if (optionStatement(lexer, node.options)) return;
    lexer.expect("rpc");
    const name = lexer.identifier();
    const input = parameter(lexer);
    lexer.expect("returns");
    const options: Option[] = [];
    node.methods.push({ name, input, output: parameter(lexer), options });
    if (!lexer.take(";"))
      lexer.block(() => optionStatement(lexer, options) || lexer.expected("an option"));
  });
  return node;
}

function parameter(lexer: Lexer): Parameter {
  lexer.expect("(");
  const found = { isStream: lexer.take("stream") !== undefined, type: lexer.typeName() };
  lexer.expect(")");
  return found;
}

function optionStatement(lexer: Lexer, options: Option[]): boolean {
  if (!lexer.take("option")) return false;
  options.push(ended(lexer, option(lexer)));
  return true;
}

function inlineOptions(lexer: Lexer): Option[] {
  if (!lexer.take("[")) return [];
  const options = lexer.list(() => option(lexer));
  lexer.expect("]");
  return options;
}

function option(lexer: Lexer): Option {
  const parts: string[] = [];
  do {
    if (lexer.take("(")) {
      parts.push(`(${lexer.typeName()})`);
      lexer.expect(")");
    } else parts.push(lexer.identifier());
  } while (lexer.take("."));
  lexer.expect("=");
  return { name: parts.join("."), value: value(lexer) };
}

function value(lexer: Lexer): Value {
  if (lexer.isString()) return { kind: "string", bytes: lexer.string() };
  if (lexer.peek() === "{" || lexer.peek() === "<")
    return { kind: "message", fields: messageValue(lexer) };
  if (lexer.peek() === "[") {
    const items: Value[] = [];
    lexer.block(() => {
      items.push(value(lexer));
      if (lexer.peek() !== "]") lexer.expect(",");
    }, "[]");
    return { kind: "list", items };
  }
  const sign = lexer.take("-") ?? "";
  return /^\.?\w/.test(lexer.peek())
    ? { kind: "word", text: sign + lexer.next() }
    : lexer.expected("a value");
}

function messageValue(lexer: Lexer): Option[] {
  const fields: Option[] = [];
  const brackets = lexer.peek() === "<" ? "<>" : "{}";
  lexer.block(() => {
    const name = lexer.take("[") ? bracketedName(lexer) : lexer.identifier();
    lexer.take(":");
    fields.push({ name, value: value(lexer) });
    lexer.take(",");
  }, brackets);
  return fields;
}

/** The name of an extension, or the type URL of an Any. */
function bracketedName(lexer: Lexer): string {
  let name = lexer.dottedName();
  while (lexer.take("/")) name += `/${lexer.dottedName()}`;
  lexer.expect("]");
  return `[${name}]`;
}

/** Takes the semicolon behind what was just read. */
function ended<Read>(lexer: Lexer, read: Read): Read {
  lexer.expect(";");
  return read;
}
