// Problems: how a refusal is told (RFC 9457). One shape for everything that goes wrong, read from the one table of
// codes.

import type { HttpAnswer } from "../http/message.ts";
import { codes, type Refusal } from "../../src/errors.ts";
import { mediaTypes } from "../contract/names.ts";
import { respond } from "./response-headers.ts";
import type { RequestContext } from "./request-context.ts";

/** One place of a list of errors: which record, what, why. */
export interface InputError {
  /** Position in `records`; absent when the fault is of the body as a whole. */
  readonly index?: number;
  readonly code: string;
  readonly detail: string;
}

export type Problem = Readonly<Record<string, unknown>> & { readonly status: number };

/** The problem as a JSON value. `type` is a relative URI: the code names it, no site has to answer for it. */
export function problemOf(refusal: Refusal, requestId: string): Problem {
  const { http, title, retryable } = codes[refusal.code];
  const { code, detail, sideEffects, retryAfterMs } = refusal;
  return {
    type: `/problems/${code}`,
    title,
    status: http,
    detail,
    instance: `urn:rivulet:request:${requestId}`,
    code,
    retryable,
    sideEffects,
    ...(retryAfterMs === undefined ? {} : { retryAfterMs }),
    ...refusal.members,
  };
}

/** The problem as the last of server-sent events. */
export const problemEvent = (refusal: Refusal, requestId: string): string =>
  `event: problem\ndata: ${JSON.stringify(problemOf(refusal, requestId))}\n\n`;

/** Answers the problem. */
export function problemResponse(refusal: Refusal, context: RequestContext): HttpAnswer {
  const problem = problemOf(refusal, context.requestId);
  context.ownHeaders["cache-control"] = "no-store";
  if (refusal.retryAfterMs !== undefined) setRetryAfter(context, refusal.retryAfterMs);
  const head = { status: problem.status, type: mediaTypes.problem };
  return respond(context, head, `${JSON.stringify(problem)}\n`);
}

export function setRetryAfter(context: RequestContext, ms: number): void {
  context.ownHeaders["retry-after"] = String(Math.max(1, Math.ceil(ms / 1_000)));
}

/** One for all: if anything may have been written, it says so. */
export function worstOf(refusals: readonly Refusal[]): Refusal {
  return refusals.find(({ sideEffects }) => sideEffects === "unknown") ?? refusals[0];
}
