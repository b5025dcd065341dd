// Inline tags of a JSON Schema: the keyword `confluent:tags`.

import { isJsonObject } from "../exact-json.ts";
import { InvalidSchema, type TagEdit } from "../format.ts";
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
    else if (step === "array") json = member(json, "items");
    else if (["not", "if", "then", "else"].includes(step)) json = member(json, step);
    else return undefined;
  }
  return json;
}
