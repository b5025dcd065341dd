// Transactions beside Apache Kafka's, the atomic commit beside a plain write, committed reads beside uncommitted ones.
//
//   bun run bench -- --only transactions [--rounds N] [--part kafka|http]
//
// One node each, records of 100 B; what is compared takes turns. Rivulet syncs before each answer; Kafka, as it ships, does not.
// The part with Kafka needs Java and Maven, and is left out by --smoke.

import { spawn } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { connect } from "../../edge/client/client.ts";
import { sparePort } from "../../src/testing/spare-port.ts";
import { flushesInRow } from "../atomic/crashes.ts";
import { kafkaClasses, kafkaVersion, startKafka } from "../clients/apache-kafka.ts";
import { startNodeProcess } from "../durability/node-process.ts";
import { WireClient } from "../kafka/wire-client.ts";
import { usageOf } from "./process-usage.ts";
import { openReport, quantile, type BenchRow } from "./report.ts";

const report = openReport("transactions");
const rounds = report.smoke ? 1 : Number(report.flag("rounds") ?? 3);
const part = report.smoke ? "http" : report.flag("part");
const roundMs = report.smoke ? 30 : 1_000;
const value = "x".repeat(100);

type Figures = Readonly<Record<string, number>>;
type Measure = readonly [load: string, run: () => Promise<Figures>];

interface Server {
  readonly name: string;
  readonly address: string;
  readonly pid: number;
}

/** Medians; a first round, in which code is compiled, does not count. */
async function inTurn(measures: readonly Measure[], count = rounds): Promise<BenchRow[]> {
  const runs = measures.map((): Figures[] => []);
  for (let round = 0; round <= count; round++)
    for (const [at, [, run]] of measures.entries()) runs[at].push(await run());
  return runs.map(([first, ...rest], at) => {
    const medianOf = (name: string) => [
      name,
      quantile(
        rest.map((one) => one[name]),
        0.5,
      ),
    ];
    return { load: measures[at][0], ...Object.fromEntries(Object.keys(first).map(medianOf)) };
  });
}

/** `run` gives the ms of each commit. */
async function writing(pid: number, run: () => Promise<readonly number[]>): Promise<Figures> {
  const [before, start] = [usageOf(pid), performance.now()];
  const ms = await run();
  const [after, end] = [usageOf(pid), performance.now()];
  const each = (name: "cpuSeconds" | "writtenBytes"): number =>
    ((after?.[name] ?? Number.NaN) - (before?.[name] ?? 0)) / ms.length;
  return {
    "a second": (ms.length * 1_000) / (end - start),
    "p50 ms": quantile(ms, 0.5),
    "p99 ms": quantile(ms, 0.99),
    "CPU ms each": each("cpuSeconds") * 1_000,
    "KB written each": each("writtenBytes") / 1_000,
  };
}

async function loop(callers: number, commit: () => Promise<unknown>): Promise<readonly number[]> {
  const ms: number[] = [];
  const end = performance.now() + roundMs;
  const caller = async (): Promise<void> => {
    do {
      const start = performance.now();
      await commit();
      ms.push(performance.now() - start);
    } while (performance.now() < end);
  };
  await Promise.all(Array.from({ length: callers }, caller));
  return ms;
}

async function overHttp({ url, pid }: { url: string; pid: number }): Promise<void> {
  const client = connect(url);
  await client.admin.createTopic("http", { partitions: 3 });
  const records = [0, 1, 2].map((partition) => ({ partition, value }));
  const ofTopic = records.map((record) => ({ ...record, topic: "http" }));
  const writes = [1, 32].flatMap((n): Measure[] => [
    [`${n} at once, plain`, () => writing(pid, () => loop(n, () => client.send("http", records)))],
    [`${n} at once, atomic`, () => writing(pid, () => loop(n, () => client.atomically(ofTopic)))],
  ]);
  report.table("A record to each of three partitions over HTTP, with a key", await inTurn(writes));

  const fence = await client.raiseFence("bench");
  const hundred = Array.from({ length: 100 }, () => ({ topic: "pages", value }));
  const commits = report.smoke ? 3 : 300;
  for (let n = 0; n < commits; n++) await client.atomically(hundred, { fence });
  const read = async (isolation: "committed" | "uncommitted"): Promise<Figures> => {
    const start = performance.now();
    for (let offset = 0; offset < commits * 101;) {
      const options = { from: { offset }, partitions: [0], maxRecords: 5_000, isolation };
      offset = (await client.read("pages", options)).partitions[0].nextOffset;
    }
    return { "records/s": (commits * 100_000) / (performance.now() - start) };
  };
  const reads = (["uncommitted", "committed"] as const).map((one): Measure => [
    one,
    () => read(one),
  ]);
  report.table("Reading transactions of 100 records over HTTP", await inTurn(reads, rounds * 7));
}

/** Producers, records and partitions of a transaction. */
const shapes = [
  "1 1 1",
  "1 10 1",
  "1 10 3",
  "1 10 10",
  "1 100 1",
  "1 100 3",
  "1 100 10",
  "16 10 3",
];

async function byJava(classes: string, servers: readonly Server[]): Promise<void> {
  const quiet = "-Dorg.slf4j.simpleLogger.defaultLogLevel=error";
  const args = ["-Xmx512M", quiet, "-cp", classes, join(import.meta.dir, "TransactionLoad.java")];
  const java = spawn("java", args, { stdio: ["pipe", "pipe", "inherit"] });
  const lines = createInterface(java.stdout)[Symbol.asyncIterator]();
  const ask = async (command: string): Promise<number[]> => {
    java.stdin.write(`${command}\n`);
    return JSON.parse(String((await lines.next()).value)) as number[];
  };
  const write = ({ name, address, pid }: Server, shape: string): Measure => [
    `${shape}: ${name}`,
    () => writing(pid, () => ask(`write ${address} writes ${shape} ${roundMs}`)),
  ];
  const read = ({ name, address }: Server, isolation: string): Measure => [
    `${isolation}: ${name}`,
    async () => {
      const [records, ms] = await ask(`read ${address} reads ${isolation}`);
      return { "records/s": (records * 1_000) / ms, records };
    },
  ];
  try {
    for (const { address } of servers) {
      await createTopics(address);
      await ask(`write ${address} reads 16 100 1 8000`);
      await ask(`write ${address} reads 1 100 1 100`);
    }
    const writes = shapes.flatMap((shape) => servers.map((server) => write(server, shape)));
    report.table("Transactions by Java: producers, records, partitions", await inTurn(writes));
    const reads = servers.flatMap((one) => [
      read(one, "read_uncommitted"),
      read(one, "read_committed"),
    ]);
    report.table("Reading transactions of 100 records by Java", await inTurn(reads, rounds * 5));
  } finally {
    java.kill();
  }
}

async function createTopics(address: string): Promise<void> {
  await using client = await WireClient.connect(address);
  const rest = { numPartitions: 10, replicationFactor: 1, assignments: [], configs: [] };
  const topics = ["writes", "reads"].map((name) => ({ name, ...rest }));
  await client.ask({ name: "CreateTopics", version: 7, body: { topics, timeoutMs: 30_000 } });
}

async function besideKafka(ours: Server, folder: string): Promise<void> {
  const classes = kafkaClasses();
  if (typeof classes !== "string") return console.log(`left out: ${classes.why}`);
  const kafka = await startKafka(classes, folder);
  try {
    await byJava(classes, [{ ...kafka, name: `Kafka ${kafkaVersion}` }, ours]);
  } finally {
    await kafka.stop();
  }
}

const scratch = mkdtempSync(join(tmpdir(), "rivulet-bench-"));
const door = `127.0.0.1:${await sparePort()}`;
const node = await startNodeProcess({ data: join(scratch, "rivulet"), args: ["--kafka", door] });
try {
  if (part !== "http")
    await besideKafka({ name: "Rivulet", address: door, pid: node.pid }, join(scratch, "kafka"));
  if (part !== "kafka") {
    await overHttp(node);
    const rows: BenchRow[] = [];
    for (const nodes of report.smoke ? [1] : [1, 3])
      rows.push({ nodes, ...(await flushesInRow(nodes)) });
    report.table("Flushes in a row until an atomic commit is answered, in virtual time", rows);
  }
} finally {
  await node.stop();
  rmSync(scratch, { recursive: true, force: true });
}
