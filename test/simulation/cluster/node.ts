// One simulated node: a disk that stays, and one process after the other that runs on it: the real journal, host and
// partitions, over the network in memory.
//
//   down --start()--> [journal opens, host, partitions] --up--> ... --crash()--> down
//
// Promise: what a process knew dies with it; its packets, timers and writes never act again. While paused it hears and
// does nothing. Groups are created and removed as the placement says, as the controller's commands would. Left to
// others: what happens to it (nemesis.ts), what must hold (the watchers).

import { keepOf } from "../../../src/broker/retention.ts";
import { createReplicaHost, type Host } from "../../../src/consensus/host.ts";
import { packetKinds } from "../../../src/consensus/wire/packet-kinds.ts";
import type {
  InitialMembers,
  MembersTarget,
  Replica,
  ReplicaHost,
  StateMachine,
} from "../../../src/consensus/replica.ts";
import { nextStep } from "../../../src/cluster/reconfiguration-step.ts";
import type { HostedReplica } from "../../../src/consensus/hosted-replica.ts";
import { raftIdOf, type ReplicaIdentity } from "../../../src/consensus/identity.ts";
import type { UnconfirmedOutlet } from "../../../src/consensus/unconfirmed-tails.ts";
import type { SlabPool } from "../../../src/bytes/slab.ts";
import { Fault } from "../../../src/errors.ts";
import { cleanReplica } from "../../../src/consensus/replica-cleaning.ts";
import type { CleaningPolicy, Journal, ReplicaState } from "../../../src/journal/journal.ts";
import {
  createPartition,
  openPartition,
  type Partition,
} from "../../../src/partition/partition.ts";
import type { RecordMachine } from "../../../src/partition/record-machine.ts";
import { sleep, type World } from "../../../src/world.ts";
import type { MemoryNetwork } from "../../../src/transport/memory-network.ts";
import type { MemoryTransport } from "../../../src/transport/memory-transport.ts";
import type { InPacket } from "../../../src/transport/transport.ts";
import { DurableLog } from "./durable-log.ts";
import { Interruptions } from "./interruptions.ts";
import { loneLogId, type LoneLog } from "./lone-log.ts";
import type { Losses } from "./losses.ts";
import type { GroupInvariants } from "./group-invariants.ts";
import { NodeDisk } from "./node-disk.ts";
import type { Placement } from "./placement.ts";
import { ProcessWorld, type Clock, type VirtualTime } from "../../world/virtual-time.ts";
import type { Upgrade } from "./upgrade.ts";
import { Violation } from "./violation.ts";
import { watchCore } from "./watch-core.ts";
import { watchJournal } from "./watch-journal.ts";
import { watchMachine, type WatchedMachine } from "./watch-machine.ts";
import type { Stream } from "../../world/random.ts";

/** How long the copy of an unconfirmed tail takes. The longest outlasts an election. */
const tailCopyMs = [1, 5, 20, 1_500];

export interface Group {
  readonly placement: Placement;
  readonly invariants: GroupInvariants;
  /** What its records mean; left out: nothing. */
  readonly records?: (on: { readonly world: World; readonly slabs: SlabPool }) => RecordMachine;
}

export interface NodeParts {
  readonly time: VirtualTime;
  readonly network: MemoryNetwork;
  readonly random: Stream;
  readonly clock: Clock;
  readonly disk: NodeDisk;
  readonly logs: ReadonlyMap<string, Group>;
  /** Ids of all nodes that take part now. */
  readonly nodeIds: () => readonly number[];
  readonly trace: (line: string) => void;
  readonly losses: Losses;
  readonly upgrade: Upgrade;
  readonly lone: LoneLog | null;
  /** As Scenario.ballastBytes. */
  readonly ballastBytes: number;
  readonly copiesTails: boolean;
  /** Something that must never happen, found where nobody could catch it. */
  readonly fail: (error: unknown) => void;
}

interface Hosted {
  readonly partition: Partition;
  readonly replica: Replica;
  readonly machine: WatchedMachine;
  highWatermark: number;
}

/** One process. */
interface Life {
  readonly world: ProcessWorld;
  readonly transport: MemoryTransport;
  /** Null until the journal is open. */
  journal: Journal | null;
  interruptions: Interruptions | null;
  host: Host | null;
  readonly hosted: Map<string, Hosted>;
  /** Its host takes nothing more. */
  stopping: boolean;
  /** Settles with null when the process dies. */
  readonly dead: Promise<null>;
  readonly die: () => void;
}

export class SimulatedNode {
  readonly id: number;
  readonly #parts: NodeParts;
  #life: Life | null = null;
  /** Groups that are being opened, created or removed. */
  readonly #busy = new Set<string>();
  starts = 0;
  /** Copies of compacted logs that its journal was asked to install. */
  copies = 0;
  /** Appends that came through another replica than their leader. */
  relayed = 0;

  constructor(id: number, parts: NodeParts) {
    this.id = id;
    this.#parts = parts;
  }

  get up(): boolean {
    return this.#life !== null;
  }

  get paused(): boolean {
    return this.#life?.world.paused === true;
  }

  get disk(): NodeDisk {
    return this.#parts.disk;
  }

  get clock(): Clock {
    return this.#parts.clock;
  }

  /** False while no journal is open. */
  get hasEntries(): boolean {
    return [...(this.#life?.journal?.replicas() ?? [])].some(({ lastTime }) => lastTime > 0);
  }

  /** Null while no journal is open. */
  get interruptions(): Interruptions | null {
    return this.#life?.interruptions ?? null;
  }

  /** Null while the node is down, or not a member, or still opening it. */
  partition(logId: string): Partition | null {
    return this.#life?.hosted.get(logId)?.partition ?? null;
  }

  replica(logId: string): Replica | null {
    return this.#life?.hosted.get(logId)?.replica ?? null;
  }

  machine(logId: string): WatchedMachine | null {
    return this.#life?.hosted.get(logId)?.machine ?? null;
  }

  /** Settles with null when the process dies first. */
  alive<T>(answer: T | Promise<T>): Promise<T | null> {
    return Promise.race([answer, this.#life?.dead ?? null]);
  }

  start(): void {
    if (this.#life !== null) return;
    this.starts += 1;
    const { time, random, clock, network } = this.#parts;
    const world = new ProcessWorld(time, random, clock);
    const { promise: dead, resolve } = Promise.withResolvers<null>();
    const transport = network.transport(this.id);
    const life: Life = {
      world,
      transport,
      journal: null,
      interruptions: null,
      host: null,
      hosted: new Map(),
      stopping: false,
      dead,
      die: () => resolve(null),
    };
    this.#life = life;
    this.#busy.clear();
    this.#boot(life).catch((error: unknown) => this.#failed(life, error));
  }

  crash(kind: "process" | "power"): void {
    const life = this.#life;
    if (life === null) return;
    this.#life = null;
    life.world.kill();
    this.#parts.network.kill(this.id);
    this.disk.crash(kind);
    life.die();
  }

  /** A clean stop: drains, saves, writes its mark; killed when it takes too long. */
  async stop(): Promise<void> {
    const life = this.#life;
    if (life?.host == null || life.journal === null) return this.crash("process");
    const { host, journal } = life;
    life.stopping = true;
    const closed = host.close().then(() => journal.close());
    const { time } = this.#parts;
    await Promise.race([closed.catch(() => undefined), time.sleep(10_000), life.dead]);
    if (this.#life === life) this.crash("process");
  }

  pause(): void {
    this.#life?.world.pause();
  }

  resume(): void {
    this.#life?.world.resume();
  }

  /** The cluster's members changed. */
  peersChanged(): void {
    this.#life?.transport.setPeers(this.#peers());
  }

  /** Creates and removes replicas as the placement says; works toward the target where this node leads. */
  reconcile(): void {
    const life = this.#life;
    if (life?.host == null || life.stopping || life.world.paused) return;
    for (const [logId, group] of this.#parts.logs) {
      if (!this.#busy.has(logId)) this.#reconcileGroup(life, logId, group);
    }
    for (const { replica } of life.hosted.values()) checkFoldIsKept(life.journal!, replica);
  }

  /** A round of the broker's retention, for what this node leads, but for the log that is `compacted`. */
  retain(settings: Parameters<typeof keepOf>[0], compacted?: string): void {
    const life = this.#life;
    if (life?.host == null || life.stopping || life.world.paused) return;
    const keep = keepOf(settings, life.host.clock);
    if (keep === null) return;
    for (const { partition, replica } of life.hosted.values())
      if (replica.ready && replica.logId !== compacted) void partition.applyRetention(keep);
  }

  /** As after megabytes of records: damage is mended only where no replay needs it. */
  saveStates(): void {
    const life = this.#life;
    if (life === null || life.stopping || life.world.paused) return;
    for (const { replica } of life.hosted.values()) replica.states.save().catch(() => undefined);
  }

  /** A pass of the broker's compaction over a partition of this process. */
  async clean(
    partition: Partition,
    policy: Omit<CleaningPolicy, "now" | "stableOffset">,
  ): Promise<void> {
    const { host, journal, stopping } = this.#life!;
    await partition.replica.load();
    if (stopping || this.partition(partition.logId) !== partition) return;
    const at = { now: host!.clock.now(), ...partition.settled() };
    await cleanReplica(journal!, partition.replica, { ...policy, ...at });
  }

  /** Null: the partition is no longer this process's. */
  stored(partition: Partition): ReplicaState | null {
    const isHere = this.partition(partition.logId) === partition;
    return isHere ? this.#life!.journal!.state(partition.number) : null;
  }

  /** What must hold of everything that this process shows. */
  check(): void {
    if (this.#life === null) return;
    for (const hosted of this.#life.hosted.values()) {
      const { replica } = hosted;
      if (replica.highWatermark === hosted.highWatermark) continue;
      const { logId, highWatermark, commitIndex } = replica;
      if (highWatermark < hosted.highWatermark) {
        const detail = `${logId} on node ${this.id}: ${hosted.highWatermark} to ${highWatermark}`;
        throw new Violation("high watermark", detail);
      }
      hosted.highWatermark = highWatermark;
      const { log } = this.#parts.logs.get(logId)!.invariants;
      // It may hold what the group has lost since.
      if (log.isParted) continue;
      // A log that begins behind a snapshot begins where records were deleted, perhaps in the midst of an entry.
      const begins = highWatermark === replica.logStart.offset;
      const known = log.nextOffsetAt(begins ? log.applied : commitIndex);
      if (commitIndex > log.last || (known !== undefined && known < highWatermark)) {
        const detail = `${logId} on node ${this.id} shows ${highWatermark}, committed at ${commitIndex} is ${known}`;
        throw new Violation("high watermark", detail);
      }
    }
  }

  async #boot(life: Life): Promise<void> {
    const { time, logs, disk, upgrade, lone } = this.#parts;
    const levels = upgrade.levelsOf(this.id);
    const journal = await disk.open(life.world);
    if (!life.world.alive) return;
    watchJournal(journal, ({ replica, copy }) => {
      if (copy !== undefined) this.copies += 1;
      const { logId, incarnation } = journal.state(replica);
      return this.#durable(logId, incarnation);
    });
    for (const state of journal.replicas()) {
      const { logId, incarnation } = state;
      this.#durable(logId, incarnation)?.recovered(state, {
        termOf: (index) => journal.term(state.replica, index as typeof state.lastIndex),
        harmed: disk.harmed(logId, incarnation),
        wentBack: disk.wentBack,
        lostUnsynced: disk.lostUnsynced,
      });
      if (disk.lostUnsynced) logs.get(logId)!.invariants.lostUnsynced(state);
    }
    if (disk.wentBack) lone?.forget();
    disk.wentBack = false;
    disk.lostUnsynced = false;
    life.journal = journal;
    life.interruptions = new Interruptions(journal);
    const host = createReplicaHost({
      world: life.world,
      journal,
      nodeId: this.id,
      transport: life.transport,
      slabs: disk.slabs,
      levels,
      ...(this.#parts.copiesTails && { unconfirmed: this.#unconfirmedOutlet(life) }),
      onWanted: () => void time.after(0, () => this.reconcile(), life.world),
      onCore: (logId, incarnation, raw) => {
        if (logId === loneLogId) return;
        this.#durable(logId, incarnation)!.started(raw.core.log.committed);
        watchCore(raw, logs.get(logId)!.invariants);
      },
    });
    host.clock.countBy(String);
    // Of other nodes, too: a leader notices who has lost what it had acknowledged.
    host.onDamage(({ logId, identity, fault }) => this.#renew(logId, identity, fault.message));
    life.host = host;
    await life.transport.open(this.#heldWhilePaused(life, host));
    life.transport.setPeers(this.#peers());
    this.reconcile();
    const rest = (ms: number) => sleep(life.world, ms).then(() => !life.stopping);
    if (!life.stopping)
      await lone?.run({ host, journal, slabs: disk.slabs, nodeId: this.id }, rest);
  }

  /** Keeps nothing: what is simulated is that a leader's messages are dropped or held back meanwhile. */
  #unconfirmedOutlet({ world }: Life): UnconfirmedOutlet {
    const { trace, fail } = this.#parts;
    return {
      keep: async ({ logId, offset }) => {
        trace(`n${this.id} copies the unconfirmed tail of ${logId} from ${offset}`);
        await sleep(world, tailCopyMs[offset % tailCopyMs.length]);
        return "nowhere";
      },
      onFailed: (logId, thrown) => {
        trace(`n${this.id} cannot copy the tail of ${logId}: ${String(thrown)}`);
        if (!(thrown instanceof Fault)) fail(thrown);
      },
    };
  }

  /** A process that is stopped finds its packets in the socket when it goes on. */
  #heldWhilePaused(life: Life, host: Host) {
    const { world } = life;
    return {
      onPacket: (packet: InPacket) => {
        this.#parts.upgrade.check(this.id, packet);
        if (packet.head[0] === packetKinds.relayed) this.relayed += 1;
        if (!world.paused) return host.onPacket(packet);
        const copy = { ...packet, head: packet.head.slice(), body: packet.body.slice() };
        world.act(() => host.onPacket(copy));
      },
      onUp: (nodeId: number) => world.act(() => host.onUp(nodeId)),
      onBroken: (nodeId: number, lane: InPacket["lane"]) =>
        world.act(() => host.onBroken(nodeId, lane)),
      onDown: (nodeId: number) => world.act(() => host.onDown(nodeId)),
    };
  }

  #peers() {
    const { nodeIds } = this.#parts;
    return nodeIds().map((nodeId) => ({ nodeId, host: "memory", port: nodeId }));
  }

  #durable(logId: string, incarnation: number): DurableLog | null {
    const group = this.#parts.logs.get(logId);
    const raftId = raftIdOf({ nodeId: this.id, incarnation });
    return group?.invariants.disk(raftId, this.disk.lineage) ?? null;
  }

  #reconcileGroup(life: Life, logId: string, { placement }: Group): void {
    const incarnation = placement.incarnationOn(this.id);
    const hosted = life.hosted.get(logId);
    if (hosted !== undefined) {
      if (hosted.replica.identity.incarnation !== incarnation) this.#remove(life, logId);
      else if (isDamaged(hosted.replica))
        this.#renew(logId, hosted.replica.identity, wordsOf(life.journal!, hosted.replica));
      else void this.#approach(hosted.replica, placement);
    } else if (life.host!.logIds().includes(logId)) {
      this.#open(life, logId, incarnation);
    } else if (incarnation !== undefined) this.#create(life, logId);
  }

  #create(life: Life, logId: string): void {
    const options = this.#options(life, logId);
    this.#parts.trace(`n${this.id} creates ${logId}`);
    life.hosted.set(logId, options.hosted(createPartition(options)));
  }

  #open(life: Life, logId: string, incarnation: number | undefined): void {
    if (life.host!.incarnationOf(logId) !== incarnation) return this.#remove(life, logId);
    this.#busy.add(logId);
    void this.#opened(life, logId);
  }

  async #opened(life: Life, logId: string): Promise<void> {
    const options = this.#options(life, logId);
    try {
      const partition = await openPartition(options);
      if (this.#life === life) life.hosted.set(logId, options.hosted(partition));
    } catch (error) {
      if (this.#life === life) this.#cannotOpen(logId, error);
    }
    if (this.#life === life) this.#busy.delete(logId);
  }

  /** What was damaged is lost: another replica takes its place on its node. */
  #renew(logId: string, identity: ReplicaIdentity, why: string): void {
    const { trace, fail, losses, logs } = this.#parts;
    trace(`n${identity.nodeId} is damaged in ${logId}`);
    try {
      losses.excuse(logId, identity, why);
    } catch (error) {
      fail(error);
    }
    logs.get(logId)!.placement.renew(identity);
  }

  #cannotOpen(logId: string, error: unknown): void {
    this.#parts.trace(`n${this.id} cannot open ${logId}: ${String(error)}`);
    if (!(error instanceof Fault)) return this.#parts.fail(error);
    if (error.code !== "storage_damaged") return;
    const { placement } = this.#parts.logs.get(logId)!;
    const identity = { nodeId: this.id, incarnation: placement.incarnationOn(this.id)! };
    this.#renew(logId, identity, error.message);
  }

  #remove(life: Life, logId: string): void {
    this.#busy.add(logId);
    life.hosted.delete(logId);
    this.#parts.trace(`n${this.id} removes ${logId}`);
    void this.#removed(life, logId);
  }

  async #removed(life: Life, logId: string): Promise<void> {
    try {
      await life.host!.remove(logId);
    } catch (error) {
      this.#parts.trace(`n${this.id} cannot remove ${logId}: ${String(error)}`);
    }
    if (this.#life === life) this.#busy.delete(logId);
  }

  /** What the real reconciler does for the logs that its node leads. */
  async #approach(replica: Replica, placement: Placement): Promise<void> {
    const { logId, members, identity: self, commitIndex: floor } = replica;
    if (!replica.ready || members.joint) return;
    const life = this.#life;
    this.#busy.add(logId);
    const known = await replica.confirmMembers();
    if (this.#life !== life) return;
    this.#busy.delete(logId);
    if (!known.ok || !replica.ready || replica.members !== members) return;
    placement.settled(members, this.#parts.nodeIds());
    const progress = replica.progress();
    const { target } = placement;
    const step = nextStep({ self, members, progress, target, floor, oneANode: true });
    if (step.kind === "handOver") void replica.transferLeadership(step.toNode);
    if (step.kind !== "change") return;
    this.#busy.add(logId);
    const wanted = `${key(step.target.voters)}+${key(step.target.learners)}`;
    this.#parts.trace(`n${this.id} changes ${logId} to ${wanted}`);
    void this.#changed(replica, step.target);
  }

  async #changed(replica: Replica, target: MembersTarget): Promise<void> {
    const life = this.#life;
    const { logId } = replica;
    try {
      const done = await replica.changeMembers(target);
      this.#parts.trace(`n${this.id} changed ${logId}: ${done.ok ? "ok" : done.code}`);
    } catch (error) {
      this.#parts.fail(error);
    }
    if (this.#life === life) this.#busy.delete(logId);
  }

  /** For createPartition() and openPartition(): the host, which gives the replica its initialMembers and watches its
   *  machine. */
  #options(life: Life, logId: string) {
    const { placement, invariants } = this.#parts.logs.get(logId)!;
    const host = life.host!;
    const incarnation = placement.incarnationOn(this.id) ?? 0;
    const born = placement.isBorn({ nodeId: this.id, incarnation });
    const initialMembers: InitialMembers = { incarnation, voters: born ? placement.born : [] };
    let noted: { machine: WatchedMachine; replica: Replica } | null = null;
    const watch = (machine: StateMachine): WatchedMachine =>
      watchMachine(`${logId} #${raftIdOf({ nodeId: this.id, incarnation })}`, machine, {
        log: invariants.log,
        ballastBytes: this.#parts.ballastBytes,
      });
    const watching = {
      create: (_groupId: string, inner: StateMachine) => {
        const machine = watch(inner);
        const replica = host.create(logId, machine, initialMembers);
        noted = { machine, replica };
        return replica;
      },
      open: async (_groupId: string, inner: StateMachine) => {
        const machine = watch(inner);
        const replica = await host.open(logId, machine);
        noted = { machine, replica };
        return replica;
      },
    };
    const hosted = (partition: Partition): Hosted => ({ partition, ...noted!, highWatermark: 0 });
    const options = { host: watching as unknown as ReplicaHost, journal: life.journal! };
    const { slabs } = this.disk;
    const records = this.#parts.logs.get(logId)!.records?.({ world: life.world, slabs });
    return { ...options, slabs, logId, records, hosted };
  }

  #failed(life: Life, error: unknown): void {
    if (this.#life !== life) return;
    // A disk that refuses the barrier: the process ends, and is started again.
    this.#parts.trace(`n${this.id} cannot start: ${String(error)}`);
    if (!(error instanceof Fault)) return this.#parts.fail(error);
    this.crash("process");
  }
}

/** What stood below the log start is in a snapshot that is durable. */
function checkFoldIsKept(journal: Journal, { logId, number }: Replica): void {
  const { logStart, snapshotIndex } = journal.state(number);
  if (snapshotIndex >= logStart.index - 1) return;
  const detail = `log of ${logId} starts at ${logStart.index}, its fold is saved at ${snapshotIndex}`;
  throw new Violation("fold", detail);
}

function isDamaged(replica: Replica): boolean {
  return (replica as HostedReplica).damaged;
}

function wordsOf(journal: Journal, { number }: Replica): string {
  const { damage } = journal.state(number);
  return damage.map(({ file, detail }) => `${detail} (${file})`).join("; ") || "its log is shorter";
}

function key(ids: readonly ReplicaIdentity[]): string {
  return ids
    .map(raftIdOf)
    .sort((a, b) => a - b)
    .join();
}
