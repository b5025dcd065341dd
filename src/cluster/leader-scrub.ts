// A partition's leader reads its own copy through before it gives up a voter with no fresh copy in its place: one that makes room
// for its successor, or one by which the partition shrinks. That voter may have the only whole copy of a record.
//
// Promise: one reading serves all voters of a step; a disk that hangs holds one read. Left to others: the step (reconciler.ts), and
// the damage that is found: the leader is mended from the others, or steps aside (consensus/mending.ts).
//
// December 2026: to let a damaged sole voter's learner vote before a cancel drops it did harm. A learner that came after the damage has
// an empty batch there, which hid the loss; and the partition depended on the very node that was being given up.

import type { ReplicaIdentity } from "../consensus/identity.ts";
import type { Replica } from "../consensus/replica.ts";
import { within } from "../world.ts";
import type { Assignment } from "./commands.ts";
import { ReadThrough, saveState, turnMs, type ReadParts } from "./read-through.ts";
import {
  allOf,
  progressOf,
  type ReconfigurationStep,
  type ReconfigurationView,
} from "./reconfiguration-step.ts";
import { includes, succeeds } from "./topic-state.ts";

/** Reads that fail for less, as for want of a descriptor, do not show that the disk is broken. */
const failingMsMax = 10_000;

interface Attempt {
  readonly reading: ReadThrough;
  /** Those that were to leave when it began. */
  readonly voters: Assignment;
  turn: Promise<true> | null;
  /** From when, and for how long, every turn has failed or hung; null: the last one has not. */
  failing: { readonly since: number; readonly ms: number } | null;
}

export class LeaderScrub {
  readonly #parts: ReadParts;
  readonly #attempts = new WeakMap<Replica, Attempt>();

  constructor(parts: ReadParts) {
    this.#parts = parts;
  }

  /** Null: the step may be taken now. Else it resolves within seconds, with whether to look again at once. */
  before(
    replica: Replica,
    step: ReconfigurationStep,
    view: ReconfigurationView,
  ): Promise<boolean> | null {
    const known = this.#attempts.get(replica);
    const begunFor = known?.reading.ifRecent() ? known.voters : [];
    const leaving = givenUpBy(step, view);
    const voters = leaving.filter((voter) => mayHaveRecords(voter, view, begunFor));
    if (voters.length === 0) return null;
    const isBegun = voters.every((voter) => includes(begunFor, voter));
    const attempt = isBegun ? known! : this.#begin(replica, voters);
    const isBroken = attempt.failing !== null && attempt.failing.ms > failingMsMax;
    // A leader that cannot read hands over only when a successor asks for entries (consensus/election-trigger.ts).
    const hasHeir = view.members.voters.length - leaving.length > 1;
    const handsOver = isBroken && hasHeir && leaving.some((voter) => hasSuccessor(voter, view));
    if (!attempt.reading.isDone && !handsOver) return this.#read(attempt);
    const { damage } = this.#parts.journal.state(replica.number);
    return damage.some(({ index }) => index !== null) ? Promise.resolve(false) : null;
  }

  #begin(replica: Replica, voters: Assignment): Attempt {
    const log = this.#parts.journal.state(replica.number);
    const start = { index: 0, prepare: () => saveState(replica) };
    const reading = new ReadThrough(this.#parts, log, start);
    const attempt = { reading, voters, turn: null, failing: null };
    this.#attempts.set(replica, attempt);
    return attempt;
  }

  /** False: the disk gives neither entries nor damage, or hangs. */
  async #read(attempt: Attempt): Promise<boolean> {
    const { world } = this.#parts;
    const { reading } = attempt;
    const since = attempt.failing?.since ?? world.monotonic();
    attempt.turn ??= reading
      .goOn(world.monotonic() + turnMs.usual)
      .finally(() => (attempt.turn = null))
      .then(() => true);
    const works =
      (await within(world, turnMs.max, attempt.turn)) === true && reading.failure === null;
    attempt.failing = works ? null : { since, ms: world.monotonic() - since };
    return works;
  }
}

/** None where a learner gets its vote: to copy the log was to read it. Nor where the leader's own copy does not stay. */
function givenUpBy(step: ReconfigurationStep, { self, members, oneANode }: ReconfigurationView) {
  if (step.kind !== "change" || !oneANode) return [];
  const { voters } = step.target;
  if (!includes(voters, self) || voters.some((one) => !includes(members.voters, one))) return [];
  return members.voters.filter((one) => !includes(voters, one));
}

/** Not the empty and the restored: they have forgotten what they acknowledged, or are replaced and take no part though their node is
 *  up. One of two voters always takes part. */
function mayHaveRecords(
  voter: ReplicaIdentity,
  view: ReconfigurationView,
  begunFor: Assignment,
): boolean {
  const { damaged, follows, active } = progressOf(view.progress, voter) ?? {};
  if (damaged === true || view.removedNodes?.has(voter.nodeId) === true) return false;
  if (!hasSuccessor(voter, view)) return true;
  const isMute = active === true && follows === false && view.members.voters.length > 2;
  return !isMute || includes(begunFor, voter);
}

function hasSuccessor(voter: ReplicaIdentity, { target }: ReconfigurationView): boolean {
  return allOf(target).some((wanted) => succeeds(wanted, voter));
}
