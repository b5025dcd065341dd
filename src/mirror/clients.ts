// What clients need to go on at the target: their committed offsets, the start offsets of share groups, and their ACLs.
//
// Promise: an offset never passes the copy's end, and is not set while its group has members here. It never moves back, but at a
// switch. A group that fails does not stop the others. An ACL arrives for one mirrored topic or one of their
// groups by name, whatever prefix it had; only those that arrived are removed.

import { startConfig } from "../broker/shares.ts";
import type { RowChange } from "../cluster/security-state.ts";
import type { TopicState } from "../cluster/topic-state.ts";
import { Fault, granted, refusalOf, type Code } from "../errors.ts";
import { aclFault, aclTable, appliesTo, keyOf, type Acl } from "../security/acls.ts";
import { theNode } from "../security/principals.ts";
import type { Answer } from "./protocol.ts";
import { changeRows, mapBounded, type MirrorParts } from "./site.ts";
import { mirroredAclTable, type Mirror } from "./tables.ts";

type Group = Answer<"clients">["groups"][number];
type Offsets = Group["offsets"];
/** By name: mirrored topics, with where their copies end, and whether they are about to be taken over. */
export type Copies = ReadonlyMap<
  string,
  { readonly topic: TopicState; readonly ends: readonly number[]; readonly isReleased: boolean }
>;

const anywhere = { where: "anywhere" } as const;
const aclsPerCommand = 100;
/** No second try mends these, and nobody takes writes while a switch waits. */
const lastingCodes: ReadonlySet<Code> = new Set([
  "inconsistent_group_protocol",
  "invalid_group_id",
  "non_empty_group",
  "offset_metadata_too_large",
  "policy_violation",
]);

export async function committedOf({ broker }: MirrorParts, groupId: string): Promise<Offsets> {
  const request = {
    kind: "fetchOffsets",
    groupId,
    memberId: null,
    memberEpoch: -1,
    topics: null,
  } as const;
  const { topics } = granted(await broker.groups.ask<"fetchOffsets">(request, anywhere));
  return topics.flatMap(({ topic, partitions }) =>
    partitions
      .filter(({ offset }) => offset >= 0)
      .map(({ partition, offset, metadata }) => ({ topic, partition, offset, metadata })),
  );
}

/** Not before an upgrade is finished, for which committed offsets and a switch must not wait. */
export const hasShareGroups = ({ broker }: MirrorParts): boolean =>
  broker.levels.refusal("share groups", 3) === null;

/** Of a share group; none for a group of another kind. */
export async function startOffsetsOf({ broker }: MirrorParts, groupId: string): Promise<Offsets> {
  const told = await (await broker.shares()).progress(groupId);
  if (!told.ok && told.code === "group_id_not_found") return [];
  return granted(told).partitions.map(({ topic, partition, startOffset: offset }) => ({
    topic,
    partition,
    offset,
    metadata: "",
  }));
}

/** Those that were set for the group. */
export async function configsOf(
  { broker }: MirrorParts,
  groupId: string,
): Promise<(readonly [name: string, value: string])[]> {
  const { configs } = granted(
    await broker.groups.ask<"describeConfigs">({ kind: "describeConfigs", groupId }, anywhere),
  );
  return configs.filter(({ isOwn }) => isOwn).map(({ name, value }) => [name, value]);
}

/** Resolves to why groups cannot be copied, for a person. Rejects where another try may help, once all groups had theirs. */
export async function copyClients(
  parts: MirrorParts & { readonly mirror: Mirror },
  copies: Copies,
  told: Answer<"clients">,
): Promise<string[]> {
  const isCopied = ({ offsets }: Group) => offsets.some(({ topic }) => copies.has(topic));
  const shares = hasShareGroups(parts) ? told.shares : null;
  const [groups, shareGroups] = [
    told.groups.filter(isCopied),
    shares?.groups.filter(isCopied) ?? [],
  ];
  if (parts.mirror.acls && told.acls !== null)
    await copyAcls(parts, told.acls, {
      topic: new Set(copies.keys()),
      group: new Set([...groups, ...shareGroups].map(({ groupId }) => groupId)),
    });
  const steps = [
    ...groups.map((group) => () => copyCommitted(parts, copies, group)),
    ...shareGroups.map((group) => () => copyStartOffsets(parts, copies, group)),
    ...(shares?.fromEarliest ?? []).map((groupId) => () => beginAtEarliest(parts, groupId)),
  ];
  const outcomes = await mapBounded(steps, (step) => step().then(() => null, refusalOf));
  const refusals = outcomes.filter((refusal) => refusal !== null);
  const passing = refusals.find(({ code }) => !lastingCodes.has(code));
  if (passing !== undefined) throw new Fault(passing.code, passing.detail);
  return refusals.map(({ detail }) => detail);
}

/** The source's offsets, held back to the copies' ends, that are to be set here; and those of them that move the group back. That it
 *  is further here does not say that the records between are done: it may have been reset there, or have begun at the copy's end. */
function movesOf(
  copies: Copies,
  { theirs, ours }: Record<"theirs" | "ours", Offsets>,
): Record<"moved" | "back", Offsets> {
  const own = new Map(ours.map((one) => [`${one.topic}/${one.partition}`, one.offset]));
  const ownOf = ({ topic, partition }: Offsets[number]) => own.get(`${topic}/${partition}`) ?? -1;
  const held = theirs.flatMap((one) => {
    const end = copies.get(one.topic)?.ends[one.partition];
    return end === undefined ? [] : { ...one, offset: Math.min(one.offset, end) };
  });
  const ahead = held.filter((one) => one.offset > ownOf(one));
  const back = held.filter((one) => one.offset < ownOf(one) && copies.get(one.topic)!.isReleased);
  return { moved: [...ahead, ...back], back };
}

/** Another node may have ended the switch while this one waited for the source, and groups have gone on here since. */
async function checkNotTakenOver(
  { broker }: MirrorParts,
  copies: Copies,
  moved: Offsets,
): Promise<void> {
  granted(await broker.cluster.catchUp());
  for (const { topic: name } of moved) {
    const { topicId, owner } = copies.get(name)!.topic;
    if (broker.controller.state.topicById(topicId)?.owner?.epoch !== owner!.epoch)
      throw new Fault("precondition_failed", `Cannot copy offsets: ${name} has another owner now`);
  }
}

/** For a group that has members here, and so stays where it is. Throws if it should have moved back. */
function checkSkipsNothing(groupId: string, back: Offsets): void {
  if (back.length === 0) return;
  const [{ topic, partition, offset }] = back;
  const where = `in ${topic}-${partition} the source's was at offset ${offset}`;
  throw new Fault(
    "non_empty_group",
    `Cannot copy the offsets of group ${groupId}: it has members here, so it skips what they have not done; ${where}`,
  );
}

async function copyCommitted(
  parts: MirrorParts,
  copies: Copies,
  { groupId, offsets }: Group,
): Promise<void> {
  const ours = await committedOf(parts, groupId);
  const { moved, back } = movesOf(copies, { theirs: offsets, ours });
  if (moved.length === 0) return;
  await checkNotTakenOver(parts, copies, moved);
  const topics = [...Map.groupBy(moved, ({ topic }) => topic)].map(([topic, some]) => ({
    topic,
    topicId: copies.get(topic)!.topic.topicId,
    // The source's leader epochs mean nothing here.
    partitions: some.map(({ partition, offset, metadata }) => ({
      partition,
      offset,
      metadata,
      leaderEpoch: -1,
    })),
  }));
  const nobody = { memberId: "", generation: -1, instanceId: null, knowsEpochs: true };
  const done = await parts.broker.groups.ask<"commitOffsets">(
    { kind: "commitOffsets", groupId, topics, ...nobody },
    anywhere,
  );
  if (!done.ok && done.code === "unknown_member_id") return checkSkipsNothing(groupId, back);
  for (const { code } of granted(done).topics.flatMap(({ partitions }) => partitions))
    if (code !== null)
      throw new Fault(code, `Cannot copy the offsets of group ${groupId}: ${code}`);
}

async function copyStartOffsets(
  parts: MirrorParts,
  copies: Copies,
  { groupId, offsets }: Group,
): Promise<void> {
  const ours = await startOffsetsOf(parts, groupId);
  const { moved, back } = movesOf(copies, { theirs: offsets, ours });
  if (moved.length === 0) return;
  await checkNotTakenOver(parts, copies, moved);
  const shares = await parts.broker.shares();
  const topics = [...new Set(moved.map(({ topic }) => topic))];
  const starts = moved.map(({ topic, partition, offset: startOffset }) => {
    return { topicId: copies.get(topic)!.topic.topicId, partition, startOffset };
  });
  // setOffsets() begins a new topic at its end. If it failed after that, the group would stay there, past all that waits.
  const begun = await shares.begin({ groupId, topics, from: "earliest" });
  const done = begun.ok ? await shares.setOffsets(groupId, starts) : begun;
  if (done.ok) return;
  if (done.code === "non_empty_group") return checkSkipsNothing(groupId, back);
  throw new Fault(done.code, `Cannot copy the offsets of group ${groupId}: ${done.detail}`);
}

/** For topics that a share group has not begun yet. No other value is copied: it could make a group of this cluster skip records. */
async function beginAtEarliest(parts: MirrorParts, groupId: string): Promise<void> {
  if ((await configsOf(parts, groupId)).some(([name]) => name === startConfig)) return;
  const changes = [{ name: startConfig, value: "earliest" }];
  const request = { kind: "alterConfigs", groupId, changes, validateOnly: false } as const;
  granted(await parts.broker.groups.ask<"alterConfigs">(request, anywhere));
}

type Names = Partial<Record<Acl["resourceType"], ReadonlySet<string>>>;

async function copyAcls(
  parts: MirrorParts & { readonly mirror: Mirror },
  theirs: readonly Acl[],
  names: Names,
): Promise<void> {
  const {
    security,
    mirror: { name: mirror },
  } = parts;
  const copied = [...security.rows(mirroredAclTable)].filter(([, row]) => row.mirror === mirror);
  // A group whose offsets are gone at the source must still lose its rights here.
  const group = new Set(names.group);
  for (const [, { acl }] of copied) if (acl.resourceType === "group") group.add(acl.name);
  const scope: Names = { ...names, group };
  const [wanted, held] = [
    narrowed(theirs, scope),
    narrowed(security.rows(aclTable).values(), scope),
  ];
  const added = [...wanted]
    .filter(([key]) => !held.has(key))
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
    await changeRows(parts, rows);
    for (const { acl, adds } of some)
      security.audit.changed(theNode, adds ? "acl.add" : "acl.remove", { ...acl, mirror });
  }
}

/** By key: one literal ACL for each of the names that one of `acls` applies to. */
function narrowed(acls: Iterable<Acl>, names: Names): Map<string, Acl> {
  const found = new Map<string, Acl>();
  for (const acl of acls) {
    const known = names[acl.resourceType];
    const isExact = acl.patternType === "literal" && acl.name !== "*";
    for (const name of isExact ? [acl.name] : (known ?? [])) {
      // A group may be called "*", which in an ACL means all.
      if (name === "*" || !known?.has(name) || !appliesTo(acl, name)) continue;
      const literal: Acl = { ...acl, patternType: "literal", name };
      if (aclFault(literal) === null) found.set(keyOf(literal), literal);
    }
  }
  return found;
}
