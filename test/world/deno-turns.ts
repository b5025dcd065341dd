// Run on Deno: long work in slices beside a socket's echo. Prints the slices that five trips took, and whether deferred work kept
// its order.

import { once } from "node:events";
import { type AddressInfo, connect, createServer } from "node:net";
import { nextTurn, systemWorld as world } from "../../src/world.ts";

const server = createServer((socket) => socket.on("data", (bytes) => socket.write(bytes)));
await once(server.listen(0, "127.0.0.1"), "listening");
const socket = connect((server.address() as AddressInfo).port, "127.0.0.1");
const echo = { trips: 0 };
await once(socket, "connect");
socket.on("data", () => ++echo.trips < 5 && socket.write("x")).write("x");

const ran: number[] = [];
let slices = 0;
for (; echo.trips < 5; slices += 1) {
  const slice = slices;
  world.defer(() => ran.push(2 * slice));
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 3);
  world.defer(() => ran.push(2 * slice + 1));
  await nextTurn(world);
}
const isInOrder = ran.length === 2 * slices && ran.every((number, at) => number === at);
process.stdout.write(JSON.stringify({ slices, isInOrder }), () => process.exit(0));
