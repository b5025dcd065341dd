// One request as the door first sees it: its path, headers and id taken out once.

import { anonymous, type Caller } from "../../src/authorize.ts";
import type { Span } from "../../src/monitoring/tracer.ts";
import { Place } from "../../src/sockets/under-way.ts";
import { headerNames } from "../contract/names.ts";
import type { HeaderTable, HttpRequest } from "../http/message.ts";
import { bytesOfFields } from "../http/request-head.ts";
import type { ResponseHeaders } from "./response-headers.ts";
import type { Services } from "./services.ts";
import type { StepKind } from "./steps.ts";
import type { TargetTurn } from "./turns-by-target.ts";
import type { Turn } from "./turns.ts";

export interface RequestContext {
  readonly request: HttpRequest;
  /** As sent, percent-encoding and all. */
  readonly path: string;
  /** Behind the "?", or "". */
  readonly search: string;
  /** Lower-case names. A name that came twice has its values joined by ", ". */
  readonly headers: HeaderTable;
  readonly requestId: string;
  /** world.monotonic() */
  readonly startedAt: number;
  readonly heads: ResponseHeaders;
  /** Headers of this answer beside those that all have; completed by whoever answers. */
  readonly ownHeaders: Record<string, string>;
  /** Anonymous until authenticate.ts has found out more. */
  caller: Caller;
  /** What it holds until its handler has ended. A stream that goes on may put another here, and ends that itself. */
  place: Place;
  /** Of its large body, or of a large page; ends with the answer. */
  turn: Turn | null;
  /** Its turn and weight as a heavy request (heavy-requests.ts); ends with the answer. */
  heavy: { readonly turn: TargetTurn; readonly bytes: number; readonly ended?: () => void } | null;
  /** Of its steps (steps.ts). */
  stepKind: StepKind | undefined;
  /** Charged to producer_byte_rate as they were sent, and not yet set against records. */
  paidBytes: number;
  /** null: it is not traced. */
  span: Span | null;
}

/** W3C Trace Context: version, trace id, parent id, flags; a version to come may add to them. Ids of zeros are none. */
const saneTraceparent =
  /^(?:00(?=.{53}$)|(?!00|ff)[\da-f]{2})-(?!0{32})[\da-f]{32}-(?!0{16})[\da-f]{16}-[\da-f]{2}(?:-[\w-]{0,200})?$/;

/** The caller's trace as it goes into logs; null when it sent none, or nonsense. */
export function traceparentOf({ headers }: RequestContext): string | null {
  const text = headers[headerNames.traceparent];
  return text !== undefined && saneTraceparent.test(text) ? text : null;
}

/** Where the caller found this node: for links, and commands to paste. */
export const reachedAt = (context: RequestContext): string => originOf(context) + prefixOf(context);

/** The path that a proxy says it has stripped, as "/log"; else "". Like Host it is anybody's word, and decides no right. It
 *  cannot name another host, and needs no escaping in a shell, JSON or HTML. */
export function prefixOf({ headers }: RequestContext): string {
  const said = headers["x-forwarded-prefix"] ?? "";
  return /^((?:\/[\w~-][\w.~:-]{0,99}){1,12})\/?$/.exec(said)?.[1] ?? "";
}

/** Scheme, host and port, as a browser names them. */
export function originOf({ headers, request }: RequestContext): string {
  return `${request.secured === undefined ? "http" : "https"}://${headers["host"] ?? "127.0.0.1"}`;
}

/** The answer is as a replica of this age has it. */
export function setAgeHeader(
  { ownHeaders }: Pick<RequestContext, "ownHeaders">,
  ageMs: number,
): void {
  ownHeaders[headerNames.ageMs] = ageMs < Infinity ? String(ageMs) : "unknown";
}

/** Its head, and its body if it named a length: what was read from them may keep all of that alive. */
export const sentBytesOf = (context: RequestContext): number =>
  headBytesOf(context) + Number(context.headers["content-length"] ?? 0);

export function headBytesOf({ request, headers }: RequestContext): number {
  let [bytes, fields] = [request.target.length, 0];
  for (const name in headers) {
    bytes += name.length + headers[name].length;
    fields += 1;
  }
  return bytes + bytesOfFields(fields);
}

/** What it had a turn for is done. Idempotent. */
export function endTurn(context: Pick<RequestContext, "turn">): void {
  context.turn?.end();
  context.turn = null;
}

/** Idempotent. */
export function endHeavyTurn(context: Pick<RequestContext, "heavy">): void {
  context.heavy?.turn.end();
  context.heavy?.ended?.();
  context.heavy = null;
}

const saneRequestId = /^[A-Za-z0-9._:@/+=-]{1,128}$/;

export function openRequest(services: Services, request: HttpRequest): RequestContext {
  const { headers, target } = request;
  const query = target.indexOf("?");
  const asked = headers[headerNames.requestId];
  const requestId =
    asked !== undefined && saneRequestId.test(asked) ? asked : services.nextRequestId();
  const path = query < 0 ? target : target.slice(0, query);
  const underWay = services.underWay[request.isLoggedIn === true ? "users" : "strangers"];
  return {
    request,
    headers,
    requestId,
    path,
    search: query < 0 ? "" : target.slice(query + 1),
    startedAt: services.world.monotonic(),
    heads: services.heads,
    ownHeaders: {},
    caller: anonymous,
    place: new Place(underWay, request.address, request.method + path),
    turn: null,
    heavy: null,
    stepKind: undefined,
    paidBytes: 0,
    span: null,
  };
}
