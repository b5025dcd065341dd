// v2's view of the cluster: brokers, topics, partitions and their offsets.

import type { PartitionDescription, TopicView } from "../../../../../src/broker/broker.ts";
import { granted } from "../../../../../src/errors.ts";
import type { RouteContext } from "../../../route-context.ts";
import type { Operation, RestCall } from "../../kafka-rest/operation.ts";
import { shownTopics, topicNamed } from "../../kafka-rest/places.ts";
import { fail } from "../errors.ts";
import { reply } from "./media-types.ts";

export const metadataOperations: readonly Operation[] = [
  ["GET /", "describe", "topics", ({ http }) => reply(http, {})],
  ["GET /brokers", "describe", "topics", listBrokers],
  ["GET /topics", "describe", "topics", listTopics],
  ["GET /topics/{topic}", "describe", "topic", getTopic],
  ["GET /topics/{topic}/partitions", "describe", "topic", listPartitions],
  ["GET /topics/{topic}/partitions/{partition}", "describe", "topic", getPartition],
  ["GET /topics/{topic}/partitions/{partition}/offsets", "describe", "topic", getOffsets],
];

function listBrokers({ http }: RestCall) {
  const up = http.services.broker.cluster.nodes().filter(({ state }) => state === "up");
  return reply(http, { brokers: up.map(({ nodeId }) => nodeId) });
}

function listTopics({ http }: RestCall) {
  return reply(
    http,
    shownTopics(http).map(({ name }) => name),
  );
}

async function getTopic({ http }: RestCall) {
  const partitions = await partitionsOf(http);
  const { name, configs } = granted(http.services.broker.topics.describe(http.topic));
  const shown = http.may("describe_configs", { type: "topic", name }) ? configs : [];
  const values = Object.fromEntries(shown.map((config) => [config.name, config.value]));
  return reply(http, { name, configs: values, partitions: partitions.map(partitionJson) });
}

async function listPartitions({ http }: RestCall) {
  return reply(http, (await partitionsOf(http)).map(partitionJson));
}

async function getPartition({ http, params }: RestCall) {
  const partition = await partitionNamed(http, params["partition"]);
  return reply(http, partitionJson((await partitionsOf(http))[partition]));
}

async function getOffsets({ http, params }: RestCall) {
  const partition = await partitionNamed(http, params["partition"]);
  const { records } = http.services.broker;
  const [bounds] = granted(await records.currentBounds(http.topic, [partition]));
  return reply(http, { beginning_offset: bounds.logStartOffset, end_offset: bounds.highWatermark });
}

async function partitionNamed(http: RouteContext, given: string): Promise<number> {
  return partitionIn(await topicNamed(http, http.topic, Number(given) || 0), given);
}

async function partitionsOf(http: RouteContext): Promise<readonly PartitionDescription[]> {
  const { name } = await topicNamed(http, http.topic);
  return granted(await http.services.broker.topics.describePartitions(name));
}

/** The number, if the topic has such a partition. */
export function partitionIn({ name, partitions }: TopicView, given: string | number): number {
  if (!/^-?\d{1,9}$/.test(String(given))) fail("not_found", "A partition is a number");
  const partition = Number(given);
  if (partition >= 0 && partition < partitions) return partition;
  return fail("partition_not_found", `Topic ${name} has partitions 0 to ${partitions - 1}`);
}

function partitionJson({ partition, leader, replicas, inSyncReplicas }: PartitionDescription) {
  return {
    partition,
    leader: leader ?? -1,
    replicas: replicas.map((broker) => {
      // The leader of a partition that was never used tells of nobody, not even of itself.
      const inSync = broker === leader || inSyncReplicas.includes(broker);
      return { broker, leader: broker === leader, in_sync: inSync };
    }),
  };
}
