import { expect, test } from "bun:test";
import * as fc from "fast-check";
import { compile, constantOf } from "../../src/sql/compile.ts";
import { likeMatcher } from "../../src/sql/like.ts";
import { parseExpression } from "../../src/sql/parser.ts";
import { typeText, type Value } from "../../src/sql/types.ts";
import { long } from "../../src/sql/values.ts";
import { casesOf, columnsOf, outcomeOf, scopeOf } from "./expressions.ts";

test.each(
  casesOf(String.raw`
  -7 / 2 ==> -3
  2147483647 + 1 ==> -2147483648
  big + 1 ==> 9007199254740994
  1 / 0 ==> null!
  1E0 / 0 ==> Infinity
  price * 3 ==> 37.50
  -price % 5 ==> -2.50
  2.0 / 3.0 ==> 0.666667
  0.1 + 0.2 = 0.3 ==> true
  -0.001 * 0 ==> 0.000
  no_int + 1 ==> null
  'a' + no_text ==> null
  1 + 'a' ==> type_mismatch
  1 + NULL ==> type_mismatch

  big > 9007199254740992 ==> true
  big = 9007199254740993.0 ==> true
  price BETWEEN 9 AND 100 ==> true
  no_int = 1 ==> false
  no_int <> 1 ==> false
  no_int IS DISTINCT FROM 1 ==> true
  no_int IS NOT DISTINCT FROM no_int ==> true
  no_int = NULL ==> type_mismatch
  true < false ==> type_mismatch
  MAP('a' := 1, 'b' := 2) = MAP('b' := 2, 'a' := 1) ==> true
  CAST('2020-01-02' AS DATE) < '2020-01-03' ==> true
  ROWTIME = '1970-01-02T01:00+01:00' ==> true
  no_bool AND false ==> false
  no_bool AND true ==> null
  no_bool OR true ==> true
  NOT no_bool ==> null
  1 AND true ==> type_mismatch

  1 IN (NULL, '1.0') ==> true
  price IN (12.5, no_int) ==> true
  no_int IN (1, NULL) ==> false
  'true' IN (true) ==> true
  STRUCT(a := 1) IN (STRUCT(a := '1', b := no_int)) ==> true
  1 IN ('one') ==> type_mismatch
  1 IN (no_text) ==> type_mismatch
  '50%' LIKE '__!%' ESCAPE '!' ==> true
  no_text LIKE '%' ==> null

  CASE WHEN no_bool THEN 1 / 0 WHEN true THEN 2 END ==> 2
  CASE price WHEN 12.5 THEN 'yes' ELSE NULL END ==> yes
  CASE WHEN false THEN price ELSE 100 END ==> 100.00
  CASE WHEN true THEN 1 ELSE 'a' END ==> type_mismatch
  CASE WHEN true THEN NULL END ==> type_mismatch

  CAST(' 12 ' AS INT) ==> 12
  CAST('1.5' AS INT) ==> null!
  CAST(1E30 AS BIGINT) ==> 9223372036854775807
  CAST(-1.005 AS DECIMAL(3, 2)) ==> -1.01
  CAST(-0.001 AS DECIMAL(3, 2)) ==> 0.00
  CAST(99.5 AS DECIMAL(2, 0)) ==> null!
  CAST('1e999999999' AS DECIMAL(2, 0)) ==> null!
  CAST(12345678E0 AS STRING) ==> 1.2345678E7
  CAST('2021-02-30' AS DATE) ==> null!
  CAST(CAST('1969-12-31T23:59:58.5' AS TIMESTAMP) AS TIME) ==> 23:59:58
  CAST(STRUCT(a := '1', b := 2) AS STRUCT<c INT, a INT>) ==> Struct{A=1}
  CAST(true AS INT) ==> type_mismatch

  ARRAY[1, 2.5, 1 / 0] ==> [1.0, 2.5, null]!
  ARRAY[1, 2, 3][-1] ==> 3
  ARRAY[1][0] ==> null
  MAP(big := 'x')[1] ==> null
  STRUCT(a := STRUCT(b := 1))->a->b ==> 1
  STRUCT(a := 1)->z ==> unknown_column
  ARRAY[NULL] ==> type_mismatch

  TRANSFORM(ARRAY[1, 2], x => REDUCE(ARRAY[10], x, (s, y) => s + y * x)) ==> [11, 22]
  TRANSFORM(ARRAY[1, NULL], x => x + 1) ==> null!
  TRANSFORM(ARRAY[1, NULL], x => IFNULL(x + 1, 0)) ==> [2, 0]
  FILTER(ARRAY[1], x => x) ==> type_mismatch
  ARRAY[price] = ARRAY[12.5] ==> true
  STRUCT(a := 1, b := 2) = STRUCT(b := 2, a := 1) ==> true
  STRUCT(a := 1, b := 2) = STRUCT(b := 1, a := 2) ==> false
  STRUCT(a := 1, b := 2E0) = STRUCT(a := 1E0, b := 2) ==> true
  ARRAY[MAP(1 := 2E0)] = ARRAY[MAP(1E0 := 2)] ==> true
  ARRAY_REMOVE(ARRAY[0E0 / 0, 1E0], 0E0 / 0) ==> [1.0]
  ARRAY[FROM_DAYS(1)] = ARRAY[FROM_UNIXTIME(86400000)] ==> true
  IFNULL(big, 0) ==> 9007199254740993
  IFNULL(NULLIF(price, 12.5), -99) ==> -99.00
  IFNULL(NULLIF(price, 12.5), 100) ==> type_mismatch
  COALESCE(NULLIF(price, 12.5), -100.5, 1) ==> type_mismatch
  ARRAY_CONTAINS(ARRAY[price, NULL], 100) ==> false
  ARRAY_CONTAINS(ARRAY[1.5], 100.5) ==> false
  ARRAY_CONTAINS(ARRAY[price], 1250) ==> false
  ARRAY_REMOVE(ARRAY[price, NULL], -100) ==> [12.50, null]
  NULLIF(price, 125.0) ==> 12.50
  CASE WHEN no_bool THEN price ELSE 100 END ==> 100.00
  IFNULL(no_int, 'a') ==> type_mismatch
  NO_SUCH(1) ==> unknown_function
  SUM(1) ==> invalid_statement

  LPAD('', 2000000000, 'x') ==> null!
  GENERATE_SERIES(1, 2000000000) ==> null!
  TRANSFORM(GENERATE_SERIES(1, 99999), x => GENERATE_SERIES(1, 99999))[1][1] IS NULL ==> null!
  REDUCE(GENERATE_SERIES(1, 99), 'x', (s, x) => s + s) ==> null!
  REGEXP_EXTRACT('(a+)+$', LPAD('!', 5000, 'a')) ==> null
  LPAD('', 50000, 'a') LIKE '%a%a%a%a%a%a%a%a%b' ==> false
`),
)(
  "%s gives %s",
  (text, outcome) => {
    expect(outcomeOf(text)).toBe(outcome);
  },
  30_000,
);

test("no name or literal becomes JavaScript", () => {
  const hostile = '\\"]); throw new Error(1); //\n${globalThis}';
  expect(outcomeOf(`STRUCT(\`${hostile}\` := '${hostile}')->\`${hostile}\``)).toBe(hostile);
  expect(outcomeOf(`TRANSFORM(ARRAY[1], \`${hostile}\` => \`${hostile}\`)`)).toBe("[1]");
});

test("nested CASEs do not double, and a type that does is refused", () => {
  let text = "no_int";
  for (let depth = 0; depth < 22; depth++) text = `CASE ${text} WHEN 1 THEN 1 WHEN 2 THEN 2 END`;
  expect(outcomeOf(text)).toBe("null");
  text = "ARRAY[1]";
  for (let depth = 0; depth < 30; depth++) text = `TRANSFORM(${text}, x => STRUCT(a := x, b := x))`;
  expect(outcomeOf(text)).toBe("limit_exceeded");
});

test("a list of 20,000 values is taken", () => {
  const list = Array.from({ length: 20_000 }, (_none, at) => at);
  expect(outcomeOf(`big - big + 777 IN (${list.join()})`)).toBe("true");
}, 30_000);

test("decimals have ksqlDB's types", () => {
  const scope = scopeOf(columnsOf("A DECIMAL(4, 2), I INT"));
  const types = ["a + a", "a * i", "a / a", "a % i", "0.05", "a + 1E0"].map((text) =>
    typeText(compile(parseExpression(text), scope).type),
  );
  expect(types).toEqual([
    "DECIMAL(5, 2)",
    "DECIMAL(15, 2)",
    "DECIMAL(11, 7)",
    "DECIMAL(4, 2)",
    "DECIMAL(3, 2)",
    "DOUBLE",
  ]);
});

test("BIGINT arithmetic is that of 64 bits, and each value has one form", () => {
  const scope = scopeOf(columnsOf("A BIGINT, B BIGINT"));
  const evaluate = compile(
    parseExpression("ARRAY[a + b, a - b, a * b, a / b, a % b]"),
    scope,
  ).evaluate;
  const number = fc.oneof(
    ...[4n, 27n, 53n, 54n, 63n].map((bits) => fc.bigInt(-(2n ** bits), 2n ** bits - 1n)),
  );
  const property = fc.property(number, number.filter(Boolean), (a, b) => {
    expect(evaluate([long(a), long(b)])).toEqual([a + b, a - b, a * b, a / b, a % b].map(long));
  });
  fc.assert(property, { numRuns: 2_000 });
});

test("LIKE agrees with a regular expression", () => {
  const texts = fc.string({ unit: fc.constantFrom("a", "b", "\n", "😀"), maxLength: 6 });
  const patterns = fc.string({ unit: fc.constantFrom("a", "b", "%", "%", "_"), maxLength: 6 });
  const property = fc.property(texts, patterns, (text, pattern) => {
    const model = new RegExp(`^${pattern.replaceAll("%", ".*").replaceAll("_", ".")}$`, "su");
    return likeMatcher(pattern)(text) === model.test(text);
  });
  fc.assert(property, { numRuns: 5_000 });
});

const inserted = (text: string, type: string): Value =>
  constantOf(parseExpression(text), columnsOf(`A ${type}`)[0].type);

test("a value of INSERT is widened, and never rounded", () => {
  expect(inserted("ARRAY[1, 2]", "ARRAY<DECIMAL(3, 1)>")).toEqual(["1.0", "2.0"]);
  expect(inserted("'1970-01-02'", "DATE")).toBe(1);
  expect(() => inserted("1.25", "DECIMAL(3, 1)")).toThrow("without rounding");
  expect(() => inserted("'1'", "INT")).toThrow("Expected type INTEGER");
  expect(() => inserted(`'${"x".repeat(9_000)}'`, "INT")).toThrow(/\('x{79}\.\.\.\)$/);
  expect(() => inserted("1 / 0", "INT")).toThrow("Division by zero");
});

test.each([
  "RANDOM() BETWEEN 0 AND 0.5",
  "CASE RANDOM() WHEN 0.75 THEN FALSE WHEN 0.25 THEN TRUE END",
])("%s draws once", (text) => {
  const draws = [0.25, 0.75];
  expect(outcomeOf(text, { clock: { now: () => 0, random: () => draws.shift()! } })).toBe("true");
});
