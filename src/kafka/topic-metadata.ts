// One topic with its partitions and leaders, as Metadata and DescribeTopicPartitions tell it.

import { isInternalTopic } from "../cluster/topic-names.ts";
import { topicNameFault } from "../legal-topic-name.ts";
import { noUuid } from "../schema/field.ts";
import type { Call } from "./api.ts";
import { authorizedOperations } from "./authorized-operations.ts";
import { errorCodes, metadataErrorCode } from "./errors.ts";
import { refuseMutation } from "./throttling.ts";

/** The names of all topics that the caller may describe. */
export async function visibleTopics(call: Call): Promise<readonly string[]> {
  const names = call.services.broker.topics.names();
  await call.widen(names.length);
  const isVisible = await call.budget.map(names, (name) =>
    call.allows("describe", { type: "topic", name }),
  );
  return names.filter((_, at) => isVisible[at]);
}

/** By id where one is given. */
export async function describeTopic(
  asked: { readonly name: string | null; readonly topicId: string },
  how: {
    readonly mayCreate: () => boolean;
    readonly tellsRights: boolean;
    /** The client may be waiting for a leader's epoch. */
    readonly wakes?: boolean;
    readonly call: Call;
  },
) {
  const { mayCreate, tellsRights, call } = how;
  const { services } = call;
  const isById = asked.name === null || (call.version >= 10 && asked.topicId !== noUuid);
  const name = isById ? services.topicName(asked.topicId) : asked.name;
  // Before version 12 an answer has no null for a name.
  const noName = call.version < 12 ? "" : null;
  const none = { name: name ?? noName, topicId: asked.topicId, partitions: [] };
  if (name === null) return { ...none, errorCode: errorCodes.unknownTopicId };
  if (!call.may("describe", { type: "topic", name }))
    return { ...none, name: asked.name ?? noName, errorCode: errorCodes.topicAuthorizationFailed };
  let topic = services.broker.topics.named(name);
  if (topic === null) {
    if (topicNameFault(name) !== null) return { ...none, errorCode: errorCodes.invalidTopic };
    if (!mayCreate()) return { ...none, errorCode: errorCodes.unknownTopicOrPartition };
    // Where nothing is created, forWrite() still finds a topic that another node has just made.
    const creates = services.config.autoCreateTopics && !isInternalTopic(name);
    if (creates && !call.may("create", { type: "topic", name }))
      return { ...none, errorCode: errorCodes.topicAuthorizationFailed };
    // Clients ask again.
    if (creates && refuseMutation(services.config.numPartitions, call) !== null)
      return { ...none, errorCode: errorCodes.unknownTopicOrPartition };
    const made = await services.broker.topics.forWrite(name);
    if ("ok" in made) return { ...none, errorCode: metadataErrorCode(made) };
    topic = made;
  }
  await call.widen(topic.partitions);
  await call.budget.spend(topic.partitions);
  // Deleted meanwhile, it would be shown without an error and without partitions.
  if (services.broker.topics.withId(topic.topicId) === null)
    return { ...none, errorCode: errorCodes.unknownTopicOrPartition };
  if (how.wakes === true) services.broker.topics.wake(name);
  const partitions = services.leaders(name, call.connection);
  return {
    errorCode: 0,
    name,
    topicId: topic.topicId,
    isInternal: isInternalTopic(name),
    ...(tellsRights
      ? { topicAuthorizedOperations: authorizedOperations({ type: "topic", name }, call) }
      : {}),
    partitions: partitions.map(
      ({ partition, leader, leaderEpoch, replicas, leaving, readers, inSyncReplicas }) => ({
        errorCode: leader === null ? errorCodes.leaderNotAvailable : 0,
        partitionIndex: partition,
        leaderId: leader ?? -1,
        leaderEpoch,
        // Java's consumer ignores a preferred replica that is not listed.
        replicaNodes: [...replicas, ...leaving, ...readers],
        isrNodes: [...inSyncReplicas, ...readers],
        offlineReplicas: [],
      }),
    ),
  };
}
