// The source's ACLs at the target.
//
// Promise: an ACL arrives for one mirrored topic or one of their groups by name, whatever prefix it had; only those that arrived
// are removed. A node that hears the source late, when the mirror is deleted or no longer its to look after, changes none.

import { countWhile } from "../binary-search.ts";
import type { RowChange } from "../cluster/security-state.ts";
import { isMirrored } from "../cluster/topic-owner.ts";
import type { TopicState } from "../cluster/topic-state.ts";
import { Fault } from "../errors.ts";
import { portions } from "../portions.ts";
import { aclFault, aclTable, appliesTo, keyOf, type Acl } from "../security/acls.ts";
import { theNode } from "../security/principals.ts";
import { changeRows, checkSameOwners, topicsOf, type MirrorParts } from "./site.ts";
import { mirroredAclTable, mirrorTable, type Mirror } from "./tables.ts";

const aclsPerCommand = 100;

type Names = Partial<Record<Acl["resourceType"], ReadonlySet<string>>>;

type Parts = MirrorParts & { readonly mirror: Mirror };
type Change = { readonly key: string; readonly acl: Acl; readonly adds: boolean };

/** `topics`: the copies that follow the source. Others, as when it has deleted the topic, only lose rights: their denials stay,
 *  for the records do. */
export async function copyAcls(
  parts: Parts,
  theirs: readonly Acl[],
  { topics, groupIds }: { topics: readonly TopicState[]; groupIds: readonly string[] },
): Promise<void> {
  const { security } = parts;
  const mirror = parts.mirror.name;
  const arrived = [...security.rows(mirroredAclTable)];
  // A deleted mirror's go with their topic. A group of the same name may be another source's: its ACLs are taken over only
  // where this source has them too.
  const left = new Map(arrived.filter(([, row]) => !security.rows(mirrorTable).has(row.mirror)));
  const copied = arrived.filter(
    ([key, row]) => row.mirror === mirror || (left.has(key) && row.acl.resourceType === "topic"),
  );
  // A group whose offsets are gone at the source must still lose its rights here.
  const known = { topic: new Set<string>(), group: new Set(groupIds) };
  for (const [, { acl }] of copied) known[acl.resourceType as keyof typeof known].add(acl.name);
  const scope: Names = topics.length === 0 ? {} : { ...known, topic: namesOf(topics) };
  const [wanted, held] = [
    narrowed(theirs, scope),
    narrowed(security.rows(aclTable).values(), scope),
  ];
  const added = [...wanted]
    .filter(([key]) => !held.has(key) || left.has(key))
    .map(([key, acl]) => ({ key, acl, adds: true }));
  const all = topicsOf(parts, mirror);
  const [copies, standing] = [namesOf(all.filter(isMirrored)), narrowed(theirs, known)];
  // What this cluster has taken over or made anew, with its groups, is no longer the source's to decide.
  const isOwn = (name: string) =>
    !copies.has(name) && parts.broker.controller.state.topic(name) !== null;
  const ownsSome =
    copies.size < all.length ||
    copied.some(
      ([key, { acl }]) => !left.has(key) && acl.resourceType === "topic" && isOwn(acl.name),
    );
  const isOfSource = ({ resourceType, name }: Acl, key: string): boolean =>
    resourceType === "group" ? !ownsSome : copies.has(name) || (!left.has(key) && !isOwn(name));
  const removed = copied
    .filter(([key]) => !standing.has(key))
    .filter(
      ([key, { acl }]) =>
        scope[acl.resourceType]?.has(acl.name) ||
        (acl.permission === "allow" && isOfSource(acl, key)),
    )
    .map(([key, { acl }]) => ({ key, acl, adds: false }));
  // What takes rights away goes first.
  const changes = [...added, ...removed].sort((a, b) => grants(a) - grants(b));
  await commit(parts, [...topics, ...all], changes);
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

const namesOf = (topics: readonly TopicState[]) => new Set(topics.map(({ name }) => name));
const grants = ({ acl, adds }: Change) => Number(adds === (acl.permission === "allow"));
