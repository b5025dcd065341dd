// A tiered run of batches as a bucket holds it.
//
//   <cluster id>/<topic id>/<partition>/<first offset>.<term>-<upload>.log     Kafka's batches, back to back: its tools read it
//                                                                     .index   JSON: the blocks of the .log, about 1 MiB each
//
// Promise: no name is used twice, so a request that arrives late can harm no other object. Left to others: which objects
// count (partition/tier-manifest.ts).

import { crc32c } from "../bytes/crc32c.ts";
import { joinBytes } from "../bytes/join.ts";
import { isObject, jsonOrNull } from "../parsed-json.ts";
import { batchBytesAt, maxTimestampAt, nextOffsetAt } from "../records/batch-layout.ts";
import type { Upload } from "../partition/tier-manifest.ts";

/** What one ranged GET brings: whole batches. */
export interface IndexedBlock {
  readonly position: number;
  readonly bytes: number;
  /** Exclusive. */
  readonly nextOffset: number;
  readonly maxTimestamp: number;
  /** CRC-32C. That of a batch does not cover its offset. */
  readonly sum: number;
}

export interface ObjectContent {
  readonly log: Uint8Array;
  readonly blocks: readonly IndexedBlock[];
}

/** Each of `pages` becomes a block. A batch without a timestamp counts as of `now`, or retention would take it for the oldest. */
export function contentOf(pages: readonly Uint8Array[], now: number): ObjectContent {
  let end = 0;
  const blocks = pages.map((page) => {
    let [nextOffset, maxTimestamp] = [0, -1];
    for (let at = 0; at < page.length; at += batchBytesAt(page, at)) {
      const timestamp = maxTimestampAt(page, at);
      maxTimestamp = Math.max(maxTimestamp, timestamp < 0 ? now : timestamp);
      nextOffset = nextOffsetAt(page, at);
    }
    const position = end;
    end += page.length;
    return { position, bytes: page.length, nextOffset, maxTimestamp, sum: crc32c(page) };
  });
  return { log: joinBytes(pages), blocks };
}

export const encodeIndex = (blocks: readonly IndexedBlock[]): Uint8Array =>
  new TextEncoder().encode(JSON.stringify({ version: 1, blocks }));

/** Throws unless the bytes are an index with at least one block. */
export function checkIndex(bytes: Uint8Array): void {
  const index = jsonOrNull(new TextDecoder().decode(bytes));
  const blocks: unknown = isObject(index) && index.blocks;
  if (!Array.isArray(blocks) || blocks.length === 0 || !blocks.every(isBlock))
    throw new Error("it is no index");
}

const isBlock = (block: unknown): boolean =>
  isObject(block) &&
  [block.position, block.bytes, block.nextOffset, block.maxTimestamp, block.sum].every(
    (value) => typeof value === "number",
  );

/** Of bytes that have passed checkIndex(). */
export const decodeIndex = (bytes: Uint8Array): readonly IndexedBlock[] =>
  (JSON.parse(new TextDecoder().decode(bytes)) as Pick<ObjectContent, "blocks">).blocks;

export interface ObjectOrigin extends Upload {
  readonly firstOffset: number;
  /** Of the leader that wrote it. */
  readonly term: number;
}

export const objectName = ({ firstOffset, term, writer, serial }: ObjectOrigin): string =>
  `${String(firstOffset).padStart(20, "0")}.${term}-${writer}-${serial}`;

/** Null: the key is not one of ours. */
export function parseKey(key: string): (ObjectOrigin & { readonly name: string }) | null {
  const found = /\/((\d{20})\.(\d+)-([\da-f]{16})-(\d+))\.(?:log|index)$/.exec(key);
  if (found === null) return null;
  const [, name, first, term, writer, serial] = found;
  return { name, firstOffset: Number(first), term: Number(term), writer, serial: Number(serial) };
}
