// The cluster: its nodes, who leads what and how far the others are, and what an operator may ask of it.
//
// Thin: parse, one call into the broker, encode. What a node needs to join stands in GET /v1/cluster: peer addresses.

import type { HttpAnswer } from "../http/message.ts";
import type { ClusterStatus, LogPlace, PartitionStatus } from "../../src/broker/broker.ts";
import { lostOffsets } from "../../src/cluster/holes.ts";
import type { RecoveryPlan, RecoveryRow } from "../../src/cluster/recovery-plan.ts";
import { refuse, type Refusal } from "../../src/errors.ts";
import { limits } from "../../src/limits.ts";
import type { BodyTypes } from "../contract/schemas.ts";
import { placementRoutes } from "./cluster-placement.ts";
import { maintenanceRoutes } from "./maintenance.ts";
import type { RouteContext } from "./route-context.ts";
import { route, type Fields, type Route } from "./route.ts";
import { listFields } from "./topics.ts";

const partitionFields = {
  ...listFields,
  after: { schema: { type: "string", description: "`next` of the page before: topic/partition" } },
  topic: { schema: { type: "string", description: "Only this topic's" } },
  unhealthy: {
    schema: {
      type: "boolean",
      default: false,
      description:
        "Only those without a leader, or with a replica that is down or out of sync. A page looks at 1,000 partitions, so it may be empty before the last",
    },
  },
} as const satisfies Fields;

const removalFields = {
  force: {
    schema: {
      type: "boolean",
      default: false,
      description: "At once, with whatever this node alone has: those records are lost",
    },
  },
} as const satisfies Fields;

export const clusterRoutes: readonly Route[] = [
  route({
    id: "getCluster",
    method: "GET",
    path: "/v1/cluster",
    summary: "Nodes, where they are reached, what they lead, and the controller",
    action: "describe",
    resource: "cluster",
    answers: { 200: { description: "As the node that was asked sees it", shape: "Cluster" } },
    async handle(call) {
      const of = { ...knowledge(call), limit: 0, countsLeads: true };
      const status = await call.services.broker.cluster.status(of);
      return "ok" in status ? call.refuse(status) : call.json(200, clusterJson(status));
    },
  }),
  route({
    id: "listClusterPartitions",
    method: "GET",
    path: "/v1/cluster/partitions",
    summary: "Each partition's leader, term, members and how far they are behind",
    action: "describe",
    resource: "topic",
    of: "each",
    query: partitionFields,
    answers: {
      200: {
        description: "One page, by topic and partition",
        shape: "ClusterPartitions",
      },
    },
    handle: listPartitions,
  }),
  route({
    id: "removeNode",
    method: "DELETE",
    path: "/v1/cluster/nodes/{node}",
    summary: "Remove a node for good: its replicas are placed elsewhere, its id never comes back",
    action: "alter",
    resource: "cluster",
    query: removalFields,
    answers: {
      200: {
        description:
          "Removed; or it will be, when its replicas have moved and no deletion waits for it",
        shape: "NodeRemoved",
      },
    },
    async handle(call) {
      const { force = false } = call.query;
      const outcome = await call.services.broker.cluster.removeNode(call.node, { force });
      if (!outcome.ok) return call.refuse(outcome);
      return call.json(200, { nodeId: call.node, state: outcome.state });
    },
  }),
  route({
    id: "transferLeadership",
    method: "POST",
    path: "/v1/cluster/transfer",
    summary: "Hand the leadership of a partition, or of the controller, to another of its voters",
    action: "alter",
    resource: "cluster",
    json: "TransferLeadership",
    answers: { 200: { description: "That node leads", shape: "LeadershipTransferred" } },
    handle: transferLeadership,
  }),
  route({
    id: "settleDoubt",
    method: "POST",
    path: "/v1/cluster/settle",
    summary: "Say, for good, how a transaction has ended whose marker was in damaged records",
    action: "alter",
    resource: "cluster",
    json: "SettleDoubt",
    answers: { 200: { description: "It is no longer in doubt", shape: "DoubtSettled" } },
    async handle(call, { topic, partition, producerId, offset, outcome }) {
      const ruling = { type: outcome, producerId, offset };
      const { transactions } = call.services.broker;
      const settled = await transactions.settleDoubt({ topic, partition }, ruling);
      return settled.ok ? call.json(200, { outcome }) : call.refuse(settled);
    },
  }),
  route({
    id: "getRecovery",
    method: "GET",
    path: "/v1/cluster/recovery",
    isServedWhileHeld: true,
    summary:
      "What would be left if the majority that is lost never came back; or that of some partitions",
    action: "describe",
    resource: "cluster",
    answers: { 200: { description: "The best copy left, by partition", shape: "Recovery" } },
    async handle(call) {
      const plan = await call.services.broker.cluster.recoveryPlan();
      return plan.ok ? call.json(200, recoveryJson(plan)) : call.refuse(plan);
    },
  }),
  route({
    id: "recoverCluster",
    method: "POST",
    path: "/v1/cluster/recovery",
    isServedWhileHeld: true,
    summary: "Go on with the best copies left: answered writes that only lost nodes have are lost",
    action: "alter",
    resource: "cluster",
    isProcedure: true,
    json: "RecoverCluster",
    answers: { 200: { description: "The nodes that are left start anew", shape: "Recovery" } },
    async handle(call, { clusterId, nodes }) {
      const plan = await call.services.broker.cluster.recover(clusterId, nodes);
      return plan.ok ? call.json(200, recoveryJson(plan)) : call.refuse(plan);
    },
  }),
  route({
    id: "changeLevel",
    method: "POST",
    path: "/v1/cluster/level",
    summary:
      "Finish an upgrade: from then on no node can go back to the version before; or hold it",
    action: "alter",
    resource: "cluster",
    json: "ChangeLevel",
    answers: { 200: { description: "The level as it is now", shape: "ClusterLevel" } },
    async handle(call, body) {
      const outcome = await call.services.broker.cluster.changeLevel(body);
      return outcome.ok ? call.json(200, levelJson(outcome.level)) : call.refuse(outcome);
    },
  }),
  ...placementRoutes,
  ...maintenanceRoutes,
];

/** Rivulet-Consistency: local: as the node knows it by itself, at once, whoever is down. */
function knowledge({ consistency }: Pick<RouteContext, "consistency">): { readonly local?: true } {
  return consistency === "local" ? { local: true } : {};
}

function clusterJson(status: ClusterStatus) {
  const { clusterId, nodeId, nodes, partitionsTotal } = status;
  const { lastIndex: _ofKafka, ...controller } = status.controller;
  const level = levelJson(status.level);
  return { clusterId, nodeId, nodes, level, controller, partitions: partitionsTotal };
}

function recoveryJson({ clusterId, survivors, controller, partitions }: RecoveryPlan) {
  return {
    clusterId,
    nodes: survivors,
    controller: controller === null ? null : bestCopyJson(controller),
    partitions: partitions.map((row) => {
      const { topic, partition, isIntact: intact } = row;
      const lost = lostOffsets(row.best?.holes ?? []);
      return { topic, partition, intact, ...bestCopyJson(row), lostOffsets: lost };
    }),
  };
}

function bestCopyJson({ best }: Pick<RecoveryRow, "best">) {
  return {
    node: best?.replica.nodeId ?? null,
    nextOffset: best?.nextOffset ?? 0,
    lastTimestamp: best === null || best.lastTime === 0 ? null : best.lastTime,
  };
}

function levelJson({ next, ...level }: ClusterStatus["level"]) {
  return { ...level, next: next?.level ?? null };
}

async function listPartitions(call: RouteContext<typeof partitionFields>): Promise<HttpAnswer> {
  const {
    topic,
    after,
    unhealthy = false,
    limit = partitionFields.limit.schema.default,
  } = call.query;
  const place = after === undefined ? undefined : placeIn(after);
  if (place === null)
    return call.refuse(refuse("invalid_request", "after must be the `next` of the page before"));
  const forbidden = call.forbiddenTopics("describe", topic === undefined ? [] : [topic]);
  if (forbidden !== null) return call.refuse(forbidden);
  const looked = unhealthy ? limits.listPageMax : limit;
  const status = await call.services.broker.cluster.status({
    ...knowledge(call),
    ...(topic === undefined ? { shows: call.shows } : { topic }),
    ...(place === undefined ? {} : { after: place }),
    // One more tells whether there is a next page.
    limit: looked + 1,
  });
  if ("ok" in status) return call.refuse(status);
  const seen = status.partitions.slice(0, looked);
  const items = seen.filter((one) => !unhealthy || !isHealthy(one, status)).slice(0, limit);
  const last = (items.length === limit ? items : seen).at(-1);
  const isWhole = last === undefined || last === status.partitions.at(-1);
  const next = isWhole ? null : `${last.topic}/${last.partition}`;
  return call.json(200, { items, next, total: status.partitionsTotal });
}

function isHealthy(
  { leader, members, assigned }: PartitionStatus,
  { nodes }: ClusterStatus,
): boolean {
  const isDown = nodes.some(({ nodeId, state }) => state === "down" && assigned.includes(nodeId));
  return (
    leader !== null &&
    !isDown &&
    members.every(({ nodeId, voter, inSync }) => inSync || !(voter || assigned.includes(nodeId)))
  );
}

/** "topic/partition"; a topic's name holds no slash. */
function placeIn(text: string): { readonly topic: string; readonly partition: number } | null {
  const [, topic, partition] = /^([^/]+)\/(\d{1,9})$/.exec(text) ?? [];
  return topic === undefined ? null : { topic, partition: Number(partition) };
}

async function transferLeadership(
  call: RouteContext,
  body: BodyTypes["TransferLeadership"],
): Promise<HttpAnswer> {
  const place = placeOf(body);
  if (typeof place === "object" && "ok" in place) return call.refuse(place);
  const outcome = await call.services.broker.cluster.transferLeadership(place, body.to);
  return outcome.ok ? call.json(200, { leader: body.to }) : call.refuse(outcome);
}

function placeOf(body: BodyTypes["TransferLeadership"]): LogPlace | Refusal {
  const { controller, topic, partition } = body;
  const ofController = controller === true && topic === undefined && partition === undefined;
  if (ofController) return "controller";
  if (controller !== true && topic !== undefined && partition !== undefined)
    return { topic, partition };
  return refuse("invalid_request", "Either controller: true, or topic and partition are wanted");
}
