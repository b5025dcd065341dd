// One request to the Durable Streams mount, and what its operations have in common.

import type { Action } from "../../../../src/authorize.ts";
import type { DurableStreams } from "../../../../src/durable-streams/durable-streams.ts";
import { streamLimits } from "../../../../src/durable-streams/limits.ts";
import { offsetText, topicOf } from "../../../../src/durable-streams/names.ts";
import { invalid } from "../../../../src/durable-streams/rejection.ts";
import type { Extent } from "../../../../src/durable-streams/streams.ts";
import { granted } from "../../../../src/errors.ts";
import type { HttpAnswer } from "../../../http/message.ts";
import { reachedAt } from "../../request-context.ts";
import { respond } from "../../response-headers.ts";
import type { RouteContext } from "../../route-context.ts";
import { durableStreamsPath } from "./path.ts";

export interface Call {
  readonly http: RouteContext;
  readonly durable: DurableStreams;
  /** Of a stream; "" where the URL names none. */
  readonly path: string;
  /** Of a subscription; likewise. */
  readonly id: string;
}

/** Below the mount, as at the protocol's own server. */
export const streamsRoot = "/v1/stream/";

export const rootUrlOf = ({ context }: RouteContext): string =>
  reachedAt(context) + durableStreamsPath + streamsRoot;

/** Throws a Fault unless the caller has the right on the stream's topic. */
export function demand(http: RouteContext, action: Action, path: string): void {
  granted(http.lapsed() ?? http.forbiddenTopics(action, [topicOf(path)]));
}

/** null: it was not sent. */
export function textHeader({ context }: RouteContext, name: string): string | null {
  const text = context.headers[name.toLowerCase()] ?? null;
  if (text === null || text.length <= streamLimits.textCharsMax) return text;
  throw invalid(`${name} may have ${streamLimits.textCharsMax} characters, got ${text.length}`);
}

export function numberHeader(http: RouteContext, name: string): number | null {
  const text = textHeader(http, name);
  if (text === null) return null;
  if (/^(?:0|[1-9]\d*)$/.test(text) && Number.isSafeInteger(Number(text))) return Number(text);
  throw invalid(`${name} must be a whole number in plain digits, got "${text}"`);
}

export function decoded(text: string): string {
  try {
    return decodeURIComponent(text);
  } catch {
    throw invalid("The path is not percent-encoded UTF-8");
  }
}

export function setEnd(http: RouteContext, { tail, isClosed }: Pick<Extent, "tail" | "isClosed">) {
  http.setHeader("stream-next-offset", offsetText(tail));
  if (isClosed) http.setHeader("stream-closed", "true");
}

export const bare = (
  { context }: RouteContext,
  status: number,
  type: string | null = null,
): HttpAnswer => respond(context, { status, type }, null);
