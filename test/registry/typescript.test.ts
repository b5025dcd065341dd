// The generated types before the compiler, with values that went through the codecs: what a codec takes and gives must
// compile, and what it refuses here must not.

import { expect, test } from "bun:test";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";

import { avroCodec } from "../../src/registry/avro/codec.ts";
import { Mismatch } from "../../src/registry/codec.ts";
import { SCHEMA_TYPES, type SchemaType } from "../../src/registry/format.ts";
import { jsonCodec } from "../../src/registry/json-schema/codec.ts";
import { protobufCodec } from "../../src/registry/protobuf/codec.ts";
import { typeScriptOf } from "../../src/registry/typescript/types.ts";

const record = (name: string, ...fields: object[]) => ({ type: "record", name, fields });
const optional = (name: string, ...types: unknown[]) => ({
  name,
  type: ["null", ...types],
  default: null,
});
const imports = [
  "google/protobuf/timestamp",
  "google/protobuf/duration",
  "google/protobuf/struct",
  "google/protobuf/wrappers",
  "google/type/money",
];

const samples = {
  AVRO: {
    codecOf: avroCodec,
    text: JSON.stringify(
      record(
        "Order",
        { name: "id", type: "long", doc: "*/ not code /*" },
        optional("next", "Order"),
        optional("state", { type: "enum", name: "class", symbols: ["NEW"] }),
        optional("price", { type: "bytes", logicalType: "decimal", precision: 5, scale: 2 }),
        optional(
          "pay",
          record("a.Card", { name: "pin", type: "bytes" }),
          record("b.Card"),
          record("CardInput"),
        ),
        optional("rates", { type: "map", values: { type: "array", items: ["null", "double"] } }),
      ),
    ),
    taken: [
      {
        id: 1,
        next: { id: 2, pay: { "b.Card": {} } },
        state: "NEW",
        price: "1.50",
        pay: { "a.Card": { pin: "x" } },
        rates: { a: [null, 1, "NaN"] },
      },
    ],
    refused: [
      {},
      { id: "1" },
      { id: 1, state: "OLD" },
      { id: 1, other: 1 },
      { id: 1, pay: { "a.Card": {} } },
    ],
  },
  PROTOBUF: {
    codecOf: protobufCodec,
    text: `syntax = "proto3"; package google.shop; ${imports.map((path) => `import "${path}.proto";`).join("")}
      message Order {
        int64 order_id = 1; optional bytes note = 2; repeated State states = 3; map<int32, Order> parts = 4; float rate = 5;
        oneof pay { bool cash = 6; type.Money money = 7; }
        protobuf.Timestamp at = 8; protobuf.Duration wait = 9; protobuf.Struct more = 10; protobuf.UInt64Value count = 11;
        enum State { NEW = 0; }
      }`,
    taken: [
      {
        order_id: 1,
        note: "AA==",
        states: ["NEW", 7],
        parts: { 1: {} },
        rate: "-Infinity",
        money: { units: "5" },
      },
      { at: "2020-01-01T00:00:00Z", wait: "1.5s", more: { a: [null] }, count: 3, cash: false },
    ],
    refused: [
      { states: ["OLD"] },
      { cash: 1 },
      { wait: "soon" },
      { count: { value: 1 } },
      { other: 1 },
    ],
  },
  JSON: {
    codecOf: jsonCodec,
    text: JSON.stringify({
      type: "object",
      additionalProperties: false,
      required: ["order-id"],
      properties: {
        "order-id": { type: ["integer", "null"] },
        next: { $ref: "#" },
        note: { type: "string", nullable: true },
        state: { type: "string", enum: ["new", 'a"b'] },
        point: {
          type: "array",
          items: [{ type: "number" }, { type: ["string", "null"] }],
          minItems: 1,
          additionalItems: false,
        },
        tree: { $ref: "#/definitions/1 tree" },
        both: {
          allOf: [
            { required: ["a"] },
            { properties: { a: { type: "string" } }, additionalProperties: { type: "number" } },
          ],
        },
        loose: { minimum: 1, maxLength: 3 },
        loop: { $ref: "#/definitions/loop" },
      },
      definitions: {
        "1 tree": {
          oneOf: [
            { const: 1 },
            { type: "object", additionalProperties: { $ref: "#/definitions/1 tree" } },
          ],
        },
        loop: { anyOf: [{ type: "null" }, { $ref: "#/definitions/loop" }] },
      },
    }),
    taken: [
      {
        "order-id": 1,
        next: { "order-id": null },
        note: null,
        state: 'a"b',
        point: [1],
        tree: { a: { b: 1 } },
        both: { a: "", b: 1 },
        loose: true,
      },
    ],
    refused: [
      {},
      ...[
        { state: "old" },
        { point: [] },
        { point: [1, "", 1] },
        { tree: { a: 2 } },
        { both: {} },
        { other: 1 },
      ].map((more) => ({ "order-id": 1, ...more })),
    ],
  },
};

test("the types of all three formats agree with their codecs", async () => {
  const folder = mkdtempSync(join(tmpdir(), "rivulet-types-"));
  try {
    for (const type of SCHEMA_TYPES) writeFileSync(join(folder, `${type}.ts`), programOf(type));
    const tsc = join(import.meta.dir, "../../node_modules/typescript/bin/tsc");
    const flags = ["--strict", "--noEmit", "--skipLibCheck", "--lib", "es5"];
    const compiler = Bun.spawn(
      [process.execPath, tsc, ...flags, ...SCHEMA_TYPES.map((type) => `${type}.ts`)],
      { cwd: folder },
    );
    const output = await new Response(compiler.stdout).text();
    const failed = new Set(output.match(/^\w+\.ts\(\d+/gm));
    const wanted = SCHEMA_TYPES.flatMap((type) =>
      samples[type].refused.map((_, index) => `${type}.ts(${index + 1}`),
    );
    expect(failed, output).toEqual(new Set(wanted));
  } finally {
    rmSync(folder, { recursive: true });
  }
}, 60_000);

/** Its first lines are the refused values, one each. */
function programOf(type: SchemaType): string {
  const { codecOf, text, taken, refused } = samples[type];
  const source = { type, text, references: [] };
  const codec = codecOf(source);
  for (const value of refused) expect(() => codec.encode(JSON.stringify(value))).toThrow(Mismatch);
  return [
    ...[...refused, ...taken].map(
      (value) => `(${JSON.stringify(value)}) satisfies OrdersValueInput;`,
    ),
    ...taken.map(
      (value) => `(${codec.decode(codec.encode(JSON.stringify(value)))}) satisfies OrdersValue;`,
    ),
    "export const writeBack = (read: OrdersValue): OrdersValueInput => read;",
    typeScriptOf(source, { name: "orders-value" }),
  ].join("\n");
}
