// Records on their way from one log to another, at the same offsets.
//
//   source   | 0-4 | 5-6 committed | 7 aborted | 8 marker | (9-11 compacted) | 12 |
//   target   | 0-4 | 5-6           | one empty batch for 7-11                | 12 |
//
// Transactions end at the source: a copy never has one open, which nobody could end after the source's death. Promise: a
// batch is appended at its own offset or not at all, however many copy at once.

import type { FetchPosition, FetchedPartition, FetchRequest } from "../broker/broker.ts";
import type { PartitionLog } from "../broker/partition-log.ts";
import { verbs } from "../broker/partition-verbs.ts";
import { Fault, granted } from "../errors.ts";
import { limits } from "../limits.ts";
import { AbortedTransactions } from "../partition/aborted-transactions.ts";
import type { AppendOutcome } from "../partition/append.ts";
import { portionsWithin } from "../portions.ts";
import { writeEmptyBatch } from "../records/batch-builder.ts";
import {
  baseOffsetAt,
  batchHeaderBytes,
  inspectBatch,
  maxTimestampAt,
  nextOffsetAt,
  recordCountAt,
  stampBatch,
  stampMaxTimestamp,
} from "../records/batch-layout.ts";
import type { BatchRules } from "../records/batch-validator.ts";
import { nextTurn } from "../world.ts";
import { committedBatches } from "./committed-batches.ts";
import type { Span } from "./fingerprints.ts";
import type { Page } from "./protocol.ts";
import type { MirrorParts } from "./site.ts";

const readBytesMax = 4 * limits.entryBytesMax;
/** Checked or appended before the node's other clients are served: about a millisecond or two. A page may have 60,000 batches. */
const turnMax = { pieces: 250, bytes: limits.entryBytesMax } as const;
/** A batch counts its offsets in 31 bits. */
const holeMax = 2 ** 31 - 1;
const holeBatchesMax = 10_000;
/** What a topic asks of its records was the source's to judge. */
const copyRules: BatchRules = {
  copied: true,
  maxMessageBytes: limits.requestBodyBytesMax,
  decodedBytesMax: limits.decodedBytesMax,
  timestampType: "CreateTime",
  now: 0,
  timestampBeforeMaxMs: Infinity,
  timestampAfterMaxMs: Infinity,
  compacted: false,
};

export const noPage = (problem: string): Page => ({
  problem,
  batches: [],
  nextOffset: 0,
  logStartOffset: 0,
});

/** About what they take in MessagePack. */
export const bytesOf = (pages: readonly Page[]): number =>
  pages
    .flatMap(({ batches }) => batches)
    .reduce((sum, { length }) => sum + length + 5, 64 * pages.length);

/** One page a position, up to the last stable offset, borrowed until `held` is disposed. A position below the log start reads
 *  from there. */
export async function readPages(
  parts: MirrorParts,
  wanted: readonly Omit<FetchPosition, "maxBytes">[],
  how: Pick<FetchRequest, "maxWaitMs" | "signal"> & { readonly held: DisposableStack },
): Promise<Page[]> {
  const { held, ...wait } = how;
  const positions = wanted.map(({ topic, partition, offset }) => ({
    topic,
    partition,
    offset,
    maxBytes: readBytesMax,
  }));
  const request = { positions, maxBytes: readBytesMax, minBytes: 1, skipsOffline: true, ...wait };
  const read = granted(await (parts.records ?? parts.broker.records).fetch(request));
  held.defer(() => read.release());
  const pages = read.partitions.map((one, at) =>
    one.ok ? pageOf(one, wanted[at].offset) : noPage(one.detail),
  );
  const starts = read.partitions.map((one) =>
    one.ok ? 0 : Number(one.members?.logStartOffset ?? 0),
  );
  if (wanted.every(({ offset }, at) => offset >= starts[at])) return pages;
  const raised = wanted.map((one, at) => ({ ...one, offset: Math.max(one.offset, starts[at]) }));
  return await readPages(parts, raised, { maxWaitMs: 0, held });
}

function pageOf(read: FetchedPartition, offset: number): Page {
  const batches = committedBatches(read.batches, new AbortedTransactions(read.aborted));
  const last = read.batches.at(-1);
  // A log start may lie within a batch, and a copy must never end there.
  const reached = offset === read.highWatermark ? offset : 0;
  const nextOffset = last === undefined ? reached : nextOffsetAt(last, 0);
  const lastTimestamp = last && Math.max(-1, maxTimestampAt(last, 0));
  return { problem: null, batches, nextOffset, lastTimestamp, logStartOffset: read.logStartOffset };
}

export interface CopyTarget {
  readonly log: PartitionLog;
  /** In which it is sealed. */
  readonly epoch: number;
  /** Where it ends. */
  readonly offset: number;
}

/** Committed when it resolves. After a fault a prefix may be. */
export async function appendPage(
  parts: MirrorParts,
  target: CopyTarget,
  page: Page,
): Promise<void> {
  const { log, offset } = target;
  const batches: Uint8Array[] = [];
  for await (const some of inTurns(parts, withHoles(page, offset))) {
    for (const bytes of some)
      granted(await parts.broker.internals.large.check({ bytes }, copyRules));
    batches.push(...some);
  }
  const appends: Promise<AppendOutcome>[] = [];
  for await (const some of inTurns(parts, batches))
    appends.push(...some.map((bytes) => appendBatch(parts, target, bytes)));
  (await Promise.all(appends)).forEach(granted);
  if (offset === 0 && appends.length > 0 && page.logStartOffset > 0)
    granted(await log.atLeader(verbs.deleteRecords, { before: page.logStartOffset }));
}

async function appendBatch(
  { broker }: MirrorParts,
  { log, epoch }: CopyTarget,
  bytes: Uint8Array,
): Promise<AppendOutcome> {
  const batch = broker.internals.slabs.allocate(bytes.length);
  batch.bytes.set(bytes);
  const conditions = { expectedOffset: baseOffsetAt(bytes, 0), copiedIn: epoch };
  const outcome = await new Promise<AppendOutcome>((answer) =>
    log.append({ batch, acks: "all", timeoutMs: 10_000, conditions }, answer),
  );
  batch.release();
  return outcome;
}

/** The batches in order, one turn's worth at a time. */
async function* inTurns({ world }: MirrorParts, batches: Iterable<Uint8Array>) {
  let turns = 0;
  for (const some of portionsWithin(batches, turnMax)) {
    if (turns++ > 0) await nextTurn(world);
    yield some;
  }
}

function* withHoles(page: Page, offset: number): Generator<Uint8Array> {
  const { batches, nextOffset, lastTimestamp = -1 } = page;
  if (nextOffset - offset > holeMax * holeBatchesMax) throw invalidAt(nextOffset);
  let end = offset;
  for (const batch of batches) {
    const { baseOffset, totalBytes, transactional, control } = granted(inspectBatch(batch));
    if (
      totalBytes !== batch.length ||
      totalBytes > limits.requestBodyBytesMax ||
      recordCountAt(batch, 0) === 0 ||
      transactional ||
      control ||
      nextOffsetAt(batch, 0) > nextOffset
    )
      throw invalidAt(baseOffset);
    // It came before from a replica that had compacted its last records away.
    if (baseOffset < end) continue;
    yield* hole({ from: end, end: baseOffset }, maxTimestampAt(batch, 0));
    yield batch;
    end = nextOffsetAt(batch, 0);
  }
  yield* hole({ from: end, end: nextOffset }, lastTimestamp);
}

/** Retention goes by `timestamp`; -1: by the append. Too late a one would keep old records, too early a one put the groups that
 *  stand in the hole out of range. */
function* hole({ from, end }: Span, timestamp: number): Generator<Uint8Array> {
  for (let baseOffset = from; baseOffset < end; baseOffset += holeMax) {
    const bytes = new Uint8Array(batchHeaderBytes);
    writeEmptyBatch(bytes, Math.min(holeMax, end - baseOffset));
    stampMaxTimestamp(bytes, 0, timestamp);
    stampBatch(bytes, 0, { baseOffset, leaderEpoch: -1 });
    yield bytes;
  }
}

const invalidAt = (offset: number): Fault =>
  new Fault("invalid_record", `Cannot copy what the source sent for offset ${offset}`);
