import { describe, expect, setDefaultTimeout, test } from "bun:test";

import { InvalidSchema } from "../../src/registry/format.ts";
import { protobuf } from "../../src/registry/protobuf/format.ts";
import { seededRandom } from "../durability/seeded-random.ts";
import { backward, protoOf } from "./parsed-schemas.ts";
import { randomProto } from "./random-proto.ts";

setDefaultTimeout(60_000);

const proto3 = (text: string, imports?: Record<string, string>) =>
  protoOf(`syntax = "proto3"; ${text}`, imports);

describe("the text of a Protobuf schema", () => {
  test("is printed in one layout, without comments", () => {
    const schema = proto3(`enum State { NEW = 0; } package shop; // a comment
      message Order { message Line {} oneof pay { string iban = 3; } reserved 7 to max, 5;
        map<string,Line> lines = 2 [json_name='l', deprecated=true]; google.type.Money total = 0x1; }
      option java_package = "a" "b"; import "google/type/money.proto";`);
    expect(protobuf.canonical(schema)).toBe(`syntax = "proto3";
package shop;

import "google/type/money.proto";

option java_package = "ab";

message Order {
  reserved 7 to max, 5;

  map<string, Line> lines = 2 [
    deprecated = true,
    json_name = "l"
  ];
  google.type.Money total = 1;

  oneof pay {
    string iban = 3;
  }

  message Line {}
}
enum State {
  NEW = 0;
}
`);
  });

  test("normalises to the same whatever the order and spelling, and keeps unknown options", () => {
    const head = 'package p; import "confluent/meta.proto"; option (unknown) = 1;';
    const one = proto3(
      `${head} message M { M b = 2; reserved 9, 8; int32 a = 1 [(confluent.field_meta).tags = "x", (confluent.field_meta).doc = "d"]; }`,
    );
    const other = proto3(
      `${head} message M { int32 a = 1 [(.confluent.field_meta) = { doc: "d" tags: ["x"] }]; p.M b = 2; reserved 8; reserved 9; }`,
    );
    expect(protobuf.normalized(one)).toBe(protobuf.normalized(other));
    expect(protobuf.normalized(one)).toContain("option (unknown) = 1;");
  });

  test("of random files survives printing, normalising and the way through a descriptor", () => {
    const schemas = Array.from(
      { length: 16 },
      (_, seed) => unlessInvalid(randomProto(seed)) ?? [],
    ).flat();
    expect(schemas.length).toBeGreaterThan(5);
    for (const writer of schemas) {
      const [canonical, normalized] = [protobuf.canonical(writer), protobuf.normalized(writer)];
      expect(protobuf.canonical(protoOf(canonical))).toBe(canonical);
      for (const text of [canonical, normalized, protobuf.formatted(writer, "serialized")!]) {
        const reader = protoOf(text);
        expect(protobuf.normalized(reader)).toBe(normalized);
        expect(protobuf.compare({ writer, reader }, backward)).toEqual([]);
      }
    }
  });

  test("takes and loses tags", () => {
    const edit = { entityType: "sr_field", entityPath: "p.M.a", add: ["PII"], remove: [] } as const;
    const tagged = protoOf(
      protobuf.tagged(proto3("package p; message M { string a = 1; }"), [edit]),
    );
    expect(atob(protobuf.formatted(tagged, "serialized")!)).toContain("PII");
    expect(protobuf.tagged(tagged, [{ ...edit, add: [], remove: ["PII"] }])).toContain(
      "string a = 1;",
    );
    expect(() => protobuf.tagged(tagged, [{ ...edit, entityPath: "M.b" }])).toThrow(
      "Cannot tag M.b",
    );
  });

  test.each([
    ["shop", ".confluent"],
    ["io.confluent.shop", ".confluent"],
    ["io.confluent.shop", "confluent"],
  ])("in the package %s has the tags of (%s.field_meta)", (name, prefix) => {
    const schema = proto3(`package ${name}; import "confluent/meta.proto";
      message M { string a = 1 [(${prefix}.field_meta).tags = "PII"]; }`);
    const texts = [
      protobuf.canonical(schema),
      protobuf.normalized(schema),
      protobuf.formatted(schema, "serialized")!,
      protobuf.formatted(schema, "ignore_extensions")!,
    ];
    const edit = { entityType: "sr_field", entityPath: "M.a", add: [], remove: ["PII"] } as const;
    for (const read of texts.map((text) => protoOf(text))) {
      expect(atob(protobuf.formatted(read, "serialized")!)).toContain("PII");
      expect([...protobuf.entities(read)].flatMap(({ tags }) => tags)).toEqual(["PII"]);
      expect(protobuf.tagged(read, [edit])).not.toContain("PII");
    }
  });

  test("keeps Confluent's inline rules, and the tags beside them, on the way through a descriptor", () => {
    const written = proto3(`import "confluent/meta.proto"; message M {
      option (confluent.message_meta).rules = { name: "whole" sql: "a <> ''" };
      string a = 1 [(confluent.field_meta) = { tags: "PII" rules: [{ name: "long" doc: "why" expr: "size(this) > 3" }] }];
    }`);
    const read = protoOf(protobuf.formatted(written, "serialized")!);
    for (const part of ["whole", "PII", "why", "size(this) > 3"])
      expect(protobuf.canonical(read)).toContain(part);
    expect(protobuf.normalized(read)).toBe(protobuf.normalized(written));
  });

  test("keeps tags beside a member that a later meta.proto has added", () => {
    const written = proto3(`import "confluent/meta.proto"; message M {
      string a = 1 [(confluent.field_meta) = { tags: ["PII", "EU"] later: { x: 1 } }];
    }`);
    const read = protoOf(protobuf.formatted(written, "serialized")!);
    expect(protobuf.canonical(read)).toMatch(/"PII",\s+"EU"/);
    const normalized = protobuf.normalized(written);
    expect(normalized.match(/PII|later/g)).toEqual(["PII", "later"]);
    expect(protobuf.normalized(protoOf(normalized))).toBe(normalized);
  });

  test.each([
    ["Variant", ["type/variant"]],
    ["Decimal", ["type/decimal"]],
    ["Decimal", ["types/decimal"]],
    ["Decimal", ["types/decimal", "type/decimal"]],
  ])("may name Confluent's %s by %j without a reference", (name, paths) => {
    const imports = paths.map((path) => `import "confluent/${path}.proto";`).join("");
    const written = proto3(`${imports} message M { confluent.type.${name} a = 1; }`);
    for (const { file } of [written, protoOf(protobuf.formatted(written, "serialized")!)])
      expect(file.messages[0].fields[0].message?.name).toBe(name);
  });

  test("can be had without extensions", () => {
    const schema = protoOf(
      "message M { option (x) = 1; extensions 5; } extend M { optional int32 e = 5; }",
    );
    expect(protobuf.formatted(schema, "ignore_extensions")).toBe("\nmessage M {}\n");
  });
});

describe("a Protobuf schema is refused", () => {
  test.each([
    ['line 2, column 13: expected ";", found "}"', "message M {\nint32 a = 1 }"],
    ["both a and b have the number 1", "message M { int32 a = 1; int32 b = 1; }"],
    ["both a reserved range and a", "message M { int32 a = 2; reserved 1 to 3; }"],
    [
      "Cannot find the message or enum A.B",
      "message A { message B {} } message M { message A {} A.B f = 1; }",
    ],
    ["X is defined twice", "enum A { X = 0; } enum B { X = 0; }"],
    ["must be 0", "enum A { X = 1; }"],
    ["add a reference", 'import "other.proto";'],
    ["imports itself", 'import "loop";'],
    ["levels are nested", "message M {".repeat(50_000)],
    ["levels are nested", `option a = ${"[".repeat(50_000)}`],
    ["not closed", "/* ".repeat(50_000)],
  ])("with %s", (message, text) => {
    expect(() => proto3(text, { loop: 'import "loop";' })).toThrow(message);
  });

  test.each(["message {", "message B { Missing m = 1; }", 'import "none";'])(
    "in the name of the import that has %s",
    (text) => {
      const imports = { a: 'import "b";', b: `syntax = "proto3"; ${text}` };
      expect(() => proto3('import "a";', imports)).toThrow(/^In the imported b: (?!In the)/);
    },
  );

  test("in proto2 when two fields choose the same name for JSON", () => {
    const fields = 'optional M a = 1 [json_name = "x"]; optional M b = 2 [json_name = "x"];';
    expect(() => protoOf(`message M { ${fields} }`)).toThrow("called x in JSON");
  });

  test("by InvalidSchema and nothing else, however its text or descriptor is damaged", () => {
    const random = seededRandom(1);
    const schema = proto3(
      "message M { map<int32, E> a = 1; oneof o { M b = 2 [lazy = true]; } optional bytes c = 3; } enum E { X = 0; }",
    );
    const forms = [
      ["utf8", protobuf.canonical(schema)],
      ["base64", protobuf.formatted(schema, "serialized")!],
    ] as const;
    for (let round = 0; round < 600; round += 1) {
      const [encoding, text] = forms[round % 2];
      const bytes = Buffer.from(text, encoding);
      bytes[Math.floor(random() * bytes.length)] = bytes[Math.floor(random() * bytes.length)];
      const damaged = unlessInvalid(bytes.toString(encoding));
      if (damaged) expect(() => protoOf(protobuf.normalized(damaged))).not.toThrow();
    }
  });
});

describe("between two Protobuf schemas", () => {
  test.each([
    ["optional int32 a = 1;", "optional bool b = 1; optional M c = 2;", ""],
    ["optional string a = 1;", "repeated bytes a = 1;", ""],
    ["optional int32 a = 1;", "optional sint32 a = 1;", "FIELD_SCALAR_KIND_CHANGED #/M/1"],
    ["map<int32, M> a = 1;", "map<string, M> a = 1;", "FIELD_SCALAR_KIND_CHANGED #/M/1"],
    ["optional bytes a = 1;", "optional M a = 1;", "FIELD_KIND_CHANGED #/M/1"],
    ["optional group A = 1 {}", "optional A a = 1; message A {}", "FIELD_KIND_CHANGED #/M/1"],
    ["optional M a = 1;", "optional N a = 1; message N {}", "FIELD_NAMED_TYPE_CHANGED #/M/1"],
    ["repeated int32 a = 1;", "optional int32 a = 1;", "FIELD_NUMERIC_LABEL_CHANGED #/M/1"],
    [
      "required M a = 1;",
      "required M a = 2;",
      "REQUIRED_FIELD_REMOVED #/M/1,REQUIRED_FIELD_ADDED #/M/2",
    ],
    ["message N {}", "", "MESSAGE_REMOVED #/M/N"],
    ["oneof o { M a = 1; M b = 2; }", "oneof p { M a = 1; }", "ONEOF_FIELD_REMOVED #/M/o/2"],
    ["optional M a = 1;", "oneof o { M a = 1; M b = 2; }", ""],
    [
      "optional M a = 1; optional M b = 2;",
      "oneof o { M a = 1; M b = 2; }",
      "MULTIPLE_FIELDS_MOVED_TO_ONEOF #/M/o",
    ],
    [
      "optional M a = 1; oneof o { M b = 2; }",
      "oneof o { M a = 1; M b = 2; }",
      "FIELD_MOVED_TO_EXISTING_ONEOF #/M/o",
    ],
  ])("{ %s } read as { %s } gives [%s]", (written, read, wanted) => {
    const [writer, reader] = [written, read].map((body) => protoOf(`message M { ${body} }`));
    const found = protobuf.compare({ writer, reader }, backward);
    expect(found.map(({ errorType, path }) => `${errorType} ${path}`).join()).toBe(wanted);
  });

  test("a change is found behind 2^40 ways through recursive imported messages, and said in words", () => {
    const chain = Array.from(
      { length: 40 },
      (_, n) => `message M${n} { M${n + 1} a = 1; M${n + 1} b = 2; M0 top = 3; }`,
    ).join("");
    const [writer, reader] = ["int32", "string"].map((type) =>
      proto3('import "chain"; message Root { M0 m = 1; }', {
        chain: `syntax = "proto3"; ${chain} message M40 { ${type} id = 1; }`,
      }),
    );
    expect(protobuf.compare({ writer, reader: writer }, backward)).toEqual([]);
    expect(protobuf.compare({ writer, reader }, backward)[0].description).toStartWith(
      "The field M40.id (#/M40/1) is int32 in the old schema and string in the new schema",
    );
  });
});

function unlessInvalid(text: string) {
  try {
    return protoOf(text);
  } catch (thrown) {
    if (thrown instanceof InvalidSchema) return undefined;
    throw thrown;
  }
}
