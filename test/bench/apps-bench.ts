// What the runtime of Streams adds: the wait for a result, the time to restore, and what idle and busy apps cost.
//
//   bun test/bench/apps-bench.ts [--rows 1000000] [--smoke]
//
// One node on disk in a process of its own; the apps and their clients in this one.

import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { connect } from "../../edge/client/client.ts";
import { app, type App, type TaskReport } from "../../src/streams/index.ts";
import { loopback } from "../nemesis/network.ts";
import { startCluster } from "../nemesis/processes.ts";
import { LiveView } from "../streams/runtime/live-view.ts";
import { until } from "../streams/runtime/rig.ts";
import { usageOf } from "./process-usage.ts";
import { openReport, quantile, type BenchRow } from "./report.ts";

const report = openReport("apps");
const [rows, samples, seconds] = report.smoke
  ? [2_000, 10, 0.5]
  : [Number(report.flag("rows") ?? 1_000_000), 500, 5];
const folder = mkdtempSync(join(tmpdir(), "rivulet-apps-"));
const cluster = await startCluster({ network: loopback, count: 1 });
const [{ url, pid }] = cluster.nodes;
const client = connect(url);

try {
  report.table("From the start of a write, at rest", await latencies(), [
    "Aims: a view within 1 write + 2 ms, a committed reader within 4 writes + 2 ms.",
  ]);
  report.table(`Count by key, ${rows} keys`, await restores(), [
    "Aims for 1,000,000 rows: 10 s from the changelog, 2 s from a file.",
  ]);
  report.table("Many apps in one process", await crowds(), [
    "Aim: ten idle apps under 1% of a core.",
  ]);
} finally {
  await cluster.close();
  rmSync(folder, { recursive: true, force: true });
}

function counter(name: string, topic = name) {
  const made = app(name);
  return { made, counts: made.stream(topic).groupByKey().count() };
}

/** Resolves when it runs. */
async function start(made: App, place = "a") {
  const stopping = new AbortController();
  const seen = { last: null as TaskReport | null };
  const done = made.run({
    url,
    stateFolder: join(folder, place),
    signal: stopping.signal,
    log: () => undefined,
    report: (last) => (seen.last = last),
  });
  await Promise.race([done, until(made.name, () => seen.last !== null, 120_000)]);
  return { seen, [Symbol.asyncDispose]: () => (stopping.abort(), done) };
}

async function latencies(): Promise<BenchRow[]> {
  const [viewed, written] = [counter("viewed"), counter("written")];
  viewed.counts.view("counts");
  written.counts.to("results");
  for (const topic of ["plain", "viewed", "written", "results"])
    await client.admin.ensureTopic(topic);
  await using _viewing = await start(viewed.made);
  await using _writing = await start(written.made);
  let changed = Promise.withResolvers<void>();
  await using _live = new LiveView({
    url: () => `${url}/v1/views/counts/tail`,
    onWhole: () => changed.resolve(),
  });
  await changed.promise;
  const results = client.consume("results", { from: "earliest" });
  const send = (topic: string) => client.send(topic, { key: "k", value: 1 });
  const ways: Record<string, () => Promise<unknown>> = {
    "its answer": () => send("plain"),
    "a view's change, by its tail": () =>
      Promise.all([(changed = Promise.withResolvers()).promise, send("viewed")]),
    "a committed reader of an output": () => Promise.all([results.next(), send("written")]),
  };
  const times = Object.keys(ways).map(() => [] as number[]);
  for (let sample = -samples; sample < samples; sample++)
    for (const [at, way] of Object.values(ways).entries()) {
      await Bun.sleep(3);
      const began = performance.now();
      await way();
      if (sample >= 0) times[at].push(performance.now() - began);
    }
  await results.return();
  return Object.keys(ways).map((to, at) => ({
    to,
    "p50 ms": quantile(times[at], 0.5),
    "p99 ms": quantile(times[at], 0.99),
    "p50 in writes": quantile(times[at], 0.5) / quantile(times[0], 0.5),
  }));
}

/** Seconds that the work took: on the clock, and of this process's and the node's CPU. */
async function costOf(work: () => Promise<unknown>) {
  const [began, own, nodes] = [
    performance.now(),
    process.cpuUsage(),
    usageOf(pid)?.cpuSeconds ?? 0,
  ];
  await work();
  const { user, system } = process.cpuUsage(own);
  return {
    s: (performance.now() - began) / 1_000,
    "app CPU s": (user + system) / 1e6,
    "node CPU s": (usageOf(pid)?.cpuSeconds ?? 0) - nodes,
  };
}

async function restores(): Promise<BenchRow[]> {
  for (let sent = 0; sent < rows; sent += 2_000)
    await client.send(
      "large",
      Array.from({ length: 2_000 }, (_, at) => ({ key: `key-${sent + at}`, value: 1 })),
    );
  const { made } = counter("large");
  const startIn = async (place: string, records: number): Promise<void> => {
    await using running = await start(made, place);
    await until("the input", () => running.seen.last!.records >= records, 300_000);
  };
  return [
    { what: "computing it", ...(await costOf(() => startIn("a", rows))) },
    { what: "a start without a file", ...(await costOf(() => startIn("b", 0))) },
    { what: "a start from its file", ...(await costOf(() => startIn("b", 0))) },
  ];
}

async function crowds(): Promise<BenchRow[]> {
  await client.admin.ensureTopic("shared");
  await using stack = new AsyncDisposableStack();
  const running: Awaited<ReturnType<typeof start>>[] = [];
  const measure = async (count: number, work: () => Promise<unknown>): Promise<BenchRow> => {
    while (running.length < count)
      running.push(stack.use(await start(counter(`app-${running.length}`, "shared").made)));
    const commits = (): number => running.reduce((sum, { seen }) => sum + seen.last!.epochs, 0);
    await Bun.sleep(400 * seconds);
    const before = commits();
    const cost = await costOf(work);
    const [own, nodes] = [cost["app CPU s"], cost["node CPU s"]].map((cpu) => (100 * cpu) / cost.s);
    return {
      "commits/s": (commits() - before) / cost.s,
      "apps, % of a core": own,
      "node, % of a core": nodes,
    };
  };
  const feed = async (): Promise<void> => {
    for (
      const end = performance.now() + 1_000 * seconds;
      performance.now() < end;
      await Bun.sleep(5)
    )
      await client.send("shared", { key: "k", value: 1 });
  };
  const busy = report.smoke ? 10 : 100;
  return [
    { apps: "10 idle", ...(await measure(10, () => Bun.sleep(2_000 * seconds))) },
    { apps: `${busy} busy`, ...(await measure(busy, feed)) },
  ];
}
