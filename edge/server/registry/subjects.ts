// /subjects and /compatibility: versions are registered, read, tested and deleted.

import { incompatibilities } from "../../../src/registry/compatibility.ts";
import { fail, RegistryError } from "../../../src/registry/errors.ts";
import type { Registered } from "../../../src/registry/register.ts";
import type { RegistryState } from "../../../src/registry/state.ts";
import { contextOf, hasPrefix, qualify } from "../../../src/registry/subject-names.ts";
import {
  canonicalOf,
  findEquivalent,
  readSubmission,
  withInherited,
} from "../../../src/registry/submission.ts";
import {
  findVersion,
  latestVersion,
  noSubject,
  noVersion,
  parseVersion,
} from "../../../src/registry/versions.ts";
import { auditChange } from "../audit-change.ts";
import { versionJson, type Operation, type RegistryCall } from "./call.ts";

export const subjectOperations: readonly Operation[] = [
  ["GET /subjects", "describe", "each", listSubjects],
  ["POST /subjects/{subject}", "describe", "subject", lookUpSchema],
  ["DELETE /subjects/{subject}", "delete", "subject", deleteSubject],
  ["GET /subjects/{subject}/metadata", "describe", "subject", getLatestWithMetadata],
  ["GET /subjects/{subject}/versions", "describe", "subject", listVersions],
  ["POST /subjects/{subject}/versions", "write", "subject", register],
  ["GET /subjects/{subject}/versions/{version}", "describe", "subject", getVersion],
  ["DELETE /subjects/{subject}/versions/{version}", "delete", "subject", deleteVersion],
  ["GET /subjects/{subject}/versions/{version}/schema", "describe", "subject", getText],
  ["GET /subjects/{subject}/versions/{version}/referencedby", "describe", "subject", listReferrers],
  ["POST /subjects/{subject}/versions/{version}/tags", "write", "subject", retag],
  ["POST /compatibility/subjects/{subject}/versions", "describe", "subject", check],
  ["POST /compatibility/subjects/{subject}/versions/{version}", "describe", "subject", check],
];

/** Whether `subjectPrefix` selects a subject. Without it: those of the path's context, or else of all contexts. */
export function prefixFilter(call: RegistryCall): (subject: string) => boolean {
  const given = call.query.get("subjectPrefix") ?? ":*:";
  const prefix =
    call.params.context === undefined ? given : qualify(given.replace(/^:\*:/, ""), call.context);
  return (subject) => hasPrefix(subject, prefix) && call.shows({ subject });
}

async function listSubjects(call: RegistryCall) {
  const state = await call.registry.current();
  const subjects = state.subjects().filter(prefixFilter(call));
  return call.page(
    subjects.filter((one) => call.lists({ deleted: state.latest(one) === undefined })),
  );
}

async function lookUpSchema(call: RegistryCall) {
  const { means, submission } = await submitted(call);
  const versions = listed(call, means);
  if ((submission.schema ?? "").trim() === "") fail("schema_not_found", "Schema not found");
  const found = await findEquivalent(
    means,
    await canonicalOf(means, submission, "existing"),
    versions,
  );
  return await call.versionJson(means.state, found ?? fail("schema_not_found", "Schema not found"));
}

async function deleteSubject(call: RegistryCall) {
  const { subject } = await call.resolve();
  return await call.registry.change("deleteSubject", {
    subject,
    permanent: call.flag("permanent"),
  });
}

async function getLatestWithMetadata(call: RegistryCall) {
  const resolved = await call.resolve();
  const [keys, values] = [call.query.getAll("key"), call.query.getAll("value")];
  const found = listed(call, resolved).findLast(
    ({ metadata }) =>
      metadata !== undefined && keys.every((key, i) => metadata.properties?.[key] === values[i]),
  );
  return await call.versionJson(
    resolved.state,
    found ?? fail("schema_not_found", "Schema not found"),
  );
}

async function listVersions(call: RegistryCall) {
  return call.page(listed(call, await call.resolve())).map(({ version }) => version);
}

async function register(call: RegistryCall) {
  const { submission } = await submitted(call);
  return await registeredJson(call, await call.registry.change("register", submission));
}

async function retag(call: RegistryCall) {
  const [version, body] = [versionIn(call), await call.body()];
  const { subject } = await call.resolve();
  return await registeredJson(
    call,
    await call.registry.change("retag", { subject, version, body }),
  );
}

async function registeredJson(call: RegistryCall, { registered, isNew, warning }: Registered) {
  if (isNew) auditChange(call.http);
  if (warning !== undefined) call.http.setHeader("warning", `299 - "${warning}"`);
  if (!call.query.has("format")) return versionJson(registered);
  return await call.versionJson(await call.registry.current(), registered);
}

async function getVersion(call: RegistryCall) {
  const version = versionIn(call);
  const { state, subject } = call.flag("ignoreAlias")
    ? { state: await call.registry.current(), subject: call.scope }
    : await call.resolve();
  return await call.versionJson(
    state,
    findVersion(state, { subject, version, deleted: call.flag("deleted") }),
  );
}

async function getText(call: RegistryCall) {
  return (await getVersion(call)).schema;
}

async function deleteVersion(call: RegistryCall) {
  const version = versionIn(call);
  const { subject } = await call.resolve();
  return await call.registry.change("deleteVersion", {
    subject,
    version,
    permanent: call.flag("permanent"),
  });
}

async function listReferrers(call: RegistryCall) {
  const version = versionIn(call);
  const { state, subject } = await call.resolve();
  const referrers = state.referrersOf(findVersion(state, { subject, version, deleted: true }));
  const ids = referrers.filter((one) => call.lists(one) && call.shows(one)).map(({ id }) => id);
  return call.page([...new Set(ids)].sort((a, b) => a - b));
}

async function check(call: RegistryCall) {
  const { means, submission } = await submitted(call);
  const earlier = checkedAgainst(call, means);
  const verbose = call.flag("verbose");
  try {
    const content = withInherited(means.state, await canonicalOf(means, submission, "new"));
    const messages = await incompatibilities(means, content, earlier);
    return { is_compatible: messages.length === 0, messages: verbose ? messages : undefined };
  } catch (thrown) {
    if (!verbose || !(thrown instanceof RegistryError)) throw thrown;
    return { is_compatible: false, messages: [thrown.message] };
  }
}

interface Resolved {
  readonly state: RegistryState;
  readonly subject: string;
}

function checkedAgainst(call: RegistryCall, { state, subject }: Resolved) {
  const live = state.live(subject);
  if (call.params.version === undefined) return live;
  const version = versionIn(call);
  if (version === latestVersion) return live.slice(-1);
  return [live.find((one) => one.version === version) ?? noVersion(version)];
}

/** The schema in the body. What it refers to can be read through it, so the caller must be allowed to see that. */
async function submitted(call: RegistryCall) {
  const given = readSubmission(await call.body());
  // A descriptor is answered by one: Python's client caches the answer, and its deserializer cannot read .proto text.
  if (/^[\w+/]+=*$/.test(given.schema ?? "") && !call.query.has("format"))
    call.query.set("format", "serialized");
  const means = await call.resolve();
  const { subject } = means;
  for (const one of given.references ?? [])
    call.authorize("describe", qualify(one.subject, contextOf(subject)));
  return { means, submission: { ...given, subject, normalize: call.flag("normalize") } };
}

/** Throws when there is no such subject. */
function listed(call: RegistryCall, { state, subject }: Resolved) {
  const all = state.versions(subject);
  const versions = all.filter((one) => call.lists(one));
  return (call.flag("deletedOnly") ? all : versions).length === 0 ? noSubject(subject) : versions;
}

const versionIn = ({ params }: RegistryCall): number => parseVersion(params.version ?? "");
