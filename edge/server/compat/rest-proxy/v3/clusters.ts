// v3: the cluster and its brokers. As with Kafka's metadata, whoever is logged in may see them.

import type { ClusterNode } from "../../../../../src/broker/broker.ts";
import { granted } from "../../../../../src/errors.ts";
import { kafkaAddressOf } from "../../../kafka-address.ts";
import type { RouteContext } from "../../../route-context.ts";
import type { Operation, RestCall } from "../../kafka-rest/operation.ts";
import { clusterPath, found, list, Resources } from "./resources.ts";

type Node = Omit<ClusterNode, "leads">;

export const clusterOperations: readonly Operation[] = [
  ["GET /clusters", "describe", "topics", listClusters],
  [`GET ${clusterPath}`, "describe", "topics", getCluster],
  [`GET ${clusterPath}/brokers`, "describe", "topics", listBrokers],
  [`GET ${clusterPath}/brokers/{broker}`, "describe", "topics", getBroker],
];

async function listClusters({ http }: RestCall) {
  return list(http, "KafkaCluster", { data: [await clusterJson(http)] });
}

async function getCluster({ http }: RestCall) {
  return http.json(200, await clusterJson(http));
}

async function clusterJson(http: RouteContext) {
  const made = new Resources(http);
  const known = { local: true, limit: 1, shows: () => false };
  const { leader } = granted(await http.services.broker.cluster.status(known)).controller;
  return {
    ...made.head("KafkaCluster"),
    ...(leader !== null && { controller: made.related("brokers", leader) }),
    acls: made.related("acls"),
    brokers: made.related("brokers"),
    broker_configs: made.related("broker-configs"),
    consumer_groups: made.related("consumer-groups"),
    topics: made.related("topics"),
    partition_reassignments: made.related("topics", "-", "partitions", "-", "reassignment"),
  };
}

function listBrokers({ http }: RestCall) {
  const up = http.services.broker.cluster.nodes().filter(({ state }) => state === "up");
  const made = new Resources(http);
  return list(http, "KafkaBroker", { data: up.map((node) => brokerJson(http, made, node)) });
}

function getBroker(call: RestCall) {
  return call.http.json(200, brokerJson(call.http, new Resources(call.http), brokerOf(call)));
}

/** That of the path. */
export function brokerOf({ http, params }: RestCall): Node {
  const nodes = http.services.broker.cluster.nodes();
  const node = nodes.find(({ nodeId }) => String(nodeId) === params["broker"]);
  return found(node, `Broker ${params["broker"]}`);
}

function brokerJson(http: RouteContext, made: Resources, node: Node) {
  const { nodeId, region } = node;
  const address = kafkaAddressOf(http, node);
  return {
    ...made.head("KafkaBroker", "brokers", nodeId),
    broker_id: nodeId,
    host: address?.host ?? null,
    port: address?.port ?? null,
    rack: region,
    configs: made.related("brokers", nodeId, "configs"),
    partition_replicas: made.related("brokers", nodeId, "partition-replicas"),
  };
}
