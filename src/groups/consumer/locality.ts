// Gives partitions to members in a region that has a replica of them, by exchanges that leave the balance as it is.
//
// Promise: every exchange brings at least one more partition home, so an assignment that cannot gain stays as it is; partitions
// that move anyway are exchanged first. Only members with the same subscription exchange. Cost: O(partitions log partitions).

import type { Assignment, RegionsOf, Subscriber } from "./assignors.ts";

/** Room for one partition at a member. */
interface Slot {
  readonly member: Subscriber;
  partition: Placed;
}

interface Placed {
  /** "": none. The members that have one partition less than the others hold such a blank. */
  readonly topicId: string;
  readonly index: number;
  readonly regions: readonly string[];
}

const blank: Placed = { topicId: "", index: -1, regions: [] };

export function nearer(
  assignment: Assignment,
  subscribers: readonly Subscriber[],
  regionsOf: RegionsOf,
): Assignment {
  if (new Set(subscribers.map(({ region }) => region)).size < 2) return assignment;
  const shares = new Map(
    subscribers.map(({ memberId }) => [memberId, new Map<string, number[]>()]),
  );
  const subscriptions = new Set(subscribers.map(({ topics }) => topics));
  const keys = new Map(Array.from(subscriptions, (topics) => [topics, [...topics].sort().join()]));
  for (const alike of Map.groupBy(subscribers, ({ topics }) => keys.get(topics)).values()) {
    const slots = slotsOf(alike, assignment, regionsOf);
    while (exchange(slots));
    for (const { member, partition } of slots.sort(
      (a, b) => a.partition.index - b.partition.index,
    )) {
      if (partition === blank) continue;
      const own = shares.get(member.memberId)!;
      if (!own.has(partition.topicId)) own.set(partition.topicId, []);
      own.get(partition.topicId)!.push(partition.index);
    }
  }
  return shares;
}

/** Partitions whose owner is in a region with a replica. */
export function countAtHome(
  assignment: Assignment,
  subscribers: readonly Subscriber[],
  regionsOf: RegionsOf,
): number {
  return slotsOf(subscribers, assignment, regionsOf).reduce(
    (sum, slot) => sum + atHome(slot, slot),
    0,
  );
}

/** Those whose partition is new to their member come last. */
function slotsOf(
  members: readonly Subscriber[],
  assignment: Assignment,
  regionsOf: RegionsOf,
): Slot[] {
  const [kept, moving]: Slot[][] = [[], []];
  const counts = members.map((member) => {
    let count = 0;
    for (const [topicId, indexes] of assignment.get(member.memberId) ?? []) {
      const had = new Set(member.had.get(topicId));
      for (const index of indexes)
        (had.has(index) ? kept : moving).push({
          member,
          partition: { topicId, index, regions: regionsOf(topicId, index) },
        });
      count += indexes.length;
    }
    return count;
  });
  const most = Math.max(...counts);
  const blanks = members
    .filter((_, at) => counts[at] < most)
    .map((member) => ({ member, partition: blank }));
  return [...kept, ...moving, ...blanks];
}

/** One pass, in which each slot is exchanged at most once; whether any was. */
function exchange(slots: readonly Slot[]): boolean {
  const givers = slots.filter((slot) => atHome(slot, slot) === 0).reverse();
  if (givers.every(({ partition }) => partition === blank)) return false;
  const offers = offersOf(slots);
  const short = new Set(
    slots.filter(({ partition }) => partition === blank).map(({ member }) => member),
  );
  const used = new Set<Slot>();
  const lastWith = (offer: string): number => {
    const places = offers.get(offer) ?? [];
    while (places.length > 0 && used.has(slots[places.at(-1)!])) places.pop();
    return places.at(-1) ?? -1;
  };
  for (const gain of [2, 1])
    for (const a of givers) {
      if (used.has(a)) continue;
      const own = a.member.region ?? "";
      const kinds = gain === 2 ? [`away ${own}`] : ["away", `home ${own}`];
      if (gain === 1 && !short.has(a.member)) kinds.push("blank");
      let last = -1;
      for (const region of a.partition.regions)
        for (const kind of kinds) last = Math.max(last, lastWith(`${region} ${kind}`));
      if (last === -1) continue;
      const b = slots[last];
      if (b.partition === blank) short.add(a.member).delete(b.member);
      [a.partition, b.partition] = [b.partition, a.partition];
      used.add(a).add(b);
    }
  return used.size > 0;
}

/** Places in `slots`, ascending. "eu away": a member in eu holds a partition without a replica there; "eu away us": which has
 *  one in us. Comparing kinds of slots pair by pair would take seconds with a dozen regions. */
function offersOf(slots: readonly Slot[]): ReadonlyMap<string, number[]> {
  // Clients name their own racks, which could read like an offer.
  const served = new Set(slots.flatMap(({ partition }) => partition.regions));
  const offers = new Map<string, number[]>();
  for (const [place, slot] of slots.entries()) {
    const { member, partition } = slot;
    if (!served.has(member.region ?? "")) continue;
    const where = atHome(slot, slot) === 1 ? "home" : "away";
    const kind = `${member.region} ${partition === blank ? "blank" : where}`;
    for (const offer of [kind, ...partition.regions.map((region) => `${kind} ${region}`)]) {
      if (!offers.has(offer)) offers.set(offer, []);
      offers.get(offer)!.push(place);
    }
  }
  return offers;
}

const atHome = ({ member }: Slot, { partition }: Slot): number =>
  Number(partition.regions.includes(member.region ?? ""));
