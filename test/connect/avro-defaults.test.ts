// Defaults with unions inside, which readers before Avro 1.12 take only of the first branch.

import { expect, test } from "bun:test";
import avsc from "avsc";
import { avro } from "../../src/connect/converters/avro.ts";
import { optional, structSchema, type Schema } from "../../src/connect/data.ts";

const int: Schema = { type: "int32" };
const composites: [string, (member: Schema, value: unknown) => Schema][] = [
  ["an array", (items, value) => ({ type: "array", items, default: [value] })],
  ["a struct", (member, a) => ({ ...structSchema("Inner", [["a", member]]), default: { a } })],
  ["a map", (values, a) => ({ type: "map", keys: { type: "string" }, values, default: { a } })],
  [
    "a map's keys",
    (keys, key) => ({ type: "map", keys, values: int, default: new Map([[key, 1]]) }),
  ],
];

function hasDefault(schema: Schema): boolean {
  const printed = JSON.parse(avro.print(structSchema("Outer", [["field", schema]])));
  avsc.Type.forSchema(printed);
  return (printed.fields[0].default ?? null) !== null;
}

test.each(composites)("the default of %s is kept only where avsc can read it", (_, make) => {
  const members = [optional(int), optional({ ...int, default: 5 })];
  const schemas = members.flatMap((member) => [make(member, null), make(member, 1)]);
  expect(schemas.map(hasDefault)).toEqual([true, false, false, true]);
  expect(schemas.map(optional).map(hasDefault)).toEqual([true, false, false, true]);
});
