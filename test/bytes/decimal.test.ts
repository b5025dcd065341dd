import { expect, test } from "bun:test";
import { fromTwosComplement, toTwosComplement, withPoint } from "../../src/bytes/decimal.ts";

test.each([
  [0n, "00", "0.00"],
  [-1n, "ff", "-0.01"],
  [127n, "7f", "1.27"],
  [128n, "0080", "1.28"],
  [-128n, "80", "-1.28"],
  [-129n, "ff7f", "-1.29"],
  [2_048n, "0800", "20.48"],
  [2n ** 63n, "008000000000000000", "92233720368547758.08"],
])("%p is %s, and %s at scale 2", (value, hex, text) => {
  expect(toTwosComplement(value).toHex()).toBe(hex);
  expect(fromTwosComplement(Uint8Array.fromHex(hex))).toBe(value);
  expect(fromTwosComplement(toTwosComplement(value, 16))).toBe(value);
  expect(withPoint(value, 2)).toBe(text);
});
