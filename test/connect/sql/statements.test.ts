// From changes to statements, without a database.

import { expect, test } from "bun:test";
import { reduced, type Change } from "../../../src/connect/connectors/sql/changes.ts";
import type { Dialect } from "../../../src/connect/connectors/sql/database.ts";
import { statementsOf } from "../../../src/connect/connectors/sql/statements.ts";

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
  [2_147_483_650, undefined, false],
  [10n ** 20n, undefined, false],
  [16_777_217, "float64", false],
  [0.123_456_789, undefined, false],
] as const)(
  "%p of the type %p is refused for a column of float32: %p",
  (value, type, isRefused) => {
    const dialect = { quote: '"', placeholder: String } as unknown as Dialect;
    const column = { name: "a", schema: { type: "float32" } } as const;
    const table = { name: "t", columns: new Map([["a", column]]) };
    const row = {
      ...change("insert", {}),
      others: [{ name: "a", schema: type && { type }, value }],
    };
    const write = () => statementsOf([[table, row]], { dialect, rowsMax: 1 });
    if (isRefused) expect(write).toThrow("all digits");
    else expect(write).not.toThrow();
  },
);
