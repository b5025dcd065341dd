// Avro schema text to its model. Defaults are not looked at here: registries hold many schemas with wrong ones.

import { messageOf } from "../../errors.ts";
import { isJsonObject, parseExact, shown } from "../exact-json.ts";
import { InvalidSchema, type SchemaSource } from "../format.ts";
import {
  nameOf,
  namespaceOf,
  primitives,
  simpleName,
  type AvroField,
  type AvroSchema,
  type AvroType,
  type NamedType,
  type Properties,
} from "./schema.ts";

const depthMax = 200;
/** A namespace is repeated in each name within it, and a field's name in each reason. */
const nameCharsMax = 1_024;
const ofTypes = [
  "type",
  "name",
  "namespace",
  "doc",
  "aliases",
  "fields",
  "items",
  "values",
  "size",
  "symbols",
];
const ofFields = ["type", "name", "doc", "aliases", "default", "order"];

interface Scope {
  readonly named: Map<string, NamedType>;
  /** Names that the text at hand has defined. Two references may each hold the same type. */
  readonly own: Set<string>;
  /** Of all texts, with every copy. */
  readonly defined: NamedType[];
  /** Names that a text has taken from another. */
  readonly borrowed: Set<string>;
  readonly namespace: string;
  readonly depth: number;
}

/** Throws InvalidSchema. */
export function parseAvro({
  text,
  references,
}: Pick<SchemaSource, "text" | "references">): AvroSchema {
  const named = new Map<string, NamedType>();
  const defined: NamedType[] = [];
  const borrowed = new Set<string>();
  const top = { named, defined, borrowed, namespace: "", depth: 0 };
  for (const reference of references) parseType(jsonOf(reference.text), { ...top, own: new Set() });
  const own = new Set<string>();
  const root = parseType(jsonOf(text), { ...top, own });
  const imported = new Set([...named.keys()].filter((name) => !own.has(name)));
  return { root, named, imported, candidates: defined.filter(({ name }) => borrowed.has(name)) };
}

/** Throws InvalidSchema for a name that the specification forbids, such as `a-b`. Other registries have stored those. */
export function checkNames({ named }: AvroSchema): void {
  for (const type of named.values()) {
    const fields = type.kind === "record" ? type.fields.map(({ name }) => name) : [];
    for (const name of [simpleName(type.name), ...(type.kind === "enum" ? type.symbols : fields)])
      if (!/^[\p{L}_][\p{L}\p{Nd}_]*$/u.test(name)) refuseName(name);
  }
}

/** Java's parser allows comments, so .avsc files have them. */
function jsonOf(text: string): unknown {
  try {
    return parseExact(
      text.replaceAll(/("[^"\\]*(?:\\.[^"\\]*)*"?)|\/\/.*|\/\*[^]*?(?:\*\/|$)/g, "$1 "),
    );
  } catch (thrown) {
    return fail(
      `An Avro schema must be JSON: ${messageOf(thrown)}. Protobuf needs "schemaType": "PROTOBUF"`,
    );
  }
}

function parseType(json: unknown, outer: Scope): AvroType {
  if (outer.depth > depthMax) fail(`Types must be nested at most ${depthMax} deep`);
  const scope = { ...outer, depth: outer.depth + 1 };
  if (typeof json === "string") return lookUp(json, {}, scope);
  if (Array.isArray(json)) return parseUnion(json, scope);
  if (!isJsonObject(json))
    return fail(`A type must be a name, an object or a list, got ${shown(json)}`);
  const kind = textIn(json, "type");
  const properties = without(json, ofTypes);
  switch (kind) {
    case "array":
      return { kind, items: parseType(required(json, "items"), scope), properties };
    case "map":
      return { kind, values: parseType(required(json, "values"), scope), properties };
    case "record":
    case "error":
      return parseRecord(json, scope);
    case "enum":
      return parseEnum(json, scope);
    case "fixed":
      return parseFixed(json, scope);
    default:
      return lookUp(kind, properties, scope);
  }
}

function lookUp(name: string, properties: Properties, scope: Scope): AvroType {
  const { named, own, borrowed, namespace } = scope;
  const kind = primitives.find((one) => one === name);
  if (kind !== undefined) return { kind, properties };
  const found = named.get(fullName(name, namespace)) ?? named.get(name);
  if (found !== undefined) {
    if (!own.has(found.name)) borrowed.add(found.name);
    return found;
  }
  const advice =
    name === "object"
      ? 'a JSON Schema needs "schemaType": "JSON"'
      : "define the type before it is used, or add a reference";
  return fail(`Undefined name ${shown(name)}: ${advice}`);
}

function parseUnion(json: readonly unknown[], scope: Scope): AvroType {
  const branches = json.map((branch) => parseType(branch, scope));
  if (branches.some(({ kind }) => kind === "union")) fail("A union must not hold a union");
  refuseDuplicates(branches.map(nameOf), "type in a union");
  return { kind: "union", branches };
}

function parseRecord(json: Properties, scope: Scope): AvroType {
  const fields: AvroField[] = [];
  const record = define(
    { kind: "record", ...headOf(json, scope), isError: json["type"] === "error", fields },
    scope,
  );
  const inner = { ...scope, namespace: namespaceOf(record.name) };
  const list = json["fields"];
  if (!Array.isArray(list)) return fail(`Record ${record.name} must have a list of fields`);
  for (const field of list) fields.push(parseField(field, inner));
  refuseDuplicates(
    fields.map(({ name }) => name),
    `field in record ${record.name}`,
  );
  return record;
}

function parseField(json: unknown, scope: Scope): AvroField {
  if (!isJsonObject(json)) return fail(`A field must be an object, got ${shown(json)}`);
  const order = optionalText(json["order"])?.toLowerCase() ?? "ascending";
  if (!["ascending", "descending", "ignore"].includes(order))
    fail(`order must be ascending, descending or ignore, got ${shown(order)}`);
  return {
    name: plainName(textIn(json, "name")),
    type: parseType(required(json, "type"), scope),
    aliases: [...new Set(texts(json["aliases"] ?? [], "aliases"))],
    doc: optionalText(json["doc"]),
    default: json["default"],
    order,
    properties: without(json, ofFields),
  };
}

function parseEnum({ default: given, ...json }: Properties, scope: Scope): AvroType {
  const head = headOf(json, scope);
  const symbols = texts(json["symbols"], "symbols").map(plainName);
  refuseDuplicates(symbols, `symbol in enum ${head.name}`);
  const fallback = optionalText(given);
  if (fallback !== undefined && !symbols.includes(fallback))
    fail(`The default of enum ${head.name} must be one of its symbols, got ${shown(fallback)}`);
  return define({ kind: "enum", ...head, symbols, default: fallback }, scope);
}

function parseFixed(json: Properties, scope: Scope): AvroType {
  const { size } = json;
  if (typeof size !== "number" || size !== (size | 0) || size < 0)
    return fail(`The size of a fixed must be a number of bytes, got ${shown(size)}`);
  return define({ kind: "fixed", ...headOf(json, scope), size }, scope);
}

/** What all named types have. A namespace may be any text: Java took any until 1.11, and Debezium's hold hyphens. */
function headOf(json: Properties, scope: Scope) {
  const name = fullName(textIn(json, "name"), optionalText(json["namespace"]) ?? scope.namespace);
  plainName(simpleName(name));
  const aliases = texts(json["aliases"] ?? [], "aliases").map((alias) =>
    fullName(alias, namespaceOf(name)),
  );
  return {
    name,
    aliases: [...new Set(aliases)],
    doc: optionalText(json["doc"]),
    properties: without(json, ofTypes),
  };
}

function define(type: NamedType, { named, own, defined }: Scope): NamedType {
  if (own.has(type.name) || primitives.some((one) => one === type.name))
    fail(`Cannot redefine ${type.name}`);
  own.add(type.name);
  named.set(type.name, type);
  defined.push(type);
  return type;
}

function fullName(name: string, namespace: string): string {
  return short(
    name.includes(".") || namespace === "" ? name.replace(/^\./, "") : `${namespace}.${name}`,
  );
}

function short(name: string): string {
  if (name.length <= nameCharsMax) return name;
  return fail(`A name may have ${nameCharsMax} characters with its namespace, got ${shown(name)}`);
}

/** decode.ts puts names into JSON as they are. */
function plainName(name: string): string {
  return /^[^"\\\p{Cc}\p{Cs}]+$/u.test(name) ? short(name) : refuseName(name);
}

function refuseName(name: string): never {
  return fail(
    `A name must be letters, digits and _, and not begin with a digit, got ${shown(name)}`,
  );
}

function refuseDuplicates(names: readonly string[], what: string): void {
  const seen = new Set<string>();
  for (const name of names) {
    if (seen.has(name)) fail(`Duplicate ${what}: ${name}`);
    seen.add(name);
  }
}

const required = (json: Properties, name: string): unknown =>
  json[name] ?? fail(`"${name}" is missing in ${shown(json)}`);

const textIn = (json: Properties, name: string): string =>
  optionalText(required(json, name)) ?? fail(`"${name}" must be a string in ${shown(json)}`);

const optionalText = (json: unknown): string | undefined =>
  typeof json === "string" ? json : undefined;

function texts(json: unknown, name: string): string[] {
  if (Array.isArray(json) && json.every((one) => typeof one === "string")) return json;
  return fail(`"${name}" must be a list of strings, got ${shown(json)}`);
}

const without = (json: Properties, names: readonly string[]): Properties =>
  Object.fromEntries(Object.entries(json).filter(([name]) => !names.includes(name)));

function fail(message: string): never {
  throw new InvalidSchema(message);
}
