// Inline tags of a JSON Schema: the keyword `confluent:tags`.

import { isJsonObject } from "../exact-json.ts";
import { InvalidSchema, tagsIn, type TagEdit, type TaggedEntity } from "../format.ts";
import { member } from "./documents.ts";

const keyword = "confluent:tags";
/** Twice what the deepest schema needs. Trying names with dots costs the square. */
const stepsMax = 1024;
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

/** A property counts as a field, every other subschema as a record. `labelled` is the path with alternatives by their labels;
 *  `bare` also leaves out those that stand alone or beside null. */
export function* entitiesIn(
  json: unknown,
  { path, labelled, bare, isField } = { path: "", labelled: "", bare: "", isField: false },
  parent?: TaggedEntity,
): Iterable<TaggedEntity> {
  if (!isJsonObject(json)) return;
  const entityPath = isField ? path.slice(0, -1) : `${path}object`;
  const entityType = isField ? "sr_field" : "sr_record";
  // The last leads from the only alternative of a field to that field.
  const identities = [`labelled ${labelled}`, `${entityType} ${bare}`, `bare ${bare}`];
  const entity: TaggedEntity = { entityType, entityPath, identities, parent, tags: tagsIn(json) };
  yield entity;
  const below = (step: string, { label, isAlone } = { label: step, isAlone: false }) => ({
    path: path + step,
    labelled: labelled + label,
    bare: isAlone ? bare : bare + label,
    isField: step.startsWith("object."),
  });
  for (const [step, name] of wrappers) yield* entitiesIn(json[name], below(`${step}.`), entity);
  for (const [step, container] of containers) {
    const children = json[container] ?? {};
    const labels = Array.isArray(children) ? labelsOf(children) : [];
    for (const [at, [name, child]] of Object.entries(children).entries())
      yield* entitiesIn(child, below(`${step}.${name}.`, labels[at]), entity);
  }
}

/** What tells alternatives apart when they move: title and type, then order. */
function labelsOf(alternatives: readonly unknown[]) {
  const hasOne = alternatives.filter((one) => !isNull(one)).length === 1;
  const counts = new Map<string, number>();
  return alternatives.map((one) => {
    const type = member(one, "properties") === undefined ? member(one, "type") : "object";
    // One with a title counts among its type too: getting a title must not move its neighbours.
    const [byType, byTitle] = [[type], [type, member(one, "title")]].map((parts) => {
      const label = JSON.stringify(parts);
      counts.set(label, (counts.get(label) ?? 0) + 1);
      return `${label}${counts.get(label)}.`;
    });
    const label = member(one, "title") === undefined ? byType : byTitle;
    return { label, isAlone: hasOne && !isNull(one) };
  });
}

/**
 * Changes `json`. A path is Confluent's: `object.lines.array.object.price` is a field, `object.lines.array.object` a record,
 * `oneof.1.object.id` leads into an alternative. Throws `InvalidSchema` if it leads nowhere.
 */
export function editTags(json: unknown, { entityPath, add, remove }: TagEdit): void {
  const steps = entityPath.replace(/^\./, "").split(".");
  const holder = steps.length > stepsMax ? undefined : find(json, steps);
  if (!isJsonObject(holder))
    throw new InvalidSchema(
      `Cannot tag ${entityPath}: the schema has nothing there. A path looks like object.address.object.city`,
    );
  const tags = new Set([holder[keyword] ?? [], add].flat()).difference(new Set(remove));
  if (tags.size > 0) holder[keyword] = [...tags];
  else delete holder[keyword];
}

function find(json: unknown, steps: readonly string[]): unknown {
  if (!isJsonObject(json)) return undefined;
  if (steps.length === 0 || (steps.length === 1 && steps[0] === "object")) return json;
  const [step, ...rest] = steps;
  if (step === "conditional") return find(json, rest);
  if (wrappers.has(step)) return find(member(json, wrappers.get(step)!), rest);
  const container = containers.get(step.toLowerCase());
  if (container === undefined) return undefined;
  const found = findAmong(member(json, container), rest);
  // Confluent writes `object.` before definitions.
  const leadsOn = step === "object" && ["definitions", "$defs"].includes(rest[0]);
  return found ?? (leadsOn ? find(json, rest) : undefined);
}

/** A name may have dots, and so be several steps. The shortest that leads somewhere is meant. */
function findAmong(children: unknown, steps: readonly string[]): unknown {
  for (let end = 1; end <= steps.length; end += 1) {
    const child = member(children, steps.slice(0, end).join("."));
    const found = child === undefined ? undefined : find(child, steps.slice(end));
    if (found !== undefined) return found;
  }
  return undefined;
}

const isNull = (one: unknown) => member(one, "type") === "null";
