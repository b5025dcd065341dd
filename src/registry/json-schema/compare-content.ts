// Changes in the properties of an object and the items of an array. What one side lists and the other does not is judged by
// the other's content model: open (anything may be there), closed (nothing), or partially open (a schema says what).

import { setChange } from "./compare-values.ts";
import type { Difference, Pair } from "./difference.ts";
import { resolved, type Node, type NodeOf, type Rest } from "./schema.ts";

type ObjectNode = NodeOf<"object">;

/** A property or item that only one side lists. */
interface Member {
  readonly kind: "PROPERTY" | "ITEM";
  readonly schema: Node;
  readonly place: { readonly path: string; readonly name: string };
}

export function compareObjects(pair: Pair<ObjectNode>, difference: Difference): void {
  const { writer, reader } = pair;
  for (const [name, schema] of reader.properties) {
    const written = writer.properties.get(name);
    if (written === undefined) propertyAdded(pair, name, difference);
    else difference.include({ writer: written, reader: schema }, `/properties/${name}`);
  }
  compareRequired(pair, difference);
  for (const name of writer.properties.keys())
    if (!reader.properties.has(name))
      for (const allows of unlisted(reader, name, difference))
        removed(property(writer, name), allows, difference);
  compareRest({ writer: writer.rest, reader: reader.rest }, "Properties", difference);
  compareDependencies(pair, difference);
}

export function compareArrays(
  { writer, reader }: Pair<NodeOf<"array">>,
  difference: Difference,
): void {
  const rest =
    writer.isRestIdle && !reader.isRestIdle ? { ...writer.rest, allows: true } : writer.rest;
  if (writer.items && reader.items)
    difference.include({ writer: writer.items, reader: reader.items }, "/items");
  else if (writer.items || reader.items)
    difference.add(reader.items ? "SCHEMA_ADDED" : "SCHEMA_REMOVED", { path: "/items" });
  for (let index = 0; index < Math.max(writer.tuple.length, reader.tuple.length); index += 1) {
    const [written, read] = [writer.tuple.at(index), reader.tuple.at(index)];
    const place = { path: `/items/${index}`, name: `item ${index}` };
    if (written && read) difference.include({ writer: written, reader: read }, place.path);
    else if (written)
      removed({ kind: "ITEM", schema: written, place }, reader.rest.allows, difference);
    else if (read) itemAdded({ kind: "ITEM", schema: read, place }, rest.allows, difference);
  }
  compareRest({ writer: rest, reader: reader.rest }, "Items", difference);
  if (writer.isUnique !== reader.isUnique)
    difference.add(reader.isUnique ? "UNIQUE_ITEMS_ADDED" : "UNIQUE_ITEMS_REMOVED", {
      path: "/uniqueItems",
    });
}

/** A name may be required without being listed. One that only the reader lists is left to propertyAdded(). */
function compareRequired({ writer, reader }: Pair<ObjectNode>, difference: Difference): void {
  difference.comparison.limit.spend((writer.required.size + reader.required.size) / 4);
  for (const name of reader.required.symmetricDifference(writer.required)) {
    const schema = reader.properties.get(name);
    if (schema && !writer.properties.has(name)) continue;
    const place = { path: `/required/${name}`, name: `"${name}"` };
    if (writer.required.has(name)) difference.add("REQUIRED_ATTRIBUTE_REMOVED", place);
    else if (schema && hasDefault(schema))
      difference.add("REQUIRED_ATTRIBUTE_WITH_DEFAULT_ADDED", place);
    else difference.add("REQUIRED_ATTRIBUTE_ADDED", place);
  }
}

function propertyAdded(
  { writer, reader }: Pair<ObjectNode>,
  name: string,
  difference: Difference,
): void {
  const member = property(reader, name);
  const { schema, place } = member;
  const models = unlisted(writer, name, difference);
  const isOpen = models.includes(true);
  const asksNoMore = !reader.required.has(name) || writer.required.has(name);
  if (isOpen && asksNoMore && resolved(schema).kind === "anything")
    return difference.add("PROPERTY_WITH_EMPTY_SCHEMA_ADDED_TO_OPEN_CONTENT_MODEL", place);
  for (const allows of models)
    if (typeof allows !== "boolean") addedToPartial(member, allows, difference);
  const required = hasDefault(schema) ? "REQUIRED_PROPERTY_WITH_DEFAULT" : "REQUIRED_PROPERTY";
  const what = reader.required.has(name) ? required : "OPTIONAL_PROPERTY";
  difference.add(`${what}_ADDED_TO_${isOpen ? "OPEN" : "UNOPEN"}_CONTENT_MODEL`, place);
}

function itemAdded(member: Member, allows: Rest["allows"], difference: Difference): void {
  const { schema, place } = member;
  if (typeof allows !== "boolean") addedToPartial(member, allows, difference);
  else if (!allows) difference.add("ITEM_ADDED_TO_CLOSED_CONTENT_MODEL", place);
  else if (resolved(schema).kind === "anything")
    difference.add("ITEM_WITH_EMPTY_SCHEMA_ADDED_TO_OPEN_CONTENT_MODEL", place);
  else difference.add("ITEM_ADDED_TO_OPEN_CONTENT_MODEL", place);
}

function addedToPartial(
  { kind, schema, place }: Member,
  allows: Node,
  difference: Difference,
): void {
  const isCovered = difference.include({ writer: allows, reader: schema }, place.path);
  difference.add(
    `${kind}_ADDED_${isCovered ? "IS" : "NOT"}_COVERED_BY_PARTIALLY_OPEN_CONTENT_MODEL`,
    place,
  );
}

function removed(
  { kind, schema, place }: Member,
  allows: Rest["allows"],
  difference: Difference,
): void {
  if (typeof allows !== "boolean") {
    const isCovered = difference.include({ writer: schema, reader: allows }, place.path);
    difference.add(
      `${kind}_REMOVED_${isCovered ? "IS" : "NOT"}_COVERED_BY_PARTIALLY_OPEN_CONTENT_MODEL`,
      place,
    );
  } else if (allows) difference.add(`${kind}_REMOVED_FROM_OPEN_CONTENT_MODEL`, place);
  else if (resolved(schema).kind === "nothing")
    difference.add(`${kind}_WITH_FALSE_REMOVED_FROM_CLOSED_CONTENT_MODEL`, place);
  else difference.add(`${kind}_REMOVED_FROM_CLOSED_CONTENT_MODEL`, place);
}

/** What an object allows under a name that it does not list. Where a pattern cannot be run, both outcomes are given. */
function unlisted(
  { patterns, rest }: ObjectNode,
  name: string,
  { comparison }: Difference,
): Rest["allows"][] {
  const possible: Node[] = [];
  for (const [pattern, schema] of patterns) {
    const matches = comparison.patterns.test({ pattern, name });
    if (matches !== false) possible.push(schema);
    if (matches === true) return possible;
  }
  // For Confluent, an object with patterns is never open.
  return [...possible, rest.allows === true ? patterns.size === 0 : rest.allows];
}

function compareRest(
  pair: Pair<Rest>,
  members: "Properties" | "Items",
  difference: Difference,
): void {
  const [writer, reader] = [pair.writer.allows, pair.reader.allows];
  if (writer === reader) return;
  const { keyword } = reader === true ? pair.writer : pair.reader;
  const type =
    `${keyword}_${members}`.toUpperCase() as Uppercase<`${typeof keyword}_${typeof members}`>;
  const place = { path: `/${keyword}${members}`, name: members.toLowerCase() };
  if (writer === false) difference.add(`${type}_ADDED`, place);
  else if (reader === false) difference.add(`${type}_REMOVED`, place);
  else if (writer === true) difference.add(`${type}_NARROWED`, place);
  else if (reader === true) difference.add(`${type}_EXTENDED`, place);
  else difference.include({ writer, reader }, place.path);
}

function compareDependencies(pair: Pair<ObjectNode>, difference: Difference): void {
  for (const { place, writer, reader } of dependencies(pair, (side) => side.dependentRequired)) {
    difference.comparison.limit.spend(1 + (writer?.size ?? 0) / 4);
    if (writer && reader) {
      const change = setChange({ writer, reader });
      if (change) difference.add(`DEPENDENCY_ARRAY_${change}`, place);
    } else difference.add(reader ? "DEPENDENCY_ARRAY_ADDED" : "DEPENDENCY_ARRAY_REMOVED", place);
  }
  for (const { place, writer, reader } of dependencies(pair, (side) => side.dependentSchemas)) {
    if (writer && reader) difference.include({ writer, reader }, place.path);
    else difference.add(reader ? "DEPENDENCY_SCHEMA_ADDED" : "DEPENDENCY_SCHEMA_REMOVED", place);
  }
}

function dependencies<Value>(
  pair: Pair<ObjectNode>,
  pick: (side: ObjectNode) => ReadonlyMap<string, Value>,
) {
  const [writer, reader] = [pick(pair.writer), pick(pair.reader)];
  return Array.from(new Set([...reader.keys(), ...writer.keys()]), (name) => ({
    place: { path: `/dependencies/${name}`, name: `"${name}"` },
    writer: writer.get(name),
    reader: reader.get(name),
  }));
}

function property({ properties }: ObjectNode, name: string): Member {
  return {
    kind: "PROPERTY",
    schema: properties.get(name)!,
    place: { path: `/properties/${name}`, name: `"${name}"` },
  };
}

const hasDefault = (schema: Node): boolean =>
  (schema.default ?? resolved(schema).default) !== undefined;
