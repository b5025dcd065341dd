// The addresses whose callers are cut off in numbers for want of room. While memory is short their long work is slowed
// (../sockets/duty-cycle.ts), and they stand behind everybody else where turns are given out.
//
// Promise: an address that loses a caller now and then, as one large upload beside a crowd from a few addresses does, is none of them; a first offence
// ends after a minute, whatever happens meanwhile. Memory for at most `addressesMax`.

import { RecencyMap } from "../recency-map.ts";
import type { CutOff } from "../sockets/crowd.ts";

/** So many callers within `windowMs` are an offence. */
const [callersMin, windowMs] = [20, 10_000];
/** The same within `firstMs` after an offence. Until twenty were cut off again, a crowd ran free for 13 s and 14 full collections. */
const repeatedCallersMin = 3;
/** An offence lasts twice as long as one that ended less than `firstMs` before: each end lets a crowd run free for a moment. */
const [firstMs, longestMs] = [60_000, 480_000];
/** So many addresses that lose a caller with bytes within `windowMs` are one crowd. While it lasts, it is an offence to lose a second one within `firstMs`.
 *  A fleet with more polls than there are places is none. */
const spreadMin = 20;
const addressesMax = 4_096;

interface History {
  /** Monotonic ms. */
  windowEndsAt: number;
  /** Cut off in this window. */
  callers: number;
  /** Monotonic ms. */
  cutOffAt: number;
  offendsUntil: number;
  offenceMs: number;
}

export class Offenders {
  /** The one that was cut off last stands last. */
  readonly #byAddress = new RecencyMap<string, History>();
  /** The last `spreadMin` of them, with the time. */
  readonly #latest = new Map<string, number>();

  /** `now`: monotonic ms. */
  note(address: string, { callers, holders }: CutOff, now: number): void {
    // Else it would stay one for ever, by its callers who are refused because they are slowed.
    if (this.has(address, now)) return;
    const history = this.#byAddress.get(address) ?? {
      windowEndsAt: -Infinity,
      callers: 0,
      cutOffAt: -Infinity,
      offendsUntil: -Infinity,
      offenceMs: 0,
    };
    if (now >= history.windowEndsAt) [history.windowEndsAt, history.callers] = [now + windowMs, 0];
    history.callers += callers;
    const isAgain = holders > 1 || now < history.cutOffAt + firstMs;
    if (holders > 0) history.cutOffAt = now;
    const isRepeated = this.hadLately(address, now);
    const areMany = history.callers >= (isRepeated ? repeatedCallersMin : callersMin);
    if ((holders > 0 && this.#isSpread(address, now) && isAgain) || areMany) {
      history.offenceMs = isRepeated ? Math.min(2 * history.offenceMs, longestMs) : firstMs;
      history.offendsUntil = now + history.offenceMs;
    }
    this.#byAddress.renew(address, history);
    this.#byAddress.keepNewest(addressesMax);
  }

  has(address: string, now: number): boolean {
    return now < (this.#byAddress.get(address)?.offendsUntil ?? -Infinity);
  }

  /** It is one, or was within the last minute. */
  hadLately(address: string, now: number): boolean {
    return this.has(address, now - firstMs);
  }

  #isSpread(address: string, now: number): boolean {
    this.#latest.delete(address);
    this.#latest.set(address, now);
    if (this.#latest.size < spreadMin) return false;
    const [[earliest, at]] = this.#latest;
    this.#latest.delete(earliest);
    return now < at + windowMs;
  }
}
