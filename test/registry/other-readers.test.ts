// What SQL and sink connectors make of JSON Schema and Protobuf that others wrote.

import { expect, test } from "bun:test";
import { jsonSchema } from "../../src/connect/converters/json-schema.ts";
import { protobuf } from "../../src/connect/converters/protobuf.ts";
import type { SchemaSource } from "../../src/registry/format.ts";
import { createFormat, inferColumns } from "../../src/sql/formats/format.ts";
import type { Value } from "../../src/sql/types.ts";
import { columnsOf } from "../sql/expressions.ts";

const [string, integer, number] = ["string", "integer", "number"].map((type) => ({ type }));
const object = (properties: object) => ({ type: "object", properties });
const array = (items: object) => ({ type: "array", items });
const map = (additionalProperties: object) => ({ ...object({}), additionalProperties });
const events = {
  oneOf: ["paid", "refunded"].map((name) => object({ k: { const: name }, n: number })),
};

const jsonOf = (u: object): SchemaSource => ({
  type: "JSON",
  text: JSON.stringify(object({ u })),
  references: [],
});
const protoOf = (type: string, more = ""): SchemaSource => ({
  type: "PROTOBUF",
  text: `syntax = "proto3"; import "google/type/date.proto"; import "google/protobuf/struct.proto";
    message M { ${type} u = 1; } enum E { A = 0; } ${more}`,
  references: [],
});

function throughSql(source: SchemaSource, u: unknown, declared?: string) {
  const spec = { name: source.type === "JSON" ? "JSON_SR" : "PROTOBUF", isKey: false } as const;
  const codec = (source.type === "JSON" ? jsonSchema : protobuf).codecOf(source);
  const columns = declared ? columnsOf(`U ${declared}`) : inferColumns(source, spec);
  const format = createFormat(
    { ...spec, columns, schema: { id: 7, source } },
    { sourceOf: () => source, idOf: () => 7 },
  );
  const row = format.decode(Uint8Array.of(0, 0, 0, 0, 7, ...codec.encode(JSON.stringify({ u }))));
  return { row, written: JSON.parse(codec.decode(format.encode(row)!.subarray(5))) as unknown };
}

test.each<[object, unknown, Value]>([
  [events, { k: "refunded", n: 1 }, [null, ["refunded", 1]]],
  [
    {
      oneOf: [
        { ...object({ id: integer, name: string }), required: ["name"] },
        object({ id: integer }),
      ],
    },
    { id: 1 },
    [null, [1]],
  ],
  [{ anyOf: [object({ n: integer }), object({ n: number })] }, { n: 1.5 }, [null, [1.5]]],
  [{ oneOf: [array(integer), array(string)] }, ["007"], [null, ["007"]]],
  [{ oneOf: [map(integer), map(string)] }, { a: "007" }, [null, [["a", "007"]]]],
  [{ type: ["string", "object"] }, { a: 1 }, [null, '{"a":1}']],
  [{ oneOf: [{ const: 1 }, { const: 2 }] }, 2, [null, "2"]],
  [{ oneOf: [array(string), { type: ["string", "integer"] }] }, 2, [null, [null, 2]]],
  [{ allOf: [object({ a: { type: ["string", "integer"] } })] }, { a: 1 }, [[null, 1]]],
  [{ ...object({ a: {}, b: integer }), allOf: [object({ a: integer })] }, { a: 1, b: 2 }, [1, 2]],
  [{ ...string, anyOf: [{ maxLength: 1 }, { minLength: 3 }] }, "a", "a"],
  [{ ...string, allOf: [{ minLength: 1 }] }, "a", "a"],
  [{ ...array({}), oneOf: [array(integer), array(string)] }, ["a"], [null, ["a"]]],
])("SQL reads and writes a value of a combined JSON Schema unchanged: %#", (schema, u, value) => {
  expect(throughSql(jsonOf(schema), u)).toEqual({ row: [value], written: { u } });
});

test("a stream that has the choices beside a type as a struct goes on reading and writing", () => {
  const source = jsonOf({ ...string, oneOf: [{ const: "a" }, { const: "b" }] });
  const declared = "STRUCT<CONNECT_UNION_FIELD_0 STRING, CONNECT_UNION_FIELD_1 STRING>";
  expect(throughSql(source, "b", declared)).toEqual({ row: [[null, "b"]], written: { u: "b" } });
  const narrowed = jsonOf({ ...string, anyOf: [{ maxLength: 1 }, { minLength: 3 }] });
  expect(throughSql(narrowed, "b", "STRUCT< >").row).toEqual([null]);
});

test("a member that no branch names does not make a union null", () => {
  const { row } = throughSql(jsonOf(events), { k: "paid", n: 1, more: 2 });
  expect(row).toEqual([[["paid", 1], null]]);
});

test.each<object>([map(integer), { ...object({ b: integer }), oneOf: [object({ a: integer })] }])(
  "a sink gets all members that a JSON Schema describes: %#",
  (schema) => {
    const value = { u: { a: 1, b: 2 } };
    expect(jsonSchema.readerOf(jsonOf(schema))(JSON.stringify(value)).value).toEqual(value);
  },
);

test.each<[string, unknown, Value]>([
  ["E", 7, "7"],
  ["google.protobuf.Struct", { a: 1 }, '{"a":1}'],
  ["google.protobuf.Value", undefined, null],
  ["repeated google.protobuf.Value", [1, "1", "a", "", null], ["1", '"1"', "a", "", null]],
  ["google.protobuf.Value", { a: [true] }, '{"a":[true]}'],
  ["google.protobuf.ListValue", [1, "1", "a, b"], '[1,"1","a, b"]'],
  ["repeated google.type.Date", [{ year: 0, month: 0, day: 0 }], [null]],
])("SQL writes Protobuf's %s as it read it", (type, u, value) => {
  expect(throughSql(protoOf(type), u)).toEqual({ row: [value], written: { u } });
});

test.each<[string, unknown, string]>([
  ["Value", true, "BOOLEAN"],
  ["ListValue", ["1"], "ARRAY<STRING>"],
])("a Protobuf %s may be declared as what it holds", (type, u, declared) => {
  const through = throughSql(protoOf(`google.protobuf.${type}`), u, declared);
  expect(through).toEqual({ row: [u as Value], written: { u } });
});

test.each([
  [3, 0],
  [2, 30],
  [13, 1],
  [1, 367],
])("a date of month %d and day %d does not become another day", (month, day) => {
  const [source, u] = [protoOf("google.type.Date"), { year: 2024, month, day }];
  const read = protobuf.readerOf(source);
  expect(() => throughSql(source, u)).toThrow("as DATE");
  expect(() => read(JSON.stringify({ u }))).toThrow("a month and a day");
  expect(read('{"u":{"year":0,"month":0,"day":0}}').value).toEqual({ u: null });
});

test("a few messages that stand for too many fields give a sink values without a schema", () => {
  let messages = "message D0 { int32 a = 1; }";
  for (let i = 1; i <= 16; i++) messages += `message D${i} { D${i - 1} a = 1; D${i - 1} b = 2; }`;
  expect(protobuf.readerOf(protoOf("D16", messages))("{}").schema?.type).toBeUndefined();
});

test("DELIMITED reads the row of one null that it wrote", () => {
  const format = createFormat({ name: "DELIMITED", isKey: false, columns: columnsOf("A INT") });
  expect(format.decode(format.encode([null]))).toEqual([null]);
});
