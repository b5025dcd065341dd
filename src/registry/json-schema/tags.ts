// Inline tags of a JSON Schema: the keyword `confluent:tags`.

import { isJsonObject } from "../exact-json.ts";
import { InvalidSchema, tagsIn, type TagEdit, type TaggedEntity } from "../format.ts";
import { member } from "./documents.ts";

const keyword = "confluent:tags";
/** The steps of a path that take a name or an index, and the keywords that they stand for. */
const containers = new Map([
  ["object", "properties"],
  ["definitions", "definitions"],
  ["$defs", "$defs"],
  ["allof", "allOf"],
  ["anyof", "anyOf"],
  ["oneof", "oneOf"],
]);
/** The steps that take neither. */
const wrappers = new Map([
  ["array", "items"],
  ["not", "not"],
  ["if", "if"],
  ["then", "then"],
  ["else", "else"],
]);

/** A property counts as a field, every other subschema as a record. */
export function* entitiesIn(json: unknown, prefix = "", isField = false): Iterable<TaggedEntity> {
  if (!isJsonObject(json)) return;
  const entityPath = isField ? prefix.slice(0, -1) : `${prefix}object`;
  yield { entityType: isField ? "sr_field" : "sr_record", entityPath, tags: tagsIn(json) };
  for (const [step, name] of wrappers) yield* entitiesIn(json[name], `${prefix}${step}.`);
  for (const [step, container] of containers)
    for (const [name, child] of Object.entries(json[container] ?? {}))
      yield* entitiesIn(child, `${prefix}${step}.${name}.`, step === "object");
}

/**
 * Changes `json`. A path is Confluent's: `object.lines.array.object.price` is a field, `object.lines.array.object` a record,
 * `oneof.1.object.id` leads into an alternative. Throws `InvalidSchema` if it leads nowhere.
 */
export function editTags(json: unknown, { entityPath, add, remove }: TagEdit): void {
  const holder = find(json, entityPath.replace(/^\./, "").split("."));
  if (!isJsonObject(holder))
    throw new InvalidSchema(
      `Cannot tag ${entityPath}: the schema has nothing there. A path looks like object.address.object.city`,
    );
  const tags = new Set([holder[keyword] ?? [], add].flat()).difference(new Set(remove));
  if (tags.size > 0) holder[keyword] = [...tags];
  else delete holder[keyword];
}

function find(root: unknown, steps: readonly string[]): unknown {
  let json = root;
  for (let at = 0; at < steps.length; at += 1) {
    const step = steps[at];
    const container = containers.get(step.toLowerCase());
    if (step === "conditional" || (step === "object" && at === steps.length - 1)) continue;
    if (container) json = member(member(json, container), steps[(at += 1)]);
    else if (wrappers.has(step)) json = member(json, wrappers.get(step)!);
    else return undefined;
  }
  return json;
}
