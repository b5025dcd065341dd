// A TLS port for floods.test.ts; prints its number. It pauses after every read, and answers a caller's end with the SHA-256 of
// all that came and the most that one read brought. It ends no connection that has brought nothing.

import { createHash } from "node:crypto";
import { bind } from "../../src/sockets/listen.ts";
import { systemWorld } from "../../src/world.ts";
import { tlsOf } from "../transport/certificates.ts";

const place = { hostname: "127.0.0.1", port: 0, allowHalfOpen: true, tls: tlsOf("server") };
const listen = await bind(place, { ...systemWorld, setTimer: () => ({ cancel: () => undefined }) });
const { port } = listen({
  open(wire) {
    const hash = createHash("sha256");
    let most = 0;
    const resumeAfter = (turns: number): void =>
      turns === 0 ? wire.resume() : void setImmediate(resumeAfter, turns - 1);
    wire.write("\n");
    return {
      data(bytes) {
        hash.update(bytes);
        wire.pause();
        resumeAfter(most === 0 ? 20_000 : 1);
        most = Math.max(most, bytes.length);
      },
      drain: () => undefined,
      end() {
        if (most === 0) return;
        wire.write(JSON.stringify({ hash: hash.digest("hex"), most }));
        wire.end();
      },
    };
  },
  closed: () => undefined,
});
console.log(String(port));
