// The controller: the cluster's metadata as a state machine on replica 0 (log id "controller"), which every node has.
//
//   one node     it leads, and submit() proposes
//   several      one leads, the others follow; submit() takes any command anywhere (controller-route.ts), and the state is
//                a local state on each
//
// Promise: submit() settles with what the committed command did, as every node will see it; listeners hear of each
// change in commit order, before submit() settles, and of what a leader's snapshot skipped. The log is cut behind a
// durable snapshot every snapshotEvery entries, so that it stays short. Nothing is applied that this program may not
// understand: behind a rise to a level that it cannot do the state stands still, and says why. Left to others: what a
// command does (cluster-state.ts), placement (placement.ts), bringing about what the state wants (reconciler.ts).

import { assert, Bug } from "../assert.ts";
import { controllerLogId } from "../consensus/identity.ts";
import { Proposer } from "../consensus/proposer.ts";
import type { InitialMembers, Replica, ReplicaHost, Role } from "../consensus/replica.ts";
import type { CopiedState, StateMachine, StateSink } from "../consensus/replica.ts";
import { partsOf, whole } from "../consensus/state-parts.ts";
import { doubted, Fault, refusalOf, refuse, type Done, type Refusal } from "../errors.ts";
import { entryKinds, type LogEntry, type LogStart } from "../journal/journal.ts";
import { misfit, type Levels } from "../levels.ts";
import { logIndex, type LogIndex, type Term } from "../quantities.ts";
import { sleep, unlessAborted, type World } from "../world.ts";
import { changesBetween } from "./changes-between.ts";
import { decodeState, encodeState } from "./cluster-snapshot.ts";
import { ClusterState, type Applied, type Change } from "./cluster-state.ts";
import { decodeCommand, encodeCommand, levelRefusal, type Command } from "./commands.ts";
import { Conditions } from "../consensus/conditions.ts";
import { ConfigTurns } from "./config-turns.ts";
import {
  ControllerRoute,
  type ClusterAccess,
  type Outcome,
  type CommandResult,
} from "./controller-route.ts";
import { behindCommit, type MetadataCopy } from "./damaged-metadata.ts";
import { RecentlyApplied } from "./recently-applied.ts";
import { clockOf } from "./regions.ts";
import { Successions } from "./successions.ts";
import { isSame } from "./topic-state.ts";
import { WantedIncarnation } from "./wanted-incarnation.ts";

export { controllerLogId };

/** Entries between two snapshots: a replay of this many takes a few ms. */
const snapshotEvery = 1_000;

/** A node of a cluster that starts does not wait longer for a leader: it may be the first of all that come up. */
const followMsMax = 3_000;
/** A node that has joined waits so long until the cluster's metadata has reached it. */
const joinMsMax = 60_000;
const againMs = 50;

/** Hears of every committed change, in order. Called while entries are applied: it must not await or throw. */
export type ChangeListener = (change: Change) => void;

/** This node as one of several. */
export interface ControllerAccess extends ClusterAccess {
  /** How the replica of a node that has just joined begins; left out: it is there, or this is the first node. */
  readonly initialMembers?: InitialMembers;
  /** Connects with those that another node knows: a replica that begins anew may have missed who joined. */
  readonly learnPeers?: () => Promise<void>;
  /** Hears of peers before the controller is open. */
  readonly wantedIncarnation?: WantedIncarnation;
  /** While it is halted, a recovery may choose the replica here: that is not given up then. */
  readonly survivor?: { readonly isHalted: boolean } | null;
  /** Aborts when a recovery calls for another start: this one then waits no longer for a leader that was given up. */
  readonly overtaken?: AbortSignal;
  /** A peer remembers that the disk had more than the replica here. */
  readonly isWarned?: () => boolean;
  /** The nodes that this one connects with; its metadata may not name them yet. */
  readonly peerIds?: () => readonly number[];
  /** Why a cluster that was just formed takes neither topics nor members; null: it does. Left out: likewise. */
  readonly doubt?: () => Promise<Refusal | null>;
}

export class Controller implements StateMachine {
  /** What this node's program can do, and what its cluster writes. */
  readonly levels: Levels;
  #state = new ClusterState();
  /** The state of a replica that began anew, until it is as new as the cluster's: nobody sees topics go and come back. */
  #coming: ClusterState | null = null;
  #replica: Replica | null = null;
  #route: ControllerRoute | null = null;
  readonly #host: ReplicaHost;
  #access: ControllerAccess | null = null;
  readonly #listeners = new Set<ChangeListener>();
  readonly #roleListeners = new Set<(role: Role) => void>();
  /** Each with who waits for it. */
  readonly #proposer = new Proposer<(outcome: Outcome) => void>();
  #recent = new RecentlyApplied();
  /** Checked after each apply. */
  readonly #conditions = new Conditions();
  #appliedIndex = 0;
  /** Where the last cut that was tried here would have the log start. */
  #cutIndex = 0;
  #cutting = false;
  #copy: MetadataCopy | undefined;
  #recovering = false;
  /** Why this program cannot follow the cluster's metadata any more; null: it can. */
  #misfit: Fault | null = null;
  #hasCaughtUp = false;
  #renewing = false;
  #wanted = new WantedIncarnation();
  readonly #successions = new Successions();
  readonly #configTurns = new ConfigTurns();

  private constructor(host: ReplicaHost, listener: ChangeListener) {
    this.#host = host;
    this.levels = host.levels;
    this.#listeners.add(listener);
  }

  /** Recovers the controller, or creates it at the first start. Alone it waits until it leads: the state then holds
   *  every command that was ever acknowledged. Among others it waits until a leader has brought it up to
   *  date, or for followMsMax; a node that has just joined until the state holds the node itself. A damaged replica is
   *  replaced. Rejects with request_timed_out when it has joined in vain, unsupported_version when the cluster works in
   *  a level that this program cannot do, and with what lead() rejects. */
  static async open(
    host: ReplicaHost,
    listener: ChangeListener,
    access: ControllerAccess | null = null,
    copy?: MetadataCopy,
  ): Promise<Controller> {
    const controller = new Controller(host, listener);
    controller.#copy = copy;
    const known = host.logIds().includes(controllerLogId);
    const replica = known
      ? await host.open(controllerLogId, controller)
      : host.create(controllerLogId, controller, access?.initialMembers);
    controller.#replica = replica;
    host.clock.countBy((id) => clockOf(controller.#state.nodes, replica.identity.nodeId, id));
    if (access !== null) controller.#openRoute(access);
    if (!replica.damaged) {
      if (controller.alone) await replica.lead();
      else if (access?.initialMembers === undefined) await controller.#catchUp(access, "known");
      else await unlessAborted(controller.#catchUp(access, "new"), access.overtaken);
    }
    // It may have been met on the way: a start of the journal reads heads alone.
    while (controller.#isUseless) {
      if (access === null) break;
      await controller.#beginAnew(await controller.#replaced(access, access.overtaken));
      const arrived = await unlessAborted(controller.#arrive(), access.overtaken);
      if (!arrived.ok && !controller.#isSuperseded)
        throw new Fault(arrived.code, `Cannot replace the metadata: ${arrived.detail}`);
    }
    if (controller.#misfit !== null) throw controller.#misfit;
    controller.#followLevel();
    // Already now: the rest of the node's start may wait for a command to be applied here.
    controller.#wanted.watch(() => controller.#renewIfReplaced());
    return controller;
  }

  /** The live state: read it freely, change it by submit() alone. */
  get state(): ClusterState {
    return this.#state;
  }

  /** Why this program cannot follow the cluster any more, for a person: it knows the metadata up to there. null: it can. */
  get misfit(): string | null {
    return this.#misfit?.message ?? null;
  }

  /** Term of the newest committed entry. */
  get term(): Term {
    return this.replica.confirmedTerm;
  }

  /** Changes can be submitted: this node leads, or knows who does. */
  get ready(): boolean {
    return this.leads || (!this.alone && this.leaderId !== 0);
  }

  /** This node leads the controller, and its state holds everything that was ever acknowledged. */
  get leads(): boolean {
    return this.replica.ready;
  }

  /** This node is the only voter: it decides by itself. */
  get alone(): boolean {
    const { members, identity } = this.replica;
    const [voter] = members.voters;
    return members.voters.length === 1 && isSame(voter, identity);
  }

  /** The state is known to hold all that was committed before this node started. */
  get hasCaughtUp(): boolean {
    return this.#hasCaughtUp || this.leads;
  }

  /** A read barrier has passed, after a start that found no leader in time. */
  noteCaughtUp(): void {
    this.#hasCaughtUp = true;
  }

  /** The replica here has lost something, and the state is not yet that of its successor. */
  get isBeingReplaced(): boolean {
    return this.#renewing || this.#coming !== null || this.replica.damaged;
  }

  /** Node id of the controller's leader, 0 when unknown. */
  get leaderId(): number {
    return this.replica.role.leaderId;
  }

  /** The controller's leader is known and can be asked. */
  get reachesLeader(): boolean {
    const { leaderId } = this;
    if (leaderId === 0) return false;
    const here = leaderId === this.replica.identity.nodeId;
    return here || this.#route?.reaches(leaderId) === true;
  }

  get replica(): Replica {
    assert(this.#replica !== null, "The controller is used before it is open");
    return this.#replica;
  }

  /** A committed command has deleted the topic. Not so where metadata that was taken anew merely lacks it. */
  isDeleted(topicId: string): boolean {
    if (this.#state.deleted.has(topicId)) return true;
    // A backup may have brought the id back.
    const isMissing = this.hasCaughtUp && this.#state.topicById(topicId) === null;
    return isMissing && this.#recent.deletions.has(topicId);
  }

  /** Hears of every change from now on, until the answer is called. */
  onChange(listener: ChangeListener): () => void {
    this.#listeners.add(listener);
    return () => void this.#listeners.delete(listener);
  }

  /** Hears whenever the state may have changed, until the answer is called. It must not await or throw. */
  onApplied(listener: () => void): () => void {
    return this.#conditions.watch(listener);
  }

  /** Whether the state came to fulfil the condition in time. */
  until(condition: () => boolean, world: World, timeoutMs: number): Promise<boolean> {
    return this.#conditions.until(condition, world, timeoutMs);
  }

  /** Hears when another leader is known, or none, and when this node begins to lead (state.leads). */
  onLeader(listener: (role: Role) => void): () => void {
    this.#roleListeners.add(listener);
    return () => void this.#roleListeners.delete(listener);
  }

  /** Leads again after a failed write, in the background; a further fault leaves things as they are. */
  recover(): void {
    if (this.#recovering || this.ready) return;
    this.#recovering = true;
    const over = (): void => void (this.#recovering = false);
    const led = this.alone ? this.replica.lead() : this.replica.leader(followMsMax);
    led.then(over, over);
  }

  /** A peer speaks to that incarnation of this node's replica. A later one than that which is here has taken its place
   *  while this node was away, or came back from an older copy of its folder: it begins with nothing, as the one of a
   *  node that joins. */
  wanted(incarnation: number): void {
    this.#wanted.note(incarnation);
  }

  /** The replica here is damaged: the others give it another incarnation. */
  replaceDamaged(): void {
    void this.#renew();
  }

  /** Submits the command, wherever the controller is led; settles when it is applied here, or with a refusal
   *  (sideEffects unknown when it may still commit; not_leader_or_follower or request_timed_out when no majority can be
   *  reached). Of a topic it may tell no change: the state has that. Never rejects. */
  async submit(command: Command): Promise<Applied> {
    const { kind } = command;
    const doubt = kind === "createTopic" || kind === "joinNode" ? this.#access?.doubt : undefined;
    const refusal =
      levelRefusal(command, this.levels) ?? (doubt === undefined ? null : await doubt());
    if (refusal !== null) return refusal;
    if (this.#route !== null && !this.alone) return await this.#route.submit(command);
    return (await this.#submitHere(command)).applied;
  }

  /** At the leader: the command is applied to the very state that is here now, or refused with precondition_failed because
   *  another one is under way. Never rejects. */
  async submitUnlessBusy(command: Command): Promise<Applied> {
    if (!this.leads || this.#proposer.open.length > 0)
      return refuse("precondition_failed", `Cannot submit ${command.kind}: the state may change`);
    return (await this.#submitHere(command)).applied;
  }

  restore(index: LogIndex): StateSink {
    return whole((snapshot) => this.#restore(index, snapshot));
  }

  #restore(index: LogIndex, snapshot: Uint8Array): void {
    const state = this.#decode(snapshot);
    if (this.#coming !== null) this.#coming = state;
    else {
      if (index > this.#appliedIndex) this.#recent.noteSkip(this.#state, state);
      this.#become(state);
    }
    this.#appliedIndex = index;
    this.#conditions.check();
  }

  apply(entries: readonly LogEntry[]): void {
    if (this.#misfit !== null) throw this.#misfit;
    for (const entry of entries) {
      if (entry.kind !== entryKinds.command) continue;
      assert(entry.meta !== null, () => `Controller entry ${entry.index} must hold a command`);
      this.#applyOne(entry, entry.meta);
      // What comes next may mean what this program does not know.
      if (this.#misfit !== null) throw this.#misfit;
    }
    const last = entries.at(-1);
    if (last === undefined) return;
    this.#appliedIndex = last.index;
    this.#conditions.check();
    if (this.#replica?.ready !== true) return;
    // By the log itself: a count would begin anew with each start.
    const firstIndex = Math.max(this.#replica.logStart.index, this.#cutIndex);
    if (last.index + 1 - firstIndex < snapshotEvery) return;
    const { index, term: prevTerm, baseOffset: offset } = last;
    void this.#cut({ index: logIndex(index + 1), prevTerm, offset });
  }

  snapshot(): Iterable<Uint8Array> {
    return partsOf(encodeState(this.#coming ?? this.#state, this.levels.program));
  }

  cutLog(): void {
    if (this.#replica?.ready === true) void this.#cut(behindCommit(this.#replica));
  }

  readonly readCopy = (): CopiedState | null => this.#copy?.read() ?? null;

  onRole(role: Role): void {
    for (const listener of this.#roleListeners) listener(role);
  }

  onReady(_term: Term): void {
    for (const listener of this.#roleListeners) listener(this.replica.role);
  }

  onLost(index: LogIndex, refusal: Refusal): void {
    for (const { meant: settle } of this.#proposer.lost(index))
      settle({ applied: doubted(refusal), index: 0 });
    this.#conditions.check();
  }

  get #isUseless(): boolean {
    return this.replica.damaged || this.#isSuperseded;
  }

  /** Leaders speak to the replica's successor alone: none will fill this one. */
  get #isSuperseded(): boolean {
    return this.#wanted.isAbove(this.replica.identity.incarnation);
  }

  #openRoute(access: ControllerAccess): void {
    this.#access = access;
    this.#wanted = access.wantedIncarnation ?? this.#wanted;
    this.#route = new ControllerRoute(access, {
      levels: this.levels,
      replica: () => this.replica,
      nodes: () => [...this.#state.nodes.keys(), ...(access.peerIds?.() ?? [])],
      propose: (command) => this.#submitHere(command),
      applied: (told, timeoutMs) => this.#appliedHere(told, timeoutMs, access.world),
    });
  }

  #renewIfReplaced(): void {
    if (this.#isSuperseded) void this.#renew();
  }

  /** One at a time. What fails is noticed again, by the reconciler or by the peer that speaks to the replica. */
  async #renew(): Promise<void> {
    const access = this.#access;
    const mayBeChosen = (): boolean => access?.survivor?.isHalted === true;
    if (access === null || this.#renewing || mayBeChosen()) return;
    this.#renewing = true;
    try {
      for (;;) {
        const incarnation = await this.#replaced(access);
        if (mayBeChosen()) return;
        await this.#beginAnew(incarnation);
        do {
          const arrived = await this.#arrive();
          if (arrived.ok || (arrived.code !== "request_timed_out" && !this.#isSuperseded)) return;
        } while (!this.#isSuperseded);
      }
    } catch (thrown) {
      // The damage stays, and is told by the host.
      if (thrown instanceof Bug) throw thrown;
    } finally {
      this.#renewing = false;
    }
  }

  /** Another incarnation in place of the replica here, which has lost what it once acknowledged. */
  async #beginAnew(incarnation: number): Promise<void> {
    this.#replica = await this.#host.replace(controllerLogId, this, incarnation);
    this.#coming = new ClusterState();
    this.#recent = new RecentlyApplied();
    this.#appliedIndex = 0;
    this.#cutIndex = 0;
  }

  /** Waits until the replica that began anew has everything, and goes on with its state; refuses once it is superseded. */
  async #arrive(): Promise<Done> {
    const filled = this.replica.readBarrier(joinMsMax);
    const barrier = await this.#wanted.unlessAbove(this.replica.identity.incarnation, filled);
    const coming = this.#coming;
    if (!barrier.ok || coming === null) return barrier;
    this.#coming = null;
    this.#hasCaughtUp = true;
    this.#become(coming);
    this.#followLevel();
    this.#conditions.check();
    return barrier;
  }

  #become(state: ClusterState): void {
    const before = this.#state;
    this.#state = state;
    this.levels.follow(state.level);
    // At the start nobody has seen the former state. Who caches rights is told all the same.
    if (before.nodes.size === 0) this.#tell({ kind: "security" });
    else for (const change of changesBetween(before, state)) this.#tell(change);
  }

  /** The incarnation that the others give to this node's replica instead of its damaged one. Rejects with
   *  storage_damaged when nobody does. */
  async #replaced(access: ControllerAccess, signal?: AbortSignal): Promise<number> {
    const { identity, members, lastIndex } = this.replica;
    // One that only stood aside for a recovery (sole-survivor.ts) has forgotten nothing.
    const quarantined =
      members.voters.length > 0 || lastIndex === 0 || access.isWarned?.() === true;
    let command = { kind: "replaceControllerReplica", ...identity, quarantined } as const;
    const deadline = access.world.monotonic() + joinMsMax;
    for (;;) {
      await access.learnPeers?.();
      const replaced = await unlessAborted(this.#route!.submitElsewhere(command), signal);
      if (replaced.ok && replaced.change.kind === "nodeChanged") {
        const { controllerIncarnation: incarnation } = replaced.change.node;
        if (incarnation !== replaced.change.before?.controllerIncarnation) return incarnation;
        // It was given before, and may have voted in a folder that was newer than this one.
        command = { ...command, incarnation };
        continue;
      }
      // A node that is starting refuses too. Giving up costs all replicas here: the node begins anew.
      await sleep(access.world, againMs);
      if (!replaced.ok && access.world.monotonic() < deadline) continue;
      const why = replaced.ok ? "the answer names no node" : replaced.detail;
      const detail = `The cluster's metadata is damaged on this node, and no other node could replace it: ${why}`;
      throw new Fault("storage_damaged", detail);
    }
  }

  /** The state is behind by what was committed while this node was away; of a new replica it is empty. */
  async #catchUp(access: ControllerAccess | null, replica: "known" | "new"): Promise<void> {
    assert(access !== null, "A controller with several voters needs access to them");
    const { world, nodeId } = access;
    const waitMs = replica === "known" ? followMsMax : joinMsMax;
    const deadline = world.monotonic() + waitMs;
    const { incarnation } = this.replica.identity;
    const led = this.replica.readBarrier(waitMs);
    // An earlier try of the join may be handled after the one that was answered, and replace the new replica.
    const barrier = await (replica === "new" ? this.#wanted.unlessAbove(incarnation, led) : led);
    this.#hasCaughtUp = barrier.ok;
    if (!barrier.ok) await this.#recollect(world);
    if (this.#isUseless) return;
    // Metadata that names an earlier replica of this node is older than the node: it would make partitions' replicas
    // anew that have voted, and lost it.
    const here = (): boolean =>
      (this.#state.nodes.get(nodeId)?.controllerIncarnation ?? 0) >= incarnation ||
      this.#state.removedNodes.has(nodeId);
    if (replica === "known" && (incarnation === 1 || here())) return;
    // Its join broke off, and the others may still be starting.
    if (replica === "known") return unlessAborted(this.#catchUp(access, "new"), access.overtaken);
    if (await this.#conditions.until(here, world, deadline - world.monotonic())) return;
    const why = barrier.ok ? "its metadata does not name this node" : barrier.detail;
    const detail = `Cannot join: nothing was heard of the cluster for ${waitMs} ms (${why})`;
    throw new Fault("request_timed_out", detail);
  }

  /** Waits for what the disk has of the metadata, however slow it is: without it the node would take itself for one of
   *  no cluster. */
  async #recollect(world: World): Promise<void> {
    const known = (): boolean =>
      this.#misfit !== null ||
      this.replica.damaged ||
      this.#appliedIndex >= this.replica.commitIndex;
    if (await this.#conditions.until(known, world, joinMsMax)) return;
    throw new Fault(
      "request_timed_out",
      "Cannot read the cluster's metadata from the disk in time",
    );
  }

  /** Proposes here; settles when it is applied. Never rejects. */
  async #submitHere(command: Command): Promise<Outcome> {
    try {
      const replica = this.replica;
      const term = replica.ready ? replica.role.term : await replica.lead();
      // A leader may know of a lower level than who asked it: it has yet to apply the rise.
      const refusal = levelRefusal(command, this.levels) ?? this.#recent.refuseRevival(command);
      if (refusal !== null) return { applied: refusal, index: 0 };
      const of = { state: this.#state, voters: replica.members.voters };
      const propose = () => this.#propose(replica, term, encodeCommand(command, this.levels));
      const inTurn = () => this.#configTurns.next(command, this.#state, propose);
      const outcome = await this.#successions.next(command, of, inTurn);
      return "ok" in outcome ? { applied: outcome, index: 0 } : outcome;
    } catch (thrown) {
      return { applied: refusalOf(thrown), index: 0 };
    }
  }

  async #appliedHere(result: CommandResult, timeoutMs: number, world: World): Promise<Applied> {
    const { index, ...told } = result;
    const here = (): boolean => this.#coming === null && this.#appliedIndex >= index;
    if (await this.#conditions.until(here, world, timeoutMs)) return told;
    const detail = "What came of the change is committed, but has not come to this node yet";
    return refuse("request_timed_out", detail, { sideEffects: told.ok ? "unknown" : "none" });
  }

  #tell(change: Change): void {
    for (const listener of this.#listeners) listener(change);
  }

  #propose(replica: Replica, term: Term, meta: Uint8Array): Promise<Outcome> | Outcome {
    const draft = {
      kind: entryKinds.command,
      baseOffset: replica.nextOffset,
      offsetCount: 0,
      maxTimestamp: -1,
      meta,
      batch: null,
    };
    const { promise, resolve } = Promise.withResolvers<Outcome>();
    const refusal = this.#proposer.propose(replica, draft, { term, meant: resolve });
    return refusal === null ? promise : { applied: refusal, index: 0 };
  }

  #applyOne(entry: LogEntry, meta: Uint8Array): void {
    const state = this.#coming ?? this.#state;
    const applied = state.apply(decodeCommand(meta, this.levels), entry.time);
    if (applied.ok && this.#coming === null) {
      if (applied.change.kind === "level") this.#followLevel();
      for (const change of applied.first ? [applied.first, applied.change] : [applied.change]) {
        if (change.kind === "topicDeleted") this.#recent.noteDeletion(change.topic.topicId);
        this.#tell(change);
      }
    }
    this.#proposer.applied(entry)?.meant({ applied, index: entry.index });
  }

  /** Writes in the cluster's level from now on. */
  #followLevel(): void {
    const { level, clusterId } = this.#state;
    if (clusterId === null) return;
    this.levels.follow(level);
    const why = misfit(this.levels.range, level);
    if (why !== null)
      this.#misfit = new Fault("unsupported_version", `Cannot follow the cluster: ${why}`);
  }

  /** A snapshot of a level that this program cannot do leaves the state as it is. */
  #decode(snapshot: Uint8Array): ClusterState {
    try {
      return decodeState(snapshot, this.levels.program);
    } catch (fault) {
      if (!(fault instanceof Fault)) throw fault;
      this.#misfit = fault;
      this.#tell({ kind: "level", level: this.#state.level });
      throw fault;
    }
  }

  /** One at a time. A refused or failed cut costs nothing but a longer log: the next thousand commands try again. */
  async #cut(start: LogStart): Promise<void> {
    if (this.#cutting) return;
    this.#cutting = true;
    this.#cutIndex = start.index;
    // The journal's health and the next commands tell of a fault.
    await this.cutAt(start).catch(() => undefined);
    this.#cutting = false;
  }

  /** Every cut goes through here, for the only voter's copy. `start` follows the state as it is now. Rejects as the copy's write. */
  async cutAt(start: LogStart): Promise<Done> {
    const state = this.#copy && this.alone && encodeState(this.#state, this.levels.program);
    // apply() must return before the replica is asked for more.
    await Promise.resolve();
    if (!this.leads) return refuse("not_leader_or_follower", "Cannot cut the metadata's log now");
    if (state) this.#copy?.write({ start, state });
    return await this.replica.advanceLogStart(start);
  }
}
