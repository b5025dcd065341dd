import { afterAll, describe, expect, test } from "bun:test";
import avsc from "avsc";
import {
  converterOf,
  converterProblems,
  headerConverterOf,
} from "../../src/connect/converters/converter.ts";
import { parseJson } from "../../src/connect/converters/json-reader.ts";
import {
  DataError,
  dateSchema,
  decimalSchema,
  optional,
  structSchema,
} from "../../src/connect/data.ts";
import { timeSchema, timestampSchema, type Schema } from "../../src/connect/data.ts";
import { decimalFromBytes, decimalToBytes } from "../../src/connect/decimal.ts";
import { Pipeline } from "../../src/connect/runtime/pipeline.ts";
import { startBroker } from "../../src/testing/index.ts";

const broker = await startBroker();
afterAll(() => broker[Symbol.asyncDispose]());
const registry = (path: string, init?: RequestInit) =>
  fetch(`${broker.url}/compat/registry${path}`, init);

function converter(name: string, settings: Record<string, string> = {}) {
  const named = Object.entries(settings).map(([key, value]) => [`value.converter.${key}`, value]);
  return converterOf(
    "value",
    { "value.converter": name, ...Object.fromEntries(named) },
    { registry },
  );
}

async function register(subject: string, schemaType: string, schema: string): Promise<void> {
  const headers = { "content-type": "application/json" };
  const body = JSON.stringify({ schemaType, schema });
  expect(
    (await registry(`/subjects/${subject}/versions`, { method: "POST", headers, body })).status,
  ).toBe(200);
}

const [string, int32, int64]: Schema[] = [{ type: "string" }, { type: "int32" }, { type: "int64" }];
const point = structSchema("shop-1.Point", [["x", int32]]);
const columns: [string, Schema, unknown][] = [
  ["id", int64, 9_007_199_254_740_993n],
  ["small", { type: "int16" }, -300],
  ["paid", { type: "boolean" }, true],
  ["ratio", { type: "float32" }, 0.1],
  ["weight", { type: "float64" }, 2],
  ["name", { ...optional(string), default: "none" }, "zwölf 😀"],
  ["nothing", optional(string), null],
  ["photo", { type: "bytes" }, new Uint8Array([0, 200, 255])],
  ["total", decimalSchema(2, 30), "-12345678901234567890.10"],
  ["day", dateSchema, -3],
  ["time", timeSchema, 45_296_789],
  ["at", timestampSchema, 1_767_225_600_123],
  ["tags", { type: "array", items: string }, ["a", "b"]],
  ["counts", { type: "map", keys: string, values: int32 }, { a: 1 }],
  ["from", optional(point), { x: 1 }],
  ["to", optional(point), null],
];
const schema = structSchema(
  "shop.Order",
  columns.map(([name, own]) => [name, own]),
);
const value = Object.fromEntries(columns.map(([name, , member]) => [name, member]));

const logicalNames = (of: Schema) => of.fields!.slice(8, 12).map((one) => one.schema.name);
const away = async () => new Response("", { status: 503 });

describe.each([
  "org.apache.kafka.connect.json.JsonConverter",
  "io.confluent.connect.avro.AvroConverter",
  "io.confluent.connect.protobuf.ProtobufConverter",
  "io.confluent.connect.json.JsonSchemaConverter",
])("%s", (name) => {
  test("every type comes back as it went, and the registry is asked once", async () => {
    const [writer, reader] = [await converter(name), await converter(name)];
    const wire = await writer.encode(name, schema, value);
    const read = await reader.decode(name, wire);
    expect(read.value).toEqual(value);
    expect(logicalNames(read.schema!)).toEqual(logicalNames(schema));
    expect(writer.encode(name, schema, value)).toEqual(wire);
    expect(reader.decode(name, wire)).toEqual(read);
    expect(writer.encode(name, undefined, null)).toBeNull();
  });

  test("what does not fit is a DataError that names the place and not the value", async () => {
    const own = await converter(name);
    const writing = async () => await own.encode(name, schema, { ...value, from: { x: "secret" } });
    expect(await writing().catch((thrown: unknown) => thrown)).toEqual(
      new DataError("Cannot write the value: /from/x must be an int32, got a string"),
    );
    const wire = (await own.encode(name, schema, value))!;
    for (const damaged of ["plain", wire.slice(0, -9), new Uint8Array([0, 0, 1, 0, 0, 1])]) {
      const reading = async () => await own.decode(name, damaged);
      expect(await reading().catch((thrown: unknown) => thrown)).toBeInstanceOf(DataError);
    }
  });
});

test("another Avro library reads what we write, and we read its unions, enums and recursive records", async () => {
  const avro = await converter("avro");
  const wire = (await avro.encode("judged", schema, { ...value, id: 5 })) as Uint8Array;
  const stored = (await (await registry("/subjects/judged-value/versions/1")).json()) as {
    schema: string;
  };
  const read: unknown = avsc.Type.forSchema(JSON.parse(stored.schema)).fromBuffer(
    Buffer.from(wire.subarray(5)),
  );
  expect(read).toMatchObject({ id: 5, name: "zwölf 😀", from: { x: 1 }, to: null, day: -3 });

  const theirs = async (topic: string, fields: object[], given: object) => {
    const type = { type: "record", name: "R", fields };
    await register(`${topic}-value`, "AVRO", JSON.stringify(type));
    const { id } = (await (await registry(`/subjects/${topic}-value/versions/1`)).json()) as {
      id: number;
    };
    const payload = avsc.Type.forSchema(type as avsc.Schema).toBuffer(given);
    return await avro.decode(topic, Buffer.concat([Buffer.from([0, 0, 0, 0, id]), payload]));
  };
  const colour = { name: "c", type: { type: "enum", name: "C", symbols: ["RED"] } };
  const mixed = await theirs("union", [{ name: "u", type: ["null", "int", "string"] }, colour], {
    u: "x",
    c: "RED",
  });
  expect(mixed.value).toEqual({ u: { string: "x" }, c: "RED" });
  const chain = await theirs("chain", [{ name: "next", type: ["null", "R"] }], {
    next: { next: null },
  });
  expect(chain).toEqual({ schema: undefined, value: { next: { next: null } } });
});

test("a value without a schema is written by the subject's latest, when the settings say so", async () => {
  await register("latest-value", "PROTOBUF", 'syntax = "proto3"; message M { int64 id = 1; }');
  const plain = await converter("protobuf");
  expect(() => plain.encode("latest", undefined, { id: 1 })).toThrow("use.latest.version=true");
  const latest = await converter("protobuf", {
    "auto.register.schemas": "false",
    "use.latest.version": "true",
  });
  const wire = await latest.encode("latest", undefined, { id: 1 });
  expect((await plain.decode("latest", wire)).value).toEqual({ id: 1 });
});

test("a schema that the registry refuses is the record's fault, a registry that is away is not", async () => {
  const avro = await converter("avro");
  await avro.encode("strict", string, "a");
  expect(avro.encode("strict", int32, 1)).rejects.toBeInstanceOf(DataError);
  expect(avro.encode("strict", int32, 1)).rejects.toThrow("schema config SUBJECT --compatibility");
  const cut = await converterOf("value", { "value.converter": "avro" }, { registry: away });
  expect(cut.encode("t", string, "a")).rejects.not.toBeInstanceOf(DataError);
});

test.each([
  ["StringConverter", "é", "c3a9"],
  ["ByteArrayConverter", new Uint8Array([255]), "ff"],
  ["BooleanConverter", true, "01"],
  ["ShortConverter", -2, "fffe"],
  ["IntegerConverter", 258, "00000102"],
  ["LongConverter", -(2n ** 63n), "8000000000000000"],
  ["FloatConverter", 1.5, "3fc00000"],
  ["DoubleConverter", 1.5, "3ff8000000000000"],
])("%s", async (name, given, hex) => {
  const own = await converter(`org.apache.kafka.connect.converters.${name}`);
  expect(Buffer.from((await own.encode("t", undefined, given))!).toString("hex")).toBe(hex);
  expect((await own.decode("t", Uint8Array.fromHex(hex))).value).toEqual(given);
  expect((await own.decode("t", null)).value).toBeNull();
});

test("where no converter is named, a key is a bare text or plain JSON with Java's escapes", async () => {
  const keys = await converterOf("key", {});
  expect(keys.encode("t", undefined, "o-1")).toBe("o-1");
  expect(keys.encode("t", undefined, { id: "😀\u001f\\u001f" })).toBe(
    String.raw`{"id":"\uD83D\uDE00\u001F\\u001f"}`,
  );
  expect(["o-1", '{"id":1}', "{x"].map((wire) => keys.decode("t", wire))).toEqual(
    ["o-1", { id: 1 }, "{x"].map((key) => ({ value: key })),
  );
});

test.each([
  "007",
  "1",
  "1.50",
  "1.5",
  "true",
  "2026-01-31",
  "12:00:00.000Z",
  "[1, 2]",
  "",
  "1".repeat(30),
])("the header %j is written as it was read", (text) => {
  const headers = headerConverterOf({});
  expect(headers.encode(headers.decode(["h", text]))).toEqual(["h", text]);
});

test.each([
  ['{"a":[9007199254740993,-9223372036854775808]}', { a: [9_007_199_254_740_993n, -(2n ** 63n)] }],
  [
    '[9007199254740995,9007199254740997,"9007199254740993"]',
    [2n ** 53n + 3n, 2n ** 53n + 5n, "9007199254740993"],
  ],
  ["[0.12345678901234567891,1e21]", [0.123_456_789_012_345_68, 1e21]],
])("no integer of %s loses a digit", (text, parsed) => {
  expect(parseJson(text)).toEqual(parsed);
});

test("a long integer leaves its list's length alone, and may be named __proto__", () => {
  expect((parseJson("[9007199254740993]") as unknown[]).length).toBe(1);
  const members = Object.entries(parseJson('{"__proto__":9007199254740993}') as object);
  expect(members).toEqual([["__proto__", 2n ** 53n + 1n]]);
});

test.each([
  ["0.00", 2, "00"],
  ["1.28", 2, "0080"],
  ["-1.28", 2, "80"],
  ["-0.01", 2, "ff"],
  ["1200", -2, "0c"],
])("the decimal %s is Java's bytes", (text, scale, hex) => {
  expect(decimalToBytes(text, scale).toHex()).toBe(hex);
  expect(decimalFromBytes(Uint8Array.fromHex(hex), scale)).toBe(text);
});

test("an unknown converter and a wrong setting are refused by name", () => {
  const config = {
    "key.converter": "com.example.XmlConverter",
    "value.converter.decimal.format": "x",
  };
  expect(converterProblems(config).map(({ key }) => key)).toEqual([
    "key.converter",
    "value.converter.decimal.format",
  ]);
});

async function readValue(text: string, config = {}) {
  return await (await converterOf("value", config)).decode("t", text);
}

test("where no converter is named, Kafka's envelope is read as one", async () => {
  const envelope = '{"schema":{"type":"int32"},"payload":1}';
  expect(await readValue(envelope)).toEqual({ schema: { type: "int32" }, value: 1 });
  expect((await readValue('{"payload":1,"schema":{"type":"int32"}}')).value).toBe(1);
  const misfit = envelope.replace("1}", '"1"}');
  expect(await readValue(misfit).catch(String)).toContain("must be an int32");
  for (const text of [
    '{"payload":1,"schema":"v2"}',
    '{"schema":"public","payload":1}',
    '{"schema":null,"payload":1,"id":2}',
  ])
    expect(await readValue(text)).toEqual({ value: JSON.parse(text) });
  expect(await readValue(envelope, { "value.converter.schemas.enable": "false" })).toEqual({
    value: JSON.parse(envelope),
  });
});

test("plain text, read as JSON, is told its converter", async () => {
  expect(await readValue("hello").catch(String)).toContain("such as StringConverter");
});

test.each<Record<string, string>>([{}, { "value.converter": "JsonSchemaConverter" }])(
  "by %j, a default stands for what is missing, not for a null",
  async (config) => {
    const five = { ...int32, default: 5 };
    const row = structSchema(
      "Row",
      Object.entries({ a: optional(five), b: optional(five), c: five }),
    );
    const one = await converterOf("value", config, { registry });
    const read = await one.decode("nulls", await one.encode("nulls", row, { a: null, c: null }));
    expect(read.value).toEqual({ a: null, b: 5, c: 5 });
  },
);

test.each([
  [timeSchema, 86_400_000],
  [timeSchema, -1_000],
  [dateSchema, 2 ** 30],
  [timestampSchema, 2n ** 62n],
])("Protobuf refuses a time that its types cannot hold (%#)", async (type, v) => {
  const one = await converter("ProtobufConverter");
  const row = structSchema("Row", [["v", type]]);
  expect(async () => one.encode(type.name!, row, { v })).toThrow("/v must be");
});

test.each(["Avro", "Protobuf", "JsonSchema"])(
  "half an emoji in a name is the record's fault, or is written: %s",
  async (format) => {
    const one = await converter(`${format}Converter`);
    const write = async (topic: string, name: string) =>
      await one.encode(topic, structSchema("Row", [[name, int32]]), { [name]: 1 });
    expect(await write(`${format}\ud83d`, "a").catch(String)).toStartWith("DataError");
    const odd = await write(`halves-${format}`, "a\ud83d").then(() => "written", String);
    expect(odd).toMatch(/^(written|DataError)/);
    // A refused schema must not stand in the next one's way.
    if (odd !== "written") await write(`halves-${format}`, "b");
  },
);

test("a value that a registered JSON Schema cannot check is the record's fault", async () => {
  const $defs = Object.fromEntries(
    Array.from({ length: 20 }, (_, at) => {
      const next = at === 19 ? { type: "null" } : { $ref: `#/$defs/d${at + 1}` };
      return [`d${at}`, { anyOf: [next, next] }];
    }),
  );
  await register("doubling-value", "JSON", JSON.stringify({ $defs, $ref: "#/$defs/d0" }));
  const fixed = { "auto.register.schemas": "false", "use.latest.version": "true" };
  const one = await converter("JsonSchemaConverter", fixed);
  const write = async () => await one.encode("doubling", undefined, 1);
  expect(await write().catch(String)).toStartWith("DataError");
});

test.each([
  ["nullable", { type: "string", nullable: true }, null],
  ["nullable-default", { type: "string", nullable: true, default: "d" }, null],
  ["tuple", { type: "array", prefixItems: [string], items: { type: "integer" } }, ["a", 1]],
  ["patterns", { type: "object", properties: {}, patternProperties: { ".": string } }, { b: "c" }],
])("a value that its JSON Schema allows is read as it is: %s", async (topic, property, a) => {
  const $schema = "https://json-schema.org/draft/2020-12/schema";
  const schema = { $schema, type: "object", properties: { a: property }, required: ["a"] };
  await register(`${topic}-value`, "JSON", JSON.stringify(schema));
  const fixed = { "auto.register.schemas": "false", "use.latest.version": "true" };
  const one = await converter("JsonSchemaConverter", fixed);
  const read = await one.decode(topic, await one.encode(topic, undefined, { a }));
  expect(read.value).toEqual({ a });
});

test("InsertField gives a retried dead letter its first place", async () => {
  const config = {
    transforms: "at",
    "transforms.at.type": "InsertField$Value",
    "transforms.at.topic.field": "topic",
    "transforms.at.partition.field": "partition",
    "transforms.at.offset.field": "offset",
  };
  const pipeline = await Pipeline.open(config, {} as never);
  const first = { topic: "orders", partition: 2, offset: 41 };
  const origin = { topic: "dead", partition: 0, offset: 0 };
  const read = { key: null, value: "{}", headers: [], timestamp: 0 };
  const record = await pipeline.decode(read, { topic: "orders", origin, first });
  expect(pipeline.transform(record)?.value).toEqual(first);
});

test("AvroConverter makes no schema with an invalid name, but uses a stored one", async () => {
  const [row, dashed] = [structSchema("Row", [["a-b", int32]]), { "a-b": 1 }];
  const making = await converter("AvroConverter");
  expect(async () => making.encode("dash", row, dashed)).toThrow("AVRO does not allow");
  const headers = { "content-type": "application/json" };
  await registry("/config/dash-value", {
    method: "PUT",
    headers,
    body: '{"validateNewSchemas":false}',
  });
  await register(
    "dash-value",
    "AVRO",
    '{"type":"record","name":"Row","fields":[{"name":"a-b","type":"int"}]}',
  );
  const using = await converter("AvroConverter", {
    "auto.register.schemas": "false",
    "use.latest.version": "true",
  });
  expect((await using.decode("dash", await using.encode("dash", row, dashed))).value).toEqual(
    dashed,
  );
});

test("a number beyond a float32 is written as infinity, in valid JSON", async () => {
  const json = await converter("json", { "schemas.enable": "false" });
  const wire = await json.encode("t", { type: "float32" }, -1e300);
  expect((await json.decode("t", wire)).value).toBe("-Infinity");
});

test.each([
  ["struct", "google.protobuf.Struct a = 1;", { ns: 1.7e18 }, '{"ns":1700000000000000000}'],
  ["float", "float a = 1; confluent.type.Decimal c = 3;", 3e20, 3e20],
])("a large number in a Protobuf %s is read", async (topic, fields, a, read) => {
  const head =
    'syntax = "proto3"; import "google/protobuf/struct.proto"; import "confluent/type/decimal.proto";';
  await register(`${topic}-value`, "PROTOBUF", `${head} message M { ${fields} double b = 2; }`);
  const using = await converter("ProtobufConverter", {
    "auto.register.schemas": "false",
    "use.latest.version": "true",
  });
  const wire = await using.encode(topic, undefined, { a, b: 0.5 });
  expect((await using.decode(topic, wire)).value).toMatchObject({ a: read });
});

test("a date beyond the calendar is the record's fault", async () => {
  const texts = await converter("StringConverter");
  expect(() => texts.encode("t", dateSchema, 2 ** 31 - 1)).toThrow(DataError);
});

test.each([
  { logicalType: "decimal", scale: 2, precision: 9, "connect.parameters": { unit: "EUR" } },
  { logicalType: "decimal", scale: 2, precision: 9, "connect.name": "shop.Price" },
  { "connect.name": decimalSchema(2).name, "connect.parameters": { scale: "2" } },
])("Avro's bytes with %j are read as that decimal", async (properties) => {
  const fields = [{ name: "price", type: { type: "bytes", ...properties } }];
  const text = JSON.stringify({ type: "record", name: "Item", fields });
  const context = { registry: async () => Response.json({ schema: text }) };
  const avro = await converterOf("value", { "value.converter": "AvroConverter" }, context);
  const read = await avro.decode("prices", new Uint8Array([0, 0, 0, 0, 1, 8, 65, 81, 73, 61]));
  expect(read.value).toEqual({ price: "10958462.05" });
});

test("Avro's connect.parameters that are no texts or numbers are passed over", async () => {
  const named = { "connect.name": decimalSchema(0).name };
  const type = { type: "bytes", ...named, "connect.parameters": { scale: { toString: 1 } } };
  const text = JSON.stringify({ type: "record", name: "Item", fields: [{ name: "price", type }] });
  const context = { registry: async () => Response.json({ schema: text }) };
  const avro = await converterOf("value", { "value.converter": "AvroConverter" }, context);
  const read = await avro.decode("prices", new Uint8Array([0, 0, 0, 0, 1, 2, 7]));
  expect(read.value).toEqual({ price: "7" });
});
