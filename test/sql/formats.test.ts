import { describe, expect, test } from "bun:test";
import avsc from "avsc";
import * as fc from "fast-check";
import type { SchemaSource } from "../../src/registry/format.ts";
import { SqlError } from "../../src/sql/errors.ts";
import {
  checkFormat,
  createFormat,
  inferColumns,
  schemaToRegister,
  type FormatName,
  type FormatSpec,
} from "../../src/sql/formats/format.ts";
import { splitWindow, withWindow } from "../../src/sql/formats/windowed-key.ts";
import { typeText, type Row } from "../../src/sql/types.ts";
import { avroRecord } from "../registry/order-schemas.ts";
import { columnsOf } from "./expressions.ts";

const specOf = (name: FormatName, columns: string, more: Partial<FormatSpec> = {}): FormatSpec => ({
  name,
  columns: columnsOf(columns),
  isKey: false,
  ...more,
});

/** With a registry of one schema. */
const formatOf = (spec: FormatSpec, source = schemaToRegister(spec)) =>
  createFormat(spec, { sourceOf: () => source, idOf: () => 7 });

const framed = (payload: Uint8Array) => Buffer.concat([Buffer.from([0, 0, 0, 0, 7]), payload]);

test("a schema that the registry does not show may be missing, or forbidden", () => {
  const format = createFormat(specOf("AVRO", "I INT"), {
    sourceOf: () => undefined,
    idOf: () => 7,
  });
  expect(() => format.decode(framed(new Uint8Array(1)))).toThrow("no schema 7, or no right to");
});

const flat =
  "B BOOLEAN, I INT, L BIGINT, D DOUBLE, M DECIMAL(25, 2), S STRING, Y BYTES, DA DATE, TI TIME, TS TIMESTAMP";
const flatRow = [
  true,
  -1,
  -(2n ** 63n),
  1e-7,
  "-12345678901234567890123.40",
  'é,"\n',
  new Uint8Array([0, 255]),
  -1,
  3_723_004,
  -1,
];
const nested = `${flat}, A ARRAY<ARRAY<DECIMAL(3, 0)>>, P MAP<STRING, ARRAY<STRUCT<X BIGINT>>>`;
const nestedRow = [...flatRow, [["128", "-128"], []], [["__proto__", [[5]]]]];

describe("a row comes back as it was written", () => {
  test.each([
    ["JSON", nested, nestedRow],
    ["JSON_SR", nested, nestedRow],
    ["AVRO", nested, nestedRow],
    ["PROTOBUF", nested, nestedRow],
    ["PROTOBUF_NOSR", nested, nestedRow],
    ["DELIMITED", flat, flatRow],
    ["KAFKA", "L BIGINT", [2n ** 63n - 1n]],
  ] as [FormatName, string, Row][])(
    "in %s, and damaged bytes give a row or invalid_record",
    (name, columns, row) => {
      const spec = specOf(name, columns);
      const format = formatOf(spec);
      const bytes = format.encode(row)!;
      expect(format.decode(bytes)).toEqual(row);
      const source = schemaToRegister(spec);
      if (source !== undefined) expect(inferColumns(source, spec)).toEqual([...spec.columns]);
      const property = fc.property(fc.nat(bytes.length - 1), fc.nat(255), (at, byte) => {
        try {
          return format.decode(Uint8Array.from(bytes).with(at, byte))?.length === row.length;
        } catch (thrown) {
          return thrown instanceof SqlError && thrown.code === "invalid_record";
        }
      });
      fc.assert(property);
    },
  );

  test.each(["AVRO", "PROTOBUF", "PROTOBUF_NOSR", "DELIMITED"] as const)(
    "in %s, but for half of an emoji, which becomes U+FFFD",
    (name) => {
      const format = formatOf(specOf(name, "A STRING, B STRING"));
      const row = ["😀\ud83d", "\\ud83d \\\ude00"];
      expect(format.decode(format.encode(row))).toEqual(["😀\ufffd", "\\ud83d \\\ufffd"]);
    },
  );

  test.each([
    [undefined, [0, ""]],
    ["OPTIONAL", [null, null]],
    ["WRAPPER", [null, null]],
  ])("a null in PROTOBUF with %s is %j", (nullableRepresentation, row) => {
    const format = formatOf(specOf("PROTOBUF", "I INT, S STRING", { nullableRepresentation }));
    expect(format.decode(format.encode([null, null]))).toEqual(row);
  });
});

test.each([
  [specOf("JSON", "K DOUBLE", { isKey: true }), [1], "1.0"],
  [specOf("JSON", "K STRING", { isKey: true }), ["\ud83d"], '"\ufffd"'],
  [specOf("JSON_SR", "K STRING", { isKey: true }), ["\ud83d"], '\0\0\0\0\x07"\ufffd"'],
  [specOf("JSON", "K STRING, N INT", { isKey: true }), ["a", null], '{"K":"a","N":null}'],
  [
    specOf("DELIMITED", "A INT, B INT, C STRING", { delimiter: "TAB" }),
    [-1, -1, "a b"],
    '"-1"\t-1\ta b',
  ],
  [specOf("KAFKA", "K INT", { isKey: true }), [65], "\0\0\0A"],
  [specOf("PROTOBUF_NOSR", "K STRING", { isKey: true }), ["a"], "\n\x01a"],
])("keys and values have ksqlDB's bytes: %#", (spec, row, bytes) => {
  expect(Buffer.from(formatOf(spec).encode(row)!).toString()).toBe(bytes);
});

test("JSON is read without regard to case, and with every digit", () => {
  const format = formatOf(
    specOf("JSON", "ID BIGINT, TEXT STRING, `constructor` INT, AT TIMESTAMP"),
  );
  const rows = [
    '{"id":9007199254740993,"Text":1.10}',
    '{"Id":"7","text":{"a":[1]},"at":"1970-01-01T00:00:01Z"}',
  ].map((text) => format.decode(Buffer.from(text)));
  expect(rows).toEqual([
    [9007199254740993n, "1.10", null, null],
    [7, '{"a":[1]}', null, 1_000],
  ]);
  expect(() => format.decode(Buffer.from('{"id":true}'))).toThrow(
    "ID: Cannot read a boolean as BIGINT",
  );
});

test("another library reads our Avro, and we read its", () => {
  const spec = specOf("AVRO", "NAME STRING, TAGS MAP<STRING, INT>");
  const ours = avsc.Type.forSchema(JSON.parse(schemaToRegister(spec)!.text) as avsc.Schema);
  const written = Buffer.from(formatOf(spec).encode(["a", [["x", 1]]])!);
  expect(JSON.stringify(ours.fromBuffer(written.subarray(5)))).toBe(
    '{"NAME":"a","TAGS":[{"key":"x","value":1}]}',
  );
  const fields = [
    { name: "tags", type: { type: "map", values: "int" } },
    { name: "next", type: ["null", "Node"] },
    { name: "either", type: ["int", "string"] },
    { name: "name", type: { type: "enum", name: "Name", symbols: ["a"] } },
  ];
  const schema = { type: "record", name: "Node", fields };
  const source: SchemaSource = { type: "AVRO", text: JSON.stringify(schema), references: [] };
  const columns = inferColumns(source, spec);
  expect(typeText({ kind: "STRUCT", fields: columns }).replaceAll("`", "")).toBe(
    "STRUCT<TAGS MAP<STRING, INTEGER>, EITHER STRUCT<INT INTEGER, STRING STRING>, NAME STRING>",
  );
  const bytes = framed(
    avsc.Type.forSchema(schema as avsc.Schema).toBuffer({
      tags: { x: 1 },
      next: null,
      either: "s",
      name: "a",
    }),
  );
  expect(formatOf({ ...spec, columns }, source).decode(bytes)).toEqual([
    [["x", 1]],
    [null, "s"],
    "a",
  ]);
  expect(
    formatOf({ ...spec, columns, schema: { id: 7, source } }).encode([
      [["x", 1]],
      [null, "s"],
      "a",
    ]),
  ).toEqual(bytes);
});

test("a chosen Protobuf message, its oneof and its map go both ways", () => {
  const text =
    'syntax = "proto3"; package p; message A {} message B { oneof o { int32 i = 1; string s = 2; } map<int32, bool> m = 3; }';
  const source: SchemaSource = { type: "PROTOBUF", text, references: [] };
  const base = { name: "PROTOBUF", isKey: false, fullSchemaName: "p.B" } as const;
  const format = formatOf({
    ...base,
    columns: inferColumns(source, base),
    schema: { id: 7, source },
  });
  const row = [[null, "x"], [["4", true]]];
  expect(format.decode(format.encode(row))).toEqual(row);
});

test("a JSON Schema's references and choices become columns", () => {
  const properties = {
    at: { $ref: "#/$defs/at" },
    id: { type: ["integer", "null"] },
    self: { $ref: "#" },
  };
  const at = {
    type: "object",
    properties: { x: { oneOf: [{ type: "number" }, { type: "string" }] } },
  };
  const source: SchemaSource = {
    type: "JSON",
    text: JSON.stringify({ type: "object", properties, $defs: { at } }),
    references: [],
  };
  const columns = inferColumns(source, { name: "JSON_SR", isKey: false });
  expect(columns.map(({ name }) => name)).toEqual(["AT", "ID"]);
  expect(
    formatOf({ name: "JSON_SR", isKey: false, columns }, source).decode(
      framed(Buffer.from('{"at":{"x":"s"},"id":1}')),
    ),
  ).toEqual([[[null, "s"]], 1]);
});

test.each([
  [specOf("KAFKA", "A INT, B INT"), "single field"],
  [specOf("KAFKA", "A BOOLEAN"), "does not support type"],
  [specOf("DELIMITED", "A ARRAY<INT>"), "does not support type"],
  [specOf("DELIMITED", "A INT", { delimiter: "ab" }), "Invalid delimiter"],
  [specOf("JSON", "A INT", { delimiter: ";" }), "does not support"],
  [specOf("JSON", "A MAP<INT, INT>"), "STRING keys"],
  [specOf("JSON", "A ARRAY<MAP<STRING, INT>>", { isKey: true }), "Map keys"],
  [specOf("JSON", "A INT, B INT", { wrap: false }), "single-field"],
  [specOf("PROTOBUF", "A INT", { wrap: false }), "WRAP_SINGLE_VALUE"],
  [specOf("PROTOBUF", "`a = 1; int32 b` INT"), "does not allow the name"],
  [specOf("AVRO", "`a b` INT"), "no AVRO schema"],
  [specOf("NONE", "A INT"), "no columns"],
])("what a format cannot hold is refused: %#", (spec, words) => {
  expect(() => checkFormat(spec)).toThrow(words);
});

test("a window follows its key as in Kafka Streams", () => {
  const [key, window] = [new Uint8Array([0xaa]), { start: 1, end: 3 }];
  for (const [kind, hex] of [
    [{ sizeMs: 2 }, "aa0000000000000001"],
    [{}, "aa00000000000000030000000000000001"],
  ] as const) {
    expect(withWindow(key, window, kind).toHex()).toBe(hex);
    expect(splitWindow(Uint8Array.fromHex(hex), kind)).toEqual({ key, window });
  }
});

const branches = ["constructor", "B"].map((name) => avroRecord(name, { n: "int" }));

test.each<["AVRO" | "PROTOBUF", string, number[], Row]>([
  ["AVRO", JSON.stringify(avroRecord("A", { a: branches })), [2, 2], [[null, [1]]]],
  [
    "PROTOBUF",
    "message A { optional constructor a = 1; } message constructor { optional int32 n = 1; }",
    [0, 10, 2, 8, 1],
    [[1]],
  ],
])("a type of %s may have a name that every object inherits", (name, text, bytes, row) => {
  const source = { type: name, text, references: [] };
  const spec = specOf(name, "A INT");
  const format = formatOf({ ...spec, columns: inferColumns(source, spec) }, source);
  expect(format.decode(framed(Uint8Array.from(bytes)))).toEqual(row);
});

test("a Protobuf decimal of too many bytes is refused before its digits are worked out", () => {
  const forged = formatOf(specOf("PROTOBUF_NOSR", "M STRUCT<V BYTES>, I INT"));
  const bytes = forged.encode([[new Uint8Array(1_001).fill(7)], 1])!;
  const format = formatOf(specOf("PROTOBUF_NOSR", "M DECIMAL(4, 2), I INT"));
  expect(() => format.decode(bytes)).toThrow("1000 bytes");
});

test("NaN and the infinities are kept, but under a JSON Schema that was given", () => {
  const [columns, row] = ["D DOUBLE, E DOUBLE", [NaN, -Infinity]];
  for (const name of ["JSON", "JSON_SR", "AVRO", "PROTOBUF"] as const) {
    const format = formatOf(specOf(name, columns));
    expect(format.decode(format.encode(row))).toEqual(row);
  }
  const spec = specOf("JSON_SR", columns);
  const schema = { id: 1, source: schemaToRegister(spec)! };
  expect(() => formatOf({ ...spec, schema }).encode(row)).toThrow(SqlError);
});
