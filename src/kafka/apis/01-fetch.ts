// Record batches out of partitions, as they lie in the log.

import type { FetchedPartition } from "../../broker/broker.ts";
import { limits } from "../../limits.ts";
import type { Refusal } from "../../errors.ts";
import { api, ConnectionEnd, type Call } from "../api.ts";
import type { WantedPartition } from "../fetch-sessions.ts";
import { isolationOf, type Place, type Position, type RefusedAt } from "../records.ts";
import type { Services } from "../services.ts";
import { currentLeader, errorCode, errorCodes, fetchErrorCode } from "../errors.ts";
import {
  array,
  int16,
  int32,
  int64,
  int8,
  list,
  records,
  string,
  struct,
  uuid,
} from "../../schema/field.ts";

export const fetch = api({
  key: 1,
  name: "Fetch",
  versions: [4, 18],
  flexible: 12,
  request: {
    clusterId: string({ from: 12, nullable: 0, tag: 0, default: null }),
    replicaId: int32({ to: 14, default: -1 }),
    replicaState: struct(
      { replicaId: int32({ default: -1 }), replicaEpoch: int64({ default: -1 }) },
      { from: 15, tag: 1 },
    ),
    maxWaitMs: int32(),
    minBytes: int32(),
    maxBytes: int32({ default: 2147483647 }),
    isolationLevel: int8({ default: 0 }),
    sessionId: int32({ from: 7, default: 0 }),
    sessionEpoch: int32({ from: 7, default: -1 }),
    topics: array({
      topic: string({ to: 12 }),
      topicId: uuid({ from: 13 }),
      partitions: array({
        partition: int32(),
        currentLeaderEpoch: int32({ from: 9, default: -1 }),
        fetchOffset: int64(),
        lastFetchedEpoch: int32({ from: 12, default: -1 }),
        logStartOffset: int64({ from: 5, default: -1 }),
        partitionMaxBytes: int32(),
        replicaDirectoryId: uuid({ from: 17, tag: 0 }),
        highWatermark: int64({ from: 18, tag: 1, default: Number.MAX_SAFE_INTEGER }),
      }),
    }),
    forgottenTopicsData: array(
      { topic: string({ to: 12 }), topicId: uuid({ from: 13 }), partitions: list(int32()) },
      { from: 7 },
    ),
    rackId: string({ from: 11, default: "" }),
  },
  response: {
    throttleTimeMs: int32({ default: 0 }),
    errorCode: int16({ from: 7, default: 0 }),
    sessionId: int32({ from: 7, default: 0 }),
    responses: array({
      topic: string({ to: 12 }),
      topicId: uuid({ from: 13 }),
      partitions: array({
        partitionIndex: int32(),
        errorCode: int16(),
        highWatermark: int64(),
        lastStableOffset: int64({ default: -1 }),
        logStartOffset: int64({ from: 5, default: -1 }),
        divergingEpoch: struct(
          { epoch: int32({ default: -1 }), endOffset: int64({ default: -1 }) },
          { from: 12, tag: 0 },
        ),
        currentLeader: struct(
          { leaderId: int32({ default: -1 }), leaderEpoch: int32({ default: -1 }) },
          { from: 12, tag: 1 },
        ),
        snapshotId: struct(
          { endOffset: int64({ default: -1 }), epoch: int32({ default: -1 }) },
          { from: 12, tag: 2 },
        ),
        abortedTransactions: array({ producerId: int64(), firstOffset: int64() }, { nullable: 0 }),
        preferredReadReplica: int32({ from: 11, default: -1 }),
        records: records({ nullable: 0 }),
      }),
    }),
    nodeEndpoints: array(
      {
        nodeId: int32(),
        host: string(),
        port: int32(),
        rack: string({ nullable: 0, default: null }),
      },
      { from: 16, tag: 0 },
    ),
  },
  handle: async (request, call) => {
    const { services } = call;
    const asked = {
      sessionId: request.sessionId,
      sessionEpoch: request.sessionEpoch,
      wanted: flat(request.topics, (one) => one),
      forgotten: flat(request.forgottenTopicsData, (partition) => ({ partition })),
    };
    const session = services.fetchSessions?.of(asked) ?? null;
    if (session !== null && "error" in session) return { errorCode: session.error, responses: [] };
    const wanted = session?.wanted ?? asked.wanted;
    const outcomes = await read(wanted, request, call);
    if ("ok" in outcomes) return { errorCode: errorCode(outcomes), responses: [] };
    const noAborts = isolationOf(request.isolationLevel) === "committed" ? [] : null;
    const topics = new Map<string, ToldTopic>();
    wanted.forEach((one, at) => {
      const partition = {
        partitionIndex: one.partition,
        ...told(outcomes[at], call.version, noAborts),
      };
      if (session?.tells(one, partition) === false) return;
      const { topic, topicId } = one;
      const key = topic + topicId;
      const known = topics.get(key) ?? { topic, topicId, partitions: [] };
      known.partitions.push(partition);
      topics.set(key, known);
    });
    return {
      sessionId: session?.id ?? 0,
      responses: [...topics.values()],
      nodeEndpoints: services.endpoints(outcomes, call.reachedAt),
    };
  },
});

interface ToldTopic {
  readonly topic: string;
  readonly topicId: string;
  readonly partitions: ({ readonly partitionIndex: number } & ReturnType<typeof told>)[];
}

/** The client shall read it there. */
interface SentAway {
  readonly preferredReadReplica: number;
  readonly highWatermark: number;
  readonly lastStableOffset: number;
  readonly logStartOffset: number;
}

type Outcome = FetchedPartition | RefusedAt | SentAway | { readonly error: number };

/** Partitions with their topic beside them. */
function flat<P, T extends object>(
  topics: readonly {
    readonly topic: string;
    readonly topicId: string;
    readonly partitions: readonly P[];
  }[],
  shown: (partition: P) => T,
) {
  // A session would keep the name once for each partition.
  if (topics.some(({ topic }) => topic.length > limits.topicNameCharsMax))
    throw new ConnectionEnd(`A topic's name may have ${limits.topicNameCharsMax} characters`);
  return topics.flatMap(({ topic, topicId, partitions }) =>
    partitions.map((one) => ({ ...shown(one), topic, topicId })),
  );
}

/** What there is of each partition, in the order asked for; the refusal of all when the node cannot wait. */
async function read(
  wanted: readonly WantedPartition[],
  limit: {
    readonly maxWaitMs: number;
    readonly minBytes: number;
    readonly maxBytes: number;
    readonly rackId: string;
    readonly isolationLevel: number;
  },
  call: Call,
): Promise<readonly Outcome[] | Refusal> {
  const { services, signal } = call;
  const { rackId: region } = limit;
  const judged = wanted.map((one): Position | SentAway | { readonly error: number } => {
    const name = one.topic === "" ? services.topicName(one.topicId) : one.topic;
    if (name === null) return { error: errorCodes.unknownTopicId };
    if (!call.may("read", { type: "topic", name }))
      return { error: errorCodes.topicAuthorizationFailed };
    const away = region === "" ? null : sentAway(region, { ...one, topic: name }, services);
    if (away !== null) return away;
    return {
      topic: name,
      partition: one.partition,
      offset: one.fetchOffset,
      maxBytes: one.partitionMaxBytes,
      leaderEpoch: one.currentLeaderEpoch,
    };
  });
  const positions = judged.filter((one) => "topic" in one);
  const maxWaitMs =
    positions.length < judged.length ? 0 : Math.min(limit.maxWaitMs, limits.waitMsMax);
  const isFollower =
    region !== "" && positions.some((one) => services.closest?.serves(region, one) === true);
  const asked = {
    ...(isFollower ? { consistency: "local" as const } : {}),
    positions,
    isolation: isolationOf(limit.isolationLevel),
    minBytes: limit.minBytes,
    // One whole batch comes in any case (KIP-74).
    maxBytes: Math.max(1, limit.maxBytes),
    maxWaitMs,
    signal,
  };
  const fetched = await readOrWait(asked, call);
  if ("ok" in fetched) return fetched;
  call.onSent(() => fetched.release());
  let next = 0;
  return judged.map((one) => ("topic" in one ? fetched.partitions[next++] : one));
}

function sentAway(region: string, place: Place, { closest, broker }: Services): SentAway | null {
  const preferredReadReplica = closest?.elsewhere(region, place) ?? null;
  if (preferredReadReplica === null) return null;
  const bounds = broker.records.bounds(place.topic, [place.partition]);
  return "ok" in bounds ? null : { preferredReadReplica, ...bounds[0] };
}

/** What is there already may come from the disk, and many may ask for it at once: such reads share their room. What a wait
 *  brings is new, and lies in memory for all. */
async function readOrWait(asked: Asked, { services, answerRoom }: Call) {
  const room = answerRoom.take();
  try {
    const maxBytes = Math.min(asked.maxBytes, room.bytesMax);
    const there = await services.records.fetch({ ...asked, maxBytes, maxWaitMs: 0 });
    if ("ok" in there || asked.maxWaitMs <= 0) return there;
    const { partitions } = there;
    const bytes = partitions.reduce((sum, one) => sum + (one.ok ? bytesOf(one) : 0), 0);
    const isEnough = bytes >= Math.min(asked.minBytes, maxBytes);
    if (isEnough || partitions.some(({ ok }) => !ok)) return there;
    there.release();
  } finally {
    room.release();
  }
  const waiting = { ...asked, maxBytes: Math.min(asked.maxBytes, limits.messageBytesMax) };
  const waited = await services.records.fetch(waiting);
  if (!("ok" in waited) || waited.code !== "overloaded") return waited;
  // Too many wait already. A consumer that is refused asks again at once: this one hears of new records a little later.
  const pauseMs = Math.min(asked.maxWaitMs, crowdedWaitMs);
  await new Promise<void>((resolve) => void services.world.setTimer(pauseMs, resolve));
  return await services.records.fetch({ ...waiting, maxWaitMs: 0 });
}

const crowdedWaitMs = 500;

type Asked = Parameters<Call["services"]["records"]["fetch"]>[0];

const bytesOf = ({ batches }: FetchedPartition): number =>
  batches.reduce((sum, { length }) => sum + length, 0);

function told(outcome: Outcome, version: number, noAborts: readonly never[] | null) {
  const none = { highWatermark: -1, abortedTransactions: [], records: [] };
  if ("error" in outcome) return { errorCode: outcome.error, ...none };
  if ("preferredReadReplica" in outcome) {
    const { preferredReadReplica, highWatermark, lastStableOffset, logStartOffset } = outcome;
    const bounds = { highWatermark, lastStableOffset, logStartOffset };
    return { errorCode: 0, ...none, ...bounds, preferredReadReplica };
  }
  if (!outcome.ok) {
    const abortedTransactions = outcome.code === "offset_out_of_range" ? null : [];
    return {
      errorCode: fetchErrorCode(outcome, version),
      ...none,
      abortedTransactions,
      ...currentLeader(outcome),
    };
  }
  const { highWatermark, lastStableOffset, logStartOffset, batches: records } = outcome;
  return {
    errorCode: 0,
    highWatermark,
    lastStableOffset,
    logStartOffset,
    abortedTransactions: outcome.aborted ?? noAborts,
    records,
  };
}
