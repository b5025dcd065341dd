// The lists of topics, partitions and groups in a request, whose length is the client's choice.
//
// Promise: other connections are served while a long list is answered; what is named twice is described once, so that no
// answer is larger than the request and all that the node knows. Left to others: how long lists may be (dispatcher.ts).

import type { World } from "../world.ts";

/** Begun in one turn of the event loop. */
const itemsPerTurn = 128;

/** The turns of one request; lists within lists share them. */
export class Turns {
  readonly #world: World;
  #left = itemsPerTurn;
  #next: Promise<void> | null = null;

  constructor(world: World) {
    this.#world = world;
  }

  /** As Promise.all(items.map(answer)). */
  async each<T, R>(items: readonly T[], answer: (item: T) => Promise<R>): Promise<R[]> {
    const answers: Promise<R>[] = [];
    for (const item of items) {
      while (this.#left === 0) await (this.#next ??= this.#nextTurn());
      this.#left -= 1;
      const answered = answer(item);
      // It is thrown below; until then the runtime must not take it for unhandled.
      answered.catch(() => undefined);
      answers.push(answered);
    }
    return await Promise.all(answers);
  }

  async #nextTurn(): Promise<void> {
    await new Promise<void>((resolve) => this.#world.defer(resolve));
    this.#left = itemsPerTurn;
    this.#next = null;
  }
}

/** The first item of each key, in their order. */
export function distinct<T>(items: readonly T[], keyOf: (item: T) => unknown): readonly T[] {
  return Array.from(Map.groupBy(items, keyOf).values(), ([first]) => first);
}

interface NamedPartitions {
  readonly name: string;
  readonly topicId?: string;
  readonly partitionIndexes: readonly number[];
}

/** Each topic once, with each partition once that any of its entries names. */
export function distinctPartitions<T extends NamedPartitions>(topics: readonly T[]): readonly T[] {
  const byTopic = Map.groupBy(topics, ({ name, topicId }) => name || topicId);
  return Array.from(byTopic.values(), (entries) => ({
    ...entries[0],
    partitionIndexes: [...new Set(entries.flatMap((one) => one.partitionIndexes))],
  }));
}
