// Who takes how much of what there is too little of: places for connections, for requests that wait, memory for callers who
// are slow; and who makes room when it is too much.
//
//   address a   #### ### . ##   the quietest of those who take much makes room
//   address b   ##
//   address c   #
//
// Promise: together they take at most `max`, and nobody who comes with something to do is turned away: room is made at the
// address that takes most, by the one that did nothing for the longest time there. Whoever takes far less than its neighbours
// does not suffer for them, for a proxy's callers have one address. Cost: O(1); O(addresses and members of one) when there
// is too much.

import { limits } from "../limits.ts";
import { shortageOf, type World } from "../world.ts";

/** One that takes something. */
export interface Member {
  /** Whose it is; the same as long as it takes anything. */
  readonly address: string;
  /** Others need the room: it lets go soon. Called once for each time that it came. */
  drop(): void;
}

interface Group {
  amount: number;
  /** The one that moved last stands last. */
  readonly members: Map<Member, number>;
}

/** Addresses that are remembered as crowding. */
const crowdingMax = 1_024;

let droppedCount = 0;

/** How many have had to make room, in all crowds of this process. */
export const countDropped = (): number => droppedCount;

export const isVeryShort = (world: World): boolean => shortageOf(world) > 1;

/** The next large request may not fit. */
export const isCritical = (world: World): boolean => shortageOf(world) > 3;

/** The `max` of a crowd that holds bytes. */
export const lessWhenShort = (world: World, bytesMax: number) => (): number =>
  shortageOf(world) > 2 ? Math.min(bytesMax, limits.shortBytesMax) : bytesMax;

export class Crowd {
  readonly #max: () => number;
  readonly #usualMax: number;
  readonly #byAddress = new Map<string, Group>();
  /** Addresses that have made room since half of it was free. */
  readonly #crowding = new Set<string>();
  #taken = 0;

  /** A `max` that sinks has room made when the next one takes something. */
  constructor(max: number | (() => number)) {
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
    const more = amount - (group.members.get(member) ?? 0);
    this.#byAddress.set(member.address, group);
    group.members.delete(member);
    group.members.set(member, amount);
    group.amount += more;
    this.#taken += more;
    while (this.#taken > this.#max()) if (!this.#makeRoom(member)) return;
  }

  /** It takes nothing any more. Idempotent. */
  leave(member: Member): void {
    const group = this.#byAddress.get(member.address);
    const amount = group?.members.get(member);
    if (group === undefined || amount === undefined) return;
    group.members.delete(member);
    group.amount -= amount;
    this.#taken -= amount;
    if (this.#crowding.size > 0 && this.#taken < this.#max() / 2) this.#crowding.clear();
    if (group.members.size === 0) this.#byAddress.delete(member.address);
  }

  /** false: there is nobody else. */
  #makeRoom(newest: Member): boolean {
    let most: Group | null = null;
    let mostAmount = 0;
    for (const group of this.#byAddress.values()) {
      const amount = group.amount - (group.members.get(newest) ?? 0);
      if (amount > mostAmount) [most, mostAmount] = [group, amount];
    }
    if (most === null) return false;
    const others = most.members.size - (most.members.has(newest) ? 1 : 0);
    for (const [quietest, amount] of most.members) {
      if (quietest === newest || amount < mostAmount / others / 2) continue;
      this.leave(quietest);
      if (this.#crowding.size >= crowdingMax) this.#crowding.clear();
      this.#crowding.add(quietest.address);
      // Else a shortage would keep itself alive by those whom it cuts off.
      if (this.#max() >= this.#usualMax) droppedCount += 1;
      quietest.drop();
      return true;
    }
    return false;
  }
}
