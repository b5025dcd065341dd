// By how many partitions a request with an Idempotency-Key is placed: a retry must go where its first try went, also
// when partitions were added in between.
//
//   first try, 2 partitions: k -> 1       topic grows to 8       retry: k -> 1 again, not 8's place
//
// A node that has not heard of the new partitions could not find a first try there. So a count is a lease: a node uses it
// for leaseMs after it asked the controller, and nobody uses a new count before those leases have run out.
//
// Promise: the count of the first try while a partition remembers the key or is appending it, else today's. Cost in a
// cluster: two read barriers a lease while keyed requests come, and the first request after a pause waits for one. Left to
// others: placing records (the doors).

import type { Controller } from "../cluster/controller.ts";
import { refuse, type Refusal } from "../errors.ts";
import { limits } from "../limits.ts";
import type { World } from "../world.ts";
import type { KeyedPlacement } from "./broker.ts";
import { verbs } from "./partition-verbs.ts";
import type { Sessions } from "./sessions.ts";
import type { Topic, Topics } from "./topics.ts";
import { unknownPartition, unknownTopic } from "./unknown-names.ts";

/** Half of it outlasts most elections of the controller. */
const leaseMs = 2_000;
/** A lease, and a margin for clocks that run at different rates. */
const graceMs = leaseMs * 1.05;

export interface IdempotentPlacementParts {
  readonly world: World;
  readonly topics: Topics;
  readonly controller: Controller;
  readonly sessions: Sessions;
}

type Count = number | Refusal;

export class IdempotentPlacement {
  readonly #parts: IdempotentPlacementParts;
  /** Monotonic ms, as all times here. */
  readonly #startedAt: number;
  /** When this node heard of a topic's newest partitions, by topic id; absent: before it started. */
  readonly #grownAt = new Map<string, number>();
  /** All that was committed before is known here. */
  #confirmedAt = -Infinity;
  #askedAt = -Infinity;

  constructor(parts: IdempotentPlacementParts) {
    const { world, controller } = parts;
    this.#parts = parts;
    this.#startedAt = world.monotonic();
    controller.onChange((change) => {
      if (!("topic" in change)) return;
      const { topicId, assignments, earlierCounts } = change.topic;
      const known = change.kind === "topicChanged" ? change.before.assignments.length : 0;
      if (change.kind === "topicDeleted") this.#grownAt.delete(topicId);
      else if (earlierCounts.length > 0 && assignments.length > known)
        this.#grownAt.set(topicId, world.monotonic());
    });
  }

  /** The value itself while the lease runs and the topic has not grown lately. Refuses with not_leader_or_follower when
   *  the lease cannot be renewed. Never rejects. */
  countFor(request: KeyedPlacement): Count | Promise<Count> {
    const { world, controller } = this.#parts;
    if (controller.alone) return this.#count(request);
    const now = world.monotonic();
    if (now - this.#confirmedAt >= leaseMs)
      return this.#renew().then((refusal) => refusal ?? this.#count(request));
    if (now - this.#askedAt >= leaseMs / 2) void this.#renew();
    return this.#count(request);
  }

  async #renew(): Promise<Refusal | null> {
    const { world, controller, sessions } = this.#parts;
    const askedAt = (this.#askedAt = world.monotonic());
    if (!(await sessions.catchUp()).ok || controller.isBeingReplaced) {
      const detail =
        "Cannot place records with an Idempotency-Key: no majority of the nodes confirms the number of partitions";
      return refuse("not_leader_or_follower", detail);
    }
    this.#confirmedAt = Math.max(this.#confirmedAt, askedAt);
    return null;
  }

  #count(request: KeyedPlacement): Count | Promise<Count> {
    const { world, topics, controller } = this.#parts;
    const topic = topics.byName(request.topic);
    if (topic === null) return unknownTopic(request.topic);
    const since = world.now() - limits.idempotencyKeyAgeMsMax;
    const counts = topic.state.earlierCounts.filter(({ until }) => until > since);
    if (counts.length === 0) return topic.partitions;
    const grownAt = this.#grownAt.get(topic.state.topicId) ?? this.#startedAt;
    const waitMs = Math.ceil(grownAt + graceMs - world.monotonic());
    if (waitMs <= 0 || controller.state.nodes.size < 2) return this.#search(topic, request, counts);
    return new Promise(
      (resolve) => void world.setTimer(waitMs, () => resolve(this.#count(request))),
    );
  }

  /** The newest count first: most retries come soon. */
  async #search(
    topic: Topic,
    request: KeyedPlacement,
    counts: readonly { readonly partitions: number }[],
  ): Promise<number | Refusal> {
    const { partitions } = topic;
    for (const { partitions: count } of counts.toReversed()) {
      for (const partition of new Set(request.partitionsOf(count))) {
        // A partition that the count did not have cannot hold a first try that was placed by it.
        if (partition >= count) continue;
        const found = await this.#countAt(topic, partition, request);
        if (found === count || typeof found === "object") return found;
      }
    }
    return partitions === topic.partitions ? partitions : await this.#count(request);
  }

  /** The count that the partition's append of the key recorded; -1 when there is none. */
  async #countAt(
    topic: Topic,
    partition: number,
    { principal, key }: KeyedPlacement,
  ): Promise<number | Refusal> {
    const log = topic.log(partition);
    if (log === null) return unknownPartition(topic.name, partition);
    const found = await log.atLeader(verbs.countOfKey, { principal, key });
    if (found.ok) return found.count;
    const detail = `Cannot tell whether the Idempotency-Key was used before: ${found.detail}`;
    return refuse(found.code, detail, { members: { partition } });
  }
}
