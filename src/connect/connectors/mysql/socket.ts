// The socket of a connection by the driver mysql2.
//
// The driver tells TLS no host where that is an IP address. Deno then checks the certificate against the socket's `_host`,
// which only a name sets, or else against "localhost".

import { connect, type Socket } from "node:net";

export const socketTo = (host: string, port: number): Socket =>
  Object.assign(connect({ host, port, noDelay: true, keepAlive: true }), { _host: host });
