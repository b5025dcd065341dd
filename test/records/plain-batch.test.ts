import { expect, spyOn, test } from "bun:test";
import { VarintReader } from "../../src/bytes/varint.ts";
import { granted } from "../../src/errors.ts";
import { inspectBatch, nextOffsetAt } from "../../src/records/batch-layout.ts";
import { filterBatch } from "../../src/records/filter-batch.ts";
import { BatchInParts } from "../../src/records/plain-batch.ts";
import { openRecords } from "../../src/records/record-iterator.ts";
import { batchOf, record } from "./samples.ts";

test.each([0, 2])(
  "a compacted batch is not walked anew for each part (%d into the hole)",
  (ahead) => {
    const whole = batchOf(Array.from({ length: 300 }, () => record({})));
    const records = granted(openRecords(whole, 0, { decodedBytesMax: Infinity }));
    const stored = filterBatch(whole, records, ({ offset }) => offset % 3 === 0)!;
    const batch = new BatchInParts(stored, granted(inspectBatch(stored)), stored.subarray(61));
    using walked = spyOn(VarintReader.prototype, "varlong");
    for (let offset = 0, from = 0; offset < 300; from = offset + 1 + ahead, offset += 3)
      expect(nextOffsetAt(batch.part(from, 1) as Uint8Array, 0)).toBe(offset + 1);
    expect(walked.mock.calls.length).toBeLessThan(200);
  },
);
