// What SQL and sink connectors make of Avro that others wrote.

import { expect, spyOn, test } from "bun:test";
import { avro } from "../../src/connect/converters/avro.ts";
import { avroCodec } from "../../src/registry/avro/codec.ts";
import type { SchemaSource } from "../../src/registry/format.ts";
import { createFormat, inferColumns, schemaToRegister } from "../../src/sql/formats/format.ts";
import type { Row } from "../../src/sql/types.ts";
import { columnsOf } from "../sql/expressions.ts";
import { avroRecord } from "./order-schemas.ts";

const spec = { name: "AVRO", isKey: false } as const;
const decimal = { type: "bytes", logicalType: "decimal", precision: 20, scale: 2 };
const versions = [avroRecord("v1.E", { a: "int" }), avroRecord("v2.E", { a: "int", b: "int" })];
const strings = { type: "map", values: "string" };
const long = 2n ** 53n + 1n;

const sourceOf = (type: unknown, standIn?: unknown): SchemaSource => ({
  type: "AVRO",
  text: JSON.stringify({
    type: "record",
    name: "R",
    fields: [{ name: "u", type, default: standIn }],
  }),
  references: [],
});

const entriesOf = (key: unknown) =>
  sourceOf({
    type: "array",
    items: avroRecord("io.confluent.connect.avro.MapEntry", { key, value: "int" }),
  });

const sinkReads = (source: SchemaSource, hex: string) =>
  avro.readerOf(source)(avro.codecOf(source).decode(Uint8Array.fromHex(hex)));

function expectInSql(source: SchemaSource, hex: string, row: Row): void {
  const format = createFormat(
    { ...spec, columns: inferColumns(source, spec), schema: { id: 7, source } },
    { sourceOf: () => source, idOf: () => 7 },
  );
  expect(format.decode(Uint8Array.fromHex(`0000000007${hex}`))).toEqual(row);
  expect(format.encode(row)!.subarray(5).toHex()).toBe(hex);
}

test.each<[unknown[], string, object, Row]>([
  [[decimal, "string"], "020866726565", { string: "free" }, [null, "free"]],
  [[decimal, "string"], "000201", { bytes: "0.01" }, ["0.01", null]],
  [["bytes", "string"], "0206e282ac", { string: "€" }, [null, "€"]],
  [["float", "long"], "028280808080808020", { long }, [null, long]],
  [["null", "int", "double"], "04000000000000f07f", { double: Infinity }, [null, Infinity]],
  [["string", strings], "000261", { string: "a" }, ["a", null]],
  [versions, "020204", { v2_E: { a: 1, b: 2 } }, [null, [1, 2]]],
])("a value stays in its branch of a union: %#", (union, hex, u, struct) => {
  expect(sinkReads(sourceOf(union), hex).value).toEqual({ u });
  expectInSql(sourceOf(union), hex, [struct]);
});

test("a union is plain in a value without a schema, read or written", () => {
  const source = sourceOf(["R", "string"]);
  expect(sinkReads(source, "00020261").value).toEqual({ u: { u: "a" } });
  const [either, json] = [sourceOf(["string", strings]), '{"u":{"string":"a"}}'];
  expect(avro.codecOf(either).encode(json).toHex()).toBe(avroCodec(either).encode(json).toHex());
});

test("a list of entries is a map for a sink, also as SQL writes it", () => {
  const ofSql = schemaToRegister({ ...spec, columns: columnsOf("U MAP<STRING, INT>") })!;
  expect(sinkReads(ofSql, "0202020261020200").value).toEqual({ U: { a: 1 } });
  expect(sinkReads(entriesOf(["null", "string"]), "020202610200").value).toEqual({ u: { a: 1 } });
});

test("a map's long keys keep their digits in SQL", () => {
  expectInSql(entriesOf("long"), "0282808080808080200200", [[[String(long), 1]]]);
});

test.each<[unknown, unknown, string, unknown]>([
  ["float", "NaN", "00000000", NaN],
  [["null", "long"], "null", "00", undefined],
  ["boolean", "false", "00", undefined],
])("%j with the default %j can be written to a file", (type, given, hex, standIn) => {
  const { schema } = sinkReads(sourceOf(type, given), hex);
  expect(() => avro.print(schema!)).not.toThrow();
  expect(schema!.fields![0].schema.default).toBe(standIn);
});

test("a short schema that stands for too many fields gives a sink values without one", () => {
  let type = avroRecord("D0", { a: "int" });
  for (let i = 1; i <= 16; i++) type = avroRecord(`D${i}`, { a: type, b: `D${i - 1}` });
  const { schema, value } = sinkReads(sourceOf(["null", type]), "00");
  expect([schema?.type, value]).toEqual([undefined, { u: null }]);
});

test("NaN is not printed as the default of a union, which Java refuses", () => {
  const { schema } = sinkReads(sourceOf(["float", "null"], "NaN"), "02");
  expect(avro.print(schema!)).toContain('"type":["null","float"],"default":null');
});

test("a double's many digits beside a map cost SQL no exact parse", () => {
  const source = sourceOf({ type: "map", values: "double" });
  const format = createFormat(
    { ...spec, columns: inferColumns(source, spec), schema: { id: 7, source } },
    { sourceOf: () => source, idOf: () => 7 },
  );
  const bytes = format.encode([[["a", 1 / 3]]]);
  using parse = spyOn(JSON, "parse");
  expect(format.decode(bytes)).toEqual([[["a", 1 / 3]]]);
  expect(parse.mock.lastCall![1]).toBeUndefined();
});
