// Which schemas a topic's records may have: the versions of one subject for its keys, and of one for its values.

import { refuse, type Refusal } from "../errors.ts";
import {
  schemaUsesMax,
  type RecordPart,
  type SchemaId,
  type SchemaUse,
} from "../records/schema-id.ts";
import type { SchemaLookup, Schemas } from "./lookup.ts";

interface Topic {
  readonly name: string;
  readonly schemas: { readonly subjects: Readonly<Record<RecordPart, string | null>> } | null;
}

/** By the topic's config, else by Confluent's TopicNameStrategy. */
export const subjectOf = ({ name, schemas }: Topic, part: RecordPart): string =>
  schemas?.subjects[part] ?? `${name}-${part}`;

/** The first use that the topic does not allow, and why; null: there is none. Rejects while the registry cannot be read. */
export async function firstForeign(
  schemas: Schemas,
  topic: Topic,
  uses: readonly SchemaUse[],
): Promise<{ readonly index: number; readonly detail: string } | null> {
  for (const [at, { index, part, id }] of uses.entries()) {
    const subject = subjectOf(topic, part);
    if (at === schemaUsesMax)
      return { index, detail: `at most ${schemaUsesMax} schemas may be used at once` };
    if (id === null)
      return {
        index,
        detail: `${part} must have a schema of subject ${subject}, got no schema id`,
      };
    if (!(await belongs(await schemas(), id, subject)))
      return {
        index,
        detail: `${part} must have a schema of subject ${subject}, got schema ${id}`,
      };
  }
  return null;
}

/** The same as the refusal of a batch. */
export async function refuseForeign(
  ...asked: Parameters<typeof firstForeign>
): Promise<Refusal | null> {
  const error = await firstForeign(...asked);
  if (error === null) return null;
  const detail = `Cannot append batch: record ${error.index}: ${error.detail}`;
  return refuse("schema_violation", detail, { members: { recordErrors: [error] } });
}

async function belongs(lookup: SchemaLookup, id: SchemaId, subject: string): Promise<boolean> {
  if (typeof id === "number") return await lookup.hasId(subject, id);
  const found = await lookup.byGuid(id);
  if (found === undefined || !(await lookup.hasId(subject, found.id))) return false;
  // In the subject's context that number may be another schema's.
  return (await lookup.byId(found.id, subject))?.guid === id;
}
