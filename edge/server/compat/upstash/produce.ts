// Upstash's ways to write: a message in the path, messages in the body, and any body as a webhook.
//
// Promise: a request with a message that is malformed or forbidden writes none.

import { encodeUtf8 } from "../../../../src/bytes/unicode.ts";
import { Fault, granted } from "../../../../src/errors.ts";
import { limits } from "../../../../src/limits.ts";
import { objectOf, text, type Reader } from "../../../../src/registry/json-fields.ts";
import { headerNames } from "../../../contract/names.ts";
import type { RecordInput } from "../../record-json.ts";
import type { RouteContext } from "../../route-context.ts";
import { checkMembers } from "../../validate.ts";
import { webhookRecord } from "../../webhook.ts";
import { admit, append, newRecord, writableTopic } from "../kafka-rest/append.ts";
import { listUpTo, natural, recordsBody, type RawJson } from "../kafka-rest/json-body.ts";
import { about, type Operation, type RestCall } from "../kafka-rest/operation.ts";

export const produceOperations: readonly Operation[] = [
  ["GET /produce/{topic}/{message}", "write", "topic", produceFromPath],
  ["GET|POST /produce/{topic}", "write", "topic", produceFromBody],
  ["GET|POST /produce", "write", "topics", produceFromBody],
  ["GET|POST /webhook", "write", "topics", produceFromWebhook],
];

interface Message {
  readonly topic: string;
  readonly record: RecordInput;
}

/** A string's own text; any other value as JSON. */
const textOf = (value: unknown): string => (value as RawJson).string ?? (value as RawJson).compact;
const data: Reader<Uint8Array> = (value) => encodeUtf8(textOf(value));

const readPair = objectOf({ key: textOf, value: data });

function readHeader(sent: unknown, at: string) {
  const { key, value = null } = readPair(sent, at);
  if (key === undefined) throw new Fault("invalid_request", "A header must have a key");
  checkMembers(sent, ["key", "value"]);
  return [key, value] as const;
}

const messageReaders = {
  topic: text,
  partition: natural,
  timestamp: natural,
  key: data,
  value: data,
  headers: listUpTo(limits.headersPerRecordMax, readHeader),
};
const readMessage = objectOf(messageReaders);
/** Who sends on a message that was read sends its offset too. */
const messageMembers = [...Object.keys(messageReaders), "offset"];

async function produceFromPath({ http, params, query }: RestCall) {
  const key = query.get("key");
  const value = encodeUtf8(params["message"]);
  const record = newRecord({ key: key === null ? null : encodeUtf8(key), value });
  http.charge("producer_byte_rate", http.context.request.target.length);
  const [receipt] = await produce(http, [{ topic: http.topic, record }]);
  return http.json(200, receipt);
}

async function produceFromBody({ http }: RestCall) {
  const body = await recordsBody(http, ["key", "value"]);
  const all = listUpTo(limits.recordsPerRequestMax, (sent, at) => ({ sent, at }));
  const messages = await http.map(all([body].flat(), "the messages"), ({ sent, at }): Message => {
    const { topic = http.topic, headers = [], ...parts } = readMessage(sent, at);
    if (topic === "") throw new Fault("invalid_request", "A message must name its topic");
    if (!Object.hasOwn(sent as object, "value"))
      throw new Fault("invalid_request", "A message must have a value; null is a tombstone");
    // With a misspelt key or partition it would be written elsewhere.
    checkMembers(sent, messageMembers);
    return { topic, record: newRecord({ ...parts, headers }) };
  });
  return http.json(200, await produce(http, messages));
}

async function produceFromWebhook({ http: opened, query }: RestCall) {
  const topic = query.get("topic");
  if (topic === null) throw new Fault("invalid_request", "The query must name a topic");
  const http = about(opened, "topic", topic);
  const { headers, request } = http.context;
  const body = request.body === null ? new Uint8Array(0) : granted(await http.body());
  // The query is this operation's own, and may hold a password.
  const context = { headers, search: "" };
  const none = { key: undefined, keyBase64: undefined, timestamp: undefined };
  const header = { [headerNames.recordHeaders]: undefined };
  const { records } = granted(webhookRecord({ context, query: none, header, mediaType: "" }, body));
  const [receipt] = await produce(http, [{ topic, record: records[0] }]);
  return http.json(200, receipt);
}

/** Receipts in the order of the messages. Throws a Fault for the first that was not written. */
async function produce(http: RouteContext, messages: readonly Message[]) {
  const byTopic = Map.groupBy(messages, ({ topic }) => topic);
  if (byTopic.size > limits.commitTopicsMax)
    throw new Fault("invalid_request", `A request may write to ${limits.commitTopicsMax} topics`);
  const calls = Array.from(byTopic.keys(), (topic) => about(http, "topic", topic));
  const writes = [];
  for (const call of calls) {
    const records = byTopic.get(call.topic)!.map(({ record }) => record);
    const view = await writableTopic(call, records);
    await admit(call, view, records);
    writes.push({ call, view, records });
  }
  const written = await Promise.all(writes.map((one) => append(one.call, one.view, one.records)));
  const outcomes = new Map(calls.map(({ topic }, at) => [topic, written[at].values()]));
  const others = written.flat().filter(({ ok }) => ok).length;
  return messages.map(({ topic }) => {
    const outcome = outcomes.get(topic)!.next().value!;
    if (!outcome.ok)
      throw new Fault(outcome.code, `${outcome.detail} (${others} other messages were written)`);
    const { partition, offset, timestamp } = outcome;
    return { topic, partition, offset, timestamp };
  });
}
