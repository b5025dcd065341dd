// GET /v1/tail: one tail of many topics, by WebSocket or as server-sent events. The route; the rest is loaded at its first call.

import { loadOnRequest } from "../../../src/late-load.ts";
import { headerNames, mediaTypes } from "../../contract/names.ts";
import { eventSourceFields } from "../event-source.ts";
import { readFields } from "../positions.ts";
import type { RouteContext } from "../route-context.ts";
import { route, type Fields } from "../route.ts";
import { tailFields, tailHeaders } from "../tail.ts";

const loadAnswer = loadOnRequest(() => import("./answer.ts"));

export const creditMax = 1_000_000;

const { offset: _ofOne, partition: _ofOneTopic, ...ofAnyTopic } = readFields;

const query = {
  topic: { schema: { type: "string", description: "Given again for more" }, repeated: true },
  pattern: {
    schema: {
      type: "string",
      description:
        "In place of topic: all whose whole name matches (RE2) and that the caller may read, also those that are made later",
    },
  },
  ...ofAnyTopic,
  credit: {
    schema: {
      type: "integer",
      minimum: 0,
      maximum: creditMax,
      description:
        'WebSocket: so many messages of records come, and as many more as each {"credit": n} allows. Left out: as many as the socket takes',
    },
  },
  ticket: tailFields.ticket,
  ...eventSourceFields,
} as const satisfies Fields;

export type ManyTopicsCall = RouteContext<typeof query, typeof tailHeaders>;

export const manyTopicsRoute = route({
  id: "tailTopics",
  method: "GET",
  path: "/v1/tail",
  summary: "Follow many topics live, by name or by pattern (WebSocket, or server-sent events)",
  action: "read",
  resource: "topic",
  of: "each",
  byKey: true,
  quota: "consumer_byte_rate",
  query,
  headers: tailHeaders,
  answers: {
    101: {
      description:
        "A WebSocket of JSON messages, each with `type` (records, checkpoint, added, deleted, gap, problem) and `cursor`",
      shape: null,
    },
    200: {
      description: `The same messages as unnamed events; the cursor is their id, for ${headerNames.lastEventId}`,
      shape: null,
      mediaType: mediaTypes.events,
    },
  },
  handle: async (call) => await (await loadAnswer()).answerManyTopics(call),
});
