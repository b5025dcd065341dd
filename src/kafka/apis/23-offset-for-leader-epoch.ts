// Where an epoch ends: a consumer asks after a change of leaders, to learn whether what it has read was cut off.
//
// Nothing that a consumer has read is ever cut off, for it is committed: so every epoch ends at the high watermark.
// For the leader's own epoch a majority must confirm it: the successor of a deposed leader may have committed more of that
// leader's epoch, and a consumer that hears of an end before its position goes back there. Of an earlier epoch nothing more is
// committed, and nobody is asked: librdkafka sends a request for each partition, and its fetches wait behind all of them.
//
// So one that comes from a former topic of that name would skip all that the new one holds. The request tells neither its position
// nor the topic's id, and an unknown end (-1) would reset the new topic's readers too. Hence an end beyond every position: it moves
// nobody, and the next Fetch tells who is out of range.
//
// Only a restore does cut off. The lost cluster's epochs end where the new records begin, so who had read further skips none.

import { errorCodes, offsetErrorCode } from "../errors.ts";
import { api, type Call } from "../api.ts";
import { array, int16, int32, int64, string } from "../../schema/field.ts";
import { theCluster } from "../../authorize.ts";

export const offsetForLeaderEpoch = api({
  key: 23,
  name: "OffsetForLeaderEpoch",
  versions: [2, 4],
  flexible: 4,
  request: {
    replicaId: int32({ from: 3, default: -2 }),
    topics: array({
      topic: string(),
      partitions: array({
        partition: int32(),
        currentLeaderEpoch: int32({ default: -1 }),
        leaderEpoch: int32(),
      }),
    }),
  },
  response: {
    throttleTimeMs: int32({ default: 0 }),
    topics: array({
      topic: string(),
      partitions: array({
        errorCode: int16(),
        partition: int32(),
        leaderEpoch: int32({ default: -1 }),
        endOffset: int64({ default: -1 }),
      }),
    }),
  },
  handle: async ({ topics }, call) => ({
    topics: await call.budget.each(topics, async ({ topic, partitions }) => {
      const mayRead =
        call.allows("cluster_action", theCluster) ||
        call.may("describe", { type: "topic", name: topic });
      return {
        topic,
        partitions: await call.budget.each(partitions, async ({ partition, leaderEpoch }) => {
          if (!mayRead) return { partition, errorCode: errorCodes.topicAuthorizationFailed };
          const { broker } = call.services;
          const found = await endOf({ topic, partition, leaderEpoch }, call);
          if (!found.ok) return { partition, errorCode: offsetErrorCode(found) };
          const maySkip = found.offset > 0 && broker.topics.isRecentlyMadeAnew(topic);
          const endOffset =
            broker.topics.endOfLostEpoch(topic, { partition, leaderEpoch }) ??
            (maySkip ? Number.MAX_SAFE_INTEGER : found.offset);
          return { partition, errorCode: 0, leaderEpoch, endOffset };
        }),
      };
    }),
  }),
});

/** A high watermark that has all of the epoch below it. */
async function endOf(
  asked: { readonly topic: string; readonly partition: number; readonly leaderEpoch: number },
  { services: { broker, where } }: Call,
) {
  const { topic, partition, leaderEpoch } = asked;
  const wanted = [{ topic, partition, at: "latest" as const }];
  const how = { where, isolation: "uncommitted", skipsOffline: true } as const;
  // Epochs begin at 1: below that the client may know none.
  if (leaderEpoch > 0) {
    const [known] = await broker.records.listOffsets(wanted, how);
    if (!known.ok || known.leaderEpoch > leaderEpoch) return known;
  }
  const [found] = await broker.records.listOffsets(wanted, { ...how, consistency: "linearizable" });
  return found;
}
