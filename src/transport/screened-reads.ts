// How an HTTP/2 session gets the bytes of its socket: past a screen while the other side is a stranger, then directly.

import type { Http2Session } from "node:http2";
import type { Socket } from "node:net";

export interface Screen {
  /** Gets each read before the runtime does, which parses at once all that it is given. */
  read(bytes: Buffer, parse: (bytes: Buffer) => void): void;
  /** The socket's session, once the other side has proven itself. Then the screen is taken away. */
  proven(): Http2Session | undefined;
}

/** A session of Bun's passes the screen by, unless it is told to `readAsEvents`. */
export function screenReads(socket: Socket, screen: Screen): void {
  const emit = socket.emit.bind(socket) as (name: string, ...rest: unknown[]) => boolean;
  socket.emit = (name: string, ...rest: unknown[]): boolean => {
    if (name !== "data") return emit(name, ...rest);
    screen.read(rest[0] as Buffer, (bytes) => emit(name, bytes));
    const session = screen.proven();
    // What the socket still holds would be overtaken.
    if (session !== undefined && socket.readableLength + socket.writableLength === 0) {
      socket.emit = emit;
      setNativeSocket(session, Reflect.get(socket, "_handle"));
    }
    return true;
  };
}

/** As Deno always does. Bun 1.4 gives a socket's bytes to the session's parser unseen, which saves a member a copy. */
export const readAsEvents = (session: Http2Session): void => setNativeSocket(session, null);

function setNativeSocket(session: Http2Session, handle: unknown): void {
  const parser = Reflect.get(session, Symbol.for("::bunhttp2native::")) as
    { setNativeSocket?(handle: unknown): void } | null | undefined;
  parser?.setNativeSocket?.(handle);
}
