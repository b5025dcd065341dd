// Reads a request's body within limits of size and silence.
//
// Promise: never more than `bytesMax` bytes are held, whatever Content-Length said; a sender may take
// its time, but one that sends nothing for limits.bodyMsMax is refused; a body that breaks off is refused, so that
// nothing of it is applied.

import { freeBytes } from "../../src/bytes/free.ts";
import { appendPiece, joinBytes, joinInSteps, lengthOf } from "../../src/bytes/join.ts";
import { Fault, faultOf, refuse, type Refusal } from "../../src/errors.ts";
import { limits } from "../../src/limits.ts";
import { isOffender } from "../../src/world.ts";
import { mediaTypes } from "../contract/names.ts";
import type { HttpBody } from "../http/message.ts";
import { acceptedEncodings, bodyEncoding, decode } from "./content-encoding.ts";
import type { Deadline } from "./deadlines.ts";
import type { RouteContext } from "./route-context.ts";
import type { Services } from "./services.ts";
import { stepBytesMin } from "./steps.ts";
import { endTurn, type RequestContext } from "./request-context.ts";
import { largeBytesMin } from "./turns.ts";

const empty = new Uint8Array(0);

/** What libraries send for no body. */
const blank = /^(?:\{\s*\}|null|"")?$/;
export const blankBytesMax = 16;

export const meansNoBody = (body: Uint8Array): boolean =>
  body.length <= blankBytesMax && blank.test(new TextDecoder().decode(body).trim());

/** The whole body, owned by the caller. `bytesMax`: of one that is not encoded. */
export function readBody(
  services: Services,
  context: RequestContext,
  bytesMax: number = limits.requestBodyBytesMax,
): Uint8Array | Refusal | Promise<Uint8Array | Refusal> {
  const encoding = context.headers["content-encoding"];
  const body =
    encoding === undefined
      ? readPlain(services, context, bytesMax)
      : readDecoded(services, context, encoding);
  if (body instanceof Promise) return body.then((bytes) => counted(context, bytes));
  return counted(context, body);
}

/** It counts until its handler has ended. */
function counted({ place }: RequestContext, body: Uint8Array | Refusal): Uint8Array | Refusal {
  return "ok" in body || place.take(body.length) ? body : tooMuchUnderWay;
}

export const tooMuchUnderWay = refuse(
  "overloaded",
  "Too many requests of this address are under way, perhaps of callers who have left; nothing was applied",
  { retryAfterMs: 1_000 },
);

function readPlain(
  services: Services,
  context: RequestContext,
  bytesMax: number,
): Uint8Array | Refusal | Promise<Uint8Array | Refusal> {
  const sent = readSent(services, context, bytesMax);
  if (sent instanceof Promise) return sent.then((bytes) => inTurn(services, context, bytes));
  return inTurn(services, context, sent);
}

/** As it came: whole, or in pieces. */
type Sent = Uint8Array | readonly Uint8Array[];

/** The bytes, once it is a large body's turn; it ends with the answer. */
function inTurn(
  services: Services,
  context: RequestContext,
  sent: Sent | Refusal,
): Uint8Array | Refusal | Promise<Uint8Array | Refusal> {
  if ("ok" in sent || (sent instanceof Uint8Array && sent.length < stepBytesMin)) return sent;
  const pieces = [sent].flat();
  return takeTurn(services, context, { bytes: lengthOf(pieces) }).then<Uint8Array | Refusal>(
    (refused) => {
      if (refused === null) return joinInSteps(pieces, stepOf(services, context));
      pieces.forEach(freeBytes);
      return refused;
    },
  );
}

const stepOf = (services: Services, context: RequestContext) => () =>
  services.steps.next(context.request.address, { kind: context.stepKind });

/** For a request that has none. null: it has its turn, and a step. */
export async function takeTurn(
  services: Services,
  context: RequestContext,
  size: { readonly bytes: number; readonly heldBytes?: number },
): Promise<Refusal | null> {
  const { address, body } = context.request;
  // Who has only closed its sending side keeps its place, unless it is an offender.
  const left = isOffender(services.world, address) ? context.request.signal : undefined;
  const gone = new AbortController();
  body?.onGone(() => gone.abort());
  context.turn = await services.turns.take(address, size, { left, gone: gone.signal });
  context.stepKind = size.bytes < largeBytesMin ? "body" : "large";
  // Without a step: nobody counts its body any more.
  if (context.turn === null) return crowded;
  await stepOf(services, context)();
  return null;
}

export const crowded = refuse(
  "overloaded",
  "Too many large requests wait for their turn; nothing was applied",
  {
    retryAfterMs: 1_000,
  },
);

async function readDecoded(
  services: Services,
  context: RequestContext,
  header: string,
): Promise<Uint8Array | Refusal> {
  const encoding = bodyEncoding(header);
  if (encoding !== null && typeof encoding === "object") {
    context.ownHeaders["accept-encoding"] = acceptedEncodings;
    return encoding;
  }
  const { requestBodyBytesMax: bytesMax } = limits;
  const sent = await readSent(services, context, bytesMax);
  if (encoding === null || "ok" in sent) return inTurn(services, context, sent);
  const bytes = await inTurn(services, context, sent);
  if ("ok" in bytes) return bytes;
  // Few bytes may hold as many as there may be, but seldom do: then once more, with a turn for all of them.
  for (const likely of [bytes.length * likelyRatio, bytesMax]) {
    const room = Math.min(Math.max(likely, stepBytesMin), bytesMax);
    endTurn(context);
    const refused = await takeTurn(services, context, { bytes: room, heldBytes: bytes.length });
    if (refused !== null) return refused;
    const step = stepOf(services, context);
    const decoded = await decode(bytes, { encoding, bytesMax: room, step });
    if (decoded !== "more") return decoded;
  }
  return tooLarge("more after decoding");
}

/** Of JSON that was compressed. */
const likelyRatio = 20;

function readSent(
  services: Services,
  { headers, place, request: { body } }: RequestContext,
  bytesMax: number,
): Uint8Array | Refusal | Promise<Sent | Refusal> {
  const length = headers["content-length"];
  if (body === null)
    return length === undefined && headers["content-type"] !== undefined ? withoutLength : empty;
  if (length !== undefined && Number(length) > bytesMax) {
    return tooLarge(`${length} bytes`);
  }
  const whole = body.whole();
  if (whole !== null) return whole;
  place.stepAside();
  return readChunks(services, body, bytesMax);
}

/** Some devices forget the length. Their body is never read, so a receipt for an empty record would be a lie. */
const withoutLength = refuse(
  "invalid_request",
  "The request has a Content-Type but no body: send Content-Length (0 for an empty one) or Transfer-Encoding: chunked",
);

function tooLarge(found: string): Refusal {
  const detail = `A body may have ${limits.requestBodyBytesMax} bytes, got ${found}; lines (${mediaTypes.lines}) are taken as they come, however many`;
  return refuse("body_too_large", detail);
}

async function readChunks(
  services: Services,
  body: HttpBody,
  bytesMax: number,
): Promise<Sent | Refusal> {
  const { deadlines, world } = services;
  const chunks: Uint8Array[] = [];
  let bytes = 0;
  let isSilent = false;
  const deadline: Deadline = {
    dueAt: 0,
    expire() {
      isSilent = true;
      body.cancel();
    },
  };
  try {
    for (;;) {
      deadline.dueAt = world.monotonic() + limits.bodyMsMax;
      deadlines.add(deadline);
      const chunk = await body.read();
      if (isSilent) return tooSilent();
      if (chunk === null) return bytes < stepBytesMin ? joinBytes(chunks) : chunks.splice(0);
      bytes += chunk.length;
      if (bytes > bytesMax) {
        body.cancel();
        return tooLarge("more");
      }
      appendPiece(chunks, chunk);
      body.keep(bytes);
    }
  } catch {
    return isSilent
      ? tooSilent()
      : refuse("invalid_request", "The body broke off; nothing was applied");
  } finally {
    deadlines.remove(deadline);
    chunks.forEach(freeBytes);
    body.keep(0);
  }
}

/** For a stream that is written as it comes; null: its end. Throws a Fault when it breaks off or falls silent, or the call lapses. */
export async function readPiece(call: RouteContext): Promise<Uint8Array | null> {
  const { body } = call.context.request;
  if (body === null) return null;
  let ended: Refusal | undefined;
  const end = (why: Refusal): void => {
    ended = why;
    body.cancel();
  };
  const silence = call.services.world.setTimer(limits.bodyMsMax, () => end(tooSilent()));
  const unwatch = call.watch(end);
  const piece = await body.read().catch(() => undefined);
  silence.cancel();
  unwatch();
  if (ended !== undefined) throw faultOf(ended);
  if (piece === undefined) throw new Fault("invalid_request", "The body broke off");
  return piece;
}

function tooSilent(): Refusal {
  const detail = `Nothing came of the body for ${limits.bodyMsMax} ms`;
  return refuse("request_body_timeout", detail);
}
