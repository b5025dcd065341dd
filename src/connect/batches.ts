// Records of a source in batches that fit one commit.

import { Buffer } from "node:buffer";
import { valueDepthMax } from "../registry/codec.ts";
import { oncePerSchema, type ConnectRecord } from "./data.ts";
import type { SourceBatch } from "./plugin.ts";

const recordsMax = 10_000;
/** Half of what a commit takes: the weight is a guess. */
const bytesMax = 4 * 1_048_576;
/** JsonConverter repeats the schema in each record. Counted apart, for most converters do not, and a cut may cost a repetition. */
const schemaBytesMax = 20 * 1_048_576;
const schemaWeightOf = oncePerSchema(weightOf);

/** As few batches as hold the records; the last has the position, so that after a crash between them the first come again. */
export function* inBatches(
  records: readonly ConnectRecord[],
  position: Pick<SourceBatch, "partition" | "offset">,
): Generator<SourceBatch> {
  for (let start = 0, end; start < records.length; start = end) {
    end = batchEnd(records, start);
    yield { records: records.slice(start, end), ...(end === records.length && position) };
  }
}

/** Of the longest batch that begins at `start`, which has at least one record. */
export function batchEnd(records: readonly ConnectRecord[], start: number): number {
  const end = Math.min(records.length, start + recordsMax);
  let [bytes, schemaBytes] = [0, 0];
  for (let index = start; index < end; index++) {
    const { value, valueSchema } = records[index];
    bytes += weightOf(value);
    schemaBytes += valueSchema ? schemaWeightOf(valueSchema) : 0;
    if (index > start && (bytes > bytesMax || schemaBytes > schemaBytesMax)) return index;
  }
  return end;
}

/** About the bytes of a value as JSON. What lies deeper than a converter takes does not count. */
export function weightOf(value: unknown, depth = 0): number {
  if (typeof value === "string" || value instanceof Uint8Array) return Buffer.byteLength(value) + 2;
  if (typeof value !== "object" || value === null || depth > valueDepthMax) return 8;
  return Object.entries(value).reduce(
    (sum, [name, member]) => sum + Buffer.byteLength(name) + 4 + weightOf(member, depth + 1),
    2,
  );
}
