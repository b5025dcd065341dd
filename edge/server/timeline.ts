// Where a partition's log stood at given times, and how old given offsets are: many look-ups for one plot.
//
// Promise: a replica at this node answers what it has, the leader the rest; a record that answers several questions is
// looked up once; other requests have their turn between two look-ups. Left to others: bounding how many are asked for.

import type { Refusal } from "../../src/errors.ts";
import type { RouteContext } from "./route-context.ts";

/** Of one request: a plot of more partitions gets fewer points. */
export const lookupsMax = 5_000;
/** Partitions that are looked at side by side: a leader may be a round trip away. */
const partitionsAtOnce = 8;

export interface TimelineLog {
  readonly topic: string;
  readonly partition: number;
  readonly logStartOffset: number;
  readonly highWatermark: number;
}

/** A record; or the high watermark, at timestamp Infinity. */
export interface Point {
  readonly offset: number;
  readonly timestamp: number;
}

/** For each value the first record whose timestamp, or offset, is at least that. */
export async function pointsAt(
  call: RouteContext,
  log: TimelineLog,
  { by, values }: { readonly by: keyof Point; readonly values: readonly number[] },
): Promise<readonly Point[] | Refusal> {
  const points: Point[] = [];
  for (const [i, value] of values.entries()) {
    const last = points.at(-1);
    const isKnown = last !== undefined && values[i - 1] <= value && value <= last[by];
    const at = by === "offset" ? { offset: value } : { timestamp: value };
    const point = isKnown ? last : await find(call, log, at);
    if ("ok" in point) return point;
    points.push(point);
  }
  return points;
}

/** The results in order, or the first refusal. */
export async function mapLogs<T extends readonly unknown[]>(
  logs: readonly TimelineLog[],
  look: (log: TimelineLog, index: number) => Promise<T | Refusal>,
): Promise<readonly T[] | Refusal> {
  const results: T[] = [];
  for (let first = 0; first < logs.length; first += partitionsAtOnce) {
    const some = logs.slice(first, first + partitionsAtOnce);
    for (const result of await Promise.all(some.map((log, i) => look(log, first + i)))) {
      if ("ok" in result) return result;
      results.push(result);
    }
  }
  return results;
}

async function find(
  { services, context, consistency: wanted, seen }: RouteContext,
  { topic, partition, logStartOffset, highWatermark }: TimelineLog,
  at: Pick<Point, "offset"> | Pick<Point, "timestamp">,
): Promise<Point | Refusal> {
  const end = { offset: highWatermark, timestamp: Infinity };
  if (Math.max(logStartOffset, "offset" in at ? at.offset : 0) >= highWatermark) return end;
  await services.steps.next(context.request.address);
  const ask = async (consistency: "local" | "leader") =>
    (
      await services.broker.records.listOffsets([{ topic, partition, at }], {
        consistency,
        seen,
        isolation: "uncommitted",
      })
    )[0];
  let found = await ask("local");
  if (wanted !== "local" && !(found.ok && found.offset >= logStartOffset))
    found = await ask("leader");
  if (!found.ok) return found;
  const { offset, timestamp } = found;
  return offset < 0 || offset >= highWatermark ? end : { offset, timestamp };
}
