// What the number of an input's partitions costs a query that reads a backlog to its end.
//
//   bun test/bench/wide-inputs-bench.ts [--shapes 4x50000,6500x20] [--smoke]     partitions x records in each
//
// One node on disk in a process of its own; the query in this one. It is given up after a minute.

import { connect } from "../../edge/client/client.ts";
import { Graph } from "../../src/dataflow/graph.ts";
import { runTransient } from "../../src/streams/runtime/transient.ts";
import { systemWorld } from "../../src/world.ts";
import { loopback } from "../nemesis/network.ts";
import { startCluster } from "../nemesis/processes.ts";
import { jsonSink, jsonSource } from "../streams/runtime/bank.ts";
import { usageOf } from "./process-usage.ts";
import { openReport, type BenchRow } from "./report.ts";

const report = openReport("wide-inputs");
const shapes = report.flag("shapes") ?? (report.smoke ? "4x10" : "4x50000,500x4000,6500x20");
const cluster = await startCluster({ network: loopback, count: 1 });
const [{ url, pid }] = cluster.nodes;
const client = connect(url);

try {
  const rows = [];
  for (const shape of shapes.split(",")) {
    const [partitions, each] = shape.split("x").map(Number);
    await fill(shape, partitions, each);
    rows.push({ partitions, "records in each": each, ...(await read(shape)) });
  }
  report.table("A backlog whose times go round the partitions", rows);
} finally {
  await cluster.close();
}

async function fill(topic: string, partitions: number, each: number): Promise<void> {
  await client.admin.createTopic(topic, { partitions });
  const began = Date.now() - partitions * each;
  for (let sent = 0; sent < partitions * each; sent += 2_000) {
    const records = Array.from({ length: Math.min(2_000, partitions * each - sent) }, (_, at) => {
      const [partition, row] = [Math.floor((sent + at) / each), (sent + at) % each];
      return { partition, timestamp: began + row * partitions + partition, value: row };
    });
    await client.send(topic, records);
  }
}

async function read(topic: string): Promise<BenchRow> {
  const graph = new Graph();
  jsonSink(jsonSource(graph, topic), "reader");
  const signal = AbortSignal.timeout(60_000);
  const [began, own, nodes] = [performance.now(), process.cpuUsage(), usageOf(pid)?.cpuSeconds];
  let [records, residentBytes] = [0, 0];
  for await (const { outputs } of runTransient({
    client,
    world: systemWorld,
    signal,
    graph,
    until: "end",
  })) {
    records += outputs.length;
    residentBytes = Math.max(residentBytes, process.memoryUsage.rss());
  }
  const { user, system } = process.cpuUsage(own);
  return {
    read: records,
    s: (performance.now() - began) / 1_000,
    "query CPU s": (user + system) / 1e6,
    "node CPU s": (usageOf(pid)?.cpuSeconds ?? 0) - (nodes ?? 0),
    "query MiB": residentBytes / 2 ** 20,
  };
}
