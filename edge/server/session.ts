// Requests that want more than this node has at once: what a session saw, or a topic that was made a moment ago.
//
//   metadata   what is committed comes first, where the answer shows it, or names what is not known here
//   records    reads of partitions that the session knows wait for them, or ask a majority (broker.reach())
//   age        `local` and `bounded` find out how old the replicas of this region are
//   the whole  a read that names no partitions needs metadata that is as fresh as its records (whole-topic.ts)
//
// Promise: a topic that was made through another node is waited for, never 404; only partitions that are read are
// waited for. Left to others: the token (contract/session.ts), which each answer tells by
// RouteContext.setSessionHeader().

import { refuse, type Refusal } from "../../src/errors.ts";
import type { Cursor } from "../../src/records/cursor.ts";
import { headerNames } from "../contract/names.ts";
import { mergeSessions, parseSession, sessionSchema, type Session } from "../contract/session.ts";
import { openRoute, type RouteContext } from "./route-context.ts";
import type { Route } from "./route.ts";
import type { Services } from "./services.ts";
import { faultsOf, shown } from "./validate.ts";
import { setAgeHeader, type RequestContext } from "./request-context.ts";
import {
  cursorOf,
  metadataAgeMs,
  partitionsOf,
  partitionsRead,
  readsWholeTopic,
} from "./whole-topic.ts";

/** Whether openRouteBehind() may come to more. Cost: three look-ups, and reading a cursor. */
export function wantsMore(
  services: Services,
  context: RequestContext,
  call: RouteContext | Refusal,
): boolean {
  if (context.headers[headerNames.session] !== undefined) return true;
  return (
    lacksMetadata(services, call) ||
    (!("ok" in call) && (wantsAge(call) || wantsConfirmation(call)))
  );
}

function lacksMetadata(services: Services, call: RouteContext | Refusal): boolean {
  if ("ok" in call) return call.code === "unknown_topic_id";
  const { topic, partition, consistency, route } = call;
  if (showsMetadata(route) && (consistency === "linearizable" || isOverBound(call))) return true;
  if (topic === "") return false;
  if (readsLogs(route) && namesUnknown(services, cursorOf(call))) return true;
  if (consistency === "local") return false;
  const view = services.broker.topics.named(topic);
  // Writes look for their topic themselves, for they may have to create it.
  if (view === null) return route.action !== "write";
  if (!readsLogs(route)) return partition >= view.partitions;
  return partitionsOf(call).some((one) => one >= view.partitions);
}

/** Of a description or a list. A read of the logs counts the metadata's age with theirs. */
function isOverBound({ route, ageMsMax, services }: RouteContext): boolean {
  if (ageMsMax === undefined || readsLogs(route)) return false;
  return services.broker.cluster.metadataAgeMs() > ageMsMax;
}

/** The cursor has a topic or a partition that this node may not have heard of yet. */
export function namesUnknown({ broker }: Services, cursor: Cursor | null): boolean {
  if (cursor === null) return false;
  const count = broker.topics.withId(cursor.topicId)?.partitions ?? 0;
  return cursor.positions.some(({ partition }) => partition >= count);
}

/** The call of a route, once this node has what is wanted; or why it cannot be answered. */
export async function openRouteBehind(
  services: Services,
  context: RequestContext,
  { route, first }: { readonly route: Route; readonly first: RouteContext | Refusal },
): Promise<RouteContext | Refusal> {
  const sessions = sessionsOf(context);
  if ("ok" in sessions) return sessions;
  // Offsets show nothing of the metadata but the number of partitions, and a session names the last one.
  const isAtHome = !("ok" in first) && wantsAge(first);
  const isBehind =
    lacksMetadata(services, first) ||
    sessions.some((session) => (showsMetadata(route) && !isAtHome) || !knows(services, session));
  if (isBehind) {
    const caughtUp = await services.broker.cluster.catchUp();
    if (!caughtUp.ok) return caughtUp;
  }
  const call = isBehind ? openRoute(services, context, route) : first;
  if ("ok" in call) return call;
  const topicId = services.broker.topics.named(call.topic)?.topicId;
  for (const session of sessions)
    if (session.topicId === topicId) call.session = mergeSessions(call.session, session);
  const ageMs = wantsAge(call)
    ? Math.max(
        metadataAgeMs(call),
        (await services.broker.records.age(call.topic, partitionsRead(call))).ms,
      )
    : null;
  // Not "leader": one that was deposed during a long pause would answer with less than the bound promises.
  if (ageMs !== null && call.ageMsMax !== undefined)
    call.consistency = ageMs <= call.ageMsMax ? "local" : "linearizable";
  // Such a session does not name its partitions: a stream of lines may have gone to one that is not known here.
  if (call.session?.offsets === null && readsLogs(route)) call.consistency = "linearizable";
  call.confirmsMetadata = !isBehind && wantsConfirmation(call);
  const refusal = readsLogs(route) ? await reach(call) : null;
  if (ageMs !== null && call.consistency === "local") setAgeHeader(context, ageMs);
  return refusal ?? call.lostTopic() ?? call;
}

/** For tails and polls, which come back for what they miss: among regions `local`, unless the replicas lag while their
 *  leaders can be asked. */
export async function followingConsistency(
  call: RouteContext,
  read: readonly { readonly topic: string; readonly partitions: readonly number[] }[],
): Promise<RouteContext["consistency"]> {
  const { context, consistency, ageMsMax } = call;
  const { broker } = call.services;
  const isLocal = consistency === "local";
  if (!isLocal && (consistency !== undefined || !broker.cluster.spansRegions())) return consistency;
  const metadataMs = read.some(({ partitions }) => partitions.length === 0)
    ? metadataAgeMs(call)
    : 0;
  const ages = await Promise.all(
    read.map(({ topic, partitions }) => broker.records.age(topic, partitions)),
  );
  const ageMs = Math.max(metadataMs, ...ages.map(({ ms }) => ms));
  const isOld = ageMsMax === undefined ? ages.some(({ lags }) => lags) : ageMs > ageMsMax;
  if (isOld && !isLocal) return ageMsMax === undefined ? undefined : "linearizable";
  setAgeHeader(context, ageMs);
  return "local";
}

/** An age opens the logs and wakes their leaders, which a look at a topic or its configs must not. */
function wantsAge({ route, topic, consistency, ageMsMax }: RouteContext): boolean {
  if (consistency !== "local" && ageMsMax === undefined) return false;
  return readsLogs(route) && topic !== "";
}

function wantsConfirmation(call: RouteContext): boolean {
  if (call.consistency !== "linearizable") return false;
  return readsLogs(call.route) && call.topic !== "" && readsWholeTopic(call);
}

/** Records or offsets. A topic's description must come also while one of its partitions has no leader. */
function readsLogs({ method, action, readsOffsets }: Route): boolean {
  return method === "GET" && (action === "read" || readsOffsets === true);
}

/** Topics, partitions and configs, not records. */
function showsMetadata({ method, action, resource }: Route): boolean {
  return method === "GET" && action !== "read" && resource !== "public";
}

function sessionsOf({ headers }: RequestContext): readonly Session[] | Refusal {
  const text = headers[headerNames.session];
  if (text === undefined) return [];
  if (faultsOf(sessionSchema, text, headerNames.session).length === 0)
    return text.split(",").map(parseSession);
  const detail = `Rivulet-Session must be that of an earlier answer, unchanged, or several joined by commas; got ${shown(text)}`;
  return refuse("invalid_request", detail);
}

function knows({ broker }: Services, { topicId, offsets }: Session): boolean {
  const view = broker.topics.withId(topicId);
  if (view === null) return false;
  for (const partition of offsets?.keys() ?? []) if (partition >= view.partitions) return false;
  return true;
}

async function reach(call: RouteContext): Promise<Refusal | null> {
  const offsets = call.seen;
  if (offsets === undefined) return null;
  const read = new Set(partitionsRead(call));
  const seen = [...offsets]
    .map(([partition, offset]) => ({ partition, offset }))
    .filter(({ partition }) => read.size === 0 || read.has(partition));
  const reads = await call.services.broker.records.reach(call.topic, seen, call.consistency);
  if (typeof reads === "object") return reads;
  call.consistency = reads;
  return null;
}
