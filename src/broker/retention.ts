// Retention: drops the oldest entries of every partition by age and size, and tidies up after deleted topics.
//
// Promise: one round at a time; a partition that has nothing to drop is not even opened; one that fails, or has no majority,
// does not stop the round. Nothing goes by configs that were changed before the round began. Kafka's rule of age: an entry goes
// when its youngest record is older than retention.ms.
// Left to others: where to cut (the journal), freeing files (its compactor).

import type { BrokerSettings } from "../cluster/broker-settings.ts";
import type { TopicSettings } from "../cluster/topic-settings.ts";
import type { Controller } from "../cluster/controller.ts";
import { topicIdOf } from "../consensus/identity.ts";
import type { ReplicaHost } from "../consensus/replica.ts";
import { Fault } from "../errors.ts";
import type { Journal } from "../journal/journal.ts";
import { within, type Timer, type World } from "../world.ts";
import type { Keep } from "../partition/partition.ts";
import type { CleanupDefaults } from "./cleanup-defaults.ts";
import type { PartitionLogs } from "./partition-logs.ts";
import type { Sessions } from "./sessions.ts";
import type { Topic, Topics } from "./topics.ts";

/** How long a round waits for one partition, ms. Without a majority a cut lasts until there is one. */
const cutWaitMsMax = 3_000;
/** Before the first round, ms: a node that restarts more often than its interval would never have one. */
const firstWaitMsMax = 300_000;
/** Before one more round after a restart, for a node that does not last that long either, ms. One that never runs for a minute
 *  cannot tell that time passes. */
const earlyWaitMs = 60_000;

export interface RetentionParts {
  readonly world: World;
  readonly settings: BrokerSettings;
  readonly controller: Controller;
  readonly sessions: Pick<Sessions, "catchUp">;
  readonly defaults: Pick<CleanupDefaults, "compare" | "allows" | "knowsAllMembers">;
  readonly topics: Topics;
  readonly logs: PartitionLogs;
  readonly journal: Journal;
  readonly host: Pick<ReplicaHost, "clock">;
  readonly nodeId: number;
  /** With a tier: the deleted topics that have left its buckets. */
  readonly purged?: ReadonlySet<string> | undefined;
}

interface Candidate {
  readonly topic: Topic;
  readonly logId: string;
  readonly keep: Keep;
}

export class Retention {
  readonly #parts: RetentionParts;
  #timer: Timer | null = null;
  #earlyTimer: Timer | null = null;
  #round: Promise<void> | null = null;
  /** Logs whose cut is under way, perhaps since an earlier round. */
  readonly #cutting = new Set<string>();
  /** The disk's first fault since the last round ended. */
  #newFault: string | null = null;
  /** What #newFault was at that end. */
  #lastFault: string | null = null;
  #stopped = false;
  rounds = 0;
  /** Partitions that could not be looked at or cut, and rounds that were left out. */
  failures = 0;

  constructor(parts: RetentionParts) {
    this.#parts = parts;
  }

  /** Begins the rounds; the first one waits too, so that a start stays fast. */
  start(): void {
    const { world, settings, topics } = this.#parts;
    this.#runAfter(Math.min(settings.retentionCheckMs, firstWaitMsMax));
    if (settings.retentionCheckMs > earlyWaitMs && topics.names().length > 0)
      this.#earlyTimer = world.setTimer(earlyWaitMs, () => void this.#runEarly());
  }

  /** One round, or the one that is under way. Never rejects. */
  run(): Promise<void> {
    this.#round ??= this.#runOnce().finally(() => {
      this.#round = null;
      [this.#lastFault, this.#newFault] = [this.#newFault, null];
    });
    return this.#round;
  }

  /** Ends the rounds; settles when none is under way. */
  async stop(): Promise<void> {
    this.#stopped = true;
    this.#timer?.cancel();
    this.#earlyTimer?.cancel();
    await this.#round;
  }

  /** A segment that cannot be read does not show in the journal's health, as the disk's other faults do. */
  warnings(): readonly string[] {
    return this.#lastFault === null
      ? []
      : [`the last retention failed on this node, ${this.#lastFault}`];
  }

  #runAfter(waitMs: number): void {
    if (this.#stopped) return;
    const { world, settings } = this.#parts;
    this.#timer = world.setTimer(waitMs, () => {
      void this.run().then(() => this.#runAfter(settings.retentionCheckMs));
    });
  }

  /** Not while a member is unheard: it may start later, with the default that this node was meant to have. */
  async #runEarly(): Promise<void> {
    const { defaults } = this.#parts;
    await defaults.compare();
    if (defaults.knowsAllMembers() && !this.#stopped) await this.run();
  }

  async #runOnce(): Promise<void> {
    const { world, defaults } = this.#parts;
    if (await this.#isAnyDue()) {
      // A node may lead partitions while it hears nothing of the metadata, and so of a longer retention.
      if (!(await this.#parts.sessions.catchUp()).ok) return void (this.failures += 1);
      await defaults.compare();
      for (const candidate of this.#candidates())
        await within(world, cutWaitMsMax, this.#cutAndCount(candidate));
    }
    if (this.#stopped) return;
    // Also while nothing is due: the warning comes early, and a member that is down later has been heard.
    void defaults.compare();
    await forgetDropped(this.#parts);
    this.rounds += 1;
  }

  /** What cannot be looked at, or not in time, counts as due: its cut tells. */
  async #isAnyDue(): Promise<boolean> {
    const { world, logs } = this.#parts;
    for (const { logId, keep } of this.#candidates()) {
      const looking = logs.isCutDue(logId, keep).catch(() => true);
      if ((await within(world, cutWaitMsMax, looking)) ?? true) return true;
    }
    return false;
  }

  /** The settings may change between two partitions: each takes the newest. */
  *#candidates(): Generator<Candidate, void, undefined> {
    const { topics, host } = this.#parts;
    for (const name of topics.names()) {
      const topic = topics.byName(name);
      if (topic === null) continue;
      for (let partition = 0; partition < topic.partitions; partition += 1) {
        const keep = keepOf(topic.settings, host.clock);
        if (keep === null || topic.deleted || this.#stopped) break;
        if (topic.bytes(partition) > 0) yield { topic, logId: topic.logId(partition), keep };
      }
    }
  }

  /** A cut that the round does not wait for is counted by how it ends: a busy node is slow, and has not failed. */
  async #cutAndCount({ topic, logId, keep }: Candidate): Promise<void> {
    const isCut = this.#parts.defaults.allows("retention", topic) && (await this.#cut(logId, keep));
    if (!isCut && !topic.deleted) this.failures += 1;
  }

  /** False when the partition could not be cut, or an earlier round's cut has not ended. */
  async #cut(logId: string, keep: Keep): Promise<boolean> {
    if (this.#cutting.has(logId)) return false;
    this.#cutting.add(logId);
    const { logs } = this.#parts;
    try {
      await logs.cut(logId, keep);
      return true;
    } catch (error) {
      // The next round tries again.
      if (error instanceof Fault && error.code === "storage_failed")
        this.#newFault ??= `first for ${logs.nameOf(logId)}: ${error.message}`;
      return false;
    } finally {
      this.#cutting.delete(logId);
    }
  }
}

/** What a topic keeps now; null: everything. By a clock that is off nothing grows old: one wrong clock would delete
 *  everything on every replica. */
export function keepOf(
  settings: Pick<TopicSettings, "deletes" | "retentionMs" | "retentionBytes">,
  clock: Pick<ReplicaHost["clock"], "passed" | "fault">,
): Keep | null {
  const { deletes, retentionBytes } = settings;
  const retentionMs = clock.fault === null ? settings.retentionMs : null;
  if (!deletes || (retentionMs === null && retentionBytes === null)) return null;
  return {
    timestampMin: retentionMs === null ? null : clock.passed() - retentionMs,
    bytesMax: retentionBytes,
  };
}

/** Lets the controller forget deleted topics of which this node's journal holds nothing any more; the last node that
 *  held some ends the record. */
async function forgetDropped({
  controller,
  journal,
  nodeId,
  purged,
}: RetentionParts): Promise<void> {
  const { deleted } = controller.state;
  if (deleted.size === 0) return;
  const held = new Set<string>();
  for (const { logId } of journal.replicas()) held.add(topicIdOf(logId));
  const topicIds = [...deleted.values()]
    .filter(({ holders }) => holders.includes(nodeId) || holders.length === 0)
    .map(({ topicId }) => topicId)
    .filter((topicId) => !held.has(topicId) && (purged?.has(topicId) ?? true));
  if (topicIds.length > 0) await controller.submit({ kind: "forgetTopics", topicIds, nodeId });
}
