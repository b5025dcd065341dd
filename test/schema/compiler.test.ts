import { describe, expect, test } from "bun:test";
import { Buffer } from "node:buffer";
import * as fc from "fast-check";
import { apis } from "../../src/kafka/api-table.ts";
import { compileDecoder, compileEncoder, type Version } from "../../src/schema/compiler.ts";
import { array, int32, int64, string, struct, type Fields } from "../../src/schema/field.ts";
import { WireFault, WireReader } from "../../src/schema/wire-reader.ts";
import { WireWriter } from "../../src/schema/wire-writer.ts";
import { encodeNaively, valuesOf } from "./naive-codec.ts";

function encode(fields: Fields, value: object, at: Version): Buffer {
  const writer = new WireWriter();
  compileEncoder(fields, at)(writer, value as Readonly<Record<string, unknown>>);
  return Buffer.concat(writer.take());
}

/** Every version of every message, told once for each. */
const messages = apis.flatMap(({ name, versions: [first, last], flexible, request, response }) =>
  Array.from({ length: last - first + 1 }, (_, i) => first + i).flatMap((version) => [
    {
      name: `${name} ${version} request`,
      fields: request,
      at: { version, isFlexible: version >= flexible },
    },
    {
      name: `${name} ${version} response`,
      fields: response,
      at: { version, isFlexible: version >= flexible },
    },
  ]),
);

/** What stands in a message comes back; views of records as one. */
function comparable(value: unknown): unknown {
  if (value instanceof Uint8Array) return Buffer.from(value).toString("hex");
  if (Array.isArray(value)) {
    const isViews = value.length > 0 && value.every((one) => one instanceof Uint8Array);
    return isViews ? Buffer.concat(value).toString("hex") : value.map(comparable);
  }
  if (typeof value !== "object" || value === null) return value;
  return Object.fromEntries(Object.entries(value).map(([name, one]) => [name, comparable(one)]));
}

/** Bytes that are no such message throw WireFault, and nothing else. */
function readAny(of: (typeof messages)[number], bytes: Uint8Array): void {
  try {
    compileDecoder(of.fields, of.at)(new WireReader(bytes));
  } catch (thrown) {
    expect(thrown).toBeInstanceOf(WireFault);
  }
}

describe("compiled readers and writers", () => {
  test("write what a plain walk over the table writes, and read it back", () => {
    for (const { name, fields, at } of messages) {
      const decode = compileDecoder(fields, at);
      const check = (value: object): void => {
        const bytes = encode(fields, value, at);
        const expected = encodeNaively(fields, value as Readonly<Record<string, unknown>>, at);
        expect([name, bytes.toString("hex")]).toEqual([
          name,
          Buffer.from(expected).toString("hex"),
        ]);
        const reader = new WireReader(bytes);
        const read = comparable(decode(reader)) as Record<string, unknown>;
        expect(reader.left).toBe(0);
        if (!name.includes("Fetch") && !name.includes("Produce"))
          expect(read).toMatchObject(comparable(value) as Record<string, unknown>);
      };
      fc.assert(fc.property(valuesOf(fields, at.version), check), { numRuns: 5 });
    }
  });

  test("read any bytes, or throw WireFault", () => {
    for (const message of messages) {
      const whole = valuesOf(message.fields, message.at.version).map((value) =>
        encode(message.fields, value, message.at),
      );
      const changed = fc
        .tuple(whole, fc.nat(), fc.integer({ min: 0, max: 255 }))
        .map(([bytes, at, byte]) => {
          if (bytes.length > 0) bytes[at % bytes.length] = byte;
          return bytes.subarray(0, at % 3 === 0 ? bytes.length >> 1 : bytes.length);
        });
      const any = fc.oneof(fc.uint8Array({ maxLength: 200 }), changed);
      fc.assert(
        fc.property(any, (bytes) => readAny(message, bytes)),
        { numRuns: 5 },
      );
    }
  });

  test("fill in what a version lacks, and pass over tags that nobody knows", () => {
    const fields = {
      old: int32({ to: 0, default: 5 }),
      added: string({ from: 1, default: "x" }),
      leader: struct({ id: int64({ default: -1 }) }, { from: 1, tag: 3 }),
    };
    const at = { version: 0, isFlexible: false };
    expect(compileDecoder(fields, at)(new WireReader(Buffer.from([0, 0, 0, 9])))).toEqual({
      old: 9,
      added: "x",
      leader: { id: -1 },
    });
    const unknown = [2, 97, 2, 3, 9, 0, 0, 0, 0, 0, 0, 0, 7, 0, 9, 2, 1, 2];
    const newer = compileDecoder(fields, { version: 1, isFlexible: true });
    expect(newer(new WireReader(Buffer.from(unknown)))).toEqual({
      old: 5,
      added: "a",
      leader: { id: 7 },
    });
  });

  test("take no text that a 16-bit length could not hold, in whatever form it comes", () => {
    const fields = { name: string() };
    const encode = compileEncoder(fields, { version: 0, isFlexible: true });
    const decode = compileDecoder(fields, { version: 0, isFlexible: true });
    const writer = new WireWriter();
    encode(writer, { name: "n".repeat(0x7fff) });
    const [bytes] = writer.take();
    expect(decode(new WireReader(bytes)).name.length).toBe(0x7fff);
    const longer = Buffer.concat([Buffer.from([0x81, 0x80, 0x02]), Buffer.alloc(0x8001)]);
    expect(() => decode(new WireReader(longer))).toThrow(WireFault);
    expect(() => encode(new WireWriter(), { name: "n".repeat(0x8000) })).toThrow("32767 bytes");
  });

  test("refuse an array before anything is made of it", () => {
    const fields = { names: array({ name: string() }) };
    const bytes = Buffer.from([0x7f, 0xff, 0xff, 0xff, 0, 0]);
    const decode = compileDecoder(fields, { version: 0, isFlexible: false });
    expect(() => decode(new WireReader(bytes))).toThrow(WireFault);
  });
});

test("an error message that no string could hold is cut", () => {
  const value = { errorMessage: "€".repeat(40_000) };
  expect(encode({ errorMessage: string() }, value, { version: 0, isFlexible: false })).toHaveLength(
    30_002,
  );
});
