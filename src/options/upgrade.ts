// Options of `rivulet cluster upgrade`: rows of the one table (table.ts).

import type { Option } from "./option.ts";

export const upgradeOptions = {
  each: {
    flag: "each",
    env: null,
    kind: "text",
    default: null,
    unit: "COMMAND",
    why: "Restart node after node by this shell command, in which {node}, {host} and {region} are filled in",
  },
  waitSeconds: {
    flag: "wait",
    env: null,
    kind: "integer",
    default: 300,
    min: 1,
    max: 86_400,
    unit: "SECONDS",
    why: "With --each: how long a node may take to hand over, to restart, and to catch up",
  },
  allowOutage: {
    flag: "allow-outage",
    env: null,
    kind: "flag",
    default: false,
    unit: "",
    why: "With --each: also restart a node without which a partition has no majority",
  },
  finish: {
    flag: "finish",
    env: null,
    kind: "flag",
    default: false,
    unit: "",
    why: "Enable the new version's features now; after that no node can be rolled back",
  },
  hold: {
    flag: "hold",
    env: null,
    kind: "flag",
    default: false,
    unit: "",
    why: "Keep rollback possible until --finish",
  },
  without: {
    flag: "without",
    env: null,
    kind: "list",
    default: null,
    unit: "NODE",
    why: "With --finish or --each: leave this node behind; may be given more than once",
  },
} as const satisfies Record<string, Option>;
