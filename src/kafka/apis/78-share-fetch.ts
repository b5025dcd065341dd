// Leases records to a member of a share group, and takes its acknowledgements of earlier ones (KIP-932).
//
// It is answered at the first record: minBytes is not waited for.

import type { Acquired, Place } from "../../broker/shares.ts";
import { codes, refuse, type Refusal } from "../../errors.ts";
import { limits } from "../../limits.ts";
import {
  array,
  bool,
  int16,
  int32,
  int64,
  int8,
  list,
  records,
  string,
  uuid,
  type Read,
} from "../../schema/field.ts";
import { sleep } from "../../world.ts";
import { api, ConnectionEnd, type Call } from "../api.ts";
import { errorCode, fetchErrorCode } from "../errors.ts";
import { handBack, handBackIfCutOff, leasedBytesOf, leaseInTurn, nothing } from "../leasing.ts";
import {
  acknowledge,
  byTopic,
  endpointsField,
  leaderField,
  leaderOf,
  leaseMsOf,
  partitionFields,
  partitionsOf,
  refused,
  refusePlace,
  sessionFields,
  sessionOf,
} from "../share-requests.ts";
import { finalEpoch, nameOfPlace, type ShareSession } from "../share-sessions.ts";
import { chargeFetch, fetchBytesMax } from "../throttling.ts";
import { entriesOf } from "../waiting-fetches.ts";

const requestFields = {
  ...sessionFields,
  maxWaitMs: int32(),
  minBytes: int32(),
  maxBytes: int32({ default: 2147483647 }),
  maxRecords: int32(),
  batchSize: int32(),
  shareAcquireMode: int8({ from: 2, default: 0 }),
  isRenewAck: bool({ from: 2, default: false }),
  topics: array({ topicId: uuid(), partitions: array(partitionFields) }),
  forgottenTopicsData: array({ topicId: uuid(), partitions: list(int32()) }),
};

type Request = Read<typeof requestFields>;
type Outcome = Acquired["partitions"][number]["outcome"];

const recordLimitMode = 1;
/** How long a client that cannot be served now is kept from asking again, ms. */
const troubleMs = 500;

export const shareFetch = api({
  key: 78,
  name: "ShareFetch",
  versions: [1, 2],
  flexible: 0,
  since: 3,
  request: requestFields,
  response: {
    throttleTimeMs: int32({ default: 0 }),
    errorCode: int16(),
    errorMessage: string({ nullable: 0, default: null }),
    acquisitionLockTimeoutMs: int32({ default: 0 }),
    responses: array({
      topicId: uuid(),
      partitions: array({
        partitionIndex: int32(),
        errorCode: int16(),
        errorMessage: string({ nullable: 0, default: null }),
        acknowledgeErrorCode: int16(),
        acknowledgeErrorMessage: string({ nullable: 0, default: null }),
        currentLeader: leaderField,
        records: records(),
        acquiredRecords: array({
          firstOffset: int64(),
          lastOffset: int64(),
          deliveryCount: int16(),
        }),
      }),
    }),
    nodeEndpoints: endpointsField,
  },
  handle: async (request, call) => {
    const { services } = call;
    const named = await partitionsOf(request, call);
    if (request.shareSessionEpoch === 0 && named.some(({ batches }) => batches.length > 0))
      return refused(refuse("invalid_request", "A share session begins without acknowledgements"));
    const session = sessionOf(request, call);
    if ("ok" in session) return refused(session);
    const added = named.map(({ topicId, partition }) => ({ topicId, partition }));
    const forgotten = request.forgottenTopicsData.flatMap(({ topicId, partitions }) =>
      partitions.map((partition) => ({ topicId, partition })),
    );
    const tooMany = services.shareSessions.change(session, { added, forgotten });
    if (tooMany !== null) return refused(tooMany);
    const { isRenewAck, shareSessionEpoch } = request;
    const fetches = shareSessionEpoch !== finalEpoch && !isRenewAck && request.maxRecords > 0;
    const [acknowledged, fetched] = await Promise.all([
      acknowledge(named, { session, isRenewAck, call }),
      fetches ? fetch(session, request, call) : nothing,
    ]);
    if (shareSessionEpoch === finalEpoch || session.ending.signal.aborted)
      await services.shareSessions.end(session);
    if (!fetched.ok) return refused(fetched);
    const all = new Map<string, Place & { ack?: Refusal | null; outcome?: Outcome }>();
    for (const [at, place] of added.entries())
      all.set(nameOfPlace(place), { ...place, ack: acknowledged[at] });
    for (const one of fetched.partitions)
      all.set(nameOfPlace(one), { ...all.get(nameOfPlace(one)), ...one });
    const refusals = [...all.values()].flatMap(({ ack, outcome }) => [ack ?? {}, outcome ?? {}]);
    return {
      errorCode: 0,
      acquisitionLockTimeoutMs: fetched.leaseMs || (await leaseMsOf(session, request, call)),
      responses: byTopic(all.values(), told),
      nodeEndpoints: services.endpoints(refusals, call.reachedAt),
    };
  },
});

/** Trouble that passes is an empty answer: at most errors Java's client ends its application. */
async function fetch(session: ShareSession, request: Request, call: Call) {
  const { services } = call;
  const { epoch } = services.security;
  const { signal } = session.ending;
  const listed = entriesOf(request);
  await call.widen(Math.max(0, session.places.size - listed));
  const all = [...session.places.values()];
  const refusals = await call.budget.map(all, (place) => refusePlace(place, call));
  const forbidden = all.flatMap((place, at) =>
    refusals[at] ? { ...place, outcome: refusals[at] } : [],
  );
  const waitMs = Math.max(0, Math.min(request.maxWaitMs, limits.waitMsMax, call.session.leftMs));
  using wait = call.waitingFetches.enter(
    { address: call.address, signal },
    { partitions: Math.max(all.length, listed), recordBytes: acknowledgedBytesOf(request) },
  );
  const isAllForbidden = forbidden.length > 0 && forbidden.length === all.length;
  const asked = {
    groupId: session.groupId,
    where: services.where,
    holder: session.holder,
    places: all.filter((_, at) => refusals[at] === null),
    maxRecords: request.maxRecords,
    maxBytes: Math.max(1, Math.min(request.maxBytes, fetchBytesMax(call))),
    waitMs: isAllForbidden || wait === null ? 0 : waitMs,
    isRecordLimit: request.shareAcquireMode === recordLimitMode,
    signal: wait?.signal ?? signal,
  };
  const fetched = await leaseInTurn(asked, wait, call);
  if (!fetched.ok && !codes[fetched.code].retryable) return fetched;
  if (!fetched.ok) await sleep(services.world, Math.min(waitMs, troubleMs));
  const { partitions, leaseMs } = fetched.ok ? fetched : nothing;
  if (signal.aborted) {
    await handBack(fetched, asked, call);
    return nothing;
  }
  // The consumer would ask again at once, where there was no room to wait or none at the coordinator.
  const hadNoRoom =
    partitions.length === 0
      ? wait?.signal.aborted !== false
      : partitions.every(({ outcome }) => !outcome.ok && outcome.code === "policy_violation");
  if (hadNoRoom) call.delayAnswer(Math.min(waitMs, troubleMs));
  for (const { outcome, ...place } of partitions)
    if (outcome.ok) session.leased.set(nameOfPlace(place), place);
  handBackIfCutOff(fetched, session, call);
  chargeFetch(leasedBytesOf(fetched), call);
  // A right may have ended while the request waited. With the connection end its leases.
  if (services.security.epoch !== epoch && !stillMay(session, partitions, call))
    throw new ConnectionEnd("A right to lease has ended");
  return { ok: true, leaseMs, partitions: [...forbidden, ...partitions] } as const;
}

/** As objects. */
function acknowledgedBytesOf({ topics }: Request): number {
  let bytes = 0;
  for (const { partitions } of topics)
    for (const { acknowledgementBatches } of partitions)
      for (const one of acknowledgementBatches) bytes += 128 + 8 * one.acknowledgeTypes.length;
  return bytes;
}

function stillMay({ groupId: name }: ShareSession, places: readonly Place[], call: Call): boolean {
  if (call.caller.isRevoked() || !call.may("read", { type: "group", name })) return false;
  return places.every((place) => refusePlace(place, call)?.code !== "topic_authorization_failed");
}

function told(one: Place & { readonly ack?: Refusal | null; readonly outcome?: Outcome }) {
  const { partition, ack = null, outcome } = one;
  const refusal = outcome?.ok === false ? outcome : null;
  return {
    partitionIndex: partition,
    errorCode: refusal === null ? 0 : fetchErrorCode(refusal, Infinity),
    errorMessage: refusal?.detail ?? null,
    acknowledgeErrorCode: ack === null ? 0 : errorCode(ack),
    acknowledgeErrorMessage: ack?.detail ?? null,
    currentLeader: leaderOf(refusal ?? ack),
    records: outcome?.ok === true ? outcome.batches : [],
    acquiredRecords: outcome?.ok === true ? outcome.acquired : [],
  };
}
