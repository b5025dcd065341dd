// SQLite as the judge: random SELECTs in the language that both speak must give the same rows, read either way.
// NOT is left out, for a comparison with null is false here and unknown there; and an empty SUM is 0 here.

import { Database } from "bun:sqlite";
import { afterAll, expect, test } from "bun:test";
import * as fc from "fast-check";
import { builtIn } from "../../src/sql/functions/catalogue.ts";
import { parseStatement } from "../../src/sql/parser.ts";
import { answer } from "../../src/sql/pull/answer.ts";
import { Scanner, TooMuch } from "../../src/sql/pull/scan.ts";
import type { Query } from "../../src/sql/syntax.ts";
import { ViewFile } from "./pull-views.ts";

const [file, judge, scanner] = [new ViewFile(), new Database(), new Scanner()];
afterAll(() => {
  scanner.close();
  file.close();
});

const texts = ["", "a", "B", "ab", "é", "😀", "\uff5e", null];
for (const [name, count, indexes] of [
  ["A", 14, [["N"]]],
  ["B", 9, [["S", "N"]]],
  ["C", 230, []],
] as [string, number, string[][]][]) {
  const rows = Array.from({ length: count }, (_none, at) => {
    const id = (at * 101) % count;
    return [
      id,
      id % 5 === 4 ? null : (id * 7) % 6,
      texts[(id * count + (id >> 3)) % texts.length],
      id % 4 === 0 ? null : id / 2,
    ];
  });
  file.add(name, { columns: "ID INT, N BIGINT, S STRING, D DOUBLE", rows, indexes });
  judge.run(`CREATE TABLE ${name} (ID INTEGER, N INTEGER, S TEXT, D REAL)`);
  for (const row of rows) judge.run(`INSERT INTO ${name} VALUES (?, ?, ?, ?)`, row);
}

const pick = fc.constantFrom;
const joined = (...parts: (string | fc.Arbitrary<string>)[]) =>
  fc
    .tuple(...parts.map((part) => (typeof part === "string" ? fc.constant(part) : part)))
    .map((words) => words.join(" "));
const maybe = (part: fc.Arbitrary<string>) => fc.oneof(fc.constant(""), part);

const numberOf = (aliases: string[]) =>
  pick(...aliases.flatMap((alias) => ["ID", "N", "D"].map((name) => `${alias}.${name}`)));
const textOf = (aliases: string[]) => pick(...aliases.map((alias) => `${alias}.S`));
const literal = pick("0", "1", "2", "3", "2.5", "5", "-1", "100");
const operator = pick("=", "=", "=", "<", "<=", ">", ">=", "<>");

function condition(aliases: string[]): fc.Arbitrary<string> {
  const [number, text] = [numberOf(aliases), textOf(aliases)];
  const simple = fc.oneof(
    joined(number, operator, literal),
    joined(literal, operator, number),
    joined(number, operator, number),
    joined(number, "=", number, "+ 1"),
    joined(number, "IN (", literal, ",", literal, ")"),
    joined(number, "BETWEEN", literal, "AND", literal),
    joined(number, pick("IS NULL", "IS NOT NULL")),
    joined(text, operator, pick("'a'", "'B'", "''")),
    joined(text, "=", text),
  );
  return fc.oneof(simple, joined("(", simple, pick("AND", "AND", "OR"), simple, ")"));
}

const small = pick("A", "B", "(SELECT * FROM A WHERE ID > 3)", "W");
const side = pick("JOIN", "LEFT JOIN", "RIGHT JOIN", "FULL JOIN");
const direction = pick("", "DESC", "NULLS LAST", "DESC NULLS FIRST");

function selectOver(aliases: string[], from: fc.Arbitrary<string>): fc.Arbitrary<string> {
  const [number, column] = [numberOf(aliases), fc.oneof(numberOf(aliases), textOf(aliases))];
  const inner = joined("FROM", small, "q WHERE", condition(["q", ...aliases]));
  const where = maybe(
    joined(
      "WHERE",
      fc.oneof(
        { arbitrary: condition(aliases), weight: 3 },
        joined(pick("", "NOT"), "EXISTS (SELECT q.ID", inner, ")"),
        joined(number, "IN (SELECT q.N", inner, ")"),
        joined(number, operator, "(SELECT MAX(q.D)", inner, ")"),
      ),
    ),
  );
  const order = joined(
    "ORDER BY 1",
    direction,
    ", 2",
    direction,
    maybe(joined("LIMIT", pick("0", "3", "210"), maybe(pick("OFFSET 2")))),
  );
  const aggregate = fc.oneof(
    pick("COUNT(*)"),
    joined(pick("MIN(", "MAX(", "COUNT(", "COUNT(DISTINCT"), number, ")"),
    joined("IFNULL(SUM(", number, "), 0)"),
  );
  return fc.oneof(
    joined(
      "SELECT",
      maybe(pick("DISTINCT")),
      column,
      "AS u,",
      column,
      "AS v FROM",
      from,
      where,
      maybe(order),
    ),
    joined(
      "SELECT",
      column,
      "AS u,",
      aggregate,
      "AS v FROM",
      from,
      where,
      "GROUP BY u",
      maybe(pick("HAVING COUNT(*) > 1")),
      maybe(order),
    ),
    joined("SELECT", aggregate, "AS u,", aggregate, "AS v FROM", from, where),
  );
}

const two = joined(pick("A", "B", "C", "W"), "x", side, small, "y ON", condition(["x", "y"]));
const queries = joined(
  "WITH W AS (SELECT ID, N, S, D FROM B WHERE N < 5)",
  fc.oneof(
    selectOver(["x"], pick("A x", "B x", "C x")),
    selectOver(["x", "y"], fc.oneof(two, joined(small, "x,", small, "y"))),
    selectOver(
      ["x", "y", "z"],
      joined(
        small,
        "x",
        side,
        small,
        "y ON",
        condition(["x", "y"]),
        side,
        small,
        "z ON",
        condition(["x", "y", "z"]),
      ),
    ),
  ),
);

test("random SELECTs give what SQLite gives", () => {
  const property = fc.property(queries, (sql) => {
    const lines = (rows: readonly unknown[]) => {
      const all = rows.map((row) => JSON.stringify(row));
      return sql.includes("ORDER BY") ? all : all.toSorted();
    };
    const wanted = lines(judge.prepare(sql).values());
    const { query } = parseStatement(`${sql};`) as { query: Query };
    for (const way of ["scan", "glance"] as const) {
      try {
        const { rows } = answer(
          { query, tables: file.tables },
          { functions: builtIn, scan: (scan) => scanner[way](scan) },
        );
        expect(lines(rows)).toEqual(wanted);
      } catch (thrown) {
        if (!(thrown instanceof TooMuch)) throw thrown;
      }
    }
  });
  fc.assert(property, {
    numRuns: Number(process.env.RIVULET_PULL_RUNS ?? 500),
  });
}, 120_000);
