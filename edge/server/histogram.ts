// GET /v1/topics/{topic}/histogram: how much was written when, as far back as the log reaches.
//
// A bucket is the distance between the offsets at its two ends, so the cost goes with buckets and partitions, not with
// records. Hence it counts what was written: also what compaction has removed since, and transactions' markers; and a
// record that is older than one before it counts with that one, which is where a seek by time finds it.

import { refuse, type Refusal } from "../../src/errors.ts";
import type { HttpAnswer } from "../http/message.ts";
import { unknownPartition } from "./placement.ts";
import { boundsOf, parseTime, readFields, unknownTopic } from "./positions.ts";
import type { RouteContext } from "./route-context.ts";
import { route, type Fields, type Route } from "./route.ts";
import { lookupsMax, mapLogs, pointsAt, type TimelineLog } from "./timeline.ts";

const time = "ms since the epoch, or RFC 3339";

const histogramFields = {
  buckets: {
    schema: {
      type: "integer",
      minimum: 1,
      maximum: 1_000,
      default: 120,
      description: `Fewer come where buckets times partitions with records is above ${lookupsMax}`,
    },
  },
  from: { schema: { type: "string", description: `${time}; default: the first record` } },
  to: { schema: { type: "string", description: `Exclusive; ${time}; default: now` } },
  partition: readFields.partition,
} as const satisfies Fields;

type HistogramCall = RouteContext<typeof histogramFields>;

export const histogramRoute: Route = route({
  id: "getHistogram",
  method: "GET",
  path: "/v1/topics/{topic}/histogram",
  summary: "How many records were written when, by their timestamps",
  action: "describe",
  readsOffsets: true,
  resource: "topic",
  query: histogramFields,
  answers: { 200: { description: "Buckets of equal length", shape: "Histogram" } },
  handle: getHistogram,
});

async function getHistogram(call: HistogramCall): Promise<HttpAnswer> {
  const logs = await logsOf(call);
  if ("ok" in logs) return call.refuse(logs);
  const range = await rangeOf(call, logs);
  if ("ok" in range) return call.refuse(range);
  const { from, to } = range;
  const { buckets = histogramFields.buckets.schema.default } = call.query;
  const length = Math.min(buckets, Math.ceil(lookupsMax / logs.length));
  const values = Array.from(
    { length: length + 1 },
    (_, i) => from + Math.ceil(((to - from) * i) / length),
  );
  const edges = await mapLogs(logs, (log) => pointsAt(call, log, { by: "timestamp", values }));
  if ("ok" in edges) return call.refuse(edges);
  const counts = Array.from({ length }, (_, i) =>
    edges.reduce((sum, points) => sum + Math.max(0, points[i + 1].offset - points[i].offset), 0),
  );
  return call.json(200, { from, to, counts });
}

/** Those that are asked for and hold something. */
async function logsOf(call: HistogramCall): Promise<readonly TimelineLog[] | Refusal> {
  const { services, consistency, topic } = call;
  const view = services.broker.topics.named(topic);
  if (view === null) return unknownTopic(call);
  const partitions = [...new Set(call.query.partition)];
  const beyond = partitions.find((partition) => partition >= view.partitions);
  if (beyond !== undefined) return unknownPartition(topic, beyond, view);
  const bounds = await boundsOf(services, { view, partitions, consistency, seen: call.seen });
  if ("ok" in bounds) return bounds;
  return bounds
    .filter((one) => one.highWatermark > one.logStartOffset)
    .map((one) => ({ topic, ...one }));
}

async function rangeOf(
  call: HistogramCall,
  logs: readonly TimelineLog[],
): Promise<{ readonly from: number; readonly to: number } | Refusal> {
  const { query, services } = call;
  const to = query.to === undefined ? services.world.now() + 1 : parseTime(query.to);
  const from = parseTime(query.from ?? "0");
  if (from === null || to === null) return refuse("invalid_request", `from and to must be ${time}`);
  if (from >= to) return refuse("invalid_request", `from must be before to, got ${from} and ${to}`);
  if (query.from !== undefined) return { from, to };
  const firsts = await mapLogs(logs, (log) =>
    pointsAt(call, log, { by: "timestamp", values: [0] }),
  );
  if ("ok" in firsts) return firsts;
  return { from: Math.min(to - 1, ...firsts.map(([first]) => first.timestamp)), to };
}
