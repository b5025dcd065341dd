// From changes to statements, without a database.

import { expect, test } from "bun:test";
import { reduced, type Change } from "../../../src/connect/connectors/sql/changes.ts";
import type { Dialect } from "../../../src/connect/connectors/sql/database.ts";
import { statementsOf } from "../../../src/connect/connectors/sql/statements.ts";
import type { Typed } from "../../../src/connect/converters/wire.ts";

const change = (kind: Change["kind"], key: object): Change => ({
  table: ["t"],
  kind,
  key: Object.entries(key).map(([name, value]) => ({ name, value })),
  others: [],
});

test("reduced() knows a row by its key's names, not by their order", () => {
  const [one, other] = [change("upsert", { a: 1, b: 2 }), change("upsert", { b: 1, a: 2 })];
  const gone = change("delete", { b: 2, a: 1 });
  expect(reduced([one, other])).toEqual([one, other]);
  expect(reduced([one, gone])).toEqual([gone]);
});

test.each([
  [true, "[]"],
  [false, "{}"],
])("for a column whose isJson is %p, an empty array is %s", (isJson, cell) => {
  const dialect = { quote: '"', placeholder: String, hasArrays: true } as unknown as Dialect;
  const table = { name: "t", columns: new Map([["a", { name: "a", schema: undefined, isJson }]]) };
  const schema = { type: "array", items: { type: "string" } } as const;
  const row = { ...change("insert", {}), others: [{ name: "a", schema, value: [] }] };
  expect(statementsOf([[table, row]], { dialect, rowsMax: 1 })[0].cells).toEqual([cell]);
});

test.each([
  [16_777_217, undefined, true],
  [-16_777_217, "int32", true],
  [2n ** 53n + 1n, "int64", true],
  [16_777_218, "int32", false],
  [2n ** 60n, "int64", false],
  [123_456_790, undefined, false],
  [123_456_790, "int32", true],
  [2_147_483_650, undefined, false],
  [10n ** 20n, undefined, false],
  [16_777_217, "float64", false],
  [0.123_456_789, undefined, false],
] as const)(
  "%p of the type %p is refused for a column of float32: %p",
  (value, type, isRefused) => {
    const write = () => cellsOf("float32", { schema: type && { type }, value });
    if (isRefused) expect(write).toThrow("all digits");
    else expect(write).not.toThrow();
  },
);

function cellsOf(type: "float32" | "float64", member: Typed) {
  const dialect = { quote: '"', placeholder: String } as unknown as Dialect;
  const table = { name: "t", columns: new Map([["a", { name: "a", schema: { type } }]]) };
  const row = { ...change("insert", {}), others: [{ name: "a", ...member }] };
  return statementsOf([[table, row]], { dialect, rowsMax: 1 })[0].cells;
}

test("an int64 is not taken for the first digits of a double", () => {
  const value = 1_152_921_504_606_847_000n;
  expect(cellsOf("float64", { value })).toEqual([value]);
  expect(() => cellsOf("float64", { schema: { type: "int64" }, value })).toThrow("all digits");
});

test("a large number goes to a column of float32 as it is held there, or MySQL would not find its row", () => {
  expect(cellsOf("float32", { value: 10n ** 20n })).toEqual([Math.fround(1e20)]);
});
