// Which marker in another partition decides a transaction that a loss left open.

import { expect, test } from "bun:test";
import { outcomesOf } from "../../src/broker/outcomes-after-loss.ts";
import { entryKinds, type LogEntry } from "../../src/journal/journal.ts";
import { encodeDataMeta } from "../../src/partition/entry-meta.ts";
import { batchBytes, buildBatch } from "../../src/records/batch-builder.ts";
import { buildControlBatch, controlBatchBytes } from "../../src/records/control-batch.ts";

function batchOf(type: string, epoch: number): Uint8Array {
  const records = [{ key: null, value: null, headers: [], timestamp: 0 }];
  const bytes = new Uint8Array(type === "data" ? batchBytes(records) : controlBatchBytes);
  const marker = { producerId: 7, producerEpoch: epoch, coordinatorEpoch: 1, timestamp: 0 };
  const producer = { id: 7, epoch, baseSequence: 0 };
  if (type === "commit" || type === "abort") buildControlBatch(bytes, { ...marker, type });
  else buildBatch(bytes, records, { transactional: true, producer });
  return bytes;
}

/** Words are `type:time:epoch:serial`; the epoch is 0 unless given. */
function entriesOf(log: string): LogEntry[] {
  return log.split(" ").flatMap((word, i) => {
    const [type, time, epoch = 0, serial = null] = word.split(":");
    if (type === "hole") return [];
    const batch = type === "other" ? null : { bytes: batchOf(type, Number(epoch)) };
    const place = { index: i + 1, baseOffset: i, offsetCount: 1, time: Number(time) };
    if (batch !== null) new DataView(batch.bytes.buffer).setUint32(4, i);
    const names = { serials: [Number(serial)], batchSerials: new Map([[i, Number(serial)]]) };
    const meta = serial === null ? null : encodeDataMeta({ receipts: [], ...names }, i);
    return { ...place, kind: entryKinds.data, batch, meta } as LogEntry;
  });
}

test.each([
  ["in the same ms, by its epoch", "data:5", "data:5 commit:5:1", "commit"],
  ["in the ms of the last record", "data:4 data:5", "data:4 commit:5", "commit"],
  ["in the same ms, of the epoch before", "data:5:1", "data:5 commit:5:1", "abort?"],
  ["in the same ms, perhaps of the transaction before", "data:5", "data:4 commit:5", "abort?"],
  ["of a later epoch", "data:5", "data:7:1 commit:8:2", "abort?"],
  ["of the producer's next start", "data:5", "data:7:1 commit:8:1", "abort?"],
  ["behind the abort", "data:5", "data:4 abort:6 data:7 commit:8", "abort"],
  ["before a later abort", "data:5", "data:4 commit:6 data:7 abort:8", "commit"],
  ["that is the producer's last write", "data:5", "data:6 commit:7", "commit?"],
  ["after which the producer went on", "data:5", "data:6 commit:7 data:8", "abort?"],
  ["while the open partition has a hole", "data:5 hole other:9", "data:6 commit:7", "abort?"],
  ["behind a hole", "data:5", "data:4 hole commit:9", "abort?"],
  ["that names it, by a slow clock", "data:5:0:2", "data:1:0:2 commit:2:0:2", "commit"],
  ["that names the one before, by a fast clock", "data:5:0:2", "data:4:0:1 commit:6:0:1", "abort?"],
  ["that names the next, by a slow clock", "data:5:0:2", "data:4:0:3 commit:6:0:3", "abort?"],
])("a commit marker %s: %s | %s -> %s", (...[, open, other, wanted]) => {
  const logs = { open: entriesOf(open), other: entriesOf(other) };
  const [{ type, proven }] = outcomesOf(() => Object.entries(logs));
  expect(proven ? type : `${type}?`).toBe(wanted);
});
