// JSON shapes of consumer groups: rows of components/schemas (schemas.ts), and what bodies are once they were checked.

import { limits } from "../../src/limits.ts";
import { answer, listOf, ref, request, type Schema } from "./json-schema.ts";
import {
  offsetSchema,
  partitionSchema,
  decodeSchema,
  fieldsSchema,
  waitMsSchema,
} from "./basic-schemas.ts";
import { isolationSchema } from "./isolation.ts";

const text: Schema = { type: "string" };

const offsetOfPartition = {
  topic: text,
  partition: partitionSchema,
  offset: { ...offsetSchema, description: "Next offset wanted" },
} as const;

const donePlaces = {
  type: "array",
  items: {
    type: "object",
    properties: offsetOfPartition,
    required: Object.keys(offsetOfPartition),
    additionalProperties: false,
  },
} as const satisfies Schema;

const joinFields = {
  topics: { ...listOf({ type: "string", minLength: 1 }), maxItems: 10_000 },
  pattern: {
    ...text,
    description:
      "RE2: topics whose whole name matches, those to come too; none whose name begins with __",
  },
  token: {
    type: ["string", "null"],
    description: "Of the answer before; none or null: a new member",
  },
  done: {
    type: ["boolean", "array"],
    description:
      "What of the answer before is done, and committed with this request. Left out or true: all of it. false: nothing, the same records come again. A list: up to these offsets",
    items: donePlaces.items,
  },
  instanceId: {
    type: "string",
    minLength: 1,
    maxLength: 249,
    description: "group.instance.id: one member of this name at a time",
  },
  from: {
    type: "string",
    enum: ["earliest", "latest", "none"],
    description:
      "Where the group begins in a partition for which it has committed nothing; none: no_committed_offset. Left out: what the member joined with, else earliest",
  },
  sessionTimeoutMs: {
    type: "integer",
    minimum: 6_000,
    maximum: 1_800_000,
    default: 45_000,
    description: "Whoever is not heard for so long is dropped, and its records go to others",
  },
} as const satisfies Readonly<Record<string, Schema>>;

const assignment = listOf(answer({ topic: text, partitions: listOf(partitionSchema) }));
const lastToken: Schema = { ...text, description: "Of the answer before" };
const token: Schema = { ...text, description: "For the next request, to any node" };
const heartbeatMs: Schema = {
  type: "integer",
  description: "How soon the member should be heard again",
};
const lag: Schema = {
  type: "integer",
  minimum: 0,
  description: "Records behind this answer; a partition that cannot be read now counts as one",
};

const textOrNull: Schema = { type: ["string", "null"] };
const count: Schema = { type: "integer", minimum: 0 };
const waitedMs: Schema = {
  type: ["integer", "null"],
  minimum: 0,
  description:
    "How long the first record that waits has waited; null: a leader does not tell, and `lag` may be too low",
};

const committed = {
  topic: { type: "string" },
  partition: partitionSchema,
  offset: offsetOfPartition.offset,
  leaderEpoch: { type: "integer", minimum: -1, maximum: 2_147_483_647 },
  metadata: { type: "string", maxLength: 4_096 },
} as const satisfies Readonly<Record<string, Schema>>;

const groupMember = answer({
  id: text,
  instanceId: textOrNull,
  client: text,
  host: text,
  region: textOrNull,
  partitions: assignment,
  lag: count,
  lastHeardMs: { ...count, description: "How long ago it spoke" },
});

const groupPartition = answer({
  topic: text,
  partition: partitionSchema,
  offset: { type: ["integer", "null"], description: "null: the group has committed none" },
  logStartOffset: offsetSchema,
  highWatermark: offsetSchema,
  lag: { ...count, description: "Records that wait" },
  lagMs: waitedMs,
  memberId: { ...textOrNull, description: "Who reads it" },
});

const groupRow = {
  name: text,
  type: { type: "string", enum: ["classic", "consumer", "share"] },
  state: text,
  protocolType: { ...text, description: "consumer, or what else its members call themselves" },
} as const satisfies Readonly<Record<string, Schema>>;

const behind = {
  lag: { ...count, description: "Records that wait, of all partitions" },
  lagMs: waitedMs,
};

/** Of join, heartbeat and poll. */
const membership = { token, assignment, heartbeatMs };

export const groupShapes = {
  GroupJoin: request(joinFields),
  GroupHeartbeat: request(
    {
      token: lastToken,
      done: { ...donePlaces, description: "How far the work has got: committed" },
    },
    ["token"],
  ),
  GroupLeave: request({ token: lastToken, done: joinFields.done }, ["token"]),
  GroupMembership: answer({
    ...membership,
    positions: {
      ...listOf(answer(offsetOfPartition)),
      description: "Where to read each partition that the member has",
    },
  }),
  GroupAlive: answer({
    ...membership,
    wantedBack: {
      ...assignment,
      description: "Others wait for these: say soon what of them is done",
    },
  }),
  GroupLeft: answer({ left: { type: "boolean" } }),
  CommitOffsets: request(
    {
      offsets: {
        ...listOf({
          type: "object",
          properties: {
            ...committed,
            leaderEpoch: {
              ...committed.leaderEpoch,
              description: "Is not stored; allowed so that what was read can be sent back",
            },
            topicId: {
              type: "string",
              maxLength: 64,
              description: "If the topic has another, 410 topic_recreated",
            },
          },
          required: ["topic", "partition", "offset"],
          additionalProperties: false,
        }),
        maxItems: limits.recordsPerRequestMax,
      },
      token: {
        ...text,
        description: "Of a member; without one the group must be empty",
      },
    },
    ["offsets"],
  ),
  OffsetsCommitted: answer({ committed: count }),
  CommittedOffsets: answer({ items: listOf(answer(committed)), next: textOrNull }),
  MoveOffsets: request(
    {
      topic: { type: "string" },
      partitions: {
        ...listOf(partitionSchema),
        minItems: 1,
        description: "All of them when left out",
      },
      to: {
        type: ["string", "object"],
        pattern: "^(earliest|latest)$",
        description:
          "earliest, latest, or an object with one of these. A place before the log start means the log start",
        properties: {
          timestamp: {
            type: ["integer", "string"],
            description: "ms since the epoch, or RFC 3339",
          },
          offset: offsetSchema,
          shiftBy: {
            type: "integer",
            description: "Offsets, within the log; a transaction's marker counts as one",
          },
          group: { type: "string", description: "Where this group stands" },
        },
        additionalProperties: false,
      },
      dryRun: {
        type: "boolean",
        default: false,
        description:
          "Nothing is changed. Unlike the move, it also answers while the group has members",
      },
    },
    ["topic", "to"],
  ),
  OffsetsMoved: answer({
    dryRun: { type: "boolean" },
    items: listOf(
      answer({
        topic: text,
        partition: partitionSchema,
        old: { type: ["integer", "null"] },
        new: offsetSchema,
      }),
    ),
  }),
  OffsetsDeleted: answer({ deleted: count }),
  GroupList: answer({
    items: listOf(
      answer(
        {
          ...groupRow,
          members: count,
          topics: listOf(answer({ topic: text, ...behind })),
          ...behind,
        },
        ["members", "topics", ...Object.keys(behind)],
      ),
    ),
    next: textOrNull,
  }),
  Group: answer({
    ...groupRow,
    epoch: { ...count, description: "Of a classic group its generation" },
    assignor: text,
    members: listOf(groupMember),
    partitions: listOf(groupPartition),
    ...behind,
    rebalance: {
      ...answer({ reason: text, time: { type: "integer", description: "ms since the epoch" } }),
      type: ["object", "null"],
      description: "Why and when the group rebalanced last; null: it never did",
    },
  }),
  GroupPoll: request({
    ...joinFields,
    isolation: isolationSchema,
    maxRecords: {
      type: "integer",
      minimum: 1,
      maximum: limits.recordsPerRequestMax,
      default: 500,
    },
    maxBytes: {
      type: "integer",
      minimum: 1,
      maximum: 4_194_304,
      default: 1_048_576,
      description: "Bytes of records in the answer; one record always comes",
    },
    waitMs: waitMsSchema,
    as: { type: "string", enum: ["auto", "base64", "json"], default: "auto" },
    decode: decodeSchema,
    fields: fieldsSchema,
  }),
  GroupRecords: answer(
    {
      records: {
        ...listOf(ref("RecordRead")),
        description: "Each with its topic",
      },
      ...membership,
      lag,
      gaps: {
        ...listOf(
          answer({
            topic: text,
            partition: partitionSchema,
            wanted: offsetSchema,
            offset: offsetSchema,
          }),
        ),
        description: "Positions that the log does not have any more, and where it went on",
      },
    },
    ["gaps"],
  ),
} as const satisfies Readonly<Record<string, Schema>>;

interface GroupJoin {
  readonly topics?: readonly string[];
  readonly pattern?: string;
  readonly token?: string | null;
  readonly done?: boolean | readonly PartitionOffset[];
  readonly instanceId?: string;
  readonly from?: "earliest" | "latest" | "none";
  readonly sessionTimeoutMs?: number;
}

interface PartitionOffset {
  readonly topic: string;
  readonly partition: number;
  readonly offset: number;
}

export interface GroupBodies {
  readonly GroupHeartbeat: {
    readonly token: string;
    readonly done?: readonly PartitionOffset[];
  };
  readonly GroupLeave: Pick<GroupJoin, "done"> & { readonly token: string };
  readonly CommitOffsets: {
    readonly offsets: readonly (PartitionOffset & {
      readonly leaderEpoch?: number;
      readonly metadata?: string;
      readonly topicId?: string;
    })[];
    readonly token?: string;
  };
  readonly MoveOffsets: {
    readonly topic: string;
    readonly partitions?: readonly number[];
    readonly to:
      | "earliest"
      | "latest"
      | {
          readonly timestamp?: number | string;
          readonly offset?: number;
          readonly shiftBy?: number;
          readonly group?: string;
        };
    readonly dryRun?: boolean;
  };
  readonly GroupJoin: GroupJoin;
  readonly GroupPoll: GroupJoin & {
    readonly isolation?: "committed" | "uncommitted";
    readonly maxRecords?: number;
    readonly maxBytes?: number;
    readonly waitMs?: number;
    readonly as?: "auto" | "base64" | "json";
    readonly decode?: boolean;
    readonly fields?: string;
  };
}
