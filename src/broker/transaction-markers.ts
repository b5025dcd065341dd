// What a node does so that transactions end: it writes their markers, and sees to it that their coordinators are awake.
//
// Why awake: after a restart a partition has no leader until somebody uses it, and the producer of an open transaction may
// never come back. Promise: a partition counts as done when its marker is committed, or when its topic was deleted. Left to
// others: trying again (transactions/machine.ts), markers that come twice (partition/transaction-rules.ts).

import type { TransactionMarker } from "../partition/transaction-rules.ts";
import type { MarkerTask } from "../transactions/machine.ts";
import type { RequestOf } from "../transactions/requests.ts";
import type { Timer, World } from "../world.ts";
import { transactionsTopic } from "./coordinators.ts";
import type { Outcome } from "./outcomes-after-loss.ts";
import type { PartitionLog } from "./partition-log.ts";
import { verbs } from "./partition-verbs.ts";
import type { Sessions } from "./sessions.ts";
import type { Topics } from "./topics.ts";

/** Markers of one transaction that are under way at once. */
const underWayMax = 256;
/** How long one marker is waited for before it is sent again, ms. */
const markerMs = 3_000;
/** Between two looks for coordinators that nobody leads, ms. */
const wakeMs = 1_000;

export interface MarkerParts {
  readonly world: World;
  readonly topics: Topics;
  readonly sessions: Sessions;
  /** After a loss: committed in other partitions, and still open. Their coordinators may have lost that, and abort. */
  readonly commits?: readonly Outcome[] | undefined;
}

/** Tries each partition once. Never rejects. */
export async function writeMarkers(
  parts: MarkerParts,
  { transactionalId, topics, ...outcome }: MarkerTask,
  coordinatorEpoch: number,
): Promise<RequestOf<"markersWritten">> {
  const marker = { ...outcome, coordinatorEpoch };
  const failed = topics.map((topic) => ({ ...topic, partitions: [] as number[] }));
  const waiting = topics.flatMap(({ topicId, partitions }, at) =>
    partitions.map((partition) => ({ topicId, partition, at })),
  );
  const work = async (): Promise<void> => {
    for (let next = waiting.pop(); next !== undefined; next = waiting.pop())
      if (!(await writeMarker(parts, next, marker)))
        failed[next.at].partitions.push(next.partition);
  };
  await Promise.all(Array.from({ length: Math.min(waiting.length, underWayMax) }, work));
  const left = failed.filter(({ partitions }) => partitions.length > 0);
  return { kind: "markersWritten", transactionalId, serial: marker.serial, left };
}

/** Whether the partition is done. */
async function writeMarker(
  { topics, sessions, commits }: MarkerParts,
  { topicId, partition }: { readonly topicId: string; readonly partition: number },
  marker: TransactionMarker,
): Promise<boolean> {
  const find = (): PartitionLog | null => topics.byId(topicId)?.log(partition) ?? null;
  // This node may not have heard of it yet.
  if (find() === null && !(await sessions.catchUp()).ok) return false;
  const log = find();
  if (log === null) return true;
  const { producerId, serial } = marker;
  const commit = commits?.find(
    (one) => one.logId === log.logId && one.producerId === producerId && one.serial === serial,
  );
  if (commit !== undefined) {
    // While its log's time stands still, a coordinator gives a serial that it has lost to the next transaction.
    const told = await log.atLeader(verbs.producers, {}, { timeoutMs: markerMs });
    if (!told.ok) return false;
    const from =
      told.producers.find((one) => one.producerId === producerId)?.transactionOffset ?? -1;
    if (from >= 0 && from <= commit.lastOffset) marker = { ...marker, type: "commit" };
  }
  return (await log.atLeader(verbs.endTransaction, marker, { timeoutMs: markerMs })).ok;
}

export class CoordinatorWatch {
  readonly #parts: MarkerParts;
  #timer: Timer | null = null;
  #isClosed = false;

  constructor(parts: MarkerParts) {
    this.#parts = parts;
  }

  /** Begins to look, if there ever was a transaction. Idempotent. */
  start(): void {
    const { world, topics } = this.#parts;
    if (this.#isClosed || this.#timer !== null || topics.byName(transactionsTopic) === null) return;
    this.#timer = world.setTimer(wakeMs, () => {
      this.#timer = null;
      this.#wakeAll();
      this.start();
    });
  }

  close(): void {
    this.#isClosed = true;
    this.#timer?.cancel();
  }

  /** Those of which this node holds a record. */
  #wakeAll(): void {
    const topic = this.#parts.topics.byName(transactionsTopic);
    if (topic === null) return;
    for (let partition = 0; partition < topic.partitions; partition += 1)
      if (topic.bounds(partition).logEndOffset > 0) void wake(topic.log(partition)!);
  }
}

async function wake(log: PartitionLog): Promise<void> {
  await log.open();
  // Where no election succeeds, the next look tries again.
  await log.here?.replica.leader(wakeMs).catch(() => undefined);
}
