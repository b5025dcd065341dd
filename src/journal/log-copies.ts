// Blocks from one node's journal into another's: a copy of the compacted part of a log, for a replica that lacks some of it;
// or a range that is damaged. One that was cleaned is never mended by itself: it would be of another version.
//
//   sender     send(): no pass runs until release() --> read(), page by page
//   receiver   receive(): row `reserved` --> add(): segments under the reserved number --> rows `reset` and `copied`, one write
//
// Promise: a copy is of one version of the log; of two, the first could hold a key's record and the second no longer its
// tombstone. The receiver's log is untouched until that write, which leaves its term and vote alone. What a crash leaves
// under a reserved number belongs to no log, and goes at the next start. Left to others: the wire (consensus/state-sending.ts).

import { Fault, isDamaged } from "../errors.ts";
import { logIndex, type LocalReplicaId } from "../quantities.ts";
import { blockBytesOf, blocksOfEntries, entriesOf, isCleanedBlock, type Block } from "./block.ts";
import { roomFor } from "./compactor.ts";
import { controlRow, damageRow, packNumbers } from "./control-rows.ts";
import type { Row } from "./frame.ts";
import type { Copies, CopyHead, IncomingCopy, IndexRange, OutgoingCopy } from "./journal.ts";
import type { LogCleanerParts } from "./cleaning/log-cleaner.ts";
import { blockInPlaceOf } from "./lost-entries.ts";
import type { DamagedRange, ReplicaLog } from "./replica-log.ts";

export class LogCopies implements Copies {
  readonly #parts: LogCleanerParts;
  /** Ranges, since the start. */
  mended = 0;

  constructor(parts: LogCleanerParts) {
    this.#parts = parts;
  }

  send(replica: LocalReplicaId): OutgoingCopy | null {
    const log = this.#parts.table.living(replica);
    if (log.isBeingCleaned) return null;
    const { logStart: start, cleaned, lastTime, sealedAs } = log;
    const epochs = log.epochs.filter(({ index }) => index <= cleaned.index);
    // Numbers of jobs mean nothing on another node.
    const rewritten = { ...cleaned.rewritten, job: 0 };
    log.cleaningHolds += 1;
    return {
      head: { start, epochs, lastTime, cleaned: { ...cleaned, rewritten } },
      version: (log.version ??= Math.floor(this.#parts.world.random() * 2 ** 48)),
      read: async (index, { lost }) => {
        const blocks = await this.#read(log, { index, endIndex: cleaned.index + 1 }).catch(
          (error: unknown) => {
            const range = log.damageAt(index);
            if (lost === "fail" || range === undefined) throw error;
            return [emptyCleanedPart(log, range, { cleaned, lastTime })];
          },
        );
        if (log.sealedAs !== sealedAs) throw misfit(log, "the log was replaced meanwhile");
        return blocks;
      },
      release: () => void (log.cleaningHolds -= 1),
    };
  }

  receive(replica: LocalReplicaId, head: CopyHead): IncomingCopy {
    return new Incoming(this.#parts, this.#parts.table.living(replica), head);
  }

  async readRange(replica: LocalReplicaId, range: IndexRange): Promise<readonly Block[]> {
    try {
      const blocks = await this.#read(this.#parts.table.living(replica), range);
      return blocks.some(isCleanedBlock) ? [] : blocks;
    } catch (error) {
      if (error instanceof Fault && lacking.has(error.code)) return [];
      throw error;
    }
  }

  isSmall(replica: LocalReplicaId): boolean {
    return this.#parts.table.living(replica).liveBytes < this.#parts.settings.mendedLogBytesMin;
  }

  isMendable(replica: LocalReplicaId, only?: IndexRange): boolean {
    const log = this.#parts.table.living(replica);
    const { cleaned, hardState, isBeingCleaned } = log;
    if (isBeingCleaned) return false;
    return holesOf(log, only).every(
      ({ firstIndex, lastIndex }) => firstIndex > cleaned.index && lastIndex <= hardState.commit,
    );
  }

  async mend(replica: LocalReplicaId, fetch: Fetch, only?: IndexRange): Promise<void> {
    await this.#fill(this.#parts.table.living(replica), { fetch, fits: isOwn }, only);
  }

  async giveUp(replica: LocalReplicaId, inPlaceOf: Parameters<Copies["giveUp"]>[1]): Promise<void> {
    const log = this.#parts.table.living(replica);
    if (log.isBeingCleaned) throw misfit(log, "it is being compacted");
    // More may be noted than is lost.
    const fetch: Fetch = (range) =>
      this.#read(log, range).catch(async (error: unknown) => {
        if (!isDamaged(error)) throw error;
        if (range.index > log.cleaned.index) return blocksOfEntries(await inPlaceOf(range));
        return [emptyCleanedPart(log, log.damageAt(range.index)!, log)];
      });
    // Neighbours that the first round seals are noted anew, as one hole.
    for (let round = 0; round < 2; round += 1) await this.#fill(log, { fetch, fits: () => true });
  }

  async #fill(log: ReplicaLog, source: Source, only?: IndexRange): Promise<void> {
    const { sealedAs } = log;
    log.cleaningHolds += 1;
    try {
      // Those that are found meanwhile may not be mendable.
      for (const range of holesOf(log, only)) await this.#mendRange(log, range, source);
    } finally {
      log.cleaningHolds -= 1;
      if (log.sealedAs !== sealedAs) log.replaced.push(sealedAs);
      this.#parts.compactor.died(log);
    }
  }

  async #mendRange(log: ReplicaLog, range: DamagedRange, { fetch, fits }: Source): Promise<void> {
    const { seal, compactor, writer, settings } = this.#parts;
    const { firstIndex, lastIndex } = range;
    const endIndex = lastIndex + 1;
    const mended = controlRow("mended", { meta: packNumbers([firstIndex, lastIndex]) });
    // A copy that takes the log's place meanwhile must get neither the blocks nor the rows.
    const name = log.sealedName;
    const note = (...rows: Row[]) =>
      writer.note(() =>
        log.sealedAs === name.log ? rows.map((row) => ({ log: log.replica, row })) : [],
      );
    const blocks: Block[] = [];
    await seal(log, lastIndex);
    if (log.rows.first <= lastIndex) throw misfit(log, "its damaged entries cannot be sealed");
    let rest = range;
    for (let index = Math.max(firstIndex, log.logStart.index); index < endIndex;) {
      const page = await fetch({ index, endIndex }, (block) => fits(log, block));
      for (const block of page) {
        if (block.firstIndex !== index || block.lastIndex > lastIndex || !fits(log, block))
          throw misfit(log, `a peer has other entries at ${index}`);
        blocks.push(block);
        index = block.lastIndex + 1;
        rest = { ...range, firstIndex: index, firstOffset: block.nextOffset };
      }
      const isLast = index === endIndex || page.length === 0;
      if (blocks.length > 0 && (isLast || blockBytesOf(blocks) >= settings.cleanedFileBytes))
        await compactor.adopt(name, blocks.splice(0));
      if (page.length > 0) continue;
      // One write: no start finds the range mended without its rest.
      if (rest !== range) await note(mended, damageRow(rest));
      throw new Fault("storage_damaged", `Cannot mend ${log.logId}: nobody has entry ${index}`);
    }
    await note(mended);
    this.mended += 1;
  }

  async #read(log: ReplicaLog, range: IndexRange): Promise<Block[]> {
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
}

/** How a read of entries fails that are damaged, deleted or dropped. */
const lacking: ReadonlySet<Fault["code"]> = new Set([
  "storage_damaged",
  "offset_out_of_range",
  "unknown_topic_or_partition",
]);

type Fetch = Parameters<Copies["mend"]>[1];

interface Source {
  readonly fetch: Fetch;
  readonly fits: typeof isOwn;
}

/** What is lost behind the cleaned part needs entries in its place. */
function emptyCleanedPart(
  log: ReplicaLog,
  range: DamagedRange,
  { cleaned, lastTime }: Pick<CopyHead, "cleaned" | "lastTime">,
): Block {
  const end = { lastIndex: cleaned.index, nextOffset: cleaned.offset };
  const part = range.lastIndex < cleaned.index ? range : { ...range, ...end };
  return blockInPlaceOf(part, { term: log.termAt(part.lastIndex)!, time: lastTime });
}

/** Its damaged entries, or those within `only`. A lost vote has index 0, and stays lost. */
function holesOf(log: ReplicaLog, only: IndexRange = { index: 1, endIndex: Infinity }) {
  return log.damagedRanges.filter(
    ({ firstIndex, lastIndex }) => firstIndex >= only.index && lastIndex < only.endIndex,
  );
}

/** Entries with the same index and term are the same on every replica (Raft's log matching), unless they were cleaned. */
function isOwn(log: ReplicaLog, block: Block): boolean {
  if (isCleanedBlock(block) || block.firstIndex <= log.cleaned.index) return false;
  return entriesOf(block).every(({ index, term }) => log.termAt(index) === term);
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
    if (!isLast && blockBytesOf(this.#blocks) < settings.cleanedFileBytes) return;
    await this.#checkRoom();
    await compactor.adopt({ log: this.number, logId: this.#log.logId }, this.#blocks.splice(0));
    this.isWhole = isLast;
  }

  /** A copy stops before the node would refuse the clients of all its other logs. */
  async #checkRoom(): Promise<void> {
    const { space, settings } = this.#parts;
    await space.look();
    const { logId, liveBytes, dropped } = this.#log;
    const lackedBytes =
      settings.freeBytesMin + roomFor(blockBytesOf(this.#blocks)) - space.freeBytes;
    if (lackedBytes <= 0) return;
    const detail = `Cannot take a copy of ${logId} beside the ${liveBytes} bytes that it has here: ${space.freeBytes} bytes are free`;
    const replicaTakesRoom = !dropped && liveBytes >= lackedBytes;
    throw new Fault("storage_full", detail, { members: { replicaTakesRoom } });
  }

  #follows({ firstIndex, firstOffset }: Block): boolean {
    const last = this.#last;
    if (last === null) return firstIndex <= this.head.start.index;
    return firstIndex === last.lastIndex + 1 && firstOffset === last.nextOffset;
  }
}

const misfit = ({ logId }: ReplicaLog, what: string): Fault =>
  new Fault("invalid_request", `Cannot copy ${logId}: ${what}`);
