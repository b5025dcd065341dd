// What history would save by going round the flat file: `bun run bench --only journal-adopt [--mb 280]`. Printed, never judged.
//
// The same entries of 1 MB go into a journal as appends that are sealed, and as a peer's blocks that are adopted. The difference is
// the most that adopting could take off each replica's cost in mirror-bench.ts.

import { randomBytes } from "node:crypto";
import { createSlabPool } from "../../src/bytes/slab-pool.ts";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { blocksOfEntries } from "../../src/journal/block.ts";
import { folderStore } from "../../src/journal/folder-store.ts";
import { entryKinds, type Journal, type LogEntry } from "../../src/journal/journal.ts";
import { openJournal } from "../../src/journal/open-journal.ts";
import { logIndex, offset, term, type LocalReplicaId } from "../../src/quantities.ts";
import { batchBytes, buildBatch } from "../../src/records/batch-builder.ts";
import { stampBatch } from "../../src/records/batch-layout.ts";
import { systemWorld as world } from "../../src/world.ts";
import { usageOf } from "./process-usage.ts";
import { openReport, type BenchRow } from "./report.ts";

const report = openReport("journal-adopt");
const pageEntries = 4;
const pages = Math.ceil(Number(report.flag("mb") ?? (report.smoke ? 1 : 280)) / pageEntries);
const slabs = createSlabPool();
const records = [{ key: null, value: randomBytes(1e6), headers: [], timestamp: 1 }];
const built = new Uint8Array(batchBytes(records));
buildBatch(built, records);

const rows: BenchRow[] = [];
for (let round = 0; round < (report.smoke ? 1 : 3); round += 1)
  rows.push(await measure("appended and sealed", append), await measure("adopted", adopt));
report.table(`${pages * pageEntries} MB into one log`, rows);

async function measure(way: string, write: typeof append): Promise<BenchRow> {
  const dir = mkdtempSync(join(tmpdir(), "rivulet-adopt-"));
  const journal = await openJournal({ world, store: folderStore({ dir, slabs }), slabs });
  const before = usageOf(process.pid);
  await write(journal, journal.createReplica({ logId: "bench/0", incarnation: 1 }));
  const after = usageOf(process.pid);
  await journal.close();
  rmSync(dir, { recursive: true });
  const bytes = pages * pageEntries * built.length;
  if (before === null || after === null) return { way };
  return {
    way,
    "CPU s/GB": (1e9 * (after.cpuSeconds - before.cpuSeconds)) / bytes,
    "written/byte": ((after.writtenBytes ?? Number.NaN) - (before.writtenBytes ?? 0)) / bytes,
  };
}

async function append(journal: Journal, replica: LocalReplicaId): Promise<void> {
  for (const entries of eachPage()) {
    const hardState = { term: term(1), vote: 1, commit: entries.at(-1)!.index };
    await journal.enqueue({ replica, entries, hardState });
  }
  while (journal.metrics()["files"] > 1) await Bun.sleep(20);
}

async function adopt(journal: Journal, replica: LocalReplicaId): Promise<void> {
  const { logStart: start, cleaned, epochs, lastTime } = journal.state(replica);
  const end = { index: pages * pageEntries, offset: pages * pageEntries };
  const head = { start, epochs, lastTime, cleaned: { ...cleaned, ...end } };
  const copy = journal.copies.receive(replica, head);
  for (const entries of eachPage()) await copy.add(blocksOfEntries(entries));
  if (!copy.isWhole) throw new Error("The copy is not whole");
}

/** Each page is borrowed until the next is asked for. */
function* eachPage(): Generator<LogEntry[]> {
  for (let page = 0; page < pages; page += 1) {
    const entries = Array.from({ length: pageEntries }, (_, at) =>
      entryAt(page * pageEntries + at),
    );
    yield entries;
    for (const { batch } of entries) batch!.release();
  }
}

function entryAt(baseOffset: number): LogEntry {
  const batch = slabs.allocate(built.length);
  batch.bytes.set(built);
  stampBatch(batch.bytes, 0, { baseOffset, leaderEpoch: 1 });
  const place = { index: logIndex(baseOffset + 1), term: term(1), baseOffset: offset(baseOffset) };
  const rest = { offsetCount: 1, time: 1, maxTimestamp: 1, meta: null };
  return { ...place, ...rest, kind: entryKinds.data, batch };
}
