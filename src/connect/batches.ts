// Records of a source in batches that fit one commit.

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
  let [start, bytes, schemaBytes] = [0, 0, 0];
  for (const [index, { value, valueSchema }] of records.entries()) {
    const [weight, schemaWeight] = [weightOf(value), valueSchema ? schemaWeightOf(valueSchema) : 0];
    const isHeavy = bytes + weight > bytesMax || schemaBytes + schemaWeight > schemaBytesMax;
    if (index > start && (index - start === recordsMax || isHeavy)) {
      yield { records: records.slice(start, index) };
      [start, bytes, schemaBytes] = [index, 0, 0];
    }
    bytes += weight;
    schemaBytes += schemaWeight;
  }
  if (records.length > 0) yield { records: records.slice(start), ...position };
}

/** About the bytes of a value as JSON. */
export function weightOf(value: unknown): number {
  if (typeof value === "string" || value instanceof Uint8Array) return value.length + 2;
  if (typeof value !== "object" || value === null) return 8;
  return Object.entries(value).reduce(
    (sum, [name, member]) => sum + name.length + 4 + weightOf(member),
    2,
  );
}
