// Room for large requests, from their first byte until they are answered: Kafka's queued.max.request.bytes.
//
// Promise: who finds no room waits with its socket unread, and addresses take turns; while requests stand still in the
// room, those go first of which the largest part has come. A request is let in while any room is
// left, so each size passes. Nobody is cut off unless others wait and requests that stand still take half of the room, or memory
// is very short. Cost of
// a request that need not wait: one entry of a map. Left to others: pausing a socket (connection.ts).

import { limits } from "../limits.ts";
import { Crowd, lessWhenShort, type Member } from "../sockets/crowd.ts";
import { Rounds } from "../rounds.ts";
import { Sums } from "../sums.ts";
import { shortageOf, type World } from "../world.ts";

/** One request. */
export interface Claim extends Member {
  readonly bytes: number;
  /** What has been read of it and behind it, and lies in memory while it waits. */
  unreadBytes(): number;
  /** Its bytes that have come; null: it is the node that takes its time. */
  progress(): number | null;
  /** It has waited, and has its room now. */
  admitted(): void;
}

/** An address that has nothing in the room gets in until it is overbooked by this part: a crowd elsewhere does not hold it up. */
const overbooking = 0.25;
const checkMs = 500;
/** A request stands still when so many checks in a row (one may follow a pause of this process) ... */
const idleChecksMax = 3;
/** ... have not seen this part of it come. At that pace it misses its client's request.timeout.ms of 30 s. */
const progressMin = 1 / 32;
/** Read already, of all who wait at addresses that were cut off: a socket brings up to 512 KB before it can be paused. */
const suspectBytesMax = 8 * 1024 * 1024;
/** That bound holds once requests have stood still again and again for so long: a client's process may pause for seconds. */
const pauseMsMax = 4_000;

interface Holder extends Member {
  /** Its progress when it last had moved. */
  movedTo: number;
  idleChecks: number;
}

export class RequestRoom {
  readonly #world: World;
  readonly #bytesMax: number;
  readonly #holders = new Map<Claim, Holder>();
  /** Holders of each address. */
  readonly #counts = new Sums<string>();
  readonly #line = new Rounds<Claim>();
  readonly #waiting = new Set<Claim>();
  readonly #stalled: Crowd;
  readonly #suspects = new Crowd(suspectBytesMax);
  /** The same of all who wait; it has a limit only while memory is very short. */
  readonly #unread: Crowd;
  #bytes = 0;
  #isChecking = false;
  /** Monotonic ms: the first and the last check that found a request standing still, with no `pauseMsMax` between two such. */
  #stalledFrom = 0;
  #stalledTo = -Infinity;

  constructor(world: World, bytesMax: number) {
    this.#unread = new Crowd(lessWhenShort(world, Infinity), { world });
    this.#world = world;
    this.#bytesMax = bytesMax;
    this.#stalled = new Crowd(() => this.#givenMax / 2);
  }

  /** Of the requests that have their room. */
  get bytes(): number {
    return this.#bytes;
  }

  /** false: it waits, and admitted() follows. Either way until leave(). */
  enter(claim: Claim): boolean {
    if (this.#hasRoomFor(claim.address)) {
      this.#hold(claim);
      return true;
    }
    this.#line.add(claim.address, claim);
    this.#waiting.add(claim);
    this.#checkLater();
    return false;
  }

  /** Its `unreadBytes` are known now. */
  waits(claim: Claim): void {
    if (!this.#waiting.has(claim)) return;
    this.#unread.take(claim, claim.unreadBytes());
    if (this.#stalledTo - this.#stalledFrom < pauseMsMax && shortageOf(this.#world) < 2) return;
    if (this.#stalled.isCrowding(claim.address)) this.#suspects.take(claim, claim.unreadBytes());
  }

  /** Idempotent. */
  leave(claim: Claim): void {
    const holder = this.#holders.get(claim);
    if (holder === undefined) return this.#leaveLine(claim);
    this.#holders.delete(claim);
    this.#stalled.leave(holder);
    this.#bytes -= claim.bytes;
    this.#counts.add(claim.address, -1);
    if (!this.#line.isEmpty) this.#admit();
  }

  /** Never true for an address that waits: it would have been let in. So nobody overtakes at its own address. */
  #hasRoomFor(address: string): boolean {
    return this.#bytes < (this.#counts.of(address) > 0 ? this.#givenMax : this.#overbookedMax);
  }

  /** A quarter of the room while callers make memory shortest. */
  get #givenMax(): number {
    return this.#bytesMax / (shortageOf(this.#world) > 2 ? 4 : 1);
  }

  get #overbookedMax(): number {
    return this.#givenMax + this.#bytesMax * overbooking;
  }

  #hold(claim: Claim): void {
    const { address } = claim;
    const drop = (): void => {
      claim.drop();
      this.leave(claim);
    };
    this.#holders.set(claim, { address, drop, movedTo: 0, idleChecks: 0 });
    this.#counts.add(address, 1);
    this.#bytes += claim.bytes;
  }

  #leaveLine(claim: Claim): void {
    this.#line.remove(claim.address, claim);
    this.#waiting.delete(claim);
    this.#suspects.leave(claim);
    this.#unread.leave(claim);
  }

  /** An address that was served stands last, and is met again by this loop. */
  #admit(): void {
    for (const address of this.#line.addresses()) {
      if (this.#bytes >= this.#overbookedMax) return;
      if (!this.#hasRoomFor(address)) continue;
      const claim = this.#line.takeOf(address)!;
      this.#leaveLine(claim);
      this.#hold(claim);
      claim.admitted();
    }
  }

  #checkLater(): void {
    if (this.#isChecking) return;
    this.#isChecking = true;
    this.#world.setTimer(checkMs, () => {
      this.#isChecking = false;
      if (this.#line.isEmpty) return;
      this.#check();
      this.#checkLater();
    });
  }

  #check(): void {
    const idle: [Claim, Holder][] = [];
    for (const [claim, holder] of this.#holders) {
      const progress = claim.progress();
      holder.idleChecks += 1;
      if (progress === null || progress - holder.movedTo >= claim.bytes * progressMin) {
        holder.movedTo = progress ?? holder.movedTo;
        holder.idleChecks = 0;
        this.#stalled.leave(holder);
      } else if (holder.idleChecks >= idleChecksMax) idle.push([claim, holder]);
    }
    if (idle.length > 0) {
      const now = this.#world.monotonic();
      if (now - this.#stalledTo > pauseMsMax) this.#stalledFrom = now;
      this.#stalledTo = now;
      // Six bytes claim a megabyte for two seconds: 600 addresses kept a producer waiting for 17 s.
      this.#line.rank((claim) => claim.unreadBytes() / claim.bytes);
    }
    for (const [claim, holder] of idle)
      if (this.#holders.has(claim)) this.#stalled.take(holder, claim.bytes);
    // A crowd spares its newest member, which may be too large by itself.
    this.#stalled.take(nobody, 0);
    // The room may have grown.
    this.#admit();
    for (const claim of this.#waiting) this.waits(claim);
  }
}

/** What is under way cannot be cut off, so less may be read beside it: its objects take several times their size of the process. */
const underWayWeight = 4;
export const calmIncomingBytesMin = limits.kafkaIncomingBytesMax / 2;

/** Of all that was read and is not answered. When callers make memory shortest, little is kept beside what has its room: 2,000
 *  small fetches that waited for their turn took 56 MB. */
export function incomingBytesMax(
  world: World,
  rooms: readonly RequestRoom[],
  underWayBytes = 0,
): number {
  const shortage = shortageOf(world);
  if (shortage === 0)
    return Math.max(
      calmIncomingBytesMin,
      limits.kafkaIncomingBytesMax - underWayBytes * underWayWeight,
    );
  const least = rooms.reduce((sum, { bytes }) => sum + bytes, limits.shortBytesMax);
  return Math.min(limits.kafkaShortIncomingBytesMax, shortage > 2 ? least : Infinity);
}

const nobody: Member = { address: "", drop: () => undefined };
