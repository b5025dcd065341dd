// The source's ACLs at the target.
//
// Promise: an ACL arrives for one mirrored topic or one of their groups by name, whatever prefix it had; only those that arrived
// are removed. A node that hears the source late, when the mirror is deleted or no longer its to look after, changes none.

import { countWhile } from "../binary-search.ts";
import type { RowChange } from "../cluster/security-state.ts";
import type { TopicState } from "../cluster/topic-state.ts";
import { Fault } from "../errors.ts";
import { portions } from "../portions.ts";
import { aclFault, aclTable, appliesTo, keyOf, type Acl } from "../security/acls.ts";
import { theNode } from "../security/principals.ts";
import type { Link } from "./ownership.ts";
import { changeRows, checkSameOwners, type MirrorParts } from "./site.ts";
import { mirroredAclTable, mirrorTable, type Mirror } from "./tables.ts";

const aclsPerCommand = 100;

type Names = Partial<Record<Acl["resourceType"], ReadonlySet<string>>>;

type Parts = MirrorParts & { readonly mirror: Mirror };
type Change = { readonly key: string; readonly acl: Acl; readonly adds: boolean };

export async function copyAcls(
  parts: Parts,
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
  const changes = [...added, ...removed].sort((a, b) => grants(a) - grants(b));
  await commit(parts, topics, changes);
}

/** For copies that do not follow the source, as when it has deleted the topic. Denials stay, for the records do. */
export async function revokeAcls(link: Link, topics: readonly TopicState[]): Promise<void> {
  const names = new Set(topics.map(({ name }) => name));
  const rights = [...link.security.rows(mirroredAclTable)].filter(
    ([, { mirror, acl }]) =>
      mirror === link.mirror.name &&
      acl.permission === "allow" &&
      acl.resourceType === "topic" &&
      names.has(acl.name),
  );
  if (rights.length === 0) return;
  // ACLs come with the last page of groups.
  const { acls } = await link.remote.ask("clients", {
    topics: "",
    from: "\uffff",
    takesPart: true,
  });
  if (acls === null) return;
  const wanted = narrowed(acls, { topic: names });
  const gone = rights.flatMap(([key, { acl }]) =>
    wanted.has(key) ? [] : { key, acl, adds: false },
  );
  await commit(link, topics, gone);
}

async function commit(parts: Parts, topics: readonly TopicState[], changes: readonly Change[]) {
  const mirror = parts.mirror.name;
  for (const some of portions(changes, aclsPerCommand)) {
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
      parts.security.audit.changed(theNode, adds ? "acl.add" : "acl.remove", { ...acl, mirror });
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

const grants = ({ acl, adds }: Change) => Number(adds === (acl.permission === "allow"));
