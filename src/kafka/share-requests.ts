// What ShareFetch and ShareAcknowledge have in common: the session, acknowledgements, and the form of their answers.

import { ownerOf } from "../authorize.ts";
import type { PartitionAcks, Place } from "../broker/shares.ts";
import { refuse, type Refusal } from "../errors.ts";
import { array, int32, int64, int8, list, string, struct, type Read } from "../schema/field.ts";
import { addressFields } from "./addresses.ts";
import type { Call } from "./api.ts";
import { currentLeader, errorCode } from "./errors.ts";
import { longList } from "./request-lists.ts";
import { nameOfPlace, type ShareSession } from "./share-sessions.ts";

export const sessionFields = {
  groupId: string({ nullable: 0, default: null }),
  memberId: string({ nullable: 0 }),
  shareSessionEpoch: int32(),
};

export const partitionFields = {
  partitionIndex: int32(),
  acknowledgementBatches: array(
    { firstOffset: int64(), lastOffset: int64(), acknowledgeTypes: list(int8(), longList) },
    longList,
  ),
};

export const leaderField = struct({ leaderId: int32(), leaderEpoch: int32() });

export const endpointsField = array(addressFields, { default: [] });

export interface ShareRequest extends Read<typeof sessionFields> {
  readonly isRenewAck: boolean;
  readonly topics: readonly {
    readonly topicId: string;
    readonly partitions: readonly Read<typeof partitionFields>[];
  }[];
}

type Batches = Read<typeof partitionFields>["acknowledgementBatches"];

/** By Kafka's numbers. */
const types = ["gap", "accept", "release", "reject", "renew"] as const;
/** Of a group and of a member: a session keeps both. */
const nameCharsMax = 1_024;

export function sessionOf(request: ShareRequest, call: Call): ShareSession | Refusal {
  const { groupId, memberId, shareSessionEpoch: epoch } = request;
  if (!groupId || !memberId || Math.max(groupId.length, memberId.length) > nameCharsMax)
    return refuse("invalid_request", `A group and a member have 1 to ${nameCharsMax} characters`);
  if (!call.may("read", { type: "group", name: groupId }))
    return refuse("group_authorization_failed", `Not authorized for ${groupId}`);
  return call.services.shareSessions.of({
    owner: ownerOf(call.caller),
    principal: call.caller.principal,
    groupId,
    memberId,
    epoch,
    connection: call.signal,
  });
}

/** The answer to a request that is refused as a whole. */
export function refused(refusal: Refusal) {
  return { errorCode: errorCode(refusal), errorMessage: refusal.detail, responses: [] };
}

/** Why the caller cannot read the partition; null: it can. */
export function refusePlace({ topicId }: Place, call: Call): Refusal | null {
  const name = call.services.topicName(topicId);
  if (name === null) return refuse("unknown_topic_id", `No topic has the id ${topicId}`);
  if (call.may("read", { type: "topic", name })) return null;
  return refuse("topic_authorization_failed", "Not authorized for the topic");
}

/** Each partition that the request names, once, with all that it says of it. */
export async function partitionsOf({ topics }: ShareRequest, { budget }: Call) {
  const named = new Map<string, Place & { readonly batches: Batches[number][] }>();
  for (const { topicId, partitions } of topics) {
    await budget.spend(1);
    for (const { partitionIndex: partition, acknowledgementBatches } of partitions) {
      const name = nameOfPlace({ topicId, partition });
      const own = named.get(name) ?? { topicId, partition, batches: [] };
      named.set(name, own);
      await budget.map(acknowledgementBatches, (batch) => own.batches.push(batch));
    }
  }
  return [...named.values()];
}

/** In the order of the partitions; null: all of it is committed, or there was nothing. */
export async function acknowledge(
  named: Awaited<ReturnType<typeof partitionsOf>>,
  of: { readonly session: ShareSession; readonly isRenewAck: boolean; readonly call: Call },
): Promise<readonly (Refusal | null)[]> {
  const { session, isRenewAck, call } = of;
  const { groupId, holder } = session;
  const shares = await call.services.broker.shares();
  const configs = isRenewAck ? await shares.configs(groupId) : null;
  const mayRenew = configs !== null && ("ok" in configs || configs.mayRenew);
  const read = await call.budget.map(named, ({ batches, ...place }) => {
    if (batches.length === 0) return null;
    const acks = refusePlace(place, call) ?? acksOf(batches, holder);
    if ("ok" in acks) return acks;
    if (mayRenew || acks.every(({ type }) => type !== "renew")) return { ...place, acks };
    return isRenewAck
      ? refuse("invalid_record_state", `Group ${groupId} does not allow renewing`)
      : refuse("invalid_request", "A request that renews says so");
  });
  const partitions = read.filter((one) => one !== null && "acks" in one);
  const outcomes = await shares.acknowledge({ groupId, where: call.services.where, partitions });
  let next = 0;
  return read.map((one) => (one !== null && "acks" in one ? outcomes[next++] : one));
}

/** One type for a whole batch, or one for each offset. */
function acksOf(batches: Batches, holder: string): PartitionAcks["acks"] | Refusal {
  const acks: { holder: string; first: number; last: number; type: (typeof types)[number] }[] = [];
  for (const { firstOffset, lastOffset, acknowledgeTypes: numbers } of batches) {
    const isInOrder = (acks.at(-1)?.last ?? -1) < firstOffset && firstOffset <= lastOffset;
    const fits = numbers.length === 1 || numbers.length === lastOffset - firstOffset + 1;
    if (!isInOrder || !fits || numbers.some((number) => number < 0 || number >= types.length))
      return refuse("invalid_request", "Acknowledgements must be in order, and have known types");
    for (const [at, number] of numbers.entries()) {
      const last = numbers.length === 1 ? lastOffset : firstOffset + at;
      if (at > 0 && number === numbers[at - 1]) acks.at(-1)!.last = last;
      else acks.push({ holder, first: firstOffset + at, last, type: types[number] });
    }
  }
  return acks;
}

/** For how long the request has renewed leases; 0: it renews none. */
export async function leaseMsOf(
  { groupId }: ShareSession,
  { isRenewAck }: ShareRequest,
  { services }: Call,
) {
  const configs = isRenewAck ? await (await services.broker.shares()).configs(groupId) : null;
  return configs === null || "ok" in configs ? 0 : configs.leaseMs;
}

export function leaderOf(refusal: Refusal | null) {
  return currentLeader(refusal ?? {}).currentLeader ?? { leaderId: -1, leaderEpoch: -1 };
}

export function byTopic<T extends Place, R>(all: Iterable<T>, told: (one: T) => R) {
  const topics = Map.groupBy(all, ({ topicId }) => topicId);
  return Array.from(topics, ([topicId, own]) => ({ topicId, partitions: own.map(told) }));
}
