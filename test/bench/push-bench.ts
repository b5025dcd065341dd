// Push: deliveries a second, and what subscriptions cost at rest.
//
//   bun test/bench/push-bench.ts [--only rest|rate] [--subscriptions 10000] [--smoke]
//
// One node as a process of its own, on the disk; CPU time and memory are its. The target answers 204 at once, in this process.

import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { connect } from "../../edge/client/client.ts";
import { startNodeProcess } from "../durability/node-process.ts";
import { ask, startReceiver, status } from "../push/receiver.ts";
import { until } from "../world/real-time.ts";
import { usageOf } from "./process-usage.ts";
import { openReport, type BenchRow } from "./report.ts";

const report = openReport("push");
const subscriptions = report.smoke ? 5 : Number(report.flag("subscriptions") ?? 10_000);
const restMs = report.smoke ? 10 : 15_000;

const data = mkdtempSync(join(tmpdir(), "rivulet-push-"));
const node = await startNodeProcess({ data, args: ["--push-allow", "127.0.0.1"] });
const client = connect(node.url);
// A run that is ended by a timeout must not leave its node.
process.once("SIGTERM", () => void node.killHard().then(() => process.exit(143)));
const usage = () => usageOf(node.pid) ?? { cpuSeconds: NaN, anonMb: NaN };
let [requests, records] = [0, 0];
const receiver = startReceiver((received) => {
  requests += 1;
  records += received.records.length;
  receiver.received.length = 0;
  return status(204);
});

async function subscribe(name: string, settings: object): Promise<void> {
  const body = { group: name, url: receiver.url, ...settings };
  const made = await ask(node, `PUT /v1/subscriptions/${name}`, body);
  if (made.http !== 201) throw new Error(made.detail);
}

/** From the start until so many records have come. */
async function measure(count: number, start: () => Promise<unknown>): Promise<BenchRow> {
  [requests, records] = [0, 0];
  const [began, cpu] = [performance.now(), usage().cpuSeconds];
  await start();
  await until(() => records >= count, "all records", 240_000);
  const seconds = (performance.now() - began) / 1_000;
  return {
    seconds,
    "deliveries/s": Math.round(requests / seconds),
    "records/s": Math.round(records / seconds),
    "CPU us a delivery": Math.round(((usage().cpuSeconds - cpu) * 1e6) / requests),
  };
}

async function drain(ordered: string, maxRecords: number): Promise<BenchRow> {
  const name = `${ordered}-${maxRecords}`;
  const count = report.smoke ? 20 : maxRecords === 1 ? 3_000 : 100_000;
  await client.admin.createTopic(name, { partitions: 16 });
  const producer = client.producer();
  for (let n = 0; n < count; n += 1) {
    await producer.ready();
    void producer.send(name, { key: `k${n % 5_000}`, value: "x".repeat(100) });
  }
  await producer.flush();
  const settings = { topics: [name], ordered, concurrency: 16, batch: { maxRecords } };
  const row = await measure(count, () => subscribe(name, settings));
  await ask(node, `DELETE /v1/subscriptions/${name}`);
  return { ordered, batch: maxRecords, ...row };
}

async function rest(what: string, settleMs: number): Promise<BenchRow> {
  // The collector is still busy with what came before.
  await Bun.sleep(settleMs);
  const before = usage().cpuSeconds;
  await Bun.sleep(restMs);
  const { cpuSeconds, anonMb } = usage();
  return { what, "% of a core": ((cpuSeconds - before) * 1e5) / restMs, MB: Math.round(anonMb) };
}

async function rateSection(): Promise<void> {
  const rows = [];
  for (const ordered of ["none", "key", "partition"])
    for (const maxRecords of [1, 100]) rows.push(await drain(ordered, maxRecords));
  report.table("A backlog of 100-byte records in 16 partitions, 16 requests at a time", rows);
}

async function restSection(): Promise<void> {
  await client.admin.createTopic("quiet");
  const before = await rest("no subscription", restMs / 3);
  let next = 0;
  const maker = async (): Promise<void> => {
    while (next < subscriptions) await subscribe(`s${next++}`, { topics: ["quiet"] });
  };
  await Promise.all(Array.from({ length: 64 }, maker));
  report.table("At rest", [before, await rest(`${subscriptions} subscriptions`, 3 * restMs)]);
  const woken = await measure(subscriptions, () => client.send("quiet", { value: "x" }));
  report.table(`One record for all ${subscriptions}`, [woken]);
}

try {
  if (report.flag("only") !== "rate") await restSection();
  if (report.flag("only") !== "rest") await rateSection();
} finally {
  await node[Symbol.asyncDispose]();
  await receiver[Symbol.asyncDispose]();
  rmSync(data, { recursive: true, force: true });
}
