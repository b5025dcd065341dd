// What sealed data and idle logs cost: `bun run bench --only journal-sealed`. Figures are printed, never judged.
//
//   reads     512 MB of one log (--mb), every sum checked, with nothing of the files in memory; beside it the disk alone, which
//             reads the same files in the same run. Rounds alternate; medians
//   memory    of a process that opened a journal of 10,000 logs (--logs), and of one that opened 100,000 segments (--segments),
//             each beside the same process with one of them
//
// Left to others: loads and commits (journal-bench.ts), the start of a node (node-bench.ts).

import { mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { openCatalogue } from "../../src/journal/catalogue.ts";
import { folderSegments } from "../../src/journal/folder-store.ts";
import type { LivingLog } from "../../src/journal/segments.ts";
import { FolderJournal, until } from "../journal/folder-journal.ts";
import { coldReads } from "./cold-reads.ts";
import { usageOf } from "./process-usage.ts";
import { openReport } from "./report.ts";

const report = openReport("journal-sealed");
const sizeOf = (name: string, full: number, smoke: number): number =>
  Number(report.flag(name) ?? (report.smoke ? smoke : full));

const megabytes = sizeOf("mb", 512, 4);
const rounds = report.smoke ? 1 : 3;
const entryBytes = 64_000;

async function readTable(): Promise<void> {
  await using bench = new FolderJournal({ fileBytesMax: Math.min(megabytes / 8, 64) * 1e6 });
  await bench.open();
  const replica = bench.create("bench/0");
  const count = Math.ceil((megabytes * 1e6) / entryBytes / 32);
  for (let i = 0; i < count; i++) await bench.append(replica, { count: 32, bytes: entryBytes });
  const folder = join(bench.dir, "segments");
  const { journal } = bench;
  await until(() => journal.metrics()["files"] <= 1);
  const files = readdirSync(folder).map((name) => join(folder, name));
  const found = await coldReads({ journal, replica, entries: count * 32, files }, rounds);
  const rows = Object.entries(found).map(([what, reading]) => ({
    read: what === "journal" ? "through the journal" : "the disk alone",
    "MB/s": reading.mbPerSecond,
    "CPU s a GB": reading.cpuSecondsAGb,
  }));
  report.table(`Cold reads of ${megabytes} MB that are sealed, entries of 64 KB`, rows);
}

const nameOf = (log: number) => ({ log, logId: `0123456789abcdef/${log}` });

/** Makes a folder, which another process opens. */
const folders = {
  async logs(dir: string, count: number): Promise<void> {
    const bench = new FolderJournal({}, dir);
    await bench.open();
    const logs = Array.from({ length: count }, (_, i) => bench.create(nameOf(i).logId));
    await Promise.all(logs.map((replica) => bench.append(replica, { count: 1 })));
    await bench.journal.close();
  },
  /** Of ten logs or more, a thousand at least. The catalogue knows them: nobody looks into one before it is read. */
  segments(dir: string, count: number): Promise<void> {
    mkdirSync(join(dir, "segments"));
    const catalogue = openCatalogue(join(dir, "catalogue.db"));
    const heads = Array.from({ length: count }, (_, i) => {
      const name = `${String(i + 1).padStart(10, "0")}-1`;
      writeFileSync(join(dir, "segments", `${name}.db`), "");
      const run = Math.floor(i / logsOfSegments) * 100;
      const range = { firstIndex: run + 1, lastIndex: run + 100, firstOffset: run };
      const rest = { nextOffset: run + 100, maxTimestamp: 1, lastTerm: 1, bytes: 1e6 };
      const spans = [{ id: 1, ...nameOf(i % logsOfSegments), ...range, ...rest }];
      return { name, merges: 0, states: [], spans };
    });
    catalogue.enter(heads);
    catalogue.close();
    return Promise.resolve();
  },
} as const;

const logsOfSegments = 1_000;

/** What the other process does before it tells its memory. */
const opened = {
  async logs(dir: string): Promise<void> {
    await new FolderJournal({}, dir).open();
  },
  async segments(dir: string, count: number): Promise<void> {
    const logs = Array.from({ length: Math.min(count, logsOfSegments) }, (_, i): LivingLog => {
      const sealedIndex = Math.ceil((count - i) / logsOfSegments) * 100;
      return { ...nameOf(i), firstIndex: 1, stateIndex: 0, sealedIndex };
    });
    const { damage } = await folderSegments(dir).open(logs);
    if (damage.length > 0) throw new Error(`Segments are missing: ${JSON.stringify(damage[0])}`);
  },
} as const;

type Held = keyof typeof folders;

async function memoryOf(what: Held, count: number): Promise<number> {
  const dir = mkdtempSync(join(tmpdir(), "rivulet-journal-memory-"));
  await folders[what](dir, count);
  const command = [
    process.execPath,
    import.meta.path,
    "--no-conditions",
    "--open",
    what,
    "--in",
    dir,
  ];
  const child = Bun.spawnSync([...command, "--count", String(count)], { stderr: "inherit" });
  rmSync(dir, { recursive: true });
  return Number(child.stdout.toString());
}

async function memoryTable(): Promise<void> {
  const rows = [];
  for (const [what, count] of [
    ["logs", sizeOf("logs", 10_000, 10)],
    ["segments", sizeOf("segments", 100_000, 10)],
  ] as const) {
    const [one, many] = [await memoryOf(what, 1), await memoryOf(what, count)];
    rows.push({ open: `${count} ${what}`, "MB with one": one, "MB with all": many });
  }
  report.table("Memory of a process that opened a journal", rows);
}

const held = report.flag("open") as Held | null;
if (held === null) {
  await readTable();
  await memoryTable();
} else {
  await opened[held](report.flag("in")!, Number(report.flag("count")));
  Bun.gc(true);
  console.log(usageOf(process.pid)!.rssMb);
  process.exit(0);
}
