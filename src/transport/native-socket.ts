// How an HTTP/2 session gets the bytes of its socket.

import type { Http2Session } from "node:http2";
import type { Socket } from "node:net";

/** Bun 1.4 gives a socket's bytes to the session's parser unseen, which saves a member a copy. null: as "data" events, as Deno always does. */
export function setNativeSocket(session: Http2Session, socket: Socket | null): void {
  const parser = Reflect.get(session, Symbol.for("::bunhttp2native::")) as
    { setNativeSocket?(handle: unknown): void } | null | undefined;
  parser?.setNativeSocket?.(socket && Reflect.get(socket, "_handle"));
}
