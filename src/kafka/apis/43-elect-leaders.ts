// Gives partitions back to their preferred leaders.

import { theCluster } from "../../authorize.ts";
import type { Refusal } from "../../errors.ts";
import { errorCode, errorCodes } from "../errors.ts";
import type { Services, ShownLeadership } from "../services.ts";
import { api } from "../api.ts";
import { distinctPartitions } from "../request-lists.ts";
import { array, int16, int32, int8, list, string } from "../../schema/field.ts";

export const electLeaders = api({
  key: 43,
  name: "ElectLeaders",
  versions: [0, 2],
  flexible: 2,
  mayUndo: "change",
  isSurvey: true,
  request: {
    electionType: int8({ from: 1 }),
    topicPartitions: array({ topic: string(), partitions: list(int32()) }, { nullable: 0 }),
    timeoutMs: int32({ default: 60000 }),
  },
  response: {
    throttleTimeMs: int32({ default: 0 }),
    errorCode: int16({ from: 1 }),
    replicaElectionResults: array({
      topic: string(),
      partitionResult: array({
        partitionId: int32(),
        errorCode: int16(),
        errorMessage: string({ nullable: 0, default: null }),
      }),
    }),
  },
  handle: async ({ electionType, topicPartitions }, { services, ...call }) => {
    if (!call.may("alter", theCluster))
      return { errorCode: errorCodes.clusterAuthorizationFailed, replicaElectionResults: [] };
    // The order of replicas may just have been changed through another node.
    const caughtUp = await services.broker.cluster.catchUp();
    const topics: readonly {
      readonly topic: string;
      readonly partitions: readonly number[] | null;
    }[] =
      topicPartitions === null
        ? services.broker.topics.names().map((topic) => ({ topic, partitions: null }))
        : await distinctPartitions(topicPartitions, "partitions", call.budget);
    const replicaElectionResults = await call.budget.each(topics, async ({ topic, partitions }) => {
      if (caughtUp.ok) await services.broker.topics.learnLeaders(topic);
      const known = services.realLeaders(topic);
      const wanted = partitions ?? known.map(({ partition }) => partition);
      const results = await call.budget.each(wanted, async (partitionId) => ({
        partitionId,
        ...(caughtUp.ok
          ? await elect({ topic, known: known[partitionId] }, electionType, services)
          : failure(caughtUp)),
      }));
      // As in Kafka: Java's all() fails at any error, also at this one.
      const partitionResult = results.filter(
        (one) => partitions !== null || one.errorCode !== errorCodes.electionNotNeeded,
      );
      return { topic, partitionResult };
    });
    return { errorCode: 0, replicaElectionResults };
  },
});

const preferred = 0;

async function elect(
  { topic, known }: { readonly topic: string; readonly known: ShownLeadership | undefined },
  electionType: number,
  services: Services,
) {
  if (known === undefined) return { errorCode: errorCodes.unknownTopicOrPartition };
  if (electionType !== preferred) {
    const errorMessage = "A majority elects; a replica that lacks records never leads";
    if (known.leader === null)
      return { errorCode: errorCodes.eligibleLeadersNotAvailable, errorMessage };
    return { errorCode: errorCodes.electionNotNeeded, errorMessage };
  }
  const [first] = known.replicas;
  if (known.leader === first)
    return { errorCode: errorCodes.electionNotNeeded, errorMessage: "The preferred replica leads" };
  // A transfer would try for seconds.
  if (!services.broker.cluster.reaches(first)) {
    const errorMessage = `Node ${first} does not answer`;
    return { errorCode: errorCodes.preferredLeaderNotAvailable, errorMessage };
  }
  const moved = await services.broker.cluster.transferLeadership(
    { topic, partition: known.partition },
    first,
    "kept",
  );
  return moved.ok ? { errorCode: 0 } : failure(moved);
}

const failure = (refusal: Refusal) => ({
  errorCode:
    refusal.code === "not_enough_replicas"
      ? errorCodes.preferredLeaderNotAvailable
      : errorCode(refusal),
  errorMessage: refusal.detail,
});
