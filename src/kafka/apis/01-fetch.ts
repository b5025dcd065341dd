// Record batches out of partitions, as they lie in the log.

import { ownerOf } from "../../authorize.ts";
import { storedBytes, type FetchedPartition } from "../../broker/broker.ts";
import { limits } from "../../limits.ts";
import type { Refusal } from "../../errors.ts";
import { addressFields } from "../addresses.ts";
import { api, ConnectionEnd, type Call } from "../api.ts";
import type { Budget } from "../budget.ts";
import { readOrWait, releaseWhenSent } from "../reading.ts";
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
import { chargeFetch, fetchBytesMax } from "../throttling.ts";
import type { Listing } from "../waiting-fetches.ts";
import { mayBeKafkajs } from "../kafkajs.ts";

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
    nodeEndpoints: array(addressFields, { from: 16, tag: 0 }),
  },
  handle: async (request, call) => {
    const { services, budget } = call;
    const asked = {
      owner: ownerOf(call.caller),
      usesIds: call.version >= 13,
      sessionId: request.sessionId,
      sessionEpoch: request.sessionEpoch,
      wanted: await wantedOf(request.topics, budget),
      forgotten: await forgottenOf(request.forgottenTopicsData, budget),
    };
    const session = services.fetchSessions?.of(asked) ?? null;
    if (session !== null && "error" in session) return { errorCode: session.error, responses: [] };
    if (session !== null) await call.widen(Math.max(0, session.size - asked.wanted.length));
    const wanted = session?.wanted ?? asked.wanted;
    const outcomes = await read(wanted, request, call);
    if ("ok" in outcomes) return { errorCode: errorCode(outcomes), responses: [] };
    const noAborts = isolationOf(request.isolationLevel) === "committed" ? [] : null;
    const how = { version: call.version, noAborts };
    const topics = new Map<string, ToldTopic>();
    await budget.map(wanted, (one, at) => {
      const partition = told(one.partition, outcomes[at], how);
      if (session?.tells(one, partition) === false) return;
      const { topic, topicId } = one;
      const key = topic || topicId;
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
  readonly partitions: ReturnType<typeof told>[];
}

/** The client shall read it there. */
interface SentAway {
  readonly preferredReadReplica: number;
  readonly highWatermark: number;
  readonly lastStableOffset: number;
  readonly logStartOffset: number;
}

type Outcome = FetchedPartition | RefusedAt | SentAway | { readonly error: number };

interface OfTopic<P> {
  readonly topic: string;
  readonly topicId: string;
  readonly partitions: readonly P[];
}

/** Of a partition that is named twice the last entry counts, as in Kafka. */
async function wantedOf(
  topics: readonly OfTopic<Omit<WantedPartition, "key" | "topic" | "topicId">>[],
  budget: Budget,
): Promise<readonly WantedPartition[]> {
  const wanted = new Map<string, WantedPartition>();
  for (const of of topics) {
    const { topic, topicId } = of;
    await budget.map(of.partitions, (one) => {
      const { partition, fetchOffset, partitionMaxBytes, currentLeaderEpoch } = one;
      const key = keyOf(of, partition);
      wanted.set(key, {
        key,
        topic,
        topicId,
        partition,
        fetchOffset,
        partitionMaxBytes,
        currentLeaderEpoch,
      });
    });
  }
  return [...wanted.values()];
}

async function forgottenOf(topics: readonly OfTopic<number>[], budget: Budget) {
  const keys = new Set<string>();
  for (const of of topics) await budget.map(of.partitions, (one) => keys.add(keyOf(of, one)));
  return [...keys];
}

function keyOf({ topic, topicId }: OfTopic<unknown>, partition: number): string {
  // A session keeps the name once for each partition.
  if (topic.length > limits.topicNameCharsMax)
    throw new ConnectionEnd(`A topic's name may have ${limits.topicNameCharsMax} characters`);
  return `${topic || topicId}/${partition}`;
}

interface FetchLimit extends Listing {
  readonly maxWaitMs: number;
  readonly minBytes: number;
  readonly maxBytes: number;
  readonly rackId: string;
  readonly isolationLevel: number;
}

/** What there is of each partition, in the order asked for; the refusal of all when the node cannot wait. */
async function read(
  wanted: readonly WantedPartition[],
  limit: FetchLimit,
  call: Call,
): Promise<readonly Outcome[] | Refusal> {
  const { services, signal } = call;
  const needsMetadata = mayBeKafkajs(call) && services.returned.areNewTo(call.connection);
  const { rackId: region } = limit;
  const { epoch } = services.security;
  let consistency: "local" | undefined;
  const judged = await call.budget.map(
    wanted,
    (one): Position | SentAway | { readonly error: number } => {
      const name = one.topic === "" ? services.topicName(one.topicId) : one.topic;
      if (name === null) return { error: errorCodes.unknownTopicId };
      if (!call.may("read", { type: "topic", name }))
        return { error: errorCodes.topicAuthorizationFailed };
      if (needsMetadata) return { error: errorCodes.notLeaderOrFollower };
      // The broker would refuse it too, and so end the wait for the others.
      const partitions = services.broker.topics.named(name)?.partitions ?? 0;
      if (one.partition < 0 || one.partition >= partitions)
        return { error: errorCodes.unknownTopicOrPartition };
      if (region !== "") {
        const place = { topic: name, partition: one.partition, offset: one.fetchOffset };
        const away = sentAway(region, place, services);
        if (away !== null) return away;
        const state = services.closest?.followerState(region, place);
        if (state === "lagging") return { error: errorCodes.notLeaderOrFollower };
        if (state === "serving") consistency = "local";
      }
      return {
        topic: name,
        topicId: one.topic === "" ? one.topicId : undefined,
        partition: one.partition,
        offset: one.fetchOffset,
        maxBytes: one.partitionMaxBytes,
        // Epochs begin at 1. librdkafka says 0 where it was told none, as at a gateway: fenced, it would ask for ever.
        leaderEpoch: one.currentLeaderEpoch === 0 ? -1 : one.currentLeaderEpoch,
      };
    },
  );
  const positions = judged.filter((one) => "topic" in one);
  const maxWaitMs = judged.some(isElsewhere)
    ? 0
    : Math.min(limit.maxWaitMs, limits.waitMsMax, call.session.leftMs);
  const asked = {
    consistency,
    positions,
    rack: limit.rackId,
    history: { records: Infinity, endsApart: true },
    isolation: isolationOf(limit.isolationLevel),
    minBytes: limit.minBytes,
    // One whole batch comes in any case (KIP-74).
    maxBytes: Math.max(1, Math.min(limit.maxBytes, fetchBytesMax(call))),
    maxWaitMs,
    signal,
  };
  const fetched = await readOrWait(asked, limit, call);
  if ("ok" in fetched) return fetched;
  releaseWhenSent(fetched, call);
  chargeFetch(storedBytes(fetched.partitions), call);
  let next = 0;
  const outcomes = judged.map((one) => ("topic" in one ? fetched.partitions[next++] : one));
  if (services.security.epoch === epoch) return outcomes;
  // A right may have ended while the request waited.
  if (call.caller.isRevoked()) throw new ConnectionEnd("The credential was revoked");
  return await call.budget.map(judged, (one, at) =>
    "topic" in one && !call.may("read", { type: "topic", name: one.topic })
      ? { error: errorCodes.topicAuthorizationFailed }
      : outcomes[at],
  );
}

/** As in Kafka, a forbidden or unknown partition does not end the wait for the others: its consumer would ask again at once. */
const isElsewhere = (one: Position | Outcome): boolean =>
  "error" in one ? one.error === errorCodes.notLeaderOrFollower : "preferredReadReplica" in one;

function sentAway(
  region: string,
  place: Place & { readonly offset: number },
  { closest, broker }: Services,
): SentAway | null {
  const preferredReadReplica = closest?.elsewhere(region, place) ?? null;
  if (preferredReadReplica === null) return null;
  const bounds = broker.records.bounds(place.topic, [place.partition]);
  if ("ok" in bounds) return null;
  // A follower would send it back for an offset outside the log, and so on for ever.
  const isOutside =
    place.offset < bounds[0].logStartOffset || place.offset > bounds[0].highWatermark;
  return isOutside ? null : { preferredReadReplica, ...bounds[0] };
}

function told(
  partitionIndex: number,
  outcome: Outcome,
  { version, noAborts }: { readonly version: number; readonly noAborts: readonly never[] | null },
) {
  const none = { partitionIndex, highWatermark: -1, abortedTransactions: [], records: [] };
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
      // As in Kafka, not without `nodeEndpoints`: kafka-python never reads again from a leader whose address it lacked.
      ...(version >= 16 && currentLeader(outcome)),
    };
  }
  const { highWatermark, lastStableOffset, logStartOffset, batches: records } = outcome;
  return {
    partitionIndex,
    errorCode: 0,
    highWatermark,
    lastStableOffset,
    logStartOffset,
    abortedTransactions: outcome.aborted ?? noAborts,
    records,
  };
}
