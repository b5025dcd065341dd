// The Avro codec beside avsc, on random schemas and values: `bun test/registry/beside-avsc.ts [SCHEMAS]`.
//
// What avsc writes must be decoded to the same value; that JSON must be encoded to bytes in which avsc finds the same value;
// and with one byte changed, the two must agree unless one of them refuses.

import avsc from "avsc";
import * as fc from "fast-check";
import assert from "node:assert/strict";
import { avroCodec } from "../../src/registry/avro/codec.ts";
import { parseAvro } from "../../src/registry/avro/parse.ts";
import { nameOf, type AvroType } from "../../src/registry/avro/schema.ts";
import { Mismatch, type Codec } from "../../src/registry/codec.ts";
import { randomAvro } from "./random-avro.ts";

/** avsc's own refuses what is beyond 2^53. This one rounds, as JSON.parse does. */
const long = avsc.types.LongType["__with"]({
  fromBuffer: (bytes: Buffer) => Number(bytes.readBigInt64LE()),
  toBuffer: (value: number) => Buffer.from(BigInt64Array.of(BigInt(value)).buffer),
  fromJSON: Number,
  toJSON: Number,
  isValid: Number.isInteger,
  compare: (a: number, b: number) => Math.sign(a - b),
});

export function besideAvsc(schemas: number) {
  const faults: string[] = [];
  let values = 0;
  for (let seed = 1; seed <= schemas; seed++) {
    const draws = fc.sample(fc.noBias(fc.nat()), { seed, numRuns: 97 });
    const text = JSON.stringify(randomAvro(draws), (name, value: unknown) =>
      name === "default" ? undefined : value,
    );
    const pair = attempt(() => pairOf(text, seed));
    for (const value of pair?.values ?? []) {
      try {
        compare(pair!, value, draws[values++ % draws.length]);
      } catch (thrown) {
        faults.push(`seed ${seed}: ${String(thrown)}`);
      }
    }
  }
  assert(values > schemas, "Most schemas are refused");
  return { values, faults };
}

/** Throws for a schema that breaks a rule, or whose values have no end. */
function pairOf(text: string, seed: number) {
  const source = { type: "AVRO", text, references: [] } as const;
  const { root } = parseAvro(source);
  const theirs = avsc.Type.forSchema(JSON.parse(text) as avsc.Schema, {
    wrapUnions: true,
    registry: { long },
    typeHook: (schema) => ((schema as { type?: unknown }).type === "long" ? long : undefined),
  });
  return {
    root,
    theirs,
    ours: avroCodec(source),
    values: fc.sample(valuesOf(root, 0), { seed, numRuns: 8 }),
  };
}

function compare(
  { root, theirs, ours }: ReturnType<typeof pairOf>,
  value: unknown,
  draw: number,
): void {
  const bytes = theirs.toBuffer(value);
  const json = ours.decode(bytes);
  assertShows(json, plain(root, value));
  assertShows(json, plain(root, theirs.fromBuffer(Buffer.from(ours.encode(json)))));
  bytes[draw % bytes.length] = draw >> 16;
  const damaged = decodeOrRefuse(ours, bytes);
  if (damaged !== null) assertShows(damaged, plain(root, theirs.fromBuffer(bytes)));
}

function decodeOrRefuse(codec: Codec, bytes: Uint8Array): string | null {
  try {
    return codec.decode(bytes);
  } catch (thrown) {
    if (thrown instanceof Mismatch) return null;
    throw thrown;
  }
}

/** A float is shown by the fewest digits that round to it. */
class Float extends Number {}

function assertShows(json: string, wanted: unknown): void {
  assert(isSame(JSON.parse(json), wanted), `${json} is not ${JSON.stringify(wanted)}`);
}

function isSame(found: unknown, wanted: unknown): boolean {
  if (wanted instanceof Float) return typeof found === "number" && Math.fround(found) === +wanted;
  if (!(wanted instanceof Object && found instanceof Object)) return found === wanted;
  const entries = Object.entries(wanted);
  return (
    entries.length === Object.keys(found).length &&
    entries.every(([name, one]) => isSame(Reflect.get(found, name), one))
  );
}

/** A value of avsc as docs/schemas.md wants it shown. */
function plain(type: AvroType, value: unknown): unknown {
  if (Buffer.isBuffer(value)) return value.toString("latin1");
  if (typeof value === "number" && !Number.isFinite(value)) return String(value);
  if (type.kind === "float") return new Float(value);
  if (typeof value !== "object" || value === null) return value;
  const entries = Object.entries(value);
  if (type.kind === "array") return entries.map(([, item]) => plain(type.items, item));
  if (type.kind === "map")
    return Object.fromEntries(entries.map(([name, one]) => [name, plain(type.values, one)]));
  if (type.kind === "record")
    return Object.fromEntries(
      type.fields.map((one) => [one.name, plain(one.type, Reflect.get(value, one.name))]),
    );
  assert(type.kind === "union");
  const [[name, inner]] = entries;
  const branch = type.branches.find((one) => nameOf(one) === name)!;
  const objects = type.branches.filter(({ kind }) => kind === "record" || kind === "map");
  return objects.length > 1 && objects.includes(branch)
    ? { [name]: plain(branch, inner) }
    : plain(branch, inner);
}

const texts = fc.string({
  unit: fc.constantFrom("a", "1", '"', "\0", "é", "😀", "NaN", "S0", "long", "x".repeat(60)),
  maxLength: 3,
});
const bytesOf = (minLength: number, maxLength: number) =>
  fc.uint8Array({ minLength, maxLength }).map((bytes) => Buffer.from(bytes));
const primitiveValues = {
  null: fc.constant(null),
  boolean: fc.boolean(),
  int: fc.integer(),
  long: fc.integer({ min: -(2 ** 51), max: 2 ** 51 }),
  float: fc.float(),
  double: fc.double({ min: -(2 ** 51), max: 2 ** 51 }),
  string: texts,
  bytes: bytesOf(0, 4),
};

/** As avsc takes them. */
function valuesOf(type: AvroType, depth: number): fc.Arbitrary<unknown> {
  assert(depth < 12);
  const inner = (one: AvroType) => fc.constant(one).chain(() => valuesOf(one, depth + 1));
  if (type.kind === "fixed") return bytesOf(type.size, type.size);
  if (type.kind === "enum") return fc.constantFrom(...type.symbols);
  if (type.kind === "array") return fc.array(inner(type.items), { maxLength: 3 });
  if (type.kind === "map") return fc.dictionary(texts, inner(type.values), { maxKeys: 2 });
  if (type.kind === "record")
    return fc.record(Object.fromEntries(type.fields.map((one) => [one.name, inner(one.type)])));
  if (type.kind !== "union") return primitiveValues[type.kind];
  return fc.oneof(
    ...type.branches.map((one) =>
      inner(one).map((value) => (value === null ? null : { [nameOf(one)]: value })),
    ),
  );
}

function attempt<T>(make: () => T): T | null {
  try {
    return make();
  } catch {
    return null;
  }
}

if (import.meta.main) {
  const { values, faults } = besideAvsc(Number(process.argv.at(2) ?? 10_000));
  console.log([...faults.slice(0, 10), `${values} values, ${faults.length} faults`].join("\n"));
  process.exitCode = faults.length === 0 ? 0 : 1;
}
