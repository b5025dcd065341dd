// The lists of topics, partitions and groups in a request, whose length is the client's choice.
//
// Promise: what is named twice is described once, so that no answer is larger than the request and all that the node knows.
// Left to others: how long lists may be (dispatcher.ts), serving others meanwhile (budget.ts).

import type { Budget } from "./budget.ts";

/** Bounds of lists that are worked on as a whole: filters, configs, protocols, replicas ... */
export const shortList = { max: 1_000 } as const;
/** ... and the members of one group, the partitions of one topic, the topics of one creation. */
export const longList = { max: 10_000 } as const;

/** The items in their order, `size` in each portion but the last. */
export function portions<T>(items: readonly T[], size: number): readonly (readonly T[])[] {
  const length = Math.ceil(items.length / size);
  return Array.from({ length }, (_, at) => items.slice(at * size, (at + 1) * size));
}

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

interface NamedPartitions {
  readonly name: string;
  readonly topicId?: string;
  readonly partitionIndexes: readonly number[];
}

/** Each topic once, with each partition once that any of its entries names. */
export async function distinctPartitions<T extends NamedPartitions>(
  topics: readonly T[],
  budget: Budget,
): Promise<readonly T[]> {
  const byTopic = new Map<unknown, { readonly first: T; readonly indexes: Set<number> }>();
  for (const topic of topics) {
    const key = topic.name || topic.topicId;
    const known = byTopic.get(key) ?? { first: topic, indexes: new Set() };
    byTopic.set(key, known);
    await budget.map(topic.partitionIndexes, (index) => known.indexes.add(index));
  }
  return await budget.map([...byTopic.values()], ({ first, indexes }) => ({
    ...first,
    partitionIndexes: [...indexes],
  }));
}

/** The same, where a request has other names for the two. */
export async function distinctTopicPartitions(
  topics: readonly { readonly topic: string; readonly partitions: readonly number[] }[],
  budget: Budget,
): Promise<typeof topics> {
  const named = await budget.map(topics, (one) => ({
    name: one.topic,
    partitionIndexes: one.partitions,
  }));
  return await budget.map(await distinctPartitions(named, budget), (one) => ({
    topic: one.name,
    partitions: one.partitionIndexes,
  }));
}
