// How the encoder finds the branch of a union.

import { expect, test } from "bun:test";
import { AvroEncoder } from "../../src/registry/avro/encode.ts";
import { parseAvro } from "../../src/registry/avro/parse.ts";
import { avroRecord } from "./order-schemas.ts";

const typeOf = (type: unknown) => parseAvro({ text: JSON.stringify(type), references: [] }).root;

test("records that differ only behind their recursive field are not tried 2^depth times", () => {
  const other = avroRecord("B", { next: ["null", "A", "B"], b: "int" });
  const type = typeOf(avroRecord("A", { next: ["null", "A", other], a: "int" }));
  let visits = 0;
  const encode = (last: unknown) => {
    let next = last;
    for (let i = 0; i < 14; i++)
      next = new Proxy({ next, b: 1 }, { get: (to, name) => (visits++, Reflect.get(to, name)) });
    return new AvroEncoder().encode(type, { next, a: 1 }).toHex();
  };
  expect(encode(null)).toBe(`${"04".repeat(14)}00${"02".repeat(15)}`);
  expect(() => encode(5)).toThrow(expect.objectContaining({ path: "/next".repeat(15) }));
  expect(visits).toBeLessThan(1_000);
});

test("the REST Proxy's named branch is not taken for a map of one entry", () => {
  const type = typeOf(["string", { type: "map", values: "string" }]);
  const encode = (value: object) => new AvroEncoder().encode(type, value, "restProxy").toHex();
  expect([{ string: "a" }, { b: "a" }].map(encode)).toEqual(["000261", "02020262026100"]);
});
