// An answer that is made as it is read.

import { Fault } from "../../src/errors.ts";
import type { HeaderTable, HttpAnswer } from "../http/message.ts";
import { respond } from "./response-headers.ts";
import type { RouteContext } from "./route-context.ts";

/** Proxies end what is silent for 30 s, and would do so at every try. */
const countMsMax = 15_000;

/** 200 with this body. HEAD has the head alone: nobody would ever read the body, or leave it. */
export function streamed(
  call: Pick<RouteContext, "context" | "setHeader">,
  type: string,
  body: ReadableStream<Uint8Array>,
): HttpAnswer {
  if (call.context.request.method === "HEAD") {
    void body.cancel();
    return respond(call.context, { status: 200, type }, null);
  }
  // Proxies that hold back what is small would hold back receipts.
  call.setHeader("x-accel-buffering", "no");
  return respond(call.context, { status: 200, type }, body);
}

/** A piece is made when the caller has taken the one before. What `pieces` throws breaks the answer off. */
export function readableOf(pieces: AsyncGenerator<Uint8Array, void>): ReadableStream<Uint8Array> {
  return new ReadableStream(
    {
      async pull(controller) {
        const piece = await pieces.next();
        if (piece.done) controller.close();
        else controller.enqueue(piece.value);
      },
      cancel: async () => void (await pieces.return()),
    },
    { highWaterMark: 0 },
  );
}

/** For a caller that takes no chunks, where a part must not pass for the whole. The pieces are used up: the answer makes them again.
 *  What takes too long to count is at least kept from caches. */
export async function lengthHeaders(
  { context, services: { world } }: RouteContext,
  pieces: AsyncIterable<Uint8Array>,
): Promise<HeaderTable> {
  const dueAt = world.monotonic() + countMsMax;
  let bytes = 0;
  for await (const { length } of pieces) {
    if (context.request.signal.aborted) throw new Fault("overloaded", "The caller has left");
    if (world.monotonic() > dueAt) return { "cache-control": "no-store" };
    bytes += length;
  }
  return { "content-length": String(bytes) };
}

/** Then the answer must not begin while the body is still read: proxies in Go (Caddy, Traefik) throw away up to 256 KB of it at that
 *  moment, and pass on the rest as if nothing were missing. A caller that sets such a header itself only has its answer later. */
export function isProxied(headers: HeaderTable): boolean {
  return "x-forwarded-for" in headers || "forwarded" in headers || "via" in headers;
}
