// /v1/views: the tables that apps and queries keep, read at any node, once or live.
//
// Promise: who may read the topic view.NAME may read the view, and nothing else of its app. Left to others: the copies
// (src/views), what `where` and `order` mean (src/sql), the stream of events (view-events.ts).

import { Fault, refuse, type Refusal } from "../../src/errors.ts";
import { topicOfView, usualRowsMax, viewTopicPrefix } from "../../src/views/table.ts";
import { headerNames, mediaTypes } from "../contract/names.ts";
import type { HttpAnswer } from "../http/message.ts";
import { eventSourceFields, lastEventIdOf } from "./event-source.ts";
import type { RouteContext } from "./route-context.ts";
import { route, type Fields, type Route } from "./route.ts";
import { listFields } from "./topics.ts";
import { respondWithEvents } from "./tail.ts";
import { viewEvents } from "./view-events.ts";
import { whileAllowed } from "./while-allowed.ts";
import { nodePart } from "./services.ts";

const sqlText = { type: "string", maxLength: 4_000 } as const;

const choiceFields = {
  where: {
    schema: {
      ...sqlText,
      description: "A SQL condition on its columns: total > 100 and key = 'DE'",
    },
  },
  order: { schema: { ...sqlText, description: "As behind ORDER BY: total desc, key" } },
  limit: { schema: { type: "integer", minimum: 1, maximum: 10_000, default: usualRowsMax } },
} as const satisfies Fields;

const readFields = {
  ...choiceFields,
  offset: { schema: { type: "integer", minimum: 0, default: 0, description: "Rows to pass over" } },
} as const satisfies Fields;

const tailFields = {
  ...choiceFields,
  cursor: { schema: { type: "string", description: "The id of the last event that was applied" } },
  ticket: {
    schema: {
      type: "string",
      description: "From POST /v1/tickets for the topic view.NAME, in place of Authorization",
    },
  },
  ...eventSourceFields,
} as const satisfies Fields;

const tailHeaders = {
  [headerNames.lastEventId]: {
    schema: { type: "string", description: "As cursor, and wins over it" },
  },
} as const satisfies Fields;

const ofView = {
  method: "GET",
  action: "read",
  resource: "named_in_body",
  quota: "consumer_byte_rate",
} as const;

export const viewRoutes: readonly Route[] = [
  route({
    id: "listViews",
    method: "GET",
    path: "/v1/views",
    summary: "The views of all apps and queries",
    action: "describe",
    resource: "topic",
    of: "each",
    query: listFields,
    answers: { 200: { description: "One page, by name", shape: "ViewList" } },
    handle: listViews,
  }),
  route({
    ...ofView,
    id: "readView",
    path: "/v1/views/{name}",
    summary:
      "Rows of a view, with all that was committed before; needs read on the topic view.NAME",
    query: readFields,
    answers: { 200: { description: "As they were at the end of an epoch", shape: "ViewRows" } },
    handle: readView,
  }),
  route({
    ...ofView,
    id: "tailView",
    path: "/v1/views/{name}/tail",
    summary: "A view live (server-sent events); needs read on the topic view.NAME",
    query: tailFields,
    headers: tailHeaders,
    answers: {
      200: {
        description:
          "The event `rows` replaces all rows, `changes` sets or deletes some. With order or limit each event is `rows`, with the whole result; without them there is no limit",
        shape: "ViewEvent",
        mediaType: mediaTypes.events,
      },
    },
    handle: tailView,
  }),
];

async function listViews(call: RouteContext<typeof listFields>): Promise<HttpAnswer> {
  const { after, limit = listFields.limit.schema.default } = call.query;
  const wanted = {
    prefix: viewTopicPrefix,
    after: viewTopicPrefix + (after ?? ""),
    limit,
    internal: false,
  };
  const page = call.services.broker.topics.list({ ...wanted, shows: call.shows });
  const items = await Promise.all(page.items.map(({ name }) => listed(call, name)));
  return call.json(200, { items: items.flat(), next: page.next && nameOf(page.next) });
}

/** Nothing for a topic that no app has claimed. One that cannot be read must not hide the others. */
async function listed(call: RouteContext, topic: string): Promise<object[]> {
  const [name, views] = [nameOf(topic), await viewsOf(call)];
  if (call.services.broker.records.isOffline(topic, 0)) return [{ name, app: null }];
  try {
    const app = await views.appOf(name);
    return app === null ? [] : [{ name, app }];
  } catch (error) {
    if (!(error instanceof Fault)) throw error;
    return [{ name, app: null }];
  }
}

async function readView(call: RouteContext<typeof readFields>): Promise<HttpAnswer> {
  const refusal = refusalOf(call);
  if (refusal !== null) return call.refuse(refusal);
  const { limit = usualRowsMax, ...choice } = call.query;
  const views = await viewsOf(call);
  const { signal } = call.context.request;
  const asked = { ...choice, limit: limit + 1, signal, principal: call.caller.principal };
  const { view, rows } = await views.rows(call.name, asked);
  const columns = view.columns.map(({ name, type, key }) => ({ name, type, key }));
  const rest = JSON.stringify({
    name: view.name,
    columns,
    more: rows.length > limit,
    asOf: view.asOf,
  });
  const text = `{"rows":[${rows.slice(0, limit).join(",")}],${rest.slice(1)}\n`;
  call.charge("consumer_byte_rate", text.length);
  const lapsed = call.lapsed() ?? refusalOf(call);
  return lapsed === null ? call.text(200, text) : call.refuse(lapsed);
}

async function tailView(
  call: RouteContext<typeof tailFields, typeof tailHeaders>,
): Promise<HttpAnswer> {
  const refusal = refusalOf(call);
  if (refusal !== null) return call.refuse(refusal);
  const { where, order, limit } = call.query;
  const views = await viewsOf(call);
  const cursor = lastEventIdOf(call) ?? call.query.cursor;
  // What is wrong with the request is told as an answer, which stops an EventSource from coming back.
  const { principal } = call.caller;
  const tail = await views.tail(call.name, { where, order, limit, cursor, principal });
  const own = call as unknown as RouteContext;
  const events = viewEvents(own, (signal) => {
    const step = () => call.services.steps.next(call.context.request.address, { signal });
    return views.follow(call.name, tail, { signal, step });
  });
  const stillAllowed = (): Refusal | null =>
    call.may("read", topicOf(call)) ? null : refusalOf(call);
  return respondWithEvents(own, whileAllowed(own, events, stillAllowed));
}

const nameOf = (topic: string): string => topic.slice(viewTopicPrefix.length);

const topicOf = ({ name }: Pick<RouteContext, "name">) =>
  ({ type: "topic", name: topicOfView(name) }) as const;

function refusalOf(call: Pick<RouteContext, "name" | "forbidden">): Refusal | null {
  if (!/^[\w.-]{1,200}$/.test(call.name))
    return refuse(
      "invalid_request",
      'The name of a view is up to 200 letters, digits, ".", "_" and "-"',
    );
  return call.forbidden("read", topicOf(call));
}

const viewsOf = ({ services }: Pick<RouteContext, "services">) => nodePart(services, "views")();
