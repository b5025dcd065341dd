// Run by paused.test.ts: sends single bytes to a port that has paused, and prints in how many pieces they came out.

import { Buffer } from "node:buffer";
import { once } from "node:events";
import { connect as connectTcp } from "node:net";
import { connect as connectTls } from "node:tls";
import { bind, type Wire } from "../../src/sockets/listen.ts";
import { tlsOf } from "../transport/certificates.ts";

const tls = process.argv[2] === "tls" ? tlsOf("server") : undefined;
const sent = Buffer.from(Array.from({ length: 2_000 }, (_, i) => i));
const [paused, whole] = [Promise.withResolvers<Wire>(), Promise.withResolvers<void>()];
const pieces: Uint8Array[] = [];
const listen = await bind({
  hostname: "127.0.0.1",
  port: 0,
  allowHalfOpen: true,
  tls,
  http2: true,
});
const { port } = listen({
  open: (wire) => ({
    data(bytes) {
      if (pieces.push(bytes) > 1) return;
      wire.pause();
      paused.resolve(wire);
    },
    drain: () => undefined,
    end: whole.resolve,
  }),
  closed: () => undefined,
});

const to = { host: "127.0.0.1", port };
const socket = tls ? connectTls({ ...to, rejectUnauthorized: false }) : connectTcp(to);
await once(socket.setNoDelay(), tls ? "secureConnect" : "connect");
for (const byte of sent) {
  await new Promise((resolve) => socket.write(Buffer.of(byte), resolve));
  await new Promise((resolve) => setImmediate(resolve));
}
const wire = await paused.promise;
wire.resume();
socket.end();
await whole.promise;
console.log(JSON.stringify({ isSame: sent.equals(Buffer.concat(pieces)), pieces: pieces.length }));
process.exit();
