// The time by which this node stamps entries and lets records expire: its own wall clock, as long as that can be right.
//
//   heard from others     the time is the median of all clocks, the lower one of two: too early never deletes too much
//   nobody is heard       a clock that leaps ahead is believed when it has stayed there for ten minutes; sleep is no leap
//   nobody is heard yet   a member goes on from its newest entry for ten seconds: a machine may boot with a wrong clock
//
// Why here: a leader's stamp is the only clock that state machines know, and entry time never runs back. A leader two days ahead
// for three seconds would make every replica forget its idempotency keys and producers, and hold all later stamps two days
// ahead. To depose such a leader would be no help: between its first wrong stamp and its end it has written. So the stamp
// itself is kept within a minute of what the others' clocks say, and nothing expires by the word of a clock that is off.
//
// Promise: O(1) for a clock that runs evenly; time that is told may stand still for a while, and never leaps ahead by more
// than a minute unless the other clocks, or ten minutes, say so. Left to others: carrying the clocks' times (heartbeat.ts),
// what expires (state machines, retention).

import { limits } from "../../limits.ts";
import type { World } from "../../world.ts";

/** A leap that nobody can confirm is believed when the clock has stayed there for so long, ms. */
export const leapMsMin = 600_000;
/** The own clock is judged again when it has moved by this against the monotonic one, ms. */
const noticeMs = 1_000;
const sleepMsMin = 5_000;

/** Whoever starts hears others within this, ms; else nobody is there, and its clock is believed. */
const greetingMsMax = 10_000;

export interface AgreedClockOptions {
  readonly world: Pick<World, "now" | "monotonic" | "uptime">;
  /** Time of the newest entry that a member found when it started, ms; 0 or left out: there is nothing to compare with.
   *  */
  readonly newest?: number;
  /** The own clock is off, in words; null: it is right again. */
  readonly onFault?: (fault: string | null) => void;
}

/** Offsets are wall clock minus this node's monotonic one, ms: they stand still where clocks run evenly. */
export class AgreedClock {
  readonly #world: AgreedClockOptions["world"];
  readonly #onFault: (fault: string | null) => void;
  readonly #peers = new Map<number, number>();
  /** The own offset when it was judged last ... */
  #own: number;
  /** ... and the one that was found right. */
  #agreed: number;
  /** The own offset when it was last found right, or at the start. */
  #steady: number;
  /** Time that the machine has slept, as far as it was counted, ms. */
  #slept: number;
  /** Since when the clock has been where it leapt to, monotonic; null: it did not leap. */
  #leap: { readonly own: number; readonly since: number } | null = null;
  #fault: string | null = null;
  #isTold = false;
  /** Monotonic: nothing is said before, for every clock is ahead of the newest entry. */
  readonly #greetedAt: number;

  constructor({ world, newest = 0, onFault = () => undefined }: AgreedClockOptions) {
    this.#world = world;
    this.#onFault = onFault;
    this.#own = this.#agreed = this.#steady = this.#offset();
    this.#slept = this.#asleep();
    const now = world.monotonic();
    this.#greetedAt = newest === 0 ? -Infinity : now + greetingMsMax;
    if (newest === 0 || newest - now >= this.#own) return;
    this.#agreed = newest - now;
    this.#leap = { own: this.#own, since: now + greetingMsMax - leapMsMin };
    this.#judge();
  }

  /** For stamps and for what expires, integer ms since the Unix epoch. */
  now(): number {
    const own = this.#offset();
    if (this.#fault !== null || Math.abs(own - this.#own) > noticeMs) this.#judge();
    return this.#fault === null
      ? this.#world.now()
      : Math.floor(this.#world.monotonic() + this.#agreed);
  }

  /** For what people read, such as the timestamps of records that came without: the own wall clock, unless others say
   *  that it is off. One peer does not outvote a clock that has run evenly: records stamped too early expire too early. */
  wall(): number {
    if (this.#peers.size !== 1) return this.#peers.size === 0 ? this.#world.now() : this.now();
    const isSteady = Math.abs(this.#offset() - this.#steady) <= limits.clockMsMax;
    return isSteady ? this.#world.now() : this.now();
  }

  /** Why nothing may expire by this node's clock, for a person; null: it may. */
  get fault(): string | null {
    this.#judge();
    return this.#fault;
  }

  /** How far the own clock is ahead of the agreed time, ms. 0 while a start has only its newest entry to compare with. */
  get aheadMs(): number {
    if (this.#peers.size === 0 && this.#world.monotonic() < this.#greetedAt) return 0;
    return Math.round(this.#offset() - this.#agreed);
  }

  /** How far a peer's clock is ahead of the agreed time, ms; null: it has not told. */
  peerAheadMs(nodeId: number): number | null {
    const offset = this.#peers.get(nodeId);
    return offset === undefined ? null : Math.round(offset - this.#agreed);
  }

  /** A peer's wall clock said so, a moment ago. */
  hear(nodeId: number, time: number): void {
    this.#peers.set(nodeId, time - this.#world.monotonic());
    this.#judge();
  }

  /** The peer is not heard any more. */
  forget(nodeId: number): void {
    this.#peers.delete(nodeId);
  }

  #judge(): void {
    this.#wake();
    const own = this.#offset();
    this.#own = own;
    const agreed = this.#peers.size > 0 ? this.#median(own) : this.#believed(own);
    const isOff = Math.abs(own - agreed) > limits.clockMsMax;
    // A clock that is right is followed: it is nearer to the truth than a median of times that travelled.
    this.#agreed = isOff ? agreed : own;
    if (!isOff) this.#steady = own;
    const others = this.#peers.size > 0 ? "the other nodes' clocks" : "where it was until it leapt";
    this.#tell(isOff ? `this node's clock is ${distanceText(own - agreed)} ${others}` : null);
  }

  /** While the machine slept, every clock but the monotonic one went on. */
  #wake(): void {
    const asleep = this.#asleep();
    const slept = asleep - this.#slept;
    // Uptime is told in whole seconds.
    if (slept < sleepMsMin) return;
    this.#slept = asleep;
    this.#agreed += slept;
    for (const [nodeId, offset] of this.#peers) this.#peers.set(nodeId, offset + slept);
  }

  #median(own: number): number {
    this.#leap = null;
    const clocks = [own, ...this.#peers.values()].sort((a, b) => a - b);
    const median = clocks[(clocks.length - 1) >> 1];
    const near = clocks.filter((clock) => Math.abs(clock - median) <= limits.clockMsMax);
    if (near.length > 1) return median;
    // Two clocks that are wrong by different amounts are no majority: time moves ahead only as far as all say.
    return Math.max(clocks[0], Math.min(median, this.#agreed));
  }

  /** Nobody else tells the time: the own clock, but for a leap ahead that is still young. */
  #believed(own: number): number {
    const now = this.#world.monotonic();
    if (own - this.#agreed <= limits.clockMsMax) this.#leap = null;
    else if (this.#leap === null || Math.abs(own - this.#leap.own) > limits.clockMsMax)
      this.#leap = { own, since: now };
    return this.#leap === null || now - this.#leap.since >= leapMsMin ? own : this.#agreed;
  }

  #tell(fault: string | null): void {
    this.#fault = fault;
    const isOff = fault !== null;
    if (isOff === this.#isTold || (isOff && this.#world.monotonic() < this.#greetedAt)) return;
    this.#isTold = isOff;
    this.#onFault(fault);
  }

  #offset(): number {
    return this.#world.now() - this.#world.monotonic();
  }

  #asleep(): number {
    return this.#world.uptime() - this.#world.monotonic();
  }
}

/** "40 days ahead of", "3 minutes behind" */
function distanceText(ms: number): string {
  const units = [
    ["day", 86_400_000],
    ["hour", 3_600_000],
    ["minute", 60_000],
  ] as const;
  const [name, size] = units.find(([, size]) => Math.abs(ms) >= size) ?? units[2];
  const count = Math.round(Math.abs(ms) / size);
  return `${count} ${name}${count === 1 ? "" : "s"} ${ms > 0 ? "ahead of" : "behind"}`;
}
