// The cache that is bounded by size, and those who keep in it what records bring.

import { heapStats } from "bun:jsc";
import { expect, mock, test } from "bun:test";
import { converterOf } from "../src/connect/converters/converter.ts";
import { frame } from "../src/records/schema-id.ts";
import { SizedCache } from "../src/sized-cache.ts";
import { createFormat } from "../src/sql/formats/format.ts";
import { STRING } from "../src/sql/types.ts";
import { remembering } from "../src/sql/values.ts";

test("the least recently used go, by number or size, but never the newest", () => {
  const cache = new SizedCache<string, string>({ count: 3, size: 10 });
  const keptAfter = (key: string, size: number) => {
    cache.keep(key, key, size);
    return ["e", "d", "c", "b", "a"].map((one) => cache.get(one) ?? "").join("");
  };
  const steps = "aabcdee".split("").map((key, at) => keptAfter(key, [9, 1, 1, 1, 1, 9, 11][at]));
  expect(steps).toEqual(["a", "a", "ba", "cba", "dba", "ea", "e"]);
});

const record = (name: string, ...types: unknown[]) => ({
  type: "record",
  name,
  fields: types.map((type, at) => ({ name: `f${at}`, type })),
});
const long = JSON.stringify({ ...record("R", "null"), doc: "d".repeat(8_000_000) });
/** A kilobyte that stands for 2 ** depth fields. */
const nested = (depth: number): object =>
  depth === 0 ? record("T0", "int") : record(`T${depth}`, nested(depth - 1), `T${depth - 1}`);
const doubling = (depth: number) => JSON.stringify(record("R", ["null", nested(depth)]));

function avroReading(schema: string) {
  const registry = mock(async () => ({ ok: true, json: async () => ({ schema }) }) as Response);
  return [
    converterOf("value", { "value.converter": "AvroConverter" }, { registry }),
    registry,
  ] as const;
}

test("a converter forgets long schemas of the registry", async () => {
  const [made, registry] = avroReading(long);
  for (const id of [1, 2, 2, 1]) await (await made).decode("t", frame(id, new Uint8Array()));
  expect(registry).toHaveBeenCalledTimes(3);
});

test("a converter has one reader for all uses of a named type", async () => {
  const converter = await avroReading(doubling(14))[0];
  const closuresAfter = async (id: number) => {
    await converter.decode("t", frame(id, new Uint8Array(1)));
    Bun.gc(true);
    return heapStats().objectTypeCounts["Function"];
  };
  expect(-(await closuresAfter(1)) + (await closuresAfter(2))).toBeLessThan(10_000);
});

test("a converter forgets long schemas of envelopes", async () => {
  const converter = await converterOf("value", { "value.converter": "JsonConverter" });
  const schemaIn = async (topic: string) => {
    const text = `{"schema":{"type":"int8","doc":"${topic.repeat(16_000_000)}"},"payload":1}`;
    return (await converter.decode(topic, text)).schema;
  };
  const [first, , again] = [await schemaIn("a"), await schemaIn("b"), await schemaIn("a")];
  expect(again === first).toBe(false);
});

test("a query forgets long schemas", () => {
  const sourceOf = mock(() => ({ type: "AVRO", text: long, references: [] }) as const);
  const spec = { name: "AVRO", isKey: false, columns: [{ name: "A", type: STRING }] } as const;
  const format = createFormat(spec, { sourceOf, idOf: () => 1 });
  for (const id of [1, 2, 2, 1]) format.decode(frame(id, new Uint8Array()));
  expect(sourceOf).toHaveBeenCalledTimes(3);
});

test("a query forgets long patterns and paths", () => {
  const make = mock(() => true);
  const made = remembering(make);
  for (const letter of "abba") made(letter.repeat(600_000));
  expect(make).toHaveBeenCalledTimes(3);
});
