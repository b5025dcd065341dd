// ksqlDB's own query-validation cases through the parser, the planner, the operators and the formats, with real bytes.
//
//   bun test/sql/qtt.ts [FOLDER] [--only TEXT] [--refusals] [--statements]
//
// FOLDER: default RIVULET_QTT, or ../shared/data/ksql-cases. The cases are under the Confluent Community License, and no part
// of this project. Every case counts, also those that ksqlDB has switched off. A refusal counts only as an SqlError.
// --only: those whose file or name holds the text. --refusals: our words beside ksqlDB's. --statements: of those that fail.
// Exits with 1 below 95% of the positive cases or 90% of the refusals.

import { existsSync } from "node:fs";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { casesIn } from "./qtt/cases.ts";
import { judge } from "./qtt/judge.ts";

const { values: flags, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    only: { type: "string" },
    refusals: { type: "boolean" },
    statements: { type: "boolean" },
  },
});
const folder =
  positionals[0] ??
  process.env.RIVULET_QTT ??
  join(import.meta.dirname, "../../../shared/data/ksql-cases");
if (!existsSync(folder)) {
  console.log(
    `Skipped: there is no folder ${folder}. Name one with ksqlDB's query-validation cases.`,
  );
  process.exit(0);
}

const positives = { name: "positive cases", aim: 95, passed: 0, all: 0 };
const refusals = { name: "refusals", aim: 90, passed: 0, all: 0 };
const oneLine = (text: string, length: number): string =>
  text.replaceAll(/\s+/g, " ").slice(0, length);

for (const test of casesIn(folder)) {
  const title = `${test.file}: ${test.name}`;
  if (!title.includes(flags.only ?? "")) continue;
  const tally = test.expectedException === undefined ? positives : refusals;
  const { passed, reason } = await judge(test);
  tally.all++;
  if (passed) tally.passed++;
  else
    console.log(
      `${title}${test.enabled === false ? " (switched off in ksqlDB)" : ""}\n    ${oneLine(reason, flags.statements ? 2_000 : 330)}`,
    );
  if (!passed && flags.statements)
    console.log(test.statements.map((statement) => `      ${statement}`).join("\n"));
  if (passed && flags.refusals && tally === refusals)
    console.log(
      `ksqlDB: ${oneLine(test.expectedException?.message ?? "", 100)}\n  ours: ${oneLine(reason, 100)}`,
    );
}

console.log("\nThe rest-*.json cases need a node: test/sql/rest-cases.ts judges them.");
console.log(
  "Not compared: ksqlDB's internal topics, the text of registered schemas, the words of a refusal.",
);
for (const { name, aim, passed, all } of [positives, refusals]) {
  const percent = all === 0 ? 100 : (100 * passed) / all;
  console.log(`${passed} of ${all} ${name}: ${percent.toFixed(1)}% (aim: over ${aim}%)`);
  if (percent < aim) process.exitCode = 1;
}
