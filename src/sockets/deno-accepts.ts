// Deno 2.9 never looks at a port again once an accept there found no descriptor, and tells nobody. Strangers who fill all ports
// at once could make a node deaf for good.
//
// Promise: the port accepts within a second after descriptors are free again. A further listen() on Deno's handle does that, and
// keeps the socket and its waiting callers; node:net has no public way to it (test/sockets/deno-accepts.test.ts tells).

import type { Server } from "node:net";
import type { World } from "../world.ts";

const wakeMs = 1_000;
/** The default of node:net. */
const backlog = 511;
/** An earlier Deno may bind a new socket at each listen(). */
const isNeeded = Number(/^2\.(\d+)/.exec(process.versions["deno"] ?? "")?.[1]) >= 9;

/** For a server that has begun to listen. Ends when it is closed. */
export function keepAccepting(server: Server, world: World): void {
  if (!isNeeded) return;
  world.setTimer(wakeMs, () => {
    if (!server.listening) return;
    (Reflect.get(server, "_handle") as { listen?(backlog: number): number }).listen?.(backlog);
    keepAccepting(server, world);
  });
}
