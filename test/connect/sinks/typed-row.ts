// One row with a column of every type that a sink must know.

import {
  dateSchema,
  decimalSchema,
  optional,
  structSchema,
  timestampSchema,
  type Schema,
} from "../../../src/connect/data.ts";

const string: Schema = { type: "string" };
const named = (type: Schema["type"], name: string): Schema => ({
  type,
  name: `io.debezium.${name}`,
});
const variable = structSchema("io.debezium.data.VariableScaleDecimal", [
  ["scale", { type: "int32" }],
  ["value", { type: "bytes" }],
]);

const columns: [string, Schema, unknown][] = [
  ["id", { type: "int64" }, 9_007_199_254_740_993n],
  ["paid", { type: "boolean" }, true],
  ["small", { type: "int16" }, -300],
  ["weight", { type: "float64" }, 0.1],
  ["name", string, "zwölf 😀 '\"\\ ?"],
  ["nothing", optional(string), null],
  ["photo", { type: "bytes" }, new Uint8Array([0, 200, 255])],
  ["total", decimalSchema(2, 30), "-12345678901234567890.10"],
  ["free", variable, { scale: 3, value: new Uint8Array([48, 57]) }],
  ["day", dateSchema, -3],
  ["clock", named("int64", "time.MicroTime"), 45_296_789_012],
  ["created", timestampSchema, 1_767_225_600_123],
  ["changed", named("int64", "time.MicroTimestamp"), -1],
  ["zoned", named("string", "time.ZonedTimestamp"), "2026-01-01T01:00:00.000001+01:00"],
  ["tags", { type: "array", items: optional(string) }, ['a"b', null]],
  ["counts", { type: "map", keys: string, values: { type: "int32" } }, { a: 1 }],
  ["place", optional(structSchema("Place", [["x", { type: "int32" }]])), { x: 1 }],
];

export const typedRow = {
  valueSchema: structSchema(
    "shop.Order",
    columns.map(([name, schema]) => [name, schema]),
  ),
  value: Object.fromEntries(columns.map(([name, , value]) => [name, value])),
};
