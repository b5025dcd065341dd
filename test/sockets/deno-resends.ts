// Run on Deno: both users of node:http send a second request on a kept connection, which the server cuts. Prints what it saw.

import { once } from "node:events";
import { type AddressInfo, createServer } from "node:net";
import { Outbound } from "../../src/outbound.ts";
import { Http1Wire } from "../../src/transport/http1-wire.ts";
import { systemWorld as world } from "../../src/world.ts";

const seen: string[] = [];
const server = createServer((socket) => {
  socket.on("error", () => undefined);
  socket.on("data", (bytes) => {
    const path = /^POST (\S+)/.exec(String(bytes))?.[1];
    if (path === undefined) return;
    seen.push(path);
    if (path === "/cut") socket.destroy();
    else socket.write("HTTP/1.1 200 OK\r\ncontent-length: 0\r\n\r\n");
  });
});
const host = "127.0.0.1";
await once(server.listen(0, host), "listening");
const { port } = server.address() as AddressInfo;

const wire = new Http1Wire({ host, port, tls: null }, world);
const { signal } = new AbortController();
const outbound = new Outbound({ world, allowPrivate: [host], signal, timeoutMs: 20_000 });
const senders: ((path: string) => Promise<unknown>)[] = [
  (path) => wire.ask(path, {}, Uint8Array.of(1)),
  (path) => outbound.send(new URL(`http://${host}:${port}${path}`), { method: "POST", body: "1" }),
];
for (const send of senders) {
  await send("/kept");
  await new Promise<void>((resolve) => world.defer(resolve));
  await send("/cut").catch(() => undefined);
}
process.stdout.write(seen.join(" "), () => process.exit(0));
