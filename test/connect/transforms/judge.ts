// bun test/connect/transforms/judge.ts [--write]
//
// Puts every case to Kafka's and Debezium's own classes, from Maven Central, and prints where we differ without a
// reason in departures.ts. --write keeps the digests of their answers, against which `npm test` checks without Java.

import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { classesOf } from "../../clients/apache-kafka.ts";
import { caseOf, comparable, configurations, digestOf, ourAnswer, type Answer } from "./cases.ts";
import { departures } from "./departures.ts";
import { records } from "./records.ts";

const classes = classesOf(join(import.meta.dir, "../../../node_modules/.cache/connect-judge"), [
  ["org.apache.kafka", "connect-transforms", "4.3.2"],
  ["org.apache.kafka", "connect-json", "4.3.2"],
  ["io.debezium", "debezium-connect-plugins", "3.7.1.Final"],
]);
if (typeof classes !== "string") {
  console.log(`skipped: Kafka as the judge of transforms: ${classes.why}`);
  process.exit(0);
}

const pairs = configurations.flatMap((one) => Object.keys(records).map((name) => [one, name]));
const cases = pairs.map(([configuration, record]) => caseOf(configuration, record));
const folder = mkdtempSync(join(tmpdir(), "rivulet-judge-"));
const file = join(folder, "answers");
Bun.spawnSync(["java", "-cp", classes, join(import.meta.dir, "Judge.java"), file], {
  stdin: Buffer.from(cases.map((one) => JSON.stringify(one)).join("\n")),
  stderr: "inherit",
});
const answers = readFileSync(file, "utf8").trim().split("\n");
rmSync(folder, { recursive: true });

const digests = new Map(configurations.map((one) => [one, [] as string[]]));
const counts: Record<string, number> = {};
for (const [index, [configuration, record]] of pairs.entries()) {
  const [theirs, ours] = [JSON.parse(answers[index]) as Answer, await ourAnswer(cases[index])];
  const [their, our] = [theirs, ours].map((answer) => comparable(answer, cases[index]));
  const reason = Object.keys(departures).find((name) =>
    departures[name]({ configuration, record, theirs, ours }),
  );
  const verdict =
    their !== our ? (reason ?? "DIFFERENT") : ours === "refused" ? "both refuse" : "equal";
  counts[verdict] = (counts[verdict] ?? 0) + 1;
  if (verdict === "DIFFERENT")
    console.log(`${configuration} | ${record}\n  Kafka ${their}\n  ours  ${our}`);
  digests.get(configuration)!.push(digestOf(verdict === reason ? our : their));
}
console.log(counts);
if (process.argv.includes("--write")) {
  const rows = Object.fromEntries(Array.from(digests, ([name, row]) => [name, row.join(" ")]));
  writeFileSync(join(import.meta.dir, "answers.json"), `${JSON.stringify(rows, null, 2)}\n`);
}
process.exit("DIFFERENT" in counts ? 1 : 0);
