// For intruders.test.ts: calls each [port, authority] of a JSON list as a node calls a peer.

import process from "node:process";
import { verifyChainsOnDeno } from "../../src/deno-chains.ts";
import { askToJoin } from "../../src/transport/ask-to-join.ts";
import { systemWorld as world } from "../../src/world.ts";

verifyChainsOnDeno();

for (const [port, ca] of JSON.parse(process.argv[2]) as [number, string][]) {
  const [address, tls] = [
    { host: "localhost", port },
    { ca, cert: "", key: "" },
  ];
  await askToJoin({ world, address, tls, request: null, timeoutMs: 30_000 }).catch(() => null);
}
process.exit(0);
