// Ports that a test names before a process binds them, or binds again after a restart.
//
// Why not port 0, closed again: the kernel may give that number to the next listener or outgoing connection. These lie below
// the ephemeral range (from 32,768 on Linux, 49,152 elsewhere), so only who asks for the very number can take one.

import process from "node:process";
import { freePort } from "../../src/node/free-port.ts";

const first = 20_000;
const count = 12_000;
/** Test runs beside each other begin far apart. */
let next = process.pid * 4_583;

/** A free port of 127.0.0.1, another one at each call. */
export async function sparePort(): Promise<number> {
  for (let tries = 0; tries < count; tries += 1) {
    const port = await freePort("127.0.0.1", first + (next++ % count)).catch(() => null);
    if (port !== null) return port;
  }
  throw new Error(`None of ${count} ports from ${first} is free`);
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
