// A read that names no partitions depends on the metadata too: the topic may have grown, or have been deleted or made again.
//
//   age           that of the metadata counts, if it is greater than the replicas'
//   linearizable  the controller is asked while the partitions' leaders are; if the topic has changed, it is read again
//
// Promise: a read that names its partitions needs no controller. Left to others: which reads are confirmed (session.ts).

import { refusalOf } from "../../src/errors.ts";
import { readCursor, type Cursor } from "../../src/records/cursor.ts";
import { headerNames } from "../contract/names.ts";
import type { HttpAnswer } from "../http/message.ts";
import { lastEventIdOf, type EventsCall } from "./event-source.ts";
import { endTurn, setAgeHeader } from "./request-context.ts";
import type { RouteContext } from "./route-context.ts";

/** What the routes that read have in common. */
interface ReadQuery {
  readonly partition?: readonly number[];
  readonly cursor?: string;
  readonly before?: string;
  readonly waitMs?: number;
}

/** Those that are asked for by path or query, each once; none: all, or the cursor's. */
export function partitionsOf({ partition, query }: RouteContext): readonly number[] {
  return partition >= 0 ? [partition] : [...new Set((query as ReadQuery).partition)];
}

/** By path, query or cursor; none: all. */
export function partitionsRead(call: RouteContext): readonly number[] {
  const named = partitionsOf(call);
  const cursor = named.length === 0 ? cursorOf(call) : null;
  return cursor?.all === false ? cursor.positions.map(({ partition }) => partition) : named;
}

export function readsWholeTopic(call: RouteContext): boolean {
  return partitionsRead(call).length === 0;
}

/** Where the read or tail goes on; null: at no valid cursor. */
export function cursorOf(call: RouteContext): Cursor | null {
  const { before, cursor = before } = call.query as ReadQuery;
  const text = lastEventIdOf(call as unknown as EventsCall) ?? cursor;
  return text === undefined ? null : readCursor(text);
}

/** Of the metadata that the read depends on. To be asked before the partitions are chosen: it may catch up meanwhile. */
export function metadataAgeMs(call: RouteContext): number {
  return readsWholeTopic(call) ? call.services.broker.cluster.metadataAgeMs() : 0;
}

/** For a page of history that a replica of this age has given. */
export function tellHistoryAge(call: RouteContext, ageMs: number): void {
  setAgeHeader(call.context, Math.max(ageMs, metadataAgeMs(call)));
}

/** The answer of `read` for the topic as it is committed; refuses as cluster.catchUp() does. */
export async function readConfirmed(
  call: RouteContext,
  read: (call: RouteContext) => HttpAnswer | Promise<HttpAnswer>,
): Promise<HttpAnswer> {
  const { context, topic } = call;
  const { cluster, topics } = call.services.broker;
  const confirming = cluster.catchUp().catch((thrown: unknown) => refusalOf(thrown));
  const [before, headers] = [topics.named(topic), { ...context.ownHeaders }];
  const early = mayWait(call) ? null : await read(call);
  // A page of history tells its age, and not where the topic ends. Further pages may reach that end.
  if (early !== null && !call.readsOn && headerNames.ageMs in context.ownHeaders) return early;
  endTurn(context);
  const confirmed = await confirming;
  const now = topics.named(topic);
  const isSame = now?.topicId === before?.topicId && now?.partitions === before?.partitions;
  if (early !== null && confirmed.ok && isSame) return early;
  if (early?.body instanceof ReadableStream) await early.body.cancel();
  for (const name of Object.keys(context.ownHeaders)) delete context.ownHeaders[name];
  Object.assign(context.ownHeaders, headers);
  const refusal = confirmed.ok ? call.lostTopic() : confirmed;
  return refusal === null ? await read(call) : call.refuse(refusal);
}

/** It would wait for the known partitions while a new one has records. */
function mayWait({ route, query }: RouteContext): boolean {
  return route.path.endsWith("/tail") || ((query as ReadQuery).waitMs ?? 0) > 0;
}
