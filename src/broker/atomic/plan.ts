// An atomic commit before anything is written: checked against limits and topics, its records placed and cut into batches.

import type { Broker, TopicView } from "../broker.ts";
import { ownRecords } from "../produce.ts";
import { unknownPartition } from "../unknown-names.ts";
import { assert } from "../../assert.ts";
import { murmur2 } from "../../bytes/murmur2.ts";
import type { SlabPool } from "../../bytes/slab.ts";
import { isInternalTopic } from "../../cluster/topic-names.ts";
import { refuse, type Refusal } from "../../errors.ts";
import { limits } from "../../limits.ts";
import { batchBytes, batchesOf } from "../../records/batch-builder.ts";
import type { World } from "../../world.ts";
import type { AtomicCommit, AtomicRecord, Condition } from "./atomic.ts";
import { nameOf, partsOf, type Part, type Placement } from "./layout.ts";

export interface AtomicNeeds {
  readonly world: World;
  readonly slabs: SlabPool;
  readonly broker: Pick<Broker, "topics" | "records" | "groups" | "transactions" | "cluster">;
}

export interface PlannedPart extends Part {
  readonly topicId: string;
  readonly batches: readonly (readonly AtomicRecord[])[];
  /** Of its first batch. */
  readonly conditions: Pick<Condition, "expectedOffset"> | undefined;
}

export interface Plan extends AtomicCommit {
  readonly placement: Placement;
  readonly parts: readonly PlannedPart[];
  /** Conditions on partitions to which nothing is written. */
  readonly unwritten: readonly Condition[];
  /** Of all batches. */
  readonly bytes: number;
}

export async function planOf(needs: AtomicNeeds, request: AtomicCommit): Promise<Plan | Refusal> {
  const views = refuseRequest(request) ?? (await topicsFor(needs.broker, request.records));
  if ("ok" in views) return views;
  const placement = placementOf(needs, views, request.records);
  const placed = partsOf(request.records, placement);
  if (placed.length > limits.commitPartitionsMax)
    return tooMany(`${limits.commitPartitionsMax} partitions, got ${placed.length}`);
  const unwritten = new Map(request.conditions?.map((one) => [nameOf(one), one]));
  const parts: PlannedPart[] = [];
  let bytes = 0;
  for (const part of placed) {
    const { topicId, partitions, maxMessageBytes } = views.get(part.topic)!;
    if (part.partition >= partitions) return unknownPartition(part.topic, part.partition);
    const batches = batchesOf(part.records, maxMessageBytes);
    for (const size of batches.map(batchBytes)) {
      bytes += size;
      if (size <= maxMessageBytes) continue;
      const detail = `Cannot append a record of ${size} bytes: max.message.bytes is ${maxMessageBytes}`;
      return about(part, refuse("message_too_large", detail));
    }
    const condition = unwritten.get(nameOf(part));
    unwritten.delete(nameOf(part));
    const conditions = condition && { expectedOffset: condition.expectedOffset };
    parts.push({ ...part, topicId, batches, conditions });
  }
  // Each has its numbers in the coordinator's record.
  if (parts.flatMap(({ batches }) => batches).length > limits.commitBatchesMax)
    return tooMany(`${limits.commitBatchesMax} batches of max.message.bytes`);
  return { ...request, placement, parts, unwritten: [...unwritten.values()], bytes };
}

function refuseRequest({ conditions = [], fence, idempotency }: AtomicCommit): Refusal | null {
  assert(fence === undefined || idempotency === undefined, "A fence's id holds no key");
  if (new Set(conditions.map(nameOf)).size === conditions.length) return null;
  return refuse("invalid_request", "conditions names a partition twice");
}

/** The records' topics by name, in order of first appearance; those in `creatable` are created as by any write. */
export async function topicsFor(
  { topics, cluster }: AtomicNeeds["broker"],
  records: readonly AtomicRecord[],
  creatable: readonly string[] = [],
): Promise<ReadonlyMap<string, TopicView> | Refusal> {
  const highest = new Map<string, number>();
  for (const { topic, partition } of records)
    highest.set(topic, Math.max(partition, highest.get(topic) ?? -1));
  if (highest.size > limits.commitTopicsMax)
    return tooMany(`${limits.commitTopicsMax} topics, got ${highest.size}`);
  const views = new Map<string, TopicView>();
  for (const [name, partition] of highest) {
    if (isInternalTopic(name)) return ownRecords(name);
    // The partition may have been added through another node a moment ago.
    const isBeyond = partition >= (topics.named(name)?.partitions ?? Infinity);
    const caughtUp = isBeyond ? await cluster.catchUp() : null;
    const view =
      caughtUp?.ok === false ? caughtUp : await topics.forWrite(name, creatable.includes(name));
    if ("ok" in view) return { ...view, sideEffects: "none" };
    views.set(name, view);
  }
  return views;
}

/** Seeds that are tried for one that places no keyless record on an offline partition. */
const drawsMax = 64;

function placementOf(
  { world, broker }: AtomicNeeds,
  views: ReadonlyMap<string, TopicView>,
  records: readonly AtomicRecord[],
): Placement {
  const counts = Array.from(views.values(), ({ partitions }) => partitions);
  const keyless = new Set<TopicView>();
  for (const { topic, key, partition } of records)
    if (key === null && partition < 0) keyless.add(views.get(topic)!);
  for (let draws = 1; ; draws++) {
    const seed = murmur2(world.randomBytes(4)) >>> 1;
    const meetsOffline = keyless
      .values()
      .some(({ name, partitions }) => broker.records.mayBeOffline(name, seed % partitions));
    if (!meetsOffline || draws === drawsMax) return { time: Math.floor(world.now()), seed, counts };
  }
}

/** One batch is atomic without a transaction. An idempotency key needs one all the same: only its coordinator sees every use
 *  of it, whichever partitions the bodies name. */
export function isOneWrite({ parts, unwritten, offsets, fence, idempotency }: Plan): boolean {
  if ((offsets ?? fence ?? idempotency) !== undefined || unwritten.length > 0) return false;
  return parts.length === 1 && parts[0].batches.length === 1;
}

/** The refusal of one partition, saying which. */
export function about(place: Pick<Part, "topic" | "partition">, refusal: Refusal): Refusal {
  const members = { ...refusal.members, topic: place.topic, partition: place.partition };
  return { ...refusal, detail: `${nameOf(place)}: ${refusal.detail}`, members };
}

const tooMany = (what: string): Refusal => refuse("invalid_request", `One commit may have ${what}`);
