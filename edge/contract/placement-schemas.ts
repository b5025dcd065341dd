// JSON shape of the cluster's placement: a row of components/schemas (schemas.ts).

import { nodeIdSchema } from "./basic-schemas.ts";
import { answer, listOf, type Schema } from "./json-schema.ts";

const text: Schema = { type: "string" };
const textOrNull: Schema = { type: ["string", "null"] };

export const placementShapes = {
  ClusterPlacement: answer({
    defaults: {
      type: "object",
      additionalProperties: text,
      description: "The placement configs of a topic that sets none",
    },
    home: { ...textOrNull, description: "The region, of several, that has such a topic's voters" },
    machines: listOf(answer({ name: text, region: textOrNull, nodes: listOf(nodeIdSchema) })),
    faults: {
      ...listOf(answer({ topic: text, detail: text })),
      description:
        "Topics that do not lie as their configs want, of those that the caller may describe; 100 at most",
    },
    warnings: listOf(text),
  }),
} as const satisfies Readonly<Record<string, Schema>>;
