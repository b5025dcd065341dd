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

test("a huge integer is read alike beside two that are the same double", () => {
  const [huge] = parseJson(`[${digits}, 9007199254740992, 9007199254740993]`) as unknown[];
  expect(huge === parseJson(digits)).toBe(true);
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
