import { describe, expect, test } from "bun:test";
import * as fc from "fast-check";
import { SqlError } from "../../src/sql/errors.ts";
import { parseExpression, parseStatement, parseStatements } from "../../src/sql/parser.ts";
import { printExpression, printStatement } from "../../src/sql/printer.ts";
import type { Expression } from "../../src/sql/syntax.ts";

/** Each as the printer writes it. */
const statements = [
  "CREATE OR REPLACE STREAM IF NOT EXISTS S (K INT KEY, `v` MAP<STRING, ARRAY<DECIMAL(4, 2)>>, H BYTES HEADER('h')) WITH (KAFKA_TOPIC='it''s', PARTITIONS=2, WRAP_SINGLE_VALUE=FALSE);",
  "CREATE SOURCE TABLE T (K STRUCT<A INT, B STRUCT<>> PRIMARY KEY) WITH (FORMAT='AVRO');",
  "CREATE VIEW V INDEX (A, B) INDEX (C) AS WITH W AS (SELECT * FROM S) SELECT W.*, X->Y->* FROM W;",
  "CREATE TABLE T AS SELECT K, COUNT(*) FROM S WINDOW HOPPING (SIZE 1 HOUR, ADVANCE BY 90 SECONDS, RETENTION 2 DAYS, GRACE PERIOD 0 SECONDS) WHERE A IS NOT NULL GROUP BY K, (A + B) * 2 HAVING COUNT(DISTINCT A) > 1 EMIT FINAL;",
  "INSERT INTO S WITH (QUERY_ID='q') SELECT * FROM A FULL JOIN B WITHIN (1 SECOND, 2 SECONDS) GRACE PERIOD 1 MINUTE ON A.K = B.K PARTITION BY NULL;",
  "INSERT INTO S (A, B) VALUES (-1, ARRAY[1.5, 2e3]), ($1, MAP('a' := STRUCT(X := :name)));",
  "SELECT DISTINCT (SELECT MAX(A) FROM T) AS M FROM (SELECT A FROM T) AS U CROSS JOIN T WHERE EXISTS (SELECT * FROM T) AND A IN (SELECT A FROM T) ORDER BY A DESC NULLS LAST, B LIMIT 5 OFFSET $2;",
  "SELECT REDUCE(A, 0, (S, X) => S + X), DATEADD(DAYS, 1, DAYS), CASE A WHEN 1 THEN 2 ELSE 3 END FROM S WINDOW SESSION (5 MINUTES) EMIT CHANGES;",
  "DROP TABLE IF EXISTS T DELETE TOPIC CASCADE;",
  "ALTER STREAM S ADD COLUMN A INT, ADD COLUMN B STRING;",
  "CREATE TYPE IF NOT EXISTS P AS STRUCT<X DOUBLE>;",
  "DROP TYPE P;",
  "CREATE SINK CONNECTOR `to-s3` WITH (`connector.class`='s3');",
  "DROP CONNECTOR IF EXISTS C;",
  "SHOW ALL TOPICS EXTENDED;",
  "SHOW SINK CONNECTORS;",
  "DESCRIBE FUNCTION ABS;",
  "DESCRIBE S EXTENDED;",
  "EXPLAIN SELECT * FROM S;",
  "EXPLAIN CTAS_T_1;",
  "PRINT 'orders' FROM BEGINNING INTERVAL 2 LIMIT 3;",
  "TERMINATE ALL;",
  "PAUSE Q;",
  "SET 'auto.offset.reset' = 'earliest';",
  "ALTER SYSTEM 'a' = 'b';",
  "UNSET 'a';",
  "DEFINE env = 'test';",
  "UNDEFINE env;",
  "ASSERT NOT EXISTS TOPIC 't' WITH (PARTITIONS=1) TIMEOUT 5 SECONDS;",
  "ASSERT SCHEMA SUBJECT 't-value' ID 3;",
  "ASSERT NULL VALUES T (K) KEY (1);",
  "ASSERT TABLE T (K INT PRIMARY KEY) WITH (KAFKA_TOPIC='t');",
  "RUN SCRIPT 'other.sql';",
];

const names = fc.constantFrom("A", "b", "SELECT", "1X", "a`b", "DAYS", "ARRAY", "DATE");

const of = (kind: string, fields: Record<string, fc.Arbitrary<unknown>>) =>
  fc.record(
    { kind: fc.constant(kind), ...fields },
    { noNullPrototype: true },
  ) as fc.Arbitrary<Expression>;

const { any: expressions } = fc.letrec<{ any: Expression; leaf: Expression; node: Expression }>(
  (tie) => {
    const part = tie("any");
    const binary = (kind: string, ...operators: string[]) =>
      of(kind, { operator: fc.constantFrom(...operators), left: part, right: part });
    return {
      any: fc.oneof({ maxDepth: 4 }, tie("leaf"), tie("node"), tie("node")),
      leaf: fc.oneof(
        of("column", { name: names }),
        of("string", { value: fc.string() }),
        of("integer", { text: fc.constantFrom("1", "-1") }),
      ),
      node: fc.oneof(
        binary("arithmetic", "+", "-", "*", "/", "%"),
        binary("comparison", "=", "<", "<>", "IS NOT DISTINCT FROM"),
        binary("logical", "AND", "OR"),
        of("sign", { operator: fc.constantFrom("+", "-"), operand: part }),
        of("not", { operand: part }),
        of("call", { name: fc.constant("CONCAT"), args: fc.tuple(part, part) }),
        of("isNull", { operand: part, negated: fc.boolean() }),
        of("between", { operand: part, low: part, high: part }),
        of("like", { operand: part, pattern: part }),
        of("subscript", { base: part, index: part }),
        of("field", { base: part, name: names }),
      ),
    };
  },
);

describe("the parser and the printer", () => {
  test.each(statements)("agree on %s", (text) => {
    expect(printStatement(parseStatement(text))).toBe(text);
  });

  test("agree on any expression", () => {
    fc.assert(
      fc.property(expressions, (tree) =>
        expect(parseExpression(printExpression(tree))).toEqual(tree),
      ),
      { numRuns: 1_000 },
    );
  });

  test.each([
    ["a or b and not c = 1 + 2 * -d", "A OR (B AND (NOT (C = (1 + (2 * (-D))))))"],
    ["a - b - c", "(a - b) - c"],
    ["a || b + c", "CONCAT(a, b + c)"],
    ["a not between 1 and 2 and b", "(NOT (a BETWEEN 1 AND 2)) AND b"],
    ["a != b", "a <> b"],
    ["1st /* one */ -- two", "`1ST`"],
    ["? + ?", "$1 + $2"],
    ["DATE '2020-01-01'", "CAST('2020-01-01' AS DATE)"],
  ])("read %s as %s", (text, same) => {
    expect(parseExpression(text)).toEqual(parseExpression(same));
  });
});

const parseDamaged = ([text, at, length, put]: [string, number, number, string]): void => {
  try {
    parseStatements(
      text.slice(0, at % text.length) + put + text.slice((at % text.length) + length),
    );
  } catch (error) {
    expect(error).toBeInstanceOf(SqlError);
  }
};

describe("a text that is no statement", () => {
  test.each(
    [
      ["SELECT a\n  b c FROM s", "Line 2, column 5: wanted a comma or FROM, found c"],
      [
        "SELECT DATEADD(MONTHS, 1, d) FROM s",
        "Line 1, column 16: wanted DAYS, HOURS, MINUTES, SECONDS or MILLISECONDS, found MONTHS",
      ],
      ["SELECT * FROM", "Line 1, column 14: wanted a stream or table, found the end"],
      ["CREATE STREAM s (end INT)", "found end, which is a reserved word"],
      ["SELECT 'a FROM s", "Line 1, column 8: this ' is never closed"],
      ["SELECT 9223372036854775808 FROM s", "does not fit a BIGINT"],
      ["CREATE STREAM s WITH (a=1, A=2)", "the property A is given twice"],
      [`SELECT ${"(".repeat(5_000)}`, "nested more than 100 deep"],
      [`SELECT ${"NOT ".repeat(5_000)}`, "nested more than 100 deep"],
      [`SELECT 1${"+1".repeat(50_000)} FROM s`, "500 operators deep"],
      [" ".repeat(2 ** 20 + 1), "may have 1048576 characters"],
    ].map(([text, message]) => [message, text]),
  )("is refused: %s", (message, text) => {
    expect(() => parseStatements(text)).toThrow(message);
  });

  test("never throws anything but an SqlError", () => {
    const damaged = fc.tuple(
      fc.constantFrom(...statements),
      fc.nat(300),
      fc.nat(12),
      fc.constantFrom("", "(", ")", ",", " 1 ", "'", " AS "),
    );
    fc.assert(fc.property(damaged, parseDamaged), { numRuns: 2_000 });
  });
});

describe("a variable", () => {
  test("stands for a name, a literal or a part of a string, from its DEFINE on", () => {
    const [, { statement, text }] = parseStatements(
      "DEFINE n = '-5'; SELECT ${n}, 'a${q}' FROM ${s} ;",
      { s: "orders", q: "'" },
    );
    expect(printStatement(statement)).toBe("SELECT -5, 'a''' FROM ORDERS;");
    expect(text).toBe("SELECT ${n}, 'a${q}' FROM ${s} ;");
  });

  test("cannot add a clause, or double itself for ever", () => {
    expect(() => parseStatements("SELECT * FROM ${s}", { s: "s; DROP TABLE t" })).toThrow(
      "one name or one literal",
    );
    expect(() => parseStatements("DEFINE a = '${a}${a}';".repeat(40), { a: "x" })).toThrow(
      "Variables may add",
    );
  });
});

test("half of a surrogate pair is refused: no topic or subject could be asked for by it", () => {
  expect(() => parseStatement("PRINT '\ud800'")).toThrow("half of a surrogate pair");
});
