// Who takes how much of what there is too little of: places for connections, for requests that wait, memory for callers who
// are slow; and who makes room when it is too much.
//
//   address a   #### ### . ##   the quietest of those who take much makes room
//   address b   ##
//   address c   #
//
// Promise: together they take at most `max`, and nobody who comes with something to do is turned away: room is made at the
// address that takes most, by the one that did nothing for the longest time there. Whoever takes far less than its neighbours
// does not suffer for them, for a proxy's callers have one address. A modest address's newcomers do not count, so
// that one upload does not make room for hundreds of addresses that each keep less. Cost: O(1); O(addresses and members of one)
// when there is too much.

import { limits } from "../limits.ts";
import { shortageOf, type World } from "../world.ts";

/** One that takes something. */
export interface Member {
  /** Whose it is; the same as long as it takes anything. */
  readonly address: string;
  /** Others need the room: it lets go soon. Called once for each time that it came. */
  drop(): void;
}

interface Place {
  amount: number;
  /** The crowd's `#flow` when it came. */
  readonly cameAt: number;
}

interface Group {
  amount: number;
  /** The one that moved last stands last. */
  readonly members: Map<Member, Place>;
}

/** An address is modest with so many members at most, and this part of the room. */
const [modestMembersMax, modestPartMax] = [8, 1 / 4];
/** A member is new until this part of the room was taken behind it. */
const newPartMax = 1 / 2;

/** Addresses that are remembered as crowding. */
const crowdingMax = 1_024;

/** Who has had to make room, in all crowds of this process. */
export interface Dropped {
  /** Some had to although the room was not lessened. A shortage must not keep itself alive by those whom it cuts off. */
  isRoomFull: boolean;
  /** How many, by address; of `crowdingMax` addresses at most. */
  readonly callers: Map<string, number>;
}

let dropped: Dropped = { isRoomFull: false, callers: new Map() };

/** Since the last call. */
export function takeDropped(): Dropped {
  const taken = dropped;
  dropped = { isRoomFull: false, callers: new Map() };
  return taken;
}

export const isVeryShort = (world: World): boolean => shortageOf(world) > 1;

/** The next large request may not fit. */
export const isCritical = (world: World): boolean => shortageOf(world) > 3;

/** The `max` of a crowd that holds bytes. */
export const lessWhenShort = (world: World, bytesMax: number) => (): number =>
  shortageOf(world) > 2 ? Math.min(bytesMax, limits.shortBytesMax) : bytesMax;

export class Crowd {
  readonly #max: () => number;
  readonly #usualMax: number;
  readonly #isOfCallers: boolean;
  readonly #byAddress = new Map<string, Group>();
  /** Addresses that have made room since half of it was free. */
  readonly #crowding = new Set<string>();
  #taken = 0;
  /** All that was ever taken: the clock by which members are new. */
  #flow = 0;

  /** A `max` that sinks has room made when the next one takes something. `isOfCallers` false: to be cut off here is no offence
   *  at the doors. */
  constructor(max: number | (() => number), { isOfCallers = true } = {}) {
    this.#isOfCallers = isOfCallers;
    this.#max = typeof max === "number" ? () => max : max;
    this.#usualMax = this.#max();
  }

  get taken(): number {
    return this.#taken;
  }

  /** Members. Cost: O(addresses). */
  get count(): number {
    return this.#byAddress.values().reduce((sum, { members }) => sum + members.size, 0);
  }

  /** The address has had to make room, and room is still short: more for it is likely to push more of its own out. */
  isCrowding(address: string): boolean {
    return this.#crowding.has(address);
  }

  /** The member does something, and takes `amount` from now on. */
  take(member: Member, amount = 1): void {
    const group = this.#byAddress.get(member.address) ?? { amount: 0, members: new Map() };
    const place = group.members.get(member) ?? { amount: 0, cameAt: this.#flow };
    const more = amount - place.amount;
    place.amount = amount;
    this.#flow += Math.max(more, 0);
    this.#byAddress.set(member.address, group);
    group.members.delete(member);
    group.members.set(member, place);
    group.amount += more;
    this.#taken += more;
    while (this.#taken > this.#max()) if (!this.#makeRoom(member)) return;
  }

  /** It takes nothing any more. Idempotent. */
  leave(member: Member): void {
    const group = this.#byAddress.get(member.address);
    const amount = group?.members.get(member)?.amount;
    if (group === undefined || amount === undefined) return;
    group.members.delete(member);
    group.amount -= amount;
    this.#taken -= amount;
    if (this.#crowding.size > 0 && this.#taken < this.#max() / 2) this.#crowding.clear();
    if (group.members.size === 0) this.#byAddress.delete(member.address);
  }

  /** One of this address had to make room, or was not let in because it would only have pushed out its like. */
  noteDropped(address: string): void {
    if (this.#crowding.size >= crowdingMax) this.#crowding.clear();
    this.#crowding.add(address);
    const { callers } = dropped;
    if (this.#isOfCallers && (callers.size < crowdingMax || callers.has(address)))
      callers.set(address, (callers.get(address) ?? 0) + 1);
  }

  /** false: there is nobody else. */
  #makeRoom(newest: Member): boolean {
    const newFrom = this.#flow - this.#max() * newPartMax;
    const chosen = this.#choose(newest, newFrom) ?? this.#choose(newest, Infinity);
    if (chosen === null) return false;
    this.leave(chosen);
    this.noteDropped(chosen.address);
    dropped.isRoomFull ||= this.#max() >= this.#usualMax;
    chosen.drop();
    return true;
  }

  /** Never the newest, nor one of a modest address that came at `newFrom` or later. */
  #choose(newest: Member, newFrom: number): Member | null {
    const modestMax = this.#max() * modestPartMax;
    let most: Group | null = null;
    let mostAmount = 0;
    for (const all of this.#byAddress.values()) {
      if (all.amount <= mostAmount) continue;
      const isModest = all.members.size <= modestMembersMax && all.amount <= modestMax;
      const group = isModest ? olderOf(all, newFrom) : all;
      const amount = group.amount - (group.members.get(newest)?.amount ?? 0);
      if (amount > mostAmount) [most, mostAmount] = [group, amount];
    }
    if (most === null) return null;
    const others = most.members.size - (most.members.has(newest) ? 1 : 0);
    for (const [quietest, { amount }] of most.members)
      if (quietest !== newest && amount >= mostAmount / others / 2) return quietest;
    return null;
  }
}

function olderOf({ members }: Group, newFrom: number): Group {
  const older = [...members].filter(([, { cameAt }]) => cameAt < newFrom);
  return {
    amount: older.reduce((sum, [, { amount }]) => sum + amount, 0),
    members: new Map(older),
  };
}
