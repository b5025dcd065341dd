// Rounds of log compaction over this node's replicas of topics whose cleanup.policy has compact.
//
// Promise: one round and one partition at a time; a partition that is not due is not even opened; one that fails does not
// stop the round. Nothing is cleaned by a clock that is off, nor before the cluster's level has compaction.
// Left to others: how far Raft allows it (consensus/replica-cleaning.ts), the work (journal/cleaning).

import { cleanReplica } from "../consensus/replica-cleaning.ts";
import type { ReplicaHost } from "../consensus/replica.ts";
import { Fault } from "../errors.ts";
import type { CleaningPolicy, ReplicaState } from "../journal/journal.ts";
import type { Timer } from "../world.ts";
import type { RetentionParts } from "./retention.ts";
import type { Topic } from "./topics.ts";

/** Rounds that a log with few new bytes waits for more. */
const fewBytesRounds = 4;

export interface CompactionParts extends Omit<RetentionParts, "controller" | "nodeId"> {
  readonly host: Pick<ReplicaHost, "clock" | "levels" | "replica">;
}

interface Candidate {
  readonly topic: Topic;
  readonly state: ReplicaState;
}

export class Compaction {
  readonly #parts: CompactionParts;
  #timer: Timer | null = null;
  #stopped = false;
  /** Partitions that could not be looked at or cleaned. */
  failures = 0;

  constructor(parts: CompactionParts) {
    this.#parts = parts;
  }

  start(): void {
    if (this.#stopped) return;
    const { world, settings } = this.#parts;
    this.#timer = world.setTimer(settings.cleanerBackoffMs, () => {
      void this.#round().then(() => this.start());
    });
  }

  /** A pass that is under way ends when the journal closes. */
  stop(): void {
    this.#stopped = true;
    this.#timer?.cancel();
  }

  /** All ends are found before the first pass, so that one new flat file serves the whole round. */
  async #round(): Promise<void> {
    const { journal, logs, host } = this.#parts;
    const due = new Map<Candidate, number>();
    for (const candidate of this.#candidates())
      await this.#attempt(candidate, async (policy) => {
        const endIndex = await this.#due(candidate, policy);
        if (endIndex !== null) due.set(candidate, endIndex);
      });
    for (const [candidate, endIndex] of due)
      await this.#attempt(candidate, async (policy) => {
        const partition = await logs.host(candidate.state.logId);
        await partition?.replica.load();
        const isHere = partition?.replica === host.replica(candidate.state.logId);
        if (partition === null || !isHere || this.#stopped) return;
        const stableOffset = partition.bounds().lastStableOffset;
        await cleanReplica(journal, partition.replica, { ...policy, endIndex, stableOffset });
      });
  }

  /** Only a loaded state knows the last stable offset; it is loaded where the log would be due without transactions. */
  async #due({ state }: Candidate, policy: CleaningPolicy): Promise<number | null> {
    const { journal, logs } = this.#parts;
    const below = (stableOffset: number) =>
      journal.cleaner.due(state.replica, { ...policy, stableOffset });
    const { highWatermark } = logs.bounds(state.logId);
    const endIndex = await below(highWatermark);
    if (endIndex === null || policy.stableOffset === highWatermark) return endIndex;
    await (await logs.host(state.logId))?.replica.load();
    return await below(logs.bounds(state.logId).lastStableOffset);
  }

  /** The node's own topics are not among them: a coordinator's saved state is its compacted log. */
  #candidates(): Candidate[] {
    const { topics, journal } = this.#parts;
    const compacted = new Map<string, Topic>();
    for (const name of topics.names()) {
      const topic = topics.byName(name);
      if (topic === null || topic.isInternal || topic.settings.compaction === null) continue;
      for (let i = 0; i < topic.partitions; i += 1) compacted.set(topic.logId(i), topic);
    }
    if (compacted.size === 0) return [];
    return [...journal.replicas()].flatMap((state) => {
      const topic = compacted.get(state.logId);
      return topic === undefined ? [] : { topic, state };
    });
  }

  async #attempt(of: Candidate, work: (policy: CleaningPolicy) => Promise<void>): Promise<void> {
    const policy = this.#policyOf(of);
    try {
      if (policy !== null) await work(policy);
    } catch (error) {
      if (!(error instanceof Fault)) throw error;
      // Damage and a disk's faults show in the journal's health; the next round tries again.
      if (!of.topic.deleted) this.failures += 1;
    }
  }

  /** By the topic's configs as they are now; null: it is not to be cleaned. */
  #policyOf({ topic, state }: Candidate): CleaningPolicy | null {
    const { host, settings } = this.#parts;
    const { compaction } = topic.settings;
    if (compaction === null || topic.deleted || this.#stopped) return null;
    if (host.clock.fault !== null || !host.levels.writes("compaction", 2)) return null;
    return {
      ...compaction,
      now: host.clock.now(),
      // Only a partition that is open and loaded knows of open transactions.
      stableOffset: state.nextOffset,
      endIndex: Infinity,
      fewBytesWaitMs: fewBytesRounds * settings.cleanerBackoffMs,
      keyBytesMax: settings.cleanerKeyBytesMax,
    };
  }
}
