// Random topologies and inputs, here and in Kafka Streams' own TopologyTestDriver: keys, values and times of the results must be
// equal, record for record. Needs Java and Maven, which fetches Kafka Streams once.
//
//   bun test/dataflow/beside-kafka.ts [--plans 500] [--first-seed 1] [--records 60] [--disorder 20]

import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { drive } from "../../src/streams/index.ts";
import { flagOf } from "../bench/report.ts";
import { kafkaVersion } from "../clients/apache-kafka.ts";
import { programClasses } from "../clients/java-programs.ts";
import {
  appOf,
  drawing,
  drawInputs,
  drawPlan,
  shown,
  stepsOf,
  type Input,
  type Step,
} from "./plan.ts";

const flag = (name: string, otherwise: number): number =>
  Number(flagOf(process.argv, name) ?? otherwise);

const classes = programClasses("streams-driver");
if (typeof classes !== "string") {
  console.log(`skipped: ${classes.why}`);
  process.exit(0);
}

const cases = Array.from({ length: flag("plans", 500) }, (_, at) => {
  const seed = flag("first-seed", 1) + at;
  const draw = drawing(seed);
  const plan = drawPlan(draw, { judge: "kafka", graceMin: 0 });
  const disorderMax = seed % 2 === 0 ? flag("disorder", 20) : 0;
  return {
    seed,
    plan,
    inputs: drawInputs(draw, plan, { count: flag("records", 60), disorderMax }),
  };
});

const judged = kafkaResults(classes).map((theirs, at) => ({
  ...cases[at],
  theirs: withoutEchoes(cases[at].plan, theirs),
  ours: ourResults(cases[at]),
}));
const differing = judged.filter(({ theirs, ours }) => theirs.join() !== ours.join());
for (const { seed, plan, theirs, ours } of differing
  .sort((a, b) => stepsOf(a.plan).length - stepsOf(b.plan).length)
  .slice(0, 20)) {
  const at = [...theirs, "end"].findIndex((record, index) => record !== ours[index]);
  const near = (records: string[]): string => records.slice(at, at + 3).join(" | ");
  console.log(
    `seed ${seed}: ${shown(plan)}, from result ${at}\n  Kafka: ${near(theirs)}\n  here:  ${near(ours)}`,
  );
}
const results = judged.reduce((sum, { theirs }) => sum + theirs.length, 0);
console.log(
  `${judged.length - differing.length} of ${judged.length} topologies equal Kafka Streams ${kafkaVersion}; ${results} results compared`,
);
process.exit(differing.length === 0 ? 0 : 1);

function ourResults({ plan, inputs }: { plan: Step; inputs: readonly Input[] }): string[] {
  const driver = drive(appOf(plan), { changes: "every", time: "highest" });
  for (const { topic, value, key, time } of inputs) driver.pipe(topic, value, { key, time });
  return driver
    .read("out")
    .map(({ key, value, time }) => `${key as string} ${value as string} ${time}`);
}

/** Where the window behind one record is also the one that ends with the next, Kafka makes it twice. We make it once. */
function withoutEchoes({ op, numbers }: Step, results: string[]): string[] {
  const isSliding = op === "window" && numbers[0] === 2;
  return isSliding ? results.filter((result, at) => result !== results[at - 1]) : results;
}

function kafkaResults(classPath: string): string[][] {
  const lines = cases.flatMap(({ plan, inputs }) => [
    stepsOf(plan)
      .flatMap(({ op, numbers, inputs }) => [op, numbers.length, ...numbers, inputs.length])
      .join(" "),
    inputs.map(({ topic, key, value, time }) => `${topic} ${key} ${value} ${time}`).join(" "),
  ]);
  const folder = mkdtempSync(join(tmpdir(), "rivulet-judge-"));
  const options = [
    "-XX:TieredStopAtLevel=1",
    "-XX:+UseSerialGC",
    "-Dorg.slf4j.simpleLogger.defaultLogLevel=off",
  ];
  const java = Bun.spawnSync(
    ["java", ...options, "-cp", classPath, join(import.meta.dir, "KafkaJudge.java"), folder],
    {
      stdin: Buffer.from(lines.join("\n")),
      stderr: "inherit",
    },
  );
  rmSync(folder, { recursive: true, force: true });
  if (java.exitCode !== 0) throw new Error(`Java ended with ${java.exitCode}`);
  return java.stdout
    .toString()
    .split("\n")
    .slice(0, -1)
    .map((line) => line.match(/\S+ \S+ \S+/g) ?? []);
}
