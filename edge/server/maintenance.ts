// Taking a node out of service and back; the moves that even out the nodes.

import type { MaintenanceStatus } from "../../src/cluster/membership.ts";
import type { RebalancePlan } from "../../src/cluster/rebalancer.ts";
import type { Refusal } from "../../src/errors.ts";
import type { RouteContext } from "./route-context.ts";
import { route, type Route } from "./route.ts";

const ofNode = {
  resource: "cluster",
  path: "/v1/cluster/nodes/{node}/maintenance",
  answers: { 200: { description: "How far it is", shape: "Maintenance" } },
} as const;
const ofBalance = {
  resource: "cluster",
  path: "/v1/cluster/rebalance",
  answers: { 200: { description: "By fresh reports of the nodes", shape: "Rebalance" } },
} as const;

export const maintenanceRoutes: readonly Route[] = [
  route({
    ...ofNode,
    id: "getMaintenance",
    method: "GET",
    summary: "What is still to leave a node, and what would stop with it",
    action: "describe",
    handle: async (call) => answer(call, await call.services.broker.cluster.maintenance(call.node)),
  }),
  route({
    ...ofNode,
    id: "setMaintenance",
    method: "PUT",
    summary: "Drain a node of its leaderships or of everything, or put it back into service",
    action: "alter",
    json: "SetMaintenance",
    handle: async (call, body) =>
      answer(call, await call.services.broker.cluster.setMaintenance(call.node, body.mode)),
  }),
  route({
    ...ofBalance,
    id: "getRebalance",
    method: "GET",
    summary: "The nodes' disks and load, and the moves that would even them out",
    action: "describe",
    handle: async (call) => answer(call, await call.services.broker.cluster.rebalancePlan()),
  }),
  route({
    ...ofBalance,
    id: "alterRebalance",
    method: "PATCH",
    summary: "Pause or resume the moves that even out disks and load",
    action: "alter",
    json: "AlterRebalance",
    handle: async (call, body) =>
      answer(call, await call.services.broker.cluster.alterRebalance(body)),
  }),
];

function answer(
  call: Pick<RouteContext, "json" | "refuse" | "shows">,
  told: MaintenanceStatus | RebalancePlan | Refusal,
) {
  if ("ok" in told) return call.refuse(told);
  return call.json(
    200,
    "moves" in told
      ? { ...told, moves: told.moves.filter(({ topic }) => call.shows(topic)) }
      : {
          ...told,
          obstacles: told.obstacles.filter(({ topic }) => topic === null || call.shows(topic)),
        },
  );
}
