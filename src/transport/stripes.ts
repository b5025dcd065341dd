// A lane's bytes over several connections, for a long link that loses packets: each loss slows only one of them.
//
//   the lane's own stream   bytes 0 to n, as they are; and all acknowledgements
//   stripes 0 to 3          the bytes from n on, in turn, as pieces   | position int64 | length int32 | bytes |
//
// Promise: the receiver gets the lane's bytes in order, and holds at most a window of them. Left to others: when a lane is
// striped (peer-connection.ts), frames and their checksums (lane-sender.ts, lane-receiver.ts).

import { int64At, putInt32, putInt64, uint32At } from "../bytes/big-endian.ts";
import { limits } from "../limits.ts";
import { chunkBytes } from "./chunk-pool.ts";
import type { LaneWire } from "./peer-client.ts";
import type { Lane } from "./transport.ts";

/** In a path and in a proof: "append/2". */
export type StripeName = `${Lane}/${number}`;

export interface Stripe extends LaneWire {
  /** Its connection has had no hello, and takes only so much from the other end until this is called. Idempotent. */
  trust(): void;
}

const stripeCount = 4;
const headerBytes = 12;
/** A sender passes its window by a fragment at most. */
const heldBytesMax = limits.laneWindowBytesMax + 2 * limits.fragmentBytesMax;

export function stripesOf(lane: Lane): StripeName[] {
  return Array.from({ length: stripeCount }, (_, at) => `${lane}/${at}` as const);
}

export class StripedWire implements LaneWire {
  /** Set once, when all are open. */
  stripes: readonly Stripe[] | null = null;
  readonly #own: LaneWire;
  /** The position of the first byte that each has carried. */
  readonly #firsts = new Map<Stripe, number>();
  #position = 0;

  constructor(own: LaneWire) {
    this.#own = own;
  }

  write(bytes: Uint8Array): void {
    const { stripes } = this;
    const position = this.#position;
    this.#position += bytes.length;
    if (stripes === null) return this.#own.write(bytes);
    const piece = Buffer.allocUnsafe(headerBytes + bytes.length);
    putInt64(piece, 0, position);
    putInt32(piece, 8, bytes.length);
    piece.set(bytes, headerBytes);
    // Small writes stay on one connection, where the next one shows TCP that a packet was lost.
    const stripe = stripes[Math.floor(position / chunkBytes) % stripes.length];
    if (!this.#firsts.has(stripe)) this.#firsts.set(stripe, position);
    stripe.write(piece);
  }

  /** The proven peer has taken this many bytes of the lane: the stripes that brought them lead to it. */
  acked(bytes: number): void {
    for (const [stripe, first] of this.#firsts) if (bytes > first) stripe.trust();
  }
}

/** What has come by a lane's stripes and is not due yet. */
export class StripedBytes {
  /** By position. */
  readonly #held = new Map<number, Uint8Array>();
  #heldBytes = 0;

  /** Takes one stripe's bytes, borrowed, as they come. False: more is held than any sender has under way. */
  reader(): (chunk: Uint8Array) => boolean {
    const header = new Uint8Array(headerBytes);
    let [target, filled] = [header, 0];
    return (chunk) => {
      for (let at = 0; at < chunk.length;) {
        const part = chunk.subarray(at, at + target.length - filled);
        target.set(part, filled);
        at += part.length;
        filled += part.length;
        if (filled < target.length) break;
        filled = 0;
        if (target === header) {
          const length = uint32At(header, 8);
          this.#heldBytes += length;
          if (length === 0 || this.#heldBytes > heldBytesMax) return false;
          target = new Uint8Array(length);
        } else {
          this.#held.set(int64At(header, 0), target);
          target = header;
        }
      }
      return true;
    };
  }

  /** The piece that begins there, once; undefined: it has not come. */
  take(position: number): Uint8Array | undefined {
    const piece = this.#held.get(position);
    this.#held.delete(position);
    this.#heldBytes -= piece?.length ?? 0;
    return piece;
  }
}
