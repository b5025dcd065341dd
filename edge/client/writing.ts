// One write request: its body, its headers, and what became of each record.

import { clientHeaders } from "../contract/names.ts";
import { toBase64 } from "./base64.ts";
import type { Environment } from "./environment.ts";
import { badAnswer, errorOfProblem, isProblem, RivuletError, type Receipt } from "./errors.ts";
import { refuseOption } from "./options.ts";
import { queryOf } from "./query.ts";
import { topicPath, type Answer, type Ask } from "./transport.ts";

/** "all" (default): committed. "all-regions": also in every region that has a replica. "1": durable on the leader. */
export type Acks = "all" | "all-regions" | "1";

export interface WriteParts {
  readonly topic: string;
  /** null: each record's own partition or key decides. */
  readonly partition: number | null;
  /** {"records": [...]} as it is sent. Borrowed until the answer. */
  readonly body: Uint8Array | string;
  readonly headers: Readonly<Record<string, string>>;
  readonly acks?: Acks | undefined;
  readonly signal?: AbortSignal | undefined;
}

/** Repeatable because headers hold an Idempotency-Key or a sequence: the caller sees to it. */
export function writeAsk(parts: WriteParts): Ask {
  const { topic, partition, body, headers, acks, signal } = parts;
  if (!/^(all|all-regions|1)$/.test(acks ?? "all"))
    refuseOption('acks must be "all", "all-regions" or "1"', acks);
  const place = partition === null ? "" : `/partitions/${partition}`;
  return {
    method: "POST",
    path: `${topicPath(topic)}${place}/records`,
    headers: { "content-type": "application/json", ...headers },
    body,
    repeatable: true,
    topics: [topic],
    signal,
    judge: judgeWrite,
    query: queryOf({ acks }),
    hedgeable: clientHeaders.idempotencyKey in headers,
  };
}

export interface Conditions {
  readonly partition?: number | undefined;
  readonly expectedOffset?: number | undefined;
  readonly fence?: string | undefined;
  readonly idempotencyKey: string;
}

/** What a write's options ask for, as headers. Throws RivuletError `invalid_option`. */
export function conditionHeaders(options: Conditions): Record<string, string> {
  const { partition, expectedOffset, fence, idempotencyKey } = options;
  if (!/^[!-~]{1,255}$/.test(idempotencyKey)) {
    refuseOption("idempotencyKey must be 1 to 255 visible ASCII characters", idempotencyKey);
  }
  const headers: Record<string, string> = { [clientHeaders.idempotencyKey]: idempotencyKey };
  const wants = (name: string): void => {
    if (partition === undefined) refuseOption(`${name} is of one partition: name it as well`);
  };
  if (expectedOffset !== undefined) {
    wants("expectedOffset");
    if (!(Number.isSafeInteger(expectedOffset) && expectedOffset >= 0)) {
      refuseOption("expectedOffset must be an offset, 0 or above", expectedOffset);
    }
    headers[clientHeaders.expectedOffset] = String(expectedOffset);
  }
  if (fence !== undefined) {
    wants("fence");
    headers[clientHeaders.fence] = fenceToken("fence", fence);
  }
  return headers;
}

/** The token, if it is one; `option` is what it was given as. */
export function fenceToken(option: string, token: string): string {
  if (/^[!-~]{1,64}$/.test(token)) return token;
  return refuseOption(`${option} must be 1 to 64 visible ASCII characters`, token);
}

/** Once: whoever copies an old log would have a line for each batch. */
export function warnOfExpiredOnce(): (count: number, topics: readonly string[]) => void {
  let hasWarned = false;
  return (_, topics) => {
    if (!hasWarned)
      console.warn(
        `Rivulet: records written to ${topics.join(" or ")} are older than retention.ms, and will be deleted`,
      );
    hasWarned = true;
  };
}

/** A key that nobody else has. */
export function newIdempotencyKey(environment: Environment): string {
  return toBase64(environment.randomBytes(18));
}

export type Place = Receipt | RivuletError;

/** What became of each record, in request order. Throws `bad_answer` when the answer tells of another number. */
export function placesOf({ status, json }: Answer, count: number): readonly Place[] {
  const { receipts } = json as { readonly receipts?: unknown };
  if (Array.isArray(receipts) && receipts.length === count) return receipts.map(placeOf);
  throw badAnswer(status, `a receipt for each of ${count} records`, "unknown");
}

function placeOf(place: unknown): Place {
  const { error } = place as { readonly error?: unknown };
  return isProblem(error) ? errorOfProblem(error) : (place as Receipt);
}

/** 207: some are committed. Sent again with the same key it completes what is missing, if anything of it passes. */
function judgeWrite({ status, json }: Answer): RivuletError | null {
  const { receipts } = json as { readonly receipts?: unknown };
  if (status !== 207 || !Array.isArray(receipts)) return null;
  const places = receipts.map(placeOf);
  const errors = places.filter((place) => place instanceof RivuletError);
  if (errors.length === 0) return null;
  const message = `${errors.length} of ${places.length} records were not written; ${errors[0].message}`;
  return new RivuletError(message, {
    code: errors[0].code,
    status,
    retryable: errors.some((error) => error.retryable),
    // The others were.
    sideEffects: "unknown",
    retryAfterMs: Math.max(...errors.map((error) => error.retryAfterMs ?? 0)) || null,
    problem: errors[0].problem,
    receipts: places,
  });
}
