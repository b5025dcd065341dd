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

/** One pass over all pairs of kinds of slots; whether anything was exchanged. */
function exchange(slots: readonly Slot[]): boolean {
  // Clients name their own racks. All without a replica are of one kind, or the pairs would have no bound.
  const served = new Set(slots.flatMap(({ partition }) => partition.regions));
  const placeOf = ({ region }: Subscriber) => (served.has(region ?? "") ? region : "");
  const kinds = [
    ...Map.groupBy(
      slots,
      ({ member, partition }) =>
        `${placeOf(member)} ${partition === blank} ${partition.regions.join()}`,
    ).values(),
  ];
  const short = new Set(
    slots.filter(({ partition }) => partition === blank).map(({ member }) => member),
  );
  let hasChanged = false;
  for (const wanted of [2, 1])
    for (const givers of kinds)
      for (const takers of kinds)
        for (let at = givers.length - 1; at >= 0 && takers.length > 0; at--) {
          const [a, b] = [givers[at], takers.at(-1)!];
          if (
            a.partition === blank ||
            atHome(a, b) + atHome(b, a) - atHome(a, a) - atHome(b, b) < wanted
          )
            break;
          if (b.partition === blank) {
            if (short.has(a.member)) continue;
            short.add(a.member).delete(b.member);
          }
          [a.partition, b.partition] = [b.partition, a.partition];
          givers.splice(at, 1);
          takers.pop();
          hasChanged = true;
        }
  return hasChanged;
}

const atHome = ({ member }: Slot, { partition }: Slot): number =>
  Number(partition.regions.includes(member.region ?? ""));
