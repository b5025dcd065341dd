// JSON shapes of leases and of groups' configs: rows of components/schemas (schemas.ts), and what bodies are once checked.

import { decodeSchema, fieldsSchema, waitMsSchema } from "./basic-schemas.ts";
import { answer, listOf, ref, request, type Schema } from "./json-schema.ts";

const text: Schema = { type: "string" };
const halfDayMs = 12 * 3_600_000;

/** What leases and subscriptions ask alike. */
export const leasingFields = {
  topics: { ...listOf({ type: "string", minLength: 1, maxLength: 249 }), maxItems: 100 },
  from: {
    type: "string",
    enum: ["earliest", "latest"],
    description:
      "Where the group begins in a partition that it has never read. Left out: its share.auto.offset.reset if that is set, else earliest",
  },
  as: { type: "string", enum: ["auto", "base64", "json"], default: "auto" },
  decode: decodeSchema,
  fields: fieldsSchema,
} as const satisfies Readonly<Record<string, Schema>>;

const leases = { ...listOf({ type: "string", maxLength: 200 }), maxItems: 2_000 };
const leaseMs: Schema = { type: "integer", minimum: 100, maximum: halfDayMs };

const ack = request({ leases }, ["leases"]);
const nack = request(
  {
    leases,
    delayMs: {
      type: "integer",
      minimum: 0,
      maximum: halfDayMs,
      default: 0,
      description: "They come again after this at the earliest",
    },
    reject: { type: "boolean", default: false, description: "They are given up now" },
    reason: { ...text, maxLength: 1_000, description: "For the headers of the dead letter" },
  },
  ["leases"],
);
const extend = request(
  { leases, leaseMs: { ...leaseMs, description: "From now; left out: as long as before" } },
  ["leases"],
);

const within = (body: Schema): Schema => ({
  ...body,
  ...leases,
  type: ["array", "object"],
  description: "Done first: the body of the route of that name, or its leases alone",
});

const failed: Schema = {
  ...listOf(answer({ lease: text, code: text, detail: text })),
  description:
    "invalid_record_state: the lease is over, and its record comes again unless it is done",
};

export const leaseShapes = {
  Lease: request(
    {
      ...leasingFields,
      maxRecords: { type: "integer", minimum: 1, maximum: 2_000, default: 10 },
      maxBytes: {
        type: "integer",
        minimum: 1,
        maximum: 4_194_304,
        default: 1_048_576,
        description:
          "Of the batches that are read; fewer come where their text would pass 6 MiB, and one record always comes",
      },
      waitMs: waitMsSchema,
      leaseMs: { ...leaseMs, description: "Left out: the group's share.record.lock.duration.ms" },
      keyOrder: {
        type: "boolean",
        default: false,
        description: "No record is leased while an earlier one of its key is not done",
      },
      ack: within(ack),
      nack: within(nack),
      extend: within(extend),
    },
    ["topics"],
  ),
  LeasedRecords: answer({
    records: {
      ...listOf(ref("RecordRead")),
      description: "Each with its topic, lease and deliveryCount",
    },
    leaseMs,
    failed,
  }),
  Ack: ack,
  Nack: nack,
  Extend: extend,
  LeasesSettled: answer({ settled: { type: "integer", minimum: 0 }, failed }),
  GroupConfigs: answer({
    items: listOf(
      answer({
        name: text,
        value: { type: ["string", "null"] },
        source: { type: "string", enum: ["group", "default"] },
      }),
    ),
    next: { type: "null" },
  }),
} as const satisfies Readonly<Record<string, Schema>>;

interface Ack {
  readonly leases: readonly string[];
}

interface Nack extends Ack {
  readonly delayMs?: number;
  readonly reject?: boolean;
  readonly reason?: string;
}

interface Extend extends Ack {
  readonly leaseMs?: number;
}

export interface Leasing {
  readonly topics: readonly string[];
  readonly from?: "earliest" | "latest";
  readonly as?: "auto" | "base64" | "json";
  readonly decode?: boolean;
  readonly fields?: string;
}

export interface LeaseBodies {
  readonly Ack: Ack;
  readonly Nack: Nack;
  readonly Extend: Extend;
  readonly Lease: Leasing & {
    readonly maxRecords?: number;
    readonly maxBytes?: number;
    readonly waitMs?: number;
    readonly leaseMs?: number;
    readonly keyOrder?: boolean;
    readonly ack?: Ack | string[];
    readonly nack?: Nack | string[];
    readonly extend?: Extend | string[];
  };
}
