// The lists of topics, partitions and groups in a request, whose length is the client's choice.
//
// Promise: what is named twice is described once, so that no answer is larger than the request and all that the node knows.
// Left to others: how long lists may be (dispatcher.ts), serving others meanwhile (budget.ts).

import type { Budget } from "./budget.ts";

/** Bounds of lists that are worked on as a whole: filters, configs, protocols, replicas ... */
export const shortList = { max: 1_000 } as const;
/** ... and the members of one group, the partitions of one topic, the topics of one creation. */
export const longList = { max: 10_000 } as const;

/** The first item of each key, in their order. */
export async function distinct<T>(
  items: readonly T[],
  keyOf: (item: T) => unknown,
  budget: Budget,
): Promise<readonly T[]> {
  const firsts = new Map<unknown, T>();
  await budget.map(items, (item) => {
    const key = keyOf(item);
    if (!firsts.has(key)) firsts.set(key, item);
  });
  return [...firsts.values()];
}

/** One item of each key, for changes. `isRepeated`: there were others, and Kafka refuses it. */
export async function markRepeated<T extends object>(
  items: readonly T[],
  keyOf: (item: T) => unknown,
  budget: Budget,
): Promise<readonly (T & { readonly isRepeated: boolean })[]> {
  const marked = new Map<unknown, T & { readonly isRepeated: boolean }>();
  await budget.map(items, (item) => {
    const key = keyOf(item);
    marked.set(key, { ...item, isRepeated: marked.has(key) });
  });
  return [...marked.values()];
}

/** Requests name a topic in one of three ways. */
interface NamedTopic {
  readonly name?: string;
  readonly topic?: string;
  readonly topicId?: string;
}

/** Each topic once, with each partition once that any of its entries names in the field `list`. */
export async function distinctPartitions<
  List extends string,
  T extends NamedTopic & Record<List, readonly number[]>,
>(topics: readonly T[], list: List, budget: Budget): Promise<readonly T[]> {
  const byTopic = new Map<unknown, { readonly first: T; readonly indexes: Set<number> }>();
  for (const topic of topics) {
    const key = topic.name || topic.topic || topic.topicId;
    const known = byTopic.get(key) ?? { first: topic, indexes: new Set() };
    byTopic.set(key, known);
    await budget.map(topic[list], (index) => known.indexes.add(index));
  }
  return await budget.map([...byTopic.values()], ({ first, indexes }) => ({
    ...first,
    [list]: [...indexes],
  }));
}
