// ACLs as Kafka has them: what one says, how they are found by a filter, added and removed.
//
// Left to others: what they allow (acl-matcher.ts); whether the caller may change them (each door asks before).

import { isIP } from "node:net";
import type { Action, Caller, ResourceType } from "../authorize.ts";
import { table } from "../cluster/security-state.ts";
import { refuse } from "../errors.ts";
import type { Security } from "./security.ts";
import type { Changed } from "./store.ts";

export interface Acl {
  /** "User:billing", "User:*" or "User:ANONYMOUS". */
  readonly principal: string;
  /** An IP address, or "*". */
  readonly host: string;
  readonly operation: Action | "all";
  readonly permission: "allow" | "deny";
  readonly resourceType: ResourceType;
  readonly patternType: "literal" | "prefixed";
  /** The literal "*" is every name. */
  readonly name: string;
}

/** What is left out matches anything. The pattern type "match" finds all ACLs that apply to `name`. */
export interface AclFilter extends Partial<Omit<Acl, "patternType">> {
  readonly patternType?: Acl["patternType"] | "match";
}

/** The one name of the resource type "cluster". */
export const clusterName = "kafka-cluster";

export const aclTable = table<Acl>("acls");

const nameCharsMax = 512;
const exactFields = ["principal", "host", "operation", "permission", "resourceType"] as const;

/** Why it is no ACL, for a person; null: it is one. */
export function aclFault({ principal, host, resourceType, name }: Acl): string | null {
  if (!/^\w+:\P{C}+$/u.test(principal) || principal.length > nameCharsMax)
    return `a principal must be like User:billing, in at most ${nameCharsMax} characters`;
  if (host !== "*" && isIP(host) === 0) return 'a host must be an IP address or "*"';
  if (name === "" || name.length > nameCharsMax)
    return `a resource's name must have 1 to ${nameCharsMax} characters, got ${name.length}`;
  if (resourceType === "cluster" && name !== clusterName)
    return `the cluster's name must be ${clusterName}`;
  return null;
}

/** "allow User:billing read topic prefixed orders. from *" */
export function aclText(acl: Acl): string {
  const { permission, principal, operation, resourceType, patternType, name, host } = acl;
  return `${permission} ${principal} ${operation} ${resourceType} ${patternType} ${name} from ${host}`;
}

/** In one order at every node. Cost: the ACLs of the filter's principal, or all. */
export function findAcls(security: Security, filter: AclFilter): readonly Acl[] {
  const rows =
    filter.principal === undefined
      ? [...security.rows(aclTable)]
      : (security.derived(aclTable, byPrincipal).get(filter.principal) ?? []);
  return rows
    .filter(([, acl]) => matchesFilter(acl, filter))
    .sort(([a], [b]) => (a < b ? -1 : 1))
    .map(([, acl]) => acl);
}

const byPrincipal = (rows: ReadonlyMap<string, Acl>) =>
  Map.groupBy(rows, ([, acl]) => acl.principal);

/** All or none; one that is there already stays. Refuses invalid_request, and as Security.change() does. */
export async function addAcls(
  security: Security,
  by: Caller,
  acls: readonly Acl[],
): Promise<Changed> {
  const fault = acls.map(aclFault).find((found) => found !== null);
  if (fault !== undefined) return refuse("invalid_request", `Cannot add the ACL: ${fault}`);
  const changed = await security.change(acls.map((acl) => aclTable.put(keyOf(acl), acl)));
  if (changed.ok) for (const acl of acls) security.audit.changed(by, "acl.add", acl);
  return changed;
}

/** Exactly these, all or none. */
export async function removeAcls(
  security: Security,
  by: Caller,
  acls: readonly Acl[],
): Promise<Changed> {
  const changed = await security.change(acls.map((acl) => aclTable.remove(keyOf(acl))));
  if (changed.ok) for (const acl of acls) security.audit.changed(by, "acl.remove", acl);
  return changed;
}

export function hasAcl(security: Security, acl: Acl): boolean {
  return security.rows(aclTable).has(keyOf(acl));
}

export function matchesFilter(acl: Acl, filter: AclFilter): boolean {
  if (exactFields.some((field) => (filter[field] ?? acl[field]) !== acl[field])) return false;
  const { patternType = acl.patternType, name = acl.name } = filter;
  if (patternType === "match") return appliesTo(acl, name);
  return patternType === acl.patternType && name === acl.name;
}

export function appliesTo(acl: Acl, name: string): boolean {
  if (acl.patternType === "prefixed") return name.startsWith(acl.name);
  return acl.name === name || acl.name === "*";
}

/** The name is last: it alone may hold the separator. */
export function keyOf(acl: Acl): string {
  return [...exactFields.map((field) => acl[field]), acl.patternType, acl.name].join("\n");
}
