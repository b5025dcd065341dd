// v3: ACLs are searched, added and deleted. Its words are Kafka's in upper case, and ours the same in lower case.

import { actions, resourceTypes } from "../../../../../src/authorize.ts";
import { Fault, granted } from "../../../../../src/errors.ts";
import { fail } from "../../../../../src/registry/errors.ts";
import { objectOf, oneOf, text } from "../../../../../src/registry/json-fields.ts";
import {
  addAcls,
  findAcls,
  removeAcls,
  type Acl,
  type AclFilter,
} from "../../../../../src/security/acls.ts";
import type { RouteContext } from "../../../route-context.ts";
import { listUpTo, placesMax, smallBody } from "../../kafka-rest/json-body.ts";
import type { Operation, RestCall } from "../../kafka-rest/operation.ts";
import { clusterPath, empty, list, required, Resources } from "./resources.ts";
import { refusedBody } from "../../../unheeded.ts";

export const aclOperations: readonly Operation[] = [
  [`GET ${clusterPath}/acls`, "describe", "cluster", searchAcls],
  [`POST ${clusterPath}/acls`, "alter", "cluster", createAcl],
  [`POST ${clusterPath}/acls:batch`, "alter", "cluster", createAcls],
  [`DELETE ${clusterPath}/acls`, "alter", "cluster", deleteAcls],
];

const readers = {
  resource_type: oneOf(resourceTypes, "bad_request"),
  resource_name: text,
  pattern_type: oneOf(["literal", "prefixed"], "bad_request"),
  principal: text,
  host: text,
  operation: oneOf([...actions, "all"], "bad_request"),
  permission: oneOf(["allow", "deny"], "bad_request"),
};
const readMembers = objectOf(readers);
const readFilter = objectOf({
  ...readers,
  pattern_type: oneOf(["literal", "prefixed", "match"], "bad_request"),
});
/** Where ANY stands for all; and which a deletion must name, if only so. */
const enumerated = ["resource_type", "pattern_type", "operation", "permission"];

function readAcl(value: unknown, at: string): Acl {
  const given = readMembers(value, at);
  return {
    resourceType: required(given.resource_type, "resource_type"),
    name: required(given.resource_name, "resource_name"),
    patternType: required(given.pattern_type, "pattern_type"),
    principal: required(given.principal, "principal"),
    host: required(given.host, "host"),
    operation: required(given.operation, "operation"),
    permission: required(given.permission, "permission"),
  };
}

function filterOf(query: URLSearchParams): AclFilter {
  const narrowing = [...query].filter(
    ([name, value]) =>
      value !== "" && !(enumerated.includes(name) && value.toUpperCase() === "ANY"),
  );
  const { resource_type, resource_name, pattern_type, ...same } = readFilter(
    Object.fromEntries(narrowing),
    "The query",
  );
  return {
    ...same,
    ...(resource_type !== undefined && { resourceType: resource_type }),
    ...(resource_name !== undefined && { name: resource_name }),
    ...(pattern_type !== undefined && { patternType: pattern_type }),
  };
}

function aclJson(made: Resources, acl: Acl) {
  const members = {
    resource_type: acl.resourceType.toUpperCase(),
    resource_name: acl.name,
    pattern_type: acl.patternType.toUpperCase(),
    principal: acl.principal,
    host: acl.host,
    operation: acl.operation.toUpperCase(),
    permission: acl.permission.toUpperCase(),
  };
  const self = `${made.link("acls")}?${new URLSearchParams(members).toString()}`;
  return { kind: "KafkaAcl", metadata: { self }, cluster_id: made.clusterId, ...members };
}

function securityOf({ services: { security } }: RouteContext) {
  if (security.mode !== "off") return security;
  const detail = "Auth is off, so ACLs would have no effect. Start the node with --secure";
  throw new Fault("security_disabled", detail);
}

function searchAcls({ http, query }: RestCall) {
  const made = new Resources(http);
  const acls = findAcls(securityOf(http), filterOf(query));
  return list(http, "KafkaAcl", { data: acls, json: (acl) => aclJson(made, acl) });
}

async function createAcl({ http }: RestCall) {
  const acl = readAcl(await smallBody(http), "The body");
  granted(await addAcls(securityOf(http), http.caller, [acl]));
  http.setHeader("location", aclJson(new Resources(http), acl).metadata.self);
  return empty(http, 201);
}

async function createAcls({ http }: RestCall) {
  const read = objectOf({ data: listUpTo(placesMax, readAcl) });
  const acls = required(read(await smallBody(http), "The body").data, "data");
  granted(await addAcls(securityOf(http), http.caller, acls));
  return empty(http, 201);
}

async function deleteAcls({ http, query }: RestCall) {
  granted(await refusedBody(http));
  for (const name of enumerated) required(query.get(name) || undefined, name);
  const unknown = [...query.keys()].find((name) => !Object.hasOwn(readers, name));
  if (unknown !== undefined) fail("bad_request", `Cannot delete ACLs: ${unknown} is no filter`);
  const made = new Resources(http);
  granted(await http.services.broker.cluster.catchUp());
  const acls = findAcls(securityOf(http), filterOf(query));
  granted(await removeAcls(securityOf(http), http.caller, acls));
  return http.json(200, { data: acls.map((acl) => aclJson(made, acl)) });
}
