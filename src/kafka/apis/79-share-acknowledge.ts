// A member of a share group says what became of its records, or renews their leases (KIP-932, KIP-1222).

import { codes } from "../../errors.ts";
import { array, bool, int16, int32, string, uuid } from "../../schema/field.ts";
import { api } from "../api.ts";
import { errorCode } from "../errors.ts";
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
  sessionFields,
  sessionOf,
} from "../share-requests.ts";
import { finalEpoch } from "../share-sessions.ts";

export const shareAcknowledge = api({
  key: 79,
  name: "ShareAcknowledge",
  versions: [1, 2],
  flexible: 0,
  since: 3,
  request: {
    ...sessionFields,
    isRenewAck: bool({ from: 2, default: false }),
    topics: array({ topicId: uuid(), partitions: array(partitionFields) }),
  },
  response: {
    throttleTimeMs: int32({ default: 0 }),
    errorCode: int16(),
    errorMessage: string({ nullable: 0, default: null }),
    acquisitionLockTimeoutMs: int32({ from: 2, default: 0 }),
    responses: array({
      topicId: uuid(),
      partitions: array({
        partitionIndex: int32(),
        errorCode: int16(),
        errorMessage: string({ nullable: 0, default: null }),
        currentLeader: leaderField,
      }),
    }),
    nodeEndpoints: endpointsField,
  },
  handle: async (request, call) => {
    const { services } = call;
    const { shareSessionEpoch, isRenewAck } = request;
    if (shareSessionEpoch === 0)
      return { errorCode: codes.invalid_share_session_epoch.kafka, responses: [] };
    const session = sessionOf(request, call);
    if ("ok" in session) return refused(session);
    const named = await partitionsOf(request, call);
    const refusals = await acknowledge(named, { session, isRenewAck, call });
    if (shareSessionEpoch === finalEpoch) await services.shareSessions.end(session);
    const outcomes = named.map((place, at) => ({ ...place, refusal: refusals[at] }));
    return {
      errorCode: 0,
      acquisitionLockTimeoutMs: await leaseMsOf(session, request, call),
      responses: byTopic(outcomes, ({ partition, refusal }) => ({
        partitionIndex: partition,
        errorCode: refusal === null ? 0 : errorCode(refusal),
        errorMessage: refusal?.detail ?? null,
        currentLeader: leaderOf(refusal),
      })),
      nodeEndpoints: services.endpoints(
        refusals.flatMap((one) => one ?? []),
        call.reachedAt,
      ),
    };
  },
});
