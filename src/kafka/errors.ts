// Kafka's error numbers: of our refusals by the table of src/errors.ts, and those that only this door tells.

import { codes, type Code, type Done, type Refusal } from "../errors.ts";

/** Numbers that handlers tell without a refusal of the broker. */
export const errorCodes = {
  corruptMessage: 2,
  unknownTopicOrPartition: 3,
  leaderNotAvailable: 5,
  notLeaderOrFollower: 6,
  coordinatorNotAvailable: 15,
  invalidTopic: 17,
  notEnoughReplicas: 19,
  invalidRequiredAcks: 21,
  topicAuthorizationFailed: 29,
  groupAuthorizationFailed: 30,
  clusterAuthorizationFailed: 31,
  unsupportedVersion: 35,
  invalidReplicationFactor: 38,
  invalidConfig: 40,
  invalidRequest: 42,
  transactionalIdAuthorizationFailed: 53,
  operationNotAttempted: 55,
  logDirNotFound: 57,
  fetchSessionIdNotFound: 70,
  invalidFetchSessionEpoch: 71,
  preferredLeaderNotAvailable: 80,
  eligibleLeadersNotAvailable: 83,
  electionNotNeeded: 84,
  unsupportedCompressionType: 76,
  invalidRecord: 87,
  unstableOffsetCommit: 88,
  unknownTopicId: 100,
  fetchSessionTopicIdError: 106,
  mismatchedEndpointType: 114,
  rebootstrapRequired: 129,
} as const;

/** Where Kafka has no such code, one after which its clients do the right thing: try again, here or elsewhere. */
const translated: Partial<Record<Code, number>> = {
  schema_violation: errorCodes.invalidRecord,
  overloaded: errorCodes.notEnoughReplicas,
  // Of a transaction's coordinator, behind a partition's leader.
  coordinator_not_available: errorCodes.notEnoughReplicas,
  shutting_down: errorCodes.notLeaderOrFollower,
  region_cut_off: errorCodes.notLeaderOrFollower,
  node_unreachable: errorCodes.notLeaderOrFollower,
};

export function errorCode({ code }: Pick<Refusal, "code">): number {
  return translated[code] ?? codes[code].kafka;
}

/** No client may conclude from these that a batch is not in the log, or else the log is gone. franz-go concludes it from
 *  NOT_LEADER_OR_FOLLOWER and KAFKA_STORAGE_ERROR, and gives the sequence to its next batch, which is then taken for a duplicate. */
const indefinite: ReadonlySet<number> = new Set([
  codes.unknown_server_error.kafka,
  errorCodes.unknownTopicOrPartition,
]);

/** Kafka has no sideEffects: a batch that may be written, whatever its last try has heard, is told as a timeout. */
export function withDoubtInCode(refusal: Refusal): Refusal {
  if (refusal.sideEffects === "none" || indefinite.has(errorCode(refusal))) return refusal;
  // It is in no open transaction. After a timeout, librdkafka would take its next batch's success for this one's too.
  if (refusal.members?.["isReused"] === true) return refusal;
  return { ...refusal, code: "request_timed_out" };
}

/** Versions before 4 do not know the error of storage. */
export function produceErrorCode(refusal: Pick<Refusal, "code">, version: number): number {
  return version < 4 ? withoutStorageError(refusal) : errorCode(refusal);
}

/** Nor do versions before 6. Of damage the application has to hear: at the error of storage a consumer retries for ever. */
export function fetchErrorCode(refusal: Pick<Refusal, "code">, version: number): number {
  if (refusal.code === "storage_damaged") return errorCodes.corruptMessage;
  // Java's consumer throws at a code that it does not expect of a fetch.
  if (refusal.code === "overloaded" || refusal.code === "request_timed_out")
    return errorCodes.notLeaderOrFollower;
  // Of a share group's coordinator that is full. Java logs this one and goes on with the other partitions.
  if (refusal.code === "policy_violation") return codes.unknown_server_error.kafka;
  return version < 6 ? withoutStorageError(refusal) : errorCode(refusal);
}

/** Of a question for offsets. Of the codes that librdkafka asks again after, this one is also in the lists of Java and kafkajs. */
export function offsetErrorCode(refusal: Pick<Refusal, "code">): number {
  return refusal.code === "overloaded" ? errorCodes.leaderNotAvailable : errorCode(refusal);
}

function withoutStorageError(refusal: Pick<Refusal, "code">): number {
  const code = errorCode(refusal);
  return code === codes.storage_failed.kafka ? errorCodes.notLeaderOrFollower : code;
}

/** Of a change of the cluster's metadata. A controller that is away or busy is a timeout, as in Kafka: Streams and Connect
 *  create their topics again after that, and give up at the errors of partitions. */
export function controllerErrorCode(refusal: Pick<Refusal, "code">): number {
  const code = errorCode(refusal);
  const { leaderNotAvailable, notLeaderOrFollower, notEnoughReplicas } = errorCodes;
  const isAway = [leaderNotAvailable, notLeaderOrFollower, notEnoughReplicas].some(
    (one) => one === code,
  );
  return isAway ? codes.request_timed_out.kafka : code;
}

/** Of a topic that Metadata could not create or look up. Kafka tells no timeout there, and kcat drops its records at one. */
export function metadataErrorCode(refusal: Pick<Refusal, "code">): number {
  const code = controllerErrorCode(refusal);
  return code === codes.request_timed_out.kafka ? errorCodes.leaderNotAvailable : code;
}

/** Kafka's words. Programs look for them instead of the code, as to pass over a topic that is deleted already. */
const notHosted = "This server does not host this topic-partition.";

/** The two fields by which most answers tell how a change of the cluster's metadata went. */
export function errorFields(outcome: Done) {
  if (outcome.ok) return { errorCode: 0, errorMessage: null };
  const { code, detail } = outcome;
  const errorMessage = code === "unknown_topic_or_partition" ? `${notHosted} ${detail}` : detail;
  return { errorCode: controllerErrorCode(outcome), errorMessage };
}

/** Of a coordinator: clients look for it again at 16, and try again at 15. */
const ofCoordinator: Partial<Record<Code, Code>> = {
  not_leader_or_follower: "not_coordinator",
  shutting_down: "not_coordinator",
  region_cut_off: "not_coordinator",
  node_unreachable: "not_coordinator",
  storage_failed: "not_coordinator",
  storage_damaged: "not_coordinator",
  overloaded: "coordinator_not_available",
  not_enough_replicas: "coordinator_not_available",
  request_timed_out: "coordinator_not_available",
  storage_full: "coordinator_not_available",
  message_too_large: "unknown_server_error",
};

export function groupErrorCode({ code }: Pick<Refusal, "code">): number {
  return codes[ofCoordinator[code] ?? code].kafka;
}

/** Of the requests that may make a share group: Kafka does not find one under the name of another kind. */
export function shareGroupErrorCode({ code }: Pick<Refusal, "code">): number {
  const isForeign = code === "inconsistent_group_protocol";
  return groupErrorCode({ code: isForeign ? "group_id_not_found" : code });
}

/** Of ListGroups and ListTransactions. There is no coordinator to look for again: Java gives up at 16, and repeats both at 14. */
export function listErrorCode({ code }: Pick<Refusal, "code">): number {
  const isElsewhere = (ofCoordinator[code] ?? code) === "not_coordinator";
  return groupErrorCode({ code: isElsewhere ? "coordinator_load_in_progress" : code });
}

/** Of SyncGroup and Heartbeat. Kafka never says there that it is loading, and clients throw at that code. */
export function memberErrorCode(refusal: Pick<Refusal, "code">): number {
  const isLoading = refusal.code === "coordinator_load_in_progress";
  return isLoading ? errorCodes.coordinatorNotAvailable : groupErrorCode(refusal);
}

/** Who leads instead, for answers that have room for it (KIP-951): it saves the client a question. */
export function currentLeader({ members }: Pick<Refusal, "members">) {
  const leaderId = members?.["leader"];
  if (typeof leaderId !== "number" || leaderId === 0) return {};
  return { currentLeader: { leaderId, leaderEpoch: Number(members?.["leaderEpoch"] ?? -1) } };
}
