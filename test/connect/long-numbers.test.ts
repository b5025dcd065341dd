// A task that is busy with one record for 30 s is ended, and meets that record again.

import { expect, test } from "bun:test";
import { parseJson } from "../../src/connect/converters/json-reader.ts";
import { DataError } from "../../src/connect/data.ts";
import { decimalFromBytes, decimalToBytes } from "../../src/connect/decimal.ts";
import { chainOf } from "../../src/connect/transforms/chain.ts";

const digits = "1".repeat(500_000);

test("JSON with a long run of digits before a point is read in one pass", () => {
  const value = { comment: `${digits}.` };
  expect(parseJson(JSON.stringify(value))).toEqual(value);
  expect(parseJson("[9007199254740993.0, 9007199254740993e0]")).toEqual([2 ** 53, 2 ** 53]);
});

test.each(["0", "9007199254740992, 9007199254740993"])(
  "an integer beyond all doubles is exact or refused, beside %s",
  (others) => {
    const most = digits.slice(0, 10_000);
    expect((parseJson(`[-${most}, ${others}]`) as unknown[])[0]).toBe(-BigInt(most));
    expect(() => parseJson(`[${digits}, ${others}]`)).toThrow("10000 digits");
    expect((parseJson(`["${digits}", ${others}]`) as unknown[])[0]).toBe(digits);
  },
);

test("a few bytes do not stand for a decimal of very many zeros", () => {
  for (const text of ["1e1001", "0e-1002"])
    expect(() => decimalToBytes(text, 0)).toThrow(DataError);
  for (const scale of [-1_001, 16_384])
    expect(() => decimalFromBytes(Uint8Array.of(1), scale)).toThrow(DataError);
  expect(decimalFromBytes(decimalToBytes("1e1000", -1_000), -1_000)).toHaveLength(1_001);
  expect(decimalFromBytes(decimalToBytes("1", 1_000), 1_000)).toHaveLength(1_002);
  expect(decimalToBytes(`1.${"0".repeat(16_383)}`, 0)).toEqual(Uint8Array.of(1));
});

test("Cast refuses a long run of digits before a letter in one pass", () => {
  const cast = chainOf({
    transforms: "c",
    "transforms.c.type": "Cast$Value",
    "transforms.c.spec": "float64",
  });
  expect(() => cast.apply({ topic: "t", value: `${digits}x` })).toThrow("no such number");
});

test("a decimal may be as wide as PostgreSQL's, and not much wider", () => {
  const widest = `${"9".repeat(131_072)}.${"9".repeat(16_383)}`;
  expect(decimalFromBytes(decimalToBytes(widest, 16_383), 16_383)).toBe(widest);
  expect(() => decimalFromBytes(new Uint8Array(75_001), 0)).toThrow(DataError);
  expect(() => decimalToBytes(digits, 0)).toThrow(DataError);
});
