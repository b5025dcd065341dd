// JSON shapes of what is counted: rows of components/schemas (schemas.ts).

import { offsetSchema, partitionSchema, timestampSchema } from "./basic-schemas.ts";
import { answer, listOf, type Schema } from "./json-schema.ts";

const count: Schema = { type: "integer", minimum: 0 };

const written = {
  ...answer({
    records: listOf(count),
    bytes: { ...listOf(count), description: "By how much the stored batches grew" },
  }),
  description:
    "One number a step, oldest first. Fewer than there could be: a node that was asked has not counted for longer",
} as const satisfies Schema;

const topicNow = {
  topic: { type: "string" },
  records: { ...count, description: "Ever written: the sum of the high watermarks" },
  kept: { ...count, description: "Of those, the offsets from the log starts on" },
  bytes: { ...count, description: "Stored now" },
  offlinePartitions: {
    ...count,
    description: "Left out if none: so many could not be counted, and the numbers may be too low",
  },
} as const satisfies Readonly<Record<string, Schema>>;

const partitionNow = {
  highWatermark: offsetSchema,
  bytes: count,
  offline: { type: "boolean", description: "Left out unless it could not be counted" },
} as const satisfies Readonly<Record<string, Schema>>;

const inOrder = "In order of partition; left out where the answer would have more than 1,000";

export const statsShapes = {
  Stats: answer({
    at: { ...timestampSchema, description: "When the last step ended, ms since the Unix epoch" },
    stepMs: { type: "integer", enum: [1_000, 60_000] },
    items: listOf(
      answer(
        {
          ...topicNow,
          written,
          partitions: {
            ...listOf(answer({ ...partitionNow, written }, ["written", "offline"])),
            description: `${inOrder}. With \`written\` when one topic is asked for that has up to 200`,
          },
        },
        ["partitions", "offlinePartitions"],
      ),
    ),
    next: { type: ["string", "null"] },
  }),
  Histogram: answer({
    from: timestampSchema,
    to: timestampSchema,
    counts: {
      ...listOf(count),
      description:
        "Offsets written in each bucket, oldest first: more than the records that are left, where a topic is compacted or has transactions",
    },
  }),
  LagHistory: answer({
    stepMs: { ...count, description: "10,000; more for a group of over 41 partitions" },
    partitions: listOf(answer({ topic: { type: "string" }, partition: partitionSchema })),
    samples: {
      ...listOf(
        answer({
          at: timestampSchema,
          lag: count,
          lagMs: { type: ["integer", "null"] },
          committed: listOf({ type: ["integer", "null"] }),
          highWatermarks: listOf(offsetSchema),
        }),
      ),
      description:
        "Oldest first, the last is now; offsets in the order of partitions. Times that are not known are left out",
    },
  }),
  LiveStats: {
    ...answer({
      at: timestampSchema,
      all: { type: "boolean", description: "A topic that is not among the items is gone" },
      items: listOf(
        answer(
          {
            ...topicNow,
            partitions: { ...listOf(answer(partitionNow, ["offline"])), description: inOrder },
          },
          ["partitions", "offlinePartitions"],
        ),
      ),
    }),
    description: "One event a second: the first has all topics, those after it what has changed",
  },
} as const satisfies Readonly<Record<string, Schema>>;
