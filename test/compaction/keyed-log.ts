// One log of keyed records in the real journal, over a simulated disk and in virtual time, beside its model.

import { joinBytes } from "../../src/bytes/join.ts";
import { createSlabPool, privateSlice } from "../../src/bytes/slab-pool.ts";
import { entryKinds, type CleaningPolicy, type Journal } from "../../src/journal/journal.ts";
import { openJournal } from "../../src/journal/open-journal.ts";
import { localReplicaId, logIndex, offset, term } from "../../src/quantities.ts";
import { compressBatch } from "../records/samples.ts";
import {
  maxTimestampAt,
  nextOffsetAt,
  stampBatch,
  type Codec,
} from "../../src/records/batch-layout.ts";
import {
  buildControlBatch,
  controlBatchBytes,
  type MarkerType,
} from "../../src/records/control-batch.ts";
import { SimulatedStore } from "../journal/simulated-store.ts";
import { Stream } from "../world/random.ts";
import { ProcessWorld, VirtualTime } from "../world/virtual-time.ts";
import { CompactionModel, recordsOf, type ModelRecord } from "./model.ts";

export type Pair = readonly [key: string | null, value: string | null];

const bytesOf = (text: string | null) => (text === null ? null : Buffer.from(text));

/** With `producer` it is part of a transaction. */
export function keyedBatch(
  pairs: readonly Pair[],
  of: { readonly timestamp: number; readonly codec?: Codec; readonly producer?: number },
): Uint8Array {
  const { timestamp, codec = "none", producer: id } = of;
  const records = pairs.map(([key, value], i) => ({
    key: bytesOf(key),
    value: bytesOf(value),
    headers: [],
    timestamp: timestamp - (i % 2),
  }));
  const options =
    id === undefined ? {} : { transactional: true, producer: { id, epoch: 0, baseSequence: 0 } };
  return compressBatch(records, codec, options);
}

export function markerBatch(producerId: number, type: MarkerType): Uint8Array {
  const bytes = new Uint8Array(controlBatchBytes);
  buildControlBatch(bytes, {
    type,
    producerId,
    producerEpoch: 0,
    coordinatorEpoch: 0,
    timestamp: 1,
  });
  return bytes;
}

/** Everything is due at once, and tombstones stay. */
export const eagerPolicy: Omit<CleaningPolicy, "now" | "stableOffset"> = {
  endIndex: Infinity,
  dirtyRatioMin: 0,
  lagMsMin: 0,
  lagMsMax: Infinity,
  tombstoneMs: Infinity,
  fewBytesWaitMs: 0,
  keyBytesMax: 1e6,
};

export class KeyedLog {
  readonly replica = localReplicaId(0);
  readonly model: CompactionModel;
  readonly time: VirtualTime;
  readonly #random: Stream;
  store: SimulatedStore;
  journal!: Journal;
  world!: ProcessWorld;

  /** `beside`: another node's replica of the same log. */
  constructor(seed = 1, beside?: KeyedLog) {
    this.model = beside?.model ?? new CompactionModel();
    this.time = beside?.time ?? new VirtualTime();
    this.#random = new Stream(seed, "disk");
    this.store = new SimulatedStore({
      random: () => this.#random.next(),
      delay: () => new Promise((done) => this.world.setTimer(this.#random.next() * 4, done)),
    });
    this.#open();
    this.journal.createReplica({ logId: "table/0", incarnation: 1 });
    this.wait(this.journal.enqueue({ replica: this.replica, hardState: committed(0) }));
  }

  get state() {
    return this.journal.state(this.replica);
  }

  /** `meanwhile` has the store before the journal is opened again. */
  crash(meanwhile?: (store: SimulatedStore) => Promise<unknown>): void {
    this.world.kill();
    this.store = this.store.crash("power");
    if (meanwhile !== undefined) {
      this.world = new ProcessWorld(this.time, this.#random);
      this.wait(meanwhile(this.store));
    }
    this.#open();
  }

  wait<T>(promise: T | Promise<T>): T {
    const outcomes: PromiseSettledResult<T>[] = [];
    void Promise.allSettled([promise]).then((all) => outcomes.push(...all));
    if (!this.time.runUntil(() => outcomes.length > 0, 60_000)) throw new Error("It never settles");
    if (outcomes[0].status === "rejected") throw outcomes[0].reason;
    return outcomes[0].value;
  }

  put(...pairs: readonly Pair[]): void {
    this.append([keyedBatch(pairs, { timestamp: this.world.now() })]);
  }

  /** One committed entry, and a state that covers it; without batches a no-op. */
  append(batches: readonly Uint8Array[]): void {
    const { replica, lastIndex, nextOffset: baseOffset } = this.state;
    let next: number = baseOffset;
    for (const batch of batches) {
      stampBatch(batch, 0, { baseOffset: next, leaderEpoch: 1 });
      next = nextOffsetAt(batch, 0);
      this.model.append(batch);
    }
    const index = logIndex(lastIndex + 1);
    const entry = {
      index,
      term: term(1),
      kind: batches.length === 0 ? entryKinds.noop : entryKinds.data,
      baseOffset,
      offsetCount: next - baseOffset,
      time: this.world.now(),
      maxTimestamp: Math.max(-1, ...batches.map((batch) => maxTimestampAt(batch, 0))),
      meta: null,
      batch: batches.length === 0 ? null : privateSlice(joinBytes(batches)),
    };
    const state = { index, number: 0, last: true, bytes: Uint8Array.of(1) };
    this.wait(
      this.journal.enqueue({ replica, entries: [entry], hardState: committed(index), state }),
    );
  }

  /** One pass; false when none was due. */
  async pass(given: Partial<CleaningPolicy> = {}): Promise<boolean> {
    const { cleaner } = this.journal;
    const { stableOffset } = this.model;
    const policy = { ...eagerPolicy, now: this.world.now(), stableOffset, ...given };
    const endIndex = await cleaner.due(this.replica, policy);
    if (endIndex !== null) await cleaner.clean(this.replica, { ...policy, endIndex });
    return endIndex !== null;
  }

  /** Passes until none is due; returns the offsets that are left. */
  clean(given: Partial<CleaningPolicy> = {}): number[] {
    for (let passes = 0; this.wait(this.pass(given)); passes++)
      if (passes > 1_000) throw new Error("It stays due for ever");
    return this.pages().flatMap((page) => page.map((record) => record.offset));
  }

  /** As a consumer reads it: each page from the offset behind the last record. */
  pages(maxBytes = 1_000): ModelRecord[][] {
    const { replica, logStart, nextOffset, lastIndex } = this.state;
    const bounds = { replica, endIndex: logIndex(lastIndex + 1), maxBytes, dataOnly: true };
    const pages: ModelRecord[][] = [];
    for (let next: number = logStart.offset; next < nextOffset;) {
      const from = { offset: offset(next) };
      const read = this.wait(this.journal.read({ ...bounds, from }));
      const records = read.entries.flatMap(({ batch }) => recordsOf(batch!.bytes));
      read.release();
      const page = records.filter((record) => record.offset >= from.offset);
      if (page.length === 0) throw new Error(`A consumer would ask for ${next} for ever`);
      pages.push(page);
      next = page.at(-1)!.offset + 1;
    }
    return pages;
  }

  check(): void {
    const { logStart, nextOffset: end, damage } = this.state;
    this.model.check("the log", this.pages().flat(), { start: logStart.offset, end });
    if (damage.length > 0) throw new Error(`Nothing was harmed, but: ${damage[0].detail}`);
  }

  #open(): void {
    const world = (this.world = new ProcessWorld(this.time, this.#random));
    const sizes = {
      fileRowsMax: 60,
      cleanedFileBytes: 400,

      freeBytesMin: 0,
      mendedLogBytesMin: 0,
    };
    this.journal = this.wait(
      openJournal({ world, store: this.store, slabs: createSlabPool(), ...sizes }),
    );
  }
}

export const committed = (index: number) => ({ term: term(1), vote: 0, commit: logIndex(index) });
