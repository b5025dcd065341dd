// The Kafka door beside Apache Kafka itself: the same clients, the same records, in turn, on the same machine.
//
//   bun run bench -- --only kafka [--rounds N] [--rows PATTERN] [--nodes 3] [--ceiling]
//
// --ceiling: also a node that does not wait for the disk, as Kafka does not.
//
// Writing is done by Kafka's own ProducerPerformance and by kcat, reading by librdkafka through Python, single records and idle consumers
// by a client of a few lines. Rivulet is as it ships, with fsync before each answer; Kafka as it ships, which leaves that to the
// system. What a server used is read from the kernel, so that a busy machine or a slow client blurs it least. Needs Java and
// Maven; without Python the rows of reading are left out.

import { randomBytes } from "node:crypto";
import { join } from "node:path";
import { connectionsMax } from "../../src/sockets/connections-max.ts";
import { kafkaClasses } from "../clients/apache-kafka.ts";
import { pythonWith } from "../clients/python.ts";
import { echo, idle, type Latency } from "./kafka-load.ts";
import {
  dropPageCache,
  kafkaServer,
  makeTopic,
  rivuletServer,
  used,
  type Server,
} from "./kafka-servers.ts";
import { rawDiskRows } from "./raw-disk.ts";
import { openReport, quantile, type BenchRow } from "./report.ts";

const report = openReport("kafka");
const rounds = report.smoke ? 1 : Number(report.flag("rounds") ?? 3);
const chosen = new RegExp(report.smoke ? "at rest|idle" : (report.flag("rows") ?? "."));
const nodes = Number(report.flag("nodes") ?? 1);

/** One measurement; figures by column. */
type Figures = Readonly<Record<string, number>>;

interface Measure {
  readonly what: string;
  run(server: Server): Promise<Figures>;
}

/** --smoke starts no JVM: Rivulet alone, under the loads of kafka-load.ts. */
const classes = report.smoke ? "" : kafkaClasses();
const python = report.smoke ? null : pythonWith("confluent-kafka==2.16.0");
/** Checked before anything runs. */
const found = {
  classes: typeof classes === "string" ? classes : "",
  python: typeof python === "string" ? python : "",
};
let topics = 0;

async function newTopic(server: Server, partitions: number) {
  const topic = `bench-${++topics}`;
  return { topic, leader: await makeTopic(server, topic, partitions) };
}

/** What the server used meanwhile, for so many payload bytes and records. */
async function measured(
  server: Server,
  of: { readonly records: number; readonly bytes: number },
  work: () => Promise<Figures>,
): Promise<Figures> {
  const [cpu, written] = [used(server, "cpuSeconds"), used(server, "writtenBytes")];
  return {
    ...(await work()),
    "CPU us a record": ((used(server, "cpuSeconds") - cpu) * 1e6) / of.records,
    "bytes written a byte": (used(server, "writtenBytes") - written) / of.bytes,
  };
}

interface Writing {
  readonly size: number;
  readonly acks: "all" | "1";
  readonly partitions: number;
  readonly codec?: string;
}

const recordsOf = ({ size }: Writing): number => Math.round((size < 500 ? 5e7 : 1e8) / size);

/** Kafka's own tool tells its rate and its latencies. */
async function write(server: Server, topic: string, writing: Writing): Promise<Figures> {
  const { size, acks, codec = "none" } = writing;
  const records = recordsOf(writing);
  const props = [
    `bootstrap.servers=${server.address}`,
    `acks=${acks}`,
    `compression.type=${codec}`,
  ];
  const tool = ["org.apache.kafka.tools.ProducerPerformance", "--topic", topic];
  const load = ["--num-records", String(records), "--record-size", String(size)];
  const quiet = "-Dorg.slf4j.simpleLogger.defaultLogLevel=error";
  const command = ["java", "-Xmx512M", quiet, "-cp", found.classes];
  const rest = ["--throughput", "-1", "--command-property", ...props];
  const child = Bun.spawn([...command, ...tool, ...load, ...rest], { stderr: "pipe" });
  const out = await new Response(child.stdout).text();
  const told = /([\d.]+) records\/sec.*?, ([\d.]+) ms 50th, .*?, ([\d.]+) ms 99th/.exec(
    out.trim().split("\n").at(-1) ?? "",
  );
  if (told === null)
    throw new Error(`ProducerPerformance: ${out}${await new Response(child.stderr).text()}`);
  const [, rate, p50, p99] = told.map(Number);
  return { "records/s": rate, "p50 ms": p50, "p99 ms": p99 };
}

/** librdkafka as it ships: batches of up to 1 MB, where Java's have 16 KB. */
async function writeByKcat({ address }: Server, topic: string, of: Writing): Promise<Figures> {
  const line = `${randomBytes(of.size / 2).toString("hex")}\n`;
  const stdin = Buffer.alloc(line.length * recordsOf(of), line);
  const startedAt = performance.now();
  const command = ["kcat", "-P", "-b", address, "-t", topic, "-X", `acks=${of.acks}`];
  if ((await Bun.spawn(command, { stdin }).exited) !== 0) throw new Error("kcat could not write");
  return { "records/s": (recordsOf(of) * 1_000) / (performance.now() - startedAt) };
}

/** Nothing that was written so far is in the server's memory or the system's. */
async function evict(server: Server): Promise<void> {
  await writeByKcat(server, (await newTopic(server, 1)).topic, large);
  await dropPageCache(server);
}

const writing = (what: string, of: Writing, by = write): Measure => ({
  what,
  run: async (server) => {
    const { topic } = await newTopic(server, of.partitions);
    const records = recordsOf(of);
    return measured(server, { records, bytes: records * of.size }, () => by(server, topic, of));
  },
});

const preloaded = new Map<string, string>();
const small: Writing = { size: 100, acks: "all", partitions: 1 };
const large: Writing = { ...small, size: 1_000 };
const hasKcat = Bun.which("kcat") !== null;

/** All of a topic, by librdkafka. */
const reading = (what: string, of: Writing, prepare?: typeof evict): Measure => ({
  what,
  run: async (server) => {
    const key = `${server.name} ${of.size}`;
    const topic = preloaded.get(key) ?? (await newTopic(server, 1)).topic;
    if (!preloaded.has(key)) await write(server, topic, of);
    preloaded.set(key, topic);
    await prepare?.(server);
    const records = recordsOf(of);
    return measured(server, { records, bytes: records * of.size }, async () => {
      const script = join(import.meta.dir, "kafka-read.py");
      const args = [found.python, script, server.address, topic, String(records)];
      const child = Bun.spawn(args, { stderr: "inherit" });
      const seconds = Number(await new Response(child.stdout).text());
      return { "records/s": records / seconds };
    });
  },
});

const latency = (what: string, load: "at rest" | "half load"): Measure => ({
  what,
  run: async (server) => {
    const { topic, leader } = await newTopic(server, 1);
    const under = load === "at rest" ? null : halfLoad(server);
    const count = report.smoke ? 20 : 1_000;
    const told: Latency = await echo(leader, topic, count);
    await under?.stop();
    return { "p50 ms": quantile(told.ms, 0.5), "p99 ms": quantile(told.ms, 0.99) };
  },
});

/** 10 MB a second of 1 KB records beside it: what either takes without falling behind here. */
function halfLoad({ address }: Server) {
  const props = [`bootstrap.servers=${address}`, "acks=all"];
  const tool = ["org.apache.kafka.tools.ProducerPerformance", "--topic", "bench-beside"];
  const load = ["--num-records", "10000000", "--record-size", "1000", "--throughput", "10000"];
  const command = [...tool, ...load, "--command-property", ...props];
  const child = Bun.spawn(["java", "-Xmx512M", "-cp", found.classes, ...command], {
    stdout: "ignore",
    stderr: "ignore",
  });
  return {
    async stop() {
      child.kill();
      await child.exited;
    },
  };
}

const idling = (what: string, consumers: number): Measure => ({
  what,
  run: async (server) => {
    const { topic } = await newTopic(server, 6);
    const seconds = report.smoke ? 1 : 10;
    const cpu = () => used(server, "cpuSeconds");
    const { cpuSeconds, fetches } = await idle(server.address, { topic, consumers, seconds, cpu });
    return {
      "fetches/s": fetches / seconds,
      "CPU us a fetch": (cpuSeconds * 1e6) / fetches,
      "RSS MB": used(server, "rssMb"),
    };
  },
});

/** The Kafka port takes at most three quarters of the descriptors (`ulimit -n`). */
const idleMax = Math.min(10_000, connectionsMax(0.75) - 100);

const measures: readonly Measure[] = [
  writing("write 100 B, acks=all, 1 partition", small),
  writing("write 100 B, acks=all, 6 partitions", { ...small, partitions: 6 }),
  writing("write 100 B, acks=1, 1 partition", { ...small, acks: "1" }),
  writing("write 1 KB, acks=all, 1 partition", large),
  writing("write 1 KB, acks=all, 6 partitions", { ...large, partitions: 6 }),
  writing("write 1 KB, acks=1, 6 partitions", { size: 1_000, acks: "1", partitions: 6 }),
  writing("write 1 KB, acks=all, lz4", { ...large, codec: "lz4" }),
  writing("write 1 KB, acks=all, zstd", { ...large, codec: "zstd" }),
  ...(hasKcat
    ? [
        writing("kcat writes 100 B", small, writeByKcat),
        writing("kcat writes 1 KB", large, writeByKcat),
      ]
    : []),
  ...(typeof python === "string"
    ? [reading("read 100 B", small), reading("read 1 KB", large)]
    : []),
  ...(typeof python === "string" && hasKcat ? [reading("read 1 KB, cold", large, evict)] : []),
  latency("one record, written and read, at rest", "at rest"),
  latency("one record, written and read, beside 10 MB/s", "half load"),
  // They ask one node for all partitions.
  ...(nodes > 1 ? [] : report.smoke ? [10] : [1_000, idleMax]).map((count) =>
    idling(`${count.toLocaleString("en")} idle consumers`, count),
  ),
];

/** A row a server, medians; of Rivulet also how its figures stand to Kafka's. */
function rowsOf(runs: readonly (readonly Figures[])[]): readonly BenchRow[] {
  const medians = runs.map((figures) =>
    Object.fromEntries(
      Object.keys(figures[0]).map((name) => [
        name,
        quantile(
          figures.map((one) => one[name]),
          0.5,
        ),
      ]),
    ),
  );
  const ratios = Object.entries(medians.at(1) ?? {}).map(([name, value]) => [
    name,
    value / medians[0][name],
  ]);
  return [
    ...servers.map(({ name }, at) => ({ server: name, ...medians[at] })),
    { server: "Rivulet, of Kafka's", ...Object.fromEntries(ratios) },
  ];
}

if (typeof classes !== "string") {
  console.log(`left out: ${classes.why}`);
  process.exit(0);
}
const servers: Server[] = [];
try {
  if (!report.smoke) servers.push(await kafkaServer(classes, nodes));
  servers.push(await rivuletServer(nodes));
  if (process.argv.includes("--ceiling"))
    servers.push(await rivuletServer(1, ["--durability", "os"]));
  // Once before it counts, while code is compiled.
  if (!report.smoke) for (const server of servers) await measures[0].run(server);
  for (const measure of measures.filter((one) => chosen.test(one.what))) {
    const { what } = measure;
    const runs: Figures[][] = servers.map(() => []);
    for (let round = 0; round < rounds; round += 1)
      for (const [at, server] of servers.entries()) runs[at].push(await measure.run(server));
    report.table(`${what} (medians of ${rounds}, in turn)`, rowsOf(runs));
  }
  const memory = servers.map((server) => ({
    server: server.name,
    "start ms": server.startMs,
    "RSS MB": used(server, "rssMb"),
    "peak MB": used(server, "peakMb"),
  }));
  report.table("Start, and memory at the end", memory);
  report.table("The disk alone, synced", rawDiskRows(report.smoke ? 10 : 500));
} finally {
  for (const server of servers) await server[Symbol.asyncDispose]();
}
