// Which schemas a topic's records may have: the versions of one subject for its keys, and of one for its values.

import { refuse, type Refusal } from "../errors.ts";
import { schemaUsesMax, type RecordPart, type SchemaUse } from "../records/schema-id.ts";
import type { Schemas } from "./lookup.ts";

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
    if (id !== null && (await (await schemas()).hasId(subject, id))) continue;
    const got = id === null ? "no schema id" : `schema ${id}`;
    return { index, detail: `${part} must have a schema of subject ${subject}, got ${got}` };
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
