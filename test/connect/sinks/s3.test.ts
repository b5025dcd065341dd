import { afterAll, expect, test } from "bun:test";
import avsc from "avsc";
import { parquetReadObjects } from "hyparquet";
import { infiniteDays } from "../../../src/connect/change-event.ts";
import { avroFormat } from "../../../src/connect/connectors/s3/avro-file.ts";
import { parquetFormat } from "../../../src/connect/connectors/s3/parquet-file.ts";
import { s3Sink } from "../../../src/connect/connectors/s3/s3.ts";
import { structSchema } from "../../../src/connect/data.ts";
import { writeSink } from "../../../src/connect/harness.ts";
import { failureOf, openSink, partitionOf, placed } from "./open-sink.ts";
import { s3Suite, type TestBucket } from "./s3-suite.ts";
import { typedRow } from "./typed-row.ts";

// Only what the sink asks of a store. s3.real.ts runs the same suite against real ones.
const objects = new Map<string, { bytes: Uint8Array; headers: Headers }>();
/** So many files are stored and their answers lost. */
let losses = 0;
const server = Bun.serve({
  port: 0,
  hostname: "127.0.0.1",
  async fetch(request) {
    const key = decodeURIComponent(new URL(request.url).pathname).replace("/bucket/", "");
    if (request.method === "HEAD")
      return new Response(null, { headers: objects.get(key)!.headers });
    const bytes = await request.bytes();
    if (objects.has(key) && request.headers.get("if-none-match") === "*")
      return new Response("", { status: 412 });
    objects.set(key, {
      bytes,
      headers: new Headers([...request.headers].filter(([name]) => name.startsWith("x-amz-meta"))),
    });
    return new Response("", { status: losses > 0 && losses-- ? 503 : 200 });
  },
});
afterAll(() => server.stop(true));

const bucket: TestBucket = {
  settings: {
    "s3.bucket.name": "bucket",
    "store.url": server.url.href,
    "aws.access.key.id": "a",
    "aws.secret.access.key": "s",
  },
  async files(prefix) {
    const keys = [...objects.keys()].filter((key) => key.startsWith(prefix)).sort();
    return new Map(keys.map((key) => [key.slice(prefix.length), objects.get(key)!.bytes]));
  },
};

s3Suite(bucket, 25);

test("a batch that comes again after an answer was lost is stored once", async () => {
  await using sink = await openSink(
    s3Sink,
    { ...bucket.settings, "flush.size": "2" },
    { partitions: [partitionOf("lost")] },
  );
  const batch = placed(
    { topic: "lost" },
    [1, 2, 3, 4].map((value) => ({ value })),
  );
  losses = 1;
  expect(await failureOf(sink.write(batch))).toStartWith("RetriableError");
  await sink.write(batch);
  expect(
    [...(await bucket.files("topics/lost/")).values()].map((file) => Buffer.from(file).toString()),
  ).toEqual(["1\n2\n", "3\n4\n"]);
});

test("an Avro file holds one schema, and another library reads it", async () => {
  const [one, other] = ["a", "b"].map((name) => ({
    topic: "avro",
    value: { [name]: 1 },
    valueSchema: structSchema("R", [[name, { type: "int32" }]]),
  }));
  await writeSink(s3Sink, { ...bucket.settings, "format.class": "Avro", "avro.codec": "deflate" }, [
    one,
    one,
    other,
  ]);
  const files = [...(await bucket.files("topics/avro/")).values()];
  const read = files.map((file) =>
    Array.fromAsync(new avsc.streams.BlockDecoder().end(Buffer.from(file))),
  );
  expect(JSON.stringify(await Promise.all(read))).toBe('[[{"a":1},{"a":1}],[{"b":1}]]');
});

test("a Parquet file has the schema's types, or those that its rows show", async () => {
  const loose = [
    { a: 1, b: { c: 1 } },
    { a: 2.5, d: "x" },
  ].map((value) => ({ topic: "parquet", value }));
  await writeSink(s3Sink, { ...bucket.settings, "format.class": "Parquet" }, [
    { topic: "parquet", ...typedRow },
    ...loose,
  ]);
  const files = [...(await bucket.files("topics/parquet/")).values()];
  const [typed, inferred] = await Promise.all(
    files.map((file) => parquetReadObjects({ file: new Uint8Array(file).buffer })),
  );
  expect(typed[0]).toMatchObject({
    id: 2n ** 53n + 1n,
    tags: ['a"b', null],
    counts: { a: 1 },
    place: { x: 1 },
    free: "12.345",
  });
  expect(inferred).toEqual([
    { a: 1, b: '{"c":1}', d: null },
    { a: 2.5, b: null, d: "x" },
  ]);
});

test("a Parquet file ends before one wide row gives all others its columns", async () => {
  const narrow = Array.from({ length: 2_000 }, (_, a) => ({ a }));
  const wide = Object.fromEntries(narrow.slice(0, 600).map(({ a }) => [`f${a}`, a]));
  const records = [...narrow, wide, { a: 0 }].map((value) => ({ topic: "sparse", value }));
  await writeSink(s3Sink, { ...bucket.settings, "format.class": "Parquet" }, records);
  const counts = [];
  for (const file of (await bucket.files("topics/sparse/")).values())
    counts.push((await parquetReadObjects({ file: new Uint8Array(file).buffer })).length);
  expect(counts).toEqual([2_000, 2]);
});

async function parquetCell(type: "int32" | "int64", name: string, v: number | bigint) {
  const format = await parquetFormat({ "parquet.codec": "none" } as never);
  const valueSchema = structSchema(undefined, [["v", { type, name: `io.debezium.time.${name}` }]]);
  return format.itemOf({ valueSchema, value: { v } } as never)[0]["v"];
}

test("in Parquet, infinities are the ends of their type", async () => {
  expect(await parquetCell("int32", "Date", infiniteDays[1])).toBe(2 ** 31 - 1);
  expect(await parquetCell("int32", "Date", infiniteDays[0])).toBe(1 - 2 ** 31);
  expect(await parquetCell("int64", "Timestamp", 9_223_372_036_825_200_000n)).toBe(2n ** 63n - 1n);
  expect(await parquetCell("int64", "Timestamp", -9_223_372_036_832_400_000n)).toBe(1n - 2n ** 63n);
});

test.each([-1, 86_400_000_001])("in Parquet, the time %d would spoil its file", async (v) => {
  expect(await failureOf(parquetCell("int64", "MicroTime", v))).toContain("within a day");
});

test("a Parquet file without a schema rounds no whole number", async () => {
  const rows = [
    { hash: 2n ** 64n - 59n, mixed: 2n ** 53n + 1n, double: 10n ** 20n },
    { hash: 1, mixed: 0.5, double: 0.5 },
  ];
  const format = await parquetFormat({ "parquet.codec": "none" } as never);
  const file = new Uint8Array(format.fileOf(rows, undefined)).buffer;
  expect(await parquetReadObjects({ file })).toEqual([
    { hash: "18446744073709551557", mixed: "9007199254740993", double: 1e20 },
    { hash: "1", mixed: "0.5", double: 0.5 },
  ]);
});

test("a field names its folder, nested or flattened", async () => {
  const settings = { "partitioner.class": "Field", "partition.field.name": "a.b" };
  const records = [{ a: { b: 1 } }, { "a.b": 2 }].map((value) => ({ topic: "flat", value }));
  await writeSink(s3Sink, { ...bucket.settings, ...settings }, records);
  const keys = [...(await bucket.files("topics/flat/")).keys()];
  expect(keys.map((key) => key.split("/")[0])).toEqual(["a.b=1", "a.b=2"]);
});

test("in Parquet, a date of the wrong width is a plain number", async () => {
  expect(await parquetCell("int64", "Date", 1)).toBe(1n);
});

test("a topic that a row has named is refused if no key can hold it", async () => {
  for (const topic of ["a/../b", "a\ud83d", "ü".repeat(600)])
    expect(await failureOf(writeSink(s3Sink, bucket.settings, [{ topic, value: 1 }]))).toBe(
      "DataError: The record's topic cannot name a folder",
    );
});

test("no name of a type makes a record spoil its Parquet file", async () => {
  const format = await parquetFormat({ "parquet.codec": "none" } as never);
  const name = "io.debezium.data.VariableScaleDecimal";
  const decimal = { name: "org.apache.kafka.connect.data.Decimal", parameters: { scale: "40" } };
  const valueSchema = structSchema(name, [["n", { type: "int32", ...decimal }]]);
  const lacking = structSchema(undefined, [["price", valueSchema]]);
  const [odd, plain] = placed({ topic: "t" }, [
    { valueSchema: lacking, value: { price: { n: 7 } } },
    { valueSchema: { ...valueSchema, name: undefined }, value: { n: 7 } },
  ]);
  expect(() => format.itemOf(odd)).toThrow("A VariableScaleDecimal must have");
  const { buffer } = format.fileOf([format.itemOf(plain)[0]], valueSchema);
  expect(await parquetReadObjects({ file: buffer as ArrayBuffer })).toEqual([{ n: 7 }]);
});

test("an integer that is named Decimal is an integer in an Avro file", async () => {
  const format = await avroFormat({ config: { "avro.codec": "null" } } as never);
  const named = { name: "org.apache.kafka.connect.data.Decimal", parameters: { scale: "-2" } };
  const valueSchema = structSchema(undefined, [
    ["n", { type: "int32", ...named, default: 5 }],
    ["x", { type: "float64", ...named }],
  ]);
  const [record] = placed({ topic: "t" }, [{ valueSchema, value: { n: 7, x: 0 } }]);
  expect([...format.itemOf(record)[0]]).toEqual([14, 0, 0, 0, 0, 0, 0, 0, 0]);
});
