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
export const aclsHidden =
  "ACLs are not copied, so rights that the source revokes stay here. Let the mirror's key describe the source's cluster, or make the mirror anew with --skip-acls";

type Names = Partial<Record<Acl["resourceType"], ReadonlySet<string>>>;

type Parts = MirrorParts & { readonly mirror: Mirror };
type Copied = { readonly key: string; readonly acl: Acl };
type Change = Copied & { readonly adds: boolean };

/** `topics`: the copies that follow the source. Others, as when it has deleted the topic, only lose rights: their denials stay,
 *  for the records do. */
export async function copyAcls(
  parts: Parts,
  theirs: readonly Acl[],
  { topics, groupIds }: { topics: readonly TopicState[]; groupIds: readonly string[] },
): Promise<void> {
  const copied = copiedBy(parts);
  // A group whose offsets are gone at the source must still lose its rights here.
  const known = { topic: new Set<string>(), group: new Set(groupIds) };
  for (const { acl } of copied) known[acl.resourceType as keyof typeof known].add(acl.name);
  const followed: Names = topics.length === 0 ? {} : { ...known, topic: namesOf(topics) };

  const held = narrowed(parts.security.rows(aclTable).values(), followed);
  const added = [...narrowed(theirs, followed)]
    .filter(([key]) => !held.has(key) || isOrphan(parts, key))
    .map(([key, acl]) => ({ key, acl, adds: true }));

  const standing = narrowed(theirs, known);
  const revocable = revocableGrants(parts, copied);
  const removed = copied
    .filter(({ key }) => !standing.has(key))
    .filter(({ key, acl }) => followed[acl.resourceType]?.has(acl.name) || revocable.has(key))
    .map((one) => ({ ...one, adds: false }));

  // What takes rights away goes first.
  const changes = [...added, ...removed].sort((a, b) => grants(a) - grants(b));
  await commit(parts, [...topics, ...topicsOf(parts, parts.mirror.name)], changes);
}

/** A deleted mirror's go with their topic. A group of the same name may be another source's: its ACLs are taken over only
 *  where this source has them too. */
function copiedBy(parts: Parts): Copied[] {
  return [...parts.security.rows(mirroredAclTable)].flatMap(([key, { mirror, acl }]) => {
    const isInherited = acl.resourceType === "topic" && isOrphan(parts, key);
    return mirror === parts.mirror.name || isInherited ? { key, acl } : [];
  });
}

/** It came by a mirror that is deleted. */
function isOrphan({ security }: Parts, key: string): boolean {
  const row = security.rows(mirroredAclTable).get(key);
  return row !== undefined && !security.rows(mirrorTable).has(row.mirror);
}

/** The keys of what the source can take back even if no copy follows it. What this cluster has taken over or made anew, with
 *  its groups, is no longer the source's to decide. */
export function revocableGrants(parts: Parts, copied = copiedBy(parts)): Set<string> {
  const all = topicsOf(parts, parts.mirror.name);
  const copies = namesOf(all.filter(isMirrored));
  const isOwn = (name: string) =>
    !copies.has(name) && parts.broker.controller.state.topic(name) !== null;
  const ownsSome =
    copies.size < all.length ||
    copied.some(
      ({ key, acl }) => acl.resourceType === "topic" && !isOrphan(parts, key) && isOwn(acl.name),
    );
  const isRevocable = ({ key, acl }: Copied): boolean => {
    if (acl.permission !== "allow") return false;
    if (acl.resourceType === "group") return !ownsSome;
    return isOrphan(parts, key) ? copies.has(acl.name) : !isOwn(acl.name);
  };
  return new Set(copied.filter(isRevocable).map(({ key }) => key));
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

/** For a topic that gets the records of another. No switch or mirror takes these away: they are this cluster's own. */
export async function extendDenials(
  parts: MirrorParts,
  { from, to }: { readonly from: string; readonly to: string },
): Promise<void> {
  const denials = [...parts.security.rows(aclTable).values()]
    .filter(({ resourceType, permission }) => resourceType === "topic" && permission === "deny")
    .filter((acl) => appliesTo(acl, from) && !appliesTo(acl, to))
    .map((acl): Acl => ({ ...acl, patternType: "literal", name: to }));
  for (const some of portions(denials, aclsPerCommand)) {
    await changeRows(
      parts,
      some.map((acl) => aclTable.put(keyOf(acl), acl)),
    );
    for (const acl of some) parts.security.audit.changed(theNode, "acl.add", { ...acl });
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
