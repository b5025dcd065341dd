import { expect, test } from "bun:test";
import { avro } from "../../src/registry/avro/format.ts";
import { avroRecord } from "./order-schemas.ts";

const parse = (json: unknown, ...references: unknown[]) =>
  avro.parse({
    type: "AVRO",
    text: typeof json === "string" ? json : JSON.stringify(json),
    references: references.map((one) => ({ name: "", text: JSON.stringify(one) })),
  });
const compare = (reader: unknown, writer: unknown) =>
  avro.compare(
    { reader: parse(reader), writer: parse(writer) },
    { readerIs: "new", policy: "STRICT" },
  );

test("the canonical text has Java's order, no comments, and every digit", () => {
  const schema = parse(
    `{"z":1, "a":"//", /* why */ "fields":[{"default":9007199254740993,"type":{"type":"long"},"name":"n"}],"name":"x.R","type":"record"}`,
  );
  const start = `{"type":"record","name":"R","namespace":"x","fields":[{"name":"n","type":"long","default":9007199254740993}]`;
  expect(avro.canonical(schema)).toBe(`${start},"z":1,"a":"//"}`);
  expect(avro.normalized(schema)).toBe(`${start},"a":"//","z":1}`);
});

test("a referenced type is printed by name, unless the format is resolved", () => {
  const schema = parse(["null", "R"], avroRecord("R", {}));
  expect(avro.canonical(schema)).toBe('["null","R"]');
  expect(avro.formatted!(schema, "resolved")).toContain('"fields":[]');
});

test.each([
  ['"Nope"', "Undefined name"],
  ['["int","int"]', "Duplicate type"],
  [JSON.stringify(avroRecord("R", { 'a"b': "int" })), "A name must be"],
  [JSON.stringify({ type: "enum", name: "E", symbols: ["a\\"] }), "A name must be"],
  [`${"[".repeat(300)}${"]".repeat(300)}`, "nested"],
])("invalid schema %# is refused", (text, why) => expect(() => parse(text)).toThrow(why));

test("a wrong default is refused under normalize alone", () => {
  const schema = parse({
    type: "record",
    name: "R",
    fields: [{ name: "n", type: "int", default: "x" }],
  });
  avro.validate!(schema, { normalize: false });
  expect(() => avro.validate!(schema, { normalize: true })).toThrow("field n: it must be int");
});

const currency = (...symbols: string[]) => ({ type: "enum", name: "T", symbols });
const price = (scale: number) =>
  avroRecord("T", { n: ["null", { type: "bytes", logicalType: "decimal", precision: 9, scale }] });
const validate = (root: unknown, ...references: unknown[]) =>
  avro.validate!(parse(root, ...references), { normalize: false });
const validateBoth = (one: unknown, other: unknown, root: unknown = ["A", "B"]) =>
  validate(root, avroRecord("A", { t: one }), avroRecord("B", { t: other }));

test.each(["float", "double"])("a text as the default of a %s must be a number to Java", (type) => {
  const validating = (text: string) => () =>
    validate({ ...avroRecord("R", {}), fields: [{ name: "n", type, default: text }] });
  for (const text of ["", "null", "nan", "0,5"]) expect(validating(text)).toThrow("field n of R");
  for (const text of ["0", " 1.5 ", "1f", ".5e3D", "NaN", "-Infinity"]) validating(text)();
});

test.each([
  [currency("EUR", "USD"), currency("CHF", "EUR", "USD")],
  [avroRecord("T", { a: "int", b: "int" }), avroRecord("T", { b: "int", a: "int" })],
  [avroRecord("T", { a: "int" }), avroRecord("T", { a: "string" })],
  [price(2), price(4)],
  [
    { type: "fixed", name: "T", size: 2 },
    { type: "fixed", name: "T", size: 4 },
  ],
])("a new schema must not use two types of one name whose data differ, case %#", (one, other) => {
  expect(() => validateBoth(one, other)).toThrow("Cannot redefine T");
  expect(() => validateBoth(one, one, ["A", other])).toThrow("Cannot redefine T");
  validateBoth(one, other, ["A"]);
  validateBoth(one, { ...one, doc: "A copy" });
});

test("a name that is taken from a reference must not stand for two types, though only one is reached", () => {
  const [own, other] = [currency("EUR", "USD"), currency("CHF", "EUR", "USD")];
  const user = avroRecord("B", { t: "T" });
  const holder = avroRecord("C", { t: other });
  expect(() => validate(["T"], own, holder)).toThrow("Cannot redefine T");
  expect(() => validate(["B"], own, holder, user)).toThrow("Cannot redefine T");
  expect(() => validate(["B"], own, user, other)).toThrow("Cannot redefine T");
  validate(["T", "B", "C"], own, avroRecord("C", { t: own }), user);
  validate(avroRecord("R", { a: other, b: "T" }), own);
});

test("a tag is added to a field, and the model stays as it is", () => {
  const schema = parse(avroRecord("x.R", { n: "int" }));
  expect(
    avro.tagged(schema, [
      { entityType: "sr_field", entityPath: "x.R.n", add: ["PII"], remove: [] },
    ]),
  ).toContain('"int","confluent:tags":["PII"]');
  expect(avro.canonical(schema)).not.toContain("PII");
});

const order = (fields: Record<string, string>) =>
  avroRecord("Order", { to: ["null", avroRecord("Place", fields)] });

test("a reason names the field, also inside a union", () => {
  expect(compare(order({ zip: "long" }), order({ zip: "int" }))).toEqual([]);
  const [reason] = compare(order({ zip: "int" }), order({}));
  expect(reason).toMatchObject({ errorType: "MISSING_UNION_BRANCH", path: "/fields/0/type/1" });
  expect(reason.description).toContain("its field 'zip' in the new schema has no default");
});

const aliased = (name: string, ...aliases: string[]) => ({
  ...avroRecord("R", {}),
  fields: [{ name, aliases, type: "int" }],
});

test("a field cannot take two of the writer's by its aliases", () => {
  const both = avroRecord("R", { a: "int", b: "int" });
  expect(compare(aliased("b", "a"), both)[0].description).toContain("both b and a of the old");
  expect(compare(aliased("c", "a", "b"), both)).toHaveLength(1);
  expect(compare(aliased("c", "a", "d"), both)).toEqual([]);
  expect(compare(aliased("b", "b"), both)).toEqual([]);
});

test("types that double at each of 60 levels are compared once each", () => {
  const tower = (leaf: string, level = 60): unknown =>
    avroRecord(
      `T${level}`,
      level === 0 ? { leaf } : { a: tower(leaf, level - 1), b: `T${level - 1}` },
    );
  expect(compare(tower("int"), tower("long"))).toHaveLength(100);
});

test.each(["x.bytes", ".R"])("the name %s is not shortened to that of another type", (name) => {
  const json = avroRecord("x.R", { a: { type: "fixed", name, size: 2 }, b: name });
  expect(compare(avro.canonical(parse(json)), json)).toEqual([]);
});
