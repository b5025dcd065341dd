// v2's consumer instances: made, subscribed or assigned, moved, read, committed and deleted.

import { Fault, granted } from "../../../../../src/errors.ts";
import { compilePattern } from "../../../../../src/name-pattern.ts";
import { RegistryError } from "../../../../../src/registry/errors.ts";
import {
  flag,
  int32,
  members,
  objectOf,
  oneOf,
  text,
  type Reader,
} from "../../../../../src/registry/json-fields.ts";
import { takeGroupTurn, weightOfPartitions } from "../../../heavy-requests.ts";
import type { RouteContext } from "../../../route-context.ts";
import { consume } from "../../kafka-rest/consume.ts";
import { Consumer, moved, type PlacedOffset } from "../../kafka-rest/consumer.ts";
import type { Reads } from "../../kafka-rest/instances.ts";
import {
  listUpTo,
  natural,
  place,
  placedOffset,
  placesMax,
  smallBody,
  type Place,
} from "../../kafka-rest/json-body.ts";
import type { Operation, RestCall } from "../../kafka-rest/operation.ts";
import { committedAt, keyOf, known, offsetsAt } from "../../kafka-rest/places.ts";
import { fail } from "../errors.ts";
import { linkTo } from "../links.ts";
import { exactObjectOf, instant } from "../record-fields.ts";
import { formats, recordsType, reply, type Format } from "./media-types.ts";
import { recordForm } from "./record-form.ts";

const instancePath = "/consumers/{group}/instances/{instance}";

export const consumerOperations: readonly Operation[] = [
  ["POST /consumers/{group}", "read", "group", createInstance],
  [`DELETE ${instancePath}`, "read", "group", deleteInstance],
  [`POST ${instancePath}/subscription`, "read", "group", subscribe],
  [`GET ${instancePath}/subscription`, "read", "group", getSubscription],
  [`DELETE ${instancePath}/subscription`, "read", "group", unsubscribe],
  [`POST ${instancePath}/assignments`, "read", "group", assign],
  [`GET ${instancePath}/assignments`, "read", "group", getAssignment],
  [`POST ${instancePath}/positions`, "read", "group", seek],
  [`POST ${instancePath}/positions/beginning`, "read", "group", (call) => seekTo(call, "earliest")],
  [`POST ${instancePath}/positions/end`, "read", "group", (call) => seekTo(call, "latest")],
  [`GET ${instancePath}/records`, "read", "group", getRecords],
  [`POST ${instancePath}/offsets`, "read", "group", commit],
  [`GET ${instancePath}/offsets`, "read", "group", getCommitted],
];

/** Confluent's consumer.instance.timeout.ms and consumer.request.timeout.ms. */
const [idleMsMax, usualWaitMs] = [300_000, 1_000];
/** That of a group's coordinator. */
const patternSizeMax = 500;

const consumerOf = ({ http, params }: RestCall): Consumer =>
  new Consumer(http, "rest-proxy", params["instance"]);

const bodyOf = async <T>(http: RouteContext, read: Reader<T>): Promise<T> =>
  read((await smallBody(http)) ?? {}, "The body");

const readPartitions = exactObjectOf({ partitions: listUpTo(placesMax, place) });

/** Other settings are ignored: Karapace's clients send some. */
const readConfig = objectOf({
  id: text,
  name: text,
  format: oneOf(formats, "unprocessable"),
  "auto.offset.reset": oneOf(["earliest", "latest", "none"], "unprocessable"),
  "auto.commit.enable": flag,
  "enable.auto.commit": flag,
  "fetch.min.bytes": (value, at) => (int32(value, at) === -1 ? 1 : natural(value, at)),
  "consumer.request.timeout.ms": natural,
});

async function createInstance({ http }: RestCall) {
  const config = await bodyOf(http, (body, at) => {
    try {
      return readConfig(body, at);
    } catch (thrown) {
      if (!(thrown instanceof Fault || thrown instanceof RegistryError)) throw thrown;
      return fail("invalid_consumer_config", `Invalid consumer configuration: ${thrown.message}`);
    }
  });
  const random = http.services.world.randomBytes(12).toHex();
  const name = config.id ?? config.name ?? `rest-consumer-${random}`;
  if (name === "." || name === ".." || !name.isWellFormed())
    fail("invalid_consumer_config", "Invalid consumer configuration: no URL could say that name");
  const settings = {
    idleMsMax,
    format: config.format ?? "binary",
    from: config["auto.offset.reset"] ?? "latest",
    autoCommit: config["auto.commit.enable"] ?? config["enable.auto.commit"] ?? true,
    minBytes: config["fetch.min.bytes"],
    waitMs: config["consumer.request.timeout.ms"],
  };
  if (!(await new Consumer(http, "rest-proxy", name).create(settings, { kind: "nothing" }))) {
    // Confluent's words: scripts look for them instead of the code.
    const detail = `Consumer with specified consumer ID already exists in the specified consumer group. You have ${name} in ${http.group}`;
    fail("instance_exists", detail);
  }
  const uri = linkTo(http.context, ["consumers", http.group, "instances", name]);
  return reply(http, { instance_id: name, base_uri: uri });
}

async function deleteInstance(call: RestCall) {
  await consumerOf(call).delete();
  return reply(call.http);
}

const readSubscription = exactObjectOf({ topics: listUpTo(placesMax, text), topic_pattern: text });

async function subscribe(call: RestCall) {
  const { http } = call;
  const { topics, topic_pattern: pattern } = await bodyOf(http, readSubscription);
  if (topics !== undefined && pattern !== undefined) exclusive();
  if (pattern !== undefined) {
    const fault = pattern === "" ? "it is empty" : compilePattern(pattern, patternSizeMax);
    if (typeof fault === "string") fail("unprocessable", `Cannot take topic_pattern: ${fault}`);
    await switchTo(call, { kind: "pattern", pattern });
  } else if (topics !== undefined) {
    granted(http.forbiddenTopics("read", topics));
    await switchTo(call, { kind: "topics", topics: [...new Set(topics)] });
  } else return await unsubscribe(call);
  return reply(http);
}

async function assign(call: RestCall) {
  const { partitions } = await bodyOf(call.http, readPartitions);
  if (partitions === undefined) return await unsubscribe(call);
  await known(call.http, "read", partitions);
  const distinct = new Map(partitions.map((one) => [keyOf(one), one]));
  await switchTo(call, { kind: "partitions", partitions: [...distinct.values()] });
  return reply(call.http);
}

/** It keeps its positions in what it goes on reading. */
async function switchTo(call: RestCall, reads: Reads): Promise<void> {
  const consumer = consumerOf(call);
  await consumer.change(async (instance) => {
    if (instance.reads.kind !== "nothing" && instance.reads.kind !== reads.kind) exclusive();
    if (reads.kind !== "partitions") return { reads };
    const kept = new Set(reads.partitions.map(keyOf));
    const held = (await consumer.standingOf(instance)).held.filter((one) => kept.has(keyOf(one)));
    return { reads, token: consumer.tokenOf({ epoch: 0, held }) };
  });
}

function exclusive(): never {
  fail(
    "illegal_state",
    "Illegal state: topics, a pattern and partitions are mutually exclusive; delete the subscription first",
  );
}

async function unsubscribe(call: RestCall) {
  await consumerOf(call).unsubscribe();
  return reply(call.http);
}

/** Of a pattern: the topics of which it has partitions. */
async function getSubscription(call: RestCall) {
  const consumer = consumerOf(call);
  const instance = await consumer.get();
  const { reads } = instance;
  if (reads.kind !== "pattern")
    return reply(call.http, { topics: reads.kind === "topics" ? reads.topics : [] });
  const { held } = await consumer.standingOf(instance);
  return reply(call.http, { topics: [...new Set(held.map(({ topic }) => topic))].sort() });
}

async function getAssignment(call: RestCall) {
  const consumer = consumerOf(call);
  const instance = await consumer.get();
  const { reads } = instance;
  const own =
    reads.kind === "partitions" ? reads.partitions : await consumer.assignmentOf(instance);
  const partitions = own.map(({ topic, partition }) => ({ topic, partition }));
  return reply(call.http, { partitions });
}

const placedTime: Reader<Place & { readonly timestamp: number }> = (value, at) => {
  return { ...place(value, at), timestamp: instant(members(value, at)["timestamp"], "timestamp") };
};

const readSeek = exactObjectOf({
  offsets: listUpTo(placesMax, placedOffset),
  timestamps: listUpTo(placesMax, placedTime),
});

async function seek(call: RestCall) {
  const { http } = call;
  const { offsets = [], timestamps = [] } = await bodyOf(http, readSeek);
  return await move(call, [...offsets, ...timestamps], async () => {
    const timed = await known(http, "read", timestamps);
    // The ends first: a record that is written after the search must not lie before them.
    const ends = await offsetsAt(http, timed, () => "latest");
    const found = await offsetsAt(http, timed, ({ timestamp }) => ({ timestamp }));
    return [
      ...(await known(http, "read", offsets)),
      ...timed.map((one, i) => ({ ...one, offset: found[i] < 0 ? ends[i] : found[i] })),
    ];
  });
}

/** Without partitions: all that it has. */
async function seekTo(call: RestCall, at: "earliest" | "latest") {
  const { http } = call;
  const { partitions = [] } = await bodyOf(http, readPartitions);
  return await move(call, partitions, async (own) => {
    const places = await known(http, "read", partitions.length > 0 ? partitions : own);
    const offsets = await offsetsAt(http, places, () => at);
    return places.map((one, i) => ({ ...one, offset: offsets[i] }));
  });
}

/** `targets` is asked if the instance has all of `named`; it is given all that it has. */
async function move(
  call: RestCall,
  named: readonly Place[],
  targets: (own: readonly Place[]) => Promise<readonly PlacedOffset[]>,
) {
  const consumer = consumerOf(call);
  granted(await takeGroupTurn(call.http, weightOfPartitions(named.length)));
  await consumer.change(async (instance) => {
    const standing = await consumer.standingOf(instance);
    const own = await consumer.assignmentOf(instance);
    const keys = new Set(own.map(keyOf));
    const strange = named.find((one) => !keys.has(keyOf(one)));
    if (strange !== undefined)
      fail("illegal_state", `Illegal state: ${keyOf(strange)} is not assigned to the instance`);
    return { ...standing, held: moved(standing.held, await targets(own)) };
  });
  return reply(call.http);
}

async function getRecords(call: RestCall) {
  const { http, query } = call;
  const consumer = consumerOf(call);
  const { format = "binary", waitMs = usualWaitMs } = (await consumer.get()).settings;
  const positive = (name: string): number | undefined => {
    const given = query.get(name) ?? "-1";
    return given === "-1" ? undefined : natural(given, name);
  };
  return await consume(consumer, {
    form: recordForm(format as Format),
    mediaType: recordsType(http.context, format),
    waitMs: positive("timeout") ?? waitMs,
    maxBytes: positive("max_bytes") || undefined,
  });
}

const readCommit = exactObjectOf({
  offsets: listUpTo(placesMax, (value, at) => {
    return { ...placedOffset(value, at), ...objectOf({ metadata: text })(value, at) };
  }),
});

/** An offset is that of the last record that is done. Without a list: all that it has read; an empty list is nothing. */
async function commit(call: RestCall) {
  const { http } = call;
  const body = await bodyOf(http, members);
  const { offsets = [] } = readCommit(body, "The body");
  const consumer = consumerOf(call);
  const standing = await consumer.standingOf(await consumer.get());
  if (!Array.isArray(body["offsets"])) await consumer.commitPositions(standing);
  else {
    // No larger than at the Kafka port: tokens and mirrors take only safe integers.
    const next = offsets.map((one) => {
      return { ...one, offset: Math.min(one.offset + 1, Number.MAX_SAFE_INTEGER) };
    });
    await consumer.commit(standing, await known(http, "read", next));
  }
  return reply(http, []);
}

/** Partitions come in the body of this GET. fetch cannot send one: without it, all that the instance has. */
async function getCommitted(call: RestCall) {
  const { http } = call;
  const { partitions } = await bodyOf(http, readPartitions);
  const consumer = consumerOf(call);
  const instance = await consumer.get();
  const wanted = partitions ?? (await consumer.assignmentOf(instance));
  const told = await committedAt(http, await known(http, "describe", wanted), { isPassedOn: true });
  const offsets = told
    .filter(({ offset }) => offset >= 0)
    .map(({ topic, partition, offset, metadata }) => ({ topic, partition, offset, metadata }));
  return reply(http, { offsets });
}
