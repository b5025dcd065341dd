// Who leads a topic's partitions, for clients that go to the leaders themselves.
//
// Promise: of() waits for nobody. A node hears nothing of a log of which it has no open replica, so it
// asks behind its answer: a client that was sent to the wrong node and asks again hears better. An epoch is told only where it
// is known and helps. Left to others: leaders that are down or unknown (kafka/services.ts).
//
// franz-go, and librdkafka before 2.8, leave the leader that they know only for one with an epoch. If theirs is down, they
// send no request that would wake an idle log: so it is woken here, while one of its nodes is away.
// After a refusal franz-go writes nothing before it hears an epoch: so a log is also woken for a client that names its topic.

import type { Change } from "../cluster/cluster-state.ts";
import type { Controller } from "../cluster/controller.ts";
import { idsOf } from "../cluster/layout.ts";
import { includes, likelyVoters, newcomersOf, readersOf } from "../cluster/topic-state.ts";
import { sleep, type World } from "../world.ts";
import { isInDoubt } from "./assignments.ts";
import type { PartitionLeadership } from "./broker.ts";
import type { PartitionLogs } from "./partition-logs.ts";
import type { Topic } from "./topics.ts";

/** Between two rounds of questions, ms. */
const pauseMs = 100;
/** How long a round waits for elections, ms. */
const electMs = 1_000;
/** So long a topic with the name of a deleted one has no epochs in its first answer on each connection: twice the time after
 *  which clients ask by themselves. librdkafka ignores a leader whose epoch is below the former topic's, until it has heard of
 *  one without an epoch. Later answers have them, for the clients that ignore a leader without. */
const reusedMs = 600_000;
/** Beyond it the names that were deleted first are forgotten. */
const namesMax = 10_000;

interface KnownLeadersParts {
  readonly world: World;
  readonly controller: Controller;
  readonly logs: PartitionLogs;
}

interface Successor {
  /** Monotonic ms. */
  readonly until: number;
  /** Connections that have heard of it without epochs. */
  readonly told: WeakSet<object>;
}

export class KnownLeaders {
  readonly #parts: KnownLeadersParts;
  /** By the name of a deleted topic; null: no topic has taken it. */
  readonly #successors = new Map<string, Successor | null>();
  /** Log ids for the next round. */
  readonly #wanted = new Set<string>();
  /** Those of them that are woken if nobody leads them. */
  readonly #named = new Set<string>();
  #isAsking = false;

  constructor(parts: KnownLeadersParts) {
    this.#parts = parts;
    parts.controller.onChange((change) => this.#changed(change));
  }

  /** In order of partition. */
  of(topic: Topic, connection?: object): readonly PartitionLeadership[] {
    const { logs } = this.#parts;
    const hidesEpochs = connection !== undefined && this.#introduce(topic.name, connection);
    return topic.state.assignments.map((_, partition) => {
      const logId = topic.logId(partition);
      const leader = logs.leaderOf(logId);
      if (leader === null || !logs.isFollowed(logId)) this.#askSoon(logId);
      return {
        partition,
        leader,
        leaderEpoch: hidesEpochs ? -1 : logs.leaderEpochOf(logId),
        ...this.#replicas(topic, partition, leader),
      };
    });
  }

  #replicas({ state }: Topic, partition: number, leader: number | null) {
    const { nodes } = this.#parts.controller.state;
    const wanted = state.assignments[partition];
    const move = state.moves.get(partition);
    const replicas = idsOf(wanted);
    const readers = idsOf(readersOf(state, partition));
    if (move === undefined || move.settled) {
      const whole = replicas.filter((_, at) => !isInDoubt(wanted[at], wanted, nodes));
      return { replicas, leaving: [], whole, readers };
    }
    const all = [...wanted, ...move.removing];
    const inDoubt = idsOf(all.filter((one) => isInDoubt(one, wanted, nodes)));
    const copying = newcomersOf(state, partition);
    const voting = idsOf(likelyVoters(state, partition).filter((one) => !includes(copying, one)));
    const held = idsOf(all).filter(
      (id, at, ids) => ids.indexOf(id) === at && !readers.includes(id),
    );
    return {
      replicas,
      leaving: held.slice(wanted.length),
      whole: held.filter((id) => (id === leader || voting.includes(id)) && !inDoubt.includes(id)),
      readers,
    };
  }

  /** For who must not act on what is only remembered. */
  async learn(topic: Topic): Promise<void> {
    const { logs } = this.#parts;
    await logs.learnLeaders(topic.logIds().filter((logId) => !logs.isFollowed(logId)));
  }

  /** Only logs that lie here: one that was never used stays without cost. */
  wake(topic: Topic): void {
    const { logs } = this.#parts;
    for (const logId of topic.logIds()) {
      if (logs.leaderOf(logId) !== null || logs.incarnationOf(logId) === null) continue;
      this.#named.add(logId);
      this.#askSoon(logId);
    }
  }

  isRecentlyMadeAnew(name: string): boolean {
    const successor = this.#successors.get(name);
    return this.#parts.world.monotonic() < (successor?.until ?? 0);
  }

  /** True once for each connection, if the topic was recently made anew. */
  #introduce(name: string, connection: object): boolean {
    const successor = this.#successors.get(name);
    if (!successor || !this.isRecentlyMadeAnew(name)) return false;
    const isFirst = !successor.told.has(connection);
    successor.told.add(connection);
    return isFirst;
  }

  #askSoon(logId: string): void {
    this.#wanted.add(logId);
    if (this.#isAsking) return;
    this.#isAsking = true;
    this.#parts.world.defer(() => void this.#ask());
  }

  async #ask(): Promise<void> {
    const { logs, world } = this.#parts;
    while (this.#wanted.size > 0) {
      const logIds = [...this.#wanted];
      const named = new Set(this.#named);
      this.#wanted.clear();
      this.#named.clear();
      const unled = await logs.learnLeaders(logIds);
      await logs.wakeDegraded(unled, electMs);
      const asleep = unled.filter((logId) => named.has(logId) && logs.canElect(logId));
      if (asleep.length > 0) await logs.untilLed(asleep, electMs);
      await sleep(world, pauseMs);
    }
    this.#isAsking = false;
  }

  #changed(change: Change): void {
    const names = this.#successors;
    if (change.kind === "topicCreated" && names.has(change.topic.name)) {
      const until = this.#parts.world.monotonic() + reusedMs;
      names.set(change.topic.name, { until, told: new WeakSet() });
    }
    if (change.kind !== "topicDeleted") return;
    names.delete(change.topic.name);
    names.set(change.topic.name, null);
    if (names.size > namesMax) names.delete(names.keys().next().value!);
  }
}
