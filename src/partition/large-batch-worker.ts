// The Worker behind large-batches.ts: walks and unpacks what would hold up all others.

import { Buffer } from "node:buffer";
import { refuse, type Refusal } from "../errors.ts";
import { Transferred, serveVerbs } from "../journal/worker-port.ts";
import { batchHeaderBytes, inspectBatch } from "../records/batch-layout.ts";
import { validateBatch, type BatchRules, type ValidBatch } from "../records/batch-validator.ts";
import { decompress } from "../records/compression.ts";
import { findRecordIn, type FoundRecord } from "../records/find-record.ts";
import { BatchInParts } from "../records/plain-batch.ts";
import { recodeBatch } from "../records/recode.ts";

/** Bytes that both threads see, or a copy. */
export interface SeenBytes {
  readonly buffer: ArrayBufferLike;
  readonly at: number;
  readonly length: number;
}

type Packed = SeenBytes & { readonly decodedBytesMax: number };

/** The batch that was read last: its reader comes back for the next part. */
let known: {
  readonly stored: Uint8Array;
  readonly bytesMax: number;
  readonly batch: BatchInParts;
} | null = null;

const verbs = {
  check: (body: SeenBytes & { readonly rules: BatchRules }): ValidBatch | Refusal =>
    validateBatch(bytesOf(body), body.rules),
  find: (body: Packed & { readonly least: FoundRecord }): FoundRecord | null | Refusal =>
    findRecordIn(bytesOf(body), body.least, body.decodedBytesMax),
  recode: (
    body: SeenBytes & { readonly of: Parameters<typeof recodeBatch>[1] },
  ): Transferred<Uint8Array | Refusal> => transferred(recodeBatch(bytesOf(body), body.of)),
  /** The records from an offset on as a batch without compression. */
  part(
    body: Packed & { readonly fromOffset: number; readonly bytesMax: number },
  ): Transferred<Uint8Array | Refusal> {
    const batch = unpacked(bytesOf(body), body.decodedBytesMax);
    return transferred("ok" in batch ? batch : batch.part(body.fromOffset, body.bytesMax));
  },
};

export type LargeBatchVerbs = typeof verbs;

serveVerbs(() => verbs);

function transferred(made: Uint8Array | Refusal): Transferred<Uint8Array | Refusal> {
  return new Transferred(made, made instanceof Uint8Array ? [made.buffer as ArrayBuffer] : []);
}

function bytesOf({ buffer, at, length }: SeenBytes): Uint8Array {
  return new Uint8Array(buffer, at, length);
}

function unpacked(bytes: Uint8Array, bytesMax: number): BatchInParts | Refusal {
  if (known?.bytesMax === bytesMax && Buffer.compare(known.stored, bytes) === 0) return known.batch;
  known?.batch.free();
  known = null;
  const stored = bytes.slice();
  const header = inspectBatch(stored);
  if (!header.ok) return header;
  if (header.codec === null)
    return refuse("storage_damaged", `Cannot read batch of ${header.baseOffset}: unknown codec`);
  const records = decompress(header.codec, stored.subarray(batchHeaderBytes), bytesMax);
  if (!(records instanceof Uint8Array)) return records;
  known = { stored, bytesMax, batch: new BatchInParts(stored, header, records) };
  return known.batch;
}
