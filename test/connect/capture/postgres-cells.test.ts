// Cells as PostgreSQL prints them, without a server.

import { expect, test } from "bun:test";
import { columnType } from "../../../src/connect/connectors/postgres/types.ts";
import { readings } from "../../../src/connect/connectors/sql/readings.ts";

const convert = (name: string, text: string): unknown =>
  columnType({ "decimal.handling.mode": "precise" } as never, {
    name,
    modifier: -1,
    labels: null,
    element: null,
  })!.convert(text);

test.each(["7.038531e-26", "-7.038531e-26"])("the real %s is not rounded twice", (text) => {
  for (const value of [convert("float4", text), readings.float32.read(text as never)])
    expect(Math.fround(value as number)).toBe(Math.sign(+text) * 0xae43fd * 2 ** -107);
});

test("a numeric's zeros are counted in one pass", () => {
  const long = `0.${"0".repeat(16_380)}100`;
  for (let row = 0; row < 300; row += 1)
    expect(convert("numeric", long)).toEqual({ scale: 16_381, value: Uint8Array.of(1) });
  for (const whole of ["100", "100.00"])
    expect(convert("numeric", whole)).toEqual({ scale: 0, value: Uint8Array.of(100) });
});
