// The bytes of one request, from its first to its answer (connection.ts). A write lies in a slab, which the disk's thread sees.
//
// A length costs its sender four bytes, and clearing 100 MB holds the thread for 100 ms. So a large request begins in memory that is not
// cleared, of which only what is filled becomes resident, and a large write gets its slab when a part of it has come.

import { Buffer } from "node:buffer";
import { int16At, int32At } from "../bytes/big-endian.ts";
import { freeBytes } from "../bytes/free.ts";
import { privateSlice } from "../bytes/slab-pool.ts";
import type { SlabPool, Slice } from "../bytes/slab.ts";
import { requestBytes } from "../sockets/under-way.ts";
import { produce } from "./apis/00-produce.ts";
import type { Claim } from "./request-room.ts";

export interface Frame {
  slice: Slice;
  /** Of its bytes, so many have come. */
  filled: number;
  readonly isWrite: boolean;
  /** null: it takes no room. */
  claim: Claim | null;
  /** Monotonic ms at which the debt is paid that its client had when its turn came. */
  mutedUntil: number;
  /** It was whole before its session ended. */
  cameInTime: boolean;
  /** It has waited for a quota, or behind a request that did. */
  wasMuted: boolean;
}

/** The length, and the API, which is the frame's first field. */
const [lengthBytes, apiBytes] = [4, 2];
/** Clients' usual largest write is 1 MiB and a little. */
const trustedBytesMax = 1_088 * 1024;
/** So much of a larger write comes before it gets a slab, and is copied. */
const advanceShare = 1 / 16;

/** What tells how much room the next frame needs, and where it is to lie. */
export class FrameStart {
  readonly bytes = new Uint8Array(lengthBytes + apiBytes);
  #filled = 0;

  get isEmpty(): boolean {
    return this.#filled === 0;
  }

  get isWhole(): boolean {
    return this.#filled === this.bytes.length;
  }

  /** As the client says it; null: it has not yet. */
  get length(): number | null {
    return this.#filled < lengthBytes ? null : int32At(this.bytes, 0);
  }

  /** Once it is whole. */
  get isWrite(): boolean {
    return int16At(this.bytes, lengthBytes) === produce.key;
  }

  /** Returns how many of the bytes it has copied. */
  fill(bytes: Uint8Array): number {
    const taken = copy(bytes, this.bytes, this.#filled);
    this.#filled += taken;
    return taken;
  }

  /** It must be whole and its length checked. It is empty afterwards. */
  begin(slabs: SlabPool, claim: Claim | null): Frame {
    const [length, isWrite] = [this.length!, this.isWrite];
    const slice =
      isWrite && length <= trustedBytesMax
        ? slabs.allocate(length)
        : privateSlice(bytesFor(length));
    slice.bytes.set(this.bytes.subarray(lengthBytes));
    this.#filled = 0;
    return {
      slice,
      filled: apiBytes,
      isWrite,
      claim,
      mutedUntil: Infinity,
      cameInTime: false,
      wasMuted: false,
    };
  }
}

/** Returns how many of the bytes it has copied. */
export function fill(frame: Frame, bytes: Uint8Array, slabs: SlabPool): number {
  const before = frame.slice.bytes;
  const awaitsSlab = frame.isWrite && before.length > trustedBytesMax && !isInSlab(frame);
  if (awaitsSlab && frame.filled + bytes.length >= before.length * advanceShare) {
    move(frame, slabs.allocate(before.length));
    freeBytes(before);
  }
  const taken = copy(bytes, frame.slice.bytes, frame.filled);
  frame.filled += taken;
  return taken;
}

const bytesFor = (length: number): Uint8Array =>
  length > trustedBytesMax
    ? new Uint8Array(Buffer.allocUnsafeSlow(length).buffer)
    : new Uint8Array(length);

function copy(from: Uint8Array, to: Uint8Array, at: number): number {
  const count = Math.min(to.length - at, from.length);
  to.set(count === from.length ? from : from.subarray(0, count), at);
  return count;
}

/** The key of its API. It must be whole. */
export const apiOf = ({ slice }: Frame): number => int16At(slice.bytes, 0);

/** Once its connection has ended, or behind another commit. A write's objects count from its start (write-weight.ts); those of others are several times their size. */
export const weightOf = ({ slice, isWrite }: Frame): number =>
  isWrite ? slice.bytes.length : requestBytes + slice.bytes.length * 8;

export const isInSlab = ({ slice }: Frame): boolean => slice.slab >= 0;

export function move(frame: Frame, to: Slice): void {
  to.bytes.set(frame.slice.bytes.subarray(0, frame.filled));
  frame.slice.release();
  frame.slice = to;
}
