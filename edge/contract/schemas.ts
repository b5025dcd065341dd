// Every JSON shape that the door takes or gives, by name: components/schemas of the OpenAPI document.
//
// Answers may gain fields (clients ignore what they do not know); requests may not (a typo must not become a
// tombstone).

import { codes } from "../../src/errors.ts";
import { limits } from "../../src/limits.ts";
import { accessShapes } from "./access-schemas.ts";
import { nodeIdSchema, offsetSchema, partitionSchema, timestampSchema } from "./basic-schemas.ts";
import { groupShapes } from "./group-schemas.ts";
import { answer, listOf, ref, type Schema } from "./json-schema.ts";
import { maintenanceFields, maintenanceShapes } from "./maintenance-schemas.ts";
import { placementShapes } from "./placement-schemas.ts";
import { monitoringShapes } from "./monitoring-schemas.ts";
import { recoveryShapes } from "./recovery-schemas.ts";
import { statsShapes } from "./stats-schemas.ts";
import { tokenShapes } from "./token-schemas.ts";
import { topicSchema, transactionShapes } from "./transaction-schemas.ts";
import { userShapes } from "./user-schemas.ts";
import { connectorShapes } from "./connector-schemas.ts";
import { appShapes } from "./app-schemas.ts";
import { sqlShapes } from "./sql-schemas.ts";
import { leaseShapes } from "./lease-schemas.ts";
import { subscriptionShapes } from "./subscription-schemas.ts";
import { webhookShapes } from "./webhook-schemas.ts";
import { mirrorShapes } from "./mirror-schemas.ts";

export { nodeIdSchema, offsetSchema, partitionSchema, timestampSchema } from "./basic-schemas.ts";

const base64Text = "RFC 4648 standard alphabet, padded";
const base64: Schema = { type: "string", description: base64Text };
const base64OrNull: Schema = { type: ["string", "null"], description: base64Text };
const text: Schema = { type: "string" };
const textOrNull: Schema = { type: ["string", "null"] };

const headerSchema: Schema = {
  type: "array",
  minItems: 2,
  maxItems: 2,
  description: '[name, text | null | {"base64": "..."}]',
  items: {
    anyOf: [
      textOrNull,
      {
        type: "object",
        properties: { base64 },
        required: ["base64"],
        additionalProperties: false,
      },
    ],
  },
};

const schemaWritten: Schema = {
  type: "integer",
  minimum: 0,
  maximum: Number.MAX_SAFE_INTEGER,
  description: "Encodes the JSON by this schema of the topic's subject instead of its latest",
};
const schemaRead: Schema = {
  type: "integer",
  description: "decode=true: the schema that it was decoded by",
};
const decodeError: Schema = {
  ...text,
  description: "decode=true or fields: why it is shown as it is stored",
};
const decoded = {
  keyJson: { description: "decode=true" },
  keySchemaId: schemaRead,
  valueSchemaId: schemaRead,
  keyError: decodeError,
  valueError: decodeError,
};

const recordWritten: Schema = {
  type: "object",
  description:
    "Exactly one of value, valueJson, valueBase64; at most one of key, keyJson, keyBase64.",
  properties: {
    value: { ...textOrNull, description: "Text; null is a tombstone" },
    valueJson: {
      description:
        "Any JSON, stored as its text, numbers digit for digit; encoded if the topic has value.schema.subject",
    },
    valueBase64: base64,
    key: textOrNull,
    keyJson: { description: "Any JSON, stored as its text" },
    keyBase64: base64,
    valueSchemaId: schemaWritten,
    keySchemaId: schemaWritten,
    headers: { type: ["array", "null"], items: headerSchema, maxItems: limits.headersPerRecordMax },
    timestamp: { ...timestampSchema, type: ["integer", "null"] },
    partition: { ...partitionSchema, type: ["integer", "null"] },
  },
  additionalProperties: false,
};

const recordRead = answer(
  {
    topic: { ...text, description: "Only where a group reads" },
    partition: partitionSchema,
    offset: offsetSchema,
    timestamp: { type: "integer", description: "ms since the Unix epoch; -1: the record has none" },
    timestampType: { type: "string", enum: ["LogAppendTime"], description: "Only when it is that" },
    key: textOrNull,
    keyBase64: base64OrNull,
    value: { ...textOrNull, description: "null is a tombstone" },
    valueBase64: base64OrNull,
    valueJson: { description: "as=json: the stored text itself" },
    valueBytes: { type: "integer", description: "as=preview: the value is cut; its whole size" },
    ...decoded,
    headers: listOf(headerSchema),
    lease: { ...text, description: "Of a leased record: for ack, nack and extend" },
    deliveryCount: { type: "integer", minimum: 1, description: "Of a leased record" },
  },
  [
    "topic",
    "lease",
    "deliveryCount",
    "timestampType",
    "key",
    "keyBase64",
    "value",
    "valueBase64",
    "valueJson",
    "valueBytes",
    ...Object.keys(decoded),
  ],
);

const problemMembers = answer(
  {
    type: text,
    title: text,
    status: { type: "integer" },
    detail: text,
    instance: { ...text, description: "The request id" },
    code: { type: "string", enum: Object.keys(codes) },
    retryable: { type: "boolean" },
    sideEffects: { type: "string", enum: ["none", "unknown"] },
    retryAfterMs: { type: "integer", minimum: 0 },
    errors: listOf(
      answer(
        {
          index: { type: "integer" },
          code: text,
          detail: text,
          path: { ...text, description: "schema_violation: JSON Pointer into the key or value" },
        },
        ["index", "path"],
      ),
    ),
    expectedOffset: offsetSchema,
    currentOffset: offsetSchema,
    logStartOffset: offsetSchema,
    highWatermark: offsetSchema,
    logEndOffset: offsetSchema,
    partition: partitionSchema,
  },
  [
    "retryAfterMs",
    "errors",
    "expectedOffset",
    "currentOffset",
    "logStartOffset",
    "highWatermark",
    "logEndOffset",
    "partition",
  ],
);

/** Visible ASCII: a header must be able to carry it. */
export const fenceSchema = {
  type: "string",
  pattern: `^[!-~]{1,${limits.fenceBytesMax}}$`,
} as const satisfies Schema;

/** RFC 9457: a code may bring members of its own. */
const problem: Schema = { ...problemMembers, additionalProperties: true };

const receipt = answer({
  partition: partitionSchema,
  offset: offsetSchema,
  timestamp: { type: "integer" },
});

const partitionRead = answer(
  {
    partition: partitionSchema,
    nextOffset: offsetSchema,
    highWatermark: offsetSchema,
    logStartOffset: offsetSchema,
    lastStableOffset: {
      ...offsetSchema,
      description:
        "Only while an open transaction holds up this read: where it ends instead of highWatermark",
    },
  },
  ["lastStableOffset"],
);

const count: Schema = { type: "integer", minimum: 0 };

/** Records of one partition by their first and last offset. */
const range = answer({
  partition: partitionSchema,
  firstOffset: offsetSchema,
  lastOffset: offsetSchema,
  count: { type: "integer", minimum: 1 },
});

const failedPlace = answer({ error: ref("Problem") });

const topic = answer(
  {
    name: text,
    topicId: text,
    partitions: { type: "integer", minimum: 1 },
    replicationFactor: { type: "integer", minimum: 1 },
    internal: { type: "boolean" },
    restoredAt: { type: "integer", description: "When `restore --keep-id` made it, ms" },
    restriction: answer({
      regions: { type: "array", items: text, description: "Its placement.only, unless `all`" },
      isOwn: { type: "boolean", description: "false: it is the cluster's default" },
    }),
    configs: { type: "object", additionalProperties: text },
  },
  ["restoredAt", "restriction"],
);

const config = answer({
  name: text,
  value: text,
  source: { type: "string", enum: ["topic", "broker", "default"] },
  effect: { type: "string", enum: ["works", "no_effect"] },
  note: { ...textOrNull, description: "Why it has no effect" },
});

const nodeIdOrNull: Schema = {
  type: ["integer", "null"],
  description: "null: nobody, or not known",
};

const replicaMember = answer({
  nodeId: nodeIdSchema,
  incarnation: { type: "integer", minimum: 1 },
  voter: { type: "boolean" },
  inSync: {
    type: "boolean",
    description:
      "Has everything, or had within replica.lag.time.max.ms. A new leader gives it two seconds to show that",
  },
  lagEntries: { ...count, description: "Log entries that it has not acknowledged yet" },
  lagMs: { type: "number", description: "How long it has not had the leader's log end; 0: it has" },
});

const logStatus: Readonly<Record<string, Schema>> = {
  leader: nodeIdOrNull,
  term: count,
  joint: { type: "boolean", description: "A change of its members is under way" },
  members: { ...listOf(replicaMember), description: "As the leader tells; empty when it did not" },
};

const clusterNode = answer({
  nodeId: nodeIdSchema,
  version: text,
  levels: { ...listOf(count), description: "Oldest and newest level that its program can do" },
  state: {
    type: "string",
    enum: ["up", "down"],
    description: "up: the node that was asked hears it",
  },
  http: { ...textOrNull, description: "URL at which clients reach it" },
  peer: { ...textOrNull, description: "host:port at which other nodes reach it" },
  region: textOrNull,
  kafka: { ...textOrNull, description: "host:port at which Kafka's clients reach it" },
  registeredAt: timestampSchema,
  replicas: {
    ...count,
    description: "Partitions of which it is to have a replica, or keeps one until a move ends",
  },
  leads: { ...count, description: "Partitions that it leads, as far as is known" },
  bootId: {
    type: ["integer", "null"],
    description: "Another number after each of its starts; null: not known",
  },
  tripMs: { type: ["number", "null"], description: "Round trip from the node that was asked" },
  ...maintenanceFields,
  clockAheadMs: {
    type: ["integer", "null"],
    description: "Its clock against the nodes' median; beyond a minute nothing expires by it",
  },
});

const clusterLevel = answer({
  level: {
    ...count,
    description: "In which all nodes write: a node that cannot do it is left out",
  },
  version: { ...text, description: "A version of Rivulet that can do it" },
  held: { type: "boolean", description: "It stays until somebody raises it" },
  next: { type: ["integer", "null"], description: "The next one, when a node can do it" },
  missing: { ...listOf(nodeIdSchema), description: "Nodes that cannot do the next one yet" },
  risesAt: {
    type: ["integer", "null"],
    description: "When it rises by itself, ms since the Unix epoch; null: not as things are",
  },
});

/** What a lost majority has left of a log. */
const configValue: Schema = { type: ["string", "integer", "number", "boolean"] };

const newTopicFields: Readonly<Record<string, Schema>> = {
  partitions: { type: "integer", minimum: 1, maximum: limits.partitionsPerTopicMax },
  replicationFactor: { type: "integer", minimum: 1, maximum: 32_767 },
  configs: { type: "object", additionalProperties: configValue },
};

/** components/schemas. */
export const shapes = {
  RecordWritten: recordWritten,
  WriteRequest: {
    type: "object",
    properties: {
      records: {
        ...listOf(ref("RecordWritten")),
        minItems: 1,
        maxItems: limits.recordsPerRequestMax,
      },
    },
    required: ["records"],
    additionalProperties: false,
  },
  Receipt: receipt,
  WriteAnswer: {
    description: "Receipts of records; ranges of record batches, one each",
    anyOf: [answer({ receipts: listOf(ref("Receipt")) }), answer({ ranges: listOf(range) })],
  },
  PartialWriteAnswer: {
    anyOf: [
      answer({ receipts: listOf({ anyOf: [ref("Receipt"), failedPlace] }) }),
      answer({ ranges: listOf({ anyOf: [range, failedPlace] }) }),
    ],
  },
  WriteLine: {
    description: `One line: a receipt; or the last line. done: all lines are appended. error: line is the first that is not, and the last that was looked at. count and ranges: receipts=summary; a range's count is less than its offsets where others wrote between. expired: so many are older than retention.ms and will soon be deleted`,
    anyOf: [
      ref("Receipt"),
      answer({ done: { type: "boolean" }, count, ranges: listOf(range), expired: count }, [
        "ranges",
        "expired",
      ]),
      answer(
        {
          error: ref("Problem"),
          line: { type: "integer", minimum: 1 },
          count,
          ranges: listOf(range),
        },
        ["count", "ranges"],
      ),
    ],
  },
  AcceptedAnswer: answer({ accepted: { type: "integer", minimum: 1 } }),
  RecordRead: recordRead,
  ReadAnswer: answer(
    {
      records: listOf(ref("RecordRead")),
      cursor: text,
      more: { type: "boolean", description: "With before: false when the log start is reached" },
      endCursor: {
        ...text,
        description: "With before: where this page began, for a tail of what is newer",
      },
      partitions: listOf(partitionRead),
    },
    ["more", "endCursor"],
  ),
  BlockLine: {
    anyOf: [
      ref("RecordRead"),
      {
        type: "object",
        required: ["done", "nextOffset", "next"],
        properties: {
          done: { type: "boolean" },
          nextOffset: offsetSchema,
          next: {
            type: ["string", "null"],
            description: "Relative URL; null: the log ends in this block",
          },
        },
      },
    ],
  },
  ReadLine: {
    description:
      "One line: a record; or the last line. done: this is all up to where the log ended at the beginning. error: why it ended before. cursor: where to go on",
    anyOf: [
      ref("RecordRead"),
      answer({ done: { type: "boolean" }, count, cursor: text, partitions: listOf(partitionRead) }),
      answer({ error: ref("Problem"), cursor: text }),
    ],
  },
  Problem: problem,
  NewTopic: {
    type: "object",
    properties: { name: { type: "string" }, ...newTopicFields },
    required: ["name"],
    additionalProperties: false,
  },
  EnsureTopic: { type: "object", properties: newTopicFields, additionalProperties: false },
  AddPartitions: {
    type: "object",
    properties: { partitions: newTopicFields["partitions"] },
    required: ["partitions"],
    additionalProperties: false,
  },
  AlterConfigs: {
    type: "object",
    additionalProperties: { type: ["string", "integer", "number", "boolean", "null"] },
  },
  Config: config,
  ConfigList: answer({ items: listOf(ref("Config")), next: textOrNull }),
  Topic: topic,
  TopicList: answer({ items: listOf(ref("Topic")), next: textOrNull }),
  PartitionList: answer({
    items: listOf(
      answer({
        partition: partitionSchema,
        leader: { type: ["integer", "null"] },
        leaderEpoch: { type: "integer" },
        replicas: listOf({ type: "integer" }),
        inSyncReplicas: {
          ...listOf({ type: "integer" }),
          description: "Without nodes that are down",
        },
        logStartOffset: offsetSchema,
        highWatermark: offsetSchema,
        bytes: { type: "integer", minimum: 0 },
      }),
    ),
    next: textOrNull,
  }),
  OffsetList: answer({
    items: listOf(
      answer({
        partition: partitionSchema,
        offset: { type: ["integer", "null"], description: "null: no record is that young" },
        timestamp: { type: ["integer", "null"] },
      }),
    ),
    next: textOrNull,
  }),
  Producer: answer({
    producerId: offsetSchema,
    epoch: { type: "integer", minimum: 0, maximum: 32_767 },
  }),
  ClearFence: {
    type: "object",
    properties: {
      token: { type: ["string", "null"], description: "As expected, where that is left out" },
      expected: { type: ["string", "null"], description: "Clear it only while this one is set" },
    },
    additionalProperties: false,
  },
  SetFence: {
    type: "object",
    properties: {
      token: {
        ...fenceSchema,
        description: "What writers with Rivulet-Fence must show from now on",
      },
      expected: {
        type: ["string", "null"],
        description: "The token that must be set now, null for none; left out asks nothing",
      },
    },
    required: ["token"],
    additionalProperties: false,
  },
  Fence: answer({ partition: partitionSchema, token: textOrNull }),
  LogStart: answer({ partition: partitionSchema, logStartOffset: offsetSchema }),
  Deleted: answer({ name: text, deleted: { type: "boolean" } }),
  Limits: answer(
    Object.fromEntries(Object.keys(limits).map((name) => [name, { type: "integer" }])),
  ),
  Cluster: answer({
    clusterId: text,
    nodeId: { ...nodeIdSchema, description: "The node that answers" },
    nodes: listOf(clusterNode),
    level: clusterLevel,
    controller: answer(logStatus),
    partitions: { ...count, description: "Of all topics" },
  }),
  ClusterLevel: clusterLevel,
  ChangeLevel: {
    type: "object",
    description: "finish: as high as the nodes can go, now. hold: it does not rise by itself",
    properties: {
      action: { type: "string", enum: ["finish", "hold"] },
      without: {
        ...listOf(nodeIdSchema),
        maxItems: limits.nodesMax,
        description: "finish: nodes that are left behind",
      },
    },
    required: ["action"],
    additionalProperties: false,
  },
  ClusterPartitions: answer({
    items: listOf(
      answer({
        topic: text,
        partition: partitionSchema,
        ...logStatus,
        assigned: { ...listOf(nodeIdSchema), description: "Where its replicas are to be" },
        replicationFactor: { ...count, description: "Voters wanted, as far as there are machines" },
        logStartOffset: offsetSchema,
        highWatermark: offsetSchema,
      }),
    ),
    next: textOrNull,
    total: { ...count, description: "Of all pages" },
  }),
  TransferLeadership: {
    type: "object",
    description: "Either controller: true, or topic and partition",
    properties: {
      controller: { type: "boolean" },
      topic: { type: "string" },
      partition: partitionSchema,
      to: nodeIdSchema,
    },
    required: ["to"],
    additionalProperties: false,
  },
  LeadershipTransferred: answer({ leader: nodeIdSchema }),
  ...recoveryShapes,
  Redirect: answer({ leader: nodeIdSchema, location: text }),
  Ready: answer(
    {
      ready: { type: "boolean" },
      reason: textOrNull,
      warnings: {
        ...listOf(text),
        description: "What somebody should look after though the node works, such as a wrong clock",
      },
      storageFull: {
        type: "boolean",
        description: "Only while it is so: the node takes no records until its disk has room",
      },
    },
    ["storageFull"],
  ),
  PeerPort: answer({
    clusterId: text,
    nodes: { type: "array", items: answer({ peer: { type: ["string", "null"] } }) },
  }),
  Invitation: answer({
    invitation: text,
    expiresAt: { type: "integer", description: "Ms since the Unix epoch" },
  }),
  Root: answer({ rivulet: text, console: text, docs: text, openapi: text }),
  Live: answer({ live: { type: "boolean" } }),
  ...userShapes,
  ...mirrorShapes,
  ...webhookShapes,
  ...sqlShapes,
  ...connectorShapes,
  ...appShapes,
  ...groupShapes,
  ...leaseShapes,
  ...subscriptionShapes,
  ...statsShapes,
  ...monitoringShapes,
  ...maintenanceShapes,
  ...placementShapes,
  ...accessShapes,
  ...tokenShapes,
  ...transactionShapes,
  TransactionRecord: {
    ...recordWritten,
    properties: { ...recordWritten.properties, topic: topicSchema },
    required: ["topic"],
  },
} as const satisfies Record<string, Schema>;

export type ShapeName = keyof typeof shapes;
export type { BodyTypes } from "./body-types.ts";
