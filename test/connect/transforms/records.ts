// Values as the JsonConverter writes them, by name. Those that begin with "plain" have no schema.

type Json = Record<string, unknown>;

const typed = (schema: Json | string, payload: string): string =>
  `{"schema":${JSON.stringify(typeof schema === "string" ? { type: schema } : schema)},"payload":${payload}}`;
const plain = (payload: string): string => `{"schema":null,"payload":${payload}}`;

function struct(fields: Record<string, Json | string>, more: Json = {}): Json {
  const listed = Object.entries(fields).map(([field, schema]) => {
    return { ...(typeof schema === "string" ? { type: schema } : schema), field };
  });
  return { type: "struct", fields: listed, ...more };
}

const logical = (type: string, name: string, more: Json = {}): Json => ({
  type,
  name: `org.apache.kafka.connect.data.${name}`,
  version: 1,
  ...more,
});
const decimal = logical("bytes", "Decimal", { parameters: { scale: "2" } });
const [date, time] = [logical("int32", "Date"), logical("int32", "Time")];
const timestamp = logical("int64", "Timestamp");
const n = { type: "int32", optional: true, default: 300 };
const map = { type: "map", keys: { type: "string" }, values: { type: "int32" } };
const list = { type: "array", items: { type: "string", optional: true } };

const row = struct(
  { id: "int32", name: { type: "string", optional: true, default: "none" } },
  { optional: true, name: "shop.orders.Value" },
);
const source = struct({ table: "string", ts_ms: "int64", lsn: { type: "int64", optional: true } });
const envelope = struct(
  { before: row, after: row, source, op: "string", ts_ms: { type: "int64", optional: true } },
  { name: "shop.orders.Envelope", version: 2 },
);
const event = (op: string, rows: string): string =>
  typed(envelope, `{${rows},"source":{"table":"orders","ts_ms":5,"lsn":9},"op":"${op}","ts_ms":6}`);

export const records: Readonly<Record<string, string | null>> = {
  tombstone: null,
  boolean: typed("boolean", "true"),
  int8: typed("int8", "-12"),
  int16: typed("int16", "300"),
  int32: typed({ type: "int32", doc: "A count", version: 3, parameters: { a: "b" } }, "70000"),
  int64: typed("int64", "9223372036854775807"),
  unix: typed("int64", "1767225600123"),
  float: typed("float", "12.34"),
  double: typed("double", "-0.5"),
  "large double": typed("double", "1.5E19"),
  "whole double": typed("double", "42"),
  string: typed("string", '"zwölf \\"\\n😀"'),
  digits: typed("string", '"20260131"'),
  "small digits": typed("string", '"42"'),
  "text of true": typed("string", '"TRUE"'),
  "text of a time": typed("string", '"2026-01-31T12:30:45.678+02:00"'),
  bytes: typed("bytes", '"dGVzdA=="'),
  decimal: typed(decimal, '"AJw="'),
  "negative decimal": typed(decimal, '"/2Q="'),
  "numeric decimal": typed(decimal, "12345678901234567890.12"),
  date: typed(date, "20484"),
  time: typed(time, "14400001"),
  timestamp: typed(timestamp, "-1001"),
  "optional null": typed({ type: "string", optional: true }, "null"),
  "required null": typed("string", "null"),
  "null with a default": typed(n, "null"),
  "null decimal with a default": typed({ ...decimal, default: "AJw=" }, "null"),
  "null struct": typed(struct({ a: "int32", at: "int64" }, { optional: true }), "null"),
  array: typed(list, '["a",null]'),
  map: typed(map, '{"a":1}'),
  "map by numbers": typed({ ...map, keys: { type: "int32" } }, "[[1,12]]"),
  "map as a list": typed(map, "[[1,12]]"),
  struct: typed(
    struct({ a: "int64", n, at: "int64" }, { name: "Order" }),
    '{"a":4000000000,"n":null,"at":1767225600123456}',
  ),
  "struct of texts": typed(
    struct({ a: "string", n: "double", at: "string" }),
    '{"a":"12","n":2.75,"at":"1969-12-31T23:59:59.999Z"}',
  ),
  "struct that lacks a member": typed(struct({ a: "int32" }), "{}"),
  "struct of all": typed(
    struct({ a: "boolean", n, d: decimal, day: date, at: timestamp, time, bytes: "bytes", list }),
    '{"a":true,"n":1,"d":"AJw=","day":20484,"at":1767225600123,"time":14400001,"bytes":"AQI=","list":["x"]}',
  ),
  "struct with a map": typed(struct({ a: "int8", map }), '{"a":1,"map":{"k":2}}'),
  nested: typed(
    struct({ a: "int8", in: struct({ x: n, "y.z": "string" }, { optional: true }) }),
    '{"a":1,"in":{"x":null,"y.z":"deep"}}',
  ),
  "nested null": typed(struct({ in: struct({ x: "int8" }, { optional: true }) }), '{"in":null}'),
  create: event("c", '"before":null,"after":{"id":7,"name":"new"}'),
  update: event("u", '"before":{"id":7,"name":"old"},"after":{"id":7,"name":null}'),
  delete: event("d", '"before":{"id":7,"name":"old"},"after":null'),
  truncate: event("t", '"before":null,"after":null'),
  "plain null": plain("null"),
  "plain number": plain("300"),
  "plain fraction": plain("42.5"),
  "plain string": plain('"42"'),
  "plain array": plain('[1,"a",null]'),
  "plain object": plain('{"a":9007199254740993,"n":null,"at":1767225600123,"list":[1]}'),
  "plain nested": plain('{"a":"x","in":{"x":1,"y.z":{"w":null},"none":{}},"map":{"k":2}}'),
  "no JSON": "{",
  "no envelope": '{"a":1}',
  "more than an envelope": '{"schema":null,"payload":1,"more":2}',
  "unknown type": typed("int128", "1"),
  "array without items": typed("array", "[]"),
  "field without a name": typed({ type: "struct", fields: [{ type: "int8" }] }, "{}"),
  "number as a parameter": typed({ type: "int8", parameters: { a: 1 } }, "1"),
};
