// Options of the commands about consumer groups: rows of the one table (table.ts).

import type { Option } from "./option.ts";

export const groupOptions = {
  group: {
    flag: "group",
    env: null,
    kind: "text",
    default: null,
    unit: "GROUP",
    why: "Read as a member of this consumer group: its share, from where the group stands; what is printed is committed",
  },
  to: {
    flag: "to",
    env: null,
    kind: "text",
    default: null,
    unit: "WHERE",
    why: "earliest, latest, an offset, +N or -N offsets from where the group stands, or a time as RFC 3339",
  },
  dryRun: {
    flag: "dry-run",
    env: null,
    kind: "flag",
    default: false,
    unit: "",
    why: "Show what would change, and change nothing",
  },
} as const satisfies Record<string, Option>;
