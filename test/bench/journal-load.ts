// One load through a journal of its own, sealing included: a child of journal-bench.ts.
//
//   bun test/bench/journal-load.ts {"bytes":200,"inFlight":64,"logs":64,"appends":100000}
//
// Prints one line of JSON.

import { mkdtemp, rm, stat } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { batchOf, createLog, openCheckout, settled, thisCheckout } from "./journal-checkout.ts";
import { usageOf } from "./process-usage.ts";
import { quantile } from "./report.ts";

export interface JournalLoad {
  /** Of a batch. */
  readonly bytes: number;
  readonly inFlight: number;
  readonly logs: number;
  readonly appends: number;
  /** Appends are due at this rate, and timed from when they were due. Left out: as fast as they are taken. */
  readonly megabytesPerSecond?: number;
  /** Whose journal; default: this checkout's. */
  readonly root?: string;
}

export interface JournalFigures {
  readonly cpuSecondsAGb: number;
  readonly writtenBytesAByte: number;
  /** The same without the ballast, which a folder gets once. */
  readonly withoutBallast: number;
  readonly p50Ms: number;
  readonly p99Ms: number;
  readonly megabytesPerSecond: number;
  readonly peakMb: number;
}

async function run(load: JournalLoad): Promise<JournalFigures> {
  const dir = await mkdtemp(join(tmpdir(), "rivulet-journal-load-"));
  const opened = await openCheckout({ root: load.root ?? thisCheckout, dir });
  const { journal } = opened;
  const batch = batchOf(load.bytes);
  const logs = Array.from({ length: load.logs }, (_, i) => createLog(opened, i));
  const latencies: number[] = [];
  const apartMs = batch.length / 1_000 / (load.megabytesPerSecond ?? Infinity);
  const before = usageOf(process.pid);
  const startedAt = performance.now();
  let next = 0;
  const lane = async (): Promise<void> => {
    while (next < load.appends) {
      const i = next++;
      const due = apartMs === 0 ? performance.now() : startedAt + i * apartMs;
      if (due > performance.now()) await Bun.sleep(Math.ceil(due - performance.now()));
      await logs[i % logs.length].append(batch);
      latencies.push(performance.now() - due);
    }
  };
  await Promise.all(Array.from({ length: load.inFlight }, lane));
  const seconds = (performance.now() - startedAt) / 1_000;
  await settled(journal);
  const after = usageOf(process.pid);
  await journal.close();
  const ballast = await stat(join(dir, "ballast")).catch(() => ({ size: 0 }));
  await rm(dir, { recursive: true, force: true });
  const appended = load.appends * batch.length;
  const written = (after!.writtenBytes ?? Number.NaN) - (before!.writtenBytes ?? 0);
  return {
    cpuSecondsAGb: ((after!.cpuSeconds - before!.cpuSeconds) / appended) * 1e9,
    writtenBytesAByte: written / appended,
    withoutBallast: (written - ballast.size) / appended,
    p50Ms: quantile(latencies, 0.5),
    p99Ms: quantile(latencies, 0.99),
    megabytesPerSecond: appended / seconds / 1e6,
    peakMb: after!.peakMb,
  };
}

console.log(JSON.stringify(await run(JSON.parse(process.argv.at(-1)!) as JournalLoad)));
process.exit(0);
