// Whether a schema may follow earlier versions under a subject's config, and if not, why.
//
// Left to others: what one schema can read of another (the formats).

import type { Content, Version } from "./content.ts";
import type { Formats } from "./format-jobs.ts";
import type { Incompatibility } from "./format.ts";
import { sourceOf, type SubjectContent } from "./references.ts";
import { configOf } from "./scopes.ts";
import type { RegistryState } from "./state.ts";
import { reasonsMax } from "./work-limit.ts";

/** What schemas are judged with. */
export interface Means {
  readonly state: RegistryState;
  readonly formats: Formats;
}

/** The reasons in the form of Confluent's verbose messages; none if it is compatible. `earlier`: oldest first. Only the
 *  newest version that it conflicts with is reported. */
export async function incompatibilities(
  means: Means,
  next: SubjectContent,
  earlier: readonly Version[],
): Promise<string[]> {
  const config = configOf(means.state, next.subject);
  const { compatibilityLevel: level = "NONE", compatibilityGroup, validateFields = false } = config;
  const groupOf = ({ metadata }: Content) =>
    compatibilityGroup === undefined ? undefined : metadata?.properties?.[compatibilityGroup];
  const peers = earlier.filter(
    (one) => groupOf(next) === undefined || groupOf(one) === groupOf(next),
  );
  const messages = validateFields ? await reservedConflicts(means, next, earlier.at(-1)) : [];
  const checked = level === "NONE" ? [] : level.endsWith("_TRANSITIVE") ? peers : peers.slice(-1);
  for (const old of checked.toReversed()) {
    const found = await compare(means, next, old);
    if (found.length === 0) continue;
    messages.push(
      ...found.slice(0, reasonsMax).map(messageOf),
      `{oldSchemaVersion: ${old.version}}`,
      `{oldSchema: '${old.schema}'}`,
    );
    break;
  }
  if (messages.length === 0) return [];
  return [...messages, `{validateFields: '${validateFields}', compatibility: '${level}'}`];
}

const reasonCharsMax = 4_000;

async function compare(
  { state, formats }: Means,
  next: SubjectContent,
  old: Version,
): Promise<Incompatibility[]> {
  if (next.schemaType !== old.schemaType) {
    const description = `Incompatible because of different schema type: ${old.schemaType} became ${next.schemaType}`;
    return [{ errorType: "SCHEMA_TYPE_CHANGED", path: "", description }];
  }
  const { compatibilityLevel: level = "", compatibilityPolicy: policy = "STRICT" } = configOf(
    state,
    next.subject,
  );
  const [newer, older] = [sourceOf(state, next), sourceOf(state, old)];
  const backward = level.startsWith("FORWARD")
    ? []
    : await formats.call("compare", { reader: newer, writer: older }, { readerIs: "new", policy });
  const forward = level.startsWith("BACKWARD")
    ? []
    : await formats.call("compare", { reader: older, writer: newer }, { readerIs: "old", policy });
  return [...backward, ...forward];
}

function messageOf({ errorType, description, additionalInfo }: Incompatibility): string {
  const more =
    additionalInfo === undefined
      ? ""
      : `, additionalInfo:'${additionalInfo.slice(0, reasonCharsMax)}'`;
  return `{errorType:'${errorType}', description:'${description.slice(0, reasonCharsMax)}'${more}}`;
}

async function reservedConflicts(
  { state, formats }: Means,
  next: SubjectContent,
  previous: Version | undefined,
): Promise<string[]> {
  const reserved = reservedBy(next);
  const fields = await formats.call("fieldNames", sourceOf(state, next));
  const released = [...reservedBy(previous)].filter((name) => !reserved.has(name));
  const used = fields.filter((name) => reserved.has(name));
  return [
    ...released.map(
      (name) => `The new schema has reserved field ${name} removed from its metadata`,
    ),
    ...used.map(
      (name) => `The new schema has a field that conflicts with the reserved field ${name}`,
    ),
  ].slice(0, reasonsMax);
}

function reservedBy(content: Content | undefined): ReadonlySet<string> {
  const names = content?.metadata?.properties?.["confluent:reserved"]?.split(",") ?? [];
  return new Set(names.map((name) => name.trim()).filter((name) => name !== ""));
}
