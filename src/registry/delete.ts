// Deletion: soft first, after which a schema is still served by its id; then permanent. What is referred to stays.

import type { Version } from "./content.ts";
import { fail } from "./errors.ts";
import {
  maxIdRecord,
  schemaRecord,
  tombstoneOf,
  type Decision,
  type RegistryRecord,
} from "./records.ts";
import { checkWritable } from "./scopes.ts";
import type { RegistryState } from "./state.ts";
import { contextOf } from "./subject-names.ts";
import { findVersion, noSubject } from "./versions.ts";

interface Deletion {
  readonly subject: string;
  readonly permanent: boolean;
}

/** Answers the version's number. */
export function deleteVersion(
  state: RegistryState,
  { subject, version, permanent }: Deletion & { readonly version: number },
): Decision<number> {
  const found = findVersion(state, { subject, version, deleted: true });
  const named = `Subject '${subject}' Version ${found.version}`;
  if (found.deleted && !permanent) fail("version_soft_deleted", `${named} ${wasSoftDeleted}`);
  checkWritable(state, subject);
  checkUnreferenced(state, [found], "live");
  if (permanent && !found.deleted) fail("version_not_soft_deleted", `${named} ${softFirst}`);
  const answer = found.version;
  if (!permanent) return { records: [schemaRecord({ ...found, deleted: true })], answer };
  const settings = state.versions(subject).length === 1 ? withoutSettings(state, subject) : [];
  return { records: [...removalOf(state, [found]), ...settings], answer };
}

/** Answers the numbers of the versions. */
export function deleteSubject(
  state: RegistryState,
  { subject, permanent }: Deletion,
): Decision<number[]> {
  const [all, live] = [state.versions(subject), state.live(subject)];
  const { version } = all.at(-1) ?? noSubject(subject);
  if (live.length === 0 && !permanent)
    fail("subject_soft_deleted", `Subject '${subject}' ${wasSoftDeleted}`);
  checkWritable(state, subject);
  checkUnreferenced(state, live, "live");
  if (permanent && live.length > 0)
    fail("subject_not_soft_deleted", `Subject '${subject}' ${softFirst}`);
  // Up to the highest of all versions: compaction lets this record take the place of earlier ones.
  const soft: RegistryRecord = { keytype: "DELETE_SUBJECT", subject, value: { version } };
  const records = permanent
    ? [...removalOf(state, all), { ...soft, value: null }, ...withoutSettings(state, subject)]
    : [soft];
  return { records, answer: (permanent ? all : live).map((one) => one.version) };
}

export function deleteContext(
  state: RegistryState,
  { subject }: { readonly subject: string },
): Decision<null> {
  if (state.within(subject).length > 0)
    fail("context_not_empty", `The context '${contextOf(subject)}' still has subjects`);
  return { records: [{ keytype: "CONTEXT", subject, value: null }], answer: null };
}

/** Records that remove versions of one context for good. Their ids are never given again. */
export function removalOf(state: RegistryState, versions: readonly Version[]): RegistryRecord[] {
  if (versions.length === 0) return [];
  checkUnreferenced(state, versions, "all");
  const context = contextOf(versions[0].subject);
  return [maxIdRecord(context, state.maxIds.get(context) ?? 0), ...versions.map(tombstoneOf)];
}

/** As at Confluent, a soft-deleted referrer counts only against removal: its records are still read, and another schema
 *  could take the removed version's number. */
function checkUnreferenced(
  state: RegistryState,
  versions: readonly Version[],
  counted: "live" | "all",
): void {
  const going = new Set(versions);
  for (const one of versions) {
    const referrer = state
      .referrersOf(one)
      .find((other) => !going.has(other) && (counted === "all" || !other.deleted));
    if (referrer !== undefined)
      fail(
        "still_referenced",
        `One or more references exist to version ${one.version} of '${one.subject}': delete the schema with id ${referrer.id}${referrer.deleted ? " permanently" : ""} first`,
      );
  }
}

function withoutSettings({ configs, modes }: RegistryState, subject: string): RegistryRecord[] {
  const records: RegistryRecord[] = [];
  if (configs.has(subject)) records.push({ keytype: "CONFIG", subject, value: null });
  if (modes.has(subject)) records.push({ keytype: "MODE", subject, value: null });
  return records;
}

const wasSoftDeleted = "was soft deleted. Set permanent=true to delete permanently";
const softFirst = "was not deleted first before being permanently deleted";
