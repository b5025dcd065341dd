// v3: topics are listed, made, described, given more partitions and deleted.

import type { ReplicaPlaces, TopicDescription } from "../../../../../src/broker/broker.ts";
import { granted } from "../../../../../src/errors.ts";
import {
  flag,
  int32,
  listOf,
  mapOf,
  text,
  type Reader,
} from "../../../../../src/registry/json-fields.ts";
import type { RouteContext } from "../../../route-context.ts";
import { throttle } from "../../../throttling.ts";
import { listUpTo, placesMax, smallBody } from "../../kafka-rest/json-body.ts";
import { about, type Operation, type RestCall } from "../../kafka-rest/operation.ts";
import { shownTopics, topicNamed } from "../../kafka-rest/places.ts";
import { fail } from "../errors.ts";
import { exactObjectOf } from "../record-fields.ts";
import { clusterPath, empty, list, required, Resources } from "./resources.ts";

export const topicOperations: readonly Operation[] = [
  [`GET ${clusterPath}/topics`, "describe", "topics", listTopics],
  [`POST ${clusterPath}/topics`, "create", "topics", createTopic],
  [`GET ${clusterPath}/topics/{topic}`, "describe", "topic", getTopic],
  [`PATCH ${clusterPath}/topics/{topic}`, "alter", "topic", addPartitions],
  [`DELETE ${clusterPath}/topics/{topic}`, "delete", "topic", deleteTopic],
];

const topicActions = [
  "read",
  "write",
  "create",
  "delete",
  "alter",
  "describe",
  "describe_configs",
  "alter_configs",
] as const;

function topicJson({ http, query }: RestCall, made: Resources, topic: TopicDescription) {
  const { name } = topic;
  const asked = query.get("include_authorized_operations") === "true" ? topicActions : [];
  const allowed = asked.filter((action) => http.may(action, { type: "topic", name }));
  return {
    ...made.head("KafkaTopic", "topics", name),
    topic_name: name,
    is_internal: topic.internal,
    replication_factor: topic.replicationFactor,
    partitions_count: topic.partitions,
    partitions: made.related("topics", name, "partitions"),
    configs: made.related("topics", name, "configs"),
    partition_reassignments: made.related("topics", name, "partitions", "-", "reassignment"),
    authorized_operations: allowed.map((action) => action.toUpperCase()),
  };
}

function listTopics(call: RestCall) {
  const made = new Resources(call.http);
  const data = shownTopics(call.http);
  return list(call.http, "KafkaTopic", { data, json: (topic) => topicJson(call, made, topic) });
}

async function getTopic(call: RestCall) {
  const { http } = call;
  const { name } = await topicNamed(http, http.topic);
  const topic = granted(http.services.broker.topics.describe(name));
  return http.json(200, topicJson(call, new Resources(http), topic));
}

/** {"0": [1, 2], "1": [2, 3]} */
const replicaPlaces: Reader<ReplicaPlaces> = (value, at) => {
  const byPartition = mapOf(listOf(int32))(value, at);
  return Object.keys(byPartition).map(
    (_, partition) =>
      byPartition[partition] ?? fail("bad_request", `${at} lacks partition ${partition}`),
  );
};

const readTopic = exactObjectOf({
  topic_name: text,
  partitions_count: int32,
  replication_factor: int32,
  replicas_assignments: replicaPlaces,
  configs: listUpTo(placesMax, exactObjectOf({ name: text, value: text })),
  validate_only: flag,
});

async function createTopic(call: RestCall) {
  const body = readTopic(await smallBody(call.http), "The body");
  const http = about(call.http, "topic", required(body.topic_name, "topic_name"));
  const { partitions_count: partitions = -1, replication_factor: factor = -1 } = body;
  const {
    replicas_assignments: replicas,
    configs = [],
    validate_only: validateOnly = false,
  } = body;
  if (replicas !== undefined && (partitions !== -1 || factor !== -1))
    fail("bad_request", "replicas_assignments stands in place of both counts");
  const values = configs.flatMap(({ name, value }) =>
    value === undefined ? [] : [[required(name, "name"), value] as const],
  );
  const wanted = {
    name: http.topic,
    configs: Object.fromEntries(values),
    ...(partitions !== -1 && { partitions }),
    ...(factor !== -1 && { replicationFactor: factor }),
    ...(replicas !== undefined && { replicas }),
  };
  await mayMutate(http);
  const topic = granted(await http.services.broker.topics.create(wanted, { validateOnly }));
  const json = topicJson(call, new Resources(http), topic);
  if (validateOnly) return http.json(200, json);
  http.charge("controller_mutation_rate", topic.partitions);
  http.setHeader("location", json.metadata.self);
  return http.json(201, json);
}

const readGrowth = exactObjectOf({ partitions_count: int32, validate_only: flag });

async function addPartitions(call: RestCall) {
  const { http } = call;
  const body = readGrowth(await smallBody(http), "The body");
  const total = required(body.partitions_count, "partitions_count");
  const how = { validateOnly: body.validate_only ?? false };
  const { name, partitions } = await topicNamed(http, http.topic);
  await mayMutate(http);
  const topic = granted(await http.services.broker.topics.addPartitions(name, total, how));
  if (!how.validateOnly) http.charge("controller_mutation_rate", total - partitions);
  return http.json(200, topicJson(call, new Resources(http), topic));
}

async function deleteTopic({ http }: RestCall) {
  const { name, partitions } = await topicNamed(http, http.topic);
  await mayMutate(http);
  granted(await http.services.broker.topics.delete(name));
  http.charge("controller_mutation_rate", partitions);
  return empty(http);
}

async function mayMutate(http: RouteContext): Promise<void> {
  granted(await throttle(http, "controller_mutation_rate"));
}
