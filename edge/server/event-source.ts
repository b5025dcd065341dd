// What EventSource libraries add to a query by themselves. Every GET of server-sent events takes it.

import { headerNames } from "../contract/names.ts";
import type { Fields, Parsed } from "./route.ts";

/** Libraries that cannot set headers put it into the query, some again at each reconnect. */
const lastEventIdField = {
  schema: { type: "string", description: "As the header Last-Event-ID; the last one counts" },
  repeated: true,
} as const;

export const eventSourceFields = {
  lastEventId: lastEventIdField,
  "Last-Event-ID": lastEventIdField,
  evs_buffer_size_limit: {
    schema: { type: "string", description: "Ignored; eventsource-polyfill adds it" },
  },
  stream: { schema: { type: "string", description: "Ignored; Go's r3labs/sse adds it" } },
} as const satisfies Fields;

export interface EventsCall {
  readonly header: { readonly [headerNames.lastEventId]: string | undefined };
  readonly query: Parsed<typeof eventSourceFields>;
}

/** undefined: a first connection, at which some send an empty one. */
export function lastEventIdOf({ header, query }: EventsCall): string | undefined {
  const asked = query.lastEventId ?? query["Last-Event-ID"];
  return header[headerNames.lastEventId] || asked?.at(-1) || undefined;
}
