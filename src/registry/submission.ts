// A schema as a client sends it: read, made canonical, completed from the subject, and recognized among its versions.

import { hash } from "node:crypto";
import { isDeepStrictEqual } from "node:util";
import type { Means } from "./compatibility.ts";
import { contentReaders, guidOf, isSameContent, type Content, type Version } from "./content.ts";
import { checkContractSize, mergeMetadata, mergeRuleSets } from "./data-contract.ts";
import { fail, RegistryError } from "./errors.ts";
import type { Fingerprints } from "./format-verbs.ts";
import type { SchemaSource, TagEdit } from "./format.ts";
import { flag, int32, objectOf } from "./json-fields.ts";
import { sourceOf, targetOf, type SubjectContent } from "./references.ts";
import { configOf } from "./scopes.ts";
import type { RegistryState } from "./state.ts";
import { checkScope } from "./subject-names.ts";
import { readTagEdits } from "./tag-edits.ts";

export const versionProperty = "confluent:version";

const readMembers = objectOf({
  ...contentReaders,
  id: int32,
  version: int32,
  propagateSchemaTags: flag,
});

export function readSubmission(body: unknown) {
  const edits = readTagEdits(body, { add: "schemaTagsToAdd", remove: "schemaTagsToRemove" });
  const given = readMembers(body, "The body");
  for (const { subject } of given.references ?? []) checkScope(subject);
  return { ...given, edits };
}

export interface Submission extends ReturnType<typeof readSubmission> {
  readonly subject: string;
  /** The subject's config may ask for it too. */
  readonly normalize: boolean;
}

/** With its text as it would be stored, and references to "latest" pinned. A "new" schema is checked more strictly. */
export async function canonicalOf(
  { state, formats }: Means,
  submission: Submission,
  age: "new" | "existing",
): Promise<SubjectContent> {
  const { subject, schemaType = "AVRO", schema = "", metadata, ruleSet } = submission;
  if (schema.trim() === "") fail("invalid_schema", "Empty schema");
  checkContractSize(submission);
  const config = configOf(state, subject);
  const normalize = submission.normalize || config.normalize === true;
  const validate = age === "new" && config.validateNewSchemas !== false;
  const references = submission.references?.map((one) => ({
    ...one,
    version: targetOf(state, subject, one).version,
  }));
  // Avro's come in the order in which they need each other.
  if (normalize && schemaType !== "AVRO") references?.sort((a, b) => (a.name < b.name ? -1 : 1));
  const content = { subject, schemaType, references, metadata, ruleSet, schema };
  const source = sourceOf(state, content);
  const edits = [
    ...(await inheritedTags({ state, formats }, submission, source)),
    ...submission.edits,
  ];
  const text = edits.length === 0 ? schema : await formats.call("tagged", source, edits);
  return {
    ...content,
    schema: await formats.call("canonical", { ...source, text }, { normalize, validate }),
  };
}

async function inheritedTags(
  { state, formats }: Means,
  { subject, propagateSchemaTags }: Submission,
  source: SchemaSource,
): Promise<readonly TagEdit[]> {
  const latest = state.latest(subject);
  if (propagateSchemaTags !== true || latest?.schemaType !== source.type) return [];
  return await formats.call("inheritedTags", source, sourceOf(state, latest));
}

/** Its own metadata and rules, or else the latest version's, between the config's defaults and overrides. */
export function withInherited(state: RegistryState, content: SubjectContent): SubjectContent {
  const config = configOf(state, content.subject);
  const latest = state.latest(content.subject);
  const { metadata = latest?.metadata, ruleSet = latest?.ruleSet } = content;
  return {
    ...content,
    metadata: mergeMetadata(config.defaultMetadata, metadata, config.overrideMetadata),
    ruleSet: mergeRuleSets(config.defaultRuleSet, ruleSet, config.overrideRuleSet),
  };
}

/** The newest of `versions` that is this schema: as it is, or with what it would inherit. */
export async function findEquivalent(
  means: Means,
  content: SubjectContent,
  versions: readonly Version[],
): Promise<Version | undefined> {
  const guid = guidOf(content);
  const same = versions.findLast((one) => one.guid === guid && isSameContent(one, content));
  if (same !== undefined) return same;
  const inherited = withInherited(means.state, content);
  // The last resort: a subject may hold both orders, each with its own id.
  let reordered: Version | undefined;
  for (const one of versions.toReversed()) {
    if (!hasContract(one, content) && !hasContract(one, inherited)) continue;
    // Another registry may have stored it in another spelling.
    const [wanted, stored] = [
      await fingerprintsOf(means, content),
      await fingerprintsOf(means, one),
    ];
    if (wanted === null || stored === null) continue;
    const isInlined = content.references === undefined;
    if (!isInlined && !isDeepStrictEqual(content.references, one.references)) continue;
    const { exact, sorted } = isInlined ? stored.resolved : stored.canonical;
    if (wanted.canonical.exact === exact) return one;
    if (wanted.canonical.sorted === sorted) reordered ??= one;
  }
  return reordered;
}

/** Whether it has the same rules and metadata. The version in the metadata counts only if `wanted` names one. */
function hasContract(stored: Version, wanted: Content): boolean {
  const version = stored.metadata?.properties?.[versionProperty] ?? String(stored.version);
  const named = wanted.metadata?.properties?.[versionProperty] ?? version;
  return named === version && contractOf(stored) === contractOf(wanted);
}

const contracts = new WeakMap<Content, string>();

/** A hash of rules and metadata, without the version. Made once: a megabyte of them may be held against each version. */
function contractOf(content: Content): string {
  if (!contracts.has(content)) {
    const metadata = mergeMetadata(content.metadata, { properties: { [versionProperty]: "" } });
    const json = JSON.stringify([metadata, mergeRuleSets(content.ruleSet, {})]);
    contracts.set(content, hash("sha256", json));
  }
  return contracts.get(content)!;
}

const fingerprints = new WeakMap<SubjectContent, Fingerprints>();
const failures = new WeakMap<SubjectContent, number>();
/** A job also fails when the machine stands still, or the process grows for another reason. */
const triesMax = 3;

/** null: it cannot be parsed here, which must not block its subject. Cost: one job for each version, `triesMax` if they fail. */
export async function fingerprintsOf(
  { state, formats }: Means,
  content: SubjectContent,
): Promise<Fingerprints | null> {
  const failed = failures.get(content) ?? 0;
  if (!fingerprints.has(content) && failed < triesMax)
    try {
      fingerprints.set(content, await formats.call("fingerprints", sourceOf(state, content)));
    } catch (thrown) {
      if (!(thrown instanceof RegistryError)) throw thrown;
      failures.set(content, failed + 1);
    }
  return fingerprints.get(content) ?? null;
}
