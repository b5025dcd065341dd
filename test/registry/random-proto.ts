// Random .proto files. Names and numbers come from small pools, so scopes hide each other and some files are invalid.

import { seededRandom } from "../durability/seeded-random.ts";

const integers = ["0", "7", "0x1F", "017", "2147483647"];
const floats = [
  "1",
  "-0.0",
  ".5",
  "1e10",
  "1.1e-7",
  "3.14159265358979",
  "16777217",
  "inf",
  "-inf",
  "nan",
  "1e300",
];
const strings = ['""', "\"a\" 'b'", String.raw`"it's \"é\"\n\x01\\ \u20ac \U0001F600"`];

/** The scalar types, with constants of each. */
export const constants: Readonly<Record<string, readonly string[]>> = {
  int32: [...integers, "-2147483648"],
  int64: [...integers, "-9223372036854775808"],
  uint32: integers,
  uint64: [...integers, "18446744073709551615"],
  sint32: integers,
  sint64: integers,
  fixed32: integers,
  fixed64: integers,
  sfixed32: integers,
  sfixed64: integers,
  float: floats,
  double: floats,
  bool: ["true", "false"],
  string: strings,
  bytes: [...strings, String.raw`"\377\0\a"`],
};

const preamble = `package p.q;
import "google/protobuf/descriptor.proto";
import public "google/protobuf/timestamp.proto";
option optimize_for = CODE_SIZE; /* a comment */ option java_package = "x";
message Rule { optional int32 min = 1; repeated string tags = 2; optional Rule inner = 3; map<string, int32> params = 4; }
extend google.protobuf.FieldOptions { optional Rule rule = 50000; repeated double weight = 50001; }
service S { rpc Get (stream A) returns (.p.q.B) { option deprecated = true; } rpc Put (q.A) returns (stream B); }`;

const options = [
  "deprecated = true",
  'json_name = "other"',
  "(weight) = -1.5, (q.weight) = 2",
  '(rule).inner.min = 1, (.p.q.rule).inner.tags = "a"',
  '(rule) = { tags: ["a", "b"]; inner < min: -0x10 > params { key: "k" value: 1 } }',
];

export const randomProto = (seed: number): string => new Author(seed).file();

class Author {
  readonly #random: () => number;
  readonly #isProto2: boolean;
  #count = 0;

  constructor(seed: number) {
    this.#random = seededRandom(seed);
    this.#isProto2 = seed % 2 === 0;
  }

  file(): string {
    const syntax = `syntax = "proto${this.#isProto2 ? 2 : 3}";`;
    return [
      syntax,
      preamble,
      this.#enum("E"),
      `message A ${this.#body(2)}`,
      `message B ${this.#body(1)}`,
    ].join("\n");
  }

  #body(depth: number): string {
    const statements = Array.from({ length: this.#pick([0, 2, 3, 5]) }, () =>
      this.#statement(depth),
    );
    return `{ // a comment\n${statements.join("\n")}\n}`;
  }

  #statement(depth: number): string {
    const field = () =>
      this.#field(this.#pick(["optional", "repeated", this.#mayUseProto2() ? "required" : ""]));
    const choices = [
      field,
      field,
      field,
      field,
      () =>
        `map<${this.#rarely() ? "float" : this.#pick(["string", "sint64", "bool"])}, ${this.#type()}> ${this.#name()} = ${this.#number()};`,
      () => `oneof ${this.#name()} { ${this.#field("")} ${this.#field("")} }`,
      () =>
        `reserved ${this.#number()}, ${this.#number()} to ${this.#number()}; reserved "${this.#name()}";`,
      () => this.#enum(this.#pick(["E", "F", "B"])),
    ];
    if (depth > 0)
      choices.push(() => `message ${this.#pick(["A", "B", "q"])} ${this.#body(depth - 1)}`);
    if (depth > 0 && this.#mayUseProto2())
      choices.push(
        () => `repeated group G${this.#count} = ${this.#number()} ${this.#body(depth - 1)}`,
        () => "extensions 1000 to max;",
      );
    return this.#pick(choices)();
  }

  #field(label: string): string {
    const type = this.#type();
    const chosen = this.#random() < 0.3 ? [this.#pick(options)] : [];
    if (type in constants && label !== "repeated" && this.#mayUseProto2())
      chosen.push(`default = ${this.#pick(this.#rarely() ? floats : constants[type])}`);
    if ((label === "repeated" && /\d/.test(type)) || this.#rarely()) chosen.push("packed = true");
    return `${label} ${type} ${this.#name()} = ${this.#number()}${chosen.length > 0 ? ` [${chosen.join(", ")}]` : ""};`;
  }

  #enum(name: string): string {
    const alias = this.#pick(["", `option allow_alias = true; ${name}_ALIAS = -1;`]);
    return `enum ${name} { ${name}_A = ${this.#rarely() ? 5 : 0}; ${name}_B = -1 [deprecated = true]; ${alias} reserved 9 to max; }`;
  }

  #type(): string {
    if (this.#rarely()) return this.#pick(["A.B", "F", "B.E"]);
    return this.#pick([
      ...Object.keys(constants),
      "A",
      "B",
      "E",
      "q.A",
      "p.q.E",
      ".p.q.B",
      "google.protobuf.Timestamp",
    ]);
  }

  #name(): string {
    return (
      this.#pick(["a", "order_id", "_x", "Up__per_", "message", "max"]) +
      String(this.#rarely() ? this.#count - 1 : this.#count++)
    );
  }

  #number(): number {
    return this.#rarely() ? this.#pick([0, 19_000, 2 ** 29, this.#count - 1]) : ++this.#count;
  }

  #mayUseProto2(): boolean {
    return this.#isProto2 !== this.#rarely();
  }

  #rarely(): boolean {
    return this.#random() < 0.015;
  }

  #pick<Item>(items: readonly Item[]): Item {
    return items[Math.floor(this.#random() * items.length)];
  }
}
