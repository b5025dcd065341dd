// Ports that a test names before a node binds them, or binds again after a restart.
//
// Why not port 0: while the node is down, the kernel may give that number to the next listener or outgoing connection. These lie
// below the ephemeral range (from 32,768 on Linux, 49,152 elsewhere), so only who asks for the very number can take one.
// Promise: no process hands out a port of a block that another one holds, which says so by listening on the block's first port.

import { createServer, type Server } from "node:net";
import process from "node:process";
import { freePort } from "../node/free-port.ts";

const host = "127.0.0.1";
const lowest = 20_000;
const blocks = 120;
const blockPorts = 100;
/** A process goes on to new blocks, so that a client which a test has left behind meets no later test's node. */
const heldMax = 4;

const ports = freePorts();

/** A free port of 127.0.0.1; the first of `count` (at most 99) in a row. Where all blocks are held, the kernel chooses. */
export async function sparePort(count = 1): Promise<number> {
  let run: number[] = [];
  while (run.length < count) {
    const { value: port } = await ports.next();
    if (port === null) return await freePort(host);
    run = port === run[0] + run.length ? [...run, port] : [port];
  }
  return run[0];
}

/** null: a whole round has found no block. */
async function* freePorts(): AsyncGenerator<number | null, never> {
  const held: Server[] = [];
  for (let block = process.pid, misses = 0; ; block += 1) {
    const first = lowest + (block % blocks) * blockPorts;
    const claim = await hold(first);
    if (claim === null) {
      if (++misses % blocks === 0) yield null;
      continue;
    }
    misses = 0;
    if (held.push(claim) > heldMax) held.shift()?.close();
    for (let port = first + 1; port < first + blockPorts; port += 1)
      if ((await freePort(host, port).catch(() => null)) !== null) yield port;
  }
}

/** null: it is taken. It does not keep the process alive. */
function hold(port: number): Promise<Server | null> {
  return new Promise((resolve) => {
    const server = createServer((socket) => socket.destroy());
    server.on("error", () => resolve(null)).listen(port, host, () => resolve(server.unref()));
  });
}
