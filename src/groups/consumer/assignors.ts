// Who gets which partitions: pure functions from subscriptions to an assignment.
//
//   uniform   everybody gets as many as the others, give or take one; then partitions with a replica in its region
//             (locality.ts); then what it had
//   range     of each topic, everybody gets partitions that lie side by side; topics that are keyed alike stay together
//
// Promise: every partition of a topic that somebody wants has exactly one owner, who wants the topic; the same question has
// the same answer. Left to others: when to ask (assignment.ts), how partitions change hands (reconciliation.ts).

import { nearer } from "./locality.ts";

export interface Subscriber {
  readonly memberId: string;
  readonly instanceId: string | null;
  readonly region?: string | null;
  /** Topic ids; only those with partitions. Members that want the same may share one set, which is then read once. */
  readonly topics: ReadonlySet<string>;
  /** What it had before. */
  readonly had: Shares;
}

/** Partitions by topic id, ascending. */
export type Shares = ReadonlyMap<string, readonly number[]>;
/** By member id; whoever gets nothing has an empty map. */
export type Assignment = ReadonlyMap<string, Shares>;

/** Where a partition has replicas, sorted. */
export type RegionsOf = (topicId: string, partition: number) => readonly string[];

/** `sizes`: partitions of each topic, by id. */
export type Assignor = (
  subscribers: readonly Subscriber[],
  sizes: ReadonlyMap<string, number>,
  regionsOf?: RegionsOf,
) => Assignment;

export const assignors: ReadonlyMap<string, Assignor> = new Map([
  ["uniform", uniform],
  ["range", range],
]);
export const defaultAssignor = "uniform";

/** Members in the order in which they are served: static ones by instance, for that stays when they restart. */
function inOrder(subscribers: readonly Subscriber[]): readonly Subscriber[] {
  const key = ({ memberId, instanceId }: Subscriber): string =>
    instanceId === null ? `b${memberId}` : `a${instanceId}`;
  return subscribers.toSorted((a, b) => (key(a) < key(b) ? -1 : 1));
}

export function range(
  subscribers: readonly Subscriber[],
  sizes: ReadonlyMap<string, number>,
): Assignment {
  const shares = new Map(
    subscribers.map(({ memberId }) => [memberId, new Map<string, number[]>()]),
  );
  const members = inOrder(subscribers).map((subscriber, rank) => ({ subscriber, rank }));
  const wanted = wantedBy(members, sizes);
  for (const takers of new Set(wanted.values())) takers.sort((a, b) => a.rank - b.rank);
  for (const [topicId, size] of sizes) {
    const takers = wanted.get(topicId)?.slice(0, size) ?? [];
    let from = 0;
    takers.forEach(({ subscriber: { memberId } }, place) => {
      const count = Math.floor(size / takers.length) + (place < size % takers.length ? 1 : 0);
      shares.get(memberId)?.set(
        topicId,
        Array.from({ length: count }, (_, n) => from + n),
      );
      from += count;
    });
  }
  return shares;
}

interface Load {
  readonly subscriber: Subscriber;
  readonly shares: Map<string, number[]>;
  count: number;
}

export function uniform(
  subscribers: readonly Subscriber[],
  sizes: ReadonlyMap<string, number>,
  regionsOf?: RegionsOf,
): Assignment {
  const loads = inOrder(subscribers).map((subscriber) => ({
    subscriber,
    shares: new Map<string, number[]>(),
    count: 0,
  }));
  const wanted = wantedBy(loads, sizes);
  const isEqual = [...wanted.values()].every((takers) => takers.length === loads.length);
  const limits = isEqual ? equalLimits(loads, sizes, wanted) : null;
  const free = keep(loads, sizes, limits);
  // Topics that few want come first: the others can make up for it.
  const topics = [...free].sort(
    ([a], [b]) => (wanted.get(a)?.length ?? 0) - (wanted.get(b)?.length ?? 0) || (a < b ? -1 : 1),
  );
  for (const [takers, own] of Map.groupBy(topics, ([topicId]) => wanted.get(topicId)))
    if (takers !== undefined) spread(takers, own);
  if (!isEqual) even(loads, wanted);
  const members = loads.map(({ subscriber }) => subscriber);
  for (;;) {
    const balanced = new Map(loads.map((load) => [load.subscriber.memberId, sorted(load.shares)]));
    const near = regionsOf === undefined ? balanced : nearer(balanced, members, regionsOf);
    if (isEqual || near === balanced) return near;
    // An exchange may hand a topic to a member that has two more than another of its takers.
    for (const load of loads) {
      load.shares.clear();
      load.count = 0;
      for (const [topicId, partitions] of near.get(load.subscriber.memberId)!)
        for (const partition of partitions) give(load, topicId, partition);
    }
    if (!even(loads, wanted)) return near;
  }
}

/** Who wants each topic that anybody wants. Topics with the same takers share one list. */
function wantedBy<Taker extends Pick<Load, "subscriber">>(
  loads: readonly Taker[],
  sizes: ReadonlyMap<string, number>,
): ReadonlyMap<string, Taker[]> {
  const kinds = [...Map.groupBy(loads, ({ subscriber }) => subscriber.topics).values()];
  const kindsByTopic = new Map(Array.from(sizes.keys(), (topicId) => [topicId, [] as number[]]));
  for (const [kind, [{ subscriber }]] of kinds.entries())
    for (const topicId of subscriber.topics) kindsByTopic.get(topicId)?.push(kind);
  const wanted = new Map<string, Taker[]>();
  for (const alike of Map.groupBy(kindsByTopic, ([, own]) => own.join()).values()) {
    const [[, own]] = alike;
    const takers = own.flatMap((kind) => kinds[kind]);
    if (takers.length > 0) for (const [topicId] of alike) wanted.set(topicId, takers);
  }
  return wanted;
}

/** How many each may keep when all want the same: those that had most before get the odd ones. */
function equalLimits(
  loads: readonly Load[],
  sizes: ReadonlyMap<string, number>,
  wanted: ReadonlyMap<string, unknown>,
): ReadonlyMap<Load, number> {
  let total = 0;
  for (const topicId of wanted.keys()) total += sizes.get(topicId) ?? 0;
  const had = ({ subscriber }: Load): number => {
    let count = 0;
    for (const partitions of subscriber.had.values()) count += partitions.length;
    return count;
  };
  const least = Math.floor(total / loads.length);
  const odd = total % loads.length;
  return new Map(
    loads
      .map((load) => [load, had(load)] as const)
      .sort(([, a], [, b]) => b - a)
      .map(([load], place) => [load, least + (place < odd ? 1 : 0)]),
  );
}

/** Leaves everybody what it had, up to its limit; returns the rest by topic. */
function keep(
  loads: readonly Load[],
  sizes: ReadonlyMap<string, number>,
  limits: ReadonlyMap<Load, number> | null,
): ReadonlyMap<string, readonly number[]> {
  const taken = new Map(Array.from(sizes, ([topicId, size]) => [topicId, new Uint8Array(size)]));
  for (const load of loads) {
    const limit = limits?.get(load) ?? Infinity;
    for (const [topicId, partitions] of load.subscriber.had) {
      const marks = taken.get(topicId);
      if (marks === undefined || !load.subscriber.topics.has(topicId)) continue;
      for (const partition of partitions) {
        if (load.count >= limit || partition >= marks.length || marks[partition] === 1) continue;
        marks[partition] = 1;
        give(load, topicId, partition);
      }
    }
  }
  const free = new Map<string, number[]>();
  for (const [topicId, marks] of taken) {
    const rest: number[] = [];
    marks.forEach((mark, partition) => mark === 0 && rest.push(partition));
    if (rest.length > 0) free.set(topicId, rest);
  }
  return free;
}

function give(load: Load, topicId: string, partition: number): void {
  const share = load.shares.get(topicId);
  if (share === undefined) load.shares.set(topicId, [partition]);
  else share.push(partition);
  load.count += 1;
}

/** Each partition to the one that has least: takers in buckets by what they have. */
function spread(takers: readonly Load[], free: Iterable<[string, readonly number[]]>): void {
  const byCount = takers.toSorted((a, b) => a.count - b.count);
  let level = byCount[0].count;
  let place = 0;
  for (const [topicId, partitions] of free)
    for (const partition of partitions) {
      if (place === byCount.length || byCount[place].count > level) {
        // Everybody up to here has one more now.
        level += 1;
        place = 0;
      }
      give(byCount[place], topicId, partition);
      place += 1;
    }
}

/** Moves partitions from who has most to who has at least two less and wants them, until there is none. Each move makes
 *  the squares of what they have smaller in sum, so it ends. Whether any moved. */
function even(loads: readonly Load[], wanted: ReadonlyMap<string, readonly Load[]>): boolean {
  for (let isFirst = true; ; isFirst = false) {
    let moved = false;
    // Exact in the last round, where nothing moves.
    const known = new Map<readonly Load[], Least>();
    for (const from of loads.toSorted((a, b) => b.count - a.count))
      for (const [topicId, share] of from.shares) {
        const takers = wanted.get(topicId)!;
        const before = known.get(takers) ?? { count: 0, place: 0 };
        if (share.length === 0 || before.count > from.count - 2) continue;
        const least = leastOf(takers, before);
        known.set(takers, least);
        const to = takers[least.place];
        while (share.length > 0 && to.count <= from.count - 2) {
          give(to, topicId, share.pop() ?? 0);
          from.count -= 1;
          moved = true;
        }
      }
    if (!moved) return !isFirst;
  }
}

/** A taker that had least, and how much that was. */
interface Least {
  readonly count: number;
  readonly place: number;
}

/** Goes on from the last find to the next taker that has as little; only if there is none are all compared. */
function leastOf(takers: readonly Load[], before: Least): Least {
  let place = before.place;
  while (place < takers.length && takers[place].count > before.count) place += 1;
  if (place === takers.length)
    place = takers.reduce((best, { count }, at) => (count < takers[best].count ? at : best), 0);
  return { count: takers[place].count, place };
}

function sorted(shares: ReadonlyMap<string, number[]>): Shares {
  return new Map(
    [...shares]
      .filter(([, partitions]) => partitions.length > 0)
      .map(([topicId, partitions]) => [topicId, partitions.sort((a, b) => a - b)]),
  );
}
