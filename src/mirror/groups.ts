// Where groups go on at the target: the committed offsets of consumer groups, the start offsets of share groups.
//
//   source's offset   v               v ahead: it may have read these here, or have begun at the copy's end, or have been
//   copy    | 0 1 2 3 4 5 6 7 8 9 |     reset at the source. Nobody can tell, so before a takeover it moves back.
//
// Promise: an offset is never moved past the copy's end or records that the source has lost, is not set while its group has members
// here, and moves back only for a takeover. A group that may skip records is named, unless it was ahead and has since read on at a
// source that had lost some. Left to others: waiting for it (supervisor.ts).

import { askCoordinator, offsetsTopic, partitionOfKey } from "../broker/coordinators.ts";
import type { AnswerOf, RequestOf } from "../broker/groups.ts";
import { Fault, granted, type Refusal } from "../errors.ts";
import { isMirrored } from "../cluster/topic-owner.ts";
import type { TopicState } from "../cluster/topic-state.ts";
import { nextTurn, sleep } from "../world.ts";
import type { Place } from "./fingerprints.ts";
import type { Answer } from "./protocol.ts";
import { checkSameOwners, endsOf, mapBounded, type MirrorParts } from "./site.ts";
import type { GroupOffset } from "./tables.ts";

type Offsets = Answer<"clients">["groups"][number]["offsets"];
type Reader = Pick<MirrorParts, "broker" | "world">;

/** As the source tells of it. */
export interface Group extends Pick<GroupOffset, "groupId" | "kind"> {
  readonly offsets: Offsets;
}

/** By name: mirrored topics, with where their copies end, and whether they are about to be taken over. */
type Copies = ReadonlyMap<string, Copy>;
type Copy = Readonly<{ topic: TopicState; ends: readonly number[]; isDue: boolean }>;

/** Where groups stood during this takeover while they were not ahead. One that has gone on from there has read what lies between. */
export type Footholds = Map<string, number>;

/** What one round knows of this cluster. */
export interface Here {
  readonly copies: Copies;
  readonly footholds: Footholds;
  /** Whether these partitions of a copy have the source's records; false also where that cannot be told now. */
  readonly areSameLogs: (topic: string, partitions: readonly number[]) => Promise<boolean>;
}

/** A group's offset here, by keyOf(); `floor`: as far as it can move back. */
type Positions = Map<string, { readonly offset: number; readonly floor: number }>;

export const anywhere = { where: "anywhere" } as const;

/** Longer than one try to write a transaction's markers: only then does its coordinator tell which are left. */
const markers = { waitMsMax: 5_000, lookMs: 20 } as const;

/** A commit is answered before its markers are written. Until then a group shows its former offsets, and a new one is not even
 *  listed. Later commits are not waited for, so a busy cluster gets through. The metadata has caught up. Throws unstable_offset_commit. */
export async function awaitOffsetMarkers({ broker, world }: MirrorParts): Promise<void> {
  const { transactions } = broker;
  const offsetsId = broker.controller.state.topic(offsetsTopic)?.topicId;
  if (offsetsId === undefined) return;
  const decided = granted(await transactions.list()).filter(
    (one) => one.status === "PrepareCommit",
  );
  const end = world.monotonic() + markers.waitMsMax;
  const detail = "A committed transaction's offsets have not reached their group yet";
  await mapBounded(decided, async ({ transactionalId, status, startTime }) => {
    for (;;) {
      const told = await transactions.describe(transactionalId);
      if (!told.ok && told.code === "transactional_id_not_found") return;
      const now = granted(told);
      if (now.status !== status || now.startTime !== startTime) return;
      if (!now.topics.some(({ topicId }) => topicId === offsetsId)) return;
      if (world.monotonic() >= end) throw new Fault("unstable_offset_commit", detail);
      await sleep(world, markers.lookMs);
    }
  });
}

/** What each coordinator has, or why it does not tell. None that is offline is waited for. */
export function listByCoordinator({ broker }: MirrorParts): Promise<AnswerOf<"listGroups">[]> {
  const topic = broker.internals.topics.byName(offsetsTopic);
  const request: RequestOf<"listGroups"> = { kind: "listGroups", groupId: "", confirms: true };
  const told = Array.from({ length: topic?.partitions ?? 0 }, async (_, partition) => {
    const log = topic!.log(partition)!;
    return (
      log.finder.offline() ??
      (await askCoordinator(log, { request, changesNothing: true }, "anywhere"))
    );
  });
  return Promise.all(told) as Promise<AnswerOf<"listGroups">[]>;
}

/** Why the group's coordinator is not worth ten seconds of waiting; null: it may answer. */
export function refuseOffline({ broker }: MirrorParts, groupId: string): Refusal | null {
  const topic = broker.internals.topics.byName(offsetsTopic);
  return topic?.log(partitionOfKey(topic, groupId))?.finder.offline() ?? null;
}

/** A coordinator without followers answers within the turn: thousands of groups in a row would hold the thread for seconds. */
export const brokerInTurn = ({ broker, world }: Reader) => nextTurn(world).then(() => broker);

export async function committedOf(parts: Reader, groupId: string): Promise<Offsets> {
  const request = {
    kind: "fetchOffsets",
    groupId,
    memberId: null,
    memberEpoch: -1,
    topics: null,
  } as const;
  const { groups } = await brokerInTurn(parts);
  const { topics } = granted(await groups.ask(request, anywhere));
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
export async function startOffsetsOf(parts: MirrorParts, groupId: string): Promise<Offsets> {
  return (await progressOf(parts, groupId)).map(({ topic, partition, startOffset: offset }) => ({
    topic,
    partition,
    offset,
    metadata: "",
  }));
}

/** Those with offsets in the topics, and only these offsets. */
export function groupsIn(
  parts: MirrorParts,
  told: Answer<"clients">,
  topics: Pick<ReadonlySet<string>, "has">,
): Group[] {
  const shares = hasShareGroups(parts) ? (told.shares?.groups ?? []) : [];
  return [
    ...told.groups.map((group) => ({ ...group, kind: "consumer" as const })),
    ...shares.map((group) => ({ ...group, kind: "share" as const })),
  ]
    .map((group) => ({ ...group, offsets: group.offsets.filter(({ topic }) => topics.has(topic)) }))
    .filter(({ offsets }) => offsets.length > 0);
}

/** Resolves to the source's offsets in the partitions where the group may still skip records: it is ahead, or has no offset. */
export async function copyGroup(
  parts: MirrorParts,
  here: Here,
  group: Group,
): Promise<GroupOffset[]> {
  const { copies, footholds } = here;
  const { groupId, kind } = group;
  const copyOf = ({ topic }: Place) => copies.get(topic)!;
  const footholdOf = (one: Place) =>
    `${copyOf(one).topic.topicId} ${copyOf(one).topic.owner!.epoch} ${one.partition} ${groupId}`;
  const hasRead = (one: Offsets[number]) =>
    (footholds.get(footholdOf(one)) ?? Infinity) <= one.offset;
  let ours = await positionsOf(parts, group);
  const theirs = await offsetsThatHold(parts, here, { group, ours });
  const moved = theirs.flatMap((one) => {
    const offset = Math.min(one.offset, copyOf(one).ends[one.partition]);
    const movesBack = copyOf(one).isDue && isAhead(ours, one) && !hasRead(one);
    return movesBack || offset > (ours.get(keyOf(one))?.offset ?? -1) ? { ...one, offset } : [];
  });
  if (moved.length > 0) {
    await checkSameOwners(parts, [...new Set(moved.map((one) => copyOf(one).topic))]);
    const set = kind === "share" ? setStartOffsets : commit;
    const topicIdOf = (topic: string) => copies.get(topic)!.topic.topicId;
    if (await set(parts, topicIdOf, { ...group, offsets: moved }))
      for (const one of moved) ours.set(keyOf(one), { offset: one.offset, floor: 0 });
    else ours = await positionsOf(parts, group);
  }
  return theirs.flatMap((one) => {
    const { topic, partition, offset: sourceOffset } = one;
    const own = ours.get(keyOf(one))?.offset;
    if (own === undefined || (isAhead(ours, one) && !hasRead(one)))
      return { groupId, kind, topic, partition, sourceOffset };
    if ((copyOf(one).isDue || footholds.has(footholdOf(one))) && !isAhead(ours, one))
      footholds.set(footholdOf(one), Math.min(own, sourceOffset));
    return [];
  });
}

/** The source's offsets. One that would move the group past other records than it has read there, as after a restore of the source,
 *  is lowered to the group's own, or the copy's start. A copy that is due was compared for its takeover. */
async function offsetsThatHold(
  parts: MirrorParts,
  here: Here,
  { group, ours }: { readonly group: Group; readonly ours: Positions },
): Promise<Offsets> {
  const copyOf = ({ topic }: Place) => here.copies.get(topic)!;
  const ownOf = (one: Place) => ours.get(keyOf(one))?.offset ?? 0;
  const all = group.offsets.filter((one) => one.partition < copyOf(one).ends.length);
  const passing = all.filter((one) => {
    const { isDue, ends } = copyOf(one);
    return !isDue && ownOf(one) < Math.min(one.offset, ends[one.partition]);
  });
  const held = new Map<Place, number>();
  await mapBounded([...Map.groupBy(passing, ({ topic }) => topic)], async ([topic, some]) => {
    const partitions = some.map(({ partition }) => partition);
    if (await here.areSameLogs(topic, partitions)) return;
    const bounds = granted(await parts.broker.records.currentBounds(topic, partitions));
    const starts = new Map(bounds.map((one) => [one.partition, one.logStartOffset]));
    // Without an offset that is in the log it would begin at the end.
    for (const one of some)
      held.set(one, Math.min(one.offset, Math.max(ownOf(one), starts.get(one.partition)!)));
  });
  return all.map((one) => ({ ...one, offset: held.get(one) ?? one.offset }));
}

/** Throws non_empty_group if members would keep groups from being set to the source's offsets, and they may so skip records. */
export async function checkNoneSkips(parts: MirrorParts, groups: readonly Group[]): Promise<void> {
  const skips = await mapBounded(groups, async (group) => {
    if (!(await hasMembers(parts, group))) return false;
    const ours = await positionsOf(parts, group);
    // A share group can be begun at the earliest record whoever is in it.
    const isUnset = (one: Place) => group.kind === "consumer" && !ours.has(keyOf(one));
    return group.offsets.some((one) => isAhead(ours, one) || isUnset(one));
  });
  const groupIds = groups.filter((_, at) => skips[at]).map(({ groupId }) => groupId);
  if (groupIds.length > 0)
    throw new Fault("non_empty_group", `Cannot switch: ${adviceFor(groupIds)}`, {
      members: { groups: groupIds },
    });
}

/** For a person, of groups that hold up a switch. */
export function adviceFor(groupIds: readonly string[]): string {
  const named = [...new Set(groupIds)].sort();
  const more = named.length > 10 ? ` and ${named.length - 10} more` : "";
  return (
    `groups with members here may skip records that are not done at the source: ${named.slice(0, 10).join(", ")}${more}. ` +
    "Stop these members, and the switch sets the source's offsets. If a group has read the records here, " +
    "delete its offsets at the source instead: rivulet groups delete GROUP --topic TOPIC --url SOURCE"
  );
}

/** Before a promotion: to where the source last had them. Resolves to the offsets that could not be set, for whatever reason:
 *  nothing may hold up a promotion. */
export async function moveBack(
  parts: MirrorParts,
  noted: readonly GroupOffset[],
): Promise<GroupOffset[]> {
  const { state } = parts.broker.controller;
  // In a topic that is owned here already, the group has gone on since.
  const ahead = noted.filter((one) => isMirrored(state.topic(one.topic)!));
  const copies = new Map<string, Copy>();
  await mapBounded([...new Set(ahead.map(({ topic }) => topic))], async (name) => {
    const topic = state.topic(name);
    const ends = await endsOf(parts, name);
    if (topic !== null && ends !== null) copies.set(name, { topic, ends, isDue: true });
  });
  const groups = Map.groupBy(ahead, ({ groupId }) => groupId);
  const left = await mapBounded([...groups], async ([groupId, own]) => {
    if (!own.every(({ topic }) => copies.has(topic))) return own;
    const offsets = own.map(({ topic, partition, sourceOffset: offset }) => {
      return { topic, partition, offset, metadata: "" };
    });
    const group = { groupId, kind: own[0].kind, offsets };
    const here = { copies, footholds: new Map(), areSameLogs: () => Promise.resolve(true) };
    return await copyGroup(parts, here, group).catch(() => own);
  });
  return left.flat();
}

/** false: the group has members. */
export async function commit(
  parts: MirrorParts,
  topicIdOf: (topic: string) => string,
  { groupId, offsets }: Omit<Group, "kind">,
): Promise<boolean> {
  const topics = [...Map.groupBy(offsets, ({ topic }) => topic)].map(([topic, some]) => ({
    topic,
    topicId: topicIdOf(topic),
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
  if (!done.ok && done.code === "unknown_member_id") return false;
  for (const { code } of granted(done).topics.flatMap(({ partitions }) => partitions))
    if (code !== null) {
      const why = code === "offset_metadata_too_large" ? roomNeededBy(offsets) : code;
      throw new Fault(code, `Cannot copy the offsets of group ${groupId}: ${why}`);
    }
  return true;
}

function roomNeededBy(offsets: Group["offsets"]): string {
  const longest = offsets.reduce((max, { metadata }) => Math.max(max, metadata.length), 0);
  return `this cluster's offset.metadata.max.bytes must be at least ${longest}`;
}

/** false: the group has members. */
async function setStartOffsets(
  parts: MirrorParts,
  topicIdOf: (topic: string) => string,
  { groupId, offsets }: Group,
): Promise<boolean> {
  const shares = await parts.broker.shares();
  const topics = [...new Set(offsets.map(({ topic }) => topic))];
  const starts = offsets.map(({ topic, partition, offset: startOffset }) => {
    return { topicId: topicIdOf(topic), partition, startOffset };
  });
  // setOffsets() is refused while there are members, who would begin a new topic at its end, past all that waits.
  const begun = await shares.begin({ groupId, topics, from: "earliest" });
  const done = begun.ok ? await shares.setOffsets(groupId, starts) : begun;
  if (done.ok || done.code === "non_empty_group") return done.ok;
  throw new Fault(done.code, `Cannot copy the offsets of group ${groupId}: ${done.detail}`);
}

async function positionsOf(parts: MirrorParts, { groupId, kind }: Group): Promise<Positions> {
  const own =
    kind === "share"
      ? (await progressOf(parts, groupId)).map((one) => {
          const offset = one.followsEnd ? Infinity : one.startOffset;
          return { ...one, offset, floor: one.logStartOffset };
        })
      : (await committedOf(parts, groupId)).map((one) => ({ ...one, floor: 0 }));
  return new Map(own.map((one) => [keyOf(one), one]));
}

async function progressOf(parts: MirrorParts, groupId: string) {
  const broker = await brokerInTurn(parts);
  const told = await (await broker.shares()).progress(groupId);
  return !told.ok && told.code === "group_id_not_found" ? [] : granted(told).partitions;
}

/** Members of a group of the other kind do not count: its offsets can never be copied, which is a problem of the mirror. */
async function hasMembers(parts: MirrorParts, { groupId, kind }: Group): Promise<boolean> {
  const { groups } = await brokerInTurn(parts);
  const told = await groups.ask({ kind: "describeGroup", groupId }, anywhere);
  if (!told.ok && told.code === "group_id_not_found") return false;
  const { type, members } = granted(told);
  return members.length > 0 && (type === "share") === (kind === "share");
}

function isAhead(ours: Positions, theirs: Offsets[number]): boolean {
  const own = ours.get(keyOf(theirs));
  return own !== undefined && own.offset > Math.max(theirs.offset, own.floor);
}

const keyOf = ({ topic, partition }: Place): string => `${topic}/${partition}`;
