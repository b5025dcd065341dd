// v3: partitions, their offsets, their replicas, and replicas on their way to other nodes.

import type { PartitionDescription } from "../../../../../src/broker/broker.ts";
import type { MovingPartition } from "../../../../../src/broker/reassignments.ts";
import { Fault, granted } from "../../../../../src/errors.ts";
import type { RouteContext } from "../../../route-context.ts";
import type { Operation, RestCall } from "../../kafka-rest/operation.ts";
import { shownTopics, topicNamed } from "../../kafka-rest/places.ts";
import { fail } from "../errors.ts";
import { brokerOf } from "./clusters.ts";
import { clusterPath, found, list, Resources } from "./resources.ts";

const all = `${clusterPath}/topics/{topic}/partitions`;
const one = `${all}/{partition}`;

export const partitionOperations: readonly Operation[] = [
  [`GET ${clusterPath}/topics/-/partitions/-/reassignment`, "describe", "cluster", listMoves],
  [`GET ${all}/-/reassignment`, "describe", "cluster", listMoves],
  [`GET ${one}/reassignment`, "describe", "cluster", getMove],
  [`GET ${all}`, "describe", "topic", listPartitions],
  [`GET ${one}`, "describe", "topic", getPartition],
  [`GET ${one}/offset`, "describe", "topic", getOffsets],
  [`GET ${one}/replicas`, "describe", "topic", listReplicas],
  [`GET ${one}/replicas/{broker}`, "describe", "topic", getReplica],
  [`GET ${clusterPath}/brokers/{broker}/partition-replicas`, "describe", "topics", listReplicasAt],
];

interface Partition extends PartitionDescription {
  readonly topic: string;
}

async function partitionsOf(http: RouteContext): Promise<readonly Partition[]> {
  const { name: topic } = await topicNamed(http, http.topic);
  const described = granted(await http.services.broker.topics.describePartitions(topic));
  return described.map((partition) => ({ ...partition, topic }));
}

async function partitionOf({ http, params }: RestCall): Promise<Partition> {
  await topicNamed(http, http.topic, Number(params["partition"]) || 0);
  const partitions = await partitionsOf(http);
  const named = partitions.find(({ partition }) => String(partition) === params["partition"]);
  if (named !== undefined) return named;
  const detail = `Topic ${http.topic} has partitions 0 to ${partitions.length - 1}`;
  throw new Fault("unknown_topic_or_partition", detail);
}

const stepsOf = ({ topic, partition }: Pick<Partition, "topic" | "partition">) =>
  ["topics", topic, "partitions", partition] as const;

function partitionJson(made: Resources, of: Partition) {
  const steps = stepsOf(of);
  return {
    ...made.head("KafkaPartition", ...steps),
    topic_name: of.topic,
    partition_id: of.partition,
    ...(of.leader !== null && { leader: made.related(...steps, "replicas", of.leader) }),
    replicas: made.related(...steps, "replicas"),
    reassignment: made.related(...steps, "reassignment"),
  };
}

async function listPartitions({ http }: RestCall) {
  const made = new Resources(http);
  const data = await partitionsOf(http);
  return list(http, "KafkaPartition", { data, json: (of) => partitionJson(made, of) });
}

async function getPartition(call: RestCall) {
  return call.http.json(200, partitionJson(new Resources(call.http), await partitionOf(call)));
}

async function getOffsets(call: RestCall) {
  const { http, query } = call;
  if ((query.get("offset_type") ?? "earliest_and_latest") !== "earliest_and_latest")
    fail("bad_request", "offset_type must be earliest_and_latest");
  const { topic, partition } = await partitionOf(call);
  const [bounds] = granted(await http.services.broker.records.currentBounds(topic, [partition]));
  const steps = stepsOf({ topic, partition });
  return http.json(200, {
    ...new Resources(http).head("KafkaPartitionWithOffsets", ...steps, "offset"),
    topic_name: topic,
    partition_id: partition,
    earliest_offset: bounds.logStartOffset,
    latest_offset: bounds.highWatermark,
  });
}

function replicasJson(made: Resources, of: Partition) {
  return of.replicas.map((nodeId) => replicaJson(made, of, nodeId));
}

function replicaJson(made: Resources, of: Partition, nodeId: number) {
  return {
    ...made.head("KafkaReplica", ...stepsOf(of), "replicas", nodeId),
    topic_name: of.topic,
    partition_id: of.partition,
    broker_id: nodeId,
    is_leader: nodeId === of.leader,
    is_in_sync: nodeId === of.leader || of.inSyncReplicas.includes(nodeId),
    broker: made.related("brokers", nodeId),
  };
}

async function listReplicas(call: RestCall) {
  const data = replicasJson(new Resources(call.http), await partitionOf(call));
  return list(call.http, "KafkaReplica", { data });
}

async function getReplica(call: RestCall) {
  const { http, params } = call;
  const replicas = replicasJson(new Resources(http), await partitionOf(call));
  const replica = replicas.find(({ broker_id: id }) => String(id) === params["broker"]);
  return http.json(200, found(replica, `A replica on broker ${params["broker"]}`));
}

async function listReplicasAt(call: RestCall) {
  const { http } = call;
  const { nodeId } = brokerOf(call);
  const made = new Resources(http);
  const data = [];
  for (const { name: topic } of shownTopics(http)) {
    await http.step();
    const partitions = await http.services.broker.topics.describePartitions(topic);
    // It was deleted meanwhile.
    if ("ok" in partitions) continue;
    const own = partitions.filter(({ replicas }) => replicas.includes(nodeId));
    data.push(own.map((partition) => ({ ...partition, topic })));
  }
  return list(http, "KafkaReplica", {
    data: data.flat(),
    json: (of) => replicaJson(made, of, nodeId),
  });
}

/** Of the path's topic and partition, where it names them. */
async function movesOf({ http, params }: RestCall) {
  const made = new Resources(http);
  const isWanted = ({ topic, partition }: MovingPartition): boolean =>
    topic === (params["topic"] ?? topic) &&
    String(partition) === (params["partition"] ?? String(partition));
  const moves = await http.services.broker.cluster.reassignments();
  return moves
    .filter((move) => isWanted(move) && http.shows(move.topic))
    .map((move) => ({
      ...made.head("KafkaReassignment", ...stepsOf(move), "reassignment"),
      topic_name: move.topic,
      partition_id: move.partition,
      adding_replicas: move.adding,
      removing_replicas: move.removing,
      replicas: made.related(...stepsOf(move), "replicas"),
    }));
}

async function listMoves(call: RestCall) {
  return list(call.http, "KafkaReassignment", { data: await movesOf(call) });
}

async function getMove(call: RestCall) {
  return call.http.json(200, found((await movesOf(call)).at(0), "A reassignment of the partition"));
}
