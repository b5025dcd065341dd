// Run by deno-accepts.test.ts under a low `ulimit -n`: a caller comes while no descriptor is left. Ends once it is accepted.

import { once } from "node:events";
import { closeSync, openSync } from "node:fs";
import { connect } from "node:net";
import { onNode } from "../../src/sockets/listen.ts";
import { nextTurn, systemWorld } from "../../src/world.ts";

// Deno sets its signals up at their first use, and panics if no descriptor is left then. A node listens from its start.
process.on("SIGTERM", () => process.exit(1));
const listen = await onNode({ hostname: "127.0.0.1", port: 0, allowHalfOpen: false });
const { port } = listen({ open: () => process.exit(0), closed: () => undefined });
const held: number[] = [];
try {
  for (;;) held.push(openSync("/dev/null", "r"));
} catch {
  // For the caller's own end.
  closeSync(held.pop()!);
}
await once(connect(port, "127.0.0.1"), "connect");
for (let turn = 0; turn < 100; turn++) await nextTurn(systemWorld);
for (const descriptor of held) closeSync(descriptor);
process.stdout.write("freed");
