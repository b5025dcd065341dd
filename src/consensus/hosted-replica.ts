// One replica on this node: its Raft core while there is one, its log, its role, and those who wait for it.
//
//   cold ---first use, first message---> running ---leads, own no-op applied, machine loaded---> ready
//                                          |  ^
//           a failed write, lost tail told |  | next use or message           any ---> ended (removed, closed, halted)
//                                          v  |
//                                         cold         damaged, with peers: votes if its vote is known, and at most stands in
//
// Promise: one step a turn of the host; what is acknowledged was durable before; a core whose flush failed is made anew from
// the journal. Left to others: the turn (host.ts), the core's work (raft-driver.ts), who hears of a new role (role-keeper.ts),
// which nodes live (node-liveness.ts).

import type { Message, RawNode } from "../../raft/index.ts";
import { assert } from "../assert.ts";
import { Fault, refusalOf, type Done, type Refusal } from "../errors.ts";
import type { LogStart } from "../journal/journal.ts";
import { limits } from "../limits.ts";
import { logIndex } from "../quantities.ts";
import type { LocalReplicaId, LogIndex, Offset, Term } from "../quantities.ts";
import { heartbeatOf, needsTicks, onlyProbes, tickCore } from "./liveness/quiescence.ts";
import { ElectionTrigger, takeOver } from "./election-trigger.ts";
import { initialConfiguration, soleVoter, type KnownConfiguration } from "./configuration.ts";
import { RaftDriver } from "./raft-driver.ts";
import { asksForVote } from "./pending-vote-requests.ts";
import { DurableLog } from "./durable-log.ts";
import { nodeOf, raftIdOf, type ReplicaIdentity } from "./identity.ts";
import { LeadWaiters } from "./lead-waiters.ts";
import type { Leadership } from "./liveness/leader-table.ts";
import { accusation } from "./liveness/accusation.ts";
import { Membership } from "./membership.ts";
import { noopPayload, releaseBatches, type Payload } from "./payload.ts";
import { ReadBarriers } from "./read-barriers.ts";
import type { ReplicaContext } from "./replica-context.ts";
import type { EntryDraft, Proposed, Replica, Role, StateMachine, NewLogStart } from "./replica.ts";
import type { InitialMembers, MemberProgress, Members, MembersTarget } from "./replica.ts";
import { RoleKeeper } from "./role-keeper.ts";
import type { StateStore } from "./state-store.ts";
import { failover, notLeader, otherLeader, type FoundDamage } from "./replica-faults.ts";
import type { LivenessListener } from "./liveness/node-liveness.ts";
import type { StateMark } from "./wire/state-packets.ts";
import type { InitialConfiguration } from "./wire/initial-configuration.ts";

export class HostedReplica implements Replica, LivenessListener {
  readonly number: LocalReplicaId;
  readonly logId: string;
  readonly identity: ReplicaIdentity;
  readonly raftId: number;
  readonly #context: ReplicaContext;
  readonly #machine: StateMachine;
  readonly #log: DurableLog;
  readonly #driver: RaftDriver;
  readonly #elections: ElectionTrigger;
  readonly #membership: Membership;
  readonly #waiters: LeadWaiters;
  readonly #roles: RoleKeeper;
  #barriers: ReadBarriers | null = null;
  /** Why nothing works any more; null while something does. */
  #ended: Fault | null = null;
  /** What this replica once acknowledged is not whole, and it has peers that have it. */
  #damage: FoundDamage | null = null;

  constructor(
    context: ReplicaContext,
    identity: { readonly number: LocalReplicaId; readonly logId: string },
    of: { readonly machine: StateMachine; readonly initialMembers: InitialMembers | undefined },
  ) {
    const { world, journal, nodeId } = context;
    const state = journal.state(identity.number);
    this.#context = context;
    this.#machine = of.machine;
    this.number = identity.number;
    this.logId = identity.logId;
    this.identity = { nodeId, incarnation: state.incarnation };
    this.raftId = raftIdOf(this.identity);
    const { machine, initialMembers } = of;
    const initial = initialMembers ? initialConfiguration(initialMembers) : soleVoter(this.raftId);
    this.#log = new DurableLog({
      context,
      ...identity,
      raftId: this.raftId,
      machine,
      initial,
      node: () => this.#driver.node,
      onIdle: () => this.#driver.onIdle(),
    });
    this.#driver = this.#newDriver();
    this.#elections = new ElectionTrigger({
      context,
      ...identity,
      raftId: this.raftId,
      preferred: initialMembers?.voters[0]?.nodeId,
      driver: this.#driver,
      configurations: this.#log.configurations,
      changed: () => context.changed(this),
    });
    this.#membership = new Membership(context, this.logId);
    this.#waiters = new LeadWaiters(world, this.logId);
    this.#roles = new RoleKeeper({
      context,
      ...identity,
      log: this.#log,
      driver: this.#driver,
      machine,
      membership: this.#membership,
      waiters: this.#waiters,
      standsIn: () => this.#standsIn,
      forget: () => context.liveness?.forget(this, this.logId),
      load: () => void this.load(),
    });
    this.#damage = this.#findDamage();
  }

  get role(): Role {
    return this.#roles.role;
  }

  get configuration(): KnownConfiguration {
    return this.#log.configurations;
  }

  get members(): Members {
    return this.#log.configurations.members;
  }

  get acks(): Replica["acks"] {
    return this.#driver.acks;
  }

  get ready(): boolean {
    return this.#roles.isReady;
  }

  get damaged(): boolean {
    return this.#damage !== null;
  }

  get isLoading(): boolean {
    return this.#log.feed.isLoading;
  }

  get isHalted(): boolean {
    return this.#damage?.votes === false || this.#ended?.code === "storage_damaged";
  }

  /** It has no core: nobody has used it, or asked for it, so far. */
  get cold(): boolean {
    return this.#driver.node === null;
  }

  get commitIndex(): LogIndex {
    return this.#log.commitIndex;
  }

  get highWatermark(): Offset {
    return this.#log.highWatermark;
  }

  get confirmedTerm(): Term {
    return this.#log.confirmedTerm;
  }

  get appliedIndex(): LogIndex {
    return this.#log.feed.applied;
  }

  get lastIndex(): LogIndex {
    return this.#log.lastIndex;
  }

  get nextOffset(): Offset {
    return this.#log.nextOffset;
  }

  get logStart(): LogStart {
    return this.#log.starts.current;
  }

  /** Nothing is under way: no write, no proposal, no turn's work. */
  get idle(): boolean {
    return !this.#log.writing && !this.#driver.busy;
  }

  clock(): number {
    return this.#log.clock();
  }

  wake(): void {
    this.#context.changed(this);
  }

  admit(bytes: number): Refusal | null {
    const full = this.#context.liveness?.fullDisks.refusal(this.#log.configurations.state);
    const refusal = full ?? this.#context.quota.admit(bytes);
    return refusal && failover(refusal, this.#log);
  }

  leave(bytes: number): void {
    this.#context.quota.leave(bytes);
  }

  propose(draft: EntryDraft, expectedTerm: Term): Proposed | Refusal {
    if (this.#ended !== null) return refusalOf(this.#ended);
    // The core may follow another leader since this turn's messages, and have cut its log.
    const core = this.#driver.node?.core;
    if (!this.ready || core?.role !== "leader" || core.term !== expectedTerm)
      return notLeader(this.logId, expectedTerm, this.role);
    assert(
      draft.baseOffset === this.nextOffset,
      () => `Proposal must begin at offset ${this.nextOffset}, got ${draft.baseOffset}`,
    );
    const time = Math.max(this.clock(), draft.timeMin ?? 0);
    if (!this.#log.isAlone) this.#membership.appends();
    const proposed = this.#driver.propose({ ...draft, time });
    if (!proposed.ok || proposed.term !== expectedTerm)
      return notLeader(this.logId, expectedTerm, this.role);
    this.#context.changed(this);
    return { ok: true, index: logIndex(proposed.index), term: expectedTerm, time };
  }

  lead(): Promise<Term> {
    if (this.ready) return Promise.resolve(this.role.term);
    const hindrance = this.#ended ?? this.#damage?.fault ?? otherLeader(this);
    if (hindrance !== null) return Promise.reject(hindrance);
    const ready = this.#waiters.untilReady();
    this.#elections.use();
    void this.load();
    return ready;
  }

  leader(timeoutMs: number): Promise<number> {
    if (this.#ended !== null) return Promise.reject(this.#ended);
    if (this.ready || otherLeader(this) !== null) return Promise.resolve(this.role.leaderId);
    const known = this.#waiters.untilLeader(timeoutMs);
    if (this.#damage === null) this.#elections.use();
    void this.load();
    return known;
  }

  readBarrier(timeoutMs: number): Promise<Done> {
    const hindrance = this.#ended ?? this.#damage?.fault;
    if (hindrance !== undefined) return Promise.resolve(refusalOf(hindrance));
    this.#barriers ??= new ReadBarriers(this.#context.world, this.logId, () => this.wake());
    const passed = this.#barriers.wait(timeoutMs);
    this.#elections.use();
    void this.load();
    return passed;
  }

  confirmMembers(): Promise<Done> {
    return this.#membership.confirm(this.#log.configurations.index, () =>
      this.propose(noopPayload(this.nextOffset, this.clock()), this.role.term),
    );
  }

  progress(): readonly MemberProgress[] {
    const { node, sendings } = this.#driver;
    if (node === null || !this.role.leader) return [];
    return this.#membership.progress(node, this.lastIndex, this.#context.liveness, sendings);
  }

  changeMembers(target: MembersTarget): Promise<Done> {
    return this.#asLeader((node) => this.#membership.change(node, this.#log, target));
  }

  transferLeadership(toNode: number): Promise<Done> {
    return this.#asLeader((node) => this.#membership.transfer(node, toNode));
  }

  async advanceLogStart(start: NewLogStart): Promise<Done> {
    if (this.#ended !== null) return refusalOf(this.#ended);
    const draft = this.#log.starts.draft(start, this);
    if (draft === null) return this.#log.starts.settled();
    const proposed = this.propose(draft, this.role.term);
    return proposed.ok ? this.#log.starts.waitFor(proposed.index) : proposed;
  }

  /** A message of a peer, decoded; its batches are held for this call's owner, which is the replica from now on. */
  receive(message: Message<Payload>): void {
    const isAside = this.#damage?.votes === false && this.#ended === null;
    if (isAside && this.#context.liveness?.followSender(this, message) === true)
      this.#roles.ledBy(nodeOf(message.from), message.term);
    const node = this.#admits(message) ? this.#driver.start() : null;
    if (node === null) {
      this.#context.counters.messagesIgnored += 1;
      releaseBatches(message.entries);
      if (asksForVote(message)) this.#driver.inTurn(() => this.#driver.step(message));
      return;
    }
    const accused = accusation(node, message);
    if (accused !== null && !this.#membership.forgives(node, message, accused)) return;
    this.#driver.step(message);
    this.#elections.heard(node, message);
    if (this.#damage !== null) this.#elections.standIn.heard(node, message);
    this.#context.changed(this);
  }

  /** A leader says who takes part, to a replica that joins. */
  welcome({ index, state }: InitialConfiguration): void {
    if (!this.#log.configurations.unknown) return;
    const node = this.#driver.start();
    if (node?.adoptConfiguration(state) === true) this.#log.configurations.told(index, state);
  }

  /** 100 ms passed. False: time does not concern this replica, until something happens to it. */
  tick(scope: "all" | "urgent"): boolean {
    const { node } = this.#driver;
    const { liveness } = this.#context;
    if (node === null || this.#log.isAlone || liveness === null) return false;
    if (this.#standsIn && !this.#elections.standIn.gives(node)) {
      this.#roles.lose(this.#damage!.fault);
      return false;
    }
    const isBusy = this.#standsIn || this.#elections.watchReads(node, this.#log.feed);
    const rests = !isBusy && !needsTicks(node, liveness);
    const idles = rests || (scope === "urgent" && !isBusy && onlyProbes(node, liveness));
    if (idles && !this.#membership.commitUntold(node)) return !rests;
    if (this.#elections.ticks(node)) this.#driver.guarded(() => tickCore(node, liveness));
    if (idles) this.#membership.commitTold(node);
    if (this.role.leader) this.#membership.tick(node, this.lastIndex);
    this.#context.changed(this);
    return true;
  }

  /** What was sent to replicas on the node may be lost. */
  unreachable(nodeId: number): void {
    if (this.#driver.node?.core.role !== "leader") return;
    for (const id of this.#log.configurations.peersOf(this.raftId))
      if (nodeOf(id) === nodeId) this.#driver.reportUnreachable(id);
  }

  /** The role follows at once: a late message of that leader would hide that it was gone. */
  leaderGone(): number | null {
    if (!this.#takesPart) this.#roles.ledBy(0, this.role.term);
    const early = this.#elections.takeEarlyRequest();
    const rank = this.#elections.leaderGone(early);
    if (this.#driver.node !== null) this.#roles.follow(this.#driver.node);
    if (early !== null) this.receive(early);
    return rank;
  }

  leaderTold(row: Leadership): void {
    this.receive(heartbeatOf(row));
  }

  campaignDue(): void {
    this.#elections.due();
  }

  handOver(canLead: (nodeId: number) => boolean): "offered" | "waits" {
    return this.#elections.handOver(canLead);
  }

  nodeChanged(): number | null {
    if (this.#driver.node !== null && !this.#log.isAlone) this.#context.ticking(this);
    return this.#elections.nodeHeard();
  }

  /** Stored data may have been found damaged since this was asked last. */
  lookForDamage(): void {
    this.#stepAside(this.#findDamage());
  }

  readFailed(detail: string, { mayHandOver }: { readonly mayHandOver: boolean }): void {
    this.#context.onReadFailed?.(this.logId, detail);
    if (mayHandOver && this.#takesPart) this.#elections.readFailed();
  }

  /** While it is damaged: with no leader to replace it, it fetches what it lacks, and may then lead like any other. */
  async mend(): Promise<void> {
    const { mending } = this.#context;
    if (!this.#takesPart || !(await mending.lastResort(this, this.#log, this.#elections))) return;
    if (!this.#takesPart || this.#findDamage() !== null) return;
    if (this.#standsIn) this.#roles.lose(this.#damage!.fault);
    this.#damage = null;
    this.#elections.use();
  }

  /** Commits what the last run of a sole voter left uncommitted; nothing to do for most. Waits for the disk only where that
   *  holds a change of members, and resolves also if the write fails: then the records up to the recorded commit are readable. */
  async recoverTail(): Promise<void> {
    if (this.commitIndex >= this.lastIndex || this.#damage !== null || !this.#log.isAlone) return;
    const settled = this.#log.commitTail() ? null : this.#waiters.untilTail();
    this.#elections.use();
    await settled;
  }

  /** One step: proposals, what waits to be told, then one Ready. True when there is more to do. */
  turn(): boolean {
    this.#machine.onTurn?.();
    if (this.#driver.node === null) return false;
    this.#barriers?.ask(() => this.#driver.readIndex());
    this.#driver.turn();
    if (!this.#log.isAlone) this.#context.ticking(this);
    return this.#driver.busy;
  }

  /** The machine's state on its way to the disk. */
  get states(): StateStore {
    return this.#log.states;
  }

  /** A peer's packet of a state that is sent: a part, or (null) its word for the next one. */
  onState(mark: StateMark, part: Uint8Array | null): void {
    if (part === null) this.#driver.sendings?.wanted(mark);
    else if (this.#takesPart) this.states.take(mark, part);
  }

  /** Nothing works any more; who waits hears why. Idempotent. */
  end(fault: Fault): void {
    if (this.#ended !== null) return;
    this.#ended = fault;
    this.#log.feed.stop(fault);
    this.#roles.lose(fault);
    this.#waiters.failed(fault);
    this.#barriers?.failed(refusalOf(fault));
  }

  /** Resolves when no write is under way. */
  settled(): Promise<void> {
    return this.#log.settled();
  }

  get #takesPart(): boolean {
    return this.#ended === null && this.#damage?.votes !== false;
  }

  /** It leads for others to get what it has, and nobody outside of the group takes it for a leader. */
  get #standsIn(): boolean {
    return this.#damage !== null && this.#driver.node?.core.role === "leader";
  }

  #newDriver(): RaftDriver {
    return new RaftDriver({
      context: this.#context,
      number: this.number,
      logId: this.logId,
      raftId: this.raftId,
      log: this.#log,
      changed: () => this.#context.changed(this),
      mayStart: () => this.#takesPart,
      mayLead: () => this.#damage === null || this.#elections.standIn.isDue,
      termBase: this.#machine.provenance?.termBase ?? 0,
      progress: () => this.progress(),
      onStarted: (node) => this.#elections.onStarted(node),
      onReady: (node, reads) => {
        this.#roles.follow(node);
        for (const { request, index } of reads) this.#barriers?.answered(request, index);
        if (reads.length > 0) this.#passBarriers();
      },
      onApplied: () => this.#onApplied(),
      onFlushed: (index) => this.#machine.onFlushed?.(index),
      onFailed: (fault) => {
        this.#roles.lose(fault);
        this.#waiters.failed(fault);
      },
      onMayStart: () => {
        if (this.#waiters.any || this.#barriers?.any === true) this.#elections.use();
        else if (this.#driver.startWanted) this.#driver.start();
      },
      onHalted: (fault) => {
        if (this.#log.isSoleVoter || fault.code !== "storage_damaged") this.end(fault);
        else this.#stepAside({ fault, votes: false });
      },
    });
  }

  async #asLeader(work: (node: RawNode<Payload>) => Promise<Done>): Promise<Done> {
    const { node } = this.#driver;
    if (node === null || !this.ready) return notLeader(this.logId, this.role.term, this.role);
    this.#context.changed(this);
    return work(node);
  }

  /** Whether the message may be stepped. A replica that nobody has told who takes part cannot take its first entry
   *  (what comes before which it answers that it has nothing); a node that has more to write than it should takes none
   *  for now: the leader sends them again, and a snapshot of whose state a part is missing. */
  #admits({ type, from, index, entries, snapshot }: Message<Payload>): boolean {
    if (!this.#takesPart) return false;
    if (snapshot !== null && !this.states.holds(from, snapshot)) return false;
    if (type === "MsgApp" && index === 0 && this.#log.configurations.unknown) return false;
    return entries.length === 0 || this.#context.received.bytes < limits.receivedBytesMax;
  }

  #onApplied(): void {
    const { configurations, feed } = this.#log;
    if (this.#roles.isReconfigured) this.#reconfigured(this.#driver.node!);
    if (!feed.loaded && !this.role.leader) void this.load();
    this.#membership.applied(configurations, this.commitIndex);
    this.#passBarriers();
    this.#roles.becomeReady();
  }

  /** Who is left alone by a change leads, also one that only stood in: nobody tells it so. */
  #reconfigured(node: RawNode<Payload>): void {
    this.#roles.enter(node);
    // Others may have now what is lost here. Its vote they still need: they may not have heard yet who takes part.
    if (!this.members.joint && this.#findDamage()?.votes === true)
      this.#driver.inTurn(() => this.lookForDamage());
    if (!this.#log.isAlone) return;
    this.#damage = null;
    this.#roles.follow(node);
    if (!this.role.leader) this.#driver.inTurn(takeOver);
  }

  #passBarriers(): void {
    if (this.#log.feed.loaded) this.#barriers?.applied(this.commitIndex);
  }

  async load(): Promise<Fault | null> {
    if (this.#damage !== null) return this.#damage.fault;
    try {
      await this.#log.feed.load();
    } catch (error) {
      if (this.#ended === null) this.#waiters.failed(error);
      if (!(error instanceof Fault)) throw error;
      if (error.code === "storage_failed") this.#log.feed.retryLater(() => void this.load());
      if (error.code !== "storage_damaged" || !this.#takesPart) return error;
      // A damaged state is in no list of the journal. Elected, this replica would never become ready.
      if (this.#log.isSoleVoter) this.#barriers?.failed(refusalOf(error));
      else this.#stepAside(this.#findDamage() ?? { fault: error, votes: true });
      return error;
    }
    this.#log.starts.applyLogStart();
    this.#passBarriers();
    this.#roles.becomeReady();
    return null;
  }

  /** Of a sole voter none: what is whole here is all there is, and learners get it from nobody else. */
  #findDamage(): FoundDamage | null {
    return this.#log.isSoleVoter ? null : this.#context.mending.damageOf(this.number, this.#log);
  }

  /** Others have what is not whole here: until this replica is replaced it does not lead, and votes only if it may. */
  #stepAside(damage: FoundDamage | null): void {
    if (damage === null || !this.#takesPart || (this.#damage !== null && damage.votes)) return;
    const { fault } = (this.#damage = damage);
    this.#roles.lose(fault);
    this.#waiters.failed(fault);
    this.#barriers?.failed(refusalOf(fault));
    this.#context.damaged({ logId: this.logId, identity: this.identity, fault });
  }
}
