// JSON shapes of subscriptions: rows of components/schemas (schemas.ts), and what bodies are once they were checked.

import { offsetSchema, partitionSchema, timestampSchema } from "./basic-schemas.ts";
import { answer, listOf, ref, request, type Schema } from "./json-schema.ts";
import { leasingFields, type Leasing } from "./lease-schemas.ts";

const text: Schema = { type: "string" };
const textOrNull: Schema = { type: ["string", "null"] };
const short: Schema = { type: "string", maxLength: 1_024 };
const count: Schema = { type: "integer", minimum: 0 };

export const subscriptionDefaults = {
  batch: { maxRecords: 100, lingerMs: 0 },
  concurrency: 4,
  retry: { minMs: 1_000, maxMs: 300_000 },
  /** With a dead-letter topic. */
  attempts: 10,
  ordered: "none",
  timeoutMs: 15_000,
} as const;

const { batch, retry, ...usual } = subscriptionDefaults;

const integer = (minimum: number, maximum: number, more: Schema): Schema => ({
  type: "integer",
  minimum,
  maximum,
  ...more,
});

const secret: Schema = {
  type: "string",
  pattern: "^whsec_([A-Za-z0-9+/]{4}){8,21}([A-Za-z0-9+/]{2}==|[A-Za-z0-9+/]{3}=)?$",
  description: "whsec_ and 24 to 64 bytes in base64",
};

const { from, ...reading } = leasingFields;

const settings = {
  group: {
    ...text,
    minLength: 1,
    maxLength: 249,
    description: "The share group that holds its progress",
  },
  ...reading,
  url: { ...text, maxLength: 2_048 },
  batch: request({
    maxRecords: integer(1, 1_000, { default: batch.maxRecords }),
    lingerMs: integer(0, 60_000, {
      default: batch.lingerMs,
      description: "How long a batch that is not full waits for more",
    }),
  }),
  concurrency: integer(1, 64, { default: usual.concurrency, description: "Requests at a time" }),
  filter: {
    ...request({
      key: short,
      keyPrefix: short,
      header: { ...listOf({ ...short, minLength: 1 }), maxItems: 16 },
      where: short,
    }),
    description: "As in a read. Other records count as done",
  },
  retry: request({
    attempts: integer(1, 1_000, {
      type: ["integer", "null"],
      description: `After so many a record is given up; null: never. Left out: ${usual.attempts} with a deadLetterTopic, else null`,
    }),
    minMs: integer(1, 3_600_000, { default: retry.minMs }),
    maxMs: integer(1, 3_600_000, { default: retry.maxMs }),
  }),
  deadLetterTopic: { ...textOrNull, description: "Where records go that are given up" },
  ordered: { type: "string", enum: ["none", "key", "partition"], default: usual.ordered },
  timeoutMs: integer(100, 300_000, { default: usual.timeoutMs, description: "For one request" }),
} as const satisfies Readonly<Record<string, Schema>>;

const place = answer({ topic: text, partition: partitionSchema, offset: offsetSchema });

const attempt = answer({
  id: { ...text, description: "Its webhook-id" },
  time: timestampSchema,
  tookMs: count,
  attempt: count,
  records: count,
  first: { ...place, type: ["object", "null"] },
  status: { type: ["integer", "null"], description: "null: there was no answer" },
  error: { ...textOrNull, description: "Why there was none, or how one begins that is no success" },
});

export const subscriptionShapes = {
  NewSubscription: request({ ...settings, from, secret }, ["group", "topics", "url"]),
  Subscription: answer(
    {
      name: text,
      state: { type: "string", enum: ["active", "paused", "ended"] },
      owner: { ...text, description: "With whose rights it reads" },
      ...settings,
      url: { ...text, description: "Its origin alone, for who may not change the subscription" },
      secret: { ...secret, description: "Only when it is made" },
      status: answer({
        node: { type: "integer", description: "Drives it" },
        problem: { ...textOrNull, description: "What keeps it from reading" },
        lag: {
          type: ["integer", "null"],
          description: "Records that are not done; null: not known",
        },
        acknowledged: { ...count, description: "Records, since that node drives it" },
        givenUp: count,
        lastAttempt: { ...attempt, type: ["object", "null"] },
      }),
    },
    ["filter", "as", "decode", "fields", "secret", "status"],
  ),
  SubscriptionList: answer({ items: listOf(ref("Subscription")), next: textOrNull }),
  RotateSecret: request({
    secret,
    keepMs: integer(0, 30 * 86_400_000, {
      default: 86_400_000,
      description: "How long the secret before it signs too",
    }),
  }),
  SubscriptionSecret: answer({ secret }),
  Attempt: attempt,
  AttemptList: answer({ items: listOf(ref("Attempt")), next: { type: "null" } }),
} as const satisfies Readonly<Record<string, Schema>>;

export interface SubscriptionBodies {
  readonly NewSubscription: Leasing & {
    readonly group: string;
    readonly url: string;
    readonly secret?: string;
    readonly batch?: { readonly maxRecords?: number; readonly lingerMs?: number };
    readonly concurrency?: number;
    readonly filter?: {
      readonly key?: string;
      readonly keyPrefix?: string;
      readonly header?: readonly string[];
      readonly where?: string;
    };
    readonly retry?: {
      readonly attempts?: number | null;
      readonly minMs?: number;
      readonly maxMs?: number;
    };
    readonly deadLetterTopic?: string | null;
    readonly ordered?: "none" | "key" | "partition";
    readonly timeoutMs?: number;
  };
  readonly RotateSecret: { readonly secret?: string; readonly keepMs?: number };
}
