// The way to __share_group_state, and one share partition's writes to it.
//
// Promise: one write at a time, with all that has happened until it leaves; what a write could not bring is part of the
// next. So what is saved is always a moment of the past, never a later record's end without an earlier one's.

import { doubted, granted, refuse, type Refusal } from "../../errors.ts";
import type { SharePartition } from "../../shares/share-partition.ts";
import { merged, type SavedProgress } from "../../shares/state-batches.ts";
import type { Crowding, StateAnswer, StateKind, StateRequest } from "../../shares/state-machine.ts";
import { within, type World } from "../../world.ts";
import { logOf, shareStateTopic, type CoordinatorsParts } from "../coordinators.ts";
import { verbs } from "../partition-verbs.ts";

/** After a write that failed, ms. */
const retryMs = 1_000;
/** How often a leader that waits for its coordinator looks whether it still leads, ms. */
const lookMs = 1_000;
const deposed = refuse("not_leader_or_follower", "The leader changed before the state was saved");

/** The topic is made at its first use. */
export async function askState<K extends StateKind>(
  parts: CoordinatorsParts,
  request: StateRequest<K>,
): Promise<StateAnswer<K>> {
  const log = await logOf(parts, shareStateTopic, request.groupId);
  if ("ok" in log) return log;
  // A second try of these could undo a later change, and what workers have done since.
  const changesNothing = request.kind !== "set" && request.kind !== "delete";
  // A late beginning would bring back offsets that were deleted since.
  const mayUndo = () => !changesNothing || request.kind === "begin";
  const answer = await log.atLeader({ ...verbs.coordinate, mayUndo }, { request, changesNothing });
  if (answer.ok || answer.code !== "not_leader_or_follower") return answer;
  // Whoever hears that one looks for the leader of his own partition.
  return refuse("coordinator_not_available", answer.detail, { sideEffects: answer.sideEffects });
}

/** askState() of a partition's leader. One that is cut off would seek the coordinator for 10 s, and the worker who waits for it
 *  leases from no other partition meanwhile. A prompt answer counts in any case: most leaders leave by a handover. */
export async function askWhileLed<K extends StateKind>(
  parts: CoordinatorsParts,
  request: StateRequest<K>,
  isLed: () => boolean,
): Promise<StateAnswer<K>> {
  const asking = askState(parts, request);
  for (;;) {
    const answer = await within(parts.world, lookMs, asking);
    if (answer !== undefined) return answer;
    if (!isLed()) return deposed;
  }
}

/** Their ids. Partition 0 decides, as at the coordinator: a reset that met a deletion leaves only the partitions that it named.
 *  Throws where the coordinator refuses. */
export async function begunTopics(parts: CoordinatorsParts, groupId: string): Promise<Set<string>> {
  const { partitions } = granted(await askState(parts, { kind: "describe", groupId }));
  return new Set(partitions.filter((one) => one.partition === 0).map((one) => one.topicId));
}

export interface WriterParts {
  readonly world: World;
  readonly partition: SharePartition;
  readonly write: (progress: SavedProgress) => Promise<StateAnswer<"write">>;
  /** A write is committed: keys may be free. */
  readonly saved: (answer: Crowding) => void;
  /** Somebody else has the state now. */
  readonly fenced: () => void;
  readonly isOver: () => boolean;
}

export class StateWriter {
  readonly #parts: WriterParts;
  #unsaved: SavedProgress | null = null;
  #underWay: Promise<Refusal | null> | null = null;
  #next: Promise<Refusal | null> | null = null;
  #isRetrying = false;

  constructor(parts: WriterParts) {
    this.#parts = parts;
  }

  get isIdle(): boolean {
    return this.#underWay === null && this.#next === null && this.#unsaved === null;
  }

  /** null: all that has happened so far is committed. Never rejects. */
  save(): Promise<Refusal | null> {
    if (this.#next !== null) return this.#next;
    if (!this.#parts.partition.hasChanges && this.#unsaved === null)
      return this.#underWay ?? Promise.resolve(null);
    this.#next = Promise.resolve(this.#underWay).then(() => {
      this.#next = null;
      return (this.#underWay = this.#write());
    });
    return this.#next;
  }

  async #write(): Promise<Refusal | null> {
    const { partition, write, saved, fenced } = this.#parts;
    const changes = partition.changes();
    const progress = this.#unsaved === null ? changes : merged(this.#unsaved, changes);
    this.#unsaved = null;
    const outcome = await write(progress);
    this.#underWay = null;
    if (outcome.ok) {
      partition.saved();
      saved(outcome);
      return null;
    }
    this.#unsaved = progress;
    if (outcome.code === "fenced_leader_epoch" || outcome.code === "fenced_state_epoch") {
      fenced();
      return refuse("invalid_record_state", outcome.detail);
    }
    this.#retryLater();
    return doubted(outcome);
  }

  #retryLater(): void {
    if (this.#isRetrying) return;
    this.#isRetrying = true;
    this.#parts.world.setTimer(retryMs, () => {
      this.#isRetrying = false;
      if (!this.#parts.isOver()) void this.save();
    });
  }
}
