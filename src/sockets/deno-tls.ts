// Deno 2.9 reads all that comes on a TLS connection, and keeps it in native memory: while the socket is paused, after a record
// that cannot be decrypted, and after the other side's close_notify. Anybody could fill a node's memory at the speed of the line.
//
// Promise: a paused socket stops its TCP connection, and one whose bytes decrypt to nothing is ended. No public part of node:tls
// does that, so this reaches into Deno's handles; where they are others, it does nothing (test/tls/floods.test.ts tells).

import type { Socket } from "node:net";
import { TLSSocket } from "node:tls";

interface Handle {
  readStart(): number;
  readStop(): number;
}

interface TlsHandle extends Handle {
  /** Takes what TCP has read. */
  receive(bytes: Uint8Array): void;
  /** Decrypted ones. */
  getBytesRead(): number;
}

/** Far more than a handshake or a record has. */
const undecryptedBytesMax = 128 * 1024;

/** For a socket that a TLS server has just accepted. */
export function boundReads(accepted: Socket): void {
  const tcp = (Reflect.get(accepted, "_handle") ?? {}) as Handle;
  const socket = Object.getOwnPropertySymbols(tcp)
    .map((name): unknown => Reflect.get(tcp, name))
    .find((owner) => owner instanceof TLSSocket);
  const tls = socket && (Reflect.get(socket, "_handle") as TlsHandle | null);
  if (socket === undefined || tls?.receive === undefined) return;
  for (const name of ["readStart", "readStop"] as const) {
    const own = tls[name].bind(tls);
    tls[name] = () => {
      if (!accepted.destroyed) tcp[name]();
      return own();
    };
  }
  const receive = tls.receive.bind(tls);
  let [decrypted, undecrypted] = [0, 0];
  tls.receive = (bytes) => {
    if (socket.destroyed) return;
    receive(bytes);
    undecrypted = tls.getBytesRead() > decrypted ? 0 : undecrypted + bytes.length;
    decrypted = tls.getBytesRead();
    if (undecrypted > undecryptedBytesMax) socket.destroy();
  };
}
