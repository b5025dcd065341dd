// How far topics reach, and how much was written to them lately: for plots that need nothing else to run.
//
// Left to others: counting (src/broker/stats.ts), the live stream (live-stats.ts).

import { catchUpWith } from "../../src/broker/late-metadata.ts";
import type { HttpAnswer } from "../http/message.ts";
import type { TopicEnds, TopicWritten, Written } from "../../src/broker/stats.ts";
import { refuse, type Refusal } from "../../src/errors.ts";
import { mediaTypes } from "../contract/names.ts";
import { eventSourceFields } from "./event-source.ts";
import type { RouteContext } from "./route-context.ts";
import { route, type Fields, type Route } from "./route.ts";
import { unknownTopic } from "./positions.ts";
import { respondWithEvents } from "./tail.ts";
import { listFields } from "./topics.ts";
import { whileAllowed } from "./while-allowed.ts";

/** Topics with their history in one answer: a thousand numbers each. */
const historiesMax = 100;
/** Partitions of one topic that come with a history of their own. */
const partitionHistoriesMax = 200;
/** Partitions of one answer. */
const partitionsMax = 1_000;
/** Topics that one live stream shows. */
const liveTopicsMax = 1_000;

const topicField = {
  schema: { type: "string", description: "Only these topics" },
  repeated: true,
} as const;

const statsFields = {
  topic: topicField,
  step: {
    schema: {
      type: "string",
      enum: ["second", "minute"],
      default: "second",
      description: "The last ten minutes by second, or the last day by minute",
    },
  },
  prefix: { schema: { type: "string" } },
  after: listFields.after,
  limit: { schema: { type: "integer", minimum: 1, maximum: historiesMax, default: historiesMax } },
} as const satisfies Fields;

const liveFields = { topic: topicField, ...eventSourceFields } as const satisfies Fields;

export const statsRoutes: readonly Route[] = [
  route({
    id: "getStats",
    method: "GET",
    path: "/v1/stats",
    summary: "How far topics reach, and how much was written to them lately",
    action: "describe",
    resource: "topic",
    of: "each",
    query: statsFields,
    answers: { 200: { description: "One page, by topic", shape: "Stats" } },
    handle: getStats,
  }),
  route({
    id: "followStats",
    method: "GET",
    path: "/v1/stats/live",
    summary: "How far topics reach, once a second (server-sent events)",
    action: "describe",
    resource: "topic",
    of: "each",
    query: liveFields,
    answers: {
      200: {
        description: `An event a second, unnamed: LiveStats. Without \`topic\`: the first ${liveTopicsMax} by name`,
        shape: "LiveStats",
        mediaType: mediaTypes.events,
      },
    },
    handle: followStats,
  }),
];

async function getStats(call: RouteContext<typeof statsFields>): Promise<HttpAnswer> {
  const { broker } = call.services;
  const { topic, step = "second", prefix = "", after = "", limit = historiesMax } = call.query;
  const refusal = await refusalOfTopics(call, topic ?? [], historiesMax);
  if (refusal !== null) return call.refuse(refusal);
  const all = { prefix, after, limit: limit + 1, internal: false, shows: call.shows };
  const found =
    topic === undefined
      ? broker.topics.list(all).items.map(({ name }) => name)
      : [...new Set(topic)].filter((name) => name.startsWith(prefix) && name > after).sort();
  const names = found.slice(0, limit);
  const [ends, history] = await Promise.all([
    broker.stats.ends(names),
    broker.stats.written(names, step),
  ]);
  const byName = new Map(history.topics.map((one) => [one.topic, one]));
  const isOnly = names.length === 1;
  return call.json(200, {
    at: history.at,
    stepMs: step === "second" ? 1_000 : 60_000,
    items: topicsNow(ends).map((now) => withHistory(now, byName.get(now.topic), isOnly)),
    next: found.length > limit ? names.at(-1) : null,
  });
}

async function followStats(call: RouteContext<typeof liveFields>): Promise<HttpAnswer> {
  const { topic = null } = call.query;
  const refusal = await refusalOfTopics(call, topic ?? [], liveTopicsMax);
  if (refusal !== null) return call.refuse(refusal);
  const { services, context } = call;
  const names = (): readonly string[] => {
    if (topic !== null) return topic;
    const all = { prefix: "", after: "", limit: liveTopicsMax, internal: false, shows: call.shows };
    const { items } = services.broker.topics.list(all);
    return items.map(({ name }) => name);
  };
  // A feed is shared only by callers who are shown the same topics.
  const { principal, host, narrowed } = call.caller;
  const subject = { key: JSON.stringify(topic ?? { principal, host, narrowed }), names };
  const body = whileAllowed(
    call,
    (line) =>
      services.liveStats.connect(services, subject, { address: context.request.address, line }),
    () => call.forbiddenTopics("describe", topic ?? []),
  );
  return respondWithEvents(call, body);
}

async function refusalOfTopics(
  call: RouteContext,
  names: readonly string[],
  max: number,
): Promise<Refusal | null> {
  if (names.length > max)
    return refuse("invalid_request", `At most ${max} topics can be asked for, got ${names.length}`);
  const forbidden = call.forbiddenTopics("describe", names);
  if (forbidden !== null) return forbidden;
  const caughtUp = await catchUpWith(
    call.services.broker,
    names.map((topic) => ({ topic })),
  );
  if (!caughtUp.ok) return caughtUp;
  const unknown = names.find((name) => call.services.broker.topics.named(name) === null);
  return unknown === undefined ? null : unknownTopic(call, unknown);
}

export interface TopicNow {
  readonly topic: string;
  readonly records: number;
  readonly kept: number;
  readonly bytes: number;
  readonly offlinePartitions?: number;
  readonly partitions?: readonly {
    readonly highWatermark: number;
    readonly bytes: number;
    readonly offline?: boolean;
  }[];
}

const sum = (numbers: readonly number[]): number => numbers.reduce((all, one) => all + one, 0);

/** As they are shown: without partitions where there are too many. */
export function topicsNow(topics: readonly TopicEnds[]): readonly TopicNow[] {
  const isWide = sum(topics.map(({ ends }) => ends.length)) > partitionsMax;
  return topics.map(({ topic, ends, bytes, kept, offline }) => {
    const now = {
      topic,
      records: sum(ends),
      kept,
      bytes: sum(bytes),
      ...(offline.size > 0 && { offlinePartitions: offline.size }),
    };
    if (isWide) return now;
    const partitions = ends.map((highWatermark, i) => ({
      highWatermark,
      bytes: bytes[i],
      ...(offline.has(i) && { offline: true }),
    }));
    return { ...now, partitions };
  });
}

function withHistory(now: TopicNow, history: TopicWritten | undefined, isOnly: boolean): unknown {
  const written = history === undefined ? { records: [], bytes: [] } : writtenJson(history.written);
  const own = history?.partitions ?? null;
  if (!isOnly || own === null || own.length > partitionHistoriesMax) return { ...now, written };
  // Partitions may have come between the two looks.
  const each = now.partitions?.map((one, i) =>
    i in own ? { ...one, written: writtenJson(own[i]) } : one,
  );
  return { ...now, written, partitions: each };
}

function writtenJson({ records, bytes }: Written): unknown {
  return { records: [...records], bytes: Array.from(bytes, Math.round) };
}
