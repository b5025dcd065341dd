// Leases a second: Java's share consumer on Rivulet beside Apache Kafka, taking turns.
//
//   bun run bench -- --only shares [--rounds N]
//
// One node each, one partition, records of 100 B that are there already, each leased once and acknowledged. Rivulet syncs an
// acknowledgement before it answers; Kafka, as it ships, does not. Needs Java and Maven.

import { spawn } from "node:child_process";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { kafkaClasses } from "../clients/apache-kafka.ts";
import { kafkaServer, makeTopic, rivuletServer, used, type Server } from "./kafka-servers.ts";
import { openReport, quantile, skipSmoke, type BenchRow } from "./report.ts";

skipSmoke("Java and Apache Kafka");
const report = openReport("shares");
const rounds = Number(report.flag("rounds") ?? 3);
const classes = kafkaClasses();
if (typeof classes !== "string") {
  console.log(`left out: ${classes.why}`);
  process.exit(0);
}

const shapes = [
  { consumers: 4, perPoll: 500, records: 200_000 },
  { consumers: 8, perPoll: 10, records: 5_000 },
];

await using kafka = await kafkaServer(classes);
await using rivulet = await rivuletServer();
const quiet = "-Dorg.slf4j.simpleLogger.defaultLogLevel=error";
const args = ["-Xmx512M", quiet, "-cp", classes, join(import.meta.dir, "ShareLoad.java")];
const java = spawn("java", args, { stdio: ["pipe", "pipe", "inherit"] });
process.once("exit", () => java.kill());
const lines = createInterface(java.stdout)[Symbol.asyncIterator]();

async function ask(command: string): Promise<number[]> {
  java.stdin.write(`${command}\n`);
  return JSON.parse(String((await lines.next()).value)) as number[];
}

let groups = 0;

async function lease(server: Server, { records, consumers, perPoll }: (typeof shapes)[number]) {
  const before = used(server, "cpuSeconds");
  const load = `${records} ${consumers} ${perPoll}`;
  const [count, ms] = await ask(`lease ${server.address} jobs group-${++groups} ${load}`);
  const cpuSeconds = used(server, "cpuSeconds") - before;
  console.error(
    `${server.name}, ${perPoll} a poll: ${count} in ${Math.round(ms)} ms, ${cpuSeconds.toFixed(2)} s of CPU`,
  );
  return { rate: (count * 1_000) / ms, micros: (cpuSeconds * 1e6) / count };
}

const servers = [kafka, rivulet];
for (const server of servers) {
  await makeTopic(server, "jobs", 1);
  await ask(`fill ${server.address} jobs ${shapes[0].records}`);
}
const rows: BenchRow[] = [];
for (const shape of shapes) {
  const runs = servers.map((): Awaited<ReturnType<typeof lease>>[] => []);
  // A first round, in which code is compiled, does not count.
  for (let round = 0; round <= rounds; round += 1)
    for (const [at, server] of servers.entries()) runs[at].push(await lease(server, shape));
  for (const [at, [, ...counted]] of runs.entries())
    rows.push({
      load: `${shape.consumers} consumers, ${shape.perPoll} a poll: ${servers[at].name}`,
      "leases/s": quantile(
        counted.map(({ rate }) => rate),
        0.5,
      ),
      "server CPU µs each": quantile(
        counted.map(({ micros }) => micros),
        0.5,
      ),
    });
}
report.table("Records leased and acknowledged", rows);
java.kill();
