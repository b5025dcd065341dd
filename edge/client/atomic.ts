// The atomic commit: records in many topics, a group's progress and conditions, all or nothing, in one request.

import type { Receipt } from "./errors.ts";
import { recordText, type NewRecord } from "./new-record.ts";
import type { Transport } from "./transport.ts";
import { conditionHeaders, newIdempotencyKey, placesOf } from "./writing.ts";

interface Place {
  readonly topic: string;
  readonly partition: number;
}

/** From `raiseFence()`. */
export interface Fence {
  readonly id: string;
  readonly epoch: number;
}

export interface AtomicOptions {
  /** A group's progress: all records of the token's poll, or the next offsets wanted. Without a token the group must have no
   *  members. */
  readonly offsets?: {
    readonly group: string;
    readonly token?: string | undefined;
    /** With `topicId`, a topic that was made anew under the name is `topic_recreated`. */
    readonly offsets?:
      readonly (Place & { readonly offset: number; readonly topicId?: string })[] | undefined;
  };
  /** Where these partitions' logs must end; else `expected_offset_mismatch`. */
  readonly conditions?: readonly (Place & { readonly expectedOffset: number })[];
  /** It must be the newest of its id; else `producer_fenced`. A commit whose answer is lost is then not sent again. */
  readonly fence?: Fence;
  /** false: a missing topic is `unknown_topic_or_partition`, and is not made with the cluster's defaults. */
  readonly createTopics?: boolean | undefined;
  /** The same key with the same commit is written once. Default: a new one, but with a fence only in browsers. */
  readonly idempotencyKey?: string;
  readonly signal?: AbortSignal;
}

export type AtomicRecord = NewRecord & { readonly topic: string };
export type AtomicReceipt = Receipt & { readonly topic: string };

/** A record as it is sent: what its writer changes afterwards changes nothing. */
export interface Encoded {
  readonly topic: string;
  readonly text: string;
}

export function encode({ topic, ...record }: AtomicRecord): Encoded {
  return {
    topic,
    text: `{"topic":${JSON.stringify(topic ?? null)},${recordText(record).slice(1)}`,
  };
}

export async function commit(
  transport: Transport,
  records: readonly Encoded[],
  { idempotencyKey, signal, ...rest }: AtomicOptions,
): Promise<readonly AtomicReceipt[]> {
  // Beside a fence a key costs a second commit. Only browsers need it: nothing keeps them from sending a request again.
  // Their workers have no `document`, and workerd has an `origin`.
  idempotencyKey ??=
    !rest.fence || "indexedDB" in globalThis ? newIdempotencyKey(transport.environment) : undefined;
  const texts = records.map(({ text }) => text);
  // A JSON request may have 16 MiB, and a character takes up to three bytes.
  const isLarge = texts.length > 10_000 || texts.reduce((sum, { length }) => sum + length, 0) > 5e6;
  // A mistyped option goes along, and the node refuses it.
  const fields = JSON.stringify(rest);
  const answer = await transport.request({
    method: "POST",
    path: "/v1/transactions",
    headers: {
      "content-type": isLarge ? "application/x-ndjson" : "application/json",
      ...(idempotencyKey !== undefined && conditionHeaders({ idempotencyKey })),
    },
    body: isLarge
      ? [...texts, `{"commit":${fields}}`].join("\n")
      : `{"records":[${texts.join(",")}]${fields === "{}" ? "" : ","}${fields.slice(1)}`,
    repeatable: !rest.fence,
    topics: [...new Set(records.map(({ topic }) => topic))],
    signal,
  });
  return placesOf(answer, records.length) as readonly AtomicReceipt[];
}
