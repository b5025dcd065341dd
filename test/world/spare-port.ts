// Ports that a test names before a process binds them, or binds again after a restart.
//
// Why not port 0, closed again: the kernel may give that number to the next listener or outgoing connection. These lie below
// the ephemeral range (from 32,768 on Linux, 49,152 elsewhere), so only who asks for the very number can take one.
// Promise: two processes never hand out the same port. Each has a block of its own, and listens on its first port to say so.

import { createServer } from "node:net";
import process from "node:process";
import { freePort } from "../../src/node/free-port.ts";

const host = "127.0.0.1";
const first = 20_000;
const blocks = 40;
const blockPorts = 300;

let ownBlock: Promise<number> | null = null;
let next = 0;

/** A free port of 127.0.0.1, another one at each of 299 calls. */
export async function sparePort(): Promise<number> {
  const block = await (ownBlock ??= claimBlock());
  for (let tries = 1; tries < blockPorts; tries += 1) {
    const port = await freePort(host, block + 1 + (next++ % (blockPorts - 1))).catch(() => null);
    if (port !== null) return port;
  }
  throw new Error(`None of ${blockPorts} ports from ${block} is free`);
}

/** The first of so many free ports in a row. */
export async function sparePorts(wanted: number): Promise<number> {
  let run = [await sparePort()];
  while (run.length < wanted) {
    const port = await sparePort();
    run = port === run[0] + run.length ? [...run, port] : [port];
  }
  return run[0];
}

/** The first port of a block, held until the process ends. */
async function claimBlock(): Promise<number> {
  for (let tries = 0; tries < blocks; tries += 1) {
    const port = first + ((process.pid + tries) % blocks) * blockPorts;
    const isHeld = await new Promise<boolean>((resolve) => {
      const server = createServer((socket) => socket.destroy()).unref();
      server.once("error", () => resolve(false)).listen(port, host, () => resolve(true));
    });
    if (isHeld) return port;
  }
  throw new Error(`Other processes hold all ${blocks} blocks of ports from ${first}`);
}
