// What a mirror's first copy costs, and what writers at the target feel of it: `bun run bench --only mirror`. Printed, never judged.
//
//   --mb 280   --partitions 1   --batch 16 (records of 1 KB)   --nodes 1,3 (of the target)   --trip-ms 0,81 (to the source)
//   --writers 4: each sends 200 bytes to another topic of the target and pauses for 10 ms; with 0 all CPU is the copy's
//
// The source is one node. All nodes are processes that share this machine's cores and disk. CPU and written bytes are counted
// until the target has sealed its full files.

import { readdirSync } from "node:fs";
import {
  ask,
  mirrorHistory,
  startCluster,
  untilCopied,
  writeHistory,
} from "../mirror/first-copy.ts";
import { FarLink } from "../mirror/far-link.ts";
import { until, type ClusterProcesses } from "../node/cluster-processes.ts";
import { usageOf } from "./process-usage.ts";
import { openReport, quantile, type BenchRow } from "./report.ts";

const report = openReport("mirror");
const numbersOf = (name: string, full: string, smoke = full): number[] =>
  (report.flag(name) ?? (report.smoke ? smoke : full)).split(",").map(Number);
const [megabytes] = numbersOf("mb", "280", "1");
const [partitions] = numbersOf("partitions", "1");
const [batchRecords] = numbersOf("batch", "16");
const [writers] = numbersOf("writers", "4");

await using source = await startCluster(1);
const history = { bytes: megabytes * 1e6, partitions, batchRecords };
const records = await writeHistory(source.members[0].url, history);
await untilSealed(source);
const rows: BenchRow[] = [];
for (const nodes of numbersOf("nodes", "1,3", "1"))
  for (const tripMs of numbersOf("trip-ms", "0,81", "1")) rows.push(await measure(nodes, tripMs));
report.table(
  `${megabytes} MB in ${partitions} partitions, batches of ${batchRecords} KB, ${writers} writers`,
  rows,
);

async function measure(nodes: number, tripMs: number): Promise<BenchRow> {
  await using target = await startCluster(nodes === 1 ? 1 : 3);
  using link = await FarLink.to(source.members[0].url, tripMs);
  const { url } = target.members[0];
  await ask(url, "POST topics", { name: "live" });
  const calm = await writeDuring(url, Bun.sleep(report.smoke ? 0 : 1_500));
  const before = [usedBy(source), usedBy(target)];
  await mirrorHistory(url, tripMs === 0 ? source.members[0].url : link.url);
  await untilCopied(url, 1);
  const began = performance.now();
  const waits = await writeDuring(url, untilCopied(url, records));
  const seconds = (performance.now() - began) / 1_000;
  await untilSealed(target);
  const after = [usedBy(source), usedBy(target)];
  const perGb = (cpuSeconds: number): number => (1_000 * cpuSeconds) / megabytes;
  return {
    target: `${nodes} nodes, ${tripMs} ms`,
    "MB/s": megabytes / seconds,
    "source CPU s/GB": perGb(after[0].cpuSeconds - before[0].cpuSeconds),
    "target CPU s/GB": perGb(after[1].cpuSeconds - before[1].cpuSeconds),
    "written/byte/node": (after[1].written - before[1].written) / history.bytes / nodes,
    ...(writers > 0 && {
      "calm p50 ms": quantile(calm, 0.5),
      "calm p99 ms": quantile(calm, 0.99),
      "p50 ms": quantile(waits, 0.5),
      "p99 ms": quantile(waits, 0.99),
    }),
  };
}

/** How long each write took, ms. */
async function writeDuring(url: string, work: Promise<unknown>): Promise<number[]> {
  const waits: number[] = [];
  const over = new AbortController();
  const all = Array.from({ length: writers }, async () => {
    for (; !over.signal.aborted; await Bun.sleep(10)) {
      const sent = performance.now();
      await ask(url, "POST topics/live/records", { records: [{ value: "x".repeat(200) }] });
      waits.push(performance.now() - sent);
    }
  });
  await Promise.all([work.finally(() => over.abort()), ...all]);
  return waits;
}

function usedBy({ members }: ClusterProcesses) {
  const all = members.map(({ process }) => usageOf(process.pid));
  return {
    cpuSeconds: all.reduce((sum, one) => sum + (one?.cpuSeconds ?? Number.NaN), 0),
    written: all.reduce((sum, one) => sum + (one?.writtenBytes ?? Number.NaN), 0),
  };
}

function flatFiles(data: string): string[] {
  const names = readdirSync(data, { recursive: true, encoding: "utf8" });
  return names.filter((name) => /wal-\d/.test(name));
}

/** The active flat file and the spare are left. */
function untilSealed({ members }: ClusterProcesses): Promise<void> {
  const isSealed = () => members.every(({ data }) => flatFiles(data).length <= 2);
  return until("sealing", () => Promise.resolve(isSealed()), 120_000);
}
