// The options of node:tls with which a node calls a peer.

import type { PeerTls } from "./peer-auth.ts";

/** The own certificate is for a proxy that asks for one. */
export function clientTls({ cert, key, ca }: PeerTls) {
  return { ...(cert === "" ? {} : { cert, key }), ca, rejectUnauthorized: true };
}
