// Options of `rivulet sql`: rows of the one table (table.ts).

import type { Option } from "./option.ts";

const text = { env: null, kind: "text", default: null } as const;

export const sqlOptions = {
  sqlText: {
    ...text,
    flag: "execute",
    short: "e",
    unit: "SQL",
    why: "Run these statements, and leave",
  },
  sqlFile: {
    ...text,
    flag: "file",
    short: "f",
    unit: "FILE",
    why: "Run the statements of this file, and leave",
  },
  exportTo: { ...text, flag: "to", unit: "flink|risingwave", why: "Whose CREATE TABLE to write" },
} as const satisfies Record<string, Option>;
