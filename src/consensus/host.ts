// The consensus host: drives the Raft cores of all replicas of this node with one journal.
//
//   changed replicas --(end of turn)--> each: proposals, Ready --> journal.enqueue()      one flush for all of them
//                                             committed entries --> state machine
//   journal: durable --> the core's acknowledgements --> changed replicas
//
//   packets of peers --> each replica's step() ------------------------------^    messages to peers --> sender
//
// Promise: one step a replica a turn, in turn, so that a hot replica does not starve the others; a replica with nothing
// to do costs nothing. A packet for a replica that is not here creates none: the owner is told. Left to others: what
// entries mean (partition, cluster), who should be here (cluster), packets on their way (transport).

import type { RawNode } from "../../raft/index.ts";
import { assert } from "../assert.ts";
import type { SlabPool } from "../bytes/slab.ts";
import { Fault, stoppingFault } from "../errors.ts";
import type { Journal, ReplicaState } from "../journal/journal.ts";
import { Levels } from "../levels.ts";
import type { LocalReplicaId } from "../quantities.ts";
import { nextTurn, within, type World } from "../world.ts";
import { AppendQuota } from "./append-quota.ts";
import { CatchUp } from "./catch-up.ts";
import { CopyThrottle, type CopyRate } from "./copy-throttle.ts";
import { timeoutMs } from "./liveness/round-trips.ts";
import { createSuccessor, newestReplicas } from "./successor-replica.ts";
import { HostedReplica } from "./hosted-replica.ts";
import type { KnownConfiguration } from "./configuration.ts";
import { DamageReports } from "./damage-reports.ts";
import type { KeepBatches } from "./keep-records.ts";
import { asksForVote, PendingVoteRequests } from "./pending-vote-requests.ts";
import { hostMetrics } from "./host-metrics.ts";
import { controllerLogId, nodeOf, replicaOf } from "./identity.ts";
import { releaseBatches, type Payload } from "./payload.ts";
import { AgreedClock, type AgreedClockOptions } from "./liveness/agreed-clock.ts";
import { entryTimesOf } from "./liveness/entry-times.ts";
import { unfitWords } from "./liveness/node-health.ts";
import { MessageSender } from "./wire/message-sender.ts";
import { inLevel, type PacketWay } from "./wire/packet-kinds.ts";
import { decodeStatePacket, isStatePacket, partIn } from "./wire/state-packets.ts";
import { endsBeforeCommit } from "./committed-index.ts";
import { damageOf, lostTail } from "./replica-faults.ts";
import { Recollection } from "./recollection.ts";
import { nothingCounted, type ReplicaContext, type Scheduled } from "./replica-context.ts";
import type { InPacket, Lane } from "../transport/transport.ts";
import type { HasLeft, InitialMembers, DamagedReplica, LostRecords, Replica } from "./replica.ts";
import type { AwaitedLearner, ReplicaHost, StateMachine } from "./replica.ts";
import { SnapshotSchedule } from "./snapshot-schedule.ts";
import { NodeLiveness } from "./liveness/node-liveness.ts";
import { tickScope } from "./liveness/quiescence.ts";
import { decodeInitialConfiguration } from "./wire/initial-configuration.ts";
import { isInitialConfiguration } from "./wire/initial-configuration.ts";
import { LearnerWaits } from "./learner-entries.ts";
import { fetchLastCommands } from "./lost-commands.ts";
import { createLostLog, mayLackTail, restoreTail } from "./lost-tail.ts";
import { Mending } from "./mending.ts";
import { Relays } from "./relays.ts";
import { UnconfirmedTails, type UnconfirmedOutlet } from "./unconfirmed-tails.ts";
import { WantedLogs } from "./wanted-logs.ts";
import { decoderOf } from "./wire/relay-packets.ts";

/** A stop does not wait longer for writes: a disk that is full may take them much later, or never. */
const closeMsMax = 5_000;
/** Replicas served in one turn of the event loop; the others wait for the next. */
const replicasPerTurn = 256;
/** How often it is looked whether reads met damage. */
const damageMs = 500;

export interface HostOptions extends CopyRate {
  readonly world: World;
  readonly journal: Journal;
  /** This node, > 0. */
  readonly nodeId: number;
  /** What the node's program can do; left out: this one. */
  readonly levels?: Levels;
  /** How the other nodes are reached; left out: this node is alone. The owner opens it and passes its events on. */
  readonly transport?: PacketWay;
  /** Where batches that peers send are kept; wanted with a transport. */
  readonly slabs?: SlabPool;
  /** A peer speaks of a log that is not open here. The owner opens or creates it if the cluster's metadata gives that
   *  incarnation to this node; the message itself is dropped, Raft sends it again. Called at most once a second for the
   *  same (log, incarnation). */
  readonly onWanted?: (logId: string, incarnation: number) => void;
  /** Another node hears this one and is heard (again), or one of both has not been so for a second, though it may be
   *  connected. */
  readonly onReach?: (nodeId: number, reached: boolean) => void;
  readonly clock?: Pick<AgreedClockOptions, "onFault" | "note">;
  /** A wait for the learner begins. */
  readonly onAwaited?: (learner: AwaitedLearner) => void;
  /** A replay is about to pass over this entry of the metadata, which nobody has. What it throws ends the replay. */
  readonly onLostCommand?: (index: number) => void;
  /** The disk has failed a client's read, each time. */
  readonly onReadFailed?: (logId: string, detail: string) => void;
  /** Keeps records that a replica here has and its log has lost; left out: they go with the replica. */
  readonly keep?: KeepBatches;
  /** The same for records that are not known to be committed. */
  readonly unconfirmed?: UnconfirmedOutlet;
  /** Every core that starts, for those who check invariants. */
  readonly onCore?: (logId: string, incarnation: number, core: RawNode<Payload>) => void;
}

/** A host over an open journal. The caller closes the host first, then the journal. Cost: O(replicas), no I/O. */
export function createReplicaHost(options: HostOptions): Host {
  return new Host(options);
}

export class Host implements ReplicaHost {
  readonly levels: Levels;
  readonly #context: ReplicaContext;
  readonly #journal: Journal;
  readonly #links: PacketWay["links"];
  readonly #numbers = new Map<string, LocalReplicaId>();
  readonly #replicas = new Map<LocalReplicaId, HostedReplica>();
  readonly #changed = new Set<Scheduled>();
  #scheduled = false;
  /** A snapshot of some state machine is being saved; one at a time. */
  #saving = false;
  #closing: Promise<void> | null = null;
  readonly #slabs: SlabPool | null;
  #hasLeft: HasLeft = () => false;
  readonly #early = new PendingVoteRequests();
  readonly #damage: DamageReports;
  readonly #tails: UnconfirmedTails;
  readonly #wanted: WantedLogs;
  /** Replicas for which time passes. */
  readonly #ticking = new Set<Scheduled>();
  #ticks = false;
  #tickCount = 0;
  /** Damaged rows that reads had met when it was looked last. */
  #damageMet = 0;
  #looks = false;
  readonly #counters = { ...nothingCounted };

  constructor(options: HostOptions) {
    const { world, journal, nodeId } = options;
    assert(
      Number.isSafeInteger(nodeId) && nodeId > 0,
      () => `Node id must be positive, got ${nodeId}`,
    );
    const levels = options.levels ?? new Levels();
    const transport = options.transport && inLevel(options.transport, levels);
    this.levels = levels;
    this.#journal = journal;
    const catchUp = new CatchUp(new CopyThrottle(options));
    const times = entryTimesOf(journal.replicas());
    this.#links = transport?.links ?? (() => []);
    const peerIds = transport && (() => this.#links().map((link) => link.nodeId));
    const clock = new AgreedClock({ world, ...times, peerIds, ...options.clock });
    this.#damage = new DamageReports(options);
    const sender = new MessageSender(transport ?? null, catchUp);
    const onEnd = (mended: LocalReplicaId) => this.#replicas.get(mended)?.lookForDamage();
    this.#context = {
      world,
      clock,
      journal,
      levels,
      quota: new AppendQuota(journal),
      schedule: new SnapshotSchedule(),
      sender,
      mending: new Mending({ world, journal, sender, nodeId, onEnd }),
      learnerWaits: new LearnerWaits(world, options.onAwaited),
      onLostCommand: options.onLostCommand,
      onReadFailed: options.onReadFailed,
      relays: new Relays({ journal, sender, catchUp, numberOf: (id) => this.#numbers.get(id) }),
      catchUp,
      nodeId,
      liveness: transport === undefined ? null : this.#watchNodes({ ...options, transport, clock }),
      received: { bytes: 0 },
      counters: this.#counters,
      recollection: transport === undefined ? null : this.#recollect({ ...options, transport }),
      changed: (replica) => this.#onChanged(replica),
      damaged: (found) => this.#onDamaged(found),
      onCore: options.onCore ?? (() => undefined),
      ticking: (replica) => this.#tickLater(replica),
    };
    assert(
      options.transport === undefined || options.slabs !== undefined,
      "A host with a transport needs slabs for what arrives",
    );
    this.#slabs = options.slabs ?? null;
    this.#wanted = new WantedLogs(options);
    this.#tails = new UnconfirmedTails(options);
    for (const state of newestReplicas(journal)) {
      this.#numbers.set(state.logId, state.replica);
      const unsaved = state.lastIndex - state.snapshotIndex;
      if (unsaved > 0) this.#context.schedule.recovered(state.replica, unsaved);
    }
  }

  readonly ignoreCandidates = (hasLeft: HasLeft): void => void (this.#hasLeft = hasLeft);

  create(logId: string, machine: StateMachine, initialMembers?: InitialMembers): Replica {
    this.#checkOpen();
    assert(!this.#numbers.has(logId), () => `Log ${logId} is there already`);
    const mayFound = this.#context.liveness === null || logId === controllerLogId;
    assert(mayFound || initialMembers !== undefined, () => `Log ${logId} needs its members`);
    const incarnation = initialMembers?.incarnation ?? 1;
    const number = this.#journal.createReplica({ logId, incarnation });
    this.#numbers.set(logId, number);
    return this.#opened(this.#host(this.#journal.state(number), machine, initialMembers));
  }

  async open(logId: string, machine: StateMachine): Promise<Replica> {
    this.#checkOpen();
    const state = this.stored(logId);
    assert(state !== null, () => `Log ${logId} is not in the journal`);
    assert(!this.#replicas.has(state.replica), () => `Log ${logId} is open already`);
    if (mayLackTail(state)) await restoreTail(this.#context, state, machine);
    const replica = this.#host(state, machine);
    if (endsBeforeCommit(state) && !replica.damaged) {
      this.#replicas.delete(state.replica);
      throw lostTail(state);
    }
    await replica.recoverTail();
    return this.#opened(replica);
  }

  async createLost(logId: string, incarnation: number): Promise<void> {
    this.#numbers.set(logId, await createLostLog(this.#context, { logId, incarnation }));
  }

  async createClosed(logId: string, incarnation: number, known: KnownConfiguration): Promise<void> {
    this.#numbers.set(logId, await createSuccessor(this.#journal, { logId, incarnation }, known));
  }

  async fetchLastCommands(): Promise<void> {
    const state = this.stored(controllerLogId);
    if (state !== null) await fetchLastCommands(this.#context, state);
  }

  readonly awaitedLearners = () => this.#context.learnerWaits.current();

  /** The node's heartbeats were heard lately: it runs, and the path from it is open. Of this node itself: false. */
  readonly lives = (nodeId: number) => this.#context.liveness?.live(nodeId) ?? false;
  /** It lives and is connected. A connection alone says little: that of a process that stands still stays open for seconds. */
  readonly reaches = (nodeId: number) =>
    this.lives(nodeId) && this.#links().some((link) => link.nodeId === nodeId && link.connected);
  readonly peers = () => this.#context.liveness?.peers() ?? [];
  readonly bootIdOf = (nodeId: number) => this.#context.liveness?.bootIdOf(nodeId) ?? null;
  readonly isUnfit = (nodeId: number) => this.#context.liveness?.isUnfit(nodeId) === true;

  tripMs(nodeId: number): number | null {
    return this.tripBetween(this.#context.nodeId, nodeId);
  }

  tripBetween(from: number, to: number): number | null {
    return from === to ? 0 : (this.#context.liveness?.tripBetween(from, to) ?? null);
  }

  readonly logIds = (): readonly string[] => [...this.#numbers.keys()];

  stored(logId: string): ReplicaState | null {
    const number = this.#numbers.get(logId);
    return number === undefined ? null : this.#journal.state(number);
  }

  readonly incarnationOf = (logId: string) => this.stored(logId)?.incarnation ?? null;

  replica(logId: string): HostedReplica | null {
    const number = this.#numbers.get(logId);
    return number === undefined ? null : (this.#replicas.get(number) ?? null);
  }

  *led(): IterableIterator<Replica> {
    for (const replica of this.#replicas.values()) if (replica.role.leader) yield replica;
  }

  get clock(): AgreedClock {
    return this.#context.clock;
  }

  get unfit(): string | null {
    const reason = this.#context.liveness?.unfit ?? null;
    return reason === null ? null : unfitWords[reason];
  }

  onDamage(listener: (damaged: DamagedReplica) => void): () => void {
    return this.#damage.listen(listener);
  }

  /** What the transport tells: packets of the lanes control, append and bulk. The state of the links follows. */
  onPacket(packet: InPacket): void {
    if (this.#slabs === null || this.#closing !== null) return;
    const { liveness, recollection } = this.#context;
    if (liveness?.onPacket(packet) === true || recollection?.onPacket(packet) === true) return;
    if (isInitialConfiguration(packet.head)) return this.#onWelcome(packet);
    if (isStatePacket(packet)) return this.#onStatePacket(packet);
    const { nodeId } = this.#context;
    const decoded = decoderOf(packet)(packet, { nodeId, slabs: this.#slabs });
    if (!decoded.ok) return void (this.#counters.packetsRefused += 1);
    if ("source" in decoded) return this.#context.relays.take(decoded);
    const { logId, message } = decoded;
    if (asksForVote(message) && this.#hasLeft(logId, replicaOf(message.from))) return;
    const replica = this.#addressee(logId, message.to);
    // Nor does it follow at first: if it has forgotten an election, it would give the deposed leader a majority.
    const isHeld = asksForVote(message) || this.#context.recollection?.isFirstWait === true;
    const early = replica === null || (isHeld && this.#waits(replica));
    if (!early) return this.#tails.deliver(replica, message);
    this.#early.keep(logId, message, this.#context.world.monotonic());
    releaseBatches(message.entries);
  }

  onUp(nodeId: number): void {
    if (this.#closing !== null) return;
    this.#context.liveness?.onUp(nodeId);
    this.#context.recollection?.onUp(nodeId);
    this.#lookForDamageLater();
  }

  /** To be told of callers that the transport does not know; null: the node is alone. */
  get recollection(): Pick<Recollection, "onUnknown" | "onRemoved" | "isWaiting"> | null {
    return this.#context.recollection;
  }

  onBroken(nodeId: number, lane: Lane): void {
    if (lane === "append" || lane === "bulk") this.#unreachable(nodeId);
  }

  onDown(nodeId: number): void {
    this.#unreachable(nodeId);
    this.#context.liveness?.onDown(nodeId);
  }

  async setAside(logId: string, lost: LostRecords): Promise<void> {
    const state = this.stored(logId);
    if (state !== null) await this.#damage.outlived(state, this.#replicas.get(state.replica), lost);
  }

  readonly unkept = () => this.#damage.unkept();
  readonly keepUnconfirmed = (log: ReplicaState, index: number) => this.#tails.keep(log, index);

  async remove(logId: string): Promise<void> {
    const number = this.#numbers.get(logId);
    if (number === undefined) return;
    this.#numbers.delete(logId);
    const replica = this.#replicas.get(number);
    const detail = `Partition ${logId} was deleted`;
    replica?.end(new Fault("unknown_topic_or_partition", detail));
    await replica?.settled();
    await this.#damage.ended(logId);
    this.#replicas.delete(number);
    this.#context.schedule.forget(number);
    await this.#journal.drop(number);
    this.#context.recollection?.removed(number);
  }

  async replace(logId: string, machine: StateMachine, incarnation: number): Promise<Replica> {
    const number = await createSuccessor(this.#journal, { logId, incarnation });
    await this.remove(logId);
    this.#checkOpen();
    this.#numbers.set(logId, number);
    return this.#opened(this.#host(this.#journal.state(number), machine));
  }

  /** Takes no more appends, lets what is under way settle, saves the states so that the next start replays nothing. */
  close(): Promise<void> {
    this.#closing ??= this.#close();
    return this.#closing;
  }

  metrics(): Readonly<Record<string, number>> {
    return {
      ...hostMetrics(this.#context, this.#replicas.values()),
      consensus_replicas_ticking: this.#ticking.size,
      clock_ahead_seconds: this.clock.aheadMs / 1_000,
      clock_fault: this.clock.fault === null ? 0 : 1,
      ...this.#context.liveness?.metrics(),
    };
  }

  #host(
    state: ReplicaState,
    machine: StateMachine,
    initialMembers?: InitialMembers,
  ): HostedReplica {
    const { replica: number, logId } = state;
    const replica = new HostedReplica(
      this.#context,
      { number, logId },
      { machine, initialMembers },
    );
    this.#replicas.set(number, replica);
    return replica;
  }

  /** A question for its vote came before the replica was open, or may vote. */
  #opened(replica: HostedReplica): HostedReplica {
    if (this.#waits(replica)) return replica;
    const now = this.#context.world.monotonic();
    const vote = this.#early.take(replica.logId, replica.raftId, now);
    if (vote !== null) replica.receive(vote);
    return replica;
  }

  #waits({ number }: HostedReplica): boolean {
    return this.#context.recollection?.waits(number) === true;
  }

  #recollect(options: HostOptions & { readonly transport: PacketWay }): Recollection {
    return new Recollection({
      ...options,
      levels: this.levels,
      incarnationOf: (logId) => this.incarnationOf(logId),
      onGreeted: () => {
        for (const replica of this.#replicas.values()) this.#opened(replica);
        this.#context.liveness?.look();
      },
      onForgotten: (states) => {
        for (const state of states) this.#forgotten(state);
      },
    });
  }

  /** A replica that is not open is damaged all the same. */
  #forgotten(state: ReplicaState): void {
    const { logId, incarnation } = state;
    const replica = this.#replicas.get(state.replica);
    if (replica !== undefined) return replica.lookForDamage();
    const identity = { nodeId: this.#context.nodeId, incarnation };
    const { fault } = damageOf(this.#context, state.replica)!;
    this.#damage.found({ logId, identity, fault }, null);
  }

  #onStatePacket(packet: InPacket): void {
    const { nodeId, mending } = this.#context;
    const mark = decodeStatePacket(packet, nodeId);
    if (!mark.ok) return void (this.#counters.packetsRefused += 1);
    const part = partIn(packet, mark);
    if (mark.of !== "range") this.#addressee(mark.logId, mark.to)?.onState(mark, part);
    else if (part === null) void mending.answer(mark, this.#numbers.get(mark.logId));
    else mending.take(mark, part);
  }

  #onWelcome({ from, head }: InPacket): void {
    const welcome = decodeInitialConfiguration(head);
    if (welcome === null || nodeOf(welcome.from) !== from) this.#counters.packetsRefused += 1;
    else this.#addressee(welcome.logId, welcome.to)?.welcome(welcome);
  }

  /** The replica that a peer means; null: it is not here, and nothing is created for being asked for. */
  #addressee(logId: string, raftId: number): HostedReplica | null {
    const replica = this.replica(logId);
    if (replica?.raftId === raftId) return replica;
    this.#counters.unknownReplicas += 1;
    // A former incarnation of what is here: its sender has not heard yet that it was removed.
    if (replica === null || replica.raftId < raftId) this.#wanted.tell(logId, raftId);
    // A new one is created at once.
    const opened = this.replica(logId);
    return opened?.raftId === raftId ? opened : null;
  }

  #onDamaged(found: DamagedReplica): void {
    const replica = this.replica(found.logId);
    const isHere = replica?.identity === found.identity;
    this.#damage.found(found, isHere ? replica : null);
  }

  #unreachable(nodeId: number): void {
    for (const replica of this.#replicas.values()) replica.unreachable(nodeId);
  }

  /** What a read found damaged takes its replica out, where it has peers. */
  #lookForDamageLater(): void {
    if (this.#looks || this.#closing !== null) return;
    this.#looks = true;
    this.#context.world.setTimer(damageMs, () => {
      this.#looks = false;
      this.#lookForDamage();
      this.#lookForDamageLater();
    });
  }

  #lookForDamage(): void {
    const { damaged_rows_met: met = 0 } = this.#journal.metrics();
    for (const one of this.#replicas.values()) if (one.damaged) void one.mend();
    if (met === this.#damageMet) return;
    this.#damageMet = met;
    for (const replica of this.#replicas.values()) replica.lookForDamage();
  }

  #watchNodes(
    options: Omit<HostOptions, "transport"> & {
      readonly transport: PacketWay;
      readonly clock: AgreedClock;
    },
  ): NodeLiveness<HostedReplica> {
    return new NodeLiveness({
      ...options,
      health: () => options.journal.health(),
      find: (logId, raftId) => this.#addressee(logId, raftId),
      open: (logId) => this.replica(logId),
      all: () => this.#replicas.values(),
      onReach: options.onReach ?? (() => undefined),
    });
  }

  #tickLater(replica: Scheduled): void {
    this.#ticking.add(replica);
    if (this.#ticks || this.#closing !== null) return;
    this.#ticks = true;
    const tickMs = timeoutMs("tick", this.#context.liveness?.longestTripMs);
    this.#context.world.setTimer(tickMs, () => {
      this.#ticks = false;
      this.#tick();
    });
  }

  /** After a stall once, not as often as was missed: what has arrived meanwhile is stepped first. */
  #tick(): void {
    if (this.#closing !== null) return;
    const scope = tickScope(this.#tickCount++, this.#ticking.size);
    for (const replica of this.#ticking) if (!replica.tick(scope)) this.#ticking.delete(replica);
    const [some] = this.#ticking;
    if (some !== undefined) this.#tickLater(some);
  }

  #onChanged(replica: Scheduled): void {
    this.#changed.add(replica);
    if (this.#scheduled) return;
    this.#scheduled = true;
    this.#context.world.defer(() => this.#turn());
  }

  #turn(): void {
    this.#scheduled = false;
    this.#counters.turns += 1;
    const changed = [...this.#changed];
    this.#changed.clear();
    // Those that must wait come before any that asks again.
    for (const replica of changed.splice(replicasPerTurn)) this.#onChanged(replica);
    for (const replica of changed) if (replica.turn()) this.#onChanged(replica);
    this.#saveDue();
  }

  #saveDue(): void {
    if (this.#saving || this.#closing !== null) return;
    const number = this.#context.schedule.due();
    if (number === null) return;
    const replica = this.#replicas.get(number);
    if (replica === undefined) this.#context.schedule.forget(number);
    else this.#save(replica);
  }

  /** A snapshot that cannot be saved is not retried before the replica has written as much again. */
  #save(replica: HostedReplica): void {
    this.#saving = true;
    replica.states
      .save()
      .then(
        () => void (this.#counters.snapshotsSaved += 1),
        () => {
          this.#counters.snapshotsFailed += 1;
          this.#context.schedule.saving(replica.number);
        },
      )
      .finally(() => {
        this.#saving = false;
        this.#saveDue();
      });
  }

  async #close(): Promise<void> {
    this.#context.quota.close();
    this.clock.close();
    this.#damage.close();
    const replicas = [...this.#replicas.values()];
    await within(this.#context.world, closeMsMax, this.#drain(replicas));
    this.#context.liveness?.stop();
    this.#context.recollection?.stop();
    for (const replica of replicas) replica.end(stoppingFault());
  }

  async #drain(replicas: readonly HostedReplica[]): Promise<void> {
    for (const replica of replicas) {
      while (!replica.idle) {
        await replica.settled();
        await nextTurn(this.#context.world);
      }
    }
    // Best effort: what is not saved is replayed at the next start. Who was removed meanwhile has left the journal.
    const unsaved = replicas.filter((one) => this.#replicas.has(one.number) && one.states.unsaved);
    await Promise.allSettled(unsaved.map(({ states }) => states.save()));
  }

  /** Peers are still heard, and may ask for a log that was never opened. */
  #checkOpen(): void {
    if (this.#closing !== null) throw stoppingFault();
  }
}
