// Lets a test commit to a view's file at a chosen row of a pull query, as the node does when an epoch comes.

import { openSqlite } from "../../src/journal/sqlite.ts";
import { defineFunction } from "../../src/sql/functions/define.ts";

export const written = defineFunction({
  name: "written",
  args: ["path STRING", "sql STRING"],
  returns: "BOOLEAN",
  call(path: string, sql: string) {
    const db = openSqlite(path, "rw");
    db.exec(sql);
    db.close();
    return true;
  },
});
