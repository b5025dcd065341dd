// Tells the controller that this node takes no part in a deleted topic ever again, which frees the topic's name
// (cluster/deleted-topics.ts).
//
// Promise: a deletion is confirmed only when the replicas here have ended, and the disk says that it is committed: a node that
// started without knowing that would create them again, empty. One command at a time, for all that is due; what fails is
// tried again. Left to others: dropping the replicas (topics.ts).

import type { Controller } from "../cluster/controller.ts";
import { metadataIn } from "../cluster/older-metadata.ts";
import { committedIn } from "../consensus/committed-index.ts";
import { topicIdOf } from "../consensus/identity.ts";
import { Fault } from "../errors.ts";
import type { Journal } from "../journal/journal.ts";
import type { Timer, World } from "../world.ts";
import type { Topics } from "./topics.ts";

/** Before the next try; twice as long each time. */
const pauseMs = { first: 10, max: 1_000 } as const;

export interface DeletionConfirmerParts {
  readonly world: World;
  readonly controller: Controller;
  readonly journal: Journal;
  readonly topics: Pick<Topics, "dropped">;
  readonly nodeId: number;
}

export class DeletionConfirmer {
  readonly #parts: DeletionConfirmerParts;
  readonly #unwatch: () => void;
  /** Of the try that is due or under way. */
  #timer: Timer | null = null;
  #pauseMs = 0;
  #closed = false;

  constructor(parts: DeletionConfirmerParts) {
    this.#parts = parts;
    // Not onChange(): a snapshot may tell of the deletion of a topic that was never known here.
    this.#unwatch = parts.controller.onApplied(() => this.#look());
    this.#look();
  }

  close(): void {
    this.#closed = true;
    this.#timer?.cancel();
    this.#unwatch();
  }

  #look(): void {
    const { world, controller, nodeId } = this.#parts;
    if (this.#timer !== null || this.#closed) return;
    if (controller.state.deletionsAwaiting(nodeId).size === 0) this.#pauseMs = 0;
    else this.#timer = world.setTimer(this.#pauseMs, () => void this.#try());
  }

  async #try(): Promise<void> {
    const isDone = await this.#confirm().catch((thrown: unknown) => {
      // The disk's fault shows in the journal's health.
      if (thrown instanceof Fault) return false;
      throw thrown;
    });
    this.#pauseMs = isDone ? 0 : Math.min(this.#pauseMs * 2 || pauseMs.first, pauseMs.max);
    this.#timer = null;
    this.#look();
  }

  /** False: not now. */
  async #confirm(): Promise<boolean> {
    const { controller, journal, topics, nodeId } = this.#parts;
    const { replica, isBeingReplaced } = controller;
    const [due, { commitIndex }] = [[...controller.state.deletionsAwaiting(nodeId)], replica];
    const metadata = metadataIn(journal);
    if (isBeingReplaced || metadata === undefined) return false;
    // The commit index may wait behind entries, on a busy controller at every try. An empty write settles behind both.
    await journal.enqueue({ replica: metadata.replica });
    if (committedIn(metadata) < commitIndex) return false;
    await Promise.all(due.map((topicId) => topics.dropped(topicId)));
    const held = new Set([...journal.replicas()].map(({ logId }) => topicIdOf(logId)));
    const topicIds = due.filter((topicId) => !held.has(topicId));
    if (topicIds.length === 0 || this.#closed) return false;
    await journal.sync();
    if (this.#closed || replica !== controller.replica) return false;
    return (await controller.submit({ kind: "confirmDeletions", topicIds, nodeId })).ok;
  }
}
