// Options of `rivulet sql`: rows of the one table (table.ts).

import type { Row } from "./option.ts";

export const sqlOptions = {
  sqlText: { flag: "execute", short: "e", unit: "SQL", why: "Run these statements, and leave" },
  sqlFile: {
    flag: "file",
    short: "f",
    unit: "FILE",
    why: "Run the statements of this file, and leave",
  },
  exportTo: { flag: "to", unit: "flink|risingwave", why: "Whose CREATE TABLE to write" },
} as const satisfies Record<string, Row>;
