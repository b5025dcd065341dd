// Rounds of log compaction over this node's replicas of topics whose cleanup.policy has compact.
//
// Promise: one round and one partition at a time; a partition that is not due is not even opened; one that fails does not
// stop the round. Nothing is cleaned by a clock that is off, by configs that were changed before it was written, nor before the
// cluster's level has compaction.
// Left to others: how far Raft allows it (consensus/replica-cleaning.ts), the work (journal/cleaning).

import { isTiered } from "../cluster/tier-settings.ts";
import { cleanReplica } from "../consensus/replica-cleaning.ts";
import type { ReplicaHost } from "../consensus/replica.ts";
import { Fault, type Code } from "../errors.ts";
import type { CleaningPolicy, ReplicaState } from "../journal/journal.ts";
import type { Timer } from "../world.ts";
import { isCoordinated, isOwnTable } from "./internal-shapes.ts";
import type { RetentionParts } from "./retention.ts";
import type { Topic } from "./topics.ts";

/** Rounds that a log with few new bytes waits for more. */
const fewBytesRounds = 4;
/** A pass that ends so will end so again, after reading and writing much: the pause doubles, up to backoffRoundsMax. */
const lastingFaults: ReadonlySet<Code> = new Set(["storage_damaged", "message_too_large"]);
const backoffRoundsMax = 256;
/** Longer than any read of one of the node's own tables, which would keep a row whose tombstone it missed. */
const tableTombstoneMsMin = 3_600_000;

export interface CompactionParts extends Omit<RetentionParts, "controller" | "nodeId"> {
  readonly host: Pick<ReplicaHost, "clock" | "levels" | "replica">;
}

interface Candidate {
  readonly topic: Topic;
  readonly partition: number;
  readonly state: ReplicaState;
}

interface Backoff {
  readonly rounds: number;
  readonly untilRound: number;
  /** null: damage, of which the journal tells. */
  readonly reason: string | null;
}

export class Compaction {
  readonly #parts: CompactionParts;
  #timer: Timer | null = null;
  #stopped = false;
  #rounds = 0;
  readonly #backoffs = new WeakMap<ReplicaState, Backoff>();
  #stuck: readonly { readonly logId: string; readonly reason: string }[] = [];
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

  /** Of lasting faults and failed reads, as they were known when the last round began. */
  warnings(): readonly string[] {
    if (this.#stuck.length === 0) return [];
    const [{ logId, reason }] = this.#stuck;
    return [
      `the last compaction of ${this.#stuck.length} partitions failed on this node, the first is ${this.#parts.logs.nameOf(logId)}: ${reason}`,
    ];
  }

  /** All ends are found before the first pass, so that one new flat file serves the whole round. */
  async #round(): Promise<void> {
    const { journal, logs, host, sessions, defaults } = this.#parts;
    this.#rounds += 1;
    const due = new Map<Candidate, number>();
    const candidates = this.#candidates();
    this.#stuck = candidates.flatMap(({ state }) => {
      const reason = this.#backoffs.get(state)?.reason ?? null;
      return reason === null ? [] : { logId: state.logId, reason };
    });
    for (const candidate of candidates)
      await this.#attempt(candidate, async (policy) => {
        const endIndex = await journal.cleaner.due(candidate.state.replica, policy);
        if (endIndex === null) this.#backoffs.delete(candidate.state);
        else due.set(candidate, endIndex);
      });
    if (due.size === 0) return;
    // A replica gets records also while its node hears nothing of the metadata, and the topic may be compacted no more.
    if (!(await sessions.catchUp()).ok) return void (this.failures += due.size);
    await defaults.compare();
    for (const [candidate, endIndex] of due)
      await this.#attempt(candidate, async (policy) => {
        if (!defaults.allows("compaction", candidate.topic)) {
          this.failures += 1;
          return;
        }
        const partition = await logs.host(candidate.state.logId);
        await partition?.replica.load();
        const isHere = partition?.replica === host.replica(candidate.state.logId);
        if (partition === null || !isHere || this.#stopped) return;
        await cleanReplica(journal, partition.replica, {
          ...policy,
          endIndex,
          ...partition.settled(),
        });
        this.#backoffs.delete(candidate.state);
      });
  }

  /** Coordinators' topics are not among them: a coordinator's saved state is its compacted log. */
  #candidates(): Candidate[] {
    const { topics, journal } = this.#parts;
    const compacted = new Map<string, Omit<Candidate, "state">>();
    for (const topic of topics.all()) {
      if (isCoordinated(topic.name) || topic.settings.compaction === null) continue;
      for (const [partition, logId] of topic.logIds().entries())
        compacted.set(logId, { topic, partition });
    }
    if (compacted.size === 0) return [];
    return [...journal.replicas()].flatMap((state) => {
      const place = compacted.get(state.logId);
      return place === undefined ? [] : { ...place, state };
    });
  }

  async #attempt(of: Candidate, work: (policy: CleaningPolicy) => Promise<void>): Promise<void> {
    const backoff = this.#backoffs.get(of.state);
    if (backoff !== undefined && this.#rounds < backoff.untilRound) return;
    const policy = this.#policyOf(of);
    try {
      if (policy !== null) await work(policy);
    } catch (error) {
      if (!(error instanceof Fault)) throw error;
      if (!of.topic.deleted) this.failures += 1;
      const isLasting = lastingFaults.has(error.code);
      // A segment that cannot be read does not show in the journal's health, as the disk's other faults do.
      if (!isLasting && error.code !== "storage_failed") return;
      const rounds = backoff && isLasting ? Math.min(2 * backoff.rounds, backoffRoundsMax) : 1;
      const reason = of.state.damage.length > 0 ? null : error.message;
      this.#backoffs.set(of.state, { rounds, untilRound: this.#rounds + rounds, reason });
    }
  }

  /** By the topic's configs as they are now; null: it is not to be cleaned. */
  #policyOf({ topic, partition, state }: Candidate): CleaningPolicy | null {
    const { host, settings } = this.#parts;
    const { compaction } = topic.settings;
    if (compaction === null || topic.deleted || this.#stopped) return null;
    // Two changes at once, or a new default, can make it both. A tombstone dropped here would bring back its key in the tier.
    if (isTiered(topic.settings)) return null;
    if (host.clock.fault !== null || !host.levels.writes("compaction", 2)) return null;
    // Version 0.2.0 may miss rows of a compacted table, and its backups depend on their order. It compacts _schemas itself.
    if (topic.isInternal && !host.levels.writes("compacted tables", 4)) return null;
    const tombstoneMsMin = isOwnTable(topic.state) ? tableTombstoneMsMin : 0;
    // Not taken from `now`, which also dates the tombstones that a pass finds.
    const withDoubt = (ms: number) => (ms === 0 ? 0 : ms + host.clock.unconfirmedMs);
    return {
      ...compaction,
      tombstoneMs: withDoubt(Math.max(compaction.tombstoneMs, tombstoneMsMin)),
      isReplicated: topic.state.assignments[partition].length > 1,
      lagMsMin: withDoubt(compaction.lagMsMin),
      now: host.clock.now(),
      // Only a partition that is open and loaded knows of open transactions.
      stableOffset: state.nextOffset,
      endIndex: Infinity,
      fewBytesWaitMs: fewBytesRounds * settings.cleanerBackoffMs,
      keyBytesMax: settings.cleanerKeyBytesMax,
    };
  }
}
