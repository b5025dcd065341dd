// Rivulet beside Apache Kafka and NATS JetStream: one table for one node, one for three.
//
//   bun test/bench/side-by-side.ts [--nodes 1,3] [--servers Rivulet,Kafka,NATS] [--rounds 3] [--smoke] [--json]
//
// One program (load/) puts the same loads on each server in turn. Rivulet and NATS sync before they acknowledge; Kafka is as
// it ships, and does not. Loads end by the clock, and no round begins that would take a table beyond `tableMsMax`, so that
// both take at most eight minutes on a quiet machine. Needs Java, Maven and Go; the first run fetches Kafka and builds NATS.
// Kafka's own clients, codecs and idle consumers are in kafka-bench.ts.

import { loadavg } from "node:os";
import { join } from "node:path";
import { kafkaClasses, kafkaVersion } from "../clients/apache-kafka.ts";
import { dropPageCache, kafkaServer, rivuletServer, used, type Server } from "./kafka-servers.ts";
import { natsServer } from "./nats-server.ts";
import { describePauses, startPauseMeter } from "./pause-meter.ts";
import { rawDiskRows } from "./raw-disk.ts";
import { openReport, quantile, type BenchRow } from "./report.ts";

type Figures = Readonly<Record<string, number>>;
/** Flags of load/main.go. */
type Load = { readonly size?: number } & Readonly<Record<string, string | number>>;

const report = openReport("side-by-side");
const rounds = report.smoke ? 1 : Number(report.flag("rounds") ?? 3);
const names = (report.flag("servers") ?? "Rivulet,Kafka,NATS").split(",");
/** A load ends after so long, or after so many bytes. */
const [seconds, bytes] = report.smoke ? [0.2, 2e6] : [2, 1e8];
/** Without the failovers, which take half a minute together. */
const tableMsMax = 200_000;

const programs = join(import.meta.dir, "../../node_modules/.cache/side-by-side/");
const natsModule = "github.com/nats-io/nats-server/v2";

const starters: Readonly<Record<string, (nodes: number) => Promise<Server>>> = {
  Rivulet: (nodes) => rivuletServer(nodes),
  Kafka: (nodes) => {
    const classes = kafkaClasses();
    if (typeof classes !== "string") throw new Error(`Cannot start Kafka: ${classes.why}`);
    return kafkaServer(classes, nodes);
  },
  NATS: (nodes) => natsServer(join(programs, "nats-server"), nodes),
};

/** Written once, read in every round. Large records, so that a server that syncs each by itself gets as many bytes. */
const stored = { topic: "stored", size: 64_000, records: Math.floor(bytes / 64_000) };

const measures: Readonly<Record<string, (server: Server) => Promise<Figures>>> = {
  "write 100 B": (server) => throughput(server, { size: 100 }),
  "write 1 KB": (server) => throughput(server, { size: 1_000 }),
  "write 1 KB, 6 partitions, batches of 16 KB": async (server) =>
    server.name === "NATS"
      ? {}
      : await throughput(server, { size: 1_000, partitions: 6, batch: 16_384 }),
  // The writes before it have taken its place in the server's own memory.
  "read 64 KB, cold": async (server) => {
    await dropPageCache(server);
    return await throughput(server, { ...stored, load: "read" });
  },
  "read 64 KB, again": (server) => throughput(server, { ...stored, load: "read" }),
  "one record, written and read": (server) => run(server, { load: "echo", records: 1e6 }),
};

let topics = 0;

async function run({ name, address, pids }: Server, load: Load): Promise<Figures> {
  const protocol = name === "NATS" ? "nats" : "kafka";
  const all = {
    protocol,
    addresses: address,
    pids: pids.join(),
    topic: `t${++topics}`,
    seconds,
    ...load,
  };
  const flags = Object.entries(all).map(([flag, value]) => `-${flag}=${value}`);
  const child = Bun.spawn([join(programs, "load"), ...flags], {
    stderr: "inherit",
    timeout: 45_000,
  });
  const told = await new Response(child.stdout).text();
  if ((await child.exited) === 0) return JSON.parse(told) as Figures;
  // The rest of the table is still worth having.
  console.error(`Failed at ${name}: load ${flags.join(" ")}`);
  process.exitCode = 1;
  return {};
}

async function throughput(
  server: Server,
  load: Load & { readonly size: number },
): Promise<Figures> {
  const [cpu, written] = [used(server, "cpuSeconds"), used(server, "writtenBytes")];
  const done = await run(server, { records: Math.floor(bytes / load.size), ...load });
  await settled(server);
  const writtenBytes = used(server, "writtenBytes") - written;
  return {
    "records/s": done["records"] / done["seconds"],
    "CPU us a record": ((used(server, "cpuSeconds") - cpu) * 1e6) / done["records"],
    ...(load["load"] !== "read" && {
      "bytes written a byte": writtenBytes / (done["records"] * load.size),
    }),
  };
}

/** What a server does after it has answered is counted, and does not fall into the time of the next one. */
async function settled(server: Server): Promise<void> {
  for (
    let looks = 0, before = -1;
    looks < 10 && used(server, "cpuSeconds") - before > 0.035;
    looks += 1
  ) {
    before = used(server, "cpuSeconds");
    await Bun.sleep(100);
  }
  await Bun.$`sync -f ${server.folder}`;
}

class Table {
  /** By row, then by server. */
  readonly #values = new Map<string, number[][]>();

  add(at: number, what: string, figures: Figures): void {
    for (const [unit, value] of Object.entries(figures)) {
      const row = this.#values.get(`${what}: ${unit}`) ?? names.map((): number[] => []);
      this.#values.set(`${what}: ${unit}`, row);
      if (Number.isFinite(value)) row[at].push(value);
    }
  }

  /** Medians, and how the first server stands to each other one. */
  rows(): readonly BenchRow[] {
    return Array.from(this.#values, ([what, values]) => {
      const medians = values.map((own) => (own.length === 0 ? null : quantile(own, 0.5)));
      return {
        what,
        ...Object.fromEntries(names.map((name, at) => [name, medians[at]])),
        ...Object.fromEntries(
          names
            .slice(1)
            .map((name, at) => [`beside ${name}`, verdict(what, [medians[0], medians[at + 1]])]),
        ),
      };
    });
  }
}

/** Of a rate more is better, of all else less. */
function verdict(what: string, [ours, theirs]: readonly (number | null)[]): string | null {
  if (ours === null || theirs === null || ours * theirs === 0) return null;
  const ratio = what.endsWith("/s") ? ours / theirs : theirs / ours;
  return ratio >= 1 ? `ahead ${ratio.toFixed(2)}x` : `behind ${(1 / ratio).toFixed(2)}x`;
}

async function compare(nodes: number): Promise<void> {
  const [endsAt, loadBefore] = [performance.now() + tableMsMax, loadavg()[0]];
  await using running = new AsyncDisposableStack();
  const meter = running.adopt(await startPauseMeter(), (one) => one.stop());
  const table = new Table();
  const servers: Server[] = [];
  const inTurn = async (what: string, measure: (server: Server) => Figures | Promise<Figures>) => {
    for (const [at, server] of servers.entries()) table.add(at, what, await measure(server));
  };
  for (const [at, name] of names.entries()) {
    const server = running.use(await starters[name](nodes));
    const startedAt = performance.now() - server.startMs;
    servers.push(server);
    if (!("records" in (await run(server, {})))) throw new Error(`${name} takes no write`);
    table.add(at, "start to first write", { ms: performance.now() - startedAt });
    table.add(at, "memory after the start", { MB: used(server, "rssMb") });
    await run(server, { ...stored, seconds: 40 });
    // Before it counts, while code is compiled.
    await run(server, { load: "echo", records: 1e6 });
    await throughput(server, { size: 1_000, batch: 16_384 });
  }
  let done = 0;
  for (let roundMs = -Infinity; done < rounds && performance.now() + roundMs < endsAt; done += 1) {
    const beganAt = performance.now();
    for (const [what, measure] of Object.entries(measures)) await inTurn(what, measure);
    roundMs = performance.now() - beganAt;
  }
  await inTurn("memory at its peak", (server) => ({ MB: used(server, "peakMb") }));
  if (nodes > 1)
    await inTurn("kill -9 of the leader to next write", (server) =>
      run(server, { load: "failover", records: 100 }),
    );
  report.table(`Nodes and replicas: ${nodes}`, table.rows(), [
    `Loads: medians of ${done}; start and failover: once. CPU, memory and bytes are of all nodes together.`,
    `Kafka ${kafkaVersion} does not sync. NATS ${natsVersion} gets single messages, up to 1,000 under way; the others get batches.`,
    `Load ${loadBefore.toFixed(1)} before, ${loadavg()[0].toFixed(1)} after; ${describePauses(meter.lap())}`,
  ]);
}

// A node starts from its bundle, as it does when it is installed.
await import("../../src/launcher/bundle.ts");
const shell = new Bun.$.Shell()
  .cwd(join(import.meta.dir, "load"))
  .env({ ...process.env, CGO_ENABLED: "0" });
await shell`go build -buildvcs=false -o ${programs} . ${names.includes("NATS") ? [natsModule] : []}`;
const natsVersion = (await shell`go list -m -f ${"{{.Version}}"} ${natsModule}`.text()).trim();
report.table("The disk alone, synced", rawDiskRows(report.smoke ? 10 : 500));
for (const nodes of (report.flag("nodes") ?? "1,3").split(",")) await compare(Number(nodes));
