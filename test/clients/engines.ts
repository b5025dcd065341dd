// Spark and Flink read a topic of a fresh node and write another, with their own Kafka sources and sinks.
//
//   bun test/clients/engines.ts [spark|flink]
//
// A command and no test: their jars take some 500 MB, which Maven brings once, below node_modules.

import { join } from "node:path";
import { startBroker } from "../../src/testing/index.ts";
import { engineOptions, javaPrograms, programClasses } from "./java-programs.ts";

const names = ["spark", "flink"] as const;
type Name = (typeof names)[number];

interface Engine {
  readonly program: string;
  /** Its answer to a value. */
  readonly copied: (value: string) => string;
}

const engines: Readonly<Record<Name, Engine>> = {
  spark: {
    program: "SparkCopy.java",
    copied: (value) => value.toUpperCase(),
  },
  flink: {
    program: "FlinkCopy.java",
    copied: (value) => value,
  },
};

async function copies(name: Name): Promise<boolean> {
  const { program, copied } = engines[name];
  const { version } = javaPrograms[name];
  const classes = programClasses(name);
  if (typeof classes !== "string") {
    console.error(`skipped: ${name}: ${classes.why}`);
    return true;
  }
  await using broker = await startBroker();
  const values = Array.from({ length: 1_000 }, (_, n) => `order ${n}`);
  await broker.send(
    "from",
    values.map((value) => ({ value })),
  );
  await broker.createTopic("to");
  const command = ["java", ...engineOptions, "-cp", classes];
  const child = Bun.spawn(
    [...command, join(import.meta.dir, program), broker.kafka, "from", "to"],
    { stdout: "pipe", stderr: "pipe" },
  );
  const said = await new Response(child.stderr).text();
  const code = await child.exited;
  if (code !== 0) {
    console.error(`${name} ${version}: exit code ${code}\n${said.slice(-3_000)}`);
    return false;
  }
  const records = await broker.waitFor("to", values.length);
  const isSame = records.every(({ value }, at) => value === copied(values[at]));
  console.log(`${name} ${version}: ${records.length} records, ${isSame ? "all right" : "WRONG"}`);
  return isSame && records.length === values.length;
}

const wanted = names.filter((name) => name === (process.argv[2] ?? name));
if (wanted.length === 0) throw new Error(`The engine must be ${names.join(" or ")}`);
let failed = 0;
for (const name of wanted) if (!(await copies(name))) failed += 1;
process.exit(failed === 0 ? 0 : 1);
