// A schema as the registry's REST API tells it, for those who ask there: connectors, apps and SQL.

import { schemaPathIn, subjectPath, type SchemaId } from "../records/schema-id.ts";
import type { Content } from "./content.ts";
import type { SchemaSource, SchemaType } from "./format.ts";
import { contextOf, qualify } from "./subject-names.ts";

export interface SchemaBody extends Pick<Content, "schema" | "references"> {
  /** Left out: AVRO. */
  readonly schemaType?: SchemaType;
}

/** A version or a schema, as the registry answers. */
export type Stored = SchemaBody & { readonly id: number };

/** A GET at the registry. */
type Ask = (path: string) => Promise<unknown>;

/** What sourceOf() (references.ts) gives within the registry. It asks once for each name that is referred to. */
export async function fetchSource(
  body: SchemaBody & { readonly subject?: string },
  ask: Ask,
): Promise<SchemaSource> {
  const references: { name: string; text: string }[] = [];
  const names = new Set<string>();
  const visit = async (from: SchemaBody, context: string): Promise<void> => {
    for (const { name, subject, version } of from.references ?? []) {
      if (names.has(name)) continue;
      names.add(name);
      const qualified = qualify(subject, context);
      // An alias would lead to other texts than the registry has checked, and past its bounds on references.
      const path = `${subjectPath(qualified)}/versions/${version}?deleted=true&ignoreAlias=true`;
      const target = (await ask(path)) as SchemaBody;
      await visit(target, contextOf(qualified));
      references.push({ name, text: target.schema });
    }
  };
  await visit(body, contextOf(body.subject ?? ""));
  return { type: body.schemaType ?? "AVRO", text: body.schema, references };
}

/** For catch(): undefined where the registry has no such thing. */
export function unlessAbsent(error: unknown): undefined {
  if ((error as { status?: unknown } | null)?.status === 404) return undefined;
  throw error;
}

/** What fetches the schemas that a subject's records name. undefined: the id or a reference is unknown, which spoils those records alone. */
export function sourceFetcher(
  subject: string,
): (id: SchemaId, ask: Ask) => Promise<SchemaSource | undefined> {
  // Each text once: any number of small schemas may refer to the same megabytes.
  const texts = new Map<string, string>();
  const fetched = async (id: SchemaId, ask: Ask) => {
    const source = await fetchSource((await ask(schemaPathIn(subject, id))) as SchemaBody, ask);
    const references = source.references.map(({ name, text }) => {
      if (!texts.has(text)) texts.set(text, text);
      return { name, text: texts.get(text)! };
    });
    return { ...source, references };
  };
  return (id, ask) => fetched(id, ask).catch(unlessAbsent);
}
