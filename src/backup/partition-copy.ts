// One partition's part of a backup: what is new since the backup before, as objects.
//
//   log       | 0-4 | 5 committed | 6 aborted | 7-8 markers | 9 open | 10 committed | 11 marker |
//                                                           ^ stable                            ^ end
//   objects   | 0-4 | 5 |                                      tail  | 10 |
//
// Transactions end here, as for a mirror: committed records lose their producer, all else leaves a hole. What was open at the
// cut counts as aborted; the next backup reads from `stable` again, and so has its true outcome.
// Promise: at most one object and one page are in memory.

import { int64At } from "../bytes/big-endian.ts";
import { crc32c } from "../bytes/crc32c.ts";
import { joinBytes } from "../bytes/join.ts";
import { faultOf } from "../errors.ts";
import { committedBatches } from "../mirror/committed-batches.ts";
import {
  AbortedTransactions,
  endAtLoss,
  refuseDoubt,
  type AbortedTransaction,
} from "../partition/aborted-transactions.ts";
import { isJump } from "../quantities.ts";
import {
  baseOffsetAt,
  field,
  maxTimestampAt,
  nextOffsetAt,
  recordCountAt,
  stampBatch,
  splitBatches,
} from "../records/batch-layout.ts";
import { isControlAt, markerAt, isTransactionData } from "../records/control-batch.ts";
import { isLossAt } from "../records/loss-batch.ts";
import type { Archive } from "./archive.ts";
import type { Cluster } from "./cluster-client.ts";
import { bytesOf, type SavedObject, type SavedPartition } from "./manifest.ts";
import type { Answer, CutTopic, Question } from "./protocol.ts";

export interface CopyParts {
  readonly cluster: Cluster;
  readonly archive: Archive;
  /** An object is full at so many bytes. */
  readonly objectBytes: number;
  /** One that was never used. */
  readonly nameFor: (firstOffset: number) => string;
  /** Hears of each object that was written. */
  readonly onBytes: (bytes: number) => void;
}

interface Range {
  readonly from: number;
  readonly end: number;
}

export class PartitionCopy {
  /** Compaction has been at what was read, perhaps for the sake of a record beyond the cut, which this copy lacks. */
  wasCompacted = false;
  /** Compaction may have taken a transaction that was open at the cut for committed since, and so the tail may have a part of it. */
  mayBeTorn = false;
  readonly #parts: CopyParts;
  readonly #place: Pick<Question<"read">, "topic" | "topicId" | "partition">;
  readonly #cut: CutTopic["partitions"][number];
  readonly #isCompacted: boolean;
  /** Rises when retention overtakes the copy. */
  #start: number;

  constructor(parts: CopyParts, topic: CutTopic, partition: number) {
    this.#parts = parts;
    this.#place = { topic: topic.name, topicId: topic.topicId, partition };
    this.#cut = topic.partitions[partition];
    this.#isCompacted = topic.tombstoneMs !== null;
    this.#start = this.#cut.start;
  }

  /** `before`: the same partition in an earlier backup. Throws topic_recreated if the topic is gone. */
  async save(before: SavedPartition | undefined): Promise<SavedPartition> {
    const { stable, end } = this.#cut;
    const { differs, sample } = await this.#compare(before?.sample ?? null, stable);
    const mayGoOn = before !== undefined && !differs && this.#continues(before);
    const isSameLog =
      mayGoOn && !(await this.#endsInJump(before)) && !(await this.#hasMore(before));
    const base = isSameLog ? before : null;
    const from = Math.max(base?.stable ?? 0, this.#start);
    const older = base?.objects.filter(({ nextOffset }) => nextOffset > this.#start) ?? [];
    const objects = [
      ...(await this.#merged(older)),
      ...(await this.#store(this.#committed({ from, end: stable }, null))),
    ];
    const rest = { from: Math.max(stable, this.#start), end };
    const tail = await this.#store(this.#committed(rest, await this.#uncommittedIn(rest)));
    this.mayBeTorn = this.#isCompacted && tail.length > 0 && !(await this.#beginsOpen(rest));
    const start = Math.min(this.#start, end);
    const isKept = ({ nextOffset }: SavedObject) => nextOffset > start;
    return {
      start,
      stable,
      end,
      sample: await this.#lastOf(objects.findLast(isKept), [sample, base?.sample]),
      objects: objects.filter(isKept),
      tail: tail.filter(isKept),
    };
  }

  #compare(sample: SavedPartition["sample"], end: number): Promise<Answer<"compare">> {
    return this.#parts.cluster.ask("compare", { ...this.#place, sample, end });
  }

  /** Its last record. A sample from the log's end may be another, or none, where aborted records or a jump lie between. */
  async #lastOf(
    object: SavedObject | undefined,
    known: readonly (SavedPartition["sample"] | undefined)[],
  ): Promise<SavedPartition["sample"]> {
    if (object === undefined) return null;
    const last = known.find((one) => one?.offset === object.nextOffset - 1);
    return last ?? (await this.#compare(null, object.nextOffset)).sample;
  }

  /** A jump has passed over the last offset that was saved: the log has lost it, and has no other record there to compare. */
  async #endsInJump({ stable }: SavedPartition): Promise<boolean> {
    if (stable <= this.#start || !isJump(this.#cut.stable - stable)) return false;
    const last = { ...this.#place, offset: stable - 1, isolation: "uncommitted" } as const;
    const { batches } = await this.#parts.cluster.ask("read", last);
    if (batches.length === 0) return false;
    // Compaction may have removed the jump's empty batch.
    const holeEnd = (recordCountAt(batches, 0) === 0 ? nextOffsetAt : baseOffsetAt)(batches, 0);
    return isJump(holeEnd - stable);
  }

  /** A record lies behind the last one that was saved, where only aborted ones and markers were. */
  async #hasMore({ objects, stable }: SavedPartition): Promise<boolean> {
    const from = Math.max(objects.at(-1)?.nextOffset ?? 0, this.#start);
    if (from >= stable) return false;
    // The sample is the first record from the last offset on, if there is one.
    const { sample } = await this.#compare(null, from + 1);
    return sample !== null && sample.offset >= from && sample.offset < stable;
  }

  /** Not a log that has lost its end or has got its beginning back, nor one that compaction has made much smaller than its objects. */
  #continues({ start, stable, objects }: SavedPartition): boolean {
    const isBloated = bytesOf(objects) > 2 * this.#cut.bytes + this.#parts.objectBytes;
    return start <= this.#start && stable <= this.#cut.stable && !(this.#isCompacted && isBloated);
  }

  /** Small objects at the end become one once they are of like size, so that frequent backups leave few. They are read from
   *  the archive: the log may have lost a tombstone whose key lives on in an older object. */
  async #merged(objects: readonly SavedObject[]): Promise<readonly SavedObject[]> {
    const { archive, objectBytes } = this.#parts;
    let at = objects.length - 1;
    for (let bytes = objects[at]?.bytes ?? 0; at > 0; bytes += objects[at].bytes) {
      const next = objects[at - 1].bytes;
      if (next > 2 * bytes || next + bytes > objectBytes) break;
      at -= 1;
    }
    if (at === objects.length - 1) return objects;
    const parts: Uint8Array[][] = [];
    for (const object of objects.slice(at))
      parts.push(await archive.batches({ ...object, ...this.#place }));
    return [...objects.slice(0, at), await this.#write(parts.flat())];
  }

  /** The transactions that have no commit marker in the range. */
  async #uncommittedIn(range: Range): Promise<AbortedTransactions> {
    const found = new AbortedTransactions();
    const firstOffsets = new Map<number, number>();
    for await (const { batches } of this.#pages(range, "uncommitted"))
      for (const batch of batches) {
        const [producerId, offset] = [int64At(batch, field.producerId), baseOffsetAt(batch, 0)];
        const firstOffset = firstOffsets.get(producerId);
        if (isTransactionData(batch)) firstOffsets.set(producerId, firstOffset ?? offset);
        if (isLossAt(batch, 0))
          for (const one of this.#endAtLoss(batch, firstOffsets)) found.add(one);
        if (!isControlAt(batch, 0) || recordCountAt(batch, 0) === 0) continue;
        if (firstOffset !== undefined && markerAt(batch, 0).type === "abort")
          found.add({ producerId, firstOffset, markerOffset: offset });
        firstOffsets.delete(producerId);
      }
    for (const [producerId, firstOffset] of firstOffsets)
      found.add({ producerId, firstOffset, markerOffset: Infinity });
    return found;
  }

  /** Only a committed read tells how a doubt has ended, and none comes here while an older transaction is open. */
  #endAtLoss(batch: Uint8Array, open: Map<number, number>): AbortedTransaction[] {
    const aborted = endAtLoss(batch, open);
    const doubt = aborted.find(({ isInDoubt }) => isInDoubt);
    if (doubt === undefined) return aborted;
    const { topic, partition } = this.#place;
    throw faultOf(
      refuseDoubt({ log: `${topic}-${partition}`, topic, partition }, doubt.firstOffset, doubt),
    );
  }

  /** Whether the first open transaction is still one. Compaction goes from the front, so it has not been at the others either. */
  async #beginsOpen({ end }: Range): Promise<boolean> {
    const { stable } = this.#cut;
    for await (const { batches } of this.#pages({ from: stable, end }, "uncommitted"))
      return batches.some((one) => baseOffsetAt(one, 0) === stable && isTransactionData(one));
    return false;
  }

  /** Batches as an object holds them. `dropped` null: the range is stable, and the node tells what was aborted. */
  async *#committed(
    range: Range,
    dropped: AbortedTransactions | null,
  ): AsyncGenerator<Uint8Array[]> {
    for await (const page of this.#pages(range, dropped === null ? "committed" : "uncommitted")) {
      const aborted = dropped ?? new AbortedTransactions(page.aborted);
      const batches = committedBatches(page.batches, aborted);
      for (const batch of batches)
        stampBatch(batch, 0, { baseOffset: baseOffsetAt(batch, 0), leaderEpoch: 0 });
      yield batches;
    }
  }

  async *#pages({ from, end }: Range, isolation: Question<"read">["isolation"]) {
    let lastBaseOffset = -1;
    for (let offset = from; offset < end;) {
      const page = await this.#parts.cluster.ask("read", { ...this.#place, offset, isolation });
      if (page.batches.length === 0) offset = this.#start = page.logStartOffset;
      const batches: Uint8Array[] = [];
      for (const batch of splitBatches(page.batches)) {
        if (offset >= end) break;
        if (this.#isCompacted && lacksRecords(batch, offset)) this.wasCompacted = true;
        const baseOffset = baseOffsetAt(batch, 0);
        // It comes again if the replica before had compacted its last records away, and this one has not.
        if (baseOffset > lastBaseOffset && baseOffset < end) batches.push(batch);
        lastBaseOffset = baseOffset;
        offset = nextOffsetAt(batch, 0);
      }
      yield { batches, aborted: page.aborted };
    }
  }

  async #store(pages: AsyncIterable<readonly Uint8Array[]>): Promise<SavedObject[]> {
    const objects: SavedObject[] = [];
    let held: Uint8Array[] = [];
    let bytes = 0;
    for await (const batches of pages) {
      // One piece a page: a few committed batches must not keep a whole page of aborted ones alive.
      const piece = joinBytes(batches);
      if (piece.length > 0) held.push(piece);
      bytes += piece.length;
      if (bytes < this.#parts.objectBytes) continue;
      objects.push(await this.#write(held));
      [held, bytes] = [[], 0];
    }
    return bytes === 0 ? objects : [...objects, await this.#write(held)];
  }

  async #write(pieces: readonly Uint8Array[]): Promise<SavedObject> {
    const { archive, nameFor, onBytes } = this.#parts;
    const bytes = joinBytes(pieces);
    const batches = splitBatches(bytes);
    const firstOffset = baseOffsetAt(bytes, 0);
    // A batch without a timestamp ages from its append, so from its restore.
    const times = batches.map((batch) => maxTimestampAt(batch, 0)).filter((time) => time >= 0);
    const object = {
      name: nameFor(firstOffset),
      firstOffset,
      nextOffset: nextOffsetAt(batches.at(-1)!, 0),
      bytes: bytes.length,
      sum: crc32c(bytes),
      oldest: times.reduce((min, time) => Math.min(min, time), Number.MAX_SAFE_INTEGER),
    };
    await archive.addObject({ ...object, ...this.#place }, bytes);
    onBytes(bytes.length);
    return object;
  }
}

/** Between `offset` and the batch's end. An empty batch without a producer is a hole that a mirror or a restore has made. */
function lacksRecords(batch: Uint8Array, offset: number): boolean {
  const [baseOffset, records] = [baseOffsetAt(batch, 0), recordCountAt(batch, 0)];
  const isHole = records === 0 && int64At(batch, field.producerId) < 0;
  return baseOffset > offset || (!isHole && records < nextOffsetAt(batch, 0) - baseOffset);
}
