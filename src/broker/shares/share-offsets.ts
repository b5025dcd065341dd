// Where share groups are, for administrators: seeing it, setting it, deleting it.
//
// Promise: offsets are changed only while the group has no members. Leases of workers without membership end with a change,
// but only in its partitions: a mirror sets offsets every few seconds.

import { doubted, refusalOf, refuse, type Done, type Refusal } from "../../errors.ts";
import type { ShareConfigs } from "../../groups/share/share-configs.ts";
import { plural } from "../../plural.ts";
import type { Place, StartOffset, StateAnswer, StateRequest } from "../../shares/state-machine.ts";
import { shareStateTopic } from "../coordinators.ts";
import type { BrokerParts } from "../local-broker.ts";
import type { ShareProgress, ShareVerbs } from "../shares.ts";
import { deletedTopic, unknownPartition } from "../unknown-names.ts";
import { endAtFirstLease, type KnownGroups, type KnownParts } from "./known-groups.ts";
import { askState, begunTopics } from "./saved-state.ts";
import { placesOf } from "./share-calls.ts";

export interface OffsetsParts extends KnownParts, Pick<BrokerParts, "controller" | "sessions"> {
  readonly known: KnownGroups;
  /** Every node that can be reached drops what it has of the group, or of these partitions of it. */
  readonly forget: (groupId: string, places?: readonly Place[]) => Promise<void>;
}

type Step = StateRequest<"begin"> | StateRequest<"set"> | StateRequest<"delete">;

export async function progress(
  parts: OffsetsParts,
  groupId: string,
): ReturnType<ShareVerbs["progress"]> {
  const members = await membersOf(parts, groupId);
  if (typeof members !== "number") return members;
  const saved = await savedStates(parts, groupId);
  if (!saved.ok) return saved;
  const partitions: ShareProgress[] = [];
  for (const [topicId, own] of Map.groupBy(saved.partitions, (one) => one.topicId)) {
    const topic = parts.topics.byId(topicId);
    if (topic === null) continue;
    const byPartition = new Map(own.map((one) => [one.partition, one]));
    for (const log of await topic.describePartitions({ skipsOffline: true })) {
      const { partition, logStartOffset, highWatermark, leaderEpoch, inSyncReplicas } = log;
      const { startOffset: savedStart = 0, doneCount = 0 } = byPartition.get(partition) ?? {};
      const followsEnd = savedStart === endAtFirstLease;
      const startOffset = followsEnd ? highWatermark : Math.max(savedStart, logStartOffset);
      const left = Math.min(highWatermark - savedStart - doneCount, highWatermark - startOffset);
      const lag = inSyncReplicas.length === 0 ? -1 : Math.max(0, left);
      const bounds = { logStartOffset, highWatermark, leaderEpoch };
      const place = { topic: topic.name, topicId, partition };
      partitions.push({ ...place, startOffset, followsEnd, ...bounds, lag });
    }
  }
  return { ok: true, partitions: partitions.sort((a, b) => byName(a.topic, b.topic)) };
}

/** Other nodes may have begun topics or partitions of which this one has not heard: those still unknown afterwards were deleted. */
async function savedStates(parts: OffsetsParts, groupId: string): Promise<StateAnswer<"describe">> {
  const { topics, controller, sessions } = parts;
  const heard = await hearOfStateTopic(parts);
  if (!heard.ok) return heard;
  if (topics.byName(shareStateTopic) === null) return { ok: true, partitions: [] };
  const saved = await askState(parts, { kind: "describe", groupId });
  const isHeardOf = ({ topicId, partition }: Place): boolean =>
    topics.byId(topicId)?.has(partition) ?? controller.isDeleted(topicId);
  if (!saved.ok || saved.partitions.every(isHeardOf)) return saved;
  const caughtUp = await sessions.catchUp();
  return caughtUp.ok ? saved : caughtUp;
}

/** If it is still unknown afterwards, no group has a state. */
async function hearOfStateTopic({ topics, sessions }: OffsetsParts): Promise<Done> {
  return topics.byName(shareStateTopic) === null ? await sessions.catchUp() : { ok: true };
}

const byName = (a: string, b: string): number => Number(a > b) - Number(a < b);

export async function setOffsets(
  parts: OffsetsParts,
  groupId: string,
  offsets: readonly StartOffset[],
): Promise<Done> {
  for (const { topicId, partition, startOffset } of offsets) {
    if (parts.topics.byId(topicId)?.has(partition) !== true)
      return unknownPartition(topicId, partition);
    if (!Number.isSafeInteger(startOffset) || startOffset < 0)
      return refuse("invalid_request", `A start offset must not be negative, got ${startOffset}`);
  }
  const within = await withinLogs(parts, offsets);
  if ("ok" in within) return within;
  parts.known.forget(groupId);
  const configs = await parts.known.use(groupId, []);
  if ("ok" in configs) return configs;
  return await beginAndSet(parts, { groupId, offsets: within }, configs).catch(refusalOf);
}

/** A topic that is new to the group is begun at the offsets, so that a failure halfway passes over nothing. Its other partitions
 *  keep their backlog unless the group's config says otherwise: nobody knows yet what its workers will ask for. */
async function beginAndSet(
  parts: OffsetsParts,
  { groupId, offsets }: { readonly groupId: string; readonly offsets: readonly StartOffset[] },
  { from = "earliest", isolation }: ShareConfigs,
): Promise<Done> {
  const begun = await begunTopics(parts, groupId);
  const steps: Step[] = [];
  for (const [topicId, own] of Map.groupBy(offsets, (one) => one.topicId)) {
    const topic = parts.topics.byId(topicId);
    if (topic === null || begun.has(topicId)) continue;
    const startOffsets = await parts.known.startOffsets(topic, { from, isolation });
    for (const { partition, startOffset } of own) startOffsets[partition] = startOffset;
    steps.push({ kind: "begin", groupId, topicId, startOffsets });
  }
  // Also of new topics: a lease may begin them first.
  steps.push({ kind: "set", groupId, offsets });
  return (
    (await refuseMembers(parts, groupId)) ??
    (await change(parts, groupId, { steps, places: offsets }))
  );
}

/** An offset beyond the end would pass over what is written until the group's next lease. */
async function withinLogs(parts: OffsetsParts, offsets: readonly StartOffset[]) {
  const wanted = offsets.map(({ topicId, partition }) => {
    return { topic: parts.topics.byId(topicId)?.name ?? "", partition, at: "latest" } as const;
  });
  const ends = await parts.offsets.list(wanted, { isolation: "uncommitted" });
  const within: StartOffset[] = [];
  for (const [at, end] of ends.entries()) {
    if (!end.ok) return end;
    within.push({ ...offsets[at], startOffset: Math.min(offsets[at].startOffset, end.offset) });
  }
  return within;
}

export async function deleteOffsets(
  parts: OffsetsParts,
  groupId: string,
  topicIds: readonly string[],
): Promise<Done> {
  // The states show whether this node lags. Catching up each time would need the controller.
  const saved = (await refuseMembers(parts, groupId)) ?? (await savedStates(parts, groupId));
  if (!saved.ok) return saved;
  // The caller has named a topic, and may have meant this one's successor.
  const former = topicIds.find((topicId) => parts.topics.byId(topicId) === null);
  if (former !== undefined) return deletedTopic(former);
  const places = topicIds.flatMap((topicId) => placesOf(parts.topics.byId(topicId)!));
  return await change(parts, groupId, { steps: [{ kind: "delete", groupId, topicIds }], places });
}

/** Of a group that is deleted. */
export async function deleteAllOffsets(parts: OffsetsParts, groupId: string): Promise<Done> {
  const heard = await hearOfStateTopic(parts);
  const isAny = parts.topics.byName(shareStateTopic) !== null;
  const gone = isAny ? await askState(parts, { kind: "delete", groupId, topicIds: null }) : heard;
  await parts.forget(groupId);
  return gone;
}

/** Leases end also after a refusal: the change may have been written. */
async function change(
  parts: OffsetsParts,
  groupId: string,
  { steps, places }: { readonly steps: readonly Step[]; readonly places: readonly Place[] },
): Promise<Done> {
  try {
    for (const [at, step] of steps.entries()) {
      const done = await askState<Step["kind"]>(parts, step);
      if (!done.ok) return at === 0 ? done : doubted(done);
    }
    return { ok: true };
  } finally {
    await parts.forget(groupId, places);
  }
}

async function refuseMembers(parts: OffsetsParts, groupId: string): Promise<Refusal | null> {
  const members = await membersOf(parts, groupId);
  if (typeof members !== "number") return members;
  if (members === 0) return null;
  return refuse("non_empty_group", `Group ${groupId} has ${plural(members, "member")}`);
}

async function membersOf({ groups }: OffsetsParts, groupId: string): Promise<number | Refusal> {
  const group = await groups.ask({ kind: "describeGroup", groupId }, { where: "anywhere" });
  if (!group.ok) return group;
  if (group.type === "share") return group.members.length;
  return refuse("group_id_not_found", `Group ${groupId} is not a share group.`);
}
