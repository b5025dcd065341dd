// The filter language: a table of terms, and its two readers beside naive models.

import { expect, test } from "bun:test";
import * as fc from "fast-check";
import { compareDecimals, parseDecimal } from "../../edge/contract/decimal.ts";
import { someField } from "../../edge/contract/json-field.ts";
import { parseWhere, type WhereRecord } from "../../edge/contract/where.ts";

const order: WhereRecord = {
  partition: 3,
  offset: 1_200,
  timestamp: 5_000,
  key: "c-1042",
  value: String.raw`{"id":9007199254740993,"total":120.50,"state":"paid","key":"inner","zip":"007","a.b":null,
    "address":{"city":"Lisbon"},"items":[{"sku":"a"},{"sku":"rain coat"}],"say":"\"\u00e9*","at":"2026-01-31T12:00:00Z"}`,
  headers: [
    ["source", "web"],
    ["source", "app"],
    ["x.y", "z"],
  ],
};

function outcome(text: string, record = order): boolean | string {
  const where = parseWhere(text);
  return where.ok ? where.matches(record) : where.detail;
}

test.each([
  ["LISBON", "oslo"],
  ['"rain coat" web', '"coat rain"'],
  ["key:c-1042", "key:c-104"],
  ["key:c-*", 'key:"c-*"'],
  ["value.key:inner", "key:inner"],
  ["state=paid total>100", "state=paid total<100"],
  ["-state:refunded -coupon:*", "-state:paid"],
  ["id:9007199254740993", "id:9007199254740992"],
  ["id>9007199254740992", "id<=9007199254740992"],
  ["total:120.5", 'total:"120.5"'],
  ["partition<3.00000000000000000001", "partition:3.00000000000000000001"],
  ["zip:007", "zip:7"],
  ["total>-1", "state>-1"],
  ["address.city:Lisbon", "city:Lisbon"],
  ['items.sku:"rain coat"', "items:a"],
  ['"a.b":null', "a.b:null"],
  [String.raw`say:"\"é*"`, "say:é*"],
  ["at>=2026-01-31T11:00", "at>=2026-02"],
  ["header.source:app header.x.y:z", "header.Source:app"],
  ["partition:3 offset>=1200 timestamp<5001", "offset>1200"],
])("%s holds, %s does not", (holds, fails) => {
  expect([outcome(holds), outcome(fails)]).toEqual([true, false]);
});

test.each([
  ['say:"open', "not closed"],
  ["total > 100", "without spaces"],
  ["state!=paid", "-field:value"],
  ["state==paid", "field:value"],
  ["a OR b", "has no OR"],
  ["timestamp>2026-01-31", "value.timestamp"],
  ["-partition:1,2", "is a number"],
  ["a ".repeat(9), "at most 8 terms"],
])("%s is refused", (text, why) => {
  expect(outcome(text)).toContain(why);
});

test("no filter and no value makes it throw, however deep", () => {
  const text = fc.string({ unit: fc.constantFrom(...'a1"\\:.-*<= {}[],'.split("")) });
  fc.assert(
    fc.property(text, text, (where, value) => void outcome(where, { ...order, value })),
    { numRuns: 2_000 },
  );
  expect(outcome("a:1", { ...order, value: '[{"a":'.repeat(100_000) })).toBe(false);
});

function fieldsOf(value: unknown, path: readonly string[]): string[] {
  if (Array.isArray(value)) return value.flatMap((one) => fieldsOf(one, path));
  if (typeof value !== "object" || value === null) return path.length === 0 ? [String(value)] : [];
  return Object.entries(value).flatMap(([name, one]) =>
    name === path[0] ? fieldsOf(one, path.slice(1)) : [],
  );
}

test("someField() sees what a walk over the parsed value sees", () => {
  const name = fc.constantFrom("a", '"}\n');
  const { json } = fc.letrec((tie) => ({
    json: fc.oneof(
      { maxDepth: 5 },
      fc.jsonValue({ maxDepth: 0 }),
      fc.array(tie("json"), { maxLength: 3 }),
      fc.dictionary(name, tie("json"), { maxKeys: 2 }),
    ),
  }));
  const paths = fc.array(name, { minLength: 1, maxLength: 3 });
  fc.assert(
    fc.property(json, paths, fc.nat(1), (value, path, indent) => {
      const seen: string[] = [];
      someField(JSON.stringify(value, null, indent), path, (found) => seen.push(found) < 0);
      expect(seen).toEqual(fieldsOf(value, path));
    }),
    { numRuns: 2_000 },
  );
});

test("decimals are ordered as doubles and as big integers are", () => {
  const double = fc.double({ noNaN: true, noDefaultInfinity: true });
  const pairs = fc.oneof(fc.tuple(double, double), fc.tuple(fc.bigInt(), fc.bigInt()));
  fc.assert(
    fc.property(pairs, ([a, b]) => {
      const found = compareDecimals(parseDecimal(String(a))!, parseDecimal(String(b))!);
      expect([found < 0, found > 0]).toEqual([a < b, a > b]);
    }),
    { numRuns: 1_000 },
  );
});
