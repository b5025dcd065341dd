import { BinaryWriter } from "@bufbuild/protobuf/wire";
import avsc from "avsc";
import { describe, expect, setDefaultTimeout, test } from "bun:test";
import * as fc from "fast-check";
import { avroCodec } from "../../src/registry/avro/codec.ts";
import { Mismatch } from "../../src/registry/codec.ts";
import { jsonCodec } from "../../src/registry/json-schema/codec.ts";
import { jsonSchema } from "../../src/registry/json-schema/format.ts";
import { protobufCodec } from "../../src/registry/protobuf/codec.ts";
import { besideAvsc } from "./beside-avsc.ts";
import { avroRecord, order, orderSchemas } from "./order-schemas.ts";

setDefaultTimeout(60_000);

const avro = (json: unknown) =>
  avroCodec({ type: "AVRO", text: JSON.stringify(json), references: [] });
const proto = (text: string) => protobufCodec({ type: "PROTOBUF", text, references: [] });
const decimal = { type: "bytes", logicalType: "decimal", precision: 22, scale: 2 };
const events = [avroRecord("A", { n: "int" }), avroRecord("B", { n: "int" })];

describe("Avro", () => {
  const schema = avroRecord("R", {
    b: "boolean",
    i: "int",
    l: "long",
    d: "double",
    s: ["null", "string"],
    e: { type: "enum", name: "E", symbols: ["X", "Y"] },
    m: { type: "map", values: { type: "array", items: "int" } },
  });
  const codec = avro(schema);

  test("the bytes are those of avsc, and come back as the same JSON", () => {
    const theirs = avsc.Type.forSchema(schema as avsc.Schema);
    const values = fc.record({
      b: fc.boolean(),
      i: fc.integer(),
      l: fc.integer({ min: -(2 ** 51), max: 2 ** 51 }),
      d: fc.double({ noNaN: true, noDefaultInfinity: true }),
      s: fc.option(fc.string({ unit: fc.constantFrom("a", '"', "é", "😀") })),
      e: fc.constantFrom("X", "Y"),
      m: fc.dictionary(fc.string(), fc.array(fc.integer())),
    });
    fc.assert(
      fc.property(values, (value) => {
        const json = JSON.stringify(value);
        const bytes = theirs.toBuffer(JSON.parse(json));
        expect(codec.encode(json).toHex()).toBe(bytes.toHex());
        expect(codec.decode(bytes)).toBe(json);
      }),
    );
  });

  test("any bytes give JSON or a Mismatch", () => {
    fc.assert(
      fc.property(fc.uint8Array({ max: 4, minLength: 14 }), (bytes) => {
        try {
          JSON.parse(codec.decode(bytes));
        } catch (thrown) {
          expect(thrown).toBeInstanceOf(Mismatch);
        }
      }),
    );
  });

  test.each<[unknown, string, string]>([
    ["long", "-9223372036854775808", "ffffffffffffffffff01"],
    ["long", "9007199254740993", "8280808080808020"],
    ["long", "1700000000123456800", "c0b4aed8c7bfce972f"],
    ["float", "0.1", "cdcccc3d"],
    ["double", '"-Infinity"', "000000000000f0ff"],
    ["bytes", '"aÿ"', "61ff"],
    [[decimal], "1.28", "00040080"],
    [[decimal], "-0.01", "0002ff"],
    ["double", "-0", "0000000000000080"],
    [["double", "long"], "9007199254740993", "028280808080808020"],
    [["double", "string"], '"NaN"', "02064e614e"],
    [[decimal, "string"], '"1"', "020231"],
    [events, '{"B":{"n":1}}', "0202"],
  ])("%j: %s is %s, and back", (type, json, hex) => {
    expect(avro(type).encode(json).toHex()).toBe(hex);
    expect(avro(type).decode(Uint8Array.fromHex(hex))).toBe(json);
  });

  test("a union may be written as in Avro's own JSON", () => {
    expect(avro(["null", "string"]).encode('{"string":"a"}').toHex()).toBe("020261");
  });

  test.each<[unknown, string, string]>([
    ["int", "2147483648", "must be int"],
    ["long", "9223372036854775808", "must be long"],
    [decimal, "1.005", "must be decimal(22,2)"],
    [events[0], '{"n":1,"m":2}', "is not a field of A"],
    [events[0], "{}", "is missing"],
    [
      { type: "record", name: "R", fields: [{ name: "r", type: "R", default: {} }] },
      "{}",
      "nested deeper",
    ],
  ])("%j refuses %s", (type, json, why) => expect(() => avro(type).encode(json)).toThrow(why));

  test.each([
    ["int", "8080808010"],
    ["long", "ffffffffffffffffff02"],
  ])("%s refuses the bytes %s", (type, hex) => {
    expect(() => avro(type).decode(Uint8Array.fromHex(hex))).toThrow("bits");
  });

  test("random schemas and values are as at avsc", () =>
    expect(besideAvsc(150).faults).toEqual([]));

  test.each([
    ["date", "1969-12-31", "-1"],
    ["date", "1970-01-03T00:00:00.000Z", "2"],
    ["date", "1970-01-02T23:00:00.000Z", null],
    ["date", "2026-02-30", null],
    ["timestamp-millis", "1970-01-01T01:00:01.5+01:00", "1500"],
    ["timestamp-millis", "1970-01-01T00:00:00", null],
    ["timestamp-micros", "1969-12-31T23:59:59.999999Z", "-1"],
    ["timestamp-nanos", "2001-09-09T01:46:40.000000001Z", "1000000000000000001"],
    ["timestamp-nanos", "9999-01-01", null],
  ])("%s takes %s as %s", (logicalType, text, number) => {
    const own = avro(["null", { type: logicalType === "date" ? "int" : "long", logicalType }]);
    const back = () => own.decode(own.encode(`"${text}"`));
    if (number === null) expect(back).toThrow("a text like");
    else expect(back()).toBe(number);
  });

  test("a long namespace is refused before it is repeated in each name", () => {
    expect(() => avro({ ...events[0], namespace: "a".repeat(1_024) })).toThrow("1024 characters");
  });

  test("2^62 nulls in ten bytes are refused", () => {
    expect(() =>
      avro({ type: "array", items: "null" }).decode(Uint8Array.fromHex("feffffffffffffff7f00")),
    ).toThrow("parts");
  });
});

const typeAt = (indexes: string, body: string) =>
  JSON.parse(proto(`syntax = "proto3"; message A { ${body} }`).decode(Uint8Array.fromHex(indexes)))[
    "@type"
  ] ?? "A";

describe("Protobuf", () => {
  test("another message than the first has its indexes, and an int64 its digits", () => {
    const codec = proto(
      'syntax = "proto3"; message A {} message B { message C { int64 big_one = 1; } }',
    );
    const bytes = codec.encode('{"@type":"B.C","big_one":9007199254740993}');
    expect(bytes.toHex()).toStartWith("040200");
    expect(codec.decode(bytes)).toBe('{"@type":"B.C","big_one":"9007199254740993"}');
  });

  test("an int64 keeps its digits also where the nearest double is printed with them", () => {
    const codec = proto("message A { optional int64 n = 1; }");
    expect(codec.decode(codec.encode('{"n":1700000000123456800}'))).toBe(
      '{"n":"1700000000123456800"}',
    );
  });

  const entry =
    "message MEntry { option map_entry = true; int32 key = 1; A value = 2; } repeated MEntry m = 1;";

  test.each([
    ["0200", "A", ""],
    ["040002", "A.Y", "map<int32, A> m = 1; message X {} message Y {}"],
    ["040002", "A.X", `${entry} message X {} message Y {}`],
    ["040002", "A.X", "map<int32, A> m = 1; message X {}"],
    ["040000", "A.X", `${entry} message X {}`],
  ])("the indexes %s name %s in { %s }", (indexes, name, body) =>
    expect(typeAt(indexes, body)).toBe(name),
  );

  test.each(["0202", "0201", "0101", "040000", "040006"])(
    "the indexes %s name nothing",
    (indexes) => {
      expect(() => typeAt(indexes, `${entry} message X {} message Y {}`)).toThrow(
        "name no message",
      );
    },
  );

  test("a message without indexes is the first", () => {
    const codec = proto(orderSchemas.PROTOBUF);
    expect(JSON.parse(codec.decode(codec.encode(JSON.stringify(order)).subarray(1)))).toEqual(
      order,
    );
  });

  test.each([
    ["int32 a = 1; int64 b = 2;", "0a0210051005"],
    ["string a = 1;", "08020801"],
    ["A a = 1; int32 b = 2;", "08021001"],
    ["repeated fixed32 a = 1; int32 b = 2;", "0880011001"],
    ["map<int32, int32> a = 1;", "0a0412020807"],
    ["map<int32, A> a = 1;", "0a040a020807"],
    ["map<int32, A> a = 1;", "0a021000"],
  ])("in { %s }, %s is of another wire type, and is not read as values", (fields, hex) => {
    const codec = proto(`syntax = "proto3"; message A { ${fields} }`);
    expect(() => codec.decode(Uint8Array.fromHex(`00${hex}`))).toThrow("A.a in another wire type");
  });

  test("the end of a group that did not begin is no field, and does not end the checks", () => {
    const codec = proto("message A { optional int32 a = 1; optional group G = 16 {} }");
    expect(codec.decode(Uint8Array.fromHex("00830184010807"))).toBe('{"a":7,"g":{}}');
    expect(() => codec.decode(Uint8Array.fromHex("000c07"))).toThrow("wire type");
  });

  test("a list of numbers is read packed or not, and an unknown field is left out", () => {
    const codec = proto(`syntax = "proto3"; message A { repeated int32 a = 1; }`);
    expect(codec.decode(Uint8Array.fromHex("000a02010208031001"))).toBe('{"a":[1,2,3]}');
  });

  test("a long name for each byte is refused before it becomes text", () => {
    const codec = proto(
      `syntax = "proto3"; message A { repeated E e = 1; } enum E { ${"x".repeat(990)} = 0; }`,
    );
    const payload = Uint8Array.fromHex(`000a808002${"00".repeat(32_768)}`);
    expect(() => codec.decode(payload).length).toThrow("longer than");
  });

  test("empty messages of many fields are refused before they are built", () => {
    const fields = Array.from({ length: 500 }, (_, i) => `repeated A f${i} = ${i + 1};`);
    const codec = proto(`syntax = "proto3"; message A { ${fields.join("")} }`);
    expect(() => codec.decode(Uint8Array.fromHex(`00${"0a00".repeat(500_000)}`))).toThrow(
      "longer than",
    );
  });
});

test.each(["draft-04", "draft-06", "draft-07", "draft/2019-09", "draft/2020-12"])(
  "JSON Schema %s follows references, and ignores $async",
  (draft) => {
    const root = {
      $schema: `http://json-schema.org/${draft}/schema#`,
      $async: true,
      items: { $ref: "code.json" },
    };
    const references = [{ name: "code.json", text: JSON.stringify({ pattern: "^a\\-b$" }) }];
    const codec = jsonCodec({ type: "JSON", text: JSON.stringify(root), references });
    expect(codec.decode(codec.encode('["a-b", 1.0]'))).toBe('["a-b", 1.0]');
    expect(() => codec.encode('["ab"]')).toThrow("must match pattern");
  },
);

test.each<[object, unknown, unknown]>([
  [{ pattern: "(?i)^a$" }, "A", "b"],
  [{ pattern: String.raw`^[\p{L}-~\s-_]+[\\d-f]$` }, "Zoë -_e", "p{}e"],
  [{ pattern: String.raw`^[\p{L}\']+\-\\_$` }, "Zoë-\\_", "p{}-\\_"],
  [{ pattern: String.raw`^[\w\p{Punct}]+$` }, "a-[`", "a b"],
  [{ pattern: String.raw`\A\p{Alnum}+\_[\p{Digit}-x]\z` }, "a1_-", "ë_-"],
  [{ pattern: String.raw`^[^\p{Cntrl}]\P{XDigit}\Z` }, "pg\n", "\0g"],
  [{ pattern: String.raw`^\[\pL\p{Blank}\\A$` }, "[ë \\A", "[1 \\A"],
  [{ type: ["string", "null"], nullable: false, required: "true" }, "a", 1],
  [
    {
      $schema: "http://json-schema.org/draft-04/schema#",
      items: [{ id: "#/a", type: "string" }, { id: "#/a" }],
    },
    ["a"],
    [1],
  ],
  [{ properties: { required: { type: "string", required: true } } }, {}, { required: 1 }],
  [{ properties: { nullable: false, default: { nullable: true } } }, {}, { nullable: 1 }],
  [{ const: { required: true } }, { required: true }, {}],
  [{ minimum: 0, exclusiveMinimum: true, maximum: 1, exclusiveMaximum: false }, 1, 0],
  [
    { $schema: "http://json-schema.org/draft-04/schema#", minimum: 0, exclusiveMinimum: true },
    1,
    0,
  ],
  [
    {
      anyOf: [
        { $id: "#/items", type: "string" },
        { $id: "#/items", type: "null" },
      ],
    },
    "",
    1,
  ],
  [{ uniqueItems: true }, [{ valueOf: 1 }, { valueOf: 2 }], [{ toString: 1 }, { toString: 1 }]],
  [{ const: { constructor: [0] } }, { constructor: [0] }, { constructor: { 0: 0 } }],
  [{ enum: [{ a: [null], b: 1 }] }, { b: 1, a: [null] }, { valueOf: 1, b: 1 }],
  [
    {
      $schema: "http://json-schema.org/draft-04/schema#",
      "x-example": { id: "1", parent: { id: "1" } },
      type: "string",
    },
    "",
    1,
  ],
  [{ required: ["a", ""] }, { a: 1, "": 1 }, { a: 1 }],
  [{ dependencies: { a: [""] } }, { a: 1, "": 1 }, { a: 1 }],
  [{ items: { type: "string" }, uniqueItems: true }, ["__proto__"], ["__proto__", "__proto__"]],
  [
    {
      $schema: "https://json-schema.org/draft/2020-12/schema",
      prefixItems: [{}, {}],
      items: { type: "string" },
      uniqueItems: true,
    },
    [1, 2, "1"],
    [1, 1],
  ],
  [
    {
      $schema: "http://json-schema.org/draft-04/schema#",
      example: { id: "1", example: { id: "1", n: 1 } },
      properties: {
        example: { type: "object", example: { id: "1", n: 2 }, examples: { a: { id: "1" } } },
      },
    },
    { example: {} },
    { example: 1 },
  ],
  [{ multipleOf: 0.01 }, 1234567890.11, 0.005],
  [{ multipleOf: 10_000_000 }, -20_000_000, 1],
  [{ $ref: "common/list.json" }, [1], [""]],
  [{ $id: "urn:shop:order", items: { $ref: "common/list.json" } }, [[1]], [[""]]],
  [{ $id: "https://example.com/root.json", items: { $ref: "common/list.json" } }, [[1]], [[""]]],
])("the JSON Schema %j, which can be registered, takes %j and refuses %j", (schema, good, bad) => {
  const references = [
    { name: "item.json", text: '{"definitions":{"n":{"type":"number"}}}' },
    { name: "common/list.json", text: '{"items":{"$ref":"item.json#/definitions/n"}}' },
  ];
  const source = { type: "JSON", text: JSON.stringify(schema), references } as const;
  jsonSchema.validate(jsonSchema.parse(source));
  const codec = jsonCodec(source);
  codec.encode(JSON.stringify(good));
  expect(() => codec.encode(JSON.stringify(bad))).toThrow(Mismatch);
});

const encodeBy = (schema: object) => () =>
  jsonCodec({ type: "JSON", text: JSON.stringify(schema), references: [] }).encode("{}");

test("a small JSON Schema cannot make gigabytes of errors or of code", () => {
  const doubling = Array.from({ length: 19 }, (_, i) => ({
    anyOf: [0, 1].map(() => ({ $ref: `#/allOf/${i + 1}` })),
  }));
  expect(encodeBy({ allOf: [...doubling, { type: "null" }] })).toThrow("too many branches");
  const allOf = Array.from({ length: 100 }, () => ({ type: "null" }));
  expect(encodeBy({ properties: { ["a".repeat(200_000)]: { allOf } } })).toThrow("too long");
});

const breakOut = "a*/globalThis.hasSchemaRun=true;/*";

test.each<object>([
  { $id: breakOut },
  { $schema: "http://json-schema.org/draft-04/schema#", id: breakOut },
  { $ref: "#/default", default: { $id: breakOut, type: "object" } },
  {
    $schema: "https://json-schema.org/draft/2020-12/schema",
    allOf: [{ $id: breakOut, $dynamicAnchor: "a" }],
  },
])("the id in %j is not run as code", (schema) => {
  expect(encodeBy(schema)).toThrow('must not hold "*/"');
  expect("hasSchemaRun" in globalThis).toBe(false);
});

test.each([
  ["optional int32 line_1 = 1; optional int32 line1 = 2;", '{"line_1":1,"line1":2}'],
  ["optional int32 has_own_property = 1; optional int32 b = 2;", '{"has_own_property":1,"b":2}'],
  ["optional int32 aB = 1; optional int32 a_b = 2;", '{"aB":1,"a_b":2}'],
  ["optional int32 aB = 1; oneof a_b { int32 c_d = 3; int32 cD = 2; }", '{"aB":1,"cD":2}'],
  ['optional int32 b = 1 [json_name="c"]; optional int32 a = 2 [json_name="b"];', '{"b":1,"a":2}'],
])("the Protobuf fields { %s } keep their own values", (body, json) => {
  const codec = proto(`message A { ${body} }`);
  expect(codec.decode(Uint8Array.fromHex("0008011002"))).toBe(json);
  expect(codec.encode(json).toHex()).toBe("0008011002");
});

const count = { $id: "https://example.com/n", $ref: "#/$defs/n", $defs: { n: { type: "number" } } };

test.each<[string, object, string[]]>([
  ["one reference under two names", { items: { $ref: "a/n.json" } }, ["n.json", "a/n.json"]],
  ["a bundled document", { items: { $ref: count.$id }, $defs: { count } }, []],
])("a JSON Schema with %s checks values", (_, schema, names) => {
  const references = names.map((name) => ({ name, text: JSON.stringify(count) }));
  const codec = jsonCodec({ type: "JSON", text: JSON.stringify(schema), references });
  codec.encode("[1]");
  expect(() => codec.encode('[""]')).toThrow("must be number");
});

test("a Protobuf Timestamp refuses a day that its month lacks, and a string keeps it", () => {
  const codec = proto(`import "google/protobuf/timestamp.proto";
    message A { repeated google.protobuf.Timestamp at = 1; optional string note = 2; }`);
  const json = '{"at":["2024-02-29T00:00:00Z"],"note":"2023-02-30T00:00:00Z"}';
  expect(codec.decode(codec.encode(json))).toBe(json);
  for (const day of ["2023-02-29", "2024-02-30", "2024-04-31"])
    expect(() => codec.encode(`{"at":["${day}T00:00:00Z"]}`)).toThrow("RFC 3339");
});

const draft2020 = { $schema: "https://json-schema.org/draft/2020-12/schema" };
const anchored = { $dynamicAnchor: "n", type: "number" };
const anyList = { $id: "list", $dynamicAnchor: "n", items: { $dynamicRef: "#n" } };

test.each<object>([
  { items: { $dynamicRef: "#n" }, $defs: { anchored } },
  { items: { $dynamicRef: "#/$defs/anchored" }, $defs: { anchored } },
  { $dynamicAnchor: "n", type: ["array", "number"], $ref: "list", $defs: { anyList } },
])("a dynamic reference finds its target in %j", (schema) => {
  const text = JSON.stringify({ ...draft2020, ...schema });
  const codec = jsonCodec({ type: "JSON", text, references: [] });
  codec.encode("[1]");
  expect(() => codec.encode('[""]')).toThrow(Mismatch);
});

test("a $dynamicRef that ajv would follow to the wrong anchor is refused", () => {
  const schema = { ...draft2020, $ref: "list", $defs: { anyList, anchored } };
  expect(encodeBy(schema)).toThrow("several targets");
});

test("a big number in a Protobuf Value stays a number, unless that would change its digits", () => {
  const codec =
    proto(`syntax = "proto3"; import "google/protobuf/struct.proto"; import "google/protobuf/any.proto";
    message M { google.protobuf.Value v = 1; map<string, M> m = 2; optional int64 i = 3; google.protobuf.Any a = 4; }`);
  const again = (json: string) => codec.decode(codec.encode(json));
  const n = "1700000000123456800";
  const json = `{"v":${n},"m":{"k":{"v":[{"x":${n}},"${n}"],"m":{}}},"a":{"v":${n},"m":{},"@type":"type.googleapis.com/M"}}`;
  expect(again(json)).toBe(json);
  expect(again(`{"v":1700000000123456801,"i":${n}}`)).toBe(
    `{"v":"1700000000123456801","m":{},"i":"${n}"}`,
  );
});

test("an int64 with an exponent or a point is not rounded, and a double stays one", () => {
  const codec = proto(`import "google/protobuf/struct.proto";
    message M { optional int64 i = 1; optional double d = 2; optional google.protobuf.Value v = 3; }`);
  const again = (json: string) => JSON.parse(codec.decode(codec.encode(json)));
  for (const [n, i] of [
    ["1.234567890123e18", "1234567890123000000"],
    ["-1234567890123E+6 ", "-1234567890123000000"],
    ["9007199254740993.0", "9007199254740993"],
  ])
    expect(again(`{"i":${n},"d":${n},"v":${n}}`)).toEqual({ i, d: Number(n), v: Number(n) });
  expect(() => again('{"i":9007199254740993.5}')).toThrow(Mismatch);
});

test("an optional Avro value is one part", () => {
  const codec = avro({ type: "array", items: ["null", "int"] });
  const json = `[${"1,".repeat(500_000)}null]`;
  expect(codec.decode(codec.encode(json))).toHaveLength(json.length);
});

test("Avro writes as many parts as it reads, and a branch that was only tried has none", () => {
  const codec = avro(
    ["int", "null"].map((last) =>
      avroRecord(`Of_${last}`, { all: { type: "array", items: "int" }, last }),
    ),
  );
  const write = (parts: number) => codec.encode(`{"all":[${"0,".repeat(parts - 4)}0],"last":null}`);
  codec.decode(write(1_000_000));
  expect(() => write(1_000_001).length).toThrow("1000000 parts");
});

test("Avro's defaults make no value longer than is read", () => {
  const fields = [{ name: "a".repeat(1_000), type: "null", default: null }];
  const codec = avro({ type: "array", items: { type: "record", name: "R", fields } });
  const write = (count: number) => codec.encode(`[${"{},".repeat(count)}{}]`);
  codec.decode(write(16_000));
  expect(() => write(17_000)).toThrow("as JSON");
});

describe("ProtoJSON", () => {
  const imports = ["any", "duration", "struct", "timestamp", "wrappers"].map(
    (name) => `import "google/protobuf/${name}.proto";`,
  );
  const codec = proto(`${imports.join("")}
    message M {
      optional string s = 1; optional bytes b = 2; optional int64 i = 3; optional N n = 4; extensions 100;
      optional google.protobuf.Any a = 5; optional google.protobuf.Value v = 6; optional google.protobuf.Timestamp t = 7;
      optional google.protobuf.StringValue ws = 8; optional google.protobuf.Int64Value wi = 9;
    }
    message N { map<string, google.protobuf.Duration> d = 1; repeated int64 i = 2; extensions 100; }
    extend M { optional google.protobuf.Value own = 100; } extend N { optional string other = 100; }`);

  test.each([
    ['{"s":1e18}', "/s"],
    ['{"b":12345678901234567891}', "/b"],
    ['{"ws":12345678901234567891}', "/ws"],
    ['{"i":" "}', "/i"],
    ['{"b":"hello world"}', "/b"],
    ['{"n":{"d":{"k":"1s500ms"}}}', "/n/d/k"],
    ['{"a":{"@type":"x/google.protobuf.Duration","value":"1sx"}}', "/a/value"],
    [String.raw`{"t":"2023-02-3\u0030T00:00:00Z"}`, "/t"],
    ['{"v":[1e999]}', "/v/0"],
    ['{"[other]":"x"}', "/[other]"],
    ['{"[own]":1,"s":1}', "/s"],
  ])("%s is refused at %s", (json, path) => {
    expect(() => codec.encode(json)).toThrow(expect.objectContaining({ path }));
  });

  test.each([
    '{"[own]":1700000000123456800}',
    '{"n":{"d":{"k":"-0.500s"},"i":[9007199254740993]},"wi":9007199254740993}',
    '{"a":{"value":9007199254740993,"@type":"type.googleapis.com/google.protobuf.Int64Value"}}',
    `{"v":${"[".repeat(98)}${"]".repeat(98)}}`,
  ])("%s comes back", (json) => {
    expect(codec.decode(codec.encode(json))).toBe(json.replaceAll("9007199254740993", '"$&"'));
  });

  test("messages in extensions are weighed too", () => {
    const groups = proto(
      "message M { extensions 1; } extend M { optional group G = 1 { optional M m = 1; } }",
    );
    let bytes = new Uint8Array();
    for (let i = 0; i < 101; i++)
      bytes = new BinaryWriter().uint32(11).uint32(10).bytes(bytes).uint32(12).finish();
    expect(() => groups.decode(bytes)).toThrow("nested deeper");
  });
});

test.each(["[\\P{Cntrl}]", "\\p{InGreek}", "\\Qa\\E", "[\\p{Print}&&[^a]]", "[\\p{Alpha}&&\\S]"])(
  "Java's pattern %s is not taken for plain letters",
  (pattern) => {
    const codec = jsonCodec({ type: "JSON", text: JSON.stringify({ pattern }), references: [] });
    codec.encode("null");
    expect(() => codec.encode('"\\u0000"')).toThrow("cannot be checked");
  },
);

test("&& outside a class is no intersection", () => {
  const text = JSON.stringify({ pattern: "^\\[[\\p{Alnum}]&&b$" });
  expect(jsonCodec({ type: "JSON", text, references: [] }).encode('"[a&&b"')).toHaveLength(7);
});

test("a pattern that is too long is not compiled, also as a key of patternProperties", () => {
  const text = JSON.stringify({ patternProperties: { ["(?<a>x)|".repeat(4_097)]: false } });
  const encode = () => jsonCodec({ type: "JSON", text, references: [] }).encode("{}");
  expect(encode).toThrow("more than 32768 characters");
});
