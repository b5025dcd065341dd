// The key of a windowed row, as Kafka Streams writes it. Times are milliseconds in 8 bytes, big end first.
//
//   tumbling, hopping   | key | start |            the end is the start and the window's size
//   session             | key | end | start |

import { Buffer } from "node:buffer";
import type { Window } from "../../dataflow/change.ts";
import { fail } from "../errors.ts";

/** Without a size: sessions. */
export interface WindowKind {
  readonly sizeMs?: number | undefined;
}

/** Owned. */
export function withWindow(
  key: Uint8Array,
  { start, end }: Window,
  { sizeMs }: WindowKind,
): Uint8Array {
  const bytes = Buffer.concat([key], key.length + (sizeMs === undefined ? 16 : 8));
  if (sizeMs === undefined) bytes.writeBigInt64BE(BigInt(end), key.length);
  bytes.writeBigInt64BE(BigInt(start), bytes.length - 8);
  return bytes;
}

/** `key` is borrowed. Throws SqlError (invalid_record) for too few bytes. */
export function splitWindow(
  bytes: Uint8Array,
  { sizeMs }: WindowKind,
): { key: Uint8Array; window: Window } {
  const length = bytes.length - (sizeMs === undefined ? 16 : 8);
  if (length < 0)
    fail("invalid_record", `A key of ${bytes.length} bytes is too short to hold a window`);
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  const start = Number(view.getBigInt64(bytes.length - 8));
  const end = sizeMs === undefined ? Number(view.getBigInt64(length)) : start + sizeMs;
  return { key: bytes.subarray(0, length), window: { start, end } };
}
