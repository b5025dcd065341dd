// bun test/soak/soak.ts [--minutes 60] [--rate 2000] [--bytes 500] [--batch 100] [--nodes 1] [--retention-seconds 120] [--row-seconds 60]
//
// Real nodes under a steady load of `rate` records a second, followed by a tail and a group, while retention deletes as much as
// comes. Prints a row a minute, with the largest node's memory, disk and open files. Linux only.
//
// Promise: writes leave on a schedule and their latency counts from it, so a stall is not hidden by sending less. Ends with 1
// when a figure is not flat (flatness.ts), a request failed, or a reader did not get every record.

import { readdirSync } from "node:fs";
import { loadavg } from "node:os";
import { parseArgs } from "node:util";
import { connect } from "../../edge/client/client.ts";
import { allocatedBytes, usageOf } from "../bench/process-usage.ts";
import { quantile } from "../bench/report.ts";
import { loopback } from "../nemesis/network.ts";
import { startCluster, type ClusterNode } from "../nemesis/processes.ts";
import { flatness, growthMax, type Figure } from "./flatness.ts";

const { values } = parseArgs({
  options: {
    minutes: { type: "string", default: "60" },
    rate: { type: "string", default: "2000" },
    bytes: { type: "string", default: "500" },
    batch: { type: "string", default: "100" },
    nodes: { type: "string", default: "1" },
    "retention-seconds": { type: "string", default: "120" },
    "row-seconds": { type: "string", default: "60" },
  },
});
const [batch, rowSeconds] = [Number(values.batch), Number(values["row-seconds"])];
const rowCount = Math.round((Number(values.minutes) * 60) / rowSeconds);
if (!(rowCount >= 3)) throw new Error(`Flatness needs 3 rows or more, got ${rowCount}`);
const topic = "soak";
const underWayMax = 1_000;
const catchUpMsMax = 30_000;

const failures = new Set<string>();
const fail = (thrown: unknown): void => void failures.add(String(thrown));
const counts = { sent: 0, written: 0, tail: 0, group: 0 };
/** Since the last row. */
const [writeMs, deliveryMs]: number[][] = [[], []];
let before = { written: 0, cpuSeconds: 0 };

type Client = ReturnType<typeof connect>;

async function write(sdk: Client, signal: AbortSignal): Promise<void> {
  const value = "x".repeat(Number(values.bytes));
  const records = Array.from({ length: batch }, () => ({ value }));
  const send = async (due: number): Promise<void> => {
    counts.sent += batch;
    await sdk.send(topic, records);
    counts.written += batch;
    writeMs.push(performance.now() - due);
  };
  for (let due = performance.now(); !signal.aborted; due += (1_000 * batch) / Number(values.rate)) {
    if (due > performance.now()) await Bun.sleep(due - performance.now());
    if (counts.sent - counts.written < underWayMax * batch) void send(due).catch(fail);
    else fail("The nodes do not keep up with the rate");
  }
}

async function tail(sdk: Client, signal: AbortSignal): Promise<void> {
  for await (const { timestamp } of sdk.consume(topic, { from: "earliest", signal }))
    if (counts.tail++ % batch === 0) deliveryMs.push(Date.now() - timestamp);
}

async function sample(nodes: readonly ClusterNode[]) {
  const usages = nodes.map((node) => {
    if (!node.running) throw new Error(`Node ${node.n} ended:\n${node.tail(30)}`);
    return usageOf(node.pid)!;
  });
  const [last, writes] = [before, writeMs.splice(0)];
  before = { ...counts, cpuSeconds: usages.reduce((sum, one) => sum + one.cpuSeconds, 0) };
  const diskBytes = await Promise.all(nodes.map(({ data }) => allocatedBytes(data)));
  return {
    "records/s": (before.written - last.written) / rowSeconds,
    "RSS MB": Math.max(...usages.map(({ rssMb }) => rssMb)),
    "disk MB": Math.max(...diskBytes) / 1e6,
    "open files": Math.max(...nodes.map(({ pid }) => readdirSync(`/proc/${pid}/fd`).length)),
    "write p50 ms": quantile(writes, 0.5),
    "write p99 ms": quantile(writes, 0.99),
    "delivery p99 ms": quantile(deliveryMs.splice(0), 0.99),
    "CPU %": (100 * (before.cpuSeconds - last.cpuSeconds)) / rowSeconds,
    load: loadavg()[0],
  };
}

async function watch(nodes: readonly ClusterNode[]): Promise<void> {
  const rows: Record<Figure, number>[] = [];
  const start = performance.now();
  for (let n = 1; n <= rowCount; n += 1) {
    await Bun.sleep(start + n * rowSeconds * 1_000 - performance.now());
    const row = { minute: (n * rowSeconds) / 60, ...(await sample(nodes)) };
    if (rows.push(row) === 1) console.log(Object.keys(row).join("  "));
    const cells = Object.entries(row).map(([name, one]) => one.toFixed(1).padStart(name.length));
    console.log(cells.join("  "));
  }
  for (const figure of Object.keys(growthMax) as Figure[]) {
    const { middle, last, isFlat } = flatness(
      figure,
      rows.map((row) => row[figure]),
    );
    console.log(
      `${figure}: ${middle.toFixed(1)} in the middle third, ${last.toFixed(1)} in the last`,
    );
    if (!isFlat) fail(`${figure} is not flat`);
  }
}

async function soak(nodes: readonly ClusterNode[]): Promise<readonly string[]> {
  const sdk = connect(
    nodes.map(({ url }) => url),
    { onRetry: ({ code }) => fail(`A request was retried: ${code}`) },
  );
  const configs = { "retention.ms": Number(values["retention-seconds"]) * 1_000 };
  await sdk.admin.ensureTopic(topic, {
    partitions: 6,
    replicationFactor: Math.min(3, nodes.length),
    configs,
  });
  const [writing, reading] = [new AbortController(), new AbortController()];
  const { signal } = reading;
  void tail(sdk, signal).catch(fail);
  void sdk
    .group("soak")
    .consume(topic, () => void (counts.group += 1), { signal })
    .catch(fail);
  await Promise.all([write(sdk, writing.signal), watch(nodes).finally(() => writing.abort())]);
  const isEven = (): boolean => new Set(Object.values(counts)).size === 1;
  const deadline = performance.now() + catchUpMsMax;
  while (!isEven() && performance.now() < deadline) await Bun.sleep(100);
  console.log(JSON.stringify(counts));
  if (!isEven()) fail("Not every record was written and read once");
  reading.abort();
  return [...failures];
}

const args = ["--config", "log.retention.check.interval.ms=5000"];
const cluster = await startCluster({ network: loopback, count: Number(values.nodes), args });
try {
  const found = await soak(cluster.nodes);
  console.log(found.length === 0 ? "flat" : found.map((one) => `FAILED ${one}`).join("\n"));
  process.exitCode = found.length === 0 ? 0 : 1;
} finally {
  await cluster.close();
}
process.exit();
