import { expect, test } from "bun:test";
import { avroCodec } from "../../src/registry/avro/codec.ts";
import { forgetOrigin } from "../../src/streams/origins.ts";
import { subject } from "../../src/streams/subject.ts";
import { avroRecord } from "../registry/order-schemas.ts";

/** Of records with the one field `u`. */
async function topicOf(type: unknown) {
  const schema = JSON.stringify(avroRecord("R", { u: type }));
  const codec = avroCodec({ type: "AVRO", text: schema, references: [], jsonForm: "named" });
  const serde = subject<{ u: unknown }>("s");
  const registry = () => Promise.resolve({ id: 1, schema });
  await serde.schemas!.prepareToRead([Uint8Array.of(0, 0, 0, 0, 1, 0)], registry);
  await serde.schemas!.prepareToWrite(registry);
  return {
    read: (json: string) =>
      serde.decode(Uint8Array.of(0, 0, 0, 0, 1, ...codec.encode(`{"u":${json}}`))),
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
  const value = (await topicOf(type)).read(json);
  expect(value).toStrictEqual({ u });
  expect((await topicOf(type)).write(value)).toBe(json);
});

test("a changed value, a key, and one whose branch is gone are written as the app sees them", async () => {
  const { read, write } = await topicOf(["int", "double"]);
  expect(write(Object.assign(read('{"double":1}'), { u: 2 }))).toBe('{"int":2}');
  const value = read('{"double":1}');
  for (const other of ["string", { type: "map", values: "int" }])
    expect((await topicOf(["int", other])).write(value)).toBe('{"int":1}');
  forgetOrigin(value);
  expect(write(value)).toBe('{"int":1}');
});
