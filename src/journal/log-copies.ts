// Blocks from one node's journal into another's: a copy of the compacted part of a log, for a replica that lacks some of it.
//
//   sender     send(): no pass runs until release() --> read(), page by page
//   receiver   receive(): row `reserved` --> add(): segments under the reserved number --> rows `reset` and `copied`, one write
//
// Promise: a copy is of one version of the log; of two, the first could hold a key's record and the second no longer its
// tombstone. The receiver's log is untouched until that write, which leaves its term and vote alone. What a crash leaves
// under a reserved number belongs to no log, and goes at the next start. Left to others: the wire (consensus/state-sending.ts).

import { Fault } from "../errors.ts";
import { logIndex, type LocalReplicaId } from "../quantities.ts";
import { blocksOfEntries, type Block } from "./block.ts";
import { controlRow } from "./control-rows.ts";
import type { Copies, CopyHead, IncomingCopy, OutgoingCopy } from "./journal.ts";
import type { LogCleanerParts } from "./cleaning/log-cleaner.ts";
import { blockInPlaceOf } from "./lost-entries.ts";
import type { DamagedRange, ReplicaLog } from "./replica-log.ts";

export class LogCopies implements Copies {
  readonly #parts: LogCleanerParts;

  constructor(parts: LogCleanerParts) {
    this.#parts = parts;
  }

  send(replica: LocalReplicaId): OutgoingCopy | null {
    const log = this.#log(replica);
    if (log.isBeingCleaned) return null;
    const { logStart: start, cleaned, lastTime, sealedAs } = log;
    const epochs = log.epochs.filter(({ index }) => index <= cleaned.index);
    // Numbers of jobs mean nothing on another node.
    const rewritten = { ...cleaned.rewritten, job: 0 };
    log.copiesSent += 1;
    return {
      head: { start, epochs, lastTime, cleaned: { ...cleaned, rewritten } },
      version: (log.version ??= Math.floor(this.#parts.world.random() * 2 ** 48)),
      read: async (index, { lost }) => {
        const blocks = await this.#read(log, { index, endIndex: cleaned.index + 1 }).catch(
          (error: unknown) => {
            const range = log.damagedRanges.find((one) => covers(one, index));
            if (lost === "fail" || range === undefined) throw error;
            return [blockInPlaceOf(range, { term: log.termAt(range.lastIndex)!, time: lastTime })];
          },
        );
        if (log.sealedAs !== sealedAs) throw misfit(log, "the log was replaced meanwhile");
        return blocks;
      },
      release: () => void (log.copiesSent -= 1),
    };
  }

  receive(replica: LocalReplicaId, head: CopyHead): IncomingCopy {
    return new Incoming(this.#parts, this.#log(replica), head);
  }

  async #read(log: ReplicaLog, range: { index: number; endIndex: number }): Promise<Block[]> {
    const { reading, settings } = this.#parts;
    const page = await reading.read(log, {
      replica: log.replica,
      from: { index: logIndex(range.index) },
      endIndex: logIndex(range.endIndex),
      maxBytes: settings.cleanedFileBytes / pagesPerFile,
      dataOnly: false,
    });
    const blocks = blocksOfEntries(page.entries);
    page.release();
    return blocks;
  }

  #log(replica: LocalReplicaId): ReplicaLog {
    const log = this.#parts.table.logs.get(replica);
    if (log !== undefined) return log;
    throw new Fault("unknown_topic_or_partition", `Cannot copy log ${replica}: it was dropped`);
  }
}

/** Pages of 1 MiB, with the default size of a file. */
const pagesPerFile = 16;

class Incoming implements IncomingCopy {
  readonly head: CopyHead;
  readonly number: number;
  isWhole = false;
  readonly #parts: LogCleanerParts;
  readonly #log: ReplicaLog;
  /** Not written yet. */
  #blocks: Block[] = [];
  #last: Block | null = null;
  /** One write after the other; after a failed one all fail. */
  #written: Promise<void>;

  constructor(parts: LogCleanerParts, log: ReplicaLog, head: CopyHead) {
    this.#parts = parts;
    this.#log = log;
    this.head = head;
    this.number = parts.table.nextLog++;
    parts.table.reserved.add(this.number);
    this.#written = this.#reserve();
    this.#written.catch(() => undefined);
  }

  get nextIndex(): number {
    return this.#last === null ? this.head.start.index : this.#last.lastIndex + 1;
  }

  async add(blocks: readonly Block[]): Promise<number> {
    if (blocks.length > 0) this.#written = this.#written.then(() => this.#add(blocks));
    await this.#written;
    return this.nextIndex;
  }

  async close(): Promise<void> {
    const { table, compactor } = this.#parts;
    await this.#written.catch(() => undefined);
    try {
      // A write that was to install it and failed may count after a restart, until another one has succeeded.
      if (this.isWhole && this.#log.sealedAs !== this.number) await this.#reserve();
    } catch {
      return;
    }
    table.reserved.delete(this.number);
    if (this.#log.sealedAs !== this.number) this.#log.replaced.push(this.number);
    compactor.died(this.#log);
  }

  /** Else a new log could get the number after a crash, and the segments with it. */
  #reserve(): Promise<void> {
    return this.#parts.writer.note([{ log: this.number, row: controlRow("reserved") }]);
  }

  async #add(blocks: readonly Block[]): Promise<void> {
    const { compactor, settings } = this.#parts;
    for (const block of blocks) {
      if (!this.#follows(block))
        throw misfit(this.#log, `the block at index ${block.firstIndex} is not the next one`);
      this.#blocks.push((this.#last = block));
    }
    const { index, offset } = this.head.cleaned;
    const isLast = this.#last?.lastIndex === index && this.#last.nextOffset === offset;
    const bytes = this.#blocks.reduce((sum, { batches }) => sum + batches.length, 0);
    if (!isLast && bytes < settings.cleanedFileBytes) return;
    await compactor.adopt({ log: this.number, logId: this.#log.logId }, this.#blocks.splice(0));
    this.isWhole = isLast;
  }

  #follows({ firstIndex, firstOffset }: Block): boolean {
    const last = this.#last;
    if (last === null) return firstIndex <= this.head.start.index;
    return firstIndex === last.lastIndex + 1 && firstOffset === last.nextOffset;
  }
}

const misfit = ({ logId }: ReplicaLog, what: string): Fault =>
  new Fault("invalid_request", `Cannot copy ${logId}: ${what}`);

const covers = ({ firstIndex, lastIndex }: DamagedRange, index: number): boolean =>
  firstIndex <= index && index <= lastIndex;
