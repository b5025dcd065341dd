// JSON shapes of a node's maintenance and removal, and of the balance: rows of components/schemas (schemas.ts).

import { nodeIdSchema, partitionSchema } from "./basic-schemas.ts";
import { answer, listOf, type Schema } from "./json-schema.ts";

const modes = ["none", "restart", "drain"] as const;
const mode: Schema = {
  type: "string",
  enum: modes,
  description: "restart: the node gives away its leaderships. drain: its replicas too",
};
const paused: Schema = {
  type: "boolean",
  description: "Nothing moves for the balance; repairs and drains go on",
};
const count = (description: string): Schema => ({ type: "integer", minimum: 0, description });

/** Of a node's row. */
export const maintenanceFields = {
  maintenance: mode,
  absent: {
    type: "boolean",
    description: "Silent for so long that its replicas are made anew elsewhere",
  },
  removing: { type: "boolean", description: "Its removal has begun, and cannot be taken back" },
  unconfirmedDeletions: count(
    "Deleted topics that may still take writes with this node: their names, and its removal unless it is forced, wait for it",
  ),
} as const satisfies Readonly<Record<string, Schema>>;

export const maintenanceShapes = {
  NodeRemoved: answer({
    nodeId: nodeIdSchema,
    state: {
      type: "string",
      enum: ["draining", "removed"],
      description:
        "draining: it is removed when its replicas have moved and it has no unconfirmedDeletions (GET /v1/cluster)",
    },
  }),
  SetMaintenance: {
    type: "object",
    properties: { mode },
    required: ["mode"],
    additionalProperties: false,
  },
  Maintenance: answer({
    nodeId: nodeIdSchema,
    mode,
    pending: count(
      "Leaderships and replicas that are still to leave the node. 0 only when the new leaders have had two seconds to find out who is behind",
    ),
    replicas: count("On the node, with those that are leaving"),
    neededBy: count(
      "Partitions, and the controller as one more, that have no reachable majority without the node, or fewer replicas than min.insync.replicas. Replicas that are behind do not count",
    ),
    obstacles: {
      ...listOf(
        answer({
          topic: { type: ["string", "null"], description: "null: the controller" },
          partitions: listOf(partitionSchema),
          kind: {
            type: "string",
            enum: ["stays", "needed"],
            description:
              "stays: the replicas cannot leave the drained node. needed: they count in neededBy",
          },
          detail: { type: "string", description: "Why, for a person" },
        }),
      ),
      description: "Of the topics that the caller may describe",
    },
  }),
  AlterRebalance: {
    type: "object",
    properties: { paused },
    required: ["paused"],
    additionalProperties: false,
  },
  Rebalance: answer({
    paused,
    moving: count("Partitions whose replicas are on their way now"),
    nodes: listOf(
      answer(
        {
          nodeId: nodeIdSchema,
          bytes: count("Of its replicas"),
          capacityBytes: count("Its files and the free space"),
          load: count("Bytes written a second to what it leads, with 4,096 more for each write"),
          cpuPercent: count("Of its process; 100 is one core. Left out until it is measured"),
        },
        ["cpuPercent"],
      ),
    ),
    moves: {
      ...listOf(
        answer({
          kind: { type: "string", enum: ["leader", "replica"] },
          topic: { type: "string" },
          partition: partitionSchema,
          from: nodeIdSchema,
          to: nodeIdSchema,
          bytes: count("To be copied"),
        }),
      ),
      description: "Of the topics that the caller may describe",
    },
    bytes: count("To be copied in all"),
    seconds: count("That the copies take at least"),
  }),
} as const satisfies Readonly<Record<string, Schema>>;

export interface MaintenanceBodies {
  readonly SetMaintenance: { readonly mode: (typeof modes)[number] };
  readonly AlterRebalance: { readonly paused: boolean };
}
