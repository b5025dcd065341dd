// Brings about on this node what the cluster's metadata wants: configurations of the logs that are led here, replicas
// that may die, replicas that were damaged, leaderships that belong elsewhere.
//
//   change of the metadata, new leader, slow tick --> logs to look at --(at most slotsMax at once)--> one log:
//     its replica here is gone for good   --> removed from the disk
//     it is led here                      --> next step of its members (reconfiguration-step.ts), until it is as wanted; then the
//                                             controller is told, so that the data of those that left may die
//     it moves, and nobody leads it       --> woken, so that somebody does
//
// Promise: one change a log at a time; what is wanted is read anew before each step; a retained replica stays a member until the
// controller has released it; a voter leaves without a fresh copy in its place only when the leader has found its own
// whole (leader-scrub.ts); data dies only where a committed record says so.
// Nothing happens for logs that are as they should be: the tick costs a look at the logs led here. Left to
// others: what is wanted (planner.ts), how a replica is opened (the owner of the logs).

import { Bug, unreachable } from "../assert.ts";
import { type ReplicaIdentity, topicIdOf } from "../consensus/identity.ts";
import { flushMsMax } from "../consensus/liveness/node-health.ts";
import type { Replica, ReplicaHost } from "../consensus/replica.ts";
import type { Done } from "../errors.ts";
import type { Journal } from "../journal/journal.ts";
import { sleep, within, type World, type Timer } from "../world.ts";
import { initialMembersOf, isGone, logIdOf, movesIn, partitionOf } from "./initial-members.ts";
import type { Change, TopicChange } from "./cluster-state.ts";
import type { Assignment, Command } from "./commands.ts";
import { controllerLogId, type Controller } from "./controller.ts";
import type { Leaderships } from "./leaderships.ts";
import { downMs } from "./planner.ts";
import {
  allOf,
  caughtUpMsMax,
  newVotersNeeded,
  nextStep,
  progressOf,
  type ReconfigurationStep,
  type ReconfigurationView,
} from "./reconfiguration-step.ts";
import { refreshMetadata } from "./refresh-metadata.ts";
import { LeaderScrub } from "./leader-scrub.ts";
import {
  confirm,
  includes,
  isSame,
  mayStay,
  replicasOf,
  sameSet,
  withLeaving,
  type Reassignment,
  type TopicState,
} from "./topic-state.ts";

/** Logs that are changed at once by this node; the controller's may be one more. */
const slotsMax = 8;
/** A log gives up its slot when a commit takes longer: beside a full or hung disk a leader keeps its term, and commits nothing. */
const commitMsMax = 3_000;
const tickMs = { moving: 1_000, atRest: 5_000 } as const;
/** How often a learner is looked at while it catches up ... */
const lookMs = { first: 20, max: 500 } as const;
/** ... and how long before the log's place is given to another. */
const waitMsMax = 30_000;
/** The controller's log alone waits so long for a learner that was not heard of yet. */
const newcomerMsMax = 3_000;
/** A log that moves and has no leader is woken by its first replica at once, by the next after this time each. */
const wakeMs = 2_000;
/** A node that is removed hears so before it is left out: a heartbeat tells it that the removal is committed. */
const removalNoticeMs = 1_000;
const damageMs = 15_000;

/** The partition replicas of this node. */
export interface OwnedLogs {
  /** Of the replica that lies on the disk; null: none does. */
  incarnationOf(logId: string): number | null;
  logIds(): Iterable<string>;
  /** Opens the log's replica, or creates it as initialMembersOf() says; null: none belongs here, or it cannot be
   *  opened. */
  wake(logId: string): Promise<Replica | null>;
  /** Ends the replica; its data dies, unless it has yet to be compared or set aside. */
  remove(logId: string): Promise<void>;
}

export interface ReconcilerParts {
  readonly world: World;
  readonly controller: Controller;
  readonly host: ReplicaHost;
  readonly journal: Journal;
  readonly logs: OwnedLogs;
  /** Ticked and closed here. */
  readonly leaderships: Leaderships;
  readonly nodeId: number;
  /** Partition logs of which the journal found damaged rows on this node's disk when it opened. */
  readonly damaged?: Iterable<string>;
  /** This node has the metadata of a recovery, and is still replacing the other replicas: nobody is to follow it yet. */
  readonly isRecovering?: () => boolean;
}

/** What is wanted of a log, as one state of the metadata says. */
interface Goal {
  readonly target: ReconfigurationView["target"];
  readonly oneANode: boolean;
  /** null: the controller's own log. */
  readonly moving: Moving | null;
}

interface Moving {
  readonly topic: TopicState;
  readonly partition: number;
  readonly move: Reassignment;
}

export class Reconciler {
  readonly #parts: ReconcilerParts;
  readonly #scrub: LeaderScrub;
  /** Logs to look at. */
  readonly #waiting = new Set<string>();
  /** Those of them whose replica here has just left. They go first: its successor cannot begin, and the log's leader holds a slot
   *  for that, while all that wait here may each spend `wakeMs` on an election that nobody can win. */
  readonly #leftHere = new Set<string>();
  readonly #busy = new Set<string>();
  /** Those of them that wait for a commit without a slot. Behind it they count again, also beyond slotsMax: if they stood
   *  in line, a slow disk would begin all moves before it ends one. */
  readonly #stuck = new Set<string>();
  /** Since when a move, as it is now, has been seen without a leader, monotonic ms. */
  readonly #leaderless = new WeakMap<Reassignment, number>();
  /** Logs whose replica here has damaged rows: opened once, to see whether it takes part. */
  readonly #suspects = new Set<string>();
  /** Logs whose gone replica could not be deleted yet, and keeps its successor from beginning: the log may need that one's vote. */
  readonly #blocked = new Set<string>();
  /** Replicas to be replaced, here and on other nodes, by log id. */
  readonly #damaged = new Map<string, readonly ReplicaIdentity[]>();
  /** When nodes were seen to be removed, monotonic ms. */
  readonly #removalNotices = new Map<number, number>();
  /** The term in which a leader here last refreshed the metadata. */
  readonly #informedIn = new WeakMap<Replica, number>();
  /** When a leader here first looked at a move as it is now, monotonic ms. */
  readonly #begunAt = new WeakMap<Reassignment, number>();
  /** Monotonic ms. */
  readonly #startedAt: number;
  readonly #ends: (() => void)[] = [];
  readonly #counters = { changes: 0, changesRefused: 0, replicasRemoved: 0 };
  #tick: Timer | null = null;
  #search: Timer | null = null;
  #pumping = false;
  #closed = false;

  constructor(parts: ReconcilerParts) {
    this.#parts = parts;
    this.#startedAt = parts.world.monotonic();
    this.#scrub = new LeaderScrub(parts);
    const { controller } = parts;
    this.#ends.push(
      controller.onChange((change) => this.#changed(change)),
      controller.onLeader(() => this.#look(controllerLogId)),
      parts.host.onDamage(({ logId, identity }) => {
        this.#damaged.set(logId, [...(this.#damaged.get(logId) ?? []), identity]);
        this.#look(logId);
      }),
    );
    this.#lookAtGone();
    for (const logId of parts.damaged ?? []) {
      this.#suspects.add(logId);
      this.#look(logId);
    }
    this.#onTick();
    this.#seekDamage();
  }

  /** Gauges and counters by name. */
  metrics(): Readonly<Record<string, number>> {
    const { changes, changesRefused, replicasRemoved } = this.#counters;
    return {
      reconciler_partitions_waiting: this.#waiting.size,
      reconciler_partitions_busy: this.#busy.size,
      reconciler_changes_total: changes,
      reconciler_changes_refused_total: changesRefused,
      reconciler_replicas_removed_total: replicasRemoved,
      reconciler_leaderships_moved_total: this.#parts.leaderships.moved,
    };
  }

  /** A replica is damaged: its node gets another one, which takes its records from the others. Without others nothing
   *  happens: what is whole is all there is. */
  async replaceDamaged(logId: string, replica: ReplicaIdentity): Promise<void> {
    const { controller, host, nodeId: here } = this.#parts;
    if (logId === controllerLogId) {
      if (isSame(replica, controller.replica.identity)) controller.replaceDamaged();
      else
        await controller.submit({
          kind: "replaceControllerReplica",
          ...replica,
          quarantined: true,
        });
      return;
    }
    // Once it has left its log, nothing would tell the next start that it has records to set aside.
    if (replica.nodeId === here && host.unkept().some((one) => one.logId === logId)) return;
    const known = partitionOf(controller.state, logId);
    if (known === null) return;
    const { topic, partition } = known;
    if (!includes(mayStay(topic, partition), replica)) return;
    // Those that leave wait for it, and have the records until then, unless it may vote alone already.
    const { removing = [], sole = [] } = topic.moves.get(partition) ?? {};
    const others = [...replicasOf(topic, partition), ...(includes(sole, replica) ? [] : removing)];
    if (others.some(({ nodeId }) => nodeId !== replica.nodeId))
      await controller.submit({
        kind: "replaceReplica",
        topicId: topic.topicId,
        partition,
        replica,
      });
  }

  close(): void {
    this.#closed = true;
    this.#tick?.cancel();
    this.#search?.cancel();
    this.#parts.leaderships.close();
    for (const end of this.#ends.splice(0)) end();
  }

  #changed(change: Change): void {
    switch (change.kind) {
      case "nodeChanged":
        this.#noteFarewell(change);
        return this.#look(controllerLogId);
      case "controllerVoters":
        return this.#look(controllerLogId);
      case "topicChanged":
        return this.#lookAtMoves(change);
      case "topicCreated":
      case "topicDeleted":
      case "producerIds":
      case "level":
      case "security":
      case "none":
    }
  }

  #noteFarewell({ node, before }: Change & { kind: "nodeChanged" }): void {
    if (node.removedAt !== null && before?.removedAt === null)
      this.#removalNotices.set(node.nodeId, this.#parts.world.monotonic());
  }

  #lookAtMoves({ topic: { topicId, moves }, before, partitions }: TopicChange): void {
    for (const partition of partitions) {
      if (moves.get(partition) === before.moves.get(partition)) continue;
      const logId = logIdOf({ topicId, partition });
      if (this.#isGone(logId)) this.#leftHere.add(logId);
      this.#look(logId);
    }
  }

  #look(logId: string): void {
    if (this.#closed) return;
    this.#waiting.add(logId);
    this.#pump();
  }

  /** Not now: entries are being applied. */
  #pump(): void {
    if (this.#pumping || this.#closed) return;
    this.#pumping = true;
    this.#parts.world.defer(() => {
      this.#pumping = false;
      this.#fillSlots();
    });
  }

  #fillSlots(): void {
    if (this.#closed) return;
    // It waits for no slot: a new node takes no partition before it has the metadata, and gives up after a minute.
    if (this.#waiting.has(controllerLogId)) this.#begin(controllerLogId);
    for (const logIds of [this.#leftHere, this.#waiting])
      for (const logId of logIds) {
        if (this.#busy.size - this.#stuck.size >= slotsMax || this.#closed) return;
        this.#begin(logId);
      }
  }

  #begin(logId: string): void {
    if (this.#busy.has(logId)) return;
    this.#waiting.delete(logId);
    this.#leftHere.delete(logId);
    this.#busy.add(logId);
    void this.#work(logId).finally(() => {
      this.#busy.delete(logId);
      this.#pump();
    });
  }

  /** Rejects only for a bug: what failed is tried again by the tick. */
  async #work(logId: string): Promise<void> {
    const { controller, host, logs } = this.#parts;
    try {
      await this.#replaceFound(logId);
      if (this.#suspects.delete(logId)) await logs.wake(logId);
      if (this.#isGone(logId)) await this.#remove(logId);
      const replica = logId === controllerLogId ? controller.replica : host.replica(logId);
      if (replica?.damaged === true) await this.replaceDamaged(logId, replica.identity);
      if (replica?.ready === true) await this.#lead(replica);
      else await this.#wakeWhenDue(logId);
    } catch (thrown) {
      // A fault shows where it came from: the journal's health, the log's role.
      if (thrown instanceof Bug) throw thrown;
    }
  }

  async #replaceFound(logId: string): Promise<void> {
    const found = this.#damaged.get(logId) ?? [];
    this.#damaged.delete(logId);
    for (const replica of found) await this.replaceDamaged(logId, replica);
  }

  async #remove(logId: string): Promise<void> {
    const { controller, logs, nodeId } = this.#parts;
    await logs.remove(logId);
    if (!this.#isGone(logId)) this.#counters.replicasRemoved += 1;
    else if (initialMembersOf(controller.state, logId, nodeId) !== null) this.#blocked.add(logId);
  }

  #isGone(logId: string): boolean {
    const { controller, logs, nodeId } = this.#parts;
    if (logId === controllerLogId) return false;
    const incarnation = logs.incarnationOf(logId);
    if (incarnation === null) return false;
    // The state forgets a deleted topic without waiting for a node that was away while its replica moved on.
    if (controller.isDeleted(topicIdOf(logId))) return true;
    return isGone(controller.state, logId, { nodeId, incarnation });
  }

  /** Step by step, until the log is as it is wanted, waits for a node that is down, or is led elsewhere. */
  async #lead(replica: Replica): Promise<void> {
    const { world } = this.#parts;
    const end = world.monotonic() + waitMsMax;
    // A node that has just joined is not connected yet, and nobody tells when it is.
    const isController = replica.logId === controllerLogId;
    const silenceEnd = world.monotonic() + (isController ? newcomerMsMax : 0);
    let pause: number = lookMs.first;
    let [floor, floorAt] = [replica.commitIndex, world.monotonic()];
    while (!this.#closed && replica.ready && world.monotonic() < end) {
      const goal = this.#goal(replica.logId);
      if (goal === null) return;
      const { identity: self, members } = replica;
      const ofMove = goal.moving && this.#viewOf(goal.moving.move);
      const view = { ...goal, ...ofMove, self, members, progress: replica.progress(), floor };
      const step = nextStep(view);
      // Renewed at each look, it would outrun a replica that keeps up from afar, or with a slow disk.
      const isAwaited = step.kind === "wait" && world.monotonic() - floorAt < caughtUpMsMax;
      if (!isAwaited) [floor, floorAt] = [replica.commitIndex, world.monotonic()];
      if (step.kind === "wait") {
        // A report may have been lost, and a learner does not begin before the former replica on its node is gone.
        await this.#report(replica);
        if (!step.active && world.monotonic() > silenceEnd) return;
        await sleep(this.#parts.world, pause);
        pause = Math.min(pause * 1.5, lookMs.max);
        continue;
      }
      if (isController && step.kind === "change") {
        const needed = newVotersNeeded(step.target.voters, view);
        if (needed > 0 && !(await this.#probeDisks(replica, step.target.voters, needed))) continue;
      }
      if (step.kind === "change" && !this.#isInformed(replica)) {
        if (await this.#inform(replica)) continue;
        return;
      }
      const reading = this.#scrub.before(replica, step, view);
      if (reading !== null) {
        if (await reading) continue;
        return;
      }
      const leaving = removedBy(step, view);
      if (leaving.length > 0) {
        if (await this.#release(goal.moving!, leaving)) continue;
        return;
      }
      const goesOn = await this.#take(replica, step);
      await this.#report(replica);
      if (!goesOn) return;
      pause = lookMs.first;
    }
  }

  /** Whether these voters are still wanted, and enough new ones have stored a command that changes nothing in time: while the
   *  log rests, the slowest disk catches up and looks fit. */
  async #probeDisks(replica: Replica, next: Assignment, needed: number): Promise<boolean> {
    const { controller, world } = this.#parts;
    const { term } = replica.role;
    const voters = controller.state.controllerVoters;
    // A timeout is passed over: the slow disk may be that of the voter that leaves.
    await controller.submit({ kind: "setControllerVoters", voters, expected: voters });
    const [index, end] = [replica.lastIndex, world.monotonic() + flushMsMax];
    while (world.monotonic() < end) {
      await sleep(world, lookMs.first);
      if (this.#closed || !replica.ready || replica.role.term !== term) return false;
      const coming = replica.progress().filter((one) => !one.voter && includes(next, one.identity));
      if (coming.filter(({ matchIndex }) => matchIndex >= index).length >= needed)
        return sameSet(next, controller.state.controllerTarget().voters);
    }
    return false;
  }

  #viewOf(
    move: Reassignment,
  ): Pick<ReconfigurationView, "retained" | "waitedMs" | "removedNodes" | "lostNodes"> {
    const now = this.#parts.world.monotonic();
    if (!this.#begunAt.has(move)) this.#begunAt.set(move, now);
    const { removedNodes } = this.#parts.controller.state;
    const lostNodes = { has: (nodeId: number) => this.#isLost(nodeId) };
    const waitedMs = now - this.#begunAt.get(move)!;
    return { retained: move.retained, removedNodes, lostNodes, waitedMs };
  }

  /** A restart, of that node or of this one, must not cost a copy. */
  #isLost(nodeId: number): boolean {
    const { controller, host, world, nodeId: here } = this.#parts;
    if (nodeId === here || controller.state.nodes.get(nodeId)?.draining !== true) return false;
    const { silentMs = Infinity } = host.peers().find((peer) => peer.nodeId === nodeId) ?? {};
    return Math.min(silentMs, world.monotonic() - this.#startedAt) >= downMs;
  }

  /** false: the controller has not agreed, or cannot be asked. */
  async #release({ topic, partition, move }: Moving, replicas: Assignment): Promise<boolean> {
    const { controller } = this.#parts;
    if (!controller.reachesLeader) return false;
    const place = { topicId: topic.topicId, partition, revision: move.revision };
    return (await controller.submit({ kind: "releaseReplicas", ...place, replicas })).ok;
  }

  /** An earlier leader may have known a later assignment, and reported that replicas of the one known here have left. Taken
   *  in again, they would delete their records on hearing of that. So a leader refreshes the metadata once in its term. */
  #isInformed(replica: Replica): boolean {
    return replica.logId === controllerLogId || this.#informedIn.get(replica) === replica.role.term;
  }

  /** False: the controller does not answer. */
  async #inform(replica: Replica): Promise<boolean> {
    const { controller } = this.#parts;
    const { term } = replica.role;
    const isCurrent = controller.reachesLeader && (await refreshMetadata(controller));
    if (isCurrent) this.#informedIn.set(replica, term);
    return isCurrent;
  }

  /** False: no further step now. */
  async #take(replica: Replica, step: ReconfigurationStep): Promise<boolean> {
    switch (step.kind) {
      case "done":
      case "wait":
        return false;
      case "handOver":
        await replica.transferLeadership(step.toNode);
        return false;
      case "change": {
        await this.#removalNotice(replica, step.target);
        this.#counters.changes += 1;
        const changed = await this.#committed(replica, replica.changeMembers(step.target));
        if (!changed.ok) this.#counters.changesRefused += 1;
        return changed.ok;
      }
      default:
        return unreachable(step);
    }
  }

  /** Lets a removed node that is up hear of its removal before it hears nothing more. */
  async #removalNotice(replica: Replica, target: ReconfigurationView["target"]): Promise<void> {
    const now = this.#parts.world.monotonic();
    const waits = allOf(replica.members)
      .filter((member) => !allOf(target).some(({ nodeId }) => nodeId === member.nodeId))
      .filter((member) => progressOf(replica.progress(), member)?.active === true)
      .map(({ nodeId }) => (this.#removalNotices.get(nodeId) ?? -Infinity) + removalNoticeMs - now);
    const wait = Math.max(0, ...waits);
    if (wait > 0) await sleep(this.#parts.world, wait);
  }

  #goal(logId: string): Goal | null {
    const { controller, isRecovering } = this.#parts;
    if (logId === controllerLogId) {
      if (controller.alone && isRecovering?.() === true) return null;
      return { target: controller.state.controllerTarget(), oneANode: false, moving: null };
    }
    const moving = this.#moving(logId);
    if (moving === null) return null;
    const { topic, partition, move } = moving;
    const target = { voters: topic.assignments[partition], learners: move.readers };
    return { target, oneANode: true, moving };
  }

  /** null: the log was never moved, so that it is what it was created as. */
  #moving(logId: string): Moving | null {
    const known = partitionOf(this.#parts.controller.state, logId);
    const move = known?.topic.moves.get(known.partition);
    return known && move ? { ...known, move } : null;
  }

  /** Tells the controller what the log's configuration is, where that is news: data of replicas that left may die. */
  async #report(replica: Replica): Promise<void> {
    // The revision before the members: a configuration that was seen later is no older than the assignment.
    const moving = this.#moving(replica.logId);
    if (moving === null || !replica.ready || replica.members.joint) return;
    const { topic, partition, move } = moving;
    const { voters, learners } = replica.members;
    const command: Command & { kind: "confirmReplicas" } = {
      kind: "confirmReplicas",
      topicId: topic.topicId,
      partition,
      revision: move.revision,
      voters,
      learners,
    };
    const news = confirm(topic, command);
    if (news === null || "ok" in news) return;
    const confirmed = await this.#committed(replica, replica.confirmMembers());
    if (confirmed.ok) await this.#parts.controller.submit(command);
  }

  async #committed({ logId }: Replica, commit: Promise<Done>): Promise<Done> {
    const done = await within(this.#parts.world, commitMsMax, commit);
    if (done !== undefined) return done;
    this.#stuck.add(logId);
    this.#pump();
    return await commit.finally(() => this.#stuck.delete(logId));
  }

  /** Somebody must lead a log that shall change; the first of its replicas that can is the first to try. */
  async #wakeWhenDue(logId: string): Promise<void> {
    const { host, logs, nodeId, world } = this.#parts;
    const moving = this.#moving(logId);
    if (moving === null || moving.move.settled) return;
    const { topic, partition, move } = moving;
    const leaderId = host.replica(logId)?.role.leaderId ?? 0;
    // A replica that was alone names itself, and may even lead, but gets ready only on first use.
    const known = leaderId !== 0 && leaderId !== nodeId;
    if (known) return void this.#leaderless.delete(move);
    const replicas = withLeaving(topic, partition);
    const rank = replicas.findIndex((replica) => replica.nodeId === nodeId);
    const elder =
      logs.incarnationOf(logId) !== null || move.initial.some((one) => one.nodeId === nodeId);
    if (rank < 0 || !elder) return;
    const since = this.#leaderless.get(move) ?? world.monotonic();
    this.#leaderless.set(move, since);
    // Replicas that the log began with come first: those added later wait to be told who the voters are.
    const elders = replicas.filter((r) => move.initial.some((one) => one.nodeId === r.nodeId));
    const turn = Math.max(
      0,
      elders.findIndex((replica) => replica.nodeId === nodeId),
    );
    if (world.monotonic() - since < turn * wakeMs) return;
    const replica = await logs.wake(logId);
    if ((await replica?.leader(wakeMs)) === nodeId) this.#look(logId);
  }

  #onTick(): void {
    const { controller, world } = this.#parts;
    const moving = controller.state.unsettled > 0;
    if (moving) this.#lookAtUnsettled();
    for (const logId of this.#blocked)
      if (this.#isGone(logId)) this.#look(logId);
      else this.#blocked.delete(logId);
    if (controller.leads) this.#look(controllerLogId);
    this.#parts.leaderships.tick();
    const pauseMs = moving || this.#blocked.size > 0 ? tickMs.moving : tickMs.atRest;
    this.#tick = world.setTimer(pauseMs, () => this.#onTick());
  }

  /** A leader knows of members that have lost what they had acknowledged, and a replica may find itself damaged while
   *  it runs. Seldom: it asks every log that is here. */
  #seekDamage(): void {
    const { host, world } = this.#parts;
    for (const logId of host.logIds()) if (host.replica(logId)?.damaged === true) this.#look(logId);
    for (const replica of host.led())
      for (const { identity, damaged } of replica.progress())
        if (damaged) void this.replaceDamaged(replica.logId, identity);
    this.#search = world.setTimer(damageMs, () => {
      this.#lookAtGone();
      this.#seekDamage();
    });
  }

  /** A replica that has left stays on the disk until it could be compared with the others (departures.ts). */
  #lookAtGone(): void {
    for (const logId of this.#parts.logs.logIds()) if (this.#isGone(logId)) this.#look(logId);
  }

  #lookAtUnsettled(): void {
    for (const { move, ...place } of movesIn(this.#parts.controller.state))
      if (!move.settled || move.removing.length > 0) this.#look(logIdOf(place));
  }
}

/** The retained replicas that the step would take out of the log's configuration. */
function removedBy(step: ReconfigurationStep, { members, retained = [] }: ReconfigurationView) {
  if (step.kind !== "change") return [];
  const staying = allOf(step.target);
  return allOf(members).filter((one) => includes(retained, one) && !includes(staying, one));
}
