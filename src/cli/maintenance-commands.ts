// Commands that move leaderships and replicas: rows of the table in commands.ts.

import type { Command } from "./commands.ts";

const load = () => import("./maintenance.ts");

export const maintenanceCommands: readonly Command[] = [
  {
    name: "cluster drain",
    positionals: ["NODE"],
    summary: "Move leaders and replicas off a node or a region",
    about:
      "NODE is a node's id, or the name of a region or a zone. It stays a member, and stays drained until cluster undrain.\n" +
      "Waits for the end; interrupting it stops no move. The exit code is 1 if replicas have nowhere to go, or if a partition\n" +
      "would stop with the node.",
    options: ["url", "configFile", "forRestart", "json"],
    examples: [
      ["rivulet cluster drain 3 --for-restart", "node 3 leads nothing, and keeps its data"],
      ["rivulet cluster drain ap", "region ap is lost: do not wait six hours for it"],
    ],
    load: async () => (await load()).clusterDrain,
  },
  {
    name: "cluster undrain",
    positionals: ["NODE"],
    summary: "Put a drained node or region back into service",
    about:
      "It leads again. Replicas that have left come back only where the placement rules or the balance want them.",
    options: ["url", "configFile", "json"],
    examples: [["rivulet cluster undrain 3", "after its restart"]],
    load: async () => (await load()).clusterUndrain,
  },
  {
    name: "cluster rebalance",
    positionals: [],
    summary: "Show or pause the evening out of disks and load",
    about:
      "The cluster rebalances by itself. A pause stops neither repairs nor drains, nor moves that have begun.",
    options: ["url", "configFile", "plan", "pause", "resume", "json"],
    examples: [
      ["rivulet cluster rebalance --plan", "each move, its bytes, and how long all take"],
      ["rivulet cluster rebalance --pause", "not today"],
    ],
    load: async () => (await load()).clusterRebalance,
  },
];
