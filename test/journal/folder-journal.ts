// A journal on real files, and a hand that damages them: for tests of what any journal promises (promises.test.ts).
//
// This file alone knows which journal that is. Batches are real ones, as the broker writes them; damage finds an entry
// by its bytes, whatever the file around it looks like.

import { mkdtempSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { crc32c } from "../../src/bytes/crc32c.ts";
import { createSlabPool } from "../../src/bytes/slab-pool.ts";
import { Fault } from "../../src/errors.ts";
import { entryKinds, type Journal, type LogEntry } from "../../src/journal/journal.ts";
import { folderStore } from "../../src/journal/folder-store.ts";
import { openJournal } from "../../src/journal/open-journal.ts";
import { logIndex, offset, term, type LocalReplicaId } from "../../src/quantities.ts";
import { batchBytes, buildBatch, type NewRecord } from "../../src/records/batch-builder.ts";
import { stampBatch } from "../../src/records/batch-layout.ts";
import { systemWorld as world, type World } from "../../src/world.ts";

export interface FolderSettings {
  /** A file is full at this many rows ... */
  readonly fileRowsMax?: number;
  /** ... or bytes. */
  readonly fileBytesMax?: number;
  readonly freeBytesMin?: number;
  readonly world?: World;
  readonly onCatalogueFault?: (fault: Error) => void;
}

export interface AppendPlan {
  readonly count: number;
  /** Of each record's value; default 200. */
  readonly bytes?: number;
  /** Of the records; default: the entry's index. */
  readonly timestamp?: number;
}

/** Waits for what the journal does by itself: 10 s on an idle thread. It counts looks and not time, for beside twenty nodes on a
 *  crowded machine each turn of the event loop took a second, and so did each step of what is waited for. */
export async function until(holds: () => boolean): Promise<void> {
  for (let looks = 1; !holds(); looks++) {
    if (looks > 2_000) throw new Error(`Waited in vain for ${String(holds)}`);
    await Bun.sleep(5);
  }
}

export class FolderJournal {
  readonly dir: string;
  readonly #settings: FolderSettings;
  readonly slabs = createSlabPool();
  journal!: Journal;

  /** `dir`: an empty folder; left out: a temporary one. */
  constructor(
    settings: FolderSettings = {},
    dir = mkdtempSync(join(tmpdir(), "rivulet-journal-")),
  ) {
    this.dir = dir;
    this.#settings = settings;
  }

  async open(): Promise<Journal> {
    const store = folderStore({ dir: this.dir, slabs: this.slabs });
    const tests = { cacheBytesMax: 0, freeBytesMin: 0 };
    this.journal = await openJournal({
      world,
      store,
      slabs: this.slabs,
      ...tests,
      ...this.#settings,
    });
    return this.journal;
  }

  async restart(): Promise<Journal> {
    await this.journal.close();
    return await this.open();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.journal.close();
    rmSync(this.dir, { recursive: true, force: true });
  }

  create(logId: string): LocalReplicaId {
    return this.journal.createReplica({ logId, incarnation: 1 });
  }

  /** Entries of one record each, committed as they are written; resolves when all are durable. */
  async append(replica: LocalReplicaId, plan: AppendPlan): Promise<void> {
    const { lastIndex, nextOffset, logId } = this.journal.state(replica);
    const written = Array.from({ length: plan.count }, (_, i) => {
      const index = lastIndex + 1 + i;
      const value = valueOf(logId, index, plan.bytes);
      const timestamp = plan.timestamp ?? index;
      const entry = this.#entry({ index, baseOffset: nextOffset + i, value, timestamp });
      const hardState = { term: term(1), vote: 1, commit: logIndex(index) };
      const done = this.journal.enqueue({ replica, entries: [entry], hardState });
      entry.batch?.release();
      return done;
    });
    await Promise.all(written);
  }

  #entry(of: {
    readonly index: number;
    readonly baseOffset: number;
    readonly value: Uint8Array;
    readonly timestamp: number;
  }): LogEntry {
    const { index, baseOffset, value, timestamp } = of;
    const records: NewRecord[] = [{ key: null, value, headers: [], timestamp }];
    const batch = this.slabs.allocate(batchBytes(records));
    buildBatch(batch.bytes, records);
    stampBatch(batch.bytes, 0, { baseOffset, leaderEpoch: 1 });
    return {
      index: logIndex(index),
      term: term(1),
      kind: entryKinds.data,
      baseOffset: offset(baseOffset),
      offsetCount: 1,
      time: index,
      maxTimestamp: timestamp,
      meta: null,
      batch,
    };
  }

  /** Changes bytes of the entry on the disk, wherever they lie. The journal is closed meanwhile. */
  async damage(logId: string, index: number, bytes?: number): Promise<void> {
    await this.journal.close();
    const wanted = valueOf(logId, index, bytes).subarray(0, 32);
    let found = 0;
    for (const name of readdirSync(this.dir, { recursive: true, encoding: "utf8" })) {
      const file = join(this.dir, name);
      if (!statSync(file).isFile()) continue;
      const content = readFileSync(file);
      for (let at = content.indexOf(wanted); at >= 0; at = content.indexOf(wanted, at + 1)) {
        content.fill(0xff, at, at + 16);
        found += 1;
      }
      if (found > 0) writeFileSync(file, content);
    }
    if (found === 0) throw new Error(`Entry ${index} of ${logId} is nowhere in ${this.dir}`);
    await this.open();
  }

  /** Resolves when a file was full and all such are sealed. */
  async sealed(): Promise<void> {
    await until(() => {
      const names = readdirSync(this.dir, { recursive: true, encoding: "utf8" });
      const flat = names.filter((name) => name.startsWith("wal-"));
      return names.some((name) => /^segments.*\.db$/.test(name)) && flat.length === 2;
    });
  }

  /** Bytes of all files but the ballast, which holds no entry. */
  usedBytes(): number {
    const names = readdirSync(this.dir, { recursive: true, encoding: "utf8" });
    const files = names.filter((name) => name !== "ballast");
    return files.reduce((sum, name) => sum + sizeOf(join(this.dir, name)), 0);
  }

  /** Indexes of the entries from an index on, as far as they are served; what stops them, last. */
  async read(replica: LocalReplicaId, from: number): Promise<(number | string)[]> {
    const found: (number | string)[] = [];
    const { lastIndex } = this.journal.state(replica);
    for (let next = from; next <= lastIndex;) {
      const range = { from: { index: logIndex(next) }, endIndex: logIndex(lastIndex + 1) };
      try {
        const page = await this.journal.read({ replica, ...range, maxBytes: 1e6, dataOnly: false });
        found.push(...page.entries.map(({ index }) => index));
        next += page.entries.length;
        page.release();
      } catch (thrown) {
        if (!(thrown instanceof Fault)) throw thrown;
        return [...found, thrown.code];
      }
    }
    return found;
  }
}

/** 0 for a file that was deleted meanwhile. */
const sizeOf = (file: string): number => statSync(file, { throwIfNoEntry: false })?.size ?? 0;

/** Bytes that no other entry has. */
function valueOf(logId: string, index: number, bytes = 200): Uint8Array {
  const value = new Uint8Array(bytes);
  let state = crc32c(new TextEncoder().encode(`${logId} ${index}`));
  for (let i = 0; i < bytes; i++) {
    state = (Math.imul(state, 1_664_525) + 1_013_904_223) >>> 0;
    value[i] = state >>> 24;
  }
  return value;
}
