// /v1/connectors: what Connect's REST API has no place for. Warnings and counters, logs, a preview, dead letters tried again.

import type { ConnectorAdmin, StoredConnector } from "../../../src/connect/connector-admin.ts";
import { loadOnRequest } from "../../../src/late-load.ts";
import { respond } from "../response-headers.ts";
import type { RouteContext } from "../route-context.ts";
import { route, type Route } from "../route.ts";

const loadAdmin = loadOnRequest(() => import("./admin.ts"));

const reading = { resource: "cluster", method: "GET", action: "describe_configs" } as const;
const changing = { resource: "cluster", method: "POST", action: "alter_configs" } as const;

export const connectorRoutes: readonly Route[] = [
  route({
    ...reading,
    id: "listConnectors",
    path: "/v1/connectors",
    summary: "The connectors and their tasks; they are made and changed below /compat/connect",
    answers: { 200: { description: "All, by name", shape: "ConnectorList" } },
    handle: (call) =>
      answer(call, async (admin) => ({ items: await admin.map((one) => describe(admin, one)) })),
  }),
  route({
    ...reading,
    id: "describeConnector",
    path: "/v1/connectors/{name}",
    summary: "A connector's tasks, with their warnings and counters",
    answers: { 200: { description: "As their nodes tell now", shape: "Connector" } },
    handle: (call) => answer(call, async (admin) => describe(admin, await admin.get(call.name))),
  }),
  route({
    ...reading,
    id: "getConnectorLogs",
    path: "/v1/connectors/{name}/logs",
    summary: "The last 200 lines of each of a connector's tasks",
    answers: { 200: { description: "Oldest first", shape: "ConnectorLogs" } },
    handle: (call) =>
      answer(call, async (admin) => ({ items: await admin.logs(await admin.get(call.name)) })),
  }),
  route({
    ...changing,
    id: "previewConnector",
    path: "/v1/connectors/preview",
    summary: "The first ten records of a configuration, behind its transforms; nothing is written",
    json: "PreviewConnector",
    answers: { 200: { description: "Those that came within 10 s", shape: "ConnectorPreview" } },
    handle: (call, body) => answer(call, (admin) => admin.preview(body.config)),
  }),
  route({
    ...changing,
    id: "retryConnector",
    path: "/v1/connectors/{name}/retry",
    summary: "Give a sink its dead letters again; those that fail again become new ones",
    answers: { 202: { description: "Its tasks start anew, and read them", shape: null } },
    async handle(call) {
      await (await loadAdmin()).withConnectors(call, (admin) => admin.retry(call.name));
      return respond(call.context, { status: 202, type: null }, null);
    },
  }),
];

async function answer(call: RouteContext, work: (admin: ConnectorAdmin) => Promise<unknown>) {
  return call.json(200, await (await loadAdmin()).withConnectors(call, work));
}

async function describe(admin: ConnectorAdmin, connector: StoredConnector) {
  const { name, config, target, principal } = connector;
  const about = { name, type: config.type, class: config.settings["connector.class"] };
  const { leaves = null } = config;
  return { ...about, target, principal, leaves, tasks: await admin.tasksOf(connector) };
}
