import { expect, test } from "bun:test";
import { avroCodec } from "../../src/registry/avro/codec.ts";
import { forgetOrigin } from "../../src/streams/origins.ts";
import { subject } from "../../src/streams/subject.ts";
import { avroRecord } from "../registry/order-schemas.ts";

let lastId = 0;

/** Of records with the one field `u`. */
async function topicOf(type: unknown) {
  const schema = JSON.stringify(avroRecord("R", { u: type }));
  const codec = avroCodec({ type: "AVRO", text: schema, references: [], jsonForm: "named" });
  const serde = subject<{ u: unknown }>("s");
  const id = ++lastId;
  const registry = () => Promise.resolve({ id, schema });
  await serde.schemas!.prepareToRead([Uint8Array.of(0, 0, 0, 0, id, 0)], registry);
  await serde.schemas!.prepareToWrite(registry);
  return {
    serde,
    read: (json: string) =>
      serde.decode(Uint8Array.of(0, 0, 0, 0, id, ...codec.encode(`{"u":${json}}`))),
    write: (value: { u: unknown }) =>
      codec.decode((serde.encode(value) as Uint8Array).subarray(5)).slice(5, -1),
  };
}

test.each<[string, unknown, unknown]>([
  ['{"double":1}', ["int", "double"], 1],
  ['{"float":0.1}', ["null", "float", "double"], 0.1],
  ['[{"bytes":"ÿ"}]', { type: "array", items: ["string", "bytes"] }, ["ÿ"]],
  ['{"double":"NaN"}', ["string", "double"], "NaN"],
  ["1.000000000000000001", { type: "bytes", logicalType: "decimal", precision: 38, scale: 18 }, 1],
])("subject() writes %s as it was read", async (json, type, u) => {
  const { read, write } = await topicOf(type);
  const value = read(json);
  expect(write(value)).toBe(json);
  expect(value).toStrictEqual({ u });
  expect((await topicOf(type)).write(value)).toBe(json);
});

test("a changed value, a key, and one whose branch is gone are written as the app sees them", async () => {
  const { read, write } = await topicOf(["int", "double"]);
  const changed = Object.assign(read('{"double":1}'), { u: 2 });
  expect(write(changed)).toBe('{"int":2}');
  expect((await topicOf(["int", "double"])).write(changed)).toBe('{"int":2}');
  const value = read('{"double":1}');
  for (const other of ["string", { type: "map", values: "int" }])
    expect((await topicOf(["int", other])).write(value)).toBe('{"int":1}');
  forgetOrigin(value);
  expect(write(value)).toBe('{"int":1}');
});

test("a branch is kept where another schema has the same bytes for another", async () => {
  const value = (await topicOf(["int", "long"])).read('{"long":1}');
  expect((await topicOf(["long", "int"])).write(value)).toBe('{"long":1}');
});

test("a value that is too long with its branches' names is read and written all the same", async () => {
  const items = ["int", { type: "enum", name: "E".repeat(200), symbols: ["A"] }];
  const type = { type: "array", items };
  const [{ serde: from }, { serde: to }] = [await topicOf(type), await topicOf(type)];
  const value = { u: Array.from({ length: 90_000 }, () => "A") };
  expect(to.encode(from.decode(from.encode(value)))).toEqual(to.encode(value));
});
