// A group's committed offsets, without membership: read, committed, moved and deleted.
//
// Promise: a request with an offset that the log cannot have commits nothing. Left to others:
// who may commit (the coordinator: members in their epoch, and anybody while there are none).

import { catchUpWith } from "../../src/broker/late-metadata.ts";
import type { HttpAnswer } from "../http/message.ts";
import type { PartitionBounds } from "../../src/broker/broker.ts";
import type { OfTopic, PartitionOffset } from "../../src/broker/groups.ts";
import { unknownPartition } from "../../src/broker/unknown-names.ts";
import { refuse, type Refusal } from "../../src/errors.ts";
import { partitionSchema } from "../contract/basic-schemas.ts";
import type { BodyTypes } from "../contract/schemas.ts";
import { GroupMember, offsetFault } from "./group-member.ts";
import { askGroup, byTopic, changeGroup, fetchOffsets, refusedPlace } from "./group-requests.ts";
import { forCaller } from "./leaving.ts";
import { offsetsAt, unknownTopic } from "./positions.ts";
import type { RouteContext } from "./route-context.ts";
import type { Fields } from "./route.ts";

export const offsetsFields = {
  topic: { schema: { type: "string", description: "Only this topic's" }, repeated: true },
} as const satisfies Fields;

export const deletionFields = {
  topic: { ...offsetsFields.topic, required: true },
  partition: {
    schema: { ...partitionSchema, description: "Only this one's, of each topic" },
    repeated: true,
  },
} as const satisfies Fields;

type OffsetsCall = RouteContext<typeof offsetsFields>;

export async function handleReadOffsets(call: OffsetsCall): Promise<HttpAnswer> {
  const stored = await storedOffsets(call);
  if ("ok" in stored) return call.refuse(stored);
  const { topic: only } = call.query;
  const items = stored.topics
    .filter(({ topic }) => only?.includes(topic) ?? true)
    .flatMap(({ topic, partitions }) => partitions.map((one) => ({ topic, ...one })));
  return call.json(200, { items, next: null });
}

interface Stored {
  readonly isShared: boolean;
  readonly topics: readonly OfTopic<PartitionOffset>[];
}

/** Only the coordinator knows a group's type: this node may not have heard of any share group yet. */
async function storedOffsets(call: RouteContext): Promise<Stored | Refusal> {
  const told = await fetchOffsets(call, null);
  if (!told.ok) return told;
  const committed = {
    isShared: false,
    topics: told.topics.filter(({ topic }) => call.shows(topic)),
  };
  if (told.topics.length > 0) return committed;
  // progress() asks this too, but loads share groups for it and does not try again.
  const group = await askGroup(call, { kind: "describeGroup", groupId: call.group });
  if (group.ok && group.type !== "share") return committed;
  const found = group.ok ? await (await call.services.broker.shares()).progress(call.group) : group;
  if (!found.ok) return found.code === "group_id_not_found" ? committed : found;
  const shown = found.partitions.filter(({ topic }) => call.shows(topic));
  const topics = byTopic(shown, ({ partition, startOffset: offset }) => {
    return { partition, offset, leaderEpoch: -1, metadata: "" };
  });
  return { isShared: true, topics };
}

type Offset = BodyTypes["CommitOffsets"]["offsets"][number];

export async function handleCommitOffsets(
  call: RouteContext,
  { offsets, token }: BodyTypes["CommitOffsets"],
): Promise<HttpAnswer> {
  const refusal = await commit(call, offsets, token);
  return refusal === null ? call.json(200, { committed: offsets.length }) : call.refuse(refusal);
}

async function commit(
  call: RouteContext,
  offsets: readonly Offset[],
  token?: string,
): Promise<Refusal | null> {
  const topics = await checkOffsets(call, offsets);
  if ("ok" in topics) return topics;
  if (token !== undefined) {
    const member = await GroupMember.of(call, { token });
    return "ok" in member ? member : await member.commit(topics);
  }
  const refusal = await forCaller(call, () => commitAsNobody(call, topics));
  if (refusal === null) auditMove(call, topics);
  return refusal;
}

async function commitAsNobody(call: RouteContext, topics: readonly OfTopic<PartitionOffset>[]) {
  const nobody = { memberId: "", generation: -1, instanceId: null, knowsEpochs: true };
  const kind = "commitOffsets";
  const told = await changeGroup(call, { kind, groupId: call.group, ...nobody, topics });
  if (told.ok) return refusedPlace(told.topics);
  // Who is no member hears that only of a share group.
  return told.code === "group_id_not_found" ? await setStartOffsets(call, topics) : told;
}

async function setStartOffsets(call: RouteContext, topics: readonly OfTopic<PartitionOffset>[]) {
  const offsets = topics.flatMap(({ topicId, partitions }) =>
    partitions.map(({ partition, offset: startOffset }) => ({ topicId, partition, startOffset })),
  );
  const told = await (await call.services.broker.shares()).setOffsets(call.group, offsets);
  return told.ok ? null : told;
}

/** Offsets were set by somebody who is no member. */
export function auditMove(
  { services, caller, group }: RouteContext,
  topics: readonly OfTopic<PartitionOffset>[],
): void {
  for (const { topic, partitions } of topics) {
    const offsets = Object.fromEntries(partitions.map((one) => [one.partition, one.offset]));
    services.security.audit.movedOffsets(caller, group, { topic, offsets });
  }
}

/** The offsets by topic, if the caller may read the topics and their logs reach so far. */
export async function checkOffsets(
  call: RouteContext,
  offsets: readonly Offset[],
): Promise<readonly OfTopic<PartitionOffset>[] | Refusal> {
  const forbidden = call.forbiddenTopics("read", new Set(offsets.map(({ topic }) => topic)));
  if (forbidden !== null) return forbidden;
  const idOf = (topic: string) => call.services.broker.topics.named(topic)?.topicId;
  const isStrange = ({ topic, topicId = idOf(topic) }: Offset): boolean =>
    topicId === undefined || topicId !== idOf(topic);
  const caughtUp = await catchUpWith(call.services.broker, offsets);
  if (!caughtUp.ok) return caughtUp;
  const strange = offsets.find(isStrange)?.topic;
  if (strange !== undefined)
    return idOf(strange) === undefined
      ? unknownTopic(call, strange)
      : refuse("topic_recreated", `The offsets are of an earlier topic ${strange}`);
  // The ids are taken before the logs are asked: by then a name may be another topic's.
  const identified = offsets.map((one) => ({ ...one, topicId: idOf(one.topic)! }));
  const topics = byTopic(identified, ({ partition, offset, metadata = "" }) => {
    // A caller's epoch may be another offset's or cluster's. Behind too late a one, Kafka's clients do not commit or read.
    return { partition, offset, leaderEpoch: -1, metadata };
  });
  const wanted = offsets.map(({ topic, partition, offset: next }) => ({ topic, partition, next }));
  return (await offsetFault(call, wanted)) ?? topics;
}

export async function handleMoveOffsets(
  call: RouteContext,
  body: BodyTypes["MoveOffsets"],
): Promise<HttpAnswer> {
  const { topic, partitions = [], dryRun = false } = body;
  const forbidden = call.forbiddenTopics("read", [topic]);
  if (forbidden !== null) return call.refuse(forbidden);
  const { broker } = call.services;
  const named = partitions.map((partition) => ({ topic, partition }));
  // None named means all, also one that was added a moment ago.
  const caughtUp = await (named.length > 0 ? catchUpWith(broker, named) : broker.cluster.catchUp());
  if (!caughtUp.ok) return call.refuse(caughtUp);
  const topicId = broker.topics.named(topic)?.topicId;
  const moves = await movesOf(call, body);
  if ("ok" in moves) return call.refuse(moves);
  const offsets = moves.map((one) => ({ ...one, topicId, offset: one.new }));
  const refusal = dryRun || offsets.length === 0 ? null : await commit(call, offsets);
  return refusal === null ? call.json(200, { dryRun, items: moves }) : call.refuse(refusal);
}

interface Move {
  readonly topic: string;
  readonly partition: number;
  /** null: nothing was committed. */
  readonly old: number | null;
  readonly new: number;
}

async function movesOf(
  call: RouteContext,
  { topic, partitions, to }: BodyTypes["MoveOffsets"],
): Promise<readonly Move[] | Refusal> {
  const { broker } = call.services;
  const view = broker.topics.named(topic);
  if (view === null) return unknownTopic(call, topic);
  const beyond = partitions?.find((partition) => partition >= view.partitions);
  if (beyond !== undefined) return unknownPartition(topic, beyond);
  const bounds = await broker.records.currentBounds(topic, partitions ?? []);
  if ("ok" in bounds) return bounds;
  const stored = await offsetsOf(call, call.group, topic);
  if ("ok" in stored) return stored;
  const targets = await targetsOf(call, { topic, to, bounds, stored });
  if ("ok" in targets) return targets;
  return bounds.flatMap(({ partition, logStartOffset }) => {
    const offset = targets.get(partition);
    const old = stored.get(partition) ?? null;
    if (offset === undefined) return [];
    // From before the log start Kafka's consumers jump to its end, by default.
    return [{ topic, partition, old, new: Math.max(offset, logStartOffset) }];
  });
}

async function offsetsOf(
  call: RouteContext,
  group: string,
  topic: string,
): Promise<ReadonlyMap<number, number> | Refusal> {
  const forbidden = call.forbidden("describe", { type: "group", name: group });
  if (forbidden !== null) return forbidden;
  const stored = await storedOffsets(call.inGroup(group));
  if ("ok" in stored) return stored;
  const own = stored.topics.find((one) => one.topic === topic)?.partitions ?? [];
  // Kafka's clients may commit -1, and read it as no offset.
  const committed = own.filter(({ offset }) => offset >= 0);
  return new Map(committed.map(({ partition, offset }) => [partition, offset]));
}

/** Where each partition goes; those that are left out stay. */
async function targetsOf(
  call: RouteContext,
  move: {
    readonly topic: string;
    readonly to: BodyTypes["MoveOffsets"]["to"];
    readonly bounds: readonly PartitionBounds[];
    readonly stored: ReadonlyMap<number, number>;
  },
): Promise<ReadonlyMap<number, number> | Refusal> {
  const { topic, to, bounds, stored } = move;
  const each = (of: (one: PartitionBounds) => number): ReadonlyMap<number, number> =>
    new Map(bounds.map((one) => [one.partition, of(one)]));
  if (to === "earliest") return each(({ logStartOffset }) => logStartOffset);
  if (to === "latest") return each(({ lastStableOffset }) => lastStableOffset);
  if (typeof to === "string" || Object.keys(to).length !== 1) return wrongTarget;
  const { offset, shiftBy, timestamp, group } = to;
  if (offset !== undefined) {
    // Here and not only at the commit, so that a dry run is refused too.
    const beyond = bounds.filter(({ highWatermark }) => offset > highWatermark);
    const wanted = beyond.map(({ partition }) => ({ topic, partition, next: offset }));
    return (await offsetFault(call, wanted)) ?? each(() => offset);
  }
  if (shiftBy !== undefined)
    return each(({ partition, logStartOffset, highWatermark }) => {
      const moved = (stored.get(partition) ?? logStartOffset) + shiftBy;
      return Math.min(moved, highWatermark);
    });
  if (group === undefined) {
    const found = await offsetsAt(call.services, {
      topic,
      chosen: bounds,
      text: String(timestamp),
    });
    return "ok" in found ? found : new Map(found.map((one) => [one.partition, one.offset]));
  }
  const copied = await offsetsOf(call, group, topic);
  if ("ok" in copied || bounds.some(({ partition }) => copied.has(partition))) return copied;
  return refuse(
    "no_committed_offset",
    `Group ${group} has no offset in these partitions of ${topic}`,
  );
}

const wrongTarget = refuse(
  "invalid_request",
  "to must be earliest, latest, or an object with one of timestamp, offset, shiftBy, group",
);

export async function handleDeleteOffsets(
  call: RouteContext<typeof deletionFields>,
): Promise<HttpAnswer> {
  const { topic: named = [], partition: chosen } = call.query;
  const forbidden = call.forbiddenTopics("read", named);
  if (forbidden !== null) return call.refuse(forbidden);
  const stored = await storedOffsets(call);
  if ("ok" in stored) return call.refuse(stored);
  if (stored.isShared && chosen !== undefined)
    return call.refuse(refuse("invalid_request", "A share group forgets whole topics only"));
  const only = chosen && new Set(chosen);
  const topics = stored.topics
    .filter(({ topic }) => named.includes(topic))
    .map(({ partitions, ...rest }) => {
      const all = partitions.map(({ partition }) => partition);
      return { ...rest, partitions: all.filter((one) => only?.has(one) ?? true) };
    });
  const ids = topics.map(({ topicId }) => topicId);
  const { broker } = call.services;
  const told = stored.isShared
    ? { topics: [], ...(await (await broker.shares()).deleteOffsets(call.group, ids)) }
    : await changeGroup(call, { kind: "deleteOffsets", groupId: call.group, topics });
  const refusal = told.ok ? refusedPlace(told.topics) : told;
  if (refusal !== null) return call.refuse(refusal);
  const deleted = topics.reduce((sum, { partitions }) => sum + partitions.length, 0);
  return call.json(200, { deleted });
}
