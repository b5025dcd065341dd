// The TypeScript types of a JSON Schema. What a type cannot say (bounds, patterns, not, if) is left out, so the types allow
// more than the schema. One exception: `properties` or `items` without a `type` is taken to mean an object or an array.

import { unreachable } from "../../assert.ts";
import { resolved, type Node, type NodeOf, type Rest } from "../json-schema/schema.ts";
import { arrayType, objectType, operand, unionType, type Module } from "./module.ts";

export function declareJsonSchema(top: Node, module: Module): void {
  const root = resolved(top);
  // Records are stored as they are written, so both uses have one type.
  module.root(
    root,
    (use) => (use === "read" ? bodyOf(root, module) : aliasOf(root, "", module)),
    root.description,
  );
}

function aliasOf(node: Node, uri: string, module: Module): string {
  const name =
    uri
      .split(/[/#]/)
      .findLast(Boolean)
      ?.replace(/(\.schema)?\.json$/, "") ?? "";
  return module.alias({ key: node, name, doc: node.description, body: () => bodyOf(node, module) });
}

/** `type A = A | string` does not compile. */
function bodyOf(node: Node, module: Module): string {
  const reached = new Set([node]);
  for (const each of reached)
    for (const part of each.kind === "combined" ? each.parts.map(resolved) : []) {
      module.limit.spend(1);
      if (part === node) return "unknown";
      reached.add(part);
    }
  return typeOf(node, module);
}

function typeOf(node: Node, module: Module): string {
  const type = shapeType(node, module);
  return node.isNullable ? unionType([type, "null"]) : type;
}

function shapeType(node: Node, module: Module): string {
  module.limit.spend(10);
  switch (node.kind) {
    case "anything":
    case "not":
    case "conditional":
      return "unknown";
    case "nothing":
      return "never";
    case "null":
    case "boolean":
    case "string":
    case "number":
      return node.isImplied ? "unknown" : node.kind;
    case "enum":
      return unionType([...node.values]);
    case "reference":
      return aliasOf(node.link.target, node.uri, module);
    case "combined":
      return combinedType(node, module);
    case "object":
      return propertiesType(node, module);
    case "array":
      return itemsType(node, module);
    default:
      return unreachable(node);
  }
}

function combinedType({ keyword, parts }: NodeOf<"combined">, module: Module): string {
  if (keyword !== "allOf") return unionType(parts.map((part) => typeOf(part, module)));
  const values = parts.find(({ kind }) => kind === "enum");
  if (values) return typeOf(values, module);
  const types = parts.map((part) => typeOf(part, module)).filter((type) => type !== "unknown");
  return types.length > 1 ? types.map(operand).join(" & ") : (types[0] ?? "unknown");
}

function propertiesType(
  { properties, patterns, required, rest }: NodeOf<"object">,
  module: Module,
): string {
  const listed = Array.from(new Set([...properties.keys(), ...required]), (name) => {
    const node = properties.get(name);
    return {
      name,
      type: node ? typeOf(node, module) : "unknown",
      isOptional: !required.has(name),
      doc: node?.description,
    };
  });
  if (rest.allows === false && patterns.size === 0 && listed.length > 0) return objectType(listed);
  // An index signature must also cover the listed properties.
  if (listed.length > 0) return objectType(listed, "unknown");
  const others = [
    ...Array.from(patterns.values(), (node) => typeOf(node, module)),
    restType(rest, module),
  ];
  return objectType([], unionType(others.filter((type) => type !== "never")));
}

function itemsType({ items, tuple, rest, bounds }: NodeOf<"array">, module: Module): string {
  if (tuple.length === 0) return arrayType(items ? typeOf(items, module) : "unknown");
  const elements = tuple.map(
    (node, index) => operand(typeOf(node, module)) + (index < (bounds.minItems ?? 0) ? "" : "?"),
  );
  const further = (bounds.maxItems ?? Infinity) > tuple.length ? restType(rest, module) : "never";
  if (further !== "never") elements.push(`...${arrayType(further)}`);
  return `[${elements.join(", ")}]`;
}

/** What is "unevaluated" here may be listed by another part of an allOf. */
function restType({ keyword, allows }: Rest, module: Module): string {
  if (allows === true || keyword === "unevaluated") return "unknown";
  return allows === false ? "never" : typeOf(allows, module);
}
