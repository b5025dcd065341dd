// Cells of MySQL's binary log, without a server.

import { expect, test } from "bun:test";
import { cellOf } from "../../../src/connect/connectors/mysql/binlog.ts";

test("JSON loses the blanks outside its strings, also behind millions of escapes", () => {
  const long = "\\n".repeat(2_000_000);
  const json = cellOf(String.raw`{"a b": "${long}", "c\\": [1, "\" ", ""]}`, "json") as string;
  expect(json.replace(long, "long")).toBe(String.raw`{"a b":"long","c\\":[1,"\" ",""]}`);
});
