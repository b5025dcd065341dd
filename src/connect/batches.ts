// Records of a source in batches that fit one commit.

import type { ConnectRecord } from "./data.ts";
import type { SourceBatch } from "./plugin.ts";

const recordsMax = 10_000;
/** Half of what a commit takes: the weight is a guess. */
const bytesMax = 4 * 1_048_576;

/** As few batches as hold the records; the last has the position, so that after a crash between them the first come again. */
export function* inBatches(
  records: readonly ConnectRecord[],
  position: Pick<SourceBatch, "partition" | "offset">,
): Generator<SourceBatch> {
  let [start, bytes] = [0, 0];
  for (const [index, { value }] of records.entries()) {
    const weight = weightOf(value);
    if (index > start && (index - start === recordsMax || bytes + weight > bytesMax)) {
      yield { records: records.slice(start, index) };
      [start, bytes] = [index, 0];
    }
    bytes += weight;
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
