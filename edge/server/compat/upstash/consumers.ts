// Upstash's consumers: an instance is made by its first request for messages, which each time says what it reads.

import { isDeepStrictEqual } from "node:util";
import { ownerOf } from "../../../../src/authorize.ts";
import { Fault, granted } from "../../../../src/errors.ts";
import { flag, objectOf, oneOf, text } from "../../../../src/registry/json-fields.ts";
import type { RouteContext } from "../../route-context.ts";
import { byTopic } from "../../group-requests.ts";
import { consume } from "../kafka-rest/consume.ts";
import { Consumer, instancesOf, nowhere } from "../kafka-rest/consumer.ts";
import type { Reads, Settings } from "../kafka-rest/instances.ts";
import {
  listUpTo,
  natural,
  place,
  placedOffset,
  placesMax,
  smallBody,
} from "../kafka-rest/json-body.ts";
import type { Operation, RestCall } from "../kafka-rest/operation.ts";
import { committedAt, known, topicNamed } from "../kafka-rest/places.ts";
import { messageForm, placesOf, timeoutOf } from "./messages.ts";

export const consumerOperations: readonly Operation[] = [
  ["GET|POST /consume/{group}/{instance}", "read", "group", consumeMessages],
  ["GET /consume/{group}/{instance}/{topic}", "read", "group", consumeMessages],
  ["GET|POST /commit/{group}/{instance}", "read", "group", commit],
  ["GET|POST /committed/{group}/{instance}", "describe", "group", listCommitted],
  ["GET /committed/{group}/{instance}/{topic}/{partition}", "describe", "group", listCommitted],
  ["GET /consumers", "describe", "groups", listConsumers],
  ["POST|DELETE /delete-consumer/{group}/{instance}", "read", "group", deleteConsumer],
];

const defaults: Settings = { from: "latest", autoCommit: true, idleMsMax: 120_000 };
/** Those of a member's session. */
const [idleMsMin, idleMsMax] = [6_000, 1_800_000];
const success = { result: "Success", error: "", status: 200 };

const consumerOf = ({ http, params }: RestCall): Consumer =>
  new Consumer(http, "upstash", params["instance"]);

const readConsume = objectOf({ topic: text, topics: listUpTo(placesMax, text), timeout: natural });

async function consumeMessages(call: RestCall) {
  const { http, params } = call;
  const body = readConsume("topic" in params ? params : await smallBody(http), "The body");
  const topics = [...new Set([body.topic ?? [], body.topics ?? []].flat())].sort();
  if (topics.length === 0) throw new Fault("invalid_request", "The body must name topic or topics");
  granted(http.forbiddenTopics("read", topics));
  for (const topic of topics) await topicNamed(http, topic);
  const waitMs = timeoutOf(call, body.timeout);
  const consumer = consumerOf(call);
  await ensure(consumer, { kind: "topics", topics });
  return await consume(consumer, { form: messageForm, mediaType: "application/json", waitMs });
}

async function ensure(consumer: Consumer, reads: Reads): Promise<void> {
  for (;;) {
    const found = await consumer.find();
    const settings = settingsOf(consumer.http, found?.settings ?? defaults);
    if (found === undefined) {
      if (await consumer.create(settings, reads)) return;
    } else if (isDeepStrictEqual([found.settings, found.reads], [settings, reads])) return;
    else if ((await consumer.replace(found, { settings, reads })) !== undefined) return;
  }
}

const readFrom = oneOf(["earliest", "latest", "none"], "bad_request");

/** Kafka-Auto-Commit-Interval is met whatever it says: messages are committed as soon as they have gone out. */
function settingsOf({ context: { headers } }: RouteContext, before: Settings): Settings {
  const {
    "kafka-auto-offset-reset": from = before.from,
    "kafka-enable-auto-commit": autoCommit = before.autoCommit,
    "kafka-session-timeout-ms": session = before.idleMsMax,
  } = headers;
  const sessionMs = natural(session, "Kafka-Session-Timeout-Ms");
  if (sessionMs < idleMsMin || sessionMs > idleMsMax) {
    const detail = `Kafka-Session-Timeout-Ms must be ${idleMsMin} to ${idleMsMax}, got ${sessionMs}`;
    throw new Fault("invalid_request", detail);
  }
  return {
    from: readFrom(from, "Kafka-Auto-Offset-Reset"),
    autoCommit: flag(autoCommit, "Kafka-Enable-Auto-Commit"),
    idleMsMax: sessionMs,
  };
}

/** An offset is committed as it is given: it is that of the next message. Without a body: all that it has read. */
async function commit(call: RestCall) {
  const consumer = consumerOf(call);
  const given = await placesOf(call, placedOffset);
  if (given === null)
    await consumer.commitPositions(await consumer.standingOf(await consumer.get()));
  else {
    const offsets = await known(call.http, "read", given);
    const found = await consumer.find();
    await consumer.commit(found ? await consumer.standingOf(found) : nowhere, offsets);
  }
  return call.http.json(200, success);
}

async function listCommitted(call: RestCall) {
  const { http } = call;
  const places = await known(http, "describe", (await placesOf(call, place)) ?? []);
  // Behind the commit that follows its last answer.
  await consumerOf(call).find();
  const told = await committedAt(http, places, { isPassedOn: true });
  const offsets = told.map(({ topic, partition, offset }) => ({ topic, partition, offset }));
  return http.json(200, offsets);
}

/** The caller's own. */
async function listConsumers({ http }: RestCall) {
  const own = await (await instancesOf(http)).list({ api: "upstash", owner: ownerOf(http.caller) });
  const groups = [];
  for (const [name, members] of Map.groupBy(own, ({ group }) => group)) {
    if (!http.may("describe", { type: "group", name })) continue;
    const instances = [];
    for (const one of members) {
      const { held } = await new Consumer(http.inGroup(name), "upstash", one.name).standingOf(one);
      const topics = byTopic(held, ({ partition }) => partition);
      instances.push({
        name: one.name,
        topics: topics.map(({ topic, partitions }) => ({ topic, partitions })),
      });
    }
    groups.push({ name, instances });
  }
  return http.json(200, groups);
}

async function deleteConsumer(call: RestCall) {
  await consumerOf(call).delete();
  return call.http.json(200, success);
}
