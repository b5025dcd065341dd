// MessagePack of a large value, in a buffer of its own.
//
// Why: msgpackr cuts all its results from one buffer, which it makes four times as large as the largest value and never smaller.
// Each result keeps that buffer alive, so a few bytes in the journal's cache held megabytes of old snapshots.

import { Buffer } from "node:buffer";
import { pack, Packr } from "msgpackr/pack";

/** The size that msgpackr begins with. */
const sharedBytes = 8_192;
/** The buffer is the module's, whichever instance sets it. */
const packr = new Packr();

/** The same bytes as pack() gives. `bytesAbout`: what the value takes, give or take a few KB. */
export function packApart(value: unknown, bytesAbout: number): Uint8Array {
  if (bytesAbout < sharedBytes) return pack(value);
  packr.useBuffer(Buffer.alloc(bytesAbout + sharedBytes));
  const bytes = pack(value);
  packr.useBuffer(Buffer.alloc(sharedBytes));
  return bytes;
}
