// The Durable Streams protocol below /compat/durable-streams: its operations, the right that each asks for, and its errors.
// Loaded at the first request for it.

import type { Action } from "../../../../src/authorize.ts";
import { checkedPath, topicOf } from "../../../../src/durable-streams/names.ts";
import { Rejection, statuses } from "../../../../src/durable-streams/rejection.ts";
import { codes, Fault, granted } from "../../../../src/errors.ts";
import type { HttpAnswer } from "../../../http/message.ts";
import { auditChange } from "../../audit-change.ts";
import { answerCompat, undeclared } from "../../compat-route.ts";
import type { RequestContext } from "../../request-context.ts";
import { respond } from "../../response-headers.ts";
import type { RouteContext } from "../../route-context.ts";
import type { Method, Route } from "../../route.ts";
import { nodePart, type Services } from "../../services.ts";
import { decoded, streamsRoot, type Call } from "./call.ts";
import { durableStreamsPath } from "./path.ts";
import { describeStream, readStream } from "./reads.ts";
import * as subscriptions from "./subscriptions.ts";
import { appendToStream, createStream, deleteStream } from "./writes.ts";

/** A right is on the group of a subscription's id, or else on a stream's topic. "token": the wake's own token is the proof. */
type Right = Action | "public" | "token";
type Handler = (call: Call) => Promise<HttpAnswer>;
/** "audited": a change, though it needs only the right to read. */
type Operation = readonly [line: string, right: Right, handle: Handler, audit?: "audited"];

export const operations: readonly Operation[] = [
  ["GET __ds/jwks.json", "public", subscriptions.keys],
  ["PUT __ds/subscriptions/{id}", "read", subscriptions.create, "audited"],
  ["GET __ds/subscriptions/{id}", "describe", subscriptions.describe],
  ["DELETE __ds/subscriptions/{id}", "delete", subscriptions.remove],
  ["POST __ds/subscriptions/{id}/streams", "read", subscriptions.addStreams, "audited"],
  ["DELETE __ds/subscriptions/{id}/streams/{path}", "read", subscriptions.removeStream, "audited"],
  ["POST __ds/subscriptions/{id}/claim", "read", subscriptions.claim],
  ["POST __ds/subscriptions/{id}/callback", "token", subscriptions.acknowledge],
  ["POST __ds/subscriptions/{id}/ack", "token", subscriptions.acknowledge],
  ["POST __ds/subscriptions/{id}/release", "token", subscriptions.release],
  ["PUT {path}", "create", createStream],
  ["POST {path}", "write", appendToStream],
  ["GET {path}", "read", readStream],
  ["HEAD {path}", "describe", describeStream],
  ["DELETE {path}", "delete", deleteStream],
];

const table = operations.map((operation) => {
  const [line, right] = operation;
  const [method, path] = line.split(" ");
  const template = path.replace("{id}", "(?<id>[^/]+)").replace("{path}", "(?!__ds/)(?<path>.+)");
  const pattern = new RegExp(`^${durableStreamsPath}${streamsRoot}${template}$`);
  const isOpen = right === "public" || right === "token";
  const route: Route = {
    id: "durable-streams",
    method: (method === "HEAD" ? "GET" : method) as Method,
    path: durableStreamsPath,
    summary: line,
    action: isOpen ? "describe" : right,
    mayUndo: right === "read" && method !== "GET",
    resource: isOpen ? "public" : path.includes("{id}") ? "group" : "topic",
    ...(isOpen ? {} : { of: "each" }),
    ...undeclared,
    handle: (http) => run(http, operation, pattern),
  };
  return { pattern, route, right, isHead: method === "HEAD" };
});

/** HEAD is an operation of its own here, so its row comes before that of GET. */
const headTable = table.toSorted((a, b) => Number(b.isHead) - Number(a.isHead));
const notFound = `Streams lie below ${durableStreamsPath}${streamsRoot}`;

/** Rejects only for a bug. */
export async function answerDurableStreams(
  services: Services,
  context: RequestContext,
): Promise<HttpAnswer> {
  // A stream may be of any type, text/html too, and must never become a page of the console's origin.
  context.ownHeaders["content-security-policy"] = "sandbox; default-src 'none'";
  context.ownHeaders["cross-origin-resource-policy"] = "same-origin";
  context.ownHeaders["cache-control"] = "no-store";
  try {
    const rows = context.request.method === "HEAD" ? headTable : table;
    return await answerCompat(services, withoutWakeToken(context), { table: rows, notFound });
  } catch (thrown) {
    if (thrown instanceof Rejection) return failure(context, statuses[thrown.code], thrown);
    if (!(thrown instanceof Fault)) throw thrown;
    if (thrown.retryable) context.ownHeaders["retry-after"] ??= "1";
    const members = { side_effects: thrown.sideEffects };
    const error = { code: thrown.code.toUpperCase(), message: thrown.message, members };
    return failure(context, codes[thrown.code].http, error);
  }
}

/** The node's own check would count such a token as a failed login. It stays in the request's headers. */
function withoutWakeToken(context: RequestContext): RequestContext {
  if (!table.some(({ right, pattern }) => right === "token" && pattern.test(context.path)))
    return context;
  const { authorization: _token, ...headers } = context.headers;
  return Object.assign(context, { headers });
}

async function run(http: RouteContext, [, right, handle, audit]: Operation, pattern: RegExp) {
  const named = pattern.exec(http.context.path)?.groups ?? {};
  const path = named["path"] === undefined ? "" : checkedPath(decoded(named["path"]));
  const id = named["id"] === undefined ? "" : subscriptions.checkedId(decoded(named["id"]));
  if (right !== "public" && right !== "token") {
    const type = id === "" ? "topic" : "group";
    granted(http.forbiddenThroughout({ type, name: id === "" ? topicOf(path) : id }));
  }
  granted(http.services.broker.levels.refusal("Durable Streams", 3));
  const durable = await nodePart(http.services, "durableStreams")();
  const answer = await handle({ http, durable, path, id });
  if (audit === "audited") auditChange(http);
  return answer;
}

function failure(
  context: RequestContext,
  status: number,
  { code, message, members }: Pick<Rejection, "message" | "members"> & { readonly code: string },
): HttpAnswer {
  const body = JSON.stringify({ error: { code, message, ...members } });
  return respond(context, { status, type: "application/json" }, body);
}
