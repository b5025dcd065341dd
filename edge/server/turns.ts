// Who may work on something large, a body that came or a page that goes out: a few megabytes at a time, because it takes several
// times its size while it is read, checked and written, and small requests must not wait for that.
//
// Those of over `largeBytesMin` share one half of the room and the others the other half, so that a few of 16 MB hold up
// nobody who has half a megabyte. An address of which nobody waits has a little spare room beside them: one reader of a large
// record waited for a second behind the crowds of five others.
//
// Promise: addresses take turns, offenders (src/node/offenders.ts) behind the others and never in the spare room; each has its own
// in the order in which they came; together they have at most `bytesMax` and the
// spare room. As much again may wait: beyond it the address that has most in the queue is refused. Cost of one that need not wait: a number.

import { Crowd, isCritical, lessWhenShort, type Member } from "../../src/sockets/crowd.ts";
import { Rounds } from "../../src/rounds.ts";
import { isOffender, isVeryShort, type World } from "../../src/world.ts";

interface Waiter extends Member {
  readonly bytes: number;
  go(): void;
}

export const largeBytesMin = 2 * 1_048_576;
const placeOfLeft = "left";
const leftMax = 32;
/** Of each half, while memory is very short. With less, an ordinary page waited ten seconds behind slow ones. */
const shortRoomBytes = 4 * 1_048_576;
/** While memory is critical: a body of 16 MB every five seconds. */
const pacedBytesPerMs = 3_200;
const lookMs = 20;
/** An offender lets so many go before it: it may keep its target's room meanwhile (turns-by-target.ts). */
const passedMax = 6;

export interface Size {
  readonly bytes: number;
  /** What is here of it while it waits; 0: that is counted elsewhere, and it is not refused for that. */
  readonly heldBytes?: number;
}

/** How one that waits hears of its caller. */
export interface Leaving {
  /** The caller has left, or has only closed its sending side and still wants its answer. All of those share one place in the
   *  round, so that they do not hold up their address; an offender's, and those beyond `leftMax`, are refused, for
   *  nearly all of a crowd that does this are gone. */
  readonly left?: AbortSignal | undefined;
  /** Aborts when it is gone for good: it is refused at once. */
  readonly gone?: AbortSignal;
}

interface TurnsOptions {
  /** Given: while its memory is very short less may wait, and less of the room is given out; while it is
   *  critical, large turns are paced. */
  readonly world?: World;
  readonly spareBytes?: number;
  /** Who waits, if that has one bound with other turns. */
  readonly waiting?: Crowd;
}

export class Turns {
  readonly #small: Lane;
  readonly #large: Lane;
  readonly #spare: Lane;
  readonly #spareBytes: number;

  constructor(bytesMax: number, options: TurnsOptions = {}) {
    const { world, spareBytes = 0 } = options;
    const waiting =
      options.waiting ?? new Crowd(world ? lessWhenShort(world, bytesMax) : bytesMax, { world });
    this.#spareBytes = spareBytes;
    this.#spare = new Lane(spareBytes, waiting);
    this.#small = new Lane(bytesMax / 2, waiting, world);
    this.#large = new Lane(bytesMax / 2, waiting, world);
  }

  /** A turn without waiting; null: there is no room, or others wait for it. */
  now(address: string, bytes: number): Turn | null {
    const lane = this.#laneOf(bytes);
    const maySpare =
      bytes < this.#spareBytes && !lane.isAwaitedBy(address) && !lane.isOffender(address);
    return lane.now(bytes) ?? (maySpare ? this.#spare.now(bytes) : null);
  }

  /** Others wait for a turn of this size. */
  isAwaited(bytes: number): boolean {
    return this.#laneOf(bytes).isAwaited;
  }

  /** A turn; null: too much waits, or its caller has left. */
  async take(address: string, size: Size, leaving: Leaving = {}): Promise<Turn | null> {
    return this.now(address, size.bytes) ?? this.#laneOf(size.bytes).wait(address, size, leaving);
  }

  #laneOf(bytes: number): Lane {
    return bytes < largeBytesMin ? this.#small : this.#large;
  }
}

/** To be ended once. */
export interface Turn {
  end(): void;
  /** It takes so much of the room from now on, even if that is not free. Does nothing after the end. */
  weigh?(bytes: number): void;
}

/** Whoever ends its turn sets it to null. */
export interface Holder {
  turn: Turn | null;
}

/** Turns for what is of one size. */
class Lane {
  readonly #bytesMax: number;
  readonly #queue = new Rounds<Waiter>();
  readonly #crowd: Crowd;
  readonly #world: World | undefined;
  #free: number;
  /** world.monotonic() until which the last large turn keeps the next one waiting, if memory is critical. */
  #pacedUntil = 0;
  #willLook = false;
  /** Turns in a row that went before the first of the round. */
  #passed = 0;

  constructor(bytesMax: number, waiting: Crowd, world?: World) {
    this.#world = world;
    this.#bytesMax = bytesMax;
    this.#free = bytesMax;
    this.#crowd = waiting;
  }

  get isAwaited(): boolean {
    return !this.#queue.isEmpty;
  }

  isAwaitedBy(address: string): boolean {
    return this.#queue.countOf(address) > 0;
  }

  isOffender(address: string): boolean {
    return this.#world !== undefined && isOffender(this.#world, address);
  }

  now(wanted: number): Turn | null {
    const bytes = Math.min(wanted, this.#bytesMax);
    return this.#queue.isEmpty && this.#fits(bytes) ? this.#begin(bytes) : null;
  }

  wait(
    address: string,
    { bytes: wanted, heldBytes = wanted }: Size,
    { left, gone }: Leaving,
  ): Promise<Turn | null> {
    const bytes = Math.min(wanted, this.#bytesMax);
    return new Promise((resolve) => {
      let place = address;
      const leave = (): void => {
        this.#crowd.leave(waiter);
        waiter.drop();
      };
      const move = (): void => {
        this.#queue.remove(place, waiter);
        if (this.isOffender(address) || this.#queue.countOf(placeOfLeft) >= leftMax) return leave();
        place = placeOfLeft;
        this.#queue.add(place, waiter);
      };
      const settle = (turn: Turn | null): void => {
        left?.removeEventListener("abort", move);
        gone?.removeEventListener("abort", leave);
        resolve(turn);
      };
      const waiter: Waiter = {
        address,
        bytes,
        go: () => settle(this.#begin(bytes)),
        drop: () => {
          this.#queue.remove(place, waiter);
          settle(null);
        },
      };
      left?.addEventListener("abort", move);
      gone?.addEventListener("abort", leave);
      this.#queue.add(place, waiter);
      if (heldBytes > 0) this.#crowd.take(waiter, heldBytes);
      if (left?.aborted === true) move();
    });
  }

  #fits(bytes: number): boolean {
    const taken = this.#bytesMax - this.#free;
    const isShort = this.#world !== undefined && isVeryShort(this.#world);
    const room = Math.min(this.#bytesMax, isShort ? shortRoomBytes : Infinity);
    return (taken === 0 || taken + bytes <= room) && !this.#isPaced();
  }

  /** While it is, the queue is looked at again and again. */
  #isPaced(): boolean {
    const world = this.#world;
    if (!world || !isCritical(world) || world.monotonic() >= this.#pacedUntil) return false;
    if (this.#willLook) return true;
    this.#willLook = true;
    world.setTimer(lookMs, () => {
      this.#willLook = false;
      this.#give(0);
    });
    return true;
  }

  #begin(bytes: number): Turn {
    this.#free -= bytes;
    if (this.#world !== undefined && bytes >= largeBytesMin)
      this.#pacedUntil = this.#world.monotonic() + bytes / pacedBytesPerMs;
    let taken: number | null = bytes;
    const change = (to: number | null): void => {
      if (taken === null) return;
      const freed = taken - (to ?? 0);
      taken = to;
      this.#give(freed);
    };
    return { end: () => change(null), weigh: (to) => change(Math.min(to, this.#bytesMax)) };
  }

  #give(bytes: number): void {
    this.#free += bytes;
    for (;;) {
      const [first] = this.#queue.firsts();
      if (first === undefined) return;
      const ahead = this.#queue.firsts().take(this.#passed < passedMax ? Infinity : 0);
      const [place, next] = ahead.find(([, one]) => !this.isOffender(one.address)) ?? first;
      // One that is large is not passed over for ever by those that would fit.
      if (!this.#fits(next.bytes)) return;
      this.#passed = place === first[0] ? 0 : this.#passed + 1;
      this.#queue.takeOf(place);
      this.#crowd.leave(next);
      next.go();
    }
  }
}
