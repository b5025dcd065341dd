// Who takes how much of what there is too little of: places for connections, for requests that wait, memory for callers who
// are slow; and who makes room when it is too much.
//
//   address a   #### ### . ##   the quietest of those who take much makes room
//   address b   ##
//   address c   #
//
// Promise: together they take at most `max` (or the newest and a few small holders of bytes are all that is left), and nobody who
// comes with something to do is turned away: room is made at the address that takes most, by the one that did nothing for the longest
// time there. Whoever takes far less than its neighbours does not suffer for them, for a proxy's callers have one address. So that one
// upload does not make room for hundreds of addresses that each keep less, a modest address's members do not count while they are new
// or get on, and all offenders (../node/offenders.ts) count as one address. Those who have logged in and those who have not are two
// sides, and the one that takes more makes room: no number of addresses without a key takes a user's half. Cost: O(1); O(members) for
// some of those that make room.

import { limits } from "../limits.ts";
import { isOffender, shortageOf, type World } from "../world.ts";

/** One that takes something. */
export interface Member {
  /** Whose it is (networkOf() of ../hosts.ts); the same as long as it takes anything. */
  readonly address: string;
  /** It has shown a credential. A change counts from its next take(). */
  readonly isLoggedIn?: boolean;
  /** Others need the room: it lets go soon. Called once for each time that it came. */
  drop(): void;
}

interface Place {
  amount: number;
  /** The crowd's `#flow` when it came, or last got on: took half as much as it has, whatever it gave back. */
  newAt: number;
  /** Since then. */
  taken: number;
}

interface Group {
  amount: number;
  /** The one that moved last stands last. */
  readonly members: Map<Member, Place>;
}

interface Side {
  amount: number;
  readonly byAddress: Map<string, Group>;
  lead: Lead | null;
}

/** The addresses that took at least half of the most when all were looked at, the largest first. They make room in turn: the runtime
 *  accepts for as long as callers come, and with a look at 5,000 addresses for each it did nothing else for seconds. */
interface Lead {
  readonly groups: Group[];
  readonly amountMin: number;
  readonly newFrom: number;
  /** The crowd's `#flow` at which all are looked at again. */
  readonly staleAt: number;
}

/** An address is modest with so many members at most, and this part of the room; or with any number, and a tiny part. */
const [modestMembersMax, modestPartMax, tinyPartMax] = [8, 1 / 4, 1 / 64];
/** Addresses that each hold at most the first part of the bytes are spared while they hold at most the second together. */
const [smallPartMax, allSmallPartMax] = [1 / 16, 1 / 4];
/** So many addresses and members are looked at for each one that makes room. */
const cheapLooksMax = 256;
/** A member is new until this part of the room was taken behind it. */
const newPartMax = 1 / 2;

/** What all offenders of one side may keep while memory is critical, in equal shares, and how often that is seen to. */
const [offendersBytesMax, shedMs] = [4 * 1_048_576, 50];

/** Addresses that are remembered as crowding. */
const crowdingMax = 1_024;

/** Who has had to make room, in all crowds of this process. */
export interface Dropped {
  /** Some had to although the room was not lessened. A shortage must not keep itself alive by those whom it cuts off. */
  isRoomFull: boolean;
  /** Of `crowdingMax` addresses at most. */
  readonly byAddress: Map<string, CutOff>;
}

export interface CutOff {
  readonly callers: number;
  /** Those of them that had to give up bytes, and not merely a place. */
  readonly holders: number;
}

const noneDropped = (): Dropped => ({ isRoomFull: false, byAddress: new Map() });
let dropped = noneDropped();

/** Since the last call. */
export function takeDropped(): Dropped {
  const taken = dropped;
  dropped = noneDropped();
  return taken;
}

/** The next large request may not fit. */
export const isCritical = (world: World): boolean => shortageOf(world) > 3;

/** The `max` of a crowd that holds bytes. */
export const lessWhenShort = (world: World, bytesMax: number) => (): number =>
  shortageOf(world) > 2 ? Math.min(bytesMax, limits.shortBytesMax) : bytesMax;

interface CrowdOptions {
  /** false: to be cut off here is no offence at the doors. */
  readonly isOfCallers?: boolean;
  /** For a crowd that holds bytes: it tells who the offenders are. */
  readonly world?: World | undefined;
  /** A `max` below it was lessened by a shortage. Left out: the first `max`. */
  readonly usualMax?: number;
}

export class Crowd {
  readonly #world: World | undefined;
  readonly #max: () => number;
  readonly #usualMax: number;
  readonly #isOfCallers: boolean;
  readonly #users: Side = { amount: 0, byAddress: new Map(), lead: null };
  readonly #strangers: Side = { amount: 0, byAddress: new Map(), lead: null };
  /** Addresses that have made room since half of it was free. */
  readonly #crowding = new Set<string>();
  /** All that was ever taken: the clock by which members are new. */
  #flow = 0;
  /** world.monotonic() from which offenders are looked for again. */
  #shedAt = -Infinity;

  /** A `max` that sinks has room made when the next one takes something. */
  constructor(
    max: number | (() => number),
    { isOfCallers = true, world, usualMax }: CrowdOptions = {},
  ) {
    this.#world = world;
    this.#isOfCallers = isOfCallers;
    this.#max = typeof max === "number" ? () => max : max;
    this.#usualMax = usualMax ?? this.#max();
  }

  get max(): number {
    return this.#max();
  }

  get taken(): number {
    return this.#users.amount + this.#strangers.amount;
  }

  /** Members. Cost: O(addresses). */
  get count(): number {
    const groups = [...this.#users.byAddress.values(), ...this.#strangers.byAddress.values()];
    return groups.reduce((sum, { members }) => sum + members.size, 0);
  }

  /** The address has had to make room, and room is still short: more for it is likely to push more of its own out. */
  isCrowding(address: string): boolean {
    return this.#crowding.has(address);
  }

  /** The member does something, and takes `amount` from now on. */
  take(member: Member, amount = 1): void {
    const side = member.isLoggedIn === true ? this.#users : this.#strangers;
    remove(member, side === this.#users ? this.#strangers : this.#users);
    const group = side.byAddress.get(member.address) ?? { amount: 0, members: new Map() };
    const place = group.members.get(member) ?? { amount: 0, newAt: 0, taken: 0 };
    const more = amount - place.amount;
    place.amount = amount;
    place.taken += Math.max(more, 0);
    if (place.taken >= amount / 2) [place.newAt, place.taken] = [this.#flow, 0];
    this.#flow += Math.max(more, 0);
    side.byAddress.set(member.address, group);
    group.members.delete(member);
    group.members.set(member, place);
    group.amount += more;
    side.amount += more;
    if (this.taken > this.#max()) this.#makeRoom(member);
    if (this.taken > offendersBytesMax) this.#shedOffenders(member);
  }

  /** It takes nothing any more. Idempotent. */
  leave(member: Member): void {
    if (!remove(member, this.#strangers) && !remove(member, this.#users)) return;
    if (this.#crowding.size > 0 && this.taken < this.#max() / 2) this.#crowding.clear();
  }

  /** One of this address had to make room, or was not let in because it would only have pushed out its like. */
  noteDropped(address: string): void {
    if (this.#crowding.size >= crowdingMax) this.#crowding.clear();
    this.#crowding.add(address);
    const { byAddress } = dropped;
    if (!this.#isOfCallers || (byAddress.size >= crowdingMax && !byAddress.has(address))) return;
    const { callers = 0, holders = 0 } = byAddress.get(address) ?? {};
    byAddress.set(address, { callers: callers + 1, holders: holders + (this.#world ? 1 : 0) });
  }

  /** Until there is enough, or nobody else. */
  #makeRoom(newest: Member): void {
    const [ofStrangers, ofUsers] = [this.#strangers, this.#users].map((side) =>
      this.#chooser(side, newest),
    );
    while (this.taken > this.#max()) {
      const chosen =
        this.#users.amount > this.#strangers.amount
          ? (ofUsers() ?? ofStrangers())
          : (ofStrangers() ?? ofUsers());
      if (chosen === null) return;
      this.leave(chosen);
      this.noteDropped(chosen.address);
      dropped.isRoomFull ||= this.#max() >= this.#usualMax;
      chosen.drop();
    }
  }

  /** While memory is critical. Else only a collection makes room, for which everybody waits. */
  #shedOffenders(newest: Member): void {
    const world = this.#world;
    if (world === undefined || !isCritical(world) || world.monotonic() < this.#shedAt) return;
    this.#shedAt = world.monotonic() + shedMs;
    for (const side of [this.#strangers, this.#users]) {
      const groups = this.#offendersOf(side);
      for (const group of groups)
        while (amountBeside(newest, group) > offendersBytesMax / groups.length) {
          const chosen = quietestOf(group, newest)!;
          this.leave(chosen);
          chosen.drop();
        }
    }
  }

  #offendersOf({ byAddress }: Side): readonly Group[] {
    const world = this.#world;
    const offenders: Group[] = [];
    if (world !== undefined && shortageOf(world) > 0)
      for (const [address, group] of byAddress)
        if (isOffender(world, address)) offenders.push(group);
    return offenders;
  }

  /** Each call tells who of this side is next to make room. */
  #chooser(side: Side, newest: Member): () => Member | null {
    const offenders = this.#offendersOf(side);
    return () => {
      const most = this.#most(side, newest);
      return most && quietestOf(mostOfAll(offenders, newest, most) ?? most, newest);
    };
  }

  /** The part of an address that counts, of the address where that is most. */
  #most(side: Side, newest: Member): Group | null {
    const known =
      side.lead !== null && this.#flow < side.lead.staleAt ? this.#nextOf(side.lead, newest) : null;
    if (known !== null) return known;
    side.lead = this.#leadOf(side, newest, this.#flow - this.#max() * newPartMax);
    if (side.lead.groups.length === 0) side.lead = this.#leadOf(side, newest, Infinity);
    return this.#nextOf(side.lead, newest);
  }

  #nextOf({ groups, amountMin, newFrom }: Lead, newest: Member): Group | null {
    for (let group = groups.shift(); group !== undefined; group = groups.shift()) {
      if (this.#countedOf(group, newest, newFrom) < amountMin) continue;
      groups.push(group);
      return this.#isModest(group) ? olderOf(group, newFrom) : group;
    }
    return null;
  }

  #leadOf(side: Side, newest: Member, newFrom: number): Lead {
    const all: { readonly group: Group; readonly amount: number }[] = [];
    let looks = 0;
    const sparedMax = this.#sparedMax(side);
    for (const group of side.byAddress.values()) {
      looks += this.#isModest(group) ? group.members.size : 1;
      const amount = this.#countedOf(group, newest, newFrom);
      if (amount > 0 && group.amount > sparedMax) all.push({ group, amount });
    }
    all.sort((a, b) => b.amount - a.amount);
    const amountMin = (all.at(0)?.amount ?? 0) / 2;
    const groups = all.filter(({ amount }) => amount >= amountMin).map(({ group }) => group);
    const staleAt = looks > cheapLooksMax ? this.#flow + this.#max() * tinyPartMax : -Infinity;
    return { groups, amountMin, newFrom, staleAt };
  }

  /** What an address may hold without having to make room. Else one small upload that waits is the oldest, or the largest
   *  beside the newest. Strangers are not spared where a user would make room for them. */
  #sparedMax(side: Side): number {
    if (this.#world === undefined || (side === this.#strangers && this.#users.amount > 0)) return 0;
    const max = this.#max();
    let sum = 0;
    for (const { amount } of side.byAddress.values())
      if (amount <= max * smallPartMax) sum += amount;
    return sum <= max * allSmallPartMax ? max * smallPartMax : 0;
  }

  /** Without the newest, and at a modest address without those that were new at `newFrom` or later. */
  #countedOf(group: Group, newest: Member, newFrom: number): number {
    if (!this.#isModest(group)) return amountBeside(newest, group);
    let amount = 0;
    for (const [member, place] of group.members)
      if (member !== newest && place.newAt < newFrom) amount += place.amount;
    return amount;
  }

  #isModest({ amount, members }: Group): boolean {
    return amount <= this.#max() * (members.size <= modestMembersMax ? modestPartMax : tinyPartMax);
  }
}

/** false: it was not there. */
function remove(member: Member, side: Side): boolean {
  const group = side.byAddress.get(member.address);
  const amount = group?.members.get(member)?.amount;
  if (group === undefined || amount === undefined) return false;
  group.members.delete(member);
  group.amount -= amount;
  side.amount -= amount;
  if (group.members.size === 0) side.byAddress.delete(member.address);
  return true;
}

const amountBeside = (member: Member, { amount, members }: Group): number =>
  amount - (members.get(member)?.amount ?? 0);

/** The one of them that takes most, if together they take as much as `rival`. */
function mostOfAll(groups: readonly Group[], newest: Member, rival: Group): Group | null {
  let most: Group | null = null;
  let [mostAmount, sum] = [0, 0];
  for (const group of groups) {
    const amount = amountBeside(newest, group);
    sum += amount;
    if (amount > mostAmount) [most, mostAmount] = [group, amount];
  }
  return sum >= amountBeside(newest, rival) ? most : null;
}

/** Of those that take at least half as much as the average. */
function quietestOf(group: Group, newest: Member): Member | null {
  const others = group.members.size - (group.members.has(newest) ? 1 : 0);
  const amountMin = amountBeside(newest, group) / others / 2;
  for (const [member, { amount }] of group.members)
    if (member !== newest && amount >= amountMin) return member;
  return null;
}

function olderOf({ members }: Group, newFrom: number): Group {
  const older = [...members].filter(([, { newAt }]) => newAt < newFrom);
  return {
    amount: older.reduce((sum, [, { amount }]) => sum + amount, 0),
    members: new Map(older),
  };
}
