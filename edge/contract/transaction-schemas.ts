// JSON shapes of the atomic commit: rows of components/schemas (schemas.ts).

import { limits } from "../../src/limits.ts";
import { offsetSchema, partitionSchema } from "./basic-schemas.ts";
import { groupShapes, type GroupBodies } from "./group-schemas.ts";
import { answer, listOf, ref, request, type Schema } from "./json-schema.ts";

export const topicSchema: Schema = { type: "string", maxLength: limits.topicNameCharsMax };

const place = { topic: topicSchema, partition: partitionSchema };

const fence = {
  id: { type: "string", minLength: 1, maxLength: 1_024, description: "A transactional id" },
  epoch: { ...offsetSchema, description: "Each is larger than the one before, by any amount" },
} as const satisfies Record<string, Schema>;

const expectedOffset = {
  ...offsetSchema,
  description: "The log end, as a read's nextOffset tells it: markers and aborted records count",
};

/** What a commit says beside its records. */
export const commitFields = {
  offsets: {
    ...request(
      { group: { type: "string", minLength: 1 }, ...groupShapes.CommitOffsets.properties },
      ["group"],
    ),
    description: "A group's progress: all records of the token's poll, or the offsets given",
  },
  conditions: {
    ...listOf(request({ ...place, expectedOffset }, ["topic", "partition", "expectedOffset"])),
    maxItems: limits.commitPartitionsMax,
  },
  fence: {
    ...request(fence, ["id", "epoch"]),
    description: "From POST /v1/transactions/fences/{id}; an older one is 409 producer_fenced",
  },
  createTopics: { type: "boolean", description: "false: a missing topic is 404, and is not made" },
} as const satisfies Record<string, Schema>;

export interface CommitFields {
  readonly offsets?: Partial<GroupBodies["CommitOffsets"]> & { readonly group: string };
  readonly conditions?: readonly { topic: string; partition: number; expectedOffset: number }[];
  readonly fence?: { readonly id: string; readonly epoch: number };
  readonly createTopics?: boolean;
}

export const transactionShapes = {
  Transaction: request({
    records: { ...listOf(ref("TransactionRecord")), maxItems: limits.recordsPerRequestMax },
    ...commitFields,
  }),
  TransactionLine: {
    description: "A record a line; without the last line, the commit, nothing is written",
    anyOf: [ref("TransactionRecord"), ref("CommitLine")],
  },
  CommitLine: request({ commit: request(commitFields) }, ["commit"]),
  TransactionAnswer: answer({
    receipts: listOf(answer({ ...place, offset: offsetSchema, timestamp: { type: "integer" } })),
  }),
  TransactionFence: answer(fence),
  SettleDoubt: {
    type: "object",
    properties: {
      topic: topicSchema,
      partition: partitionSchema,
      producerId: { type: "integer", minimum: 0, description: "As the reader's error names it" },
      offset: { ...offsetSchema, description: "At which the reader has failed" },
      outcome: { type: "string", enum: ["commit", "abort"] },
    },
    required: ["topic", "partition", "producerId", "offset", "outcome"],
    additionalProperties: false,
  },
  DoubtSettled: answer({ outcome: { type: "string", enum: ["commit", "abort"] } }),
} as const satisfies Record<string, Schema>;
