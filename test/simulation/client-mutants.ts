// Mutants of the client's way among regions (docs/regions.md).

import type { Mutant } from "./mutant-list.ts";

const rows = [
  ["goes to a far leader", "nodes", "node.region === best.region && ", ""],
  ["takes a node's work for distance", "nodes", " - Number(tookMs)", ""],
  ["tries each node of a cut-off region", "nodes", 'code === "region_cut_off"', "false"],
  ["leaves a node that is only slow", "nodes", "one.health < node.health", "one !== node"],
  ["waits for a silent node", "attempt", "if (isLost())", "if (false)"],
  ["hedges without a budget", "hedging", "first.unhedged = 0;", ""],
  ["forgets what a hedge may have written", "hedging", "afterUnknown(error)", "error"],
  ["sends its token to a node without TLS", "transport", "http?.startsWith(scheme)", "http"],
] as const;

export const clientMutants: readonly Mutant[] = rows.map(([does, name, find, replace]) => ({
  id: `the client ${does}`,
  file: `edge/client/${name}.ts`,
  find,
  replace,
  test: "test/edge/client/regions.test.ts",
}));
