// A stream whose offsets jump, as they do behind lost writes and after a recovery.

import { expect, test } from "bun:test";

import type { Broker } from "../../src/broker/broker.ts";
import { refuse } from "../../src/errors.ts";
import { allInDoubt, emptyEntry } from "../../src/journal/lost-entries.ts";
import { logIndex, offset, term } from "../../src/quantities.ts";
import { batchBytes, buildBatch } from "../../src/records/batch-builder.ts";
import { nextOffsetAt, stampBatch, splitBatches } from "../../src/records/batch-layout.ts";
import type { Catalog, Stream } from "../../src/s2/catalog.ts";
import { StreamLog } from "../../src/s2/stream-log.ts";

const jump = 100_000_000;

function recordAt(baseOffset: number, timestamp: number): Uint8Array {
  const records = [{ key: null, value: null, headers: [], timestamp }];
  const batch = new Uint8Array(batchBytes(records));
  buildBatch(batch, records);
  stampBatch(batch, 0, { baseOffset, leaderEpoch: 1 });
  return batch;
}

function jumpAt(at: number): Uint8Array[] {
  const place = { index: logIndex(1), term: term(1), baseOffset: offset(at), time: 1 };
  return splitBatches(emptyEntry({ ...place, offsetCount: jump }, allInDoubt).batch!.bytes);
}

/** Records with the timestamps 10, 20 and 30, two jumps, and `behind`. */
function streamLog({ start = 0, damaged = -1, behind = [] as Uint8Array[] } = {}): StreamLog {
  const records = [10, 20, 30].map((timestamp, at) => recordAt(at, timestamp));
  const all = [...records, ...jumpAt(3), ...jumpAt(3 + jump), ...behind];
  const partAt = (at: number) => {
    if (at < start)
      return refuse("offset_out_of_range", "", { members: { logStartOffset: start } });
    if (at === damaged) return refuse("storage_damaged", "", { members: { offset: at } });
    const batches = all.filter((batch) => nextOffsetAt(batch, 0) > at).slice(0, 1);
    return { ok: true, batches, lastStableOffset: nextOffsetAt(all.at(-1)!, 0) };
  };
  const fetch = ({ positions }: { positions: { offset: number }[] }) => ({
    partitions: [partAt(positions[0].offset)],
    release() {},
  });
  const broker = { records: { fetch }, topics: { withId: () => ({}) } } as unknown as Broker;
  const catalog = { table: () => ({ stream: () => undefined }) } as unknown as Catalog;
  return new StreamLog(broker, catalog, { stream: {} as Stream, topic: "t" });
}

test.each([
  ["the last record", {}, 30],
  ["the last one that is not damaged", { damaged: 2 }, 20],
  ["nothing that was trimmed", { start: 3 }, 0],
])("the tail behind a jump has the timestamp of %s", async (_, log, timestamp) => {
  expect(await streamLog(log).endAt(3 + 2 * jump)).toMatchObject({ timestamp });
});

test("a timestamp is found on either side of a jump", async () => {
  const last = 3 + 2 * jump;
  const log = streamLog({ behind: [recordAt(last, 40)] });
  const found = await Promise.all([5, 20, 25, 35, 45].map((at) => log.seek(at, last + 1)));
  expect(found).toEqual([0, 1, 2, last, last + 1]);
});
