// /schemas: by id, by GUID, and all of them. A schema that the caller may see under no subject is not found.

import { granted } from "../../../src/errors.ts";
import { recordParts } from "../../../src/records/schema-id.ts";
import type { Version } from "../../../src/registry/content.ts";
import { rulesOf } from "../../../src/registry/data-contract.ts";
import { fail } from "../../../src/registry/errors.ts";
import { SCHEMA_TYPES } from "../../../src/registry/format.ts";
import { registryLimits } from "../../../src/registry/limits.ts";
import { resolveAlias } from "../../../src/registry/scopes.ts";
import { versionBytes, type RegistryState } from "../../../src/registry/state.ts";
import { contextOf, qualify, splitSubject } from "../../../src/registry/subject-names.ts";
import { subjectOf } from "../../../src/registry/topic-schemas.ts";
import { versionsWithGuid, versionsWithId } from "../../../src/registry/versions.ts";
import { resourceOf } from "../subject-rights.ts";
import { versionJson, type Operation, type RegistryCall } from "./call.ts";
import { prefixFilter } from "./subjects.ts";

export const schemaOperations: readonly Operation[] = [
  ["GET /schemas/ids/{id}", "describe", "each", getSchema],
  ["GET /schemas/ids/{id}/schema", "describe", "each", getText],
  ["GET /schemas/ids/{id}/subjects", "describe", "each", listSubjects],
  ["GET /schemas/ids/{id}/versions", "describe", "each", listVersions],
  ["GET /schemas/guids/{guid}", "describe", "each", getSchema],
  ["GET /schemas/guids/{guid}/ids", "describe", "each", listIds],
  ["GET /schemas", "describe", "each", listSchemas],
  ["GET /schemas/types", "describe", "public", () => SCHEMA_TYPES],
];

async function getSchema(call: RegistryCall) {
  const wantsMaxId = call.flag("fetchMaxId");
  if (wantsMaxId) await call.registry.current();
  const pick = (one: RegistryState) => named(call, one).find(call.shows);
  const { state, found = noSchema(call, state) } = await (call.params.guid === undefined
    ? findId(call, pick)
    : call.registry.findGuid(pick, askedBy(call)));
  const json = await call.versionJson(state, found);
  const maxId = wantsMaxId ? state.maxIds.get(contextOf(found.subject)) : undefined;
  return { ...json, id: undefined, deleted: undefined, maxId };
}

/** Where the topic's config names a subject of another context, memory may have the id of a former topic of this name. */
async function findId(call: RegistryCall, pick: (state: RegistryState) => Version | undefined) {
  const { state, found } = await call.registry.find(pick, askedBy(call));
  const configured = meantBy(call, state).at(1);
  if (!found || !configured || contextOf(configured) === contextOf(found.subject))
    return { state, found };
  const current = await call.registry.current();
  return { state: current, found: pick(current) };
}

async function getText(call: RegistryCall) {
  return (await getSchema(call)).schema;
}

async function listSubjects(call: RegistryCall) {
  const versions = (await shown(call)).filter((one) => call.lists(one));
  return call.page([...new Set(versions.map(({ subject }) => subject))]);
}

async function listVersions(call: RegistryCall) {
  const versions = (await shown(call)).filter((one) => call.lists(one));
  return call.page(versions).map(({ subject, version }) => ({ subject, version }));
}

async function listIds(call: RegistryCall) {
  const ids = new Map((await shown(call)).map(({ subject, id }) => [contextOf(subject), id]));
  return Array.from(ids, ([context, id]) => ({ context, id }));
}

/** Confluent's default and most; `offset` gets the rest. */
const listedMax = 1_000;

async function listSchemas(call: RegistryCall) {
  const state = await call.registry.current();
  const selects = prefixFilter(call);
  const ruleType = call.query.get("ruleType") ?? "";
  const aliasNames = call.flag("aliases") ? [...state.configs.keys()].filter(selects) : [];
  const aliases = Map.groupBy(
    aliasNames.filter((name) => resolveAlias(state, name) !== name),
    (name) => resolveAlias(state, name),
  );
  const first = call.flag("latestOnly") ? -1 : 0;
  const versions = state
    .subjects()
    .filter((subject) => selects(subject) || (aliases.has(subject) && call.shows({ subject })))
    .flatMap((subject) =>
      state
        .versions(subject)
        .filter((one) => call.lists(one))
        .slice(first),
    )
    .filter(
      ({ ruleSet }) => ruleType === "" || rulesOf(ruleSet).some(({ type }) => type === ruleType),
    );
  const page = call.page(versions).slice(0, listedMax);
  let bytes = 0;
  const bytesOf = (one: Version): number =>
    (aliases.get(one.subject) ?? []).reduce((sum, { length }) => sum + length, versionBytes(one));
  const fitting = page.findIndex(
    (one, at) => (bytes += bytesOf(one)) > registryLimits.pageBytesMax && at > 0,
  );
  if (fitting > 0)
    fail("too_large", `These schemas are too large for one page: ask with limit=${fitting}`);
  return page.map((one) => ({ ...versionJson(one), aliases: aliases.get(one.subject) }));
}

async function shown(call: RegistryCall): Promise<readonly Version[]> {
  const state = await call.registry.current();
  const versions = named(call, state).filter(call.shows);
  return versions.length > 0 ? versions : noSchema(call, state);
}

/** The versions with the id or GUID of the path. */
function named(call: RegistryCall, state: RegistryState): readonly Version[] {
  const { id = "", guid } = call.params;
  if (guid === undefined && !/^-?\d+$/.test(id))
    fail("not_found", `The id of a schema is a number, got '${id}'`);
  const near = (subject: string) =>
    guid === undefined
      ? versionsWithId(state, Number(id), subject)
      : versionsWithGuid(state, guid.toLowerCase(), subject);
  const subjects = meantBy(call, state);
  const own = subjects.flatMap((subject) => near(subject).filter((one) => one.subject === subject));
  // A deleted one may be that of a former topic of this name.
  const owner = own.find(({ deleted }) => !deleted) ?? own.at(0);
  return near(owner?.subject ?? subjects[0]);
}

const askedBy = ({ query, context }: RegistryCall) => qualify(query.get("subject") ?? "", context);

function meantBy(call: RegistryCall, state: RegistryState): string[] {
  const asked = askedBy(call);
  return [asked, ...configuredFor(call, asked)].map((one) => resolveAlias(state, one));
}

/** Readers ask by TOPIC-key or TOPIC-value, also where that topic's config names another subject to write by. */
function configuredFor({ http }: RegistryCall, subject: string): string[] {
  const part = recordParts.find((one) => subject.endsWith(`-${one}`));
  const topic = part && http.services.broker.topics.named(subject.slice(0, -part.length - 1));
  return topic ? [qualify(subjectOf(topic, part))] : [];
}

/** Readers give up a record whose schema is not found. One who lacks the right on the subject that it asks by must not. */
function noSchema(call: RegistryCall, state: RegistryState): never {
  const { params, http } = call;
  const asked = askedBy(call);
  if (splitSubject(asked).name !== "") {
    call.authorize("describe", asked);
    // Without their names: the caller may not be allowed to see the topic's configs.
    for (const subject of meantBy(call, state))
      granted(http.forbidden("describe", resourceOf(subject), `a subject behind ${asked}`));
  }
  fail("schema_not_found", `Schema ${params.id ?? params.guid} not found`);
}
