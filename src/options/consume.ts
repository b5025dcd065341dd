// Options that choose the records of `rivulet consume`: rows of the one table (table.ts).

import { flag, text, type Row } from "./option.ts";

export const consumeOptions = {
  last: {
    flag: "last",
    kind: "integer",
    min: 0,
    max: 1_000_000,
    unit: "N",
    why: "Begin N offsets before the end of each partition: N records, or fewer after compaction or transactions",
  },
  max: {
    flag: "max",
    kind: "integer",
    min: 1,
    max: Number.MAX_SAFE_INTEGER,
    unit: "N",
    why: "Stop after N records",
  },
  untilEnd: flag(
    "until-end",
    "Stop at the end of the topic as it is now, instead of waiting for more",
  ),
  uncommitted: flag("uncommitted", "Records of open and aborted transactions too"),
  consistency: text(
    "consistency",
    "LEVEL",
    "What --until-end takes for the end: leader (default), linearizable, bounded=5s, or local, which a region that is cut off answers too",
  ),
  where: text(
    "where",
    "FILTER",
    "Only records that match, chosen at the node: text, field:value, field>number, key:prefix*, -term. Fields under a schema need --decode",
  ),
} as const satisfies Record<string, Row>;
