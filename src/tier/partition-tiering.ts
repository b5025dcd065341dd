// What the leader of one partition does for its tier, within one term.
//
//   commit "open" --> upload, read back --> commit "add" --> move the local start    the disk lets go of what a committed manifest names
//   commit "trim", "move" or "clear" --> sweep                                       the bucket lets go of what it does not name
//
// Promise: a crash or a new leader between any two steps leaves at most an object that nobody names, which a later sweep
// deletes. Only a leader of the term in an object's name can commit it, and a sweep begins between its steps: so what was begun
// and is unnamed then, of this term or an earlier one, will never be named. An upload that this log never began is left until the log start
// passes it and it has expired: it is from a state that was lost, and may be the last copy of its records. So may one that it did
// begin, if the disk has lost the "add": no object is deleted with a record that is neither deleted itself nor read from the log,
// byte for byte. Every step rejects with a Fault. Left to others: when (broker/tier-rounds.ts).

import { joinBytes } from "../bytes/join.ts";
import { Fault, faultOf, granted, isDamaged, type Done } from "../errors.ts";
import { entryAt } from "../journal/entry-at.ts";
import type { Journal, LogStart } from "../journal/journal.ts";
import type { Levels } from "../levels.ts";
import type { Keep, Partition } from "../partition/partition.ts";
import { isAlone } from "../partition/partition-machine.ts";
import { portionsWithin } from "../portions.ts";
import { isJump, logIndex } from "../quantities.ts";
import {
  baseOffsetAt,
  batchHeaderBytes,
  eachBatch,
  maxTimestampAt,
  nextOffsetAt,
  splitBatches,
} from "../records/batch-layout.ts";
import { isHole } from "../records/loss-batch.ts";
import { within, type World } from "../world.ts";
import type { Buckets, SweptObject } from "./buckets.ts";
import {
  isLost,
  tieredEnd,
  type ManifestChange,
  type TierObject,
} from "../partition/tier-manifest.ts";
import { contentOf, decodeIndex, type ObjectOrigin } from "./object-format.ts";

/** Without a reason of its own a sweep looks so often for uploads that arrived after they were given up. */
const sweepMs = 6 * 3_600_000;
/** In one step: other partitions wait for it, and one failed read undoes it. */
const evictedObjectsMax = 8;
/** They wait for a commit too, and a leader whose followers' disks are full or hang keeps its term. */
const commitMs = { usually: 10_000, max: 60_000 } as const;

export interface TieringParts {
  readonly world: World;
  readonly host: {
    readonly clock: { now(): number; passed(): number };
    readonly levels: Levels;
  };
  readonly journal: Journal;
  readonly buckets: Buckets;
  readonly objectBytes: number;
  readonly blockBytes: number;
  /** Hears of objects that a sweep has kept, and of damage that has left the disk. */
  readonly onFault: (fault: Fault) => void;
}

export class PartitionTiering {
  readonly #parts: TieringParts;
  readonly #partition: Partition;
  readonly #term: number;
  readonly #writer: string;
  #serial = 0;
  /** Objects that were named at the last sweep, and uploads begun since: where fewer are named now, something is dead. */
  #objectsWritten = 0;
  #sweptAt = -Infinity;
  /** The stable end at which there was nothing to upload: each further try would commit an "open". */
  #idleEnd = 0;
  /** Behind the object whose move was tried last: one that the store has lost must not keep the others where they are. */
  #triedEnd = 0;
  #overdue: Fault | null = null;
  /** How long a commit is waited for: twice as long as the last one took, or no upload would get past a slow "open". */
  #commitMs: number = commitMs.usually;

  /** The partition's replica is ready. */
  constructor(parts: TieringParts, partition: Partition) {
    this.#parts = parts;
    this.#partition = partition;
    this.#term = partition.replica.role.term;
    this.#writer = parts.world.randomBytes(8).toHex();
  }

  get logId(): string {
    return this.#partition.logId;
  }

  /** Its term lasts. */
  get isCurrent(): boolean {
    const { ready, role } = this.#partition.replica;
    return ready && role.term === this.#term;
  }

  /** Why no step or sweep may begin: a change that a step has stopped waiting for may still be committed. Null: none may. */
  get overdue(): Fault | null {
    return this.#overdue;
  }

  /** No other replica can mend the disk's damage, and an eviction would leave a placeholder for it. */
  get hasLastingDamage(): boolean {
    const { replica } = this.#partition;
    const { damage } = this.#parts.journal.state(replica.number);
    return damage.length > 0 && isAlone(replica) && this.#marks;
  }

  /** The offset behind the oldest objects that may go, by age and size; null: none may. What is not uploaded yet does not count. */
  expiredEnd({ timestampMin, bytesMax }: Keep): number | null {
    let bytes = this.#objects.reduce((sum, object) => sum + object.bytes, 0);
    let end: number | null = null;
    for (const object of this.#objects) {
      bytes -= object.bytes;
      if (object.maxTimestamp >= (timestampMin ?? -Infinity) && bytes < (bytesMax ?? Infinity))
        break;
      end = object.nextOffset;
    }
    return end;
  }

  /** Deletes the records before an expiredEnd(). */
  expire(end: number): Promise<void> {
    return this.#change(() => this.#partition.deleteRecords(end));
  }

  /** Uploads one object, if `waiting` does not cover all that the tier lacks. Returns whether it was full, so that more may wait. */
  async upload(region: string, waiting: Keep): Promise<boolean> {
    const { host, world, buckets } = this.#parts;
    if (!(await this.#isDue(waiting))) return false;
    const { lastStableOffset } = this.#partition.bounds();
    if (lastStableOffset <= Math.max(this.#nextOffset, this.#idleEnd)) return false;
    this.#checkLevel();
    const upload = await this.#beginUpload();
    const firstOffset = this.#nextOffset;
    const follows = this.#objects.length > 0 && this.#marks;
    const blocks = await this.#readLocal(firstOffset);
    if (blocks.length === 0) return false;
    const object = await buckets.upload(
      this.logId,
      { ...upload, region, firstOffset },
      contentOf(blocks, world.now()),
    );
    const time = host.levels.writes("upload times", 4) && { uploadedAt: host.clock.now() };
    await this.#commit({
      kind: "add",
      object: { ...object, ...time },
      ...(follows && { follows }),
    });
    return object.bytes >= this.#parts.objectBytes;
  }

  /** An object that lies in none of the allowed regions: each in turn, from the oldest on. */
  misplaced(allowed: readonly string[]): TierObject | null {
    const all = this.#objects.filter((one) => !isLost(one) && !allowed.includes(one.region));
    return all.find(({ firstOffset }) => firstOffset >= this.#triedEnd) ?? all.at(0) ?? null;
  }

  /** Copies the object to that region's bucket. */
  async move(misplaced: TierObject, region: string): Promise<void> {
    const { buckets } = this.#parts;
    const { logId } = this.#partition;
    this.#triedEnd = misplaced.nextOffset;
    const blocks = decodeIndex(await buckets.index(logId, misplaced));
    const log = new Uint8Array(misplaced.bytes);
    for (const block of blocks)
      log.set(await buckets.block(logId, misplaced, block), block.position);
    const at = { ...misplaced, ...(await this.#beginUpload()), region };
    const object = await buckets.upload(logId, at, { log, blocks });
    await this.#commit({ kind: "move", object: { ...misplaced, ...object } });
  }

  /** Where the disks may start without what is tiered and need not stay; null: where they do. Damage at which the uploads stand
   *  goes too when its time has come, and no sooner: until then its file may be put back. */
  async evictionPoint(keep: Keep): Promise<LogStart | null> {
    const { replica } = this.#partition;
    const end = this.#nextOffset;
    const behind = this.hasLastingDamage ? await this.#behindDamage(end, keep) : null;
    if (behind === null && end <= replica.logStart.offset) return null;
    const start = await this.#localStart(keep, behind?.offset ?? end);
    if (behind !== null && (behind.isOld || (start?.offset ?? 0) > end))
      return await this.#partition.localStartAt(behind.offset);
    if (start === null || start.offset > end) return null;
    return start.offset > replica.logStart.offset ? start : null;
  }

  /** Frees the disks of all replicas up to an evictionPoint(), or a part of the way. Returns whether more is left. */
  async evict(point: LogStart): Promise<boolean> {
    const { buckets } = this.#parts;
    const { replica, logId } = this.#partition;
    this.#checkLevel();
    // Days may have passed since the upload, or it went to a bucket that only another node has under this name.
    const leaving = this.#objects.filter(
      (one) => one.nextOffset > replica.logStart.offset && one.firstOffset < point.offset,
    );
    const start = (await this.#firstStartAmong(leaving.slice(evictedObjectsMax))) ?? point;
    for (const object of leaving)
      if (object.firstOffset < start.offset) await buckets.lastBlock(logId, object);
    const keptFrom = this.#partition.bounds().logStartOffset;
    const mark = this.#marks && { keptFrom };
    const passesDamage = start.offset > this.#nextOffset;
    await this.#change(() => replica.advanceLogStart({ ...start, ...mark }));
    if (passesDamage) await this.#noteLoss();
    return start !== point;
  }

  /** The log starts at its local start from now on. */
  clear(): Promise<void> {
    return this.#commit({ kind: "clear" });
  }

  /** Deletes the objects that the manifest does not name, each after `permit` has resolved, but none that may be a last copy.
   *  `retentionMs` is asked behind `permit`; null: none is set. No request where nothing has died.
   *  Call it while no other step or sweep runs; the next steps need not wait for its end. */
  async sweep(
    permit: () => Promise<void>,
    retentionMs: () => Promise<number | null>,
  ): Promise<void> {
    const { buckets, world, onFault } = this.#parts;
    const { manifest, logId } = this.#partition;
    this.#checkTerm();
    const isDue = world.monotonic() - this.#sweptAt >= sweepMs;
    if (manifest === null || (!isDue && manifest.objects.length === this.#objectsWritten)) return;
    const named = new Set(manifest.objects.map(({ name }) => name));
    const begun = new Map(manifest.uploads.map(({ writer, serial }) => [writer, serial]));
    const start = manifest.objects.at(0)?.firstOffset ?? manifest.startOffset;
    const kept = { count: 0, first: "" };
    const [lastSerial, died] = [this.#serial, this.#objectsWritten - named.size];
    const isDead = async (object: SweptObject): Promise<boolean> => {
      const { name, term, firstOffset, writer, serial } = object;
      if (named.has(name)) return false;
      if (term > this.#term) return false;
      if (writer === this.#writer && serial > lastSerial) return false;
      // A manifest that was lost has named it, perhaps with the same writer: the log starts behind it, but nobody has deleted it.
      if (firstOffset < manifest.originOffset) return false;
      const isBegun = serial <= (begun.get(writer) ?? 0);
      if (firstOffset >= start && !isBegun) return false;
      await permit();
      const isSpare = await this.#isSpare(object);
      // Hours may have passed, and a restore may have given the log's id to another.
      this.#checkTerm();
      if (isSpare) return isBegun || !(await this.#isYoung(object, await retentionMs()));
      if (kept.count++ === 0) kept.first = name;
      return false;
    };
    if (!(await buckets.sweep(logId, isDead))) return;
    this.#objectsWritten -= died;
    this.#sweptAt = world.monotonic();
    if (kept.count === 0) return;
    const detail = `Cannot delete ${kept.count} objects of ${logId} that its manifest does not name, the first is ${kept.first}: they may hold the last copy of records. Copy them out of the bucket, then delete them or the records up to their end`;
    onFault(new Fault("storage_damaged", detail));
  }

  /** No record goes with it. Cost: its index; the object and as much of the log, unless it has expired or was moved. */
  async #isSpare(object: SweptObject): Promise<boolean> {
    const { buckets } = this.#parts;
    // An upload or a deletion that was cut off.
    if (!object.isWhole) return true;
    // An upload may have been given up because the store garbled its index.
    const found = await buckets.describe(this.logId, object).catch(() => null);
    if (found !== null && found.nextOffset <= this.#partition.bounds().logStartOffset) return true;
    if (this.#objects.some(({ indexSum }) => indexSum === found?.indexSum)) return true;
    const batches = await buckets.download(this.logId, object);
    // The log may have the part that came, and lack the rest. Without an index, only a cut between two batches does not show.
    const end = endOf(batches);
    if (end === null) return false;
    // A cut shows in the bytes and in the offsets; one number alone may be garbled in the index.
    const spansAll = baseOffsetAt(batches, 0) <= object.firstOffset && end === found?.nextOffset;
    const isShort = found !== null && batches.length < found.bytes && !spansAll;
    return !isShort && (await this.#logHas(batches));
  }

  /** The log start may pass a recovery's jump at once, and with it the offsets of lost records of any age. What cannot be read counts as young. */
  async #isYoung(object: SweptObject, retentionMs: number | null): Promise<boolean> {
    const { buckets, host } = this.#parts;
    if (retentionMs === null || !object.isWhole) return false;
    const found = await buckets.describe(this.logId, object).catch(() => null);
    return found === null || found.maxTimestamp >= host.clock.passed() - retentionMs;
  }

  /** Those of the batches that are not deleted. Offsets do not tell: something may stand in the place of lost records. */
  async #logHas(batches: Uint8Array): Promise<boolean> {
    const { logStartOffset } = this.#partition.bounds();
    let at = 0;
    for (const one of eachBatch(batches))
      if (one.ok && nextOffsetAt(batches, one.at) <= logStartOffset) at = one.at + one.totalBytes;
      else break;
    const maxBytes = this.#parts.blockBytes;
    while (at + batchHeaderBytes <= batches.length) {
      const offset = Math.max(baseOffsetAt(batches, at), logStartOffset);
      const read = await this.#partition.fetch({ offset, maxBytes, isolation: "committed" });
      // Only these two say that the log lacks it. After any other, the next round asks again.
      if (!read.ok && read.code !== "storage_damaged" && read.code !== "offset_out_of_range")
        throw faultOf(read);
      const page = Buffer.concat(read.ok ? read.batches : []).subarray(0, batches.length - at);
      if (read.ok) read.release();
      this.#checkTerm();
      if (page.length === 0 || !page.equals(batches.subarray(at, at + page.length))) return false;
      at += page.length;
    }
    return at === batches.length;
  }

  /** Evictions, and objects that follow others, say so. */
  get #marks(): boolean {
    return this.#parts.host.levels.writes("marked evictions", 4);
  }

  get #objects(): readonly TierObject[] {
    return this.#partition.manifest?.objects ?? [];
  }

  /** The first offset that the tier lacks. */
  get #nextOffset(): number {
    return tieredEnd(this.#partition.manifest) ?? this.#partition.replica.logStart.offset;
  }

  async #isDue(waiting: Keep): Promise<boolean> {
    const { journal, host } = this.#parts;
    const { number, commitIndex } = this.#partition.replica;
    const endIndex = logIndex(commitIndex + 1);
    const due = await journal.retentionPoint(number, waiting, endIndex);
    if (due !== null && due.offset > this.#nextOffset) return true;
    if (waiting.timestampMin === null) return false;
    // A record from the future does not grow old until it is uploaded. One that is ahead by less than the wait may wait twice as long.
    const now = host.clock.now();
    const ahead = await journal.findTimestamp(number, now + (now - waiting.timestampMin), endIndex);
    return ahead !== null && ahead.baseOffset >= this.#nextOffset;
  }

  /** Where the disks should start, at `end` at most. A record is at least as old as its upload, so that one from the future holds
   *  nothing up; Kafka falls back on its segment's time of modification. */
  async #localStart(keep: Keep, end: number): Promise<LogStart | null> {
    const partition = this.#partition;
    const { index } = await partition.localStartAt(end);
    this.#checkTerm();
    const start = await this.#parts.journal.retentionPoint(partition.replica.number, keep, index);
    const old = this.#objects.findLast(
      ({ uploadedAt = Infinity }) => uploadedAt < (keep.timestampMin ?? -Infinity),
    );
    const isFurther =
      old !== undefined && old.nextOffset > (start ?? partition.replica.logStart).offset;
    return isFurther ? await partition.localStartAt(old.nextOffset) : start;
  }

  /** Where the log goes on behind damage at that offset; null: there is none, or a transaction is open in it. It is as old as the
   *  batch behind it, and old if that is further ahead than it would be kept. The end that a refusal names is only a bound: with
   *  many bad pages and a bad index it is that of the segment. So reads try steps that double, then halve. */
  async #behindDamage(first: number, { timestampMin }: Keep) {
    let [damaged, behind] = [first - 1, { offset: Infinity, isOld: false }];
    for (let offset = first, next = first; damaged + 1 < behind.offset;) {
      if (offset > this.#partition.bounds().lastStableOffset) return null;
      const read = await this.#partition.fetch({ offset, maxBytes: 1, isolation: "uncommitted" });
      if (read.ok) {
        const now = this.#parts.host.clock.now();
        const timestamp = read.batches.length === 0 ? now : maxTimestampAt(read.batches[0], 0);
        read.release();
        const ageMs = now - (timestamp >= 0 ? timestamp : await this.#appendedAt(offset));
        behind = { offset, isOld: Math.abs(ageMs) > now - (timestampMin ?? -Infinity) };
      } else {
        [damaged, next] = [offset, Number(read.members?.["nextOffset"])];
        if (read.code !== "storage_damaged" || !(next > offset)) return null;
      }
      offset = Math.min(next, 2 * damaged + 1 - first, Math.ceil((damaged + behind.offset) / 2));
    }
    return behind.offset > first ? behind : null;
  }

  /** For a batch without a timestamp, as a recovery's jump is; ms. */
  async #appendedAt(offset: number): Promise<number> {
    this.#checkTerm();
    const { index } = await this.#partition.localStartAt(offset);
    this.#checkTerm();
    return (await entryAt(this.#parts.journal, this.#partition.replica.number, index))!.time;
  }

  /** Its placeholder gets the time of the record behind it: every search for a time up to the eviction would fail there. */
  async #noteLoss(): Promise<void> {
    const lost = this.#objects.at(-1);
    if (lost === undefined || !isLost(lost)) return;
    const { firstOffset, nextOffset: offset } = lost;
    const detail = `Cannot upload offsets ${firstOffset} to ${offset - 1} of ${this.logId}: they were damaged, and have now left the disk. Uploads go on behind them`;
    this.#parts.onFault(new Fault("storage_damaged", detail));
    const { timestamp = -1 } = granted(await this.#partition.findRecord({ offset })) ?? {};
    if (timestamp >= 0)
      await this.#commit({ kind: "move", object: { ...lost, maxTimestamp: timestamp } });
  }

  /** Not where the disk's copy is damaged: every step would fail there, and only an eviction ends that damage. */
  async #firstStartAmong(objects: readonly TierObject[]): Promise<LogStart | null> {
    for (const { firstOffset } of objects)
      try {
        return await this.#partition.localStartAt(firstOffset);
      } catch (thrown) {
        if (!isDamaged(thrown)) throw thrown;
      }
    return null;
  }

  /** Copies of an object's worth of batches, in blocks, up to damage. A committed read, so no open transaction is tiered.
   *  A jump of offsets waits for a record behind it, so that it expires with one: see Reading.#beforeJumps(). */
  async #readLocal(firstOffset: number): Promise<Uint8Array[]> {
    const { objectBytes, blockBytes: maxBytes } = this.#parts;
    const pages: Uint8Array[] = [];
    const end = this.#partition.replica.highWatermark;
    const { lastStableOffset } = this.#partition.bounds();
    let offset = firstOffset;
    for (let bytes = 0; offset < end && bytes < objectBytes;) {
      this.#checkTerm();
      const found = await this.#partition.fetch({ offset, maxBytes, isolation: "committed" });
      if (!found.ok && found.code === "storage_damaged" && pages.length > 0) break;
      const read = granted(found);
      const page = Buffer.concat(read.batches);
      if (page.length > 0) offset = nextOffsetAt(read.batches.at(-1)!, 0);
      read.release();
      if (page.length === 0) break;
      pages.push(page);
      bytes += page.length;
    }
    const before = isJump(offset - firstOffset) ? beforeLastJump(pages) : pages;
    // Else uploads would never get to the damage behind it, or past an object's worth of holes.
    if (before.length === 0 && offset < lastStableOffset) return blocksOf(pages, maxBytes);
    if (before.length === 0) this.#idleEnd = offset;
    return blocksOf(before, maxBytes);
  }

  async #beginUpload(): Promise<Omit<ObjectOrigin, "firstOffset">> {
    const upload = { writer: this.#writer, serial: (this.#serial += 1) };
    // A replay that lacks the first of these must begin its manifest at the same offset. But without marks the next "add" would
    // then read as a deletion of all before it.
    const offset = this.#marks ? this.#partition.bounds().logStartOffset : this.#nextOffset;
    await this.#commit({ kind: "open", offset, upload });
    this.#objectsWritten += 1;
    return { ...upload, term: this.#term };
  }

  #commit(change: ManifestChange): Promise<void> {
    return this.#change(() => this.#partition.changeManifest(change));
  }

  /** Every write to the partition's log. */
  async #change(propose: () => Promise<Done>): Promise<void> {
    this.#checkTerm();
    const { world } = this.#parts;
    const [began, waitMs] = [world.monotonic(), this.#commitMs];
    const proposed = propose().finally(() => {
      const ms = 2 * Math.ceil(world.monotonic() - began);
      // A longer one was stuck, not slow.
      this.#commitMs = ms > commitMs.max ? commitMs.usually : Math.max(ms, commitMs.usually);
    });
    const done = await within(world, waitMs, proposed);
    if (done !== undefined) return void granted(done);
    const detail = `Cannot tier ${this.logId}: it has not committed a change in ${waitMs} ms. The disk of a replica may be full, or hang`;
    this.#overdue = new Fault("request_timed_out", detail);
    void proposed.finally(() => (this.#overdue = null));
    throw this.#overdue;
  }

  /** A sole voter replays over an entry that it has lost. Without marks, the eviction or the object behind that would read as a
   *  deletion of all before it. Other replicas get the entry again. */
  #checkLevel(): void {
    if (this.#partition.replica.members.voters.length > 1) return;
    const refusal = this.#parts.host.levels.refusal("the tier for a partition with one voter", 4);
    if (refusal !== null) throw faultOf(refusal);
  }

  #checkTerm(): void {
    if (!this.isCurrent) throw new Fault("not_leader_or_follower", `Term ${this.#term} has ended`);
  }
}

/** The offset behind the last batch; null: the bytes do not end with a whole one. */
function endOf(bytes: Uint8Array): number | null {
  const last = [...eachBatch(bytes)].at(-1);
  return last?.ok === true ? nextOffsetAt(bytes, last.at) : null;
}

/** Without the holes at their end, if those make a jump. */
function beforeLastJump(pages: readonly Uint8Array[]): readonly Uint8Array[] {
  const batches = pages.flatMap((page) => splitBatches(page));
  const holes = batches.splice(batches.findLastIndex((batch) => !isHole(batch)) + 1);
  const offsets = holes.length > 0 ? nextOffsetAt(holes.at(-1)!, 0) - baseOffsetAt(holes[0], 0) : 0;
  return isJump(offsets) ? batches : pages;
}

/** Joins the pages that fit into one: the journal's may be very short, and each block is a request for whoever reads it. */
function blocksOf(pages: readonly Uint8Array[], bytesMax: number): Uint8Array[] {
  const blocks = [...portionsWithin(pages, { bytes: bytesMax })];
  return blocks.map((block) => (block.length === 1 ? block[0] : joinBytes(block)));
}
