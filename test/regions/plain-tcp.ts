// What the link itself does. `listen`: echoes on one port, and prints each second how many bytes have come at the other.
// `trips HOST`: prints round trips, ms. `flood HOST`: sends on eight connections until its input ends.

import { once } from "node:events";
import { connect, createServer } from "node:net";

const [verb, host] = process.argv.slice(2);
const ports = { echo: 7001, sink: 7002 };

if (verb === "listen") {
  let bytes = 0;
  createServer((socket) => socket.on("error", () => undefined).pipe(socket)).listen(ports.echo);
  createServer((socket) =>
    socket.on("error", () => undefined).on("data", ({ length }) => (bytes += length)),
  ).listen(ports.sink);
  setInterval(() => console.log(String(bytes)), 1_000);
} else if (verb === "trips") {
  const socket = connect({ host, port: ports.echo, noDelay: true });
  for (let trip = 0; trip < 21; trip += 1) {
    const began = performance.now();
    socket.write("?");
    await once(socket, "data");
    console.log(String(performance.now() - began));
  }
  socket.end();
} else {
  for (let connection = 0; connection < 8; connection += 1) void flood();
  await Bun.stdin.text();
  process.exit(0);
}

async function flood(): Promise<void> {
  const [socket, chunk] = [connect(ports.sink, host), new Uint8Array(65_536)];
  for (;;) if (!socket.write(chunk)) await once(socket, "drain");
}
