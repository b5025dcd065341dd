// The source's ACLs at the target.
//
// Promise: an ACL arrives for one mirrored topic or one of their groups by name, whatever prefix it had; only those that arrived
// are removed. A node that hears the source late, when the mirror is deleted or no longer its to look after, changes none.

import { countWhile } from "../binary-search.ts";
import type { RowChange } from "../cluster/security-state.ts";
import type { TopicState } from "../cluster/topic-state.ts";
import { Fault } from "../errors.ts";
import { aclFault, aclTable, appliesTo, keyOf, type Acl } from "../security/acls.ts";
import { theNode } from "../security/principals.ts";
import { changeRows, checkSameOwners, type MirrorParts } from "./site.ts";
import { mirroredAclTable, mirrorTable, type Mirror } from "./tables.ts";

const aclsPerCommand = 100;

type Names = Partial<Record<Acl["resourceType"], ReadonlySet<string>>>;

export async function copyAcls(
  parts: MirrorParts & { readonly mirror: Mirror },
  theirs: readonly Acl[],
  { topics, groupIds }: { topics: readonly TopicState[]; groupIds: readonly string[] },
): Promise<void> {
  const {
    security,
    mirror: { name: mirror },
  } = parts;
  const arrived = [...security.rows(mirroredAclTable)];
  // A deleted mirror's go with their topic. A group of the same name may be another source's: its ACLs are taken over only
  // where this source has them too.
  const left = new Map(arrived.filter(([, row]) => !security.rows(mirrorTable).has(row.mirror)));
  const copied = arrived.filter(
    ([key, row]) => row.mirror === mirror || (left.has(key) && row.acl.resourceType === "topic"),
  );
  // A group whose offsets are gone at the source must still lose its rights here.
  const group = new Set(groupIds);
  for (const [, { acl }] of copied) if (acl.resourceType === "group") group.add(acl.name);
  const scope: Names = { topic: new Set(topics.map(({ name }) => name)), group };
  const [wanted, held] = [
    narrowed(theirs, scope),
    narrowed(security.rows(aclTable).values(), scope),
  ];
  const added = [...wanted]
    .filter(([key]) => !held.has(key) || left.has(key))
    .map(([key, acl]) => ({ key, acl, adds: true }));
  const removed = copied
    .filter(([key, { acl }]) => !wanted.has(key) && scope[acl.resourceType]?.has(acl.name))
    .map(([key, { acl }]) => ({ key, acl, adds: false }));
  // What takes rights away goes first.
  const grants = ({ acl, adds }: (typeof added)[number]) =>
    Number(adds === (acl.permission === "allow"));
  const changes = [...added, ...removed].sort((a, b) => grants(a) - grants(b));
  while (changes.length > 0) {
    const some = changes.splice(0, aclsPerCommand);
    const rows = some.flatMap(({ key, acl, adds }): RowChange[] =>
      adds
        ? [aclTable.put(key, acl), mirroredAclTable.put(key, { mirror, acl })]
        : [aclTable.remove(key), mirroredAclTable.remove(key)],
    );
    await checkSameOwners(parts, topics);
    if (!parts.broker.controller.leads)
      throw new Fault("precondition_failed", "Cannot copy ACLs: another node does it now");
    await changeRows(parts, [mirrorTable.replace(mirror, parts.mirror, parts.mirror), ...rows]);
    for (const { acl, adds } of some)
      security.audit.changed(theNode, adds ? "acl.add" : "acl.remove", { ...acl, mirror });
  }
}

/** By key: one literal ACL for each of the names that one of `acls` applies to. */
export function narrowed(acls: Iterable<Acl>, names: Names): Map<string, Acl> {
  const found = new Map<string, Acl>();
  const sorted = new Map(Object.entries(names).map(([type, own]) => [type, [...own].sort()]));
  for (const acl of acls) {
    for (const name of coveredBy(acl, sorted.get(acl.resourceType) ?? [])) {
      // A group may be called "*", which in an ACL means all.
      if (name === "*") continue;
      const literal: Acl = { ...acl, patternType: "literal", name };
      if (aclFault(literal) === null) found.set(keyOf(literal), literal);
    }
  }
  return found;
}

/** They lie side by side. To try 3,000 prefixes on each of 5,000 topics held the thread for seconds, at every round. */
function coveredBy(acl: Acl, sorted: readonly string[]): readonly string[] {
  const isBefore = (name: string): boolean => name < acl.name && !appliesTo(acl, name);
  const end = countWhile(sorted, (name) => name < acl.name || appliesTo(acl, name));
  return sorted.slice(countWhile(sorted, isBefore), end);
}
