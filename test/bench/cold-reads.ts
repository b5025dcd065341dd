// Reads with nothing of the files in memory: through a journal, and the disk alone.

import { closeSync, openSync, readSync } from "node:fs";
import type { Journal } from "../../src/journal/journal.ts";
import { logIndex, type LocalReplicaId } from "../../src/quantities.ts";
import { usageOf } from "./process-usage.ts";
import { quantile } from "./report.ts";

interface ColdLog {
  readonly journal: Journal;
  readonly replica: LocalReplicaId;
  /** How many are read, from the first on. */
  readonly entries: number;
  /** Paths of the files that hold them. */
  readonly files: readonly string[];
}

interface Reading {
  readonly mbPerSecond: number;
  readonly cpuSecondsAGb: number;
}

/** Medians of alternating rounds. */
export async function coldReads(
  log: ColdLog,
  rounds: number,
): Promise<Record<"journal" | "disk", Reading>> {
  // What a node reads that has run for a while: the first pass compiles the code.
  await readLog(log);
  const found = { journal: [] as Reading[], disk: [] as Reading[] };
  for (let round = 0; round < rounds; round++) {
    forget(log.files);
    found.journal.push(await measured(() => readLog(log)));
    forget(log.files);
    found.disk.push(await measured(() => Promise.resolve(readFiles(log.files))));
  }
  return { journal: medians(found.journal), disk: medians(found.disk) };
}

function medians(readings: readonly Reading[]): Reading {
  const median = (name: keyof Reading): number =>
    quantile(
      readings.map((one) => one[name]),
      0.5,
    );
  return { mbPerSecond: median("mbPerSecond"), cpuSecondsAGb: median("cpuSecondsAGb") };
}

/** Lets the system's copy of these files go. */
function forget(files: readonly string[]): void {
  for (const file of files)
    Bun.spawnSync(["dd", `if=${file}`, "iflag=nocache", "count=0"], { stderr: "ignore" });
}

async function measured(read: () => Promise<number>): Promise<Reading> {
  const before = usageOf(process.pid)!.cpuSeconds;
  const start = performance.now();
  const bytes = await read();
  const seconds = (performance.now() - start) / 1_000;
  const cpuSeconds = usageOf(process.pid)!.cpuSeconds - before;
  return { mbPerSecond: bytes / seconds / 1e6, cpuSecondsAGb: (cpuSeconds / bytes) * 1e9 };
}

/** 1 MB at a time. */
async function readLog({ journal, replica, entries }: ColdLog): Promise<number> {
  const endIndex = logIndex(entries + 1);
  const bounds = { replica, endIndex, maxBytes: 1 << 20, dataOnly: true };
  let bytes = 0;
  for (let next = 1; next < endIndex;) {
    const page = await journal.read({ ...bounds, from: { index: logIndex(next) } });
    for (const { batch } of page.entries) bytes += batch?.bytes.length ?? 0;
    next = page.entries.at(-1)!.index + 1;
    page.release();
  }
  return bytes;
}

function readFiles(files: readonly string[]): number {
  const into = new Uint8Array(1 << 20);
  let bytes = 0;
  for (const file of files) {
    const fd = openSync(file, "r");
    for (let read = 1; read > 0; bytes += read) read = readSync(fd, into, 0, into.length, null);
    closeSync(fd);
  }
  return bytes;
}
