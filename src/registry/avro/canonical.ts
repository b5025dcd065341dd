// An Avro schema as Java's Schema.toString() prints it, which is the text that Confluent's registry stores. This is not
// the specification's Parsing Canonical Form: docs, defaults and properties stay.

import { isJsonObject } from "../exact-json.ts";
import { sortedEntries } from "../json-fields.ts";
import {
  namespaceOf,
  primitives,
  simpleName,
  type AvroField,
  type AvroSchema,
  type AvroType,
  type NamedType,
  type Properties,
} from "./schema.ts";

export interface Printing {
  /** Properties and aliases in the order of their names. */
  readonly sorted?: boolean;
  /** Properties to print in place of a type's or a field's own. */
  readonly replaced?: ReadonlyMap<NamedType | AvroField, Properties>;
}

interface Scope extends Printing {
  /** Types that are printed by name. */
  readonly known: Set<string>;
  readonly namespace: string;
}

export function printAvro({ root, imported }: AvroSchema, printing: Printing = {}): string {
  return JSON.stringify(typeJson(root, { ...printing, known: new Set(imported), namespace: "" }));
}

function typeJson(type: AvroType, scope: Scope): unknown {
  if (type.kind === "union") return type.branches.map((branch) => typeJson(branch, scope));
  if ("name" in type) return namedJson(type, scope);
  const properties = inOrder(type.properties, scope);
  if (type.kind === "array")
    return { type: "array", items: typeJson(type.items, scope), ...properties };
  if (type.kind === "map")
    return { type: "map", values: typeJson(type.values, scope), ...properties };
  return Object.keys(properties).length === 0 ? type.kind : { type: type.kind, ...properties };
}

function namedJson(type: NamedType, scope: Scope): unknown {
  if (scope.known.has(type.name)) return mention(type.name, scope);
  scope.known.add(type.name);
  const namespace = namespaceOf(type.name);
  const inner = { ...scope, namespace };
  const aliases = type.aliases.map((alias) =>
    namespace === "" || alias.includes(".") ? relative(alias, inner) : `.${alias}`,
  );
  return {
    type: type.kind === "record" && type.isError ? "error" : type.kind,
    name: simpleName(type.name),
    namespace: namespace === scope.namespace ? undefined : namespace,
    doc: type.doc,
    ...(type.kind === "record" && { fields: type.fields.map((field) => fieldJson(field, inner)) }),
    ...(type.kind === "enum" && { symbols: type.symbols, default: type.default }),
    ...(type.kind === "fixed" && { size: type.size }),
    ...inOrder(scope.replaced?.get(type) ?? type.properties, scope),
    aliases: aliasesJson(aliases, scope),
  };
}

function fieldJson(field: AvroField, scope: Scope): unknown {
  return {
    name: field.name,
    type: typeJson(field.type, scope),
    doc: field.doc,
    default: field.default,
    order: field.order === "ascending" ? undefined : field.order,
    aliases: aliasesJson(field.aliases, scope),
    ...inOrder(scope.replaced?.get(field) ?? field.properties, scope),
  };
}

function aliasesJson(aliases: readonly string[], { sorted }: Scope): unknown {
  if (aliases.length === 0) return undefined;
  return sorted ? aliases.toSorted() : aliases;
}

function inOrder(properties: Properties, scope: Scope): Properties {
  if (!scope.sorted) return properties;
  const entries = sortedEntries(properties);
  return Object.fromEntries(
    entries.map(([name, value]) => [name, isJsonObject(value) ? inOrder(value, scope) : value]),
  );
}

/** Short, unless that would name another type. */
function mention(name: string, scope: Scope): string {
  if (!name.includes(".")) return scope.known.has(`${scope.namespace}.${name}`) ? `.${name}` : name;
  return primitives.some((one) => one === simpleName(name)) ? name : relative(name, scope);
}

const relative = (name: string, { namespace }: Scope): string =>
  namespaceOf(name) === namespace ? simpleName(name) : name;
