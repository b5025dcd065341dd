// Sealed data against a model that is an array a log: random jobs, merges, drops, crashes and lost catalogues. A seed that
// fails is printed; SEEDS=n runs n of them.

import { expect, setDefaultTimeout, test } from "bun:test";
import type { LogEntry } from "../../src/journal/journal.ts";
import type { LivingLog, SealRange } from "../../src/journal/segments.ts";
import { flatFile, oneEntry, rowsOf } from "./flat-file.ts";
import { libsqlBench, memoryBench, simulatedBench, type SegmentsBench } from "./segments-bench.ts";

// Real files and Workers on a machine that others use too.
setDefaultTimeout(30_000);

const seeds = Number(process.env["SEEDS"] ?? 20);
const steps = 40;
const go = (): Promise<void> => Promise.resolve();

interface ModelLog {
  readonly log: number;
  readonly logId: string;
  /** All entries that were ever written; entry n stands at n - 1. */
  readonly entries: LogEntry[];
  sealedIndex: number;
  firstIndex: number;
}

class Run {
  readonly #bench: SegmentsBench;
  readonly #logs = new Map<number, ModelLog>();
  #state: number;
  #files = 0;
  #lastLog = 0;

  constructor(bench: SegmentsBench, seed: number) {
    this.#bench = bench;
    this.#state = seed;
  }

  /** An integer below n. */
  #below(n: number): number {
    this.#state = (Math.imul(this.#state, 1_103_515_245) + 12_345) >>> 0;
    return Math.floor((this.#state / 2 ** 32) * n);
  }

  #some(): ModelLog | undefined {
    return [...this.#logs.values()][this.#below(this.#logs.size)];
  }

  async all(): Promise<void> {
    await this.#bench.segments.open([]);
    for (let step = 0; step < steps; step++) {
      await this.#step(this.#below(12));
      const log = this.#some();
      if (log !== undefined) await this.#compare(log);
    }
    for (const log of this.#logs.values()) await this.#compare(log);
    for (const log of this.#logs.values()) await this.#end(log);
    expect(this.#bench.files()).toEqual([]);
  }

  #step(choice: number): Promise<void> {
    if (choice < 6) return this.#seal();
    if (choice < 8) return this.#merge();
    if (choice < 10) return this.#trim();
    return choice === 10 ? this.#drop() : this.#restart();
  }

  /** A flat file with the next entries of some logs; the last of them may not be committed yet. */
  async #seal(): Promise<void> {
    while (this.#logs.size < 3) this.#create();
    const ranges: SealRange[] = [];
    const rows = [...this.#logs.values()].flatMap((log) => {
      if (this.#below(3) === 0) return [];
      const fresh = Array.from({ length: 1 + this.#below(30) }, () => this.#next(log));
      const firstIndex = log.sealedIndex + 1;
      const lastIndex = log.entries.length - this.#below(log.entries.length - log.sealedIndex);
      ranges.push({ ...nameOf(log), firstIndex, lastIndex, states: [] });
      const written = log.entries.slice(log.sealedIndex, log.entries.length - fresh.length);
      return rowsOf(log.log, [...written, ...fresh]);
    });
    const name = `wal-${++this.#files}`;
    this.#bench.putFlat(name, flatFile([rows]));
    const { damage } = await this.#bench.segments.write(
      { files: [{ name, endNumber: 2 }], logs: ranges },
      go,
    );
    expect(damage).toEqual([]);
    // After a crash before the row `sealed`, the same entries are sealed again.
    if (this.#below(4) > 0)
      for (const { log, lastIndex } of ranges) this.#logs.get(log)!.sealedIndex = lastIndex;
  }

  #create(): void {
    const log = ++this.#lastLog;
    this.#logs.set(log, { log, logId: `t/${log}`, entries: [], sealedIndex: 0, firstIndex: 1 });
  }

  #next({ entries }: ModelLog): LogEntry {
    const last = entries.at(-1);
    const index = entries.length + 1;
    const baseOffset = last === undefined ? 0 : last.baseOffset + last.offsetCount;
    const kind = this.#below(8) === 0 ? 1 : 0;
    const bytes = this.#below(6) === 0 ? this.#below(100_000) + 1 : this.#below(2_000) + 1;
    const plan = { index, baseOffset, kind, bytes, offsetCount: 1 + this.#below(3) } as const;
    const entry = oneEntry({
      ...plan,
      term: 1 + (index >> 4),
      maxTimestamp: kind === 1 ? -1 : index,
    });
    entries.push(entry);
    return entry;
  }

  async #merge(): Promise<void> {
    await this.#bench.segments.merge(this.#below(2) === 0 ? 1e9 : 300_000, go);
  }

  async #trim(): Promise<void> {
    const log = this.#some();
    if (log === undefined) return;
    log.firstIndex += this.#below(log.sealedIndex - log.firstIndex + 2);
    await this.#bench.segments.drop([{ ...log, stateIndex: 0 }]);
  }

  async #drop(): Promise<void> {
    const log = this.#some();
    if (log !== undefined && this.#below(3) === 0) await this.#end(log);
  }

  async #end(log: ModelLog): Promise<void> {
    this.#logs.delete(log.log);
    await this.#bench.segments.drop([{ log: log.log, firstIndex: Infinity, stateIndex: 0 }]);
  }

  async #restart(): Promise<void> {
    const lose = this.#below(2) === 0;
    await this.#bench.restart((folder) => lose && folder.loseCatalogue());
    const living = [...this.#logs.values()].map((log): LivingLog => ({ ...log, stateIndex: 0 }));
    const { damage } = await this.#bench.segments.open(living);
    expect(damage).toEqual([]);
  }

  async #compare(log: ModelLog): Promise<void> {
    const { segments } = this.#bench;
    const { firstIndex, sealedIndex, entries } = log;
    if (firstIndex > sealedIndex) return;
    const end = sealedIndex + 1;
    const from = firstIndex + this.#below(end - firstIndex);
    const byOffset = this.#below(2) === 0 && entries[from - 1].offsetCount > 0;
    const place = byOffset ? { offset: entries[from - 1].baseOffset } : { index: from };
    const bounds = { endIndex: end, maxBytes: 1 + this.#below(200_000), dataOnly: false };
    const page = await segments.read({ ...nameOf(log), from: place, ...bounds });
    expect(page.damage).toBeNull();
    expect(page.nextIndex).toBe(from + page.entries.length);
    expect(page.entries.length).toBeGreaterThan(0);
    expect(page.entries.map(plain)).toEqual(entries.slice(from - 1, page.nextIndex - 1).map(plain));
    const timestamp = this.#below(end);
    const wanted = { timestamp, fromIndex: from, endIndex: end };
    const found = await segments.find(nameOf(log), wanted);
    const expected = entries.find(
      ({ index, maxTimestamp }) => index >= from && index < end && maxTimestamp >= timestamp,
    );
    expect(found?.index).toBe(expected?.index);
  }
}

const nameOf = ({ log, logId }: ModelLog): { log: number; logId: string } => ({ log, logId });

const plain = ({ batch, ...rest }: LogEntry): object => ({
  ...rest,
  hash: batch === null ? null : Bun.hash(batch.bytes),
});

async function runSeed(make: () => SegmentsBench, seed: number): Promise<void> {
  const bench = make();
  try {
    await new Run(bench, seed).all();
  } catch (error) {
    throw new Error(`Seed ${seed}: ${error instanceof Error ? error.message : String(error)}`, {
      cause: error,
    });
  } finally {
    await bench.sweep();
  }
}

test(`${seeds} random lives of segments in memory`, async () => {
  for (let seed = 1; seed <= seeds; seed++) await runSeed(memoryBench, seed);
}, 60_000);

test(`${seeds} random lives of simulated segments`, async () => {
  for (let seed = 1; seed <= seeds; seed++)
    await runSeed(() => simulatedBench(2 + (seed % 4)), seed);
}, 60_000);

test("two random lives of segments on libSQL", async () => {
  for (const seed of [101, 102]) await runSeed(libsqlBench, seed);
});
