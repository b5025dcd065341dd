// A schema as the registry's REST API tells it, for those who ask there: connectors, apps and SQL.

import type { Content } from "./content.ts";
import type { SchemaSource, SchemaType } from "./format.ts";
import { contextOf, qualify } from "./subject-names.ts";

export interface SchemaBody extends Pick<Content, "schema" | "references"> {
  /** Left out: AVRO. */
  readonly schemaType?: SchemaType;
}

/** A version or a schema, as the registry answers. */
export type Stored = SchemaBody & { readonly id: number };

/** What sourceOf() (references.ts) gives within the registry. `ask`: a GET there, called once for each name that is referred to. */
export async function fetchSource(
  body: SchemaBody & { readonly subject?: string },
  ask: (path: string) => Promise<unknown>,
): Promise<SchemaSource> {
  const references: { name: string; text: string }[] = [];
  const names = new Set<string>();
  const visit = async (from: SchemaBody, context: string): Promise<void> => {
    for (const { name, subject, version } of from.references ?? []) {
      if (names.has(name)) continue;
      names.add(name);
      const qualified = qualify(subject, context);
      // An alias would lead to other texts than the registry has checked, and past its bounds on references.
      const path = `/subjects/${encodeURIComponent(qualified)}/versions/${version}?deleted=true&ignoreAlias=true`;
      const target = (await ask(path)) as SchemaBody;
      await visit(target, contextOf(qualified));
      references.push({ name, text: target.schema });
    }
  };
  await visit(body, contextOf(body.subject ?? ""));
  return { type: body.schemaType ?? "AVRO", text: body.schema, references };
}

/** What makes sources hold each text once: any number of small schemas may refer to the same megabytes. */
export function textSharer(): (source: SchemaSource) => SchemaSource {
  const texts = new Map<string, string>();
  return (source) => {
    const references = source.references.map(({ name, text }) => {
      if (!texts.has(text)) texts.set(text, text);
      return { name, text: texts.get(text)! };
    });
    return { ...source, references };
  };
}
