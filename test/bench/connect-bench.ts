// What Connect itself costs: datagen into a topic and on into a file, and connectors that have nothing to do. Linux only.
//
//   bun test/bench/connect-bench.ts

import { readFileSync } from "node:fs";
import { loadavg } from "node:os";
import { connectAt, eventually, scratchFolder } from "../connect/rest.ts";
import { startNodeProcess } from "../durability/node-process.ts";

const smoke = process.argv.includes("--smoke");
const [records, idlers, idleMs] = smoke ? [5_000, 2, 500] : [500_000, 10, 20_000];

using folder = scratchFolder();
await using node = await startNodeProcess({
  data: `${folder.path}/data`,
  args: ["--files", `${folder.path}/files`],
});
const { ask, put, task } = connectAt(node.url);
const read = (pid: number, file: string): string => readFileSync(`/proc/${pid}/${file}`, "utf8");
const children = (): number[] =>
  read(node.pid, `task/${node.pid}/children`).split(" ").filter(Boolean).map(Number);

function cpuOf(pid: number): number {
  const [user, system] = read(pid, "stat").split(") ")[1].split(" ").slice(11, 13).map(Number);
  return (user + system) / 100;
}

const megabytesOf = (pid: number): number =>
  Number(/VmRSS:\s*(\d+)/.exec(read(pid, "status"))?.[1]) / 1_024;
const sink = (topics: string) => ({ "connector.class": "file-sink", topics, file: topics });

/** The tasks' process, once that for the checks has ended. That takes 20 s, so a smoke takes the younger of the two. */
async function tasksProcess(): Promise<number> {
  await task("idle-0", ({ state }) => state === "running");
  return (await eventually(children, ({ length }) => smoke || length === 1)).at(-1)!;
}

console.log(`Bun ${Bun.version}, load ${loadavg()[0].toFixed(1)}`);
await ask("PUT /v1/topics/idle", {});
await put("idle-0", sink("idle"));
const child = await tasksProcess();
const first = megabytesOf(child);
for (let n = 1; n <= idlers; n += 1) await put(`idle-${n}`, sink("idle"));
await tasksProcess();
const rested = cpuOf(child);
await Bun.sleep(idleMs);
const share = ((cpuOf(child) - rested) * 100_000) / idleMs / (idlers + 1);
const each = (megabytesOf(child) - first) / idlers;
console.log(
  `idle: ${first.toFixed(0)} MB with one sink, ${each.toFixed(1)} MB and ${share.toFixed(2)}% of a core each`,
);
for (let n = 0; n <= idlers; n += 1) await ask(`DELETE /connectors/idle-${n}`);

await measure("source", {
  "connector.class": "datagen",
  topic: "t",
  iterations: records,
  "max.interval": 0,
});
await measure("sink", sink("t"));

async function measure(name: string, config: object): Promise<void> {
  const before = [cpuOf(child), cpuOf(node.pid)];
  await put(name, config);
  await task(name, ({ report }) => report["records"] === records);
  const [own, nodes] = [cpuOf(child) - before[0], cpuOf(node.pid) - before[1]];
  const rate = Math.round(records / (own + nodes));
  console.log(
    `${name}: ${rate} records a CPU second (task ${own.toFixed(1)} s, node ${nodes.toFixed(1)} s)`,
  );
}
