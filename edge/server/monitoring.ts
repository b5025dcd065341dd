// For those who watch a cluster: Kafka's metric names, alerts and their runbook, what goes into a bug report.
//
// Left to others: all of the content (src/monitoring), /metrics itself (metrics.ts).

import { loadOnRequest } from "../../src/late-load.ts";
import { limits } from "../../src/limits.ts";
import { mediaTypes } from "../contract/names.ts";
import { takeHeavyTurn } from "./heavy-requests.ts";
import { answerListing } from "./listing.ts";
import { reachedAt } from "./request-context.ts";
import { respond } from "./response-headers.ts";
import type { RouteContext } from "./route-context.ts";
import { route, type Route } from "./route.ts";
import { nodePart } from "./services.ts";

const loadRunbook = loadOnRequest(() => import("./runbook-page.ts"));

/** Of /metrics/kafka, so that the partitions are surveyed for one caller at a time. */
const pageBytes = limits.workedBytesMax / 4;

const shared = {
  method: "GET",
  action: "describe",
  resource: "cluster",
} as const;

export const monitoringRoutes: readonly Route[] = [
  route({
    ...shared,
    id: "getKafkaMetrics",
    path: "/metrics/kafka",
    summary: "This node's share of the cluster, under the names that Kafka's boards read",
    answers: { 200: { description: "The metrics", shape: null, mediaType: mediaTypes.metrics } },
    async handle(call) {
      const refused = await takeHeavyTurn(call, { bytes: pageBytes });
      if (refused !== null) return call.refuse(refused);
      const page = await (await monitorOf(call)).kafkaPage();
      return answerListing(call, mediaTypes.metrics, page);
    },
  }),
  route({
    ...shared,
    id: "listAlerts",
    path: "/v1/alerts",
    summary: "What is wrong in the cluster now, and what to do",
    answers: { 200: { description: "As of the last five seconds", shape: "Alerts" } },
    handle: async (call) =>
      call.json(200, await (await monitorOf(call)).alerts(reachedAt(call.context))),
  }),
  route({
    ...shared,
    id: "getRunbook",
    path: "/docs/alerts",
    summary: "What each alert means, and what to do",
    resource: "public",
    answers: { 200: { description: "HTML", shape: null, mediaType: mediaTypes.html } },
    async handle(call) {
      const { runbookPage, runbookPolicy } = await loadRunbook();
      call.setHeader("content-security-policy", runbookPolicy);
      return respond(call.context, { status: 200, type: mediaTypes.html }, runbookPage);
    },
  }),
  route({
    ...shared,
    id: "getDiagnostics",
    path: "/v1/diagnostics",
    summary: "This node's options and the end of its log, without secrets",
    action: "describe_configs",
    answers: { 200: { description: "For a bug report", shape: "Diagnostics" } },
    handle: async (call) =>
      call.json(200, (await call.services.options.diagnostics?.()) ?? { options: {}, log: [] }),
  }),
];

const monitorOf = ({ services }: RouteContext) => nodePart(services, "monitor")();
