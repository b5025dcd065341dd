// Everybody who goes by a log's markers, over one in which a batch stands for lost entries.

import { expect, test } from "bun:test";

import { PartitionCopy, type CopyParts } from "../../src/backup/partition-copy.ts";
import type { CutTopic } from "../../src/backup/protocol.ts";
import { visibleBatches } from "../../src/broker/fetch.ts";
import { joinBytes } from "../../src/bytes/join.ts";
import { privateSlice } from "../../src/bytes/slab-pool.ts";
import { granted } from "../../src/errors.ts";
import { entriesOf, type Block } from "../../src/journal/block.ts";
import { cleanPass, type CleanJob, type SealedLog } from "../../src/journal/cleaning/clean-pass.ts";
import { neverCleaned } from "../../src/journal/cleaning/cleaned.ts";
import type { LogEntry } from "../../src/journal/journal.ts";
import { emptyEntry } from "../../src/journal/lost-entries.ts";
import { splitBatches } from "../../src/backup/batches.ts";
import {
  CommittedReader,
  type CommittedReaderParts,
} from "../../src/partition/committed-reader.ts";
import { markerEntries } from "../../src/partition/lost-markers.ts";
import { PartitionState } from "../../src/partition/partition-state.ts";
import { logIndex, offset, term } from "../../src/quantities.ts";
import { stampBatch } from "../../src/records/batch-layout.ts";
import { isControlAt, markAsLoss } from "../../src/records/control-batch.ts";
import { valuesIn } from "../broker/batches.ts";
import { transactionalBatch } from "./writer.ts";

const producer = { producerId: 7, producerEpoch: 0 };
const placeAt = (at: number) => ({
  index: logIndex(at + 1),
  term: term(1),
  baseOffset: offset(at),
  time: 1,
});
const emptyAt = (at: number) => emptyEntry({ ...placeAt(at), offsetCount: 1 });

function dataAt(at: number, value: string): LogEntry {
  const bytes = transactionalBatch(value, producer, at);
  stampBatch(bytes, 0, { baseOffset: at, leaderEpoch: 1 });
  return { ...emptyAt(at), batch: privateSlice(bytes) };
}

/** "before", an offset without a record, "behind", a commit. */
function logWith(hole: "a loss" | "a jump"): LogEntry[] {
  const empty = emptyAt(1);
  if (hole === "a loss") markAsLoss(empty.batch!.bytes);
  const commit = { ...producer, coordinatorEpoch: 0, serial: 1, type: "commit" } as const;
  return [dataAt(0, "before"), empty, dataAt(2, "behind"), ...markerEntries([commit], placeAt(3))];
}

const batchesOf = (log: readonly LogEntry[]) =>
  log.flatMap(({ batch }) => splitBatches(batch!.bytes));
const valuesOf = (batches: readonly Uint8Array[]) =>
  batches.filter((batch) => !isControlAt(batch, 0)).flatMap(valuesIn);

async function committedRead(log: readonly LogEntry[], aborts: "kept" | "forgotten") {
  const state = new PartitionState();
  for (const entry of log) state.apply(entry);
  if (aborts === "forgotten") state.aborted.forgetBefore(Infinity);
  const replica = { appliedIndex: 4, commitIndex: 4, highWatermark: 4, logStart: { offset: 0 } };
  const fetch = ({ offset: at }: { offset: number }) => ({
    ok: true,
    batches: batchesOf(log).slice(at, at + 1),
    release() {},
  });
  const parts = { replica, state, reader: { fetch } } as unknown as CommittedReaderParts;
  const values: string[] = [];
  for (const { baseOffset } of log) {
    const page = await new CommittedReader(parts).fetch({ offset: baseOffset, maxBytes: 1 });
    values.push(...valuesOf(visibleBatches(granted(page))));
  }
  return values;
}

function compacted(log: readonly LogEntry[]): string[] {
  const blocks: Block[] = [];
  const sealed: SealedLog = {
    read: ({ endIndex }) => ({ entries: [...log], nextIndex: endIndex, damage: null }),
    replace: (written) => (blocks.push(...written), []),
    spans: () => [],
    keep: () => false,
  };
  const job: CleanJob = {
    log: 1,
    logId: "t/0",
    start: { index: 1, offset: 0 },
    cleaned: neverCleaned,
    endIndex: 5,
    markersEndIndex: 5,
    expiredOffset: 0,
    keys: { bytesMax: 1 << 16, seed: 1 },
    fileBytes: 1 << 20,
  };
  Array.from(cleanPass(sealed, job));
  return valuesOf(batchesOf(blocks.flatMap((block) => [...entriesOf(block)])));
}

/** Of a log that is not stable at the cut. */
async function backedUp(log: readonly LogEntry[]): Promise<string[]> {
  const saved: Uint8Array[] = [];
  const page = () => ({ batches: joinBytes(batchesOf(log)), aborted: [] });
  const parts = {
    cluster: { ask: (verb: string) => (verb === "read" ? page() : { sample: null }) },
    archive: { addObject: (_: unknown, bytes: Uint8Array) => saved.push(...splitBatches(bytes)) },
    objectBytes: 1 << 20,
    nameFor: String,
    onBytes() {},
  } as unknown as CopyParts;
  const cut = { tombstoneMs: null, partitions: [{ start: 0, stable: 0, end: 4 }] };
  await new PartitionCopy(parts, cut as unknown as CutTopic, 0).save(undefined);
  return valuesOf(saved);
}

test.each([
  ["the state", (log: LogEntry[]) => committedRead(log, "kept")],
  ["a read of forgotten aborts", (log: LogEntry[]) => committedRead(log, "forgotten")],
  ["compaction", compacted],
  ["a backup", backedUp],
])("a loss aborts what is open, and a jump of offsets does not: %s", async (_, read) => {
  expect(await read(logWith("a loss"))).toEqual(["behind"]);
  expect(await read(logWith("a jump"))).toEqual(["before", "behind"]);
});
