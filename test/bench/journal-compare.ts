// The journal of this checkout and of another, in turn: `bun test/bench/journal-compare.ts --other CHECKOUT --in FOLDER`.
//
//   --sections fill,start,loads,offered,cold,memory   all by default. `fill` makes data folders in FOLDER and leaves them there
//   --gb 0,2,10     their sizes
//   --bytes 65536   only the loads with batches of these sizes
//   --rounds 3      of which the medians are printed

import { mkdirSync, mkdtempSync, rmSync } from "node:fs";
import { join, resolve } from "node:path";
import type { startNodeProcess } from "../durability/node-process.ts";
import { thisCheckout } from "./journal-checkout.ts";
import type { JournalLoad } from "./journal-load.ts";
import { journalLoads } from "./journal-loads.ts";
import { fill, timedStart } from "./node-folder.ts";
import { allocatedBytes, usageOf } from "./process-usage.ts";
import { openReport, quantile, type BenchRow } from "./report.ts";

const report = openReport("journal-compare");
const [other, folder] = [report.flag("other"), report.flag("in")];
if (other === null || folder === null) throw new Error("--other and --in are wanted");
const roots = { before: resolve(other), after: thisCheckout };
const sides = ["before", "after"] as const;
const sizes = (report.flag("gb") ?? "0,2,10").split(",").map(Number);

type Side = (typeof sides)[number];

const newFolder = (): string => mkdtempSync(join(folder, "at-rest-"));
const dataOf = (side: Side, gb: number): string => join(folder, `${side}-${gb}`);

async function start(side: Side, gb: number) {
  const path = join(roots[side], "test/durability/node-process.ts");
  const its = (await import(path)) as { startNodeProcess: typeof startNodeProcess };
  const args = ["--config", "num.partitions=8"];
  return await timedStart(() => its.startNodeProcess({ data: dataOf(side, gb), args }));
}

/** Each cell is "before / after". */
async function inTurn<K extends string>(
  measure: (side: Side) => Promise<Record<K, number>>,
): Promise<BenchRow> {
  const found: Record<Side, Record<K, number>[]> = { before: [], after: [] };
  for (let round = 0; round < Number(report.flag("rounds") ?? 3); round++)
    for (const side of sides) found[side].push(await measure(side));
  const median = (side: Side, name: K): number =>
    Number(
      quantile(
        found[side].map((figures) => figures[name]),
        0.5,
      ).toPrecision(3),
    );
  const names = Object.keys(found.after[0]) as K[];
  return Object.fromEntries(
    names.map((name) => [name, `${median("before", name)} / ${median("after", name)}`]),
  );
}

async function fillFolders(): Promise<void> {
  for (const gb of sizes)
    for (const side of sides) {
      mkdirSync(dataOf(side, gb), { recursive: true });
      await using node = (await start(side, gb)).node;
      await fill(node.url, "large", gb * 1e9 - (await allocatedBytes(dataOf(side, gb))));
      await node.stop();
    }
}

/** A node with data has just written when it ends. */
async function restart(side: Side, gb: number, end: "stop" | "killHard") {
  const started = await start(side, gb);
  await using node = started.node;
  const { cpuSeconds, rssMb } = usageOf(node.pid)!;
  if (gb > 0) await fill(node.url, "large", 8e6);
  await node[end]();
  return { ms: started.ms, "CPU ms": cpuSeconds * 1_000, MB: rssMb };
}

async function startTable(): Promise<void> {
  await import("../../src/launcher/bundle.ts");
  const rows: BenchRow[] = [];
  for (const gb of sizes)
    for (const end of ["stop", "killHard"] as const) {
      for (const side of sides) await restart(side, gb, end);
      rows.push({ GB: gb, after: end, ...(await inTurn((side) => restart(side, gb, end))) });
    }
  report.table("Start to ready, before / after", rows);
}

async function figuresOf(script: string, args: readonly string[]): Promise<Record<string, number>> {
  const child = Bun.spawn([process.execPath, join(import.meta.dirname, script), ...args]);
  const printed = await new Response(child.stdout).text();
  if ((await child.exited) !== 0) throw new Error(`${script} failed`);
  return JSON.parse(printed) as Record<string, number>;
}

async function loadsTable(title: string, loads: readonly JournalLoad[]): Promise<void> {
  const rows: BenchRow[] = [];
  for (const load of loads) {
    if (report.flag("bytes")?.split(",").includes(String(load.bytes)) === false) continue;
    const figures = await inTurn((side) =>
      figuresOf("journal-load.ts", [JSON.stringify({ ...load, root: roots[side] })]),
    );
    rows.push({ bytes: load.bytes, ...figures });
  }
  report.table(`${title}, before / after`, rows);
}

/** Tasks of journal-at-rest.ts with their counts, a process each, on one new folder. The figures of the last. */
async function atRest(side: Side, tasks: Record<string, number>): Promise<Record<string, number>> {
  const dir = newFolder();
  let figures = {};
  for (const [task, count] of Object.entries(tasks))
    figures = await figuresOf("journal-at-rest.ts", [task, roots[side], dir, String(count)]);
  rmSync(dir, { recursive: true });
  return figures;
}

async function coldTable(): Promise<void> {
  const row = await inTurn((side) => atRest(side, { cold: 3_000 }));
  report.table("Cold reads of 192 MB, before / after", [row]);
}

async function memoryTable(): Promise<void> {
  const rows: BenchRow[] = [];
  for (const logs of [1, 10_000])
    rows.push({ logs, ...(await inTurn((side) => atRest(side, { create: logs, idle: 15 }))) });
  const sealed = await inTurn((side) => atRest(side, { create: 10_000, sealed: 15 }));
  rows.push({ logs: "10,000, after 80 MB", ...sealed });
  report.table("Memory of idle logs, when open and 15 s later, before / after", rows);
}

/** The large appends at a rate that both journals keep up with. */
const offered = journalLoads.slice(0, 2).map((load) => ({ ...load, megabytesPerSecond: 50 }));

const sections = {
  fill: fillFolders,
  start: startTable,
  loads: () => loadsTable("Loads with sealing included", journalLoads),
  offered: () => loadsTable("Loads offered at 50 MB/s", offered),
  cold: coldTable,
  memory: memoryTable,
};
mkdirSync(folder, { recursive: true });
const wanted = report.flag("sections")?.split(",") ?? Object.keys(sections);
for (const [name, section] of Object.entries(sections)) if (wanted.includes(name)) await section();
