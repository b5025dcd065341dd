// What hangs in one bucket, and what its readers therefore do not wait for. A piece is what one request brings, named by a key.
//
//   a piece has hung twice                                        it is shunned for 10 s, and while its probe stands in line
//   two requests have hung in 10 s, with few answers between      the bucket is shunned for 3 s, or until more have come
//
// Promise: a bucket that answers nearly always is not shunned for a stall now and then, nor for pieces that are known to hang.
// Left to others: the requests and the probes (tier-reader.ts). Times are world.monotonic().

import { RecencyMap } from "../recency-map.ts";

/** A bucket briefly, for most of its objects may be well. A piece until its reader has asked again. */
const shunnedMs = { bucket: 3_000, piece: 10_000 } as const;
const secondHangWithinMs = 10_000;
/** So many show that a bucket is well. One does not: the index of an object may come, and its block hang. */
const answersMin = 16;
export const piecesMax = 10_000;

export class BucketHangs {
  /** The pieces that wait for a probe, or have one. The reader keeps it. */
  readonly probed = new Set<string>();
  /** Those whose last request has hung, and until when each is shunned. */
  readonly #pieces = new RecencyMap<string, number>();
  #last = { at: -Infinity, shunsUntil: -Infinity, answersSince: 0 };

  shuns(key: string, now: number): boolean {
    const { shunsUntil, answersSince } = this.#last;
    return (now < shunsUntil && answersSince < answersMin) || this.#isKnownToHang(key, now);
  }

  answered(key: string): void {
    this.#last.answersSince += 1;
    this.#pieces.delete(key);
  }

  hung(key: string, now: number): void {
    // That is no chance, however many answers other readers get meanwhile.
    const isAgain = this.#pieces.get(key) !== undefined;
    if (!this.#isKnownToHang(key, now)) {
      const { at, answersSince } = this.#last;
      const shuns = now - at < secondHangWithinMs && (isAgain || answersSince < answersMin);
      this.#last = { at: now, shunsUntil: shuns ? now + shunnedMs.bucket : now, answersSince: 0 };
    }
    this.#pieces.renew(key, isAgain ? now + shunnedMs.piece : now);
    this.#pieces.keepNewest(piecesMax);
  }

  #isKnownToHang(key: string, now: number): boolean {
    const until = this.#pieces.get(key);
    return until !== undefined && (now < until || this.probed.has(key));
  }
}
