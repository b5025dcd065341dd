// Where a read or a tail begins: one of from, offset, last, timestamp, cursor; resolved to the next offset of each
// partition that is followed.
//
// Promise: a cursor of another topic, or a damaged one, is refused and never read from elsewhere; a position outside
// the log is told with the log's bounds.

import {
  readEnd,
  type Isolation,
  type PartitionBounds,
  type ReadConsistency,
  type SeenOffsets,
  type TopicView,
} from "../../src/broker/broker.ts";
import { refuse, type Refusal } from "../../src/errors.ts";
import { parseIsoTime } from "../../src/iso-time.ts";
import { topicNameFault } from "../../src/legal-topic-name.ts";
import { limits } from "../../src/limits.ts";
import { decodeSchema, fieldsSchema } from "../contract/basic-schemas.ts";
import { isolationSchema } from "../contract/isolation.ts";
import { offsetSchema, partitionSchema } from "../contract/schemas.ts";
import type { RouteContext } from "./route-context.ts";
import type { Services } from "./services.ts";
import { readCursor, type Position } from "../../src/records/cursor.ts";
import { unknownPartition } from "./placement.ts";
import { filterFields, type RecordFilter } from "./record-filter.ts";
import type { Fields, Parsed } from "./route.ts";
import { reachedAt } from "./request-context.ts";

const startFields = {
  from: {
    schema: {
      type: "string",
      enum: ["earliest", "latest"],
      description: "Start of the log or its end",
    },
  },
  offset: { schema: { ...offsetSchema, description: "Next offset wanted; one partition only" } },
  last: {
    schema: { ...offsetSchema, description: "This many offsets before the end, in each partition" },
  },
  timestamp: {
    schema: {
      type: "string",
      description: "First record at or after it: ms since the epoch, or RFC 3339",
    },
  },
  cursor: { schema: { type: "string", description: "Where an earlier answer said to go on" } },
} as const satisfies Fields;

export const readFields = {
  ...startFields,
  as: {
    schema: {
      type: "string",
      enum: ["auto", "base64", "json", "preview"],
      default: "auto",
      description:
        "auto: UTF-8 as text, else base64 (also over 1 MiB of text that escapes would more than double); json: the stored text as valueJson if it is JSON; preview: as auto, but values are cut at 200,000 bytes",
    },
  },
  partition: { schema: partitionSchema, repeated: true },
  isolation: { schema: isolationSchema },
  decode: { schema: decodeSchema },
  fields: { schema: fieldsSchema },
  ...filterFields,
} as const satisfies Fields;

export type StartQuery = Partial<Parsed<typeof startFields>>;

const startNames = Object.keys(startFields) as (keyof StartQuery)[];

export interface StartRequest {
  readonly view: TopicView;
  readonly query: StartQuery;
  /** Partitions asked for by path or query; empty: all of them, or the cursor's. */
  readonly partitions: readonly number[];
  readonly otherwise: "earliest" | "latest";
  readonly filter: RecordFilter | null;
  /** undefined: as the leaders have it. */
  readonly consistency?: ReadConsistency | undefined;
  readonly seen?: SeenOffsets | undefined;
  readonly isolation?: Isolation | undefined;
}

export interface Start {
  readonly ok: true;
  /** Partitions made later are followed too. */
  readonly all: boolean;
  /** In order of partition. */
  readonly positions: readonly Position[];
  /** Those by which the positions were found, if the caller named none. */
  readonly bounds?: readonly PartitionBounds[];
}

/** The positions, or why there are none. */
export function resolveStart(
  services: Services,
  request: StartRequest,
): Start | Refusal | Promise<Start | Refusal> {
  const { view, query, partitions } = request;
  const given = startNames.filter((name) => query[name] !== undefined);
  if (given.length > 1) return invalid(`Only one of ${given.join(", ")} is wanted`);
  const beyond = partitions.find((partition) => partition >= view.partitions);
  if (beyond !== undefined) return unknownPartition(view.name, beyond, view);
  if (query.cursor !== undefined) return startAtCursor(request, query.cursor);
  if (query.offset !== undefined) return startAtOffset(request, query.offset);
  const bounds = boundsOf(services, request);
  return bounds instanceof Promise
    ? bounds.then((late) => startWithin(services, request, late))
    : startWithin(services, request, bounds);
}

/** In order of partition, as fresh as the caller wants them. */
export function boundsOf(
  { broker }: Services,
  {
    view,
    partitions,
    consistency,
    seen,
  }: Pick<StartRequest, "view" | "partitions" | "consistency" | "seen">,
) {
  return broker.records.currentBounds(view.name, partitions, consistency, seen);
}

function invalid(detail: string): Refusal {
  return refuse("invalid_request", detail);
}

function startAtCursor(request: StartRequest, text: string): Start | Refusal {
  const { view, partitions, filter } = request;
  const cursor = readCursor(text);
  if (cursor === null) return invalid("cursor is none of ours, or was damaged on its way");
  if (cursor.topicId !== view.topicId) {
    const detail = `The cursor is of a topic with another id than ${view.name} has now`;
    return refuse("topic_recreated", detail, { members: { topicId: view.topicId } });
  }
  if (cursor.filter !== null && cursor.filter !== filter?.sum) {
    return invalid("The cursor was reached with another filter (key, keyPrefix, header, where)");
  }
  const at = new Map(cursor.positions.map(({ partition, offset }) => [partition, offset]));
  const beyond = cursor.positions.find(({ partition }) => partition >= view.partitions);
  if (beyond !== undefined) return invalid(`The cursor names partition ${beyond.partition}`);
  const followed = partitions.length > 0 ? [...partitions].sort((a, b) => a - b) : [...at.keys()];
  if (cursor.all) {
    // Partitions made after the cursor join at their first record.
    const every =
      partitions.length > 0 ? followed : Array.from({ length: view.partitions }, (_, p) => p);
    const positions = every.map((partition) => ({ partition, offset: at.get(partition) ?? 0 }));
    return { ok: true, all: partitions.length === 0, positions };
  }
  const strange = followed.find((partition) => !at.has(partition));
  if (strange !== undefined) return invalid(`The cursor does not know partition ${strange}`);
  const positions = followed.map((partition) => ({ partition, offset: at.get(partition)! }));
  return { ok: true, all: false, positions };
}

/** No leader is asked: the read itself finds out whether the log has that offset. */
function startAtOffset({ view, partitions }: StartRequest, offset: number): Start | Refusal {
  const all = partitions.length === 0;
  if ((all ? view.partitions : partitions.length) !== 1)
    return refuse("invalid_request", "offset is for one partition: name one by partition=N", {
      members: { parameter: "offset" },
    });
  return { ok: true, all, positions: [{ partition: all ? 0 : partitions[0], offset }] };
}

function startWithin(
  services: Services,
  request: StartRequest,
  chosen: readonly PartitionBounds[] | Refusal,
): Start | Refusal | Promise<Start | Refusal> {
  if ("ok" in chosen) return chosen;
  const { view, query, partitions, otherwise, isolation } = request;
  const all = partitions.length === 0;
  if (query.timestamp !== undefined)
    return offsetsAt(services, { topic: view.name, chosen, text: query.timestamp }, request).then(
      (positions) => ("ok" in positions ? positions : { ok: true, all, positions, bounds: chosen }),
    );
  const { last } = query;
  const from = query.from ?? otherwise;
  const positions = chosen.map((bounds) => {
    const { partition, logStartOffset } = bounds;
    const end = readEnd(bounds, isolation);
    if (last !== undefined) return { partition, offset: Math.max(logStartOffset, end - last) };
    return { partition, offset: from === "earliest" ? logStartOffset : end };
  });
  return { ok: true, all, positions, bounds: chosen };
}

export async function offsetsAt(
  services: Services,
  { topic, chosen, text }: { topic: string; chosen: readonly PartitionBounds[]; text: string },
  { consistency, seen, isolation }: Partial<StartRequest> = {},
): Promise<readonly Position[] | Refusal> {
  const timestamp = parseTime(text);
  if (timestamp === null)
    return invalid(`timestamp must be ms or RFC 3339, from 1970 on, got "${text.slice(0, 80)}"`);
  const at = { timestamp };
  const wanted = chosen.map(({ partition }) => ({ topic, partition, at }));
  // All who search one topic share a place in the round.
  const found = await services.steps.overPartitions(topic, wanted, (some) =>
    services.broker.records.listOffsets(some, { consistency, seen, isolation }),
  );
  const positions: Position[] = [];
  for (const [i, place] of found.entries()) {
    if (!place.ok) return place;
    // Nothing is that young yet: what comes next is.
    const offset = place.offset < 0 ? readEnd(chosen[i], isolation) : place.offset;
    positions.push({ partition: place.partition, offset });
  }
  return positions;
}

const rfc3339 = /^\d{4}-\d{2}-\d{2}[Tt ]\d{2}:\d{2}:\d{2}(?:\.\d+)?(?:[Zz]|[ +-]\d{2}:\d{2})$/;

/** ms since the epoch, or null. */
export function parseTime(text: string): number | null {
  if (/^\d{1,16}$/.test(text)) {
    const value = Number(text);
    return Number.isSafeInteger(value) ? value : null;
  }
  if (!rfc3339.test(text)) return null;
  // The "+" of a time zone arrives as a space where it was not percent-encoded.
  const value = parseIsoTime(
    `${text.slice(0, 10)}T${text.slice(11).replace(" ", "+").toUpperCase()}`,
  );
  return value === null || value < 0 ? null : value;
}

/** 416 with both ends of the log: as the refusal tells them (another node may have refused), else as this node knows.
 *  */
export function outOfRange(
  services: Services,
  topic: string,
  { partition, offset }: Position,
  told: Refusal["members"] = {},
): Refusal {
  const bounds = services.broker.records.bounds(topic, [partition]);
  if ("ok" in bounds) return bounds;
  const found = bounds.find((one) => one.partition === partition);
  const { logStartOffset, logEndOffset, highWatermark } = newest(found ?? {}, told);
  const detail = `Cannot read ${topic}-${partition} at offset ${offset}: it holds ${logStartOffset} to ${logEndOffset} (end exclusive)`;
  const members = { partition, logStartOffset, highWatermark, logEndOffset };
  return refuse("offset_out_of_range", detail, { members });
}

/** The log start that an offset_out_of_range tells; null: the offset does not lie before it. To ask again might be to ask a
 *  deposed leader, which knows an older one. */
export function logStartBehind({ members }: Refusal, offset: number): number | null {
  const logStartOffset = Number(members?.["logStartOffset"]);
  return logStartOffset > offset ? logStartOffset : null;
}

/** Bounds only move on: of two tellings the larger number is the newer one. */
function newest(known: Partial<PartitionBounds>, told: NonNullable<Refusal["members"]>) {
  const later = (name: "logStartOffset" | "highWatermark" | "logEndOffset"): number => {
    const one = told[name];
    return Math.max(known[name] ?? 0, typeof one === "number" ? one : 0);
  };
  const [logStartOffset, highWatermark] = [later("logStartOffset"), later("highWatermark")];
  const logEndOffset = Math.max(later("logEndOffset"), highWatermark);
  return { logStartOffset, highWatermark, logEndOffset };
}

/** 404 that says how to make the topic: a command to paste. */
export function unknownTopic(call: RouteContext, topic = call.topic): Refusal {
  const { services, context } = call;
  const refusal = services.broker.topics.describe(topic);
  if ("ok" in refusal && refusal.code !== "unknown_topic_or_partition") return refusal;
  const fault = topicNameFault(topic);
  if (fault !== null)
    return refuse("unknown_topic_or_partition", `Such a topic cannot exist: ${fault}`);
  // A curl line would lack the key and the authority, which `rivulet` finds by itself.
  const { authorization, "user-agent": agent } = context.request.headers;
  if ("ok" in refusal && (authorization !== undefined || agent === "rivulet")) return refusal;
  const quoted = JSON.stringify({ name: topic }).replaceAll("'", "\\u0027");
  const detail = `Topic ${JSON.stringify(topic)} does not exist; create it: curl --json '${quoted}' ${reachedAt(context)}/v1/topics`;
  return refuse("unknown_topic_or_partition", detail);
}

export function tooManyToTail(count: number): Refusal | null {
  if (count <= limits.tailPartitionsMax) return null;
  const { tailPartitionsMax } = limits;
  const detail = `One tail follows at most ${tailPartitionsMax} partitions of a topic, got ${count}; name some: /v1/topics/{topic}/tail?partition=0&partition=1`;
  return refuse("invalid_request", detail, { members: { partitionsMax: tailPartitionsMax } });
}
