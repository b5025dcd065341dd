import { expect, test } from "bun:test";
import avsc from "avsc";
import { bytesOf } from "../../src/bytes/unicode.ts";
import type { Registry } from "../../src/dataflow/ports.ts";
import * as streams from "../../src/streams/index.ts";
import { parseJson, type Serde } from "../../src/streams/serde.ts";
import { startBroker } from "../../src/testing/index.ts";

const {
  app,
  drive,
  float32,
  float64,
  int32,
  int64,
  json,
  long,
  sessionWindowed,
  string,
  subject,
  timeWindowed,
} = streams;

const javas: [Serde<unknown>, unknown, string][] = [
  [int32(), -2, "fffffffe"],
  [int64(), 2n ** 62n + 1n, "4000000000000001"],
  [long(), -(2 ** 32) - 1, "fffffffeffffffff"],
  [float32(), 1.5, "3fc00000"],
  [float64(), 1.5, "3ff8000000000000"],
  [timeWindowed(string(), 16), { key: "a", start: 16, end: 32 }, "610000000000000010"],
  [sessionWindowed(string()), { key: "a", start: 1, end: 2 }, "6100000000000000020000000000000001"],
];

test("numbers and windowed keys have Java's bytes", () => {
  for (const [serde, value, hex] of javas) {
    expect(bytesOf(serde.encode(value)).toHex()).toBe(hex);
    expect(serde.decode(Uint8Array.fromHex(hex))).toEqual(value);
  }
});

test("no digit is lost in silence", () => {
  expect(() => int32().encode(2 ** 31)).toThrow("whole number of 32 bits");
  expect(() => int32().decode("abc")).toThrow("must have 4 bytes, got 3");
  expect(() => long().decode(int64().encode(2n ** 53n + 1n))).toThrow(
    "Cannot read 9007199254740993",
  );
  const text = '{"id":9007199254740993,"small":1234567890123456,"part":0.1234567890123456}';
  expect(json().decode(text)).toEqual({
    id: 9007199254740993n,
    small: 1234567890123456,
    part: 0.1234567890123456,
  });
  expect(json().encode(json().decode(text))).toBe(text);
});

test("json() reads by a Standard Schema", () => {
  const issues = [{ message: "must be a number", path: ["order", { key: "total" }] }];
  const serde = json({
    "~standard": { validate: (value) => (value === 1 ? { value: "one" } : { issues }) },
  });
  expect(serde.decode("1")).toBe("one");
  expect(() => serde.decode("2")).toThrow("order.total: must be a number");
});

test("json() refuses an asynchronous schema, and outlives its rejection", async () => {
  const serde = json({ "~standard": { validate: () => Promise.reject(new Error("Late")) } });
  expect(() => serde.decode("1")).toThrow("the schema must be synchronous");
  await new Promise(setImmediate);
});

test("subject() reads and writes what another Avro library does, by a node's registry", async () => {
  await using broker = await startBroker();
  const registry: Registry = async (path, body) => {
    const init = body
      ? {
          method: "POST",
          body: JSON.stringify(body),
          headers: { "content-type": "application/json" },
        }
      : {};
    const response = await fetch(`${broker.url}/compat/registry${path}`, init);
    if (!response.ok)
      throw Object.assign(new Error(await response.text()), { status: response.status });
    return response.json();
  };
  const schema = {
    type: "record" as const,
    name: "Order",
    fields: [{ name: "total", type: "long" }],
  };
  const { id } = (await registry("/subjects/orders-value/versions", {
    schema: JSON.stringify(schema),
  })) as { id: number };
  const theirs = Uint8Array.of(
    0,
    0,
    0,
    0,
    id,
    ...avsc.Type.forSchema(schema).toBuffer({ total: 300 }),
  );
  const unknown = Uint8Array.of(0, 0, 0, 0, 99, 0);

  const serde = subject("orders-value");
  await serde.schemas!.prepareToRead([unknown, theirs, "text"], registry);
  await serde.schemas!.prepareToWrite(registry);
  expect([serde.decode(theirs), serde.encode({ total: 300 })]).toEqual([{ total: 300 }, theirs]);
  expect(() => serde.encode({ total: 1, note: "" })).toThrow(
    `Cannot write a record of orders-value by schema ${id}: /note is not a field of Order`,
  );
  expect(() => serde.decode(unknown)).toThrow("the registry has no schema 99");
  expect(() => serde.decode("text")).toThrow("must begin with a schema's id");
});

test("an app with subjects can be driven without a registry, also if it names a topic twice", () => {
  const copy = app("copy");
  copy.stream("in", { value: subject("in-value") }).to("out", { value: subject("out-value") });
  copy.stream("in", { value: subject("in-value") }).to("out", { value: subject("out-value") });
  const value = { total: 1 };
  expect(drive(copy).pipe("in", value).read("out")).toMatchObject([{ value }, { value }]);
});

test("a whole number in JSON may have 10,000 digits", () => {
  expect(parseJson(`-${"9".repeat(10_000)}`)).toBe(1n - 10n ** 10_000n);
  expect(() => parseJson("9".repeat(10_001))).toThrow("10000 digits");
});
