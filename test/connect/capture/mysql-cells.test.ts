// Cells of MySQL's binary log, without a server.

import { expect, test } from "bun:test";
import { cellOf, entryOf } from "../../../src/connect/connectors/mysql/binlog.ts";
import { loadZongji } from "../../../src/connect/connectors/mysql/zongji.ts";
import { importBinlogEvents } from "../../../src/program-files.ts";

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

const entryNamed = (name: string) => entryOf({ getTypeName: () => name } as never, {} as never);

test("an event whose class a bundler has renamed is not passed over", () => {
  expect(entryNamed("Format")).toBeNull();
  expect(() => entryNamed("WriteRows2")).toThrow("WriteRows2");
});

test("a library without the method that is changed is refused", async () => {
  await loadZongji();
  const { TableMap } = (await importBinlogEvents()) as { TableMap: { prototype: object } };
  const methods = Object.getOwnPropertyDescriptors(TableMap.prototype);
  Reflect.deleteProperty(TableMap.prototype, "_readOptionalMetadata");
  const outcome = await loadZongji().then(() => "loaded", String);
  Object.defineProperties(TableMap.prototype, methods);
  expect(outcome).toContain("npm install @vlasky/zongji@");
});
