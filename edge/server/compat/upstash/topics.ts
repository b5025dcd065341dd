// Upstash's operations that need no group: topics, offsets by time, and messages by offset.

import { faultOf, granted } from "../../../../src/errors.ts";
import { limits } from "../../../../src/limits.ts";
import { members, objectOf } from "../../../../src/registry/json-fields.ts";
import { hasMoved } from "../../group-page.ts";
import { takeHeavyTurn, weightOfPartitions } from "../../heavy-requests.ts";
import { LongPoll } from "../../long-poll.ts";
import { throttle } from "../../throttling.ts";
import { moved } from "../kafka-rest/consumer.ts";
import {
  listUpTo,
  natural,
  place,
  placedOffset,
  placesMax,
  smallBody,
} from "../kafka-rest/json-body.ts";
import type { Operation, RestCall } from "../kafka-rest/operation.ts";
import { known, offsetsAt, shownTopics } from "../kafka-rest/places.ts";
import { pageBytesMax, readRecordPage } from "../kafka-rest/record-page.ts";
import { messageForm, placesOf, timeoutOf } from "./messages.ts";

export const topicOperations: readonly Operation[] = [
  ["GET /topics", "describe", "topics", listTopics],
  ["GET|POST /offsets/{time}", "describe", "topics", listOffsets],
  ["GET /offsets/{time}/{topic}/{partition}", "describe", "topic", listOffsets],
  ["GET|POST /fetch", "read", "topics", fetchMessages],
  ["GET /fetch/{topic}/{partition}/{offset}", "read", "topic", fetchMessages],
];

function listTopics({ http }: RestCall) {
  const counts = shownTopics(http).map(({ name, partitions }) => [name, partitions]);
  return http.json(200, Object.fromEntries(counts));
}

async function listOffsets(call: RestCall) {
  const { http, params } = call;
  const { time } = params;
  const at =
    time === "earliest" || time === "latest" ? time : { timestamp: natural(time, "The time") };
  const places = await known(http, "describe", (await placesOf(call, place)) ?? []);
  granted(await takeHeavyTurn(http, { bytes: weightOfPartitions(places.length) }));
  const offsets = await offsetsAt(http, places, () => at);
  return http.json(
    200,
    places.map(({ topic, partition }, i) => ({ topic, partition, offset: offsets[i] })),
  );
}

const readFetch = objectOf({
  timeout: natural,
  topicPartitionOffsets: listUpTo(placesMax, placedOffset),
});

async function fetchMessages(call: RestCall) {
  const { http, params } = call;
  const body = members("topic" in params ? params : await smallBody(http), "The body");
  const { timeout, topicPartitionOffsets: listed = [] } = readFetch(body, "The body");
  const own = "topic" in body || listed.length === 0 ? [placedOffset(body, "The body")] : [];
  const places = await known(http, "read", [...own, ...listed]);
  granted(await throttle(http, "consumer_byte_rate"));
  const unreadable = () => http.forbiddenTopics("read", new Set(places.map(({ topic }) => topic)));
  granted(await takeHeavyTurn(http, { bytes: weightOfPartitions(places.length) }));
  const waitMs = Math.min(timeoutOf(call, timeout), limits.waitMsMax);
  const wait = new LongPoll(http, waitMs);
  const room = { maxBytes: pageBytesMax, minBytes: 1, signal: wait.signal };
  const { records, refused } = await wait.during(async () => {
    // A page may hold nothing but the markers of transactions, and the caller would ask for it again and again.
    for (let held = moved([], places); ;) {
      const page = await readRecordPage(http, {
        ...room,
        form: messageForm,
        held,
        waitMs: wait.leftMs,
      });
      if (page.records.length > 0 || !hasMoved(page, held)) return page;
      held = [...page.held];
      await http.step();
    }
  }, unreadable);
  granted(http.lapsed() ?? unreadable());
  if (records.length === 0 && refused.length > 0) throw faultOf(refused[0].refusal);
  return http.text(200, `[${records.join(",")}]`);
}
