// What the console's requests cost in a large cluster: 10,000 topics, 20,000 partitions, 100,000 groups.
//
//   bun test/bench/views-bench.ts [--nodes 3] [--smoke]
//
// The nodes and the client share one process, so CPU time is that of all of them. Each partition has one replica: with
// several nodes most of what is shown lies elsewhere.

import { connect } from "../../edge/client/client.ts";
import { shopTopics } from "../../src/demo/shop.ts";
import { startCluster } from "../../src/testing/index.ts";
import { openReport, quantile, type BenchRow } from "./report.ts";

const report = openReport("views");
const topics = report.smoke ? 20 : 9_970;
const groups = report.smoke ? 20 : 100_000;
const batches = report.smoke ? 2 : 500;
const nodes = Number(report.flag("nodes") ?? 1);

await using cluster = await startCluster({ nodes });
const client = connect(cluster.url);

async function times(count: number, work: (n: number) => Promise<unknown>): Promise<void> {
  let next = 0;
  const worker = async (): Promise<void> => {
    while (next < count) await work(next++);
  };
  await Promise.all(Array.from({ length: 100 }, worker));
}

await client.admin.createTopic("orders", { partitions: 6, replicationFactor: 1 });
for (let batch = 0; batch < batches; batch += 1) {
  const timestamp = Date.now() - (batches - batch) * 1_000;
  const record = (_: unknown, n: number) => ({
    ...shopTopics[0].record(batch * 1_000 + n),
    timestamp,
  });
  await client.send("orders", Array.from({ length: 1_000 }, record));
}
await times(groups, async (n) => {
  const answer = await client.fetch(`/v1/groups/g${(n * 7_919) % groups}/offsets`, {
    method: "POST",
    headers: { "content-type": "application/json" },
    body: JSON.stringify({ offsets: [{ topic: "orders", partition: n % 6, offset: n % 100 }] }),
  });
  const text = await answer.text();
  if (!answer.ok) throw new Error(text);
});
await times(topics, (n) =>
  client.admin.ensureTopic(`t${n}`, { partitions: 2, replicationFactor: 1 }),
);

async function measure(path: string): Promise<BenchRow> {
  const cpuMs: number[] = [];
  let bytes = 0;
  for (let round = 0; round < (report.smoke ? 1 : 9); round += 1) {
    const before = process.cpuUsage();
    const answer = await client.fetch(path);
    if (!answer.ok) throw new Error(`${path}: ${await answer.text()}`);
    bytes = (await answer.arrayBuffer()).byteLength;
    const { user, system } = process.cpuUsage(before);
    cpuMs.push((user + system) / 1_000);
  }
  return { request: path, "CPU ms, median": quantile(cpuMs, 0.5), KB: bytes / 1_000 };
}

const rows: BenchRow[] = [];
for (const path of [
  "/v1/cluster",
  "/v1/cluster/partitions?after=t5/0",
  "/v1/topics?after=t5",
  "/v1/stats?after=t5",
  "/v1/groups?after=g5",
  "/v1/groups?lag=true",
  "/v1/groups?topic=t5",
  "/v1/groups/g1/lag",
  "/v1/topics/orders/histogram",
  "/v1/topics/orders/records?before=latest&last=100",
  "/v1/topics/orders/records?key=nobody",
  "/v1/topics/orders/records?where=nowhere",
  "/v1/topics/orders/records?where=city:Nowhere",
  "/v1/topics/orders/records?where=city:Nowhere&before=latest",
])
  rows.push(await measure(path));
report.table(`Nodes: ${nodes}; ${topics} topics of two partitions, ${groups} groups`, rows, [
  `orders has ${batches * 1_000} records; a search that finds nothing looks through 16 MiB`,
]);
