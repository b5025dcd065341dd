// Who votes on the cluster's metadata, and how far each of them is.

import { parseAddress } from "../../address.ts";
import { theCluster } from "../../authorize.ts";
import type { ClusterStatus } from "../../broker/broker.ts";
import { errorCode, errorCodes } from "../errors.ts";
import { api } from "../api.ts";
import { array, int16, int32, int64, noUuid, string, uint16, uuid } from "../../schema/field.ts";

const replicaState = {
  replicaId: int32(),
  replicaDirectoryId: uuid({ from: 2 }),
  logEndOffset: int64(),
  lastFetchTimestamp: int64({ from: 1, default: -1 }),
  lastCaughtUpTimestamp: int64({ from: 1, default: -1 }),
};

/** Only one partition has a quorum. */
const few = { max: 32 } as const;

export const describeQuorum = api({
  key: 55,
  name: "DescribeQuorum",
  versions: [0, 2],
  flexible: 0,
  request: {
    topics: array(
      { topicName: string(), partitions: array({ partitionIndex: int32() }, few) },
      few,
    ),
  },
  response: {
    errorCode: int16(),
    errorMessage: string({ from: 2, nullable: 0, default: null }),
    topics: array({
      topicName: string(),
      partitions: array({
        partitionIndex: int32(),
        errorCode: int16(),
        errorMessage: string({ from: 2, nullable: 0, default: null }),
        leaderId: int32(),
        leaderEpoch: int32(),
        highWatermark: int64(),
        currentVoters: array(replicaState),
        observers: array(replicaState),
      }),
    }),
    nodes: array(
      {
        nodeId: int32(),
        listeners: array({ name: string(), host: string(), port: uint16() }),
      },
      { from: 2 },
    ),
  },
  handle: async ({ topics }, { services, ...call }) => {
    const none = { topics: [], nodes: [] };
    if (!call.may("describe", theCluster))
      return { ...none, errorCode: errorCodes.clusterAuthorizationFailed };
    const status = await services.broker.cluster.status({ limit: 0 });
    if ("ok" in status) return { ...none, errorCode: errorCode(status) };
    const quorum = quorumOf(status, services.world.now());
    return {
      errorCode: 0,
      topics: topics.map(({ topicName, partitions }) => ({
        topicName,
        partitions: partitions.map(({ partitionIndex }) => {
          const isMetadata = topicName === metadataTopic && partitionIndex === 0;
          return { partitionIndex, ...(isMetadata ? quorum : unknown) };
        }),
      })),
      nodes: topics.some(({ topicName }) => topicName === metadataTopic)
        ? status.nodes.map(({ nodeId, peer }) => {
            // A node that is alone has one port for all of Kafka's protocol.
            const { host, port } = parseAddress(peer ?? "") ?? call.reachedAt;
            return { nodeId, listeners: [{ name: "CONTROLLER", host, port }] };
          })
        : [],
    };
  },
});

const metadataTopic = "__cluster_metadata";

const unknown = {
  errorCode: errorCodes.unknownTopicOrPartition,
  errorMessage: "Only the partition of the metadata has a quorum to tell of",
  leaderId: 0,
  leaderEpoch: 0,
  highWatermark: 0,
  currentVoters: [],
  observers: [],
};

/** Offsets are entries of the controller's log, which clients cannot read. */
function quorumOf({ controller, nodes }: ClusterStatus, now: number) {
  const { leader, term, lastIndex = 0, members } = controller;
  // One that has died lacks nothing while the log rests. Tools go by these times before they restart another voter.
  const heardAt = (id: number, lagMs: number): number =>
    nodes.some(({ nodeId, state }) => nodeId === id && state === "down") ? -1 : now - lagMs;
  const told = members.map(({ nodeId, voter, lagEntries, lagMs }) => ({
    voter,
    state: {
      replicaId: nodeId,
      replicaDirectoryId: noUuid,
      logEndOffset: lastIndex - lagEntries + 1,
      lastFetchTimestamp: heardAt(nodeId, lagMs),
      lastCaughtUpTimestamp: heardAt(nodeId, lagMs),
    },
  }));
  const statesOf = (isVoter: boolean) =>
    told.filter(({ voter }) => voter === isVoter).map(({ state }) => state);
  const currentVoters = statesOf(true);
  const ends = currentVoters.map(({ logEndOffset }) => logEndOffset).sort((a, b) => b - a);
  return {
    errorCode: leader === null ? errorCodes.leaderNotAvailable : 0,
    leaderId: leader ?? -1,
    leaderEpoch: term,
    highWatermark: ends[Math.floor(ends.length / 2)] ?? 0,
    currentVoters,
    observers: statesOf(false),
  };
}
