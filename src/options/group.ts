// Options of the commands about consumer groups: rows of the one table (table.ts).

import { flag, text, type Row } from "./option.ts";

export const groupOptions = {
  group: text(
    "group",
    "GROUP",
    "Read as a member of this consumer group: its share, from where the group stands; what is printed is committed",
  ),
  to: text(
    "to",
    "WHERE",
    "earliest, latest, an offset, +N or -N offsets from where the group stands, or a time as RFC 3339",
  ),
  dryRun: flag("dry-run", "Show what would change, and change nothing"),
} as const satisfies Record<string, Row>;
