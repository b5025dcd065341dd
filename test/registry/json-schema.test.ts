import { describe, expect, setDefaultTimeout, test } from "bun:test";

import { Ajv } from "ajv";

import { jsonSchema } from "../../src/registry/json-schema/format.ts";
import { backward, jsonOf } from "./parsed-schemas.ts";

setDefaultTimeout(60_000);

const [string, integer, number] = ["string", "integer", "number"].map((type) => ({ type }));
const draft4 = { $schema: "http://json-schema.org/draft-04/schema#" };
const draft2020 = { $schema: "https://json-schema.org/draft/2020-12/schema" };
const open = (properties: object, more = {}) => ({ type: "object", properties, ...more });
const closed = (properties: object, more = {}) =>
  open(properties, { additionalProperties: false, ...more });
const ref = (name: string | number) => ({ $ref: `#/$defs/${name}` });
const times = <Item>(length: number, item: (index: number) => Item) =>
  Array.from({ length }, (_, index) => item(index));
const reasons = (writer: unknown, reader: unknown, options = backward) =>
  jsonSchema.compare({ writer: jsonOf(writer), reader: jsonOf(reader) }, options);
const breaks = (writer: unknown, reader: unknown) =>
  reasons(writer, reader)
    .map(({ errorType, path }) => `${errorType} ${path}`)
    .join();

describe("the text of a JSON Schema", () => {
  test("keeps the order of keys and the digits of numbers; normalising sorts the keys", () => {
    const schema = jsonOf('{ "title": "a \\u0062", "9": 1.0, "10": 9223372036854775807 }');
    expect(jsonSchema.canonical(schema)).toBe('{"title":"a b","9":1.0,"10":9223372036854775807}');
    expect(jsonSchema.normalized(schema)).toBe('{"10":9223372036854775807,"9":1.0,"title":"a b"}');
  });

  test("takes tags, but not on a prototype", () => {
    const schema = jsonOf(open({ a: string }));
    const edit = {
      entityType: "sr_field",
      entityPath: "object.a",
      add: ["PII"],
      remove: [],
    } as const;
    expect(JSON.parse(jsonSchema.tagged(schema, [edit]))).toEqual(
      open({ a: { ...string, "confluent:tags": ["PII"] } }),
    );
    expect(() => jsonSchema.tagged(schema, [{ ...edit, entityPath: "object.__proto__" }])).toThrow(
      "Cannot tag",
    );
  });

  test("refuses tags at a path of very many steps at once", () => {
    const entityPath = `${"conditional.".repeat(50_000)}object`;
    const edit = { entityType: "sr_record", entityPath, add: ["PII"], remove: [] } as const;
    expect(() => jsonSchema.tagged(jsonOf(string), [edit])).toThrow("Cannot tag");
  });

  test.each(["object.$defs.a.B.object.c", "$defs.a.B.object.c"])(
    "takes tags at %s",
    (entityPath) => {
      const json = (c: object) => open({}, { $defs: { a: string, "a.B": open({ c }) } });
      const edit = { entityType: "sr_field", entityPath, add: ["PII"], remove: [] } as const;
      expect(JSON.parse(jsonSchema.tagged(jsonOf(json(string)), [edit]))).toEqual(
        json({ ...string, "confluent:tags": ["PII"] }),
      );
    },
  );

  test.each<[string, unknown]>([
    ["is not JSON", "{"],
    ["#/not/pattern must be a regular expression", { not: { pattern: "[a" } }],
    ["of at most 32768 characters", { pattern: "(?<a>x)|".repeat(4_097) }],
    ["#/properties/a/type must be one or several of", open({ a: { type: "text" } })],
    ["#/items must be a schema", { items: 5 }],
    ["neither in the schema nor in its references", { $ref: "http://127.0.0.1/secret" }],
    ["nothing but itself", { ...ref("a"), $defs: { a: ref("b"), b: ref("a") } }],
    ["nested deeper", '{"not":'.repeat(50_000)],
  ])("is refused with: %s", (message, json) => {
    expect(() => jsonOf(json)).toThrow(message);
  });
});

describe("between two JSON Schemas", () => {
  test.each<[string, object, object]>([
    ["TYPE_NARROWED #/items", { items: number }, { items: integer }],
    ["TYPE_CHANGED #/", { type: ["string", "null"] }, string],
    ["MAX_LENGTH_ADDED #/maxLength", string, { ...string, maxLength: 3 }],
    ["PATTERN_ADDED #/pattern", string, { ...string, pattern: "(?i)^a++" }],
    [
      "EXCLUSIVE_MINIMUM_INCREASED #/exclusiveMinimum",
      { exclusiveMinimum: 0 },
      { exclusiveMinimum: 1 },
    ],
    [
      "EXCLUSIVE_MAXIMUM_ADDED #/exclusiveMaximum",
      { maximum: 5 },
      { ...draft4, maximum: 5, exclusiveMaximum: true },
    ],
    ["MULTIPLE_OF_EXPANDED #/multipleOf", { multipleOf: 0.1 }, { multipleOf: 0.3 }],
    ["ENUM_ARRAY_NARROWED #/const", { enum: [1, { a: 1, b: 2 }] }, { const: { b: 2, a: 1 } }],
    [
      "REQUIRED_ATTRIBUTE_ADDED #/required/a",
      open({ a: string }),
      open({ a: string }, { required: ["a"] }),
    ],
    ["REQUIRED_ATTRIBUTE_ADDED #/required/a", open({}), open({}, { required: ["a"] })],
    [
      "COMBINED_TYPE_SUBSCHEMAS_CHANGED #/",
      { allOf: [open({ a: string, b: string }), { required: ["a"] }] },
      { allOf: [open({ a: string, b: string }), { required: ["a", "b"] }] },
    ],
    [
      "REQUIRED_PROPERTY_WITH_DEFAULT_ADDED_TO_OPEN_CONTENT_MODEL #/properties/a",
      open({}),
      open({ a: { default: 1 } }, { required: ["a"] }),
    ],
    [
      "PROPERTY_REMOVED_FROM_CLOSED_CONTENT_MODEL #/properties/a",
      closed({ a: string }),
      closed({}),
    ],
    [
      "UNEVALUATED_PROPERTIES_REMOVED #/unevaluatedProperties",
      open({}),
      open({}, { ...draft2020, unevaluatedProperties: false }),
    ],
    [
      "DEPENDENCY_ARRAY_EXTENDED #/dependencies/a",
      { dependencies: { a: ["b"] } },
      { ...draft2020, dependentRequired: { a: ["b", "c"] } },
    ],
    [
      "ITEM_ADDED_TO_OPEN_CONTENT_MODEL #/items/1",
      { items: [string] },
      { ...draft2020, prefixItems: [string, string] },
    ],
    ["UNIQUE_ITEMS_ADDED #/uniqueItems", { type: "array" }, { uniqueItems: true }],
    ["NOT_TYPE_EXTENDED #/not", { not: { enum: [1] } }, { not: { enum: [1, 2] } }],
    ["SUM_TYPE_NARROWED #/", { type: ["null", "string", "array"] }, { type: ["string", "null"] }],
    [
      "COMBINED_TYPE_SUBSCHEMAS_CHANGED #/",
      { anyOf: [{ enum: [1, 2] }, { enum: [1, 3] }] },
      { anyOf: [{ enum: [1] }, { enum: [2] }] },
    ],
  ])("%s breaks the reader, and the opposite does not", (wanted, wide, narrow) => {
    expect([breaks(wide, narrow), breaks(narrow, wide)]).toEqual([wanted, ""]);
  });

  test("a new property in an open model is refused with both ways out, and both work", () => {
    const [{ description }] = reasons(open({}), open({ note: string }));
    expect(description).toMatch(
      /new schema has the property "note".*"additionalProperties": false.*LENIENT/,
    );
    expect(reasons(closed({}), closed({ note: string }))).toEqual([]);
    expect(reasons(open({}), open({ note: string }), { ...backward, policy: "LENIENT" })).toEqual(
      [],
    );
  });

  test("the reason names what is wrong inside a combined schema", () => {
    const [writer, reader] = [["new", "paid"], ["new"]].map((values) =>
      open({ state: { ...string, enum: values } }),
    );
    expect(reasons(writer, reader)[0].description).toContain(
      'At #/properties/state/enum, the old schema allows "paid" and the new schema does not',
    );
  });

  test.each(["lib/a.json#/$defs/x~1y", "./lib/a.json#it", "urn:x", "lib/b.json"])(
    "a change is found behind the reference %s",
    ($ref) => {
      const [writer, reader] = [number, integer].map((type) =>
        jsonOf(
          { $id: "https://example.com/root.json", items: { $ref } },
          {
            "lib/a.json": {
              $defs: { "x/y": { ...type, $anchor: "it" }, z: { ...type, $id: "urn:x" } },
            },
            "lib/b.json": { $ref: "a.json#it" },
          },
        ),
      );
      expect(jsonSchema.compare({ writer, reader }, backward)).toMatchObject([
        { errorType: "TYPE_NARROWED", path: "#/items" },
      ]);
    },
  );

  test("a pointer stays in its document, under an inner $id and when two documents have the same", () => {
    const [writer, reader] = [number, integer].map((x) =>
      jsonOf(
        { $id: "same", items: { $ref: "other" }, $defs: { x: string } },
        {
          other: {
            $id: "same",
            items: ref("x"),
            not: { $id: "inner", ...ref("y") },
            $defs: { x, y: string },
          },
        },
      ),
    );
    expect(jsonSchema.compare({ writer, reader }, backward)[0].description).toContain(
      "#/items/items, the type is number",
    );
  });

  test("a verdict that relied on a wrong assumption about a recursion is not used again", () => {
    const [writer, reader] = [number, integer].map((id) => ({
      ...open({
        first: { anyOf: [ref("a"), ...(id === integer ? [true] : [])] },
        second: ref("b"),
      }),
      $defs: { a: open({ b: ref("b"), id }), b: open({ a: ref("a") }) },
    }));
    expect(breaks(writer, reader)).toBe(
      "TYPE_NARROWED #/properties/second/properties/a/properties/id",
    );
  });

  test("where the verdict is compatible, a validator accepts for the reader all that it accepts for the writer", () => {
    const leaves = [
      string,
      integer,
      number,
      { ...number, minimum: 1 },
      { ...string, enum: ["a"] },
      { type: ["string", "null"] },
    ];
    const schemas = leaves.flatMap((a) => [
      a,
      open({ a }),
      closed({ a }),
      closed({ a, b: string }, { required: ["a"] }),
      open({}, { additionalProperties: a }),
      { type: "array", items: a },
      { type: "array", items: [a], additionalItems: false },
      { type: "array", items: a, additionalItems: false },
      { type: "array", additionalItems: a },
      { type: "array", items: [], additionalItems: a },
      { not: a },
      { anyOf: [a, closed({ a })] },
    ]);
    const values = [null, 0, 1, 1.5, "a", "b"].flatMap((a) => [
      a,
      [a],
      [a, 0],
      {},
      { a },
      { b: a },
      { a, b: "b" },
    ]);
    const ajv = new Ajv({ strict: false, validateSchema: false });
    const all = schemas.map((json) => ({
      schema: jsonOf(json),
      accepted: new Set(values.filter((value) => ajv.validate(json, value))),
    }));
    const compatible = all
      .flatMap((writer) => all.map((reader) => ({ writer, reader })))
      .filter(
        ({ writer, reader }) =>
          jsonSchema.compare({ writer: writer.schema, reader: reader.schema }, backward).length ===
          0,
      );
    const wrong = compatible.filter(
      ({ writer, reader }) => !writer.accepted.isSubsetOf(reader.accepted),
    );
    expect(
      wrong.map(({ writer, reader }) => `${writer.schema.text} as ${reader.schema.text}`),
    ).toEqual([]);
    expect(compatible.length).toBeGreaterThan(2 * all.length);
  });
});

const doubling = (depth: number, last: object) => ({
  ...ref(0),
  $defs: [...times(depth, (n) => open({ a: ref(n + 1), b: ref(n + 1), top: ref(0) })), last],
});
const union = (first: number) => ({ oneOf: times(2000, (n) => ({ const: first + n })) });
const withPattern = (pattern: string) => closed({}, { patternProperties: { [pattern]: string } });

describe("a hostile JSON Schema", () => {
  test("with 2^100 ways to one change is compared, and the change is named once", () => {
    expect(reasons(doubling(100, number), doubling(100, integer))).toHaveLength(1);
  });

  test("with references deeper than a stack is refused", () => {
    expect(() => breaks(doubling(600, number), doubling(600, number))).toThrow("deeper than");
  });

  test("with a large union is compared if its parts line up, and refused if none fits", () => {
    expect(breaks(union(0), union(0))).toBe("");
    expect(() => breaks(union(0), union(5000))).toThrow("steps");
  });

  test("cannot make a pattern backtrack, or unroll without end", () => {
    const reader = closed({ [`${"a".repeat(200)}!`]: number });
    expect(breaks(withPattern("^(a+)+$"), reader)).toBe("");
    expect(breaks(withPattern("^(?=(a+)+$)"), reader)).toContain("NOT_COVERED");
    expect(breaks(withPattern(`(${"a?".repeat(400)}){1000}`), reader)).toContain("NOT_COVERED");
  });
});

test.each(["STRICT", "LENIENT"] as const)(
  "%s refuses a new required property of any type",
  (policy) => {
    const [writer, reader] = [{}, { properties: { a: {} }, required: ["a"] }].map((more) =>
      jsonSchema.parse({
        type: "JSON",
        text: JSON.stringify({ type: "object", ...more }),
        references: [],
      }),
    );
    expect(jsonSchema.compare({ writer, reader }, { policy, readerIs: "new" })).toMatchObject([
      { errorType: "REQUIRED_PROPERTY_ADDED_TO_OPEN_CONTENT_MODEL" },
    ]);
  },
);
