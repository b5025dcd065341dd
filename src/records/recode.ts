// A batch in another codec, for topics whose compression.type names one (Kafka: LogValidator's "recompress").
//
// Promise: records, producer, sequence and timestamps stay as they are; length, codec and CRC are new. Left to others: whether
// the records are good (batch-validator.ts), which thread does it (src/partition/large-batches.ts).

import { int16At } from "../bytes/big-endian.ts";
import type { Refusal } from "../errors.ts";
import {
  attribute,
  batchHeaderBytes,
  codecNumbers,
  field,
  stampCrc,
  withRecords,
  type Codec,
} from "./batch-layout.ts";
import { compress, decompress, loadCodec } from "./compression.ts";

/** Owned by the caller. `message_too_large` when the records unpack to more than `decodedBytesMax`; refuses what
 *  loadCodec() does. */
export function recodeBatch(
  bytes: Uint8Array,
  of: { readonly from: Codec; readonly to: Codec; readonly decodedBytesMax: number },
): Uint8Array<ArrayBuffer> | Refusal {
  const records =
    loadCodec(of.to) ?? decompress(of.from, bytes.subarray(batchHeaderBytes), of.decodedBytesMax);
  if (!(records instanceof Uint8Array)) return records;
  const attributes = int16At(bytes, field.attributes) & ~attribute.codec;
  const batch = withRecords(bytes, [compress(of.to, records)], attributes | codecNumbers[of.to]);
  stampCrc(batch, 0);
  return batch;
}
