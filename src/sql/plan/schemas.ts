// The schema registry as SQL needs it, over its REST API: schemas with all that they refer to, and their ids.

import type { Registry } from "../../dataflow/ports.ts";
import { messageOf } from "../../errors.ts";
import { splitId, subjectPath, type SchemaId } from "../../records/schema-id.ts";
import type { SchemaSource } from "../../registry/format.ts";
import {
  fetchSource,
  sourceFetcher,
  unlessAbsent,
  type SchemaBody,
} from "../../registry/schema-body.ts";
import { fail } from "../errors.ts";

/** To be registered: `body` is that of POST /subjects/{subject}/versions. */
export interface NewSchema {
  readonly subject: string;
  readonly body: SchemaBody;
}

export interface FetchedSchema {
  /** Only where it was asked for by subject. */
  readonly id: number | undefined;
  readonly source: SchemaSource;
  readonly body: SchemaBody;
}

export const subjectOf = (topic: string, part: "KEY" | "VALUE"): string =>
  `${topic}-${part.toLowerCase()}`;

/** Of a schema that refers to no other. */
export const newSchema = (subject: string, { text, type }: SchemaSource): NewSchema => ({
  subject,
  body: { schema: text, schemaType: type },
});

/** Gives its id. Throws SqlError (invalid_format) if the subject does not take it. */
export async function register(registry: Registry, { subject, body }: NewSchema): Promise<number> {
  try {
    const answer = await registry(`${subjectPath(subject)}/versions`, body);
    return (answer as { id: number }).id;
  } catch (error) {
    const status = (error as { status?: unknown } | null)?.status;
    if (status === 409 || status === 422) fail("invalid_format", messageOf(error));
    throw error;
  }
}

/** undefined: the registry has none at that path. */
export async function fetchSchema(
  registry: Registry,
  path: string,
): Promise<FetchedSchema | undefined> {
  const found = (await registry(path).catch(unlessAbsent)) as
    (SchemaBody & { id?: number }) | undefined;
  if (found === undefined) return undefined;
  const source = await fetchSource(found, registry);
  const { id, schema, references = [] } = found;
  return { id, source, body: { schema, schemaType: source.type, references } };
}

/** What a format asks for without waiting, fetched beforehand. One for each part of a topic. */
export class SchemaCache {
  /** None is forgotten: records of earlier pages may still wait in other partitions' queues. */
  readonly #sources = new Map<SchemaId, SchemaSource>();
  readonly #fetch: ReturnType<typeof sourceFetcher>;
  #writtenId: number | undefined;

  constructor(subject: string) {
    this.#fetch = sourceFetcher(subject);
  }

  readonly sourceOf = (id: SchemaId): SchemaSource | undefined => this.#sources.get(id);

  readonly idOf = (): number =>
    this.#writtenId ?? fail("invalid_format", "The schema to write with has not been registered");

  async learn(payloads: readonly (Uint8Array | null)[], registry: Registry): Promise<void> {
    for (const id of new Set(payloads.map((payload) => payload && splitId(payload)?.id))) {
      if (id === null || id === undefined || this.#sources.has(id)) continue;
      const source = await this.#fetch(id, registry);
      if (source !== undefined) this.#sources.set(id, source);
    }
  }

  async register(schema: NewSchema, registry: Registry): Promise<void> {
    this.#writtenId = await register(registry, schema);
  }
}
