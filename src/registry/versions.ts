// Finding versions by number and by id, and what is said when there is none.

import type { Version } from "./content.ts";
import { fail } from "./errors.ts";
import { registryLimits } from "./limits.ts";
import type { RegistryState } from "./state.ts";
import { contextOf, defaultContext, splitSubject } from "./subject-names.ts";

export const latestVersion = -1;

/** Throws invalid_version. */
export function parseVersion(text: string): number {
  if (/^(?:latest|-1)$/i.test(text.trim())) return latestVersion;
  const version = /^\d+$/.test(text.trim()) ? Number(text) : 0;
  if (version >= 1 && version <= registryLimits.numberMax) return version;
  return fail(
    "invalid_version",
    `The specified version '${text}' is not a valid version id: it must be 1 to 2^31-1, or "latest"`,
  );
}

/** `deleted`: soft-deleted versions count, though none of them is the latest. Throws when there is none. */
export function findVersion(
  state: RegistryState,
  { subject, version, deleted }: Pick<Version, "subject" | "version" | "deleted">,
): Version {
  const counts = (one: Version): boolean => deleted || !one.deleted;
  const found = version === latestVersion ? state.latest(subject) : state.version(subject, version);
  if (found !== undefined && counts(found)) return found;
  return state.versions(subject).some(counts) ? noVersion(version) : noSubject(subject);
}

/** Those with the id in the subject's context. */
export function versionsWithId(state: RegistryState, id: number, subject: string): Version[] {
  return nearest(state.withId(id), subject);
}

/** Those of the subject's context first: in another, the same references may lead to other schemas. */
export function versionsWithGuid(state: RegistryState, guid: string, subject: string): Version[] {
  const all = state.withGuid(guid);
  return [...new Set([...nearest(all, subject), ...all])];
}

/** A subject without a context is also looked for in the others. */
function nearest(all: readonly Version[], subject: string): Version[] {
  const { context, name } = splitSubject(subject);
  const inContext = (wanted: string) => all.filter((one) => contextOf(one.subject) === wanted);
  const own = inContext(context);
  if (context !== defaultContext || name === "" || own.some((one) => one.subject === name))
    return own;
  const elsewhere = all.find((one) => splitSubject(one.subject).name === name);
  return elsewhere === undefined ? own : inContext(contextOf(elsewhere.subject));
}

export function noSubject(subject: string): never {
  fail("subject_not_found", `Subject '${subject}' not found.`);
}

export function noVersion(version: number): never {
  fail("version_not_found", `Version ${version} not found.`);
}
