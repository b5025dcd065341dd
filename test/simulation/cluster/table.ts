// A compacted topic on a simulated cluster: keys are written and deleted, and every replica cleans when it pleases.
//
// Promise: whenever a replica is read, it has the newest record of each key and no deleted key; after healing each is
// cleaned down to exactly these. Tombstones last a moment and files are tiny, so that whoever was away needs a copy of
// many pages. Left to others: what must hold (compaction/model.ts).

import { createSlabPool } from "../../../src/bytes/slab-pool.ts";
import { Fault } from "../../../src/errors.ts";
import type { Partition } from "../../../src/partition/partition.ts";
import { eagerPolicy, keyedBatch, type Pair } from "../../compaction/keyed-log.ts";
import { CompactionModel, recordsOf, type ModelRecord } from "../../compaction/model.ts";
import type { Stream } from "../../world/random.ts";
import type { VirtualTime } from "../../world/virtual-time.ts";
import { GroupInvariants } from "./group-invariants.ts";
import type { Group, SimulatedNode } from "./node.ts";
import { Placement } from "./placement.ts";
import { Violation } from "./violation.ts";

export interface TableParts {
  readonly time: VirtualTime;
  readonly nodes: ReadonlyMap<number, SimulatedNode>;
  readonly random: Stream;
  readonly fail: (error: unknown) => void;
}

export class Table {
  readonly logId = "table/0";
  readonly model = new CompactionModel();
  readonly #parts: TableParts;
  readonly #slabs = createSlabPool();
  readonly #cleaning = new Set<Partition>();
  #isHealed = false;
  #deletedBefore = 0;
  /** A majority has lost what was committed: offsets mean other records since. */
  #isLost = false;

  constructor(parts: TableParts) {
    this.#parts = parts;
  }

  /** Returns its Raft group, on the first three nodes. */
  start(): Group {
    const { random, time, nodes } = this.#parts;
    this.#every(10, (_, partition) => this.#write(partition));
    this.#every(random.pick([100, 400]), (node, partition) => this.#cleanOnce(node, partition));
    this.#every(200, (node, partition) => this.#read(node, partition));
    this.#every(300, (_, { replica }) => replica.leader(1_000));
    this.#every(300, async (node) => node.saveStates());
    if (random.chance(0.3)) this.#every(1_000, (_, partition) => this.#delete(partition));
    const invariants = new GroupInvariants(this.logId, {
      now: () => time.wall,
      onLost: () => void (this.#isLost = true),
    });
    invariants.log.onDecided = ({ batch }) => this.model.append(batch?.bytes ?? new Uint8Array(0));
    return { placement: new Placement(this.logId, [...nodes.keys()].slice(0, 3)), invariants };
  }

  heal(): void {
    this.#isHealed = true;
  }

  /** Cleans the node's replica to the end and compares it with the model. False: it is damaged. */
  async finish(node: SimulatedNode): Promise<boolean> {
    const partition = node.partition(this.logId)!;
    let left = "";
    for (let round = 0; round < 20; round += 1) {
      await node.clean(partition, { ...eagerPolicy, tombstoneMs: -Infinity }).catch(unlessBug);
      const found = await this.#read(node, partition);
      if (found === null || partition.replica.damaged) return false;
      left = found.map(({ offset }) => offset).join();
      const wanted = this.model.compacted(partition.bounds().logStartOffset);
      if (this.#isLost || left === wanted.join()) return true;
      await this.#parts.time.sleep(400);
    }
    throw new Violation("liveness", `node ${node.id} does not clean its table: ${left}`);
  }

  /** On some node, again and again. */
  #every(ms: number, act: (node: SimulatedNode, partition: Partition) => Promise<unknown>): void {
    const { time, nodes, random, fail } = this.#parts;
    time.after(random.next() * 2 * ms, () => {
      const node = random.pick([...nodes.values()]);
      const partition = node.paused ? null : node.partition(this.logId);
      if (partition !== null) act(node, partition).catch(unlessBug).catch(fail);
      this.#every(ms, act);
    });
  }

  async #write(partition: Partition): Promise<void> {
    const { random, time } = this.#parts;
    if (this.#isHealed || !partition.replica.ready) return;
    const pairs = Array.from({ length: random.between(1, 4) }, (): Pair => [
      `k${random.below(random.pick([5, 60]))}`,
      random.chance(0.3) ? null : `v${random.below(1e6)}`,
    ]);
    const bytes = keyedBatch(pairs, { timestamp: Math.floor(time.wall) });
    const batch = this.#slabs.allocate(bytes.length);
    batch.bytes.set(bytes);
    await partition.append({ batch, acks: "all" });
    batch.release();
  }

  async #delete(partition: Partition): Promise<void> {
    if (this.#isHealed || !partition.replica.ready) return;
    const before = this.#parts.random.below(partition.bounds().highWatermark);
    this.#deletedBefore = Math.max(this.#deletedBefore, before);
    await partition.deleteRecords(before);
  }

  async #cleanOnce(node: SimulatedNode, partition: Partition): Promise<void> {
    if (this.#isHealed || this.#cleaning.has(partition)) return;
    const keyBytesMax = this.#parts.random.pick([500, 1e6, 1e6]);
    this.#cleaning.add(partition);
    await node
      .clean(partition, { ...eagerPolicy, tombstoneMs: 50, keyBytesMax })
      .finally(() => this.#cleaning.delete(partition));
  }

  /** Null: the replica refuses. */
  async #read(node: SimulatedNode, partition: Partition): Promise<ModelRecord[] | null> {
    const { logStartOffset: start, highWatermark: end } = partition.bounds();
    if (start > this.#deletedBefore)
      throw new Violation("newest record", `nobody deleted up to ${start}`);
    const state = node.stored(partition);
    if (state === null) return null;
    const { cleaned } = state;
    const found: ModelRecord[] = [];
    for (let offset = start; offset < end; offset = found.at(-1)!.offset + 1) {
      const page = await partition.fetch({ offset, maxBytes: 2_000, consistency: "local" });
      if (!page.ok) return null;
      const records = page.batches.flatMap(recordsOf).filter((one) => one.offset >= offset);
      page.release();
      if (records.length === 0 && state.cleaned !== cleaned) return found;
      if (records.length === 0) throw new Violation("holes", `nothing was read at ${offset}`);
      found.push(...records);
    }
    // The model learns of a record when some replica applies it.
    if (this.#isLost || end > this.model.records.length) return found;
    const who = `${this.logId} on node ${node.id}`;
    const below = found.filter(({ offset }) => offset < end);
    // A reader that takes longer than delete.retention.ms may miss a tombstone, as in Kafka.
    if (state.cleaned !== cleaned || state.isBeingCleaned) this.model.checkRecords(who, below);
    else this.model.check(who, below, { start, end });
    return found;
  }
}

function unlessBug(error: unknown): void {
  if (!(error instanceof Fault)) throw error;
}
