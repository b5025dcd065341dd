import { expect, test } from "bun:test";
import { inBatches } from "../../src/connect/batches.ts";
import { partitionerOf } from "../../src/connect/connectors/s3/partitioner.ts";
import { stringConverter } from "../../src/connect/converters/plain.ts";
import { DataError } from "../../src/connect/data.ts";
import { placed } from "./sinks/open-sink.ts";

// JSON.parse takes any depth, and a walk of it would end the task by the stack, whatever errors.tolerance says.
let deep: unknown[] = [];
for (let depth = 0; depth < 50_000; depth++) deep = [deep];

test("a deep value is weighed, and left to its converter", () => {
  expect([...inBatches([{ topic: "t", value: deep }], {})].length).toBe(1);
});

test("a deep value has no text", () => {
  expect(() => stringConverter.encode("t", undefined, deep)).toThrow(DataError);
});

test("a deep value names no folder", () => {
  const config = { "partitioner.class": "Field", "partition.field.name": ["deep"] };
  const [record] = placed({ topic: "t" }, [{ value: { deep } }]);
  expect(() => partitionerOf(config as never).folderOf(record, 0)).toThrow(DataError);
});
