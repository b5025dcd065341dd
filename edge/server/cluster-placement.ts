// Where topics lie unless they say otherwise, and which do not lie as they should.

import { route, type Route } from "./route.ts";
import { configChanges } from "./topics.ts";

const shared = {
  path: "/v1/cluster/placement",
  resource: "cluster",
  answers: {
    200: { description: "As the node that was asked knows it", shape: "ClusterPlacement" },
  },
} as const;

export const placementRoutes: readonly Route[] = [
  route({
    ...shared,
    id: "getPlacement",
    method: "GET",
    summary: "The placement configs' defaults, the machines, and the promises that are not kept",
    action: "describe",
    handle: (call) => call.json(200, call.services.broker.cluster.placement(call.shows)),
  }),
  route({
    ...shared,
    id: "alterPlacement",
    method: "PATCH",
    summary: "Set the placement configs of all topics that do not set them; null resets",
    action: "alter",
    json: "AlterConfigs",
    async handle(call, body) {
      const { cluster } = call.services.broker;
      const outcome = await cluster.alterPlacement(configChanges(body));
      return outcome.ok ? call.json(200, cluster.placement(call.shows)) : call.refuse(outcome);
    },
  }),
];
