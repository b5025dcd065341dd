// What SQL's own parts cost, without a broker: `bun test/bench/sql-parts-bench.ts`. The best of three rounds.
//
// Aims: a filter and projection over JSON above 250,000 records a CPU second; a pull by key below 1 ms of CPU, by an
// index below 2 ms.

import process from "node:process";
import { compileCondition, compileRow } from "../../src/sql/compile.ts";
import { createFormat, schemaToRegister, type FormatSpec } from "../../src/sql/formats/format.ts";
import { builtIn } from "../../src/sql/functions/catalogue.ts";
import { parseExpression, parseStatement } from "../../src/sql/parser.ts";
import { Pulls } from "../../src/sql/pull.ts";
import { answer } from "../../src/sql/pull/answer.ts";
import { Scanner } from "../../src/sql/pull/scan.ts";
import type { Query } from "../../src/sql/syntax.ts";
import { systemWorld } from "../../src/world.ts";
import { columnsOf, scopeOf } from "../sql/expressions.ts";
import { ViewFile } from "../sql/pull-views.ts";
import { printConditions } from "./conditions.ts";

printConditions();

const [rounds, recordCount, rowCount, pullCount] = process.argv.includes("--smoke")
  ? [1, 1_000, 2_000, 10]
  : [3, 50_000, 200_000, 500];

const declared = "ID BIGINT, CUSTOMER STRING, COUNTRY STRING, TOTAL DOUBLE, ITEMS INT";
const columns = columnsOf(declared);
const orderOf = (id: number) => [
  id,
  `customer-${id % 5_000}`,
  ["DE", "FR", "US"][id % 3],
  (id % 9_973) / 4,
  id % 7,
];
const queryOf = (sql: string) => (parseStatement(`${sql};`) as { query: Query }).query;

async function cpuMs(work: () => unknown): Promise<number> {
  let best = Infinity;
  for (let round = 0; round < rounds; round++) {
    const before = process.cpuUsage();
    await work();
    const { user, system } = process.cpuUsage(before);
    best = Math.min(best, (user + system) / 1_000);
  }
  return best;
}

for (const name of ["JSON", "DELIMITED", "AVRO", "JSON_SR", "PROTOBUF"] as const) {
  const spec: FormatSpec = { name, columns, isKey: false };
  const format = createFormat(spec, { sourceOf: () => schemaToRegister(spec), idOf: () => 1 });
  const records = Array.from({ length: recordCount }, (_none, id) => format.encode(orderOf(id)));
  const passes = compileCondition(
    parseExpression("country <> 'US' AND total > 10"),
    scopeOf(columns),
  );
  const { evaluate } = compileRow(
    ["id", "UCASE(customer)", "country", "total * 1.2", "items + 1"].map(parseExpression),
    scopeOf(columns),
  );
  const ms = await cpuMs(() => {
    for (const record of records) {
      const row = format.decode(record)!;
      if (passes(row)) format.payloadOf(evaluate(row));
    }
  });
  console.log(
    `${name}, read, filter, project, write: ${Math.round(records.length / ms)},000 records a CPU second`,
  );
}

const file = new ViewFile();
const rows = Array.from({ length: rowCount }, (_none, id) => orderOf(id));
file.add("ORDERS", { columns: declared, rows, indexes: [["CUSTOMER"], ["TOTAL"]] });
const pulls = new Pulls({ world: systemWorld });
for (const sql of [
  "SELECT * FROM orders WHERE id = 77",
  "SELECT * FROM orders WHERE customer = 'customer-77'",
  "SELECT * FROM orders ORDER BY total DESC LIMIT 10",
]) {
  const ms = await cpuMs(async () => {
    for (let count = 0; count < pullCount; count++) await pulls.run(queryOf(sql), file.tables);
  });
  console.log(`${sql}: ${(ms / pullCount).toFixed(2)} ms of CPU`);
}
pulls.close();

// What a child would do, here, where its CPU time can be read.
const scanner = new Scanner();
for (const sql of [
  "SELECT COUNT(*) FROM orders WHERE items = 3 AND country = 'DE'",
  "SELECT country, SUM(total) FROM orders GROUP BY country",
  "SELECT COUNT(*) FROM orders a JOIN orders b ON b.id = a.items",
]) {
  const ms = await cpuMs(() =>
    answer(
      { query: queryOf(sql), tables: file.tables },
      { functions: builtIn, scan: (scan) => scanner.scan(scan) },
    ),
  );
  console.log(`${sql}, over ${rows.length} rows: ${Math.round(ms)} ms of CPU`);
}
scanner.close();
file.close();
