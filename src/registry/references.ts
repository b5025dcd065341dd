// From a schema's references to the texts that a format needs to parse it.

import type { Content, Reference, Version } from "./content.ts";
import { fail } from "./errors.ts";
import type { SchemaSource } from "./format.ts";
import { registryLimits } from "./limits.ts";
import type { RegistryState } from "./state.ts";
import { contextOf, qualify } from "./subject-names.ts";
import { latestVersion } from "./versions.ts";

/** Its references are in the subject's context unless they name their own. */
export type SubjectContent = Content & { readonly subject: string };

/** Soft-deleted versions count. Throws invalid_schema. */
export function targetOf(state: RegistryState, from: string, reference: Reference): Version {
  const { version } = reference;
  const subject = qualify(reference.subject, contextOf(from));
  const found = version === latestVersion ? state.latest(subject) : state.version(subject, version);
  return found ?? noTarget(reference);
}

export function noTarget({ subject, version }: Reference): never {
  fail(
    "invalid_schema",
    `Invalid schema: no schema reference found for subject "${subject}" and version ${version}`,
  );
}

/** Throws invalid_schema for a missing reference and for too many. Imported records may form a cycle. */
export function sourceOf(state: RegistryState, content: SubjectContent): SchemaSource {
  const { referencesMax, referencedCharsMax, referenceUsesMax } = registryLimits;
  const references: { name: string; text: string }[] = [];
  const names = new Set<string>();
  let [chars, uses] = [0, 0];
  const visit = (from: SubjectContent): void => {
    for (const reference of from.references ?? []) {
      if (++uses > referenceUsesMax)
        fail(
          "invalid_schema",
          `Invalid schema: it and its references may name ${referenceUsesMax} references in all`,
        );
      if (names.has(reference.name)) continue;
      names.add(reference.name);
      const target = targetOf(state, from.subject, reference);
      chars += target.schema.length;
      if (names.size > referencesMax || chars > referencedCharsMax)
        fail(
          "invalid_schema",
          `Invalid schema: it may refer to ${referencesMax} schemas of ${referencedCharsMax} characters in all`,
        );
      visit(target);
      references.push({ name: reference.name, text: target.schema });
    }
  };
  visit(content);
  return { type: content.schemaType, text: content.schema, references, metadata: content.metadata };
}
