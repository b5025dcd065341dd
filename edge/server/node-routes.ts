// What the node says of itself: live, ready, metrics, limits, and the description of this door.

import { anonymous, theCluster } from "../../src/authorize.ts";
import { loadOnRequest } from "../../src/late-load.ts";
import type { HttpAnswer } from "../http/message.ts";
import { limits } from "../../src/limits.ts";
import { mediaTypes } from "../contract/names.ts";
import { respond } from "./response-headers.ts";
import type { RouteContext } from "./route-context.ts";
import { redirectToConsole } from "./console.ts";
import type { ShownDocument } from "./docs-page.ts";
import { metricsPage } from "./metrics.ts";
import { openApiDocument } from "./openapi.ts";
import { route, type Route } from "./route.ts";
import { prefixOf, reachedAt } from "./request-context.ts";

const loadDocs = loadOnRequest(() => import("./docs-page.ts"));

export const nodeRoutes: readonly Route[] = [
  route({
    id: "getRoot",
    method: "GET",
    path: "/",
    summary: "Where to go on; a browser is sent to the console",
    action: "describe",
    resource: "public",
    answers: {
      200: { description: "Where to go on", shape: "Root" },
      302: { description: "To Accept: text/html: the console is at /console/", shape: null },
    },
    handle(call) {
      if (call.context.headers["accept"]?.includes("text/html"))
        return redirectToConsole(call.context);
      const prefix = prefixOf(call.context);
      return call.json(200, {
        rivulet: call.services.broker.status().version,
        console: `${prefix}/console/`,
        docs: `${prefix}/docs`,
        openapi: `${prefix}/v1/openapi.json`,
      });
    },
  }),
  route({
    id: "isLive",
    method: "GET",
    path: "/livez",
    summary: "The process answers",
    action: "describe",
    resource: "public",
    answers: { 200: { description: "It does", shape: "Live" } },
    handle: (call) => call.json(200, { live: true }),
  }),
  route({
    id: "isReady",
    method: "GET",
    path: "/readyz",
    query: {
      for: {
        schema: {
          type: "string",
          enum: ["writes", "reads"],
          default: "writes",
          description: "reads: local ones, which go on in a region that is cut off",
        },
      },
    },
    summary: "The node takes requests, or why not",
    action: "describe",
    resource: "public",
    answers: {
      200: { description: "Ready", shape: "Ready" },
      503: { description: "Not ready, and why", shape: "Ready" },
    },
    handle: (call) => isReady(call, call.query.for),
  }),
  route({
    id: "getMetrics",
    method: "GET",
    path: "/metrics",
    summary: "Metrics in Prometheus text format",
    action: "describe",
    resource: "cluster",
    answers: { 200: { description: "All metrics", shape: null, mediaType: mediaTypes.metrics } },
    async handle(call) {
      const head = { status: 200, type: mediaTypes.metrics };
      return respond(call.context, head, await metricsPage(call.services));
    },
  }),
  route({
    id: "getLimits",
    method: "GET",
    path: "/v1/limits",
    summary: "Every size, count and wait that a caller may reach",
    action: "describe",
    resource: "public",
    answers: { 200: { description: "Bytes, ms and counts, by name", shape: "Limits" } },
    handle: (call) => call.json(200, limits),
  }),
  route({
    id: "getOpenApi",
    method: "GET",
    path: "/v1/openapi.json",
    summary: "This document",
    action: "describe",
    resource: "public",
    answers: { 200: { description: "OpenAPI 3.1", shape: null, mediaType: mediaTypes.json } },
    handle: openApi,
  }),
  route({
    id: "getDocs",
    method: "GET",
    path: "/docs",
    summary: "This document as a page to read",
    action: "describe",
    resource: "public",
    answers: { 200: { description: "HTML", shape: null, mediaType: mediaTypes.html } },
    handle: docs,
  }),
];

function openApi(call: RouteContext): HttpAnswer {
  const { text } = documentOf(call);
  const prefix = prefixOf(call.context);
  return call.text(200, prefix === "" ? text : text.replace(serversAt("/"), serversAt(prefix)));
}

const serversAt = (url: string): string => `"servers":${JSON.stringify([{ url }])}`;

/** Loaded when it is first asked for: a start does not pay for it. */
async function docs(call: RouteContext): Promise<HttpAnswer> {
  const { docsPage, docsPolicy } = await loadDocs();
  call.setHeader("content-security-policy", docsPolicy());
  const document = documentOf(call);
  document.page ??= docsPage(JSON.parse(document.text) as ShownDocument);
  return respond(
    call.context,
    { status: 200, type: mediaTypes.html },
    document.page(reachedAt(call.context)),
  );
}

function isReady(call: RouteContext, purpose = "writes"): HttpAnswer {
  const { broker, closing, security } = call.services;
  const all = broker.status();
  const status =
    purpose === "reads" && all.readyForReads ? { ...all, ready: true, reason: null } : all;
  const refusing = security.mode === "on" ? security.unavailable(anonymous) : security.held;
  const why = closing.aborted
    ? "The node is stopping"
    : (status.reason ?? refusing?.detail ?? null);
  const ready = status.ready && why === null;
  const isLetIn = security.mode !== "on" || security.unavailable(call.caller, true) === null;
  // They name topics, nodes and files.
  const told =
    isLetIn && call.may("describe", theCluster)
      ? { reason: why, warnings: [...broker.warnings(), ...security.warnings()] }
      : {
          reason: why && (refusing?.detail ?? "DESCRIBE on the cluster is needed to see why"),
          warnings: [],
        };
  const full = all.storageFull ? { storageFull: true } : {};
  return call.json(ready ? 200 : 503, { ready, ...told, ...full });
}

/** Of each door: the nodes of one process may differ in their version. */
const documents = new WeakMap<object, { readonly text: string; page?: (url: string) => string }>();

/** Built when it is first asked for: a node that nobody asks pays nothing. */
function documentOf({ services }: RouteContext) {
  if (!documents.has(services)) {
    const document = openApiDocument(services.routes, services.broker.status().version);
    documents.set(services, { text: `${JSON.stringify(document)}\n` });
  }
  return documents.get(services)!;
}
