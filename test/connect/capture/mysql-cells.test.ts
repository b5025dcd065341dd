// Cells of MySQL's binary log, without a server.

import { expect, test } from "bun:test";
import { cellOf } from "../../../src/connect/connectors/mysql/binlog.ts";

test("JSON loses the blanks outside its strings, also behind millions of escapes", () => {
  const long = "\\n".repeat(2_000_000);
  const json = cellOf(String.raw`{"a b": "${long}", "c\\": [1, "\" ", ""]}`, "json") as string;
  expect(json.replace(long, "long")).toBe(String.raw`{"a b":"long","c\\":[1,"\" ",""]}`);
});

test.each([
  ["-00:29:64", "time", "-00:30:00"],
  ["-99:63:64.000", "time(3)", "-100:00:00.000"],
  ["-00:29:59.64", "time(2)", "-00:29:59.64"],
  ["-00:29:64", "text", "-00:29:64"],
])("the library's %s in a column of %s is %s", (given, type, cell) => {
  expect(cellOf(given, type)).toBe(cell);
});
