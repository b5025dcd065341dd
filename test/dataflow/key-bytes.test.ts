import { expect, test } from "bun:test";
import * as fc from "fast-check";
import { keyBytes, timeBytes, timeIn } from "../../src/dataflow/key-bytes.ts";

test("the bytes of keys never change: they lie in changelogs", () => {
  const key = [
    null,
    true,
    -1.5,
    7n,
    "é\0",
    new Uint8Array([1, 2]),
    new Date(5),
    { b: false, a: [] },
  ];
  expect(keyBytes(key)).toBe(
    "[_tn-1.5\0n7\0s\xc3\xa9\x01\x01\0b\x01\x02\x02\0d5\0{sa\0[\0sb\0f\0\0",
  );
  expect(timeBytes(258)).toBe("\x80\0\0\0\0\x01\x02");
});

test("keys are equal by content", () => {
  expect(keyBytes(5n)).toBe(keyBytes(5));
  expect(keyBytes({ a: 1, b: 2, c: undefined })).toBe(keyBytes({ b: 2, a: 1 }));
  expect(() => keyBytes(() => 1)).toThrow("Cannot use a function as a key");
});

test("no key's bytes begin with those of another", () => {
  const text = fc.string({ unit: fc.constantFrom("\0", "\x01", "s", "é", "_"), maxLength: 3 });
  const { key } = fc.letrec((again) => ({
    key: fc.oneof(
      { maxDepth: 2 },
      fc.constant(null),
      fc.nat(12),
      text,
      fc.array(again("key"), { maxLength: 2 }),
    ),
  }));
  fc.assert(
    fc.property(key, key, (a, b) => keyBytes(a).startsWith(keyBytes(b)) === Bun.deepEquals(a, b)),
    { numRuns: 3_000 },
  );
});

test("times sort as numbers, and can be read again", () => {
  const time = fc.oneof(fc.maxSafeInteger(), fc.integer({ min: -300, max: 300 }));
  fc.assert(
    fc.property(
      time,
      time,
      (a, b) => timeBytes(a) < timeBytes(b) === a < b && timeIn(timeBytes(a)) === a,
    ),
  );
});
