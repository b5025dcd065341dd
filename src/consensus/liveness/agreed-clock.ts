// The time by which this node stamps entries and lets records expire: its own wall clock, as long as that can be right.
//
//   clocks agree          the time is their median, the lower one of two; a machine has one vote, and a tie is no agreement
//   they do not           time goes on from where they last did; if they have not yet, it is that of the earliest clock
//                         that is not behind an entry which several nodes have accepted
//   nobody is heard       a clock that leaps is believed when it has stayed there for ten minutes; sleep is no leap
//   nobody ever was       likewise, but stamps follow at once where the leap looks like the setting of a wrong clock
//   nobody is heard yet   a member whose clock is far from its newest entry takes no writes, for ten seconds at most;
//                         one that is behind that entry goes on from there
//   a start, unconfirmed  stamps follow the clock; the downtime makes nothing older until the node has run for ten minutes
//   others are back       what needs them waits until two clocks agree, for three seconds at most; timestamps that were
//                         given out before, and prove wrong, are disowned
//
// A node of this machine is nobody, and so is one whose machine the metadata has not told yet.
//
// Why here: a leader's stamp is the only clock that state machines know, and entry time never runs back. A leader two days ahead
// for three seconds would make every replica forget its idempotency keys and producers, and hold all later stamps two days
// ahead. To depose such a leader would be no help: between its first wrong stamp and its end it has written. A time that is too
// early is no safer: what it has stamped is old as soon as time catches up. So one clock moves the time in neither direction,
// and nothing expires by the word of a clock that is off.
//
// Promise: O(1) for a clock that runs evenly; no record expires by a leap of over a minute unless the other clocks, or ten
// minutes, confirm it. Not promised: a slow clock that no entry and no other two have contradicted cannot be told from a right one,
// and what it stamps expires early; a wrong start, or leap that looks like a setting, forgets keys and producers.
// Left to others: carrying the clocks' times (heartbeat.ts), what expires (state machines, retention).

import { limits } from "../../limits.ts";
import { plural } from "../../plural.ts";
import type { Timer, World } from "../../world.ts";
import { ClockReadings, type ClockNote } from "./clock-readings.ts";
import { EarlyStamps } from "./early-stamps.ts";

/** A leap that nobody can confirm is believed when the clock has stayed there for so long, ms. */
export const leapMsMin = 600_000;
/** The own clock is judged again when it has moved by this against the monotonic one, ms. */
const noticeMs = 1_000;
const sleepMsMin = 5_000;
/** A machine without a clock of its own boots with the time of its shutdown, and has the right one within this, ms. */
const bootMsMax = 600_000;

/** Whoever starts hears others within this, ms; else nobody is there, and its clock is believed. */
const greetingMsMax = 10_000;
/** Once another node is there, a clock that agrees with a second one is waited for so long, ms. */
const comparisonMsMax = 3_000;
/** Longer than a write waits for its leader, ms. Not for ever: a writer may date its records to the same time. */
const disownMs = 60_000;

export interface AgreedClockOptions {
  readonly world: Pick<World, "now" | "monotonic" | "uptime" | "setTimer">;
  /** Time of the newest entry that the node found when it started, ms; 0 or left out: it has none. */
  readonly newest?: number;
  /** Likewise, of the newest that is fit for witness(). */
  readonly proven?: number;
  /** The other members, heard or not; left out: there never are any. */
  readonly peerIds?: (() => readonly number[]) | undefined;
  /** The own clock is off, in words; null: it is right again. */
  readonly onFault?: ((fault: string | null) => void) | undefined;
  /** Left out: the clock is believed at a start. */
  readonly note?: ClockNote | undefined;
}

/** Whose clock a peer tells; null: this node's own; undefined: not known yet. Neither confirms anything. */
export type ClockOf = (nodeId: number) => string | null | undefined;

/** A leap of the own clock that nobody has confirmed, between two offsets. */
interface Leap {
  readonly from: number;
  readonly to: number;
  /** Monotonic. */
  readonly since: number;
  /** The time has leapt with it, though nothing expires by it yet. */
  readonly isFollowed: boolean;
}

/** Offsets are wall clock minus this node's monotonic one, ms: they stand still where clocks run evenly. */
export class AgreedClock {
  readonly #world: AgreedClockOptions["world"];
  readonly #onFault: (fault: string | null) => void;
  readonly #hasOtherClocks: () => boolean;
  readonly #peers = new Map<number, number>();
  #clockOf: ClockOf = () => undefined;
  /** The own offset when it was judged last ... */
  #own: number;
  /** ... and the one that was found right. */
  #agreed: number;
  /** The own offset when it was last found right, or at the start. */
  #steady: number;
  /** The offset on which several clocks last agreed. */
  #confirmed = -Infinity;
  /** The most that have agreed on it. */
  #confirmedBy = 0;
  /** The highest offset that was witnessed since then. */
  #written = -Infinity;
  /** Time of the newest entry at the start, ms; 0: there was none. */
  readonly #newest: number;
  /** Likewise, of the newest that several nodes have accepted. */
  readonly #proven: number;
  /** The earliest offset that the start allows: that entry's, or else the own clock's. */
  #floor: number;
  #hasHeard = false;
  /** The node has just started, and cannot tell a long downtime from a wrong clock until it hears another. */
  #isGreeting: boolean;
  readonly #deferred: (() => void)[] = [];
  #timer: Timer | null = null;
  /** Monotonic: when the first comparison with other clocks ended. null: it has not. */
  #comparedAt: number | null;
  readonly #awaitingOthers: (() => void)[] = [];
  #comparisonTimer: Timer | null = null;
  /** null: none can be under way any more. */
  #early: EarlyStamps | null;
  /** Time that the machine has slept, as far as it was counted, ms. */
  #slept: number;
  #leap: Leap | null = null;
  #fault: string | null = null;
  #isTold = false;
  /** Monotonic: nothing is said before, for every clock is ahead of the newest entry. */
  readonly #greetedAt: number;
  readonly #readings: ClockReadings | null;

  constructor(options: AgreedClockOptions) {
    const { world, newest = 0, proven = 0, peerIds, note, onFault = () => undefined } = options;
    this.#world = world;
    this.#onFault = onFault;
    this.#hasOtherClocks = () =>
      peerIds?.().some((nodeId) => this.#clockOf(nodeId) !== null) === true;
    this.#own = this.#agreed = this.#steady = this.#offset();
    this.#slept = this.#asleep();
    const now = world.monotonic();
    this.#newest = newest;
    this.#proven = proven;
    this.#floor = newest === 0 ? this.#own : newest - now;
    this.#greetedAt = newest === 0 || peerIds === undefined ? -Infinity : now + greetingMsMax;
    const isRestartedMember = newest > 0 && peerIds !== undefined;
    this.#comparedAt = isRestartedMember ? null : now;
    this.#early = isRestartedMember ? new EarlyStamps() : null;
    if (proven > 0) this.witness(proven);
    this.#isGreeting = peerIds !== undefined && !isNear(this.#floor, this.#own);
    this.#judge();
    const readClock = () => (this.#confirmedBy > 0 ? this.now() : world.now());
    this.#readings = note ? new ClockReadings({ world, note, readClock, newest }) : null;
  }

  close(): void {
    this.#readings?.close();
  }

  /** True: the time is not known yet, so that nothing that expires may be stamped; `resume` is called when it is. */
  defers(resume: () => void): boolean {
    if (!this.#isGreeting) return false;
    const leftMs = this.#greetedAt - this.#world.monotonic();
    if (leftMs <= 0 || !this.#hasOtherClocks()) {
      this.#endGreeting();
      return false;
    }
    this.#deferred.push(resume);
    this.#timer ??= this.#world.setTimer(leftMs, () => this.#endGreeting());
    return true;
  }

  /** False from a member's restart until it has compared its clock with the others'. */
  get isCompared(): boolean {
    return this.#comparedAt !== null;
  }

  /** As defers(), for who knows that another node is there, such as a leader that was elected: then the own clock need not be
   *  believed, however long the node was alone. */
  defersForOthers(resume: () => void): boolean {
    if (this.isCompared) return this.defers(resume);
    this.#awaitingOthers.push(resume);
    this.#beginComparison();
    return true;
  }

  /** Whether wall() may have given out that timestamp before the other clocks showed it to be wrong. */
  disowns(timestamp: number): boolean {
    if (this.#early === null || !this.#hasHeard) return false;
    const at = this.#world.monotonic();
    if (at - (this.#comparedAt ?? at) > disownMs) this.#early = null;
    return this.#early?.isWrong(timestamp, { time: this.#wall(), at }) === true;
  }

  /** For stamps, integer ms since the Unix epoch. While defers() is true it may be far too early. */
  now(): number {
    const own = this.#offset();
    if (this.#fault !== null || Math.abs(own - this.#own) > noticeMs) this.#judge();
    return this.#fault === null
      ? this.#world.now()
      : Math.floor(this.#world.monotonic() + this.#agreed);
  }

  /** For what expires: now() without its unconfirmed part. */
  passed(): number {
    return this.now() - this.unconfirmedMs;
  }

  /** How much of now() neither another clock nor ten minutes have confirmed, ms. No fault: mostly it is a downtime. */
  get unconfirmedMs(): number {
    if (this.#readings === null || this.#confirmedBy > 0) return 0;
    const [earliest, now] = [this.#readings.earliest(), this.now()];
    return isBehind(earliest, now) ? now - earliest : 0;
  }

  /** For what people read, such as the timestamps of records that came without: now(), or the own wall clock if that is later
   *  and no majority says that it is off. One peer does not outvote a clock that has run evenly: records stamped too early
   *  expire too early. */
  wall(): number {
    const time = this.#wall();
    if (!this.isCompared) this.#early?.add({ time, at: this.#world.monotonic() });
    return time;
  }

  #wall(): number {
    const agreed = this.now();
    if (this.#fault === null) return agreed;
    const votes = this.#votes().length;
    if (votes > 1) return agreed;
    const isSteady = votes === 0 || isNear(this.#offset(), this.#steady);
    return isSteady ? Math.max(this.#world.now(), agreed) : agreed;
  }

  /** Why nothing may expire by this node's clock, for a person; null: it may. */
  get fault(): string | null {
    this.#judge();
    return this.#fault;
  }

  /** How far the own clock is ahead of the agreed time, ms. 0 while a start has only its newest entry to compare with. */
  get aheadMs(): number {
    if (this.#votes().length === 0 && this.#world.monotonic() < this.#greetedAt) return 0;
    return Math.round(this.#offset() - this.#agreed);
  }

  /** How far a peer's clock is ahead of the agreed time, ms; null: it has not told. */
  peerAheadMs(nodeId: number): number | null {
    if (this.#clockOf(nodeId) === null) return this.aheadMs;
    const offset = this.#peers.get(nodeId);
    return offset === undefined ? null : Math.round(offset - this.#agreed);
  }

  /** From now on peers that tell the same clock have one vote. Until then none has any. */
  countBy(clockOf: ClockOf): void {
    this.#clockOf = clockOf;
  }

  /** A peer's wall clock said so, a moment ago. */
  hear(nodeId: number, time: number): void {
    this.#wake();
    this.#peers.set(nodeId, time - this.#world.monotonic());
    this.compare();
  }

  /** Goes by the peers that are heard, also those whose clocks have become known since their last word. */
  compare(): void {
    if (this.#votes().length > 0) this.#hasHeard = true;
    else if (this.#peers.size === 0 || this.#hasOtherClocks()) return;
    this.#endGreeting();
    if (this.isCompared) return;
    if (this.#confirmed > -Infinity || !this.#hasOtherClocks()) this.#endComparison();
    else this.#beginComparison();
  }

  /** That time, ms, has passed: an entry proves it (entry-times.ts). */
  witness(time: number): void {
    const offset = time - this.#world.monotonic();
    // Else a sleep would count twice. Not at every write: the uptime costs a system call.
    if (offset > this.#written + noticeMs) this.#wake();
    this.#written = Math.max(this.#written, offset);
  }

  /** The peer is not heard any more. */
  forget(nodeId: number): void {
    this.#peers.delete(nodeId);
  }

  #beginComparison(): void {
    this.#comparisonTimer ??= this.#world.setTimer(comparisonMsMax, () => this.#endComparison());
  }

  #endComparison(): void {
    this.#comparedAt = this.#world.monotonic();
    this.#comparisonTimer?.cancel();
    for (const resume of this.#awaitingOthers.splice(0)) resume();
  }

  /** Judges anew, and lets those go on who have waited. */
  #endGreeting(): void {
    if (this.#isGreeting) this.#agreed = this.#offset();
    this.#isGreeting = false;
    this.#judge();
    this.#timer?.cancel();
    this.#timer = null;
    for (const resume of this.#deferred.splice(0)) resume();
  }

  #judge(): void {
    this.#wake();
    const own = this.#offset();
    this.#own = own;
    const votes = this.#votes();
    const agreed = votes.length > 0 ? this.#voted([own, ...votes]) : this.#believed(own);
    const isOff = !isNear(own, agreed);
    // A clock that is right is followed: it is nearer to the truth than a median of times that travelled.
    this.#agreed = isOff ? agreed : own;
    if (!isOff) this.#steady = own;
    const before =
      this.#isGreeting || this.#isContradicted(own)
        ? "its last write, and no other node has confirmed that yet"
        : "where it was until it leapt";
    const others = votes.length > 0 ? "the other nodes' clocks" : before;
    const trusted = this.#leap?.from ?? agreed;
    const isTrusted = isNear(own, trusted);
    this.#tell(isTrusted ? null : `this node's clock is ${distanceText(own - trusted)} ${others}`);
  }

  /** While the machine slept, every clock but the monotonic one went on. */
  #wake(): void {
    const asleep = this.#asleep();
    const slept = asleep - this.#slept;
    // Uptime is told in whole seconds.
    if (slept < sleepMsMin) return;
    this.#slept = asleep;
    this.#agreed += slept;
    this.#steady += slept;
    this.#confirmed += slept;
    this.#written += slept;
    this.#floor += slept;
    const leap = this.#leap;
    this.#leap = leap && { ...leap, from: leap.from + slept, to: leap.to + slept };
    for (const [nodeId, offset] of this.#peers) this.#peers.set(nodeId, offset + slept);
  }

  /** An offset for each other clock that is heard. */
  #votes(): readonly number[] {
    const byClock = new Map<string, number>();
    for (const [nodeId, offset] of this.#peers) {
      const clock = this.#clockOf(nodeId);
      if (typeof clock === "string") byClock.set(clock, offset);
    }
    return [...byClock.values()];
  }

  #voted(offsets: readonly number[]): number {
    this.#leap = null;
    const clocks = offsets.toSorted((a, b) => a - b);
    const median = clocks[(clocks.length - 1) >> 1];
    const backers = (offset: number) => clocks.filter((clock) => isNear(clock, offset)).length;
    if (clocks.every((clock) => isNear(clock, median) || backers(clock) < backers(median))) {
      const before = isNear(median, this.#confirmed) ? this.#confirmedBy : 0;
      this.#confirmedBy = Math.max(before, backers(median));
      this.#confirmed = this.#written = median;
      return median;
    }
    if (this.#confirmedBy > 1 && this.#confirmedBy <= backers(median)) {
      // Those who agreed were only one side of this tie, heard first.
      const proven = this.#proven - this.#world.monotonic();
      return clocks.find((clock) => backers(clock) > 1 && !isBehind(clock, proven)) ?? median;
    }
    const isOutdated = isBehind(this.#confirmed, this.#written);
    const first = isOutdated ? clocks.find((clock) => !isBehind(clock, this.#written)) : undefined;
    // Time moves ahead, or back, only as far as all say.
    return first ?? Math.min(Math.max(this.#confirmed, clocks[0]), clocks.at(-1)!);
  }

  /** Nobody else tells the time: the own clock, but for a leap that is still young. */
  #believed(own: number): number {
    const now = this.#world.monotonic();
    const wasGreeting = this.#isGreeting;
    this.#isGreeting &&= now < this.#greetedAt;
    if (this.#isContradicted(own)) return this.#floor;
    if (wasGreeting) return this.#isGreeting ? Math.min(own, this.#floor) : own;
    const from = this.#leap?.from ?? this.#agreed;
    if (isNear(own, from)) this.#leap = null;
    else if (this.#leap === null || !isNear(own, this.#leap.to))
      this.#leap = { from, to: own, since: now, isFollowed: this.#isSetting(own) };
    else if (now - this.#leap.since >= leapMsMin) this.#leap = null;
    return this.#leap === null || this.#leap.isFollowed ? own : this.#agreed;
  }

  /** A member that has heard nobody, and whose clock has been behind its newest entry since the start. Where several nodes have
   *  accepted one, only that counts: what one node stamped alone may be weeks ahead, and would take every other log there. */
  #isContradicted(own: number): boolean {
    const passed = this.#written > -Infinity ? this.#written : this.#floor;
    if (this.#hasHeard || !isBehind(Math.max(own, this.#steady), passed)) return false;
    return this.#isGreeting || this.#hasOtherClocks();
  }

  /** Whether a leap to that offset looks like the setting of a wrong clock: back to a time that the entries allow; ahead soon after
   *  the boot, or from before the newest entry. Else ten minutes of stamps would be wrong. What a peer has told counts for more. */
  #isSetting(own: number): boolean {
    if (this.#hasHeard) return false;
    if (own < this.#agreed) return !isBehind(own, this.#floor);
    const before = Math.min(this.#agreed, this.#steady);
    const isBeforeNewest = isBehind(before, this.#newest - this.#world.monotonic());
    return isBeforeNewest || this.#world.uptime() < bootMsMax;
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

function isNear(offset: number, other: number): boolean {
  return Math.abs(offset - other) <= limits.clockMsMax;
}

function isBehind(offset: number, other: number): boolean {
  return offset < other - limits.clockMsMax;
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
  return `${plural(count, name)} ${ms > 0 ? "ahead of" : "behind"}`;
}
