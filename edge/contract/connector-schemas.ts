// JSON shapes of connectors: rows of components/schemas (schemas.ts).

import { answer, listOf, ref, request, type Schema } from "./json-schema.ts";

const text: Schema = { type: "string" };
const integer: Schema = { type: "integer" };
const targets = ["running", "paused", "stopped"];

export const connectorShapes = {
  Connector: answer({
    name: text,
    type: { ...text, enum: ["source", "sink"] },
    class: text,
    target: { ...text, enum: targets },
    principal: { ...text, description: "Whose rights its tasks have" },
    leaves: {
      type: ["string", "null"],
      description: "What its server keeps for it while it does not run, and how to end that",
    },
    tasks: listOf(
      answer({
        task: integer,
        state: { ...text, enum: [...targets, "unassigned", "restarting", "failed"] },
        nodeId: { type: ["integer", "null"] },
        trace: { type: ["string", "null"], description: "Why it failed last" },
        warnings: listOf(text),
        report: { type: "object", description: "Counters since the task began, such as records" },
      }),
    ),
  }),
  ConnectorList: answer({ items: listOf(ref("Connector")) }),
  ConnectorLogs: answer({
    items: listOf(answer({ time: integer, task: integer, level: text, message: text })),
  }),
  PreviewConnector: request({ config: { type: "object", description: "Its settings" } }, [
    "config",
  ]),
  ConnectorPreview: answer({
    items: listOf(answer({ topic: text, key: {}, value: {}, headers: { type: "array" } })),
    warnings: listOf(text),
  }),
  ConnectBody: { type: "object", description: "Of a request below /compat/connect" },
} as const satisfies Record<string, Schema>;

export interface ConnectorBodies {
  readonly PreviewConnector: { readonly config: object };
  readonly ConnectBody: object;
}
