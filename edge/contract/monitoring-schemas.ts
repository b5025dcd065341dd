// JSON shapes of alerts and of a node's diagnostics: rows of components/schemas (schemas.ts).

import { timestampSchema } from "./basic-schemas.ts";
import { answer, listOf, type Schema } from "./json-schema.ts";

const text: Schema = { type: "string" };
const texts: Schema = { type: "object", additionalProperties: text };

export const monitoringShapes = {
  Alerts: answer({
    items: listOf(
      answer({
        name: text,
        severity: { type: "string", enum: ["page", "ticket"] },
        state: {
          type: "string",
          enum: ["firing", "pending"],
          description: "pending: it has not lasted long enough to wake anybody",
        },
        labels: texts,
        summary: text,
        since: { ...timestampSchema, description: "When it was first seen" },
        meaning: text,
        steps: { ...listOf(text), description: "What to do; commands stand in backticks" },
        runbook: { type: "string", description: "URL" },
      }),
    ),
    webhook: { type: "boolean", description: "This node has one to call" },
  }),
  Diagnostics: answer({
    options: { ...texts, description: "Those that were given" },
    log: { ...listOf(text), description: "The last 500 lines at most, oldest first" },
  }),
} as const satisfies Readonly<Record<string, Schema>>;
