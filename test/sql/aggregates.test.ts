import { expect, test } from "bun:test";
import * as fc from "fast-check";
import { packValue, unpackValue } from "../../src/dataflow/value-bytes.ts";
import { compileAggregate, compileTableFunction, type Aggregate } from "../../src/sql/calls.ts";
import { textOf } from "../../src/sql/cast.ts";
import { builtIn } from "../../src/sql/functions/catalogue.ts";
import { defineFunction } from "../../src/sql/functions/define.ts";
import { parseExpression } from "../../src/sql/parser.ts";
import type { Call } from "../../src/sql/syntax.ts";
import type { Value } from "../../src/sql/types.ts";
import { casesOf, columnsOf, scopeOf } from "./expressions.ts";

const scope = scopeOf(columnsOf("N INT"));
const aggregateOf = (text: string) => compileAggregate(parseExpression(text) as Call, scope);

/** Every state goes through a store's bytes. */
const folded = (
  aggregate: Aggregate,
  values: readonly Value[],
  step = aggregate.add,
  start = aggregate.init(),
) =>
  values.reduce<Value>(
    (state, value) => unpackValue(packValue(step(state, [value]))) as Value,
    start,
  );

/** Over 3, null, 1, 3, 5. */
const cases = casesOf(`
  ATTR(n) ==> null
  ATTR('x') ==> x
  AVG(n) ==> 3.0
  AVG(n + 5000000000000000000) ==> 5.0E18
  COLLECT_LIST(n) ==> [3, null, 1, 3, 5]
  COLLECT_SET(ARRAY[n]) ==> [[3], [null], [1], [5]]
  CORRELATION(n, -n) ==> -1.0
  COUNT(*) ==> 5
  COUNT(n) ==> 4
  COUNT_DISTINCT(n) ==> 3
  EARLIEST_BY_OFFSET(n, 2, false) ==> [3, null]
  HISTOGRAM(CAST(n % 3 AS STRING)) ==> {0=2, null=1, 1=1, 2=1}
  LATEST_BY_OFFSET(n) ==> 5
  LATEST_BY_OFFSET(n, 2) ==> [3, 5]
  MAX(n * 2.5) ==> 12.5
  MIN(n) ==> 1
  STDDEV_SAMP(n) ==> 2.6666666666666665
  STDDEV_SAMPLE(n) ==> 1.632993161855452
  SUM(n + 9007199254740990) ==> 36028797018963972
  SUM_LIST(ARRAY[n, 1]) ==> 17
  TOPK(n, 3) ==> [5, 3, 3]
  TOPK(n, -n, 1) ==> [Struct{sort_col=5,col0=-5}]
  TOPK(n, NULL, -n, 1) ==> [Struct{sort_col=5,col1=-5}]
  TOPKDISTINCT(n, 2) ==> [5, 3]
`);

test.each(cases)("%s gives %s", (text, outcome) => {
  const aggregate = aggregateOf(text);
  expect(textOf(aggregate.result(folded(aggregate, [3, null, 1, 3, 5])), aggregate.type)).toBe(
    outcome,
  );
});

test("every aggregate is called above", () => {
  const called = new Set(cases.map(([text]) => text.split("(")[0]));
  expect(
    builtIn.list().filter(({ kind, name }) => kind === "aggregate" && !called.has(name)),
  ).toEqual([]);
});

test.each(cases.map(([text]) => text))("%s: merging is adding, and removing undoes it", (text) => {
  const aggregate = aggregateOf(text);
  const resultOf = (state: Value) => {
    const result = aggregate.result(state);
    return aggregate.type.kind === "DOUBLE"
      ? (Math.round((result as number) * 1e4) + 0).toString()
      : result;
  };
  const values = fc.array(fc.option(fc.integer({ min: -4, max: 4 })), { maxLength: 6 });
  const property = fc.property(values, values, (first, second) => {
    const [one, other, both] = [first, second, [...first, ...second]].map((part) =>
      folded(aggregate, part),
    );
    expect(resultOf(aggregate.merge(one, other))).toEqual(resultOf(both));
    if (aggregate.remove)
      expect(resultOf(folded(aggregate, second.toReversed(), aggregate.remove, both))).toEqual(
        resultOf(one),
      );
  });
  fc.assert(property);
});

test("a sum that outgrows its type fails, and does not pass over the row", () => {
  expect(() => folded(aggregateOf("SUM(CAST(n AS DECIMAL(2, 0)))"), [60, 60])).toThrow("overflow");
});

test("HISTOGRAM adds up NULL and 'null', which formats write as one key", () => {
  const aggregate = aggregateOf("HISTOGRAM(CASE n WHEN 1 THEN 'null' WHEN 2 THEN 'a' END)");
  const state = folded(aggregate, [0, 2, 1, 0]);
  expect(textOf(aggregate.result(state), aggregate.type)).toBe("{a=1, null=3}");
  const rest = folded(aggregate, [1], aggregate.remove, state);
  expect(textOf(aggregate.result(rest), aggregate.type)).toBe("{null=2, a=1}");
});

test("COUNT_DISTINCT is exact at first, and then within 3%", () => {
  const aggregate = aggregateOf("COUNT(DISTINCT n)");
  let state = aggregate.init();
  for (let count = 1; count <= 60_000; count++) {
    state = aggregate.add(state, [count]);
    if (count === 1_000) expect(aggregate.result(state)).toBe(count);
    if (count % 2_000 === 1)
      expect(Math.abs((aggregate.result(state) as number) / count - 1)).toBeLessThan(0.03);
  }
}, 30_000);

test("CUBE_EXPLODE does not copy a long array of nulls for each of its rows", () => {
  const text = "CUBE_EXPLODE(TRANSFORM(GENERATE_SERIES(1, n), x => CASE WHEN x <= 16 THEN x END))";
  const cube = compileTableFunction(parseExpression(text) as Call, scope);
  expect([64, 65].map((length) => cube.evaluate([length]).length)).toEqual([2 ** 16, 0]);
});

test("table functions give a row for each item", () => {
  const rows = [
    "EXPLODE(ARRAY[n, 2])",
    "EXPLODE(GENERATE_SERIES(1, 2, 0))",
    "CUBE_EXPLODE(ARRAY[n, NULL, 2])",
  ].map((text) =>
    JSON.stringify(compileTableFunction(parseExpression(text) as Call, scope).evaluate([1])),
  );
  expect(rows).toEqual([
    "[1,2]",
    "[]",
    "[[null,null,null],[null,null,2],[1,null,null],[1,null,2]]",
  ]);
});

test.each([
  ["SUM(1E0 / n)", Infinity, 0.5],
  ["AVG(-1E0 / n)", -Infinity, -0.5],
  ["SUM_LIST(ARRAY[1E0 * n / n])", NaN, 1],
])("%s is %p only while it has the row that made it so", (text, during, after) => {
  const aggregate = aggregateOf(text);
  const state = folded(aggregate, [0, 2]);
  expect(aggregate.result(state)).toBe(during);
  expect(aggregate.result(folded(aggregate, [0], aggregate.remove, state))).toBe(after);
});

test.each([
  ["STDDEV_SAMP(4E0 / n)", [2, 6, 2], 2],
  ["CORRELATION(n, 4E0 / n)", [2, 3, 6, 5, 20, 8], -1],
])(
  "%s goes on from a stored state, and is NaN only while it has an infinite row",
  (text, stored, after) => {
    const aggregate = aggregateOf(text);
    expect(folded(aggregate, [1, 2])).toEqual(stored);
    const state = aggregate.merge(
      folded(aggregate, [0], aggregate.add, stored),
      folded(aggregate, [0]),
    );
    const without = (values: number[]) =>
      aggregate.result(folded(aggregate, values, aggregate.remove, state));
    expect([[], [0], [0, 0]].map(without)).toEqual([NaN, NaN, after]);
  },
);

test.each([
  ["CORRELATION(10000000 + n, n)", 1],
  ["CORRELATION(1800000000000 + 30000 * n, n)", NaN],
  ["CORRELATION(n, 0.3E0 + 0 * n)", NaN],
  ["CORRELATION(3 + 0 * n, 0.1E0 * n)", NaN],
  ["CORRELATION(7 + 0 * n, 1E0 / n)", NaN],
])("%s is %p, and no number that rounding has made", (text, outcome) => {
  const aggregate = aggregateOf(text);
  expect(aggregate.result(folded(aggregate, [1, 2, 4, 5, 6, 7, 9]))).toBe(outcome);
});

test.each([
  ["COLLECT_LIST(0E0 / n)", [0]],
  ["ATTR(0E0 / n)", 0],
])("%s takes back a NaN", (text, after) => {
  const aggregate = aggregateOf(text);
  const state = folded(aggregate, [0, 0], aggregate.remove, folded(aggregate, [0, 1, 0]));
  expect(aggregate.result(state)).toEqual(after);
});

test.each([
  ["whose init is no function", () => ({ init: 0 })],
  ["that cannot be made", () => undefined],
])("an aggregate of one's own %s fails as SQL does", (_, aggregate) => {
  const own = { name: "OWN", args: ["INT"], returns: "INT", aggregate: aggregate as never };
  const functions = builtIn.with(defineFunction(own));
  const begin = () =>
    compileAggregate(parseExpression("OWN(n)") as Call, { ...scope, functions }).init();
  expect(begin).toThrow(expect.objectContaining({ code: "invalid_value" }));
});
