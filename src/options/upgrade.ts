// Options of `rivulet cluster upgrade`: rows of the one table (table.ts).

import { flag, text, type Row } from "./option.ts";

export const upgradeOptions = {
  each: text(
    "each",
    "COMMAND",
    "Restart node after node by this shell command, in which {node}, {host} and {region} are filled in",
  ),
  waitSeconds: {
    flag: "wait",
    kind: "integer",
    default: 300,
    min: 1,
    max: 86_400,
    unit: "SECONDS",
    why: "With --each: how long a node may take to hand over, to restart, and to catch up",
  },
  allowOutage: flag(
    "allow-outage",
    "With --each: also restart a node without which a partition has no majority",
  ),
  finish: flag(
    "finish",
    "Enable the new version's features now; after that no node can be rolled back",
  ),
  hold: flag("hold", "Keep rollback possible until --finish"),
  without: {
    flag: "without",
    kind: "list",
    unit: "NODE",
    why: "With --finish or --each: leave this node behind; may be given more than once",
  },
} as const satisfies Record<string, Row>;
