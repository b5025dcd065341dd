// Topics: create, ensure, describe, list, partitions, configs, offsets, delete. Thin: parse, one broker call, encode.

import type { HttpAnswer } from "../http/message.ts";
import type {
  ConfigEntry,
  NewTopic,
  OffsetSpec,
  PartitionDescription,
  SeenOffset,
  TopicDescription,
} from "../../src/broker/broker.ts";
import { restrictionOf } from "../../src/derived-placement.ts";
import { checkTopicConfigs } from "../../src/cluster/topic-settings.ts";
import { refuse, type Refusal } from "../../src/errors.ts";
import { limits } from "../../src/limits.ts";
import { headerNames } from "../contract/names.ts";
import { offsetSchema, type BodyTypes } from "../contract/schemas.ts";
import { prefixOf } from "./request-context.ts";
import type { RouteContext } from "./route-context.ts";
import { setOnlineHeader, unknownPartition } from "./placement.ts";
import { parseTime, unknownTopic } from "./positions.ts";
import { route, type Fields, type Route } from "./route.ts";
import { partitionCountOf } from "./throttling.ts";

/** Of every list. */
export const listFields = {
  limit: { schema: { type: "integer", minimum: 1, maximum: limits.listPageMax, default: 100 } },
  after: { schema: { type: "string", description: "`next` of the page before" } },
} as const satisfies Fields;

/** Of lists by name. */
export const nameListFields = {
  ...listFields,
  prefix: { schema: { type: "string" } },
  contains: { schema: { type: "string", description: "A part of the name, in any case" } },
} as const satisfies Fields;

const topicListFields = {
  ...nameListFields,
  internal: { schema: { type: "boolean", default: false } },
} as const satisfies Fields;

const offsetsFields = {
  at: {
    schema: { type: "string", description: "earliest, latest, ms since the epoch, or RFC 3339" },
    required: true,
  },
} as const satisfies Fields;

const deleteRecordsFields = {
  before: { schema: { ...offsetSchema, description: "First offset that stays" }, required: true },
} as const satisfies Fields;

const described = {
  200: { description: "The topic", shape: "Topic", headers: [headerNames.online] },
} as const;

export const topicRoutes: readonly Route[] = [
  route({
    id: "createTopic",
    method: "POST",
    path: "/v1/topics",
    summary: "Create a topic",
    quota: "controller_mutation_rate",
    action: "create",
    resource: "named_in_body",
    json: "NewTopic",
    answers: { 201: { description: "Created", shape: "Topic" } },
    handle: createTopic,
  }),
  route({
    id: "listTopics",
    method: "GET",
    path: "/v1/topics",
    summary: "List topics by name",
    action: "describe",
    resource: "topic",
    of: "each",
    query: topicListFields,
    answers: { 200: { description: "One page", shape: "TopicList" } },
    handle(call) {
      const { prefix = "", after = "", limit = 100, internal = false } = call.query;
      const contains = call.query.contains?.toLowerCase();
      const query = { prefix, contains, after, limit, internal, shows: call.shows };
      const page = call.services.broker.topics.list(query);
      return call.json(200, {
        items: page.items.map((topic) => topicJson(call, topic)),
        next: page.next,
      });
    },
  }),
  route({
    id: "ensureTopic",
    method: "PUT",
    path: "/v1/topics/{topic}",
    summary: "Create a topic unless it is there as wanted",
    byNameOnly: true,
    optionalBody: true,
    quota: "controller_mutation_rate",
    action: "create",
    resource: "topic",
    bodies: { "application/json": "EnsureTopic" },
    answers: { ...described, 201: { description: "Created", shape: "Topic" } },
    handle: ensureTopic,
  }),
  route({
    id: "describeTopic",
    method: "GET",
    path: "/v1/topics/{topic}",
    summary: "Describe a topic",
    action: "describe",
    resource: "topic",
    answers: described,
    handle(call) {
      const topic = call.services.broker.topics.describe(call.topic);
      return "ok" in topic ? call.refuse(unknownTopic(call)) : tellTopic(call, 200, topic);
    },
  }),
  route({
    id: "addPartitions",
    method: "PATCH",
    path: "/v1/topics/{topic}",
    summary: "Raise the number of partitions",
    quota: "controller_mutation_rate",
    action: "alter",
    resource: "topic",
    json: "AddPartitions",
    answers: described,
    async handle(call, body) {
      const before = partitionCountOf(call);
      const raised = await call.services.broker.topics.addPartitions(
        call.topic,
        body.partitions,
        meantBy(call),
      );
      if (!("ok" in raised)) call.charge("controller_mutation_rate", raised.partitions - before);
      return answerTopic(call, raised);
    },
  }),
  route({
    id: "deleteTopic",
    method: "DELETE",
    path: "/v1/topics/{topic}",
    summary: "Delete a topic and its records",
    quota: "controller_mutation_rate",
    action: "delete",
    resource: "topic",
    answers: { 200: { description: "Deleted", shape: "Deleted" } },
    async handle(call) {
      call.charge("controller_mutation_rate", partitionCountOf(call));
      const outcome = await call.services.broker.topics.delete(call.topic, meantBy(call));
      return outcome.ok
        ? call.json(200, { name: call.topic, deleted: true })
        : call.refuse(outcome);
    },
  }),
  route({
    id: "listPartitions",
    method: "GET",
    path: "/v1/topics/{topic}/partitions",
    summary: "List a topic's partitions",
    action: "describe",
    resource: "topic",
    query: listFields,
    answers: { 200: { description: "One page", shape: "PartitionList" } },
    handle: listPartitions,
  }),
  route({
    id: "listConfigs",
    method: "GET",
    path: "/v1/topics/{topic}/configs",
    summary: "A topic's configs: value, source, and whether it has an effect",
    action: "describe_configs",
    resource: "topic",
    answers: { 200: { description: "All configs", shape: "ConfigList" } },
    handle(call) {
      const topic = call.services.broker.topics.describe(call.topic);
      if ("ok" in topic) return call.refuse(unknownTopic(call));
      return call.json(200, { items: topic.configs, next: null });
    },
  }),
  route({
    id: "alterConfigs",
    method: "PATCH",
    path: "/v1/topics/{topic}/configs",
    summary: "Set configs; null resets one",
    action: "alter_configs",
    resource: "topic",
    json: "AlterConfigs",
    answers: described,
    async handle(call, body) {
      const changes = configChanges(body);
      const meant = meantBy(call);
      const altered = await call.services.broker.topics.alterConfigs(call.topic, changes, meant);
      return answerTopic(call, call.lostTopic() ?? altered);
    },
  }),
  route({
    id: "listOffsets",
    method: "GET",
    path: "/v1/topics/{topic}/offsets",
    summary: "Each partition's offset at a time, the start or the end",
    action: "describe",
    resource: "topic",
    readsOffsets: true,
    query: offsetsFields,
    answers: { 200: { description: "One a partition", shape: "OffsetList" } },
    handle: listOffsets,
  }),
  route({
    id: "deleteRecords",
    method: "DELETE",
    path: "/v1/topics/{topic}/partitions/{partition}/records",
    summary: "Delete the records before an offset",
    action: "delete",
    resource: "topic",
    query: deleteRecordsFields,
    redirects: true,
    answers: { 200: { description: "Where the log starts now", shape: "LogStart" } },
    handle: deleteRecords,
  }),
];

function topicJson(call: RouteContext, topic: TopicDescription): unknown {
  const { name, topicId, partitions, replicationFactor, internal, restoredAt, configs } = topic;
  const shown = call.may("describe_configs", { type: "topic", name }) ? configs : [];
  const values = Object.fromEntries(shown.map((config) => [config.name, config.value]));
  const facts = { name, topicId, partitions, replicationFactor, internal, restoredAt };
  // Whoever may read the records must know where their copies may lie.
  return { ...facts, restriction: restrictionOf(configs), configs: values };
}

function answerTopic(call: RouteContext, outcome: TopicDescription | Refusal): HttpAnswer {
  return "ok" in outcome ? call.refuse(outcome) : tellTopic(call, 200, outcome);
}

/** The session that comes with it knows the topic with all its partitions. */
function tellTopic(call: RouteContext, status: number, topic: TopicDescription): HttpAnswer {
  call.setSessionHeader(topic.topicId, [{ partition: topic.partitions - 1, offset: 0 }]);
  setOnlineHeader(call, topic.name);
  return call.json(status, topicJson(call, topic));
}

function mapValues<A, B>(
  from: Readonly<Record<string, A>>,
  map: (value: A) => B,
): Record<string, B> {
  return Object.fromEntries(Object.entries(from).map(([name, value]) => [name, map(value)]));
}

function newTopic(name: string, body: BodyTypes["EnsureTopic"]): NewTopic {
  const { partitions, replicationFactor, configs } = body;
  return { name, partitions, replicationFactor, configs: configs && mapValues(configs, String) };
}

async function createTopic(call: RouteContext, body: BodyTypes["NewTopic"]): Promise<HttpAnswer> {
  const forbidden = call.forbidden("create", { type: "topic", name: body.name });
  if (forbidden !== null) return call.refuse(forbidden);
  const outcome = await call.services.broker.topics.create(newTopic(body.name, body));
  return "ok" in outcome ? call.refuse(outcome) : created(call, outcome);
}

function created(call: RouteContext, topic: TopicDescription): HttpAnswer {
  call.charge("controller_mutation_rate", topic.partitions);
  call.setHeader(
    "location",
    `${prefixOf(call.context)}/v1/topics/${encodeURIComponent(topic.name)}`,
  );
  return tellTopic(call, 201, topic);
}

async function ensureTopic(call: RouteContext): Promise<HttpAnswer> {
  const body = await call.optionalJsonBody("EnsureTopic");
  if (!body.ok) return call.refuse(body);
  return await ensure(call, newTopic(call.topic, body.value));
}

async function ensure(call: RouteContext, wanted: NewTopic): Promise<HttpAnswer> {
  const { broker } = call.services;
  const outcome = await broker.topics.create(wanted);
  if (!("ok" in outcome)) return created(call, outcome);
  if (outcome.code !== "topic_already_exists") return call.refuse(outcome);
  // Comparing tells what is there.
  const topic = { type: "topic", name: call.topic } as const;
  const forbidden =
    call.forbidden("describe", topic) ??
    (wanted.configs === undefined ? null : call.forbidden("describe_configs", topic));
  if (forbidden !== null) return call.refuse(forbidden);
  const found = broker.topics.describe(call.topic);
  // It was there, and was deleted at once.
  if ("ok" in found) return await ensure(call, wanted);
  const canonical = checkTopicConfigs(wanted.name, wanted.configs ?? {});
  if (!canonical.ok) return call.refuse(canonical);
  const differences = differencesOf({ ...wanted, configs: canonical.values }, found);
  if (differences.length === 0) return tellTopic(call, 200, found);
  const detail = `Topic ${call.topic} is there and differs: ${differences.join("; ")}`;
  return call.refuse(refuse("topic_already_exists", detail));
}

/** PUT without a body wants the defaults. */
function differencesOf(wanted: NewTopic, found: TopicDescription): readonly string[] {
  const differences: string[] = [];
  type Compared = string | number | undefined;
  const compare = (name: string, want: Compared, have: Compared): void => {
    if (want !== undefined && want !== have)
      differences.push(`${name} is ${have ?? "unknown"}, wanted ${want}`);
  };
  compare("partitions", wanted.partitions, found.partitions);
  compare("replicationFactor", wanted.replicationFactor, found.replicationFactor);
  const configs = new Map(found.configs.map((config: ConfigEntry) => [config.name, config.value]));
  for (const [name, value] of Object.entries(wanted.configs ?? {})) {
    compare(name, value, configs.get(name));
  }
  return differences;
}

async function listPartitions(call: RouteContext<typeof listFields>): Promise<HttpAnswer> {
  const found = await call.services.broker.topics.describePartitions(call.topic);
  if ("ok" in found) return call.refuse(unknownTopic(call));
  const { limit = 100, after = "-1" } = call.query;
  if (!/^(?:-1|\d{1,9})$/.test(after)) {
    return call.refuse(refuse("invalid_request", "after must be the `next` of the page before"));
  }
  const rest = found.slice(Number(after) + 1);
  const items = rest.slice(0, limit).map((one) => asSeenBy(call, one));
  const next = rest.length > limit ? String(items.at(-1)!.partition) : null;
  return call.json(200, { items, next });
}

/** A description waits for no leader. Where none has told, the caller's session may know more than this node. */
function asSeenBy({ session }: RouteContext, known: PartitionDescription): PartitionDescription {
  if (known.inSyncReplicas.length > 0) return known;
  const seen = session?.offsets?.get(known.partition) ?? 0;
  return { ...known, highWatermark: Math.max(known.highWatermark, seen) };
}

async function listOffsets(call: RouteContext<typeof offsetsFields>): Promise<HttpAnswer> {
  const { broker } = call.services;
  const view = broker.topics.named(call.topic);
  if (view === null) return call.refuse(unknownTopic(call));
  const text = call.query.at ?? "";
  const timestamp = parseTime(text);
  if (timestamp === null && text !== "earliest" && text !== "latest") {
    const detail = "at must be earliest, latest, or a time from 1970 on, as ms or RFC 3339";
    return call.refuse(refuse("invalid_request", detail));
  }
  const at: OffsetSpec = timestamp === null ? (text as "earliest" | "latest") : { timestamp };
  const { name: topic, partitions } = view;
  const wanted = Array.from({ length: partitions }, (_, partition) => ({ topic, partition, at }));
  const found = await call.services.steps.overPartitions(
    call.context.request.address,
    wanted,
    (some) => broker.records.listOffsets(some, { consistency: call.consistency, seen: call.seen }),
  );
  const items: unknown[] = [];
  const seen: SeenOffset[] = [];
  for (const place of found) {
    if (!place.ok) return call.refuse(place);
    const { partition, offset } = place;
    // A record was found there, or the log begins or ends there.
    seen.push({ partition, offset: place.timestamp < 0 ? Math.max(offset, 0) : offset + 1 });
    items.push({ partition, offset: nullable(offset), timestamp: nullable(place.timestamp) });
  }
  call.setSessionHeader(view.topicId, seen);
  return call.json(200, { items, next: null });
}

const nullable = (value: number): number | null => (value < 0 ? null : value);

async function deleteRecords(call: RouteContext<typeof deleteRecordsFields>): Promise<HttpAnswer> {
  const { broker } = call.services;
  const view = broker.topics.named(call.topic);
  if (view === null) return call.refuse(unknownTopic(call));
  if (call.partition >= view.partitions) {
    return call.refuse(unknownPartition(call.topic, call.partition, view));
  }
  const outcome = await broker.records.deleteRecords(
    call.topic,
    call.partition,
    call.query.before ?? 0,
  );
  if (!outcome.ok) return call.refuse(outcome);
  const { logStartOffset } = outcome;
  return call.json(200, { partition: call.partition, logStartOffset });
}

/** Values as text; null resets. */
export function configChanges(
  body: BodyTypes["AlterConfigs"],
): Readonly<Record<string, string | null>> {
  return mapValues(body, (value) => (value === null ? null : String(value)));
}

const meantBy = ({ topicId }: RouteContext) => ({ topicId: topicId || undefined });
