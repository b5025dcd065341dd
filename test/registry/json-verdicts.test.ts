import { expect, test } from "bun:test";
import { Mismatch } from "../../src/registry/codec.ts";
import { jsonCodec } from "../../src/registry/json-schema/codec.ts";

function checking(schema: object, value: unknown): () => unknown {
  const text = JSON.stringify({
    $schema: "https://json-schema.org/draft/2020-12/schema",
    ...schema,
  });
  return () => jsonCodec({ type: "JSON", text, references: [] }).encode(JSON.stringify(value));
}

const closed = { unevaluatedProperties: false, unevaluatedItems: false };
const one = (name: string) => ({ properties: { [name]: { const: 1 } }, required: [name] });
const either = { anyOf: [one("a"), one("b")] };

test.each<[string, object, unknown, unknown]>([
  ["a lone if", { if: one("a") }, { a: 1 }, { a: 2 }],
  ["a failed if", { if: one("a"), else: one("b") }, { b: 1 }, { a: 2, b: 1 }],
  ["alternatives of items", { anyOf: [{ items: { const: 1 } }, true] }, [1, 1], [2]],
  [
    "a reference and alternatives",
    { $ref: "#/$defs/c", $defs: { c: one("c") }, ...either },
    { b: 1, c: 1 },
    { a: 2, b: 1, c: 1 },
  ],
  [
    "an earlier item",
    { items: { ...either, ...closed } },
    [{ a: 1 }, { b: 1 }],
    [{ a: 1 }, { a: 2, b: 1 }],
  ],
  ["a name that all objects inherit", either, { a: 1 }, { a: 1, constructor: 1 }],
])("what is unevaluated is told right beside %s", (_, schema, valid, invalid) => {
  expect(checking({ ...schema, ...closed }, valid)).not.toThrow();
  expect(checking({ ...schema, ...closed }, invalid)).toThrow(Mismatch);
});

test("unevaluatedItems is refused only where it depends on contains", () => {
  const schema = { contains: { const: 1 }, ...closed };
  expect(checking(schema, [1, 2])).toThrow("not supported");
  expect(checking({ ...schema, items: true }, [1, 2])).not.toThrow();
});

const hasOne = { contains: { const: 1 } };
const tuple = [true, true, { type: "string" }];

test.each<[string, object, unknown, unknown]>([
  ["contains", { prefixItems: tuple, ...hasOne }, [1], [2]],
  ["uniqueItems", { $schema: undefined, items: tuple, uniqueItems: true }, [1, 2], [1, 1]],
  ["contains under not", { not: { prefixItems: tuple, ...hasOne } }, [2], [1]],
  ["contains after a list that has it", { items: hasOne }, [[1], [1]], [[1], []]],
  ["minContains 0", { ...hasOne, minContains: 0, maxContains: 1 }, [], [1, 1]],
])("a short list is checked for %s", (_, schema, valid, invalid) => {
  expect(checking(schema, valid)).not.toThrow();
  expect(checking(schema, invalid)).toThrow(Mismatch);
});

const deep = `${"[".repeat(100_000)}${"]".repeat(100_000)}`;

test.each([
  ["a number beyond the doubles and null", "[1e999, -1e999, null]"],
  ["a list and its text", '[[1], [2], "[1]"]'],
  ["the only list, which is not looked into", `[${deep}, 1]`],
])("uniqueItems takes %s", (_, json) => {
  const codec = jsonCodec({ type: "JSON", text: '{"uniqueItems": true}', references: [] });
  expect(() => codec.encode(json)).not.toThrow();
});

test("a pattern on which the engine gives up lets nothing pass", () => {
  const schema = { not: { pattern: "^(a+)+b|c$" } };
  expect(checking(schema, "aaa")).not.toThrow();
  expect(checking(schema, `${"a".repeat(40)}c`)).toThrow("too many steps");
}, 60_000);

test("a pattern that begins with .* does not take hours over a long line", () => {
  const [schema, line] = [{ not: { pattern: ".*secret.*" } }, "a".repeat(4_000_000)];
  expect(checking(schema, line)).not.toThrow();
  expect(checking(schema, `${line}secret`)).toThrow("must NOT be valid");
});

test("a schema that overflows the stack says why", () => {
  const entries = Array.from({ length: 50_000 }, (_, at) => [`p${at}`, { type: "string" }]);
  const schema = { $schema: undefined, properties: Object.fromEntries(entries) };
  expect(checking(schema, {})).toThrow("too many properties");
}, 60_000);
