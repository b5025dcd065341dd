// The addresses whose callers are cut off in numbers for want of room. While memory is short their long work is slowed
// (../sockets/duty-cycle.ts), and they stand behind everybody else where turns are given out.
//
// Promise: an address that loses a caller now and then, as one large upload beside a crowd does, is none of them; a first offence
// ends after a minute, whatever happens meanwhile. Memory for at most `addressesMax`.

/** So many callers within `windowMs` are an offence. */
const [callersMin, windowMs] = [20, 10_000];
/** An offence lasts twice as long as one that ended less than `firstMs` before: each end lets a crowd run free for a moment. */
const [firstMs, longestMs] = [60_000, 480_000];
const addressesMax = 4_096;

interface History {
  /** Monotonic ms. */
  windowEndsAt: number;
  /** Cut off in this window. */
  callers: number;
  offendsUntil: number;
  offenceMs: number;
}

export class Offenders {
  /** The one that was cut off last stands last. */
  readonly #byAddress = new Map<string, History>();

  /** So many callers of the address were cut off. `now`: monotonic ms. */
  note(address: string, callers: number, now: number): void {
    // Else it would stay one for ever, by its callers who are refused because they are slowed.
    if (this.has(address, now)) return;
    const history = this.#byAddress.get(address) ?? {
      windowEndsAt: -Infinity,
      callers: 0,
      offendsUntil: -Infinity,
      offenceMs: 0,
    };
    if (now >= history.windowEndsAt) [history.windowEndsAt, history.callers] = [now + windowMs, 0];
    history.callers += callers;
    if (history.callers >= callersMin) {
      const isRepeated = now < history.offendsUntil + firstMs;
      history.offenceMs = isRepeated ? Math.min(2 * history.offenceMs, longestMs) : firstMs;
      history.offendsUntil = now + history.offenceMs;
    }
    this.#byAddress.delete(address);
    this.#byAddress.set(address, history);
    if (this.#byAddress.size > addressesMax)
      this.#byAddress.delete(this.#byAddress.keys().next().value!);
  }

  has(address: string, now: number): boolean {
    return now < (this.#byAddress.get(address)?.offendsUntil ?? -Infinity);
  }
}
