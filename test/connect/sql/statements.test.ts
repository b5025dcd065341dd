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
