// A journal that nobody writes to: a child of journal-compare.ts. Prints one line of JSON.
//
//   bun test/bench/journal-at-rest.ts TASK CHECKOUT FOLDER COUNT

import { readdirSync, statSync } from "node:fs";
import { join } from "node:path";
import { coldReads } from "./cold-reads.ts";
import { batchOf, createLog, openCheckout, settled } from "./journal-checkout.ts";
import { usageOf } from "./process-usage.ts";

const [task, root, dir, count] = process.argv.slice(2);
const opened = await openCheckout({ root, dir });
const { journal } = opened;

function residentMb(): number {
  Bun.gc(true);
  return usageOf(process.pid)!.rssMb;
}

const tasks = {
  /** Logs of one committed entry. */
  async create(logs: number) {
    const batch = batchOf(200);
    const all = Array.from({ length: logs }, (_, i) => createLog(opened, i));
    await Promise.all(all.map((log) => log.append(batch, 1)));
    return {};
  },
  async idle(seconds: number) {
    const atFirst = residentMb();
    await Bun.sleep(seconds * 1_000);
    return { "MB when open": atFirst, "MB later": residentMb() };
  },
  /** Idle after a file was filled and sealed. */
  async sealed(seconds: number): Promise<object> {
    const { append } = createLog(opened, -1);
    const batch = batchOf(1_000_000);
    for (let i = 0; i < 80; i++) await append(batch);
    return await tasks.idle(seconds);
  },
  /** Entries of 64 KB. More are written behind them, so that they are sealed and out of the cache. */
  async cold(entries: number) {
    const { replica, append } = createLog(opened, 0);
    const batch = batchOf(64_000);
    for (let i = 0; i < entries + 1_200; i += 32)
      await Promise.all(Array.from({ length: 32 }, () => append(batch)));
    await settled(journal);
    const names = readdirSync(dir, { recursive: true, encoding: "utf8" });
    const files = names.map((name) => join(dir, name)).filter((file) => statSync(file).size > 32e6);
    const found = await coldReads({ journal, replica, entries, files }, 3);
    return {
      "MB/s": found.journal.mbPerSecond,
      "CPU s a GB": found.journal.cpuSecondsAGb,
      "disk MB/s": found.disk.mbPerSecond,
      "% of the disk": (100 * found.journal.mbPerSecond) / found.disk.mbPerSecond,
    };
  },
};

console.log(JSON.stringify(await tasks[task as keyof typeof tasks](Number(count))));
await journal.close();
process.exit(0);
