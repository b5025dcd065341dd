// Log compaction as the main thread sees it: whether a log is due, and the rows around a pass (Kafka: LogCleaner).
//
//   sealed --> the pass reads --> row `cleaned`: how far it will write --> a file --> row `cleaned`: what it has done --> ...
//
// Promise: Raft never meets a cleaned entry, also after a crash, for the first row is durable before any file. A log is not
// cleaned while it is being copied. Every replica cleans by itself, so replicas differ in the old records that they still
// hold, never in a key's newest. Left to others: the pass (clean-pass.ts), rounds and topic configs (broker/compaction.ts).

import { Fault } from "../../errors.ts";
import { logIndex, offset, type LocalReplicaId } from "../../quantities.ts";
import type { World } from "../../world.ts";
import type { Compactor } from "../compactor.ts";
import { cleanedRow } from "../control-rows.ts";
import type { Cleaner, CleaningPolicy, LogEntry, ReadFrom } from "../journal.ts";
import type { LogTable } from "../log-table.ts";
import type { Reading } from "../reading.ts";
import type { ReplicaLog } from "../replica-log.ts";
import type { Segments } from "../segments.ts";
import type { JournalSettings } from "../settings.ts";
import type { SpaceWatch } from "../space-watch.ts";
import type { Writer } from "../writer.ts";
import type { CleanJob } from "./clean-pass.ts";
import { withDate, type Cleaned, type TombstoneDate } from "./cleaned.ts";

/** A pass costs a saved state, a file and several syncs however little it cleans: less than this waits for more. */
const fewBytes = 1024 * 1024;
/** A pass reads the whole log. Where tombstones are kept very briefly, those for their sake read no more than this. */
const paceBytesPerMs = 10_000;

export interface LogCleanerParts {
  readonly world: World;
  readonly settings: JournalSettings;
  readonly table: LogTable;
  readonly writer: Writer;
  readonly reading: Reading;
  readonly segments: Segments;
  readonly compactor: Compactor;
  readonly space: SpaceWatch;
  /** Settles when the log is sealed up to the index, or cannot be for now. */
  readonly seal: (log: ReplicaLog, index: number) => Promise<void>;
}

export class LogCleaner implements Cleaner {
  readonly #parts: LogCleanerParts;
  readonly counters = { passes: 0, bytesRead: 0, bytesWritten: 0 };

  constructor(parts: LogCleanerParts) {
    this.#parts = parts;
  }

  async due(replica: LocalReplicaId, policy: CleaningPolicy): Promise<number | null> {
    const log = this.#parts.table.logs.get(replica);
    if (log === undefined || log.cleaningHolds > 0) return null;
    const hasExpired = expiredOffset(log.cleaned, policy) > log.logStart.offset;
    const otherwise = hasExpired ? log.cleaned.index + 1 : null;
    const dirtyOffset = Math.max(log.cleaned.dirtyOffset, log.logStart.offset);
    if (dirtyOffset >= policy.stableOffset) return otherwise;
    const first = await this.#entryAt(log, { offset: offset(dirtyOffset) });
    if (first === null) return otherwise;
    const endIndex = await this.#cleanableEnd(log, first.index, policy);
    if (endIndex <= first.index) return otherwise;
    const ageMs = Math.max(0, policy.now - first.time);
    if (hasExpired || ageMs >= policy.lagMsMax) return endIndex;
    const [clean, all] = await this.#bytesBelow(log, [first.index, endIndex]);
    // The last pass had more keys than room, or did not get to its end.
    const isUnfinished = dirtyOffset < log.cleaned.offset;
    const isWorthIt = all - clean >= fewBytes || ageMs >= policy.fewBytesWaitMs;
    const isDirty = all - clean >= policy.dirtyRatioMin * all;
    // By the last pass too: under min.compaction.lag.ms, all that may be cleaned is old.
    const waitedMs = Math.min(ageMs, policy.now - log.passedAt);
    const isLate = waitedMs >= waitMsMax(all, policy);
    return isUnfinished || isLate || (isWorthIt && isDirty) ? endIndex : null;
  }

  async clean(replica: LocalReplicaId, policy: CleaningPolicy): Promise<void> {
    const { table, compactor, seal } = this.#parts;
    const log = table.logs.get(replica);
    if (log === undefined) return;
    compactor.checkRoom(Math.min(log.liveBytes, this.#parts.settings.cleanedFileBytes));
    await seal(log, policy.endIndex - 1);
    try {
      await compactor.inBackground((turn) => this.#pass(log, policy, turn));
    } catch (error) {
      const index = error instanceof Fault ? error.members["index"] : null;
      if (typeof index !== "number") throw error;
      // Entries that were deleted meanwhile are no damage. Others become known as such by a read of the disk.
      if (log.dropped || index < log.logStart.index) return;
      log.tail.evictBelow(index + 1);
      await this.#entryAt(log, { index: logIndex(index) });
      throw error;
    }
  }

  /** The first index that is not committed, not stable or too young. */
  async #cleanableEnd(log: ReplicaLog, fromIndex: number, policy: CleaningPolicy): Promise<number> {
    const { now, lagMsMin, stableOffset } = policy;
    const committedEnd = Math.min(policy.endIndex, log.hardState.commit + 1);
    const unstable = await this.#entryAt(log, { offset: offset(stableOffset) });
    const endIndex = Math.min(committedEnd, unstable?.index ?? Infinity);
    if (lagMsMin === 0) return endIndex;
    const timestamp = Math.max(0, now - lagMsMin + 1);
    const young = await this.#parts.reading.findTimestamp(log, { timestamp, fromIndex, endIndex });
    return young?.index ?? endIndex;
  }

  /** Batch bytes below each of the indexes; within a span they are taken as spread evenly. */
  async #bytesBelow(log: ReplicaLog, ends: readonly number[]): Promise<number[]> {
    const isSealed = log.sealedIndex >= log.logStart.index;
    const spans = isSealed ? await this.#parts.segments.spans(log.sealedAs) : [];
    const { rows } = log;
    return ends.map((end) => {
      let sum = 0;
      for (const { firstIndex, lastIndex, bytes } of spans) {
        const share = (Math.min(end, rows.first) - firstIndex) / (lastIndex + 1 - firstIndex);
        sum += bytes * Math.max(0, Math.min(1, share));
      }
      for (let i = rows.first; i < Math.min(end, rows.end); i++) sum += rows.batchBytes(i);
      return sum;
    });
  }

  async #pass(log: ReplicaLog, policy: CleaningPolicy, turn: () => Promise<void>): Promise<void> {
    const { world, segments, writer, compactor } = this.#parts;
    if (log.dropped || log.cleaningHolds > 0) return;
    const job = this.#jobOf(log, policy);
    const note = (cleaned: Cleaned): Promise<void> =>
      writer.note([{ log: log.replica, row: cleanedRow(job.log, cleaned) }]);
    let { cleaned } = job;
    const began = world.monotonic();
    log.isBeingCleaned = true;
    try {
      const outcome = await segments.clean(job, async (progress) => {
        if (progress !== undefined) await note((cleaned = { ...cleaned, ...progress }));
        await turn();
      });
      if (outcome === null) {
        // The marker that it waits for may lie in a flat file.
        if (log.sealedIndex < log.snapshotIndex) writer.roll();
        return;
      }
      const { dirtyOffset, tombstoneOffset, rewritten } = outcome;
      const time = Math.floor(policy.now + world.monotonic() - began);
      const tombstones = datesAfter(job, { offset: tombstoneOffset + 1, time });
      await note({ ...cleaned, dirtyOffset, rewritten, tombstones });
      log.passedAt = policy.now;
      this.counters.passes += 1;
      this.counters.bytesRead += outcome.bytesRead;
      this.counters.bytesWritten += outcome.bytesWritten;
    } finally {
      log.isBeingCleaned = false;
      // The log may have ended, or got a copy in its place, while files were written for it.
      if (log.sealedAs !== job.log) log.replaced.push(job.log);
      compactor.died(log);
    }
  }

  #jobOf(log: ReplicaLog, policy: CleaningPolicy): CleanJob {
    const { world, settings } = this.#parts;
    // A start replays what lies behind the saved state, and that state must know of every marker that a pass acts on.
    const markersEndIndex = Math.min(log.sealedIndex, log.snapshotIndex) + 1;
    return {
      ...log.sealedName,
      start: log.durableStart,
      cleaned: log.cleaned,
      endIndex: Math.min(policy.endIndex, markersEndIndex),
      markersEndIndex,
      settledDoubts: policy.settledDoubts,
      expiredOffset: expiredOffset(log.cleaned, policy),
      keys: { bytesMax: policy.keyBytesMax, seed: Math.floor(world.random() * 2 ** 31) },
      fileBytes: settings.cleanedFileBytes,
    };
  }

  /** The first entry with records from there on; null: there is none. */
  async #entryAt(log: ReplicaLog, from: ReadFrom): Promise<Omit<LogEntry, "batch"> | null> {
    const bounds = { endIndex: logIndex(log.lastIndex + 1), maxBytes: 0, dataOnly: true };
    const page = await this.#parts.reading.read(log, { replica: log.replica, from, ...bounds });
    page.release();
    return page.entries.at(0) ?? null;
  }
}

/** How long new records wait for a pass, however few they are. Else a reader could get a deleted value from this replica,
 *  and go on at one that has dropped its tombstone. */
function waitMsMax(bytes: number, policy: CleaningPolicy): number {
  if (policy.isReplicated !== true) return Infinity;
  return Math.max(policy.tombstoneMs / 2, policy.fewBytesWaitMs, bytes / paceBytesPerMs);
}

/** Tombstones below it have been kept for delete.retention.ms. */
function expiredOffset({ tombstones }: Cleaned, policy: CleaningPolicy): number {
  return tombstones.findLast(({ time }) => policy.now - time >= policy.tombstoneMs)?.offset ?? 0;
}

/** Without the dates of tombstones that are gone, and with `newest` if some had none. */
function datesAfter(job: CleanJob, newest: TombstoneDate): readonly TombstoneDate[] {
  const gone = Math.max(job.expiredOffset, job.start.offset);
  const dates = job.cleaned.tombstones.filter((date) => date.offset > gone);
  return newest.offset > (dates.at(-1)?.offset ?? 0) ? withDate(dates, newest) : dates;
}
