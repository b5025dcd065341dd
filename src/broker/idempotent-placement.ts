// By how many partitions a request with an Idempotency-Key is placed: a retry must go where its first try went, also
// when partitions were added in between.
//
//   first try, 2 partitions: k -> 1       topic grows to 8       retry: k -> 1 again, not 8's place
//
// A try by the former count may also arrive last: it was delayed, or its node has not heard of the new partitions. So a
// partition that is asked for a key first commits the asker's count to its log, and from then on refuses keyed appends that
// were placed without knowing that count (stale_partition_count). Such a try is either found or never written.
//
// Promise: the count of the first try while a partition remembers the key or is appending it, else today's. Needs neither
// the controller nor a lease. Cost: one trip to the leaders for each growth within the life of a key, else nothing. Left to
// others: placing records (the doors).

import { refuse, type Refusal } from "../errors.ts";
import { limits } from "../limits.ts";
import type { KeyQuestion } from "../partition/append.ts";
import { encodeCommand } from "../partition/entry-meta.ts";
import type { World } from "../world.ts";
import type { KeyedPlacement } from "./broker.ts";
import { verbs } from "./partition-verbs.ts";
import type { Topic, Topics } from "./topics.ts";
import { unknownPartition, unknownTopic } from "./unknown-names.ts";

/** For a recovery, which may have lost a growth of the topic: the partition would refuse keyed appends for ever. */
export const forgetKnownCount = (): Uint8Array => encodeCommand({ kind: "knownCount", count: 0 });

export class IdempotentPlacement {
  readonly #clock: Pick<World, "now">;
  readonly #topics: Topics;

  /** `clock`: the one by which partitions forget their keys. */
  constructor(clock: Pick<World, "now">, topics: Topics) {
    this.#clock = clock;
    this.#topics = topics;
  }

  /** The value itself when the topic has not grown lately. Never rejects. */
  countFor(request: KeyedPlacement): number | Refusal | Promise<number | Refusal> {
    const topic = this.#topics.byName(request.topic);
    if (topic === null) return unknownTopic(request.topic);
    const counts = this.recentCounts(topic);
    return counts.length === 0 ? topic.partitions : this.#search(topic, request, counts);
  }

  /** The earlier counts by which a key that is still remembered may have been placed. */
  recentCounts(topic: Topic): readonly { readonly partitions: number }[] {
    const since = this.#clock.now() - limits.idempotencyKeyAgeMsMax;
    return topic.state.earlierCounts.filter(({ until }) => until > since);
  }

  /** The newest count first: most retries come soon. */
  async #search(
    topic: Topic,
    request: KeyedPlacement,
    counts: readonly { readonly partitions: number }[],
  ): Promise<number | Refusal> {
    const { principal, key } = request;
    const question = { principal, key, knownCount: topic.partitions };
    for (const { partitions: count } of counts.toReversed()) {
      // A partition that the count did not have cannot hold a first try that was placed by it.
      const asked = [...new Set(request.partitionsOf(count))].filter((one) => one < count);
      const found = await Promise.all(asked.map((one) => this.#countAt(topic, one, question)));
      if (found.includes(count)) return count;
      const refusal = found.find((one) => typeof one === "object");
      if (refusal !== undefined) return refusal;
    }
    return question.knownCount;
  }

  /** The count that the partition's append of the key recorded; -1 when there is none. */
  async #countAt(
    topic: Topic,
    partition: number,
    question: KeyQuestion,
  ): Promise<number | Refusal> {
    const log = topic.log(partition);
    if (log === null) return unknownPartition(topic.name, partition);
    const found = await log.atLeader(verbs.countOfKey, question);
    if (found.ok) return found.count;
    const detail = `Cannot tell whether the Idempotency-Key was used before: ${found.detail}`;
    return refuse(found.code, detail, { members: { partition } });
  }
}
