// What writers feel of a large partition's move: `bun run bench --only move [--mb 10000] [--rate BYTES]`. Printed, never judged.
//
// Four nodes as processes. A partition with three replicas is filled with `--mb` of random bytes; then one of its followers is
// drained. Before and meanwhile, eight writers each send 200 bytes to the same partition, and pause for 10 ms. All nodes share
// this machine's cores and disk, which needs room for five times `--mb`.

import { randomBytes } from "node:crypto";
import { ClusterProcesses, until, untilThreeVoters } from "../node/cluster-processes.ts";
import { openReport, quantile, type BenchRow } from "./report.ts";

const report = openReport("move");
const megabytes = report.smoke ? 2 : Number(report.flag("mb") ?? 500);
const rate = report.flag("rate") ?? "50000000";
const calmMs = Math.min(10_000, 10 * megabytes);

await using cluster = new ClusterProcesses();
while (cluster.members.length < 3)
  await cluster.add("--config", `cluster.move.bytes.per.second=${rate}`);
await untilThreeVoters(cluster.members[0].url);

async function ask<Answer>(line: string, body?: object): Promise<Answer> {
  const [method, path] = line.split(" ");
  const isRaw = body instanceof Uint8Array;
  const headers = { "content-type": isRaw ? "application/octet-stream" : "application/json" };
  const answer = await fetch(`${cluster.members[0].url}/v1/${path}`, {
    method,
    headers,
    body: isRaw ? (body as Uint8Array<ArrayBuffer>) : JSON.stringify(body),
  });
  if (answer.ok) return (await answer.json()) as Answer;
  if (answer.status !== 503) throw new Error(`${line}: ${await answer.text()}`);
  await Bun.sleep(100);
  return await ask(line, body);
}

const write = (bytes: number) => ask("POST topics/t/records", randomBytes(bytes));

async function writeDuring(phase: string, work: Promise<unknown>): Promise<BenchRow> {
  const waits: number[] = [];
  const began = performance.now();
  const over = new AbortController();
  const writers = Array.from({ length: 8 }, async () => {
    for (; !over.signal.aborted; await Bun.sleep(10)) {
      const sent = performance.now();
      await write(200);
      waits.push(performance.now() - sent);
    }
  });
  await Promise.all([work.finally(() => over.abort()), ...writers]);
  const seconds = (performance.now() - began) / 1_000;
  return {
    phase,
    seconds,
    writes: waits.length,
    "p50 ms": quantile(waits, 0.5),
    "p99 ms": quantile(waits, 0.99),
    "max ms": quantile(waits, 1),
  };
}

async function drain(): Promise<void> {
  const path = "cluster/nodes/3/maintenance";
  await ask(`PUT ${path}`, { mode: "drain" });
  await until(
    "the move",
    async () => (await ask<{ replicas: number }>(`GET ${path}`)).replicas === 0,
    3_600_000,
  );
}

await ask("POST topics", { name: "t", partitions: 1 });
await cluster.add();
for (let mb = 0; mb < megabytes; mb += 1) await Promise.all([1, 2, 3, 4].map(() => write(250_000)));
// What was filled in is still being sealed.
await writeDuring("warm-up", Bun.sleep(calmMs));
const rows = [
  await writeDuring("before", Bun.sleep(calmMs)),
  await writeDuring("moving", drain()),
  await writeDuring("after", Bun.sleep(calmMs)),
];
report.table(`${megabytes} MB moved at ${Number(rate) / 1e6} MB/s at most`, rows);
