// One topic inside the controller's state: its partitions' replicas as they are wanted, and what is left of former
// ones.
//
//   initial   voters of the log on every node that hears of it, however late: the assignment at its creation
//   assigned  where the replicas shall lie; the log's leader changes the configuration until it is so
//   readers   learners that stay learners: a copy for a region without a voter. One may become a voter, never the reverse
//   removing  out of the assignment, but maybe still in the log's configuration: their data stays
//   retained  those of `removing` that the log's leader must not remove yet: it asks for their release when the move can end
//   (gone)    the leader has told that the configuration holds them no more: their data may die
//
// Promise: pure; a TopicState is replaced, never changed. An identity that was released never comes back into an assignment:
// its node gets a fresh incarnation. The exception is a sole voter whose move was cancelled before it left.
// Left to others: which nodes to choose (placement.ts), changing configurations (reconciler.ts).
//
// December 2026: taking back any replica that was still `removing` lost records. A leader may have removed it by then, and a
// restored node created it again, as an empty learner, under a name with which it had voted. Now the controller's log decides
// which came first, the cancel or the release.

import type { ReplicaIdentity } from "../consensus/identity.ts";
import { refuse, type Refusal } from "../errors.ts";
import type { Assignment, Command, ReassignedPartition } from "./commands.ts";
import type { ConfigValues } from "./topic-settings.ts";
import type { TopicOwner } from "./topic-owner.ts";

export interface TopicState {
  readonly name: string;
  /** UUID v4, canonical text form; never used twice. */
  readonly topicId: string;
  /** Entry time of the creation, ms. */
  readonly createdAt: number;
  /** Wanted voters, one a partition. */
  readonly assignments: readonly Assignment[];
  /** Overrides alone, canonical values, in name order. */
  readonly configs: ConfigValues;
  /** The counts of partitions that it had before, oldest first, as long as an idempotency key may have been placed by
   *  one: a retry is placed by its first try's. */
  readonly earlierCounts: readonly EarlierCount[];
  /** Replicas a partition that a person chose at its creation; null: as many as nodes allow, up to three. See chosenFactor(). */
  readonly factor: number | null;
  /** Partitions whose assignment was ever changed. */
  readonly moves: ReadonlyMap<number, Reassignment>;
  /** Left out: no other cluster ever owned it. */
  readonly owner?: TopicOwner;
}

export interface EarlierCount {
  readonly partitions: number;
  /** Entry time of the command that added more, ms. */
  readonly until: number;
}

/** What became of a partition whose assignment was changed. */
export interface Reassignment {
  /** The assignment that the log was created with. */
  readonly initial: Assignment;
  /** Not assigned any more, and perhaps still in the log's configuration. */
  readonly removing: readonly ReplicaIdentity[];
  /** Of `removing`, those that a move back to their nodes takes back. Invariant: no leader has begun to remove one of them,
   *  none was called damaged, and each is its node's newest. */
  readonly retained: Assignment;
  /** Counts the changes of the assignment, from 1. */
  readonly revision: number;
  /** The log's leader has told that its configuration is the assignment. */
  readonly settled: boolean;
  /** The log was created with one voter, and had another when its leader last told. A later move leaves it as it is. */
  readonly grown: boolean;
  /** Wanted learners, on other nodes than the voters. */
  readonly readers: Assignment;
  /** Those that may be the log's only voter: the one that its leader last told of, and each that was assigned alone since
   *  and is no longer. */
  readonly sole: Assignment;
  /** Those of `initial` that were never damaged or lost: one that is not on its disk was not created yet. */
  readonly unharmed: Assignment;
}

/** The partition's wanted learners. */
export function readersOf(topic: TopicState, partition: number): Assignment {
  return topic.moves.get(partition)?.readers ?? [];
}

/** The partition's wanted voters, then its readers; none where there is no such partition. */
export function replicasOf(topic: TopicState | null, partition: number): Assignment {
  return topic === null
    ? []
    : [...(topic.assignments[partition] ?? []), ...readersOf(topic, partition)];
}

/** replicasOf(), then those that may still be in the log's configuration. */
export function withLeaving(topic: TopicState | null, partition: number): Assignment {
  return [...replicasOf(topic, partition), ...(topic?.moves.get(partition)?.removing ?? [])];
}

/** The ids of the nodes that have a replica only until the partition's move ends, each once. */
export function nodesLeaving(topic: TopicState, partition: number): readonly number[] {
  const removing = topic.moves.get(partition)?.removing ?? [];
  if (removing.length === 0) return [];
  const staying = replicasOf(topic, partition).map(({ nodeId }) => nodeId);
  return [...new Set(removing.map(({ nodeId }) => nodeId))].filter((id) => !staying.includes(id));
}

/** The replicas that are wanted, or may be again: whoever finds one of them damaged must tell the controller. */
export function mayStay(topic: TopicState | null, partition: number): Assignment {
  return [...replicasOf(topic, partition), ...(topic?.moves.get(partition)?.retained ?? [])];
}

/** The wanted voters that seem to be learners still, newest first. The metadata does not say who votes: these are the newest,
 *  one for each older replica that leaves, or one where none does. */
export function newcomersOf(topic: TopicState, partition: number): Assignment {
  const { settled = true, removing = [] } = topic.moves.get(partition) ?? {};
  if (settled) return [];
  const former = removing.length > 0 ? removing : [{ incarnation: 1 }];
  return topic.assignments[partition]
    .toSorted((a, b) => b.incarnation - a.incarnation)
    .filter((one, i) => former.filter((it) => it.incarnation < one.incarnation).length > i);
}

/** The metadata does not say who votes during a move. The oldest replicas do, as a rule: new ones are learners until it ends. */
export function likelyVoters(topic: TopicState, partition: number): Assignment {
  const [wanted, move] = [topic.assignments[partition], topic.moves.get(partition)];
  if (move?.settled !== false) return wanted;
  if (move.sole.length > 0) return move.sole;
  const byAge = [...wanted, ...move.removing].sort((a, b) => a.incarnation - b.incarnation);
  return byAge.slice(0, Math.max(wanted.length, move.initial.length));
}

type Changed = { readonly ok: true; readonly topic: TopicState } | Refusal;
type Fresh = () => number;

/** The topic after the command. `fresh` gives the next incarnation. `retains`: the cluster's level has releaseReplicas. */
export function reassign(
  topic: TopicState,
  command: Command & { kind: "assignReplicas" },
  { fresh, retains }: { readonly fresh: Fresh; readonly retains: boolean },
): Changed {
  for (const change of command.changes) {
    const fault = reassignFault(topic, change);
    if (fault !== null) return fault;
  }
  const assignments = [...topic.assignments];
  const moves = new Map(topic.moves);
  const changed = { ...topic, assignments, moves };
  for (const { partition, nodes, readers } of command.changes) {
    const among = (known: Assignment) => (nodeId: number) =>
      known.find((replica) => replica.nodeId === nodeId) ?? { nodeId, incarnation: fresh() };
    const voters = nodes.map(among(mayStay(changed, partition)));
    const kept = readersOf(changed, partition).filter((reader) => !includes(voters, reader));
    const learners = readers?.map(among(replicasOf(changed, partition))) ?? kept;
    const move = moved(changed, partition, { voters, readers: learners });
    moves.set(partition, retains ? move : { ...move, retained: [] });
    assignments[partition] = voters;
  }
  return { ok: true, topic: { ...topic, assignments, moves: inOrder(moves) } };
}

/** null: there is nothing to replace (any more). */
export function replace(
  topic: TopicState,
  command: Command & { kind: "replaceReplica" },
  fresh: Fresh,
): TopicState | null {
  const { partition, replica } = command;
  if (!includes(replicasOf(topic, partition), replica)) {
    const released = without(topic, partition, [replica]);
    if (command.lost !== true) return released;
    return replaceLeaving(released ?? topic, command, fresh) ?? released;
  }
  const [voters, readers] = [topic.assignments[partition], readersOf(topic, partition)].map(
    (some) =>
      some.map((one) =>
        isSame(one, replica) ? { nodeId: one.nodeId, incarnation: fresh() } : one,
      ),
  );
  const assignments = topic.assignments.with(partition, voters);
  const move = harmed(moved(topic, partition, { voters, readers }), replica.nodeId);
  const moves = new Map(topic.moves).set(partition, move);
  return { ...topic, assignments, moves: inOrder(moves) };
}

/** A node creates only its newest replica of a log (initial-members.ts). So a successor that is itself leaving keeps an empty
 *  disk from voting under the lost one's name. */
function replaceLeaving(
  topic: TopicState,
  { partition, replica }: Command & { kind: "replaceReplica" },
  fresh: Fresh,
): TopicState | null {
  const move = topic.moves.get(partition);
  if (move === undefined || !includes(move.removing, replica)) return null;
  const marked = harmed(move, replica.nodeId);
  if (withLeaving(topic, partition).some((one) => succeeds(one, replica)))
    return sameSet(marked.unharmed, move.unharmed) ? null : withMove(topic, partition, marked);
  const removing = [...move.removing, { nodeId: replica.nodeId, incarnation: fresh() }];
  return withMove(topic, partition, { ...marked, removing });
}

function harmed(move: Reassignment, nodeId: number): Reassignment {
  return { ...move, unharmed: move.unharmed.filter((replica) => replica.nodeId !== nodeId) };
}

export const succeeds = (newer: ReplicaIdentity, older: ReplicaIdentity): boolean =>
  newer.nodeId === older.nodeId && newer.incarnation > older.incarnation;

/** null: none of them is retained any more. */
export function release(
  topic: TopicState,
  command: Command & { kind: "releaseReplicas" },
): TopicState | Refusal | null {
  return revisionFault(topic, command) ?? without(topic, command.partition, command.replicas);
}

/** The topic where these are not retained; null: none was. */
function without(topic: TopicState, partition: number, released: Assignment): TopicState | null {
  const move = topic.moves.get(partition);
  if (move === undefined || !released.some((one) => includes(move.retained, one))) return null;
  const retained = move.retained.filter((one) => !includes(released, one));
  return withMove(topic, partition, { ...move, retained });
}

function revisionFault(
  topic: TopicState,
  { kind, partition, revision }: Command & { kind: "confirmReplicas" | "releaseReplicas" },
): Refusal | null {
  const current = topic.moves.get(partition)?.revision ?? 0;
  if (current === revision) return null;
  const action = kind === "confirmReplicas" ? "confirm" : "release";
  const detail = `Cannot ${action} replicas of ${topic.name}-${partition}: revision must be ${current}, got ${revision}`;
  return refuse("precondition_failed", detail);
}

/** null: the leader tells nothing new. */
export function confirm(
  topic: TopicState,
  command: Command & { kind: "confirmReplicas" },
): TopicState | Refusal | null {
  const { partition, revision, voters, learners } = command;
  const move = topic.moves.get(partition);
  if (move === undefined) return null;
  const fault = revisionFault(topic, command);
  if (fault !== null) return fault;
  const [voter] = voters;
  if (voters.length === 1 && !includes(withLeaving(topic, partition), voter))
    return withMove(topic, partition, takenBack(move, voter));
  if (hasStayed(voters, topic.assignments[partition], move)) {
    const removing = move.removing.filter((replica) => !includes(voters, replica));
    const moves = new Map(topic.moves).set(partition, {
      ...move,
      removing,
      revision: revision + 1,
    });
    return { ...topic, assignments: topic.assignments.with(partition, voters), moves };
  }
  const held = [...voters, ...learners];
  const leaving = move.removing.filter((replica) => includes(held, replica));
  // Without its successor a lost replica would be its node's newest again.
  const removing = move.removing.filter((replica) =>
    leaving.some((one) => isSame(replica, one) || succeeds(replica, one)),
  );
  const settled = sameSet(topic.assignments[partition], voters) && sameSet(move.readers, learners);
  const grown = move.initial.length === 1 && voters.some((voter) => !includes(move.initial, voter));
  const sole = voters.length === 1 && !settled ? voters : [];
  const isKnown = settled === move.settled && grown === move.grown && sameSet(sole, move.sole);
  if (isKnown && removing.length === move.removing.length) return null;
  const retained = move.retained.filter((replica) => includes(removing, replica));
  return withMove(topic, partition, { ...move, removing, retained, settled, grown, sole });
}

/** A recovery has made a replica the only voter that was given up before: it has all the records that are left. */
function takenBack(move: Reassignment, voter: ReplicaIdentity): Reassignment {
  return { ...move, removing: [voter, ...move.removing], settled: false, sole: [voter] };
}

function withMove(topic: TopicState, partition: number, move: Reassignment): TopicState {
  return { ...topic, moves: new Map(topic.moves).set(partition, move) };
}

/** The only voter is to make room for the only assigned replica, which would have nobody to copy from. */
function hasStayed(voters: Assignment, assigned: Assignment, move: Reassignment): boolean {
  if (voters.length !== 1 || assigned.length !== 1) return false;
  return voters[0].nodeId === assigned[0].nodeId && includes(move.removing, voters[0]);
}

/** The same replicas, in any order. */
export function sameSet(a: Assignment, b: Assignment): boolean {
  return a.length === b.length && a.every((replica) => includes(b, replica));
}

export function isSame(a: ReplicaIdentity, b: ReplicaIdentity): boolean {
  return a.nodeId === b.nodeId && a.incarnation === b.incarnation;
}

export function includes(replicas: Iterable<ReplicaIdentity>, wanted: ReplicaIdentity): boolean {
  for (const replica of replicas) if (isSame(replica, wanted)) return true;
  return false;
}

function moved(
  topic: TopicState,
  partition: number,
  { voters, readers }: { readonly voters: Assignment; readonly readers: Assignment },
): Reassignment {
  const [before, move] = [topic.assignments[partition], topic.moves.get(partition)];
  const wanted = [...voters, ...readers];
  const known = [...(move?.removing ?? []), ...replicasOf(topic, partition)];
  const sole = move?.sole ?? [];
  const wasSole = before.length === 1 && !sameSet(before, voters) && !includes(sole, before[0]);
  return {
    initial: move?.initial ?? before,
    unharmed: move?.unharmed ?? before,
    removing: known.filter((one) => !includes(wanted, one)),
    retained: [...(move?.retained ?? []), ...before].filter(
      (one) => !wanted.some(({ nodeId }) => nodeId === one.nodeId),
    ),
    revision: (move?.revision ?? 0) + 1,
    // Another order alone moves nothing.
    settled:
      sameSet(before, voters) && sameSet(move?.readers ?? [], readers) && (move?.settled ?? true),
    grown: move?.grown ?? false,
    readers,
    sole: wasSole ? [...sole, ...before] : sole,
  };
}

function reassignFault(topic: TopicState, change: ReassignedPartition): Refusal | null {
  const { partition, nodes, expected, readers = [] } = change;
  const what = `Cannot assign replicas of ${topic.name}-${partition}`;
  const current = topic.assignments[partition];
  if (current === undefined)
    return refuse("unknown_topic_or_partition", `${what}: there is no such partition`);
  const seen = current.map(({ nodeId }) => nodeId);
  if (seen.length !== expected.length || seen.some((nodeId, i) => nodeId !== expected[i]))
    return refuse("precondition_failed", `${what}: they are on ${seen.join(", ")} by now`);
  if (readers.some((nodeId) => seen.includes(nodeId)))
    return refuse("invalid_request", `${what}: a voter cannot become a reader`);
  const all = [...nodes, ...readers];
  if (nodes.length > 0 && new Set(all).size === all.length) return null;
  return refuse("invalid_request", `${what}: at least one node is wanted, each once`);
}

/** By ascending partition, so that equal states have equal bytes. */
function inOrder(moves: Map<number, Reassignment>): ReadonlyMap<number, Reassignment> {
  let last = -1;
  for (const partition of moves.keys()) {
    if (partition < last) return new Map([...moves].sort(([a], [b]) => a - b));
    last = partition;
  }
  return moves;
}
