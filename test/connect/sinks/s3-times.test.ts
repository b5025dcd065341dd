// Which time the S3 sink reads from a record's field.

import { expect, test } from "bun:test";
import { timeOf } from "../../../src/connect/connectors/s3/partitioner.ts";
import type { S3Settings } from "../../../src/connect/connectors/s3/settings.ts";
import type { SinkRecord } from "../../../src/connect/data.ts";

const config = { "timestamp.extractor": "RecordField", "timestamp.field": "t" } as S3Settings;
const read = (t: unknown) => timeOf({ value: { t } } as SinkRecord, config, 0);

test.each([
  ["2019-09-10T10:00:00+02", "2019-09-10T08:00:00Z"],
  ["2019-09-10 10:00:00+02", "2019-09-10T08:00:00Z"],
  ["2019-09-10T10:00:00.5-0330", "2019-09-10T13:30:00.500Z"],
  ["2019-09-10T10:00:00,123Z", "2019-09-10T10:00:00.123Z"],
  ["2019-09-10T10:00", "2019-09-10T10:00:00Z"],
  ["2019-09-10", "2019-09-10T00:00:00Z"],
  [5n, "1970-01-01T00:00:00.005Z"],
  [new Date(5), "1970-01-01T00:00:00.005Z"],
])("timeOf() reads %p as %s", (value, time) => {
  expect(read(value)).toBe(Date.parse(time));
});

test.each([[true], [[]], [[5]], [Uint8Array.of(5)], [null]])("timeOf() refuses %p", (value) => {
  expect(() => read(value)).toThrow("has no time");
});

test.each(["2019-02-30", "2019-02-29T10:00:00Z", "2019-04-31 10:00"])(
  "timeOf() refuses %s, which the calendar lacks",
  (value) => expect(() => read(value)).toThrow("has no time"),
);
