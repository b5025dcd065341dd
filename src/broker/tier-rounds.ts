// The rounds in which a node looks after the tier of the partitions that it leads, and of deleted topics.
//
// Promise: a round puts each partition in line for the bucket that it uploads to, and waits for none: a bucket that hangs holds up only
// its own line. A partition has one visit at a time, which uploads one object; with more to do it goes to the line's end, so that a large
// backlog does not starve the others. A step that fails stops no other, is logged, and is tried again. No append ever waits for any of it.
// Objects are deleted beside the visits: those of a large topic take hours, in which the disks would fill up.
// Left to others: the steps (tier/partition-tiering.ts).

import { placeOf } from "../cluster/initial-members.ts";
import { rulesOf } from "../cluster/placement-rules.ts";
import { isTiered } from "../cluster/tier-settings.ts";
import { topicIdOf } from "../consensus/identity.ts";
import type { ReplicaHost } from "../consensus/replica.ts";
import { Fault, granted, type Refusal } from "../errors.ts";
import type { Partition } from "../partition/partition.ts";
import type { Partitions } from "../partition/partitions.ts";
import { tieredEnd, type TierObject } from "../partition/tier-manifest.ts";
import { Semaphore } from "../semaphore.ts";
import { Buckets, type BucketsParts } from "../tier/buckets.ts";
import { PartitionTiering, type TieringParts } from "../tier/partition-tiering.ts";
import { TierReader } from "../tier/tier-reader.ts";
import type { Timer } from "../world.ts";
import { keepOf, type RetentionParts } from "./retention.ts";
import type { BrokerTier } from "./tiering.ts";
import type { Topic } from "./topics.ts";

/** Of one line. Each holds an object in memory, up to three times. */
const partitionsAtOnce = 4;
/** Records that do not fill an object are uploaded at this age. */
const uploadAfterMs = 24 * 3_600_000;

export interface RoundsParts
  extends
    TieringParts,
    Omit<RetentionParts, "settings">,
    Pick<BucketsParts, "recovery" | "reachable"> {
  readonly intervalMs: number;
  readonly partitions: Partitions;
  readonly host: Pick<ReplicaHost, "clock" | "levels">;
}

export function startRounds(
  parts: Omit<RoundsParts, "buckets" | keyof BrokerTier>,
  tier: BrokerTier,
): TierRounds {
  const { controller, partitions } = parts;
  const { stores, onFault, objectBytes = 16 * 1024 * 1024, blockBytes = 1024 * 1024 } = tier;
  const clusterId = () => controller.state.clusterId!;
  const leadsController = () => controller.leads;
  const buckets = new Buckets({ ...parts, stores, clusterId, leadsController, onFault });
  const rounds = new TierRounds({ ...parts, buckets, onFault, objectBytes, blockBytes });
  const reader = new TierReader(parts.world, buckets, rounds.readFailed.bind(rounds));
  partitions.tier.read = reader.block.bind(reader);
  return rounds;
}

export class TierRounds {
  readonly #parts: RoundsParts;
  readonly #tierings = new WeakMap<Partition, PartitionTiering>();
  /** Ids of deleted topics of which no bucket holds anything. */
  readonly purged = new Set<string>();
  #timer: Timer;
  #isClosed = false;
  #isPurging = false;
  /** Logs whose sweep runs or waits, of whichever term. */
  readonly #sweeping = new Set<string>();
  /** By the region of the bucket; undefined: of topics that no bucket may hold. */
  readonly #lines = new Map<string | undefined, Semaphore>();
  /** Logs whose visit runs or waits. */
  readonly #visiting = new Set<string>();
  /** Logs with more to do. Only they are visited again before the next round: others would get many small objects. */
  readonly #backlog = new Set<string>();
  /** Why the last question for the metadata got no answer; null: it got one. */
  #unanswered: Refusal | null = null;
  #failures = 0;
  /** Apart, or a reader that keeps trying would hide why a step fails. */
  readonly #toldAt = { step: -Infinity, read: -Infinity };

  constructor(parts: RoundsParts) {
    this.#parts = parts;
    this.#timer = parts.world.setTimer(parts.intervalMs, () => this.#round());
  }

  /** Cost: the objects of the partitions that are led here. */
  metrics(): Readonly<Record<string, number>> {
    const { buckets, partitions } = this.#parts;
    const led = [...partitions.all()].filter(({ leads }) => leads);
    const objects = led.flatMap(({ manifest }) => manifest?.objects ?? []);
    return {
      tier_objects: objects.length,
      tier_bytes: objects.reduce((sum, { bytes }) => sum + bytes, 0),
      tier_uploaded_bytes_total: buckets.counters.uploadedBytes,
      tier_downloaded_bytes_total: buckets.counters.downloadedBytes,
      tier_request_failures_total: buckets.counters.failures,
      tier_task_failures_total: this.#failures,
    };
  }

  /** Counts and logs it, for queues, subscriptions and Kafka's clients try again in silence. Returns it with the object's offsets. */
  readFailed(cause: Fault, logId: string, { firstOffset, nextOffset }: TierObject): Fault {
    const { topicId, partition } = placeOf(logId)!;
    const topic = this.#parts.topics.byId(topicId);
    if (topic === null) return cause;
    const held = `offsets ${firstOffset} to ${nextOffset - 1} of ${topic.name}-${partition}`;
    const fault = new Fault(cause.code, `${cause.message} (it holds ${held})`);
    this.#report("read", fault);
    return fault;
  }

  close(): void {
    this.#isClosed = true;
    this.#timer.cancel();
    this.#parts.buckets.close();
  }

  #round(): void {
    const { world, intervalMs, logs } = this.#parts;
    this.#timer = world.setTimer(intervalMs, () => this.#round());
    void this.#purgeDeleted();
    for (const logId of logs.logIds()) if (!this.#visiting.has(logId)) void this.#lineUp(logId);
  }

  async #lineUp(logId: string): Promise<void> {
    const topic = this.#topicOf(logId);
    if (topic === null) return;
    const region = this.#regionsFor(topic).at(0);
    const line = this.#lines.get(region) ?? new Semaphore(partitionsAtOnce);
    this.#lines.set(region, line);
    this.#visiting.add(logId);
    await line.run(() => this.#attempt(() => this.#visit(logId)));
    this.#visiting.delete(logId);
    if (this.#backlog.delete(logId)) void this.#lineUp(logId);
  }

  /** Null unless the replica here is tiered, or was. */
  #topicOf(logId: string): Topic | null {
    const { topics, partitions } = this.#parts;
    const topic = topics.byId(topicIdOf(logId));
    const wasTiered = (partitions.opened(logId)?.manifest ?? null) !== null;
    return wasTiered || topic?.settings.tier.mode !== "off" ? topic : null;
  }

  async #visit(logId: string): Promise<void> {
    const topic = this.#topicOf(logId);
    if (topic === null) return;
    const partition = await this.#parts.logs.host(logId);
    if (partition === null) return;
    // After a start nobody leads a log until somebody wants it.
    if (!partition.replica.ready)
      return void partition.replica.leader(this.#parts.intervalMs).catch(() => undefined);
    const known = this.#tierings.get(partition);
    const tiering =
      known?.isCurrent === true ? known : new PartitionTiering(this.#parts, partition);
    this.#tierings.set(partition, tiering);
    if (tiering.overdue !== null) throw tiering.overdue;
    const steps = isTiered(topic.settings)
      ? [
          () => this.#expire(topic, tiering),
          () => this.#upload(topic, tiering),
          () => this.#move(topic, tiering),
          () => this.#evict(topic, tiering),
        ]
      : [() => this.#clear(topic, partition, tiering)];
    const retentionMs = () => this.#agreedRetentionMs(topic);
    const sweep = () => tiering.sweep(() => this.#catchUp(), retentionMs);
    const mayGoOn = () => tiering.isCurrent && tiering.overdue === null;
    for (const step of steps) if (mayGoOn()) await this.#attempt(step, tiering);
    if (!mayGoOn() || this.#sweeping.has(logId)) return;
    this.#sweeping.add(logId);
    void this.#attempt(sweep, tiering).finally(() => this.#sweeping.delete(logId));
  }

  /** This node's metadata may be from before retention was made longer. */
  async #expire(topic: Topic, tiering: PartitionTiering): Promise<void> {
    const expiredEnd = (): number | null => {
      const keep = keepOf(topic.settings, this.#parts.host.clock);
      return keep && tiering.expiredEnd(keep);
    };
    if (expiredEnd() === null) return;
    await this.#catchUp();
    await this.#parts.defaults.compare();
    if (!this.#parts.defaults.allows("retention", topic)) return void (this.#failures += 1);
    const end = expiredEnd();
    if (end !== null) await tiering.expire(end);
  }

  /** Infinity: nothing may expire by it now. */
  async #agreedRetentionMs(topic: Topic): Promise<number | null> {
    const { defaults } = this.#parts;
    await defaults.compare();
    return defaults.allows("retention", topic) ? topic.settings.retentionMs : Infinity;
  }

  async #upload(topic: Topic, tiering: PartitionTiering): Promise<void> {
    const { host, objectBytes } = this.#parts;
    const { mode, localMs, localBytes } = topic.settings.tier;
    const regions = this.#requireRegions(topic);
    const waiting = {
      timestampMin: host.clock.now() - Math.min(localMs ?? Infinity, uploadAfterMs),
      bytesMax: Math.min(localBytes ?? Infinity, objectBytes),
    };
    if (mode === "on" && (await tiering.upload(regions[0], waiting)))
      this.#backlog.add(tiering.logId);
  }

  /** This node's metadata may be from before placement.only was changed back, and all history would leave its region. */
  async #move(topic: Topic, tiering: PartitionTiering): Promise<void> {
    // The upload has reported that.
    if (this.#regionsFor(topic).length === 0) return;
    const misplaced = () => this.#onlyOf(topic) && tiering.misplaced(this.#requireRegions(topic));
    if (misplaced() === null) return;
    await this.#catchUp();
    const object = misplaced();
    if (object === null) return;
    await tiering.move(object, this.#requireRegions(topic)[0]);
    this.#backlog.add(tiering.logId);
  }

  /** This node's metadata may be from before tiering was turned off, which deletes what only the tier has. */
  async #evict(topic: Topic, tiering: PartitionTiering): Promise<void> {
    const evictionPoint = () => {
      const { deletes, retentionMs, tier } = topic.settings;
      // Retention by age stands at damage, as uploads do: only an eviction passes it.
      const standsIn =
        deletes && tiering.hasLastingDamage && this.#parts.defaults.allows("retention", topic);
      const localMs = tier.localMs ?? (standsIn ? retentionMs : null);
      const local = { deletes: true, retentionMs: localMs, retentionBytes: tier.localBytes };
      const keep = keepOf(local, this.#parts.host.clock);
      return keep && tiering.evictionPoint(keep);
    };
    if ((await evictionPoint()) === null) return;
    await this.#catchUp();
    const start = tiering.isCurrent ? await evictionPoint() : null;
    if (start !== null && (await tiering.evict(start))) this.#backlog.add(tiering.logId);
  }

  /** This node's metadata may be from before tiering was turned on, and after a recovery so may everybody's. */
  async #clear(topic: Topic, { manifest }: Partition, tiering: PartitionTiering): Promise<void> {
    if (tieredEnd(manifest) === null) return;
    await this.#catchUp();
    if (isTiered(topic.settings)) return;
    if (topic.settings.tier.mode === "deleted") return await tiering.clear();
    throw new Fault(
      "invalid_config",
      `${topic.name} has tiered records: set remote.storage.enable=true to keep them, or remote.log.delete.on.disable=true`,
    );
  }

  /** Throws refusals, also that of a cleanup hold: at once until a question is answered again, or uploads would wait seconds for each partition. */
  async #catchUp(): Promise<void> {
    const asked = this.#parts.sessions.catchUp().then((caught) => {
      this.#unanswered = caught.ok ? null : caught;
      return caught;
    });
    granted(this.#unanswered ?? (await asked));
  }

  /** Those whose buckets may hold the topic, the best first: this node's own, then the one for all. */
  #regionsFor(topic: Topic): readonly string[] {
    const { buckets, controller, nodeId } = this.#parts;
    const [own] = (controller.state.nodes.get(nodeId)?.region ?? "").split("/");
    const only = this.#onlyOf(topic);
    return [own, "", ...buckets.regions].filter(
      (region) => buckets.regions.includes(region) && (only?.includes(region) ?? true),
    );
  }

  /** Throws where there is none. */
  #requireRegions(topic: Topic): readonly string[] {
    const regions = this.#regionsFor(topic);
    if (regions.length > 0) return regions;
    throw new Fault(
      "policy_violation",
      `Cannot tier ${topic.name}: --tier has no bucket in a region that its placement.only allows`,
    );
  }

  #onlyOf({ state }: Topic): readonly string[] | null {
    return rulesOf(this.#parts.controller.state, state.configs).only;
  }

  /** Behind this node's own uploads. Only where a committed record says so: an unknown topic may be one that the metadata has lost. */
  async #purgeDeleted(): Promise<void> {
    const { buckets, controller } = this.#parts;
    const { deleted } = controller.state;
    for (const topicId of this.purged) if (!deleted.has(topicId)) this.purged.delete(topicId);
    if (this.#isPurging) return;
    this.#isPurging = true;
    // A copy: a topic that is deleted from now on may have an upload under way too.
    const due = new Set(deleted.keys()).difference(this.purged);
    for (const logId of this.#visiting) due.delete(topicIdOf(logId));
    for (const topicId of due)
      await this.#attempt(async () => {
        if (await buckets.sweep(topicId, () => this.#confirmDeleted(topicId)))
          this.purged.add(topicId);
      });
    this.#isPurging = false;
  }

  /** Only nodes with a replica are waited for before a topic is forgotten, and then a restore may bring its id back. */
  async #confirmDeleted(topicId: string): Promise<true> {
    await this.#catchUp();
    if (this.#parts.controller.isDeleted(topicId)) return true;
    throw new Fault("unknown_topic_or_partition", `No deleted topic has the id ${topicId}`);
  }

  /** Behind the end of its term a step may miss objects: a successor, or the purge of the topic, has deleted them. */
  async #attempt(step: () => Promise<void>, tiering?: PartitionTiering): Promise<void> {
    try {
      if (!this.#isClosed) await step();
    } catch (error) {
      if (!(error instanceof Fault)) throw error;
      const isLate = error.code === "tier_unavailable" && tiering?.isCurrent === false;
      if (!isLate) this.#report("step", error);
    }
  }

  #report(kind: "step" | "read", fault: Fault): void {
    const { world, intervalMs, onFault } = this.#parts;
    if (this.#isClosed || overtaken.includes(fault.code)) return;
    this.#failures += 1;
    if (world.monotonic() - this.#toldAt[kind] < intervalMs) return;
    this.#toldAt[kind] = world.monotonic();
    onFault(fault);
  }
}

/** An election or a deletion came first. */
const overtaken: readonly Fault["code"][] = [
  "not_leader_or_follower",
  "unknown_topic_or_partition",
  "offset_out_of_range",
];
