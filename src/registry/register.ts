// Registration: which version and id a schema gets.
//
// Promise: within a context an id stands for one content, and the same content has the same id in every subject.
// Left to others: that nothing else was written meanwhile (broker/registry/registry.ts).

import { incompatibilities, type Means } from "./compatibility.ts";
import { guidOf, isSameContent, type Version } from "./content.ts";
import {
  checkContractSize,
  checkRuleSet,
  mergeMetadata,
  mergeRuleSets,
  readMetadata,
  readRuleSet,
  withoutRules,
} from "./data-contract.ts";
import { fail, RegistryError } from "./errors.ts";
import { int32, objectOf, sortedSet } from "./json-fields.ts";
import { registryLimits } from "./limits.ts";
import { schemaRecord, tombstoneOf, type Decision, type RegistryRecord } from "./records.ts";
import { noTarget, targetOf, type SubjectContent } from "./references.ts";
import { checkWritable, modeOf } from "./scopes.ts";
import type { RegistryState } from "./state.ts";
import {
  checkSubject,
  contextOf,
  defaultContext,
  globalContext,
  qualify,
} from "./subject-names.ts";
import {
  canonicalOf,
  findEquivalent,
  fingerprintsOf,
  versionProperty,
  withInherited,
  type Submission,
} from "./submission.ts";
import { readTagEdits } from "./tag-edits.ts";
import { findVersion } from "./versions.ts";

export interface Registered {
  readonly registered: Version;
  readonly isNew: boolean;
  readonly warning?: string;
}

/** A schema that the subject has already is answered without a record, in any mode. */
export async function register(
  state: RegistryState,
  submission: Submission,
  formats: Means["formats"],
): Promise<Decision<Registered>> {
  const means = { state, formats };
  const { subject, id = -1, version = 0 } = submission;
  const { known, content, fault } = await recognize(means, submission);
  if (known !== undefined) return { records: [], answer: { registered: known, isNew: false } };
  checkMode(state, subject, id);
  if (id >= 0) return addition(state, imported(state, content, { id, version }));
  // Only now: what another registry once accepted is still recognized above.
  if (fault !== null) throw fault;
  const { records, answer } = addition(state, await evolved(means, content, version));
  return { records, answer: { ...answer, warning: await warningOf(means, content) } };
}

/** `known`: the subject's version that has this schema. The rest is examined()'s. */
export async function recognize(means: Means, submission: Submission) {
  const { subject, id = -1, version = 0 } = submission;
  checkSubject(subject);
  checkRuleSet(submission.ruleSet);
  const live = means.state.live(subject);
  const whole = withText(submission, live.at(-1));
  const { content, fault } = await examined(means, whole);
  const candidates = (version < 0 ? live.slice(-1) : live).filter(
    (one) => (id < 0 || one.id === id) && (version <= 0 || one.version === version),
  );
  return { known: await findEquivalent(means, content, candidates), content, fault };
}

const readRetagging = objectOf({
  newVersion: int32,
  metadata: readMetadata,
  ruleSet: readRuleSet,
  rulesToMerge: readRuleSet,
  rulesToRemove: sortedSet,
});

/** Registers a version anew, with other tags, metadata or rules. */
export function retag(
  state: RegistryState,
  {
    subject,
    version,
    body,
  }: { readonly subject: string; readonly version: number; readonly body: unknown },
  formats: Means["formats"],
): Promise<Decision<Registered>> {
  const { schema, schemaType, references } = findVersion(state, {
    subject,
    version,
    deleted: false,
  });
  const {
    newVersion = -1,
    metadata,
    ruleSet,
    rulesToMerge,
    rulesToRemove,
  } = readRetagging(body, "The body");
  if (ruleSet !== undefined && (rulesToMerge ?? rulesToRemove) !== undefined)
    fail("invalid_rule_set", "Give either ruleSet, or rulesToMerge and rulesToRemove");
  const merged = ruleSet ?? mergeRuleSets(state.latest(subject)?.ruleSet, rulesToMerge);
  const edits = readTagEdits(body, { add: "tagsToAdd", remove: "tagsToRemove" });
  const contract = { metadata, ruleSet: merged && withoutRules(merged, rulesToRemove ?? []) };
  const content = { schema, schemaType, references, ...contract };
  return register(
    state,
    { ...content, subject, version: newVersion, edits, normalize: false },
    formats,
  );
}

/** A request without a text changes the metadata or rules of the latest version. */
function withText(submission: Submission, latest: Version | undefined): Submission {
  if (latest === undefined || (submission.schema ?? "").trim() !== "") return submission;
  const { schema, schemaType, references } = latest;
  return { ...submission, schema, schemaType, references };
}

/** `fault`: why it may not become a new version. Cost: one job unless there is one. */
async function examined(means: Means, submission: Submission) {
  try {
    return { content: await canonicalOf(means, submission, "new"), fault: null };
  } catch (fault) {
    if (!(fault instanceof RegistryError)) throw fault;
    return { content: await canonicalOf(means, submission, "existing"), fault };
  }
}

function checkMode(state: RegistryState, subject: string, id: number): void {
  checkWritable(state, subject);
  const mode = modeOf(state, subject);
  if (id >= 0 && mode === "READWRITE")
    fail(
      "not_permitted",
      `Subject ${subject} is not in import mode, so a schema cannot bring its id`,
    );
  if (id < 0 && mode !== "READWRITE")
    fail(
      "not_permitted",
      `Subject ${subject} is not in read-write mode: in mode ${mode} a schema must bring its id`,
    );
}

function imported(
  state: RegistryState,
  content: SubjectContent,
  wanted: Pick<Version, "id" | "version">,
): Version {
  const { subject } = content;
  const { id } = wanted;
  const holder = state.withId(id).find((one) => contextOf(one.subject) === contextOf(subject));
  if (holder !== undefined && !isSameContent(holder, content))
    fail("not_permitted", `Overwrite new schema with id ${id} is not permitted.`);
  const version = wanted.version > 0 ? wanted.version : nextVersion(state, subject);
  const taken = state.version(subject, version);
  if (taken !== undefined && taken.id !== id)
    fail("not_permitted", `Version ${version} of ${subject} already exists, with id ${taken.id}`);
  return { ...content, id, version, guid: guidOf(content), deleted: false };
}

/** `wanted`: 0 for any version; -1 for the next one, which is then noted in the metadata, as one that is named is. */
async function evolved(means: Means, given: SubjectContent, wanted: number): Promise<Version> {
  const { state } = means;
  const { subject } = given;
  for (const one of given.references ?? [])
    if (targetOf(state, subject, one).deleted) noTarget(one);
  const version = nextVersion(state, subject);
  if (wanted > 0 && wanted !== version)
    fail(
      "invalid_schema",
      `Version is not one more than previous version: it must be ${version}, got ${wanted}`,
    );
  const inherited = withInherited(state, given);
  const isNoted = wanted !== 0 || inherited.metadata?.properties?.[versionProperty] !== undefined;
  const note = isNoted ? { properties: { [versionProperty]: String(version) } } : undefined;
  const content = { ...inherited, metadata: mergeMetadata(inherited.metadata, note) };
  checkContractSize(content);
  const reasons = await incompatibilities(means, content, state.live(subject));
  if (reasons.length > 0)
    fail(
      "incompatible",
      `Schema being registered is incompatible with an earlier schema for subject "${subject}", details: [${reasons.join(", ")}]`,
    );
  const [guid, context] = [guidOf(content), contextOf(subject)];
  const twin = state
    .withGuid(guid)
    .find((one) => contextOf(one.subject) === context && isSameContent(one, content));
  const maxId = Math.max(state.maxIds.get(context) ?? 0, state.maxIds.get(globalContext) ?? 0);
  const id = twin?.id ?? successor(maxId, "id");
  return { ...content, version, id, guid, deleted: false };
}

function addition(state: RegistryState, registered: Version): Decision<Registered> {
  const { subject, id, version } = registered;
  const context = contextOf(subject);
  // As at Confluent, a schema that comes back takes the place of its soft-deleted version.
  const replaced = state
    .versions(subject)
    .filter(
      (one) =>
        one.deleted &&
        one.id === id &&
        one.version < version &&
        state.referrersOf(one).length === 0,
    );
  const records: RegistryRecord[] = [...replaced.map(tombstoneOf), schemaRecord(registered)];
  if (context !== defaultContext && !state.contexts.has(context))
    records.unshift({ keytype: "CONTEXT", subject: qualify("", context), value: {} });
  return { records, answer: { registered, isNew: true } };
}

async function warningOf(means: Means, content: SubjectContent): Promise<string | undefined> {
  const latest = means.state.latest(content.subject);
  if (latest === undefined) return undefined;
  const [next, old] = [await fingerprintsOf(means, content), await fingerprintsOf(means, latest)];
  if (next?.canonical.exact === old?.canonical.exact || next?.normalized !== old?.normalized)
    return undefined;
  return `It differs from version ${latest.version} only in order or spelling; normalize=true avoids such versions`;
}

function nextVersion(state: RegistryState, subject: string): number {
  return successor(state.versions(subject).at(-1)?.version ?? 0, "version");
}

function successor(highest: number, what: string): number {
  if (highest >= registryLimits.numberMax)
    fail("not_permitted", `There is no ${what} above ${highest}`);
  return highest + 1;
}
