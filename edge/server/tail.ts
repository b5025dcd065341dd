// GET /v1/topics/{t}/tail: server-sent events with exact resume. The route.

import { Buffer } from "node:buffer";
import { refuse } from "../../src/errors.ts";
import type { HttpAnswer, LiveBody, LiveLine, LiveSource } from "../http/message.ts";
import { problemEvent } from "./problem.ts";
import { headerNames, mediaTypes, retryLine } from "../contract/names.ts";
import { eventSourceFields, lastEventIdOf } from "./event-source.ts";
import { withCommentsIfImpatient } from "./impatient-readers.ts";
import { respond } from "./response-headers.ts";
import type { RouteContext } from "./route-context.ts";
import { readCursor } from "../../src/records/cursor.ts";
import { readFields, resolveStart, tooManyToTail, unknownTopic } from "./positions.ts";
import { filterOf } from "./record-filter.ts";
import { route, type Fields, type Route } from "./route.ts";
import { followingConsistency } from "./session.ts";
import { TailConnection, type TailLine, type TailStart } from "./tail-connection.ts";
import type { TailEnd } from "./tail-reader.ts";
import { whileAllowed } from "./while-allowed.ts";
import { partitionsOf, partitionsRead } from "./whole-topic.ts";
import { shownAs } from "./record-text.ts";

export const tailHeaders = {
  [headerNames.lastEventId]: {
    schema: {
      type: "string",
      description: "The cursor behind the last event; wins over cursor and from",
    },
  },
} as const satisfies Fields;

export const tailFields = {
  ...readFields,
  ticket: {
    schema: { type: "string", description: "From POST /v1/tickets, in place of Authorization" },
  },
  ...eventSourceFields,
} as const satisfies Fields;

type TailCall = RouteContext<typeof tailFields, typeof tailHeaders>;

export const tailRoutes: readonly Route[] = [
  route({
    id: "tailTopic",
    method: "GET",
    path: "/v1/topics/{topic}/tail",
    summary: "Follow a topic live (server-sent events)",
    anyOrigin: true,
    action: "read",
    resource: "topic",
    byKey: true,
    query: tailFields,
    headers: tailHeaders,
    answers: {
      200: {
        description:
          "One record an event, unnamed; its id is the cursor behind it. Named events: checkpoint (an id alone), gap, problem, end",
        shape: null,
        mediaType: mediaTypes.events,
      },
      204: { description: "The topic of Last-Event-ID was deleted: do not come back", shape: null },
    },
    handle: handleTail,
  }),
];

async function handleTail(call: TailCall): Promise<HttpAnswer> {
  const { services } = call;
  if (call.context.headers["sec-websocket-key"] !== undefined)
    return call.refuse(refuse("invalid_request", `WebSockets are at /v1/tail?topic=${call.topic}`));
  const lastEventId = lastEventIdOf(call);
  const view = services.broker.topics.named(call.topic);
  if (view === null) {
    return lastEventId === undefined ? call.refuse(unknownTopic(call)) : gone(call);
  }
  const filter = filterOf(call);
  if (filter !== null && "ok" in filter) return call.refuse(filter);
  const shown = shownAs(call.query);
  if (!shown.ok) return call.refuse(shown);
  const start = await resolveStart(services, {
    view,
    query: lastEventId === undefined ? call.query : { cursor: lastEventId },
    partitions: partitionsOf(call),
    otherwise: "latest",
    filter,
    consistency: await followingConsistency(call, [
      { topic: view.name, partitions: partitionsRead(call) },
    ]),
    seen: call.seen,
    isolation: call.isolation,
  });
  if (!start.ok) return call.refuse(start);
  const tooMany = tooManyToTail(start.positions.length);
  if (tooMany !== null) return call.refuse(tooMany);
  const { name: topic, topicId } = view;
  const { positions } = start;
  const partitions = start.all ? null : positions.map(({ partition }) => partition);
  // A cursor asks no leader, and a client that is let in again never tries another node. An EventSource would give up at a 503.
  if (
    call.query.cursor !== undefined &&
    lastEventId === undefined &&
    call.consistency !== "local"
  ) {
    const cutOff = await services.broker.records.cutOff(topic, partitions ?? []);
    if (cutOff !== null) return call.refuse(cutOff);
  }
  const { decode = false, isolation = "committed" } = call.query;
  const decodeFor = decode ? call.caller : undefined;
  const subject = { topic, topicId, as: shown.as, decodeFor, isolation, filter, partitions };
  const body: LiveBody = (line) => follow(call, line, { subject, positions });
  return respondWithEvents(call, whileAllowed(call, body));
}

/** An EventSource stops coming back at 204. */
function gone(call: TailCall): HttpAnswer {
  const { context } = call;
  if (readCursor(lastEventIdOf(call) ?? "") === null) {
    return call.refuse(unknownTopic(call));
  }
  return respond(context, { status: 204, type: null }, null);
}

export function respondWithEvents(call: RouteContext, body: LiveBody): HttpAnswer {
  call.setHeader("cache-control", "no-cache, no-transform");
  // Proxies that hold back what is small would hold back the tail.
  call.setHeader("x-accel-buffering", "no");
  return respond(
    call.context,
    { status: 200, type: mediaTypes.events },
    withCommentsIfImpatient(call, body),
  );
}

const greeting = Buffer.from(retryLine());

function follow({ services, context }: TailCall, to: LiveLine, start: TailStart): LiveSource {
  const { requestId } = context;
  let [hasRoom, isGreeted] = [false, false];
  const line: TailLine = {
    hasRoom: () => hasRoom,
    send({ bytes }) {
      hasRoom = to.write(isGreeted ? bytes : Buffer.concat([greeting, bytes]));
      isGreeted = true;
    },
    end(why) {
      if (why !== null) to.write(Buffer.from(lastEvent(why, requestId)));
      to.end();
    },
  };
  const tail = new TailConnection(services, context, { ...start, line });
  return {
    drained() {
      hasRoom = true;
      tail.flow();
    },
    left: () => tail.left(),
  };
}

function lastEvent({ over }: TailEnd, requestId: string): string {
  return over === "deleted"
    ? `event: end\ndata: {"reason":"topic_deleted"}\n\n`
    : problemEvent(over, requestId);
}
