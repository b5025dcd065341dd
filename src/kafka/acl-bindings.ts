// ACLs and their filters as Kafka's protocol numbers them, and who may ask about them.

import { actions, resourceTypes, theCluster } from "../authorize.ts";
import { refuse, type Refusal } from "../errors.ts";
import { int8, string, type Read } from "../schema/field.ts";
import { aclFault, type Acl, type AclFilter } from "../security/acls.ts";
import type { Call } from "./api.ts";

/** Each list is numbered from 2: 0 is UNKNOWN, and 1 is a filter's ANY. */
const first = 2;
const operations = ["all", ...actions] as const;
const permissions = ["deny", "allow"] as const;
const patternTypes = ["match", "literal", "prefixed"] as const;

export const filterFields = {
  resourceTypeFilter: int8(),
  resourceNameFilter: string({ nullable: 0 }),
  patternTypeFilter: int8({ default: 3 }),
  principalFilter: string({ nullable: 0 }),
  hostFilter: string({ nullable: 0 }),
  operation: int8(),
  permissionType: int8(),
};

/** null: the caller may. */
export function refuseAclRequest(action: "describe" | "alter", call: Call): Refusal | null {
  if (call.services.security.mode === "off")
    return refuse(
      "security_disabled",
      "No Authorizer is configured on the broker: start the nodes with --secure, or first with --auth observe",
    );
  if (call.may(action, theCluster)) return null;
  return refuse(
    "cluster_authorization_failed",
    `${call.caller.principal} may not ${action} the cluster`,
  );
}

export const operationNumber = (operation: Acl["operation"]): number =>
  first + operations.indexOf(operation);

export function bindingOf(acl: Acl) {
  return {
    resourceType: first + resourceTypes.indexOf(acl.resourceType),
    resourceName: acl.name,
    patternType: first + patternTypes.indexOf(acl.patternType),
    principal: acl.principal,
    host: acl.host,
    operation: operationNumber(acl.operation),
    permissionType: first + permissions.indexOf(acl.permission),
  };
}

export function aclOf(binding: ReturnType<typeof bindingOf>): Acl | Refusal {
  const { patternType, ...kinds } = kindsOf(binding);
  if (
    patternType === "match" ||
    [patternType, ...Object.values(kinds)].some((one) => one === undefined)
  )
    return refuse(
      "invalid_request",
      "An ACL needs one resource type, pattern type, operation and permission",
    );
  const { principal, host, resourceName: name } = binding;
  const acl = { principal, host, name, patternType, ...kinds };
  const fault = aclFault(acl);
  return fault === null ? acl : refuse("invalid_request", `Cannot add the ACL: ${fault}`);
}

export function filterOf(filter: Read<typeof filterFields>): AclFilter | Refusal {
  const {
    resourceTypeFilter: resourceType,
    patternTypeFilter: patternType,
    operation,
    permissionType,
  } = filter;
  const numbers = { resourceType, patternType, operation, permissionType };
  const kinds = kindsOf(numbers);
  // Taken for ANY, an unknown number would delete more than was meant.
  if (
    Object.values(kinds).filter(Boolean).length !==
    Object.values(numbers).filter((one) => one !== 1).length
  )
    return refuse(
      "invalid_request",
      "The filter has an unknown resource type, pattern type, operation or permission",
    );
  return {
    ...kinds,
    name: filter.resourceNameFilter ?? undefined,
    principal: filter.principalFilter ?? undefined,
    host: filter.hostFilter ?? undefined,
  };
}

/** undefined for ANY, and for a number that means nothing. */
function kindsOf(
  numbers: Record<"resourceType" | "patternType" | "operation" | "permissionType", number>,
) {
  return {
    resourceType: resourceTypes[numbers.resourceType - first],
    patternType: patternTypes[numbers.patternType - first],
    operation: operations[numbers.operation - first],
    permission: permissions[numbers.permissionType - first],
  };
}

/** In one command of the controller, also when all have the longest names. */
export const aclsPerChange = 200;
