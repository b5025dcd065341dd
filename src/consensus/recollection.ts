// The replicas that this node found on its disk when it started, and what its peers know better
// (liveness/disk-memory.ts).
//
//   found --> peers have answered, or a second has passed: they take part
//         --> a peer remembers that the disk had more: those whose vote could do harm are damaged, and replaced
//
// The disk's generation is read from the metadata's replica, which every loss marks and every new disk gets anew: twice its
// incarnation, and one more while it is marked.
//
// Harm takes three voters: with two the other has everything that was committed, and nobody is elected without it; a
// sole voter has nobody who could take its place, and goes on. Whether a partition's learner has become one of three
// voters, the metadata alone can tell (cluster/quarantine.ts). Promise: a replica that was made
// since the start is not concerned; a damaged one is so after every later start too, when that peer may be gone. Left
// to others: replacing (cluster).

import type { Journal, ReplicaState } from "../journal/journal.ts";
import type { Levels } from "../levels.ts";
import type { LocalReplicaId } from "../quantities.ts";
import type { InPacket } from "../transport/transport.ts";
import type { World } from "../world.ts";
import { decodeConfiguration } from "./configuration.ts";
import { asSoleVoter } from "./configurations.ts";
import { controllerLogId, raftIdOf } from "./identity.ts";
import { DiskMemory } from "./liveness/disk-memory.ts";
import { isReach } from "./liveness/reach.ts";
import type { PacketWay } from "./wire/packet-kinds.ts";

export interface RecollectionParts {
  readonly world: World;
  readonly journal: Journal;
  readonly nodeId: number;
  readonly transport: PacketWay;
  readonly levels: Levels;
  /** Of the log's replica here; a successor counts once it is durable. Null: there is none now. */
  readonly incarnationOf: (logId: string) => number | null;
  /** These are damaged now. */
  readonly onForgotten: (states: readonly ReplicaState[]) => void;
  /** Replicas may vote that had to wait. */
  readonly onGreeted: () => void;
}

export const hasLostVote = (stored: ReplicaState | null): boolean =>
  stored?.damage.some(({ index }) => index === null) === true;

export class Recollection {
  readonly #parts: RecollectionParts;
  readonly #disks: DiskMemory;
  readonly #found: Set<LocalReplicaId>;
  /** Damaged by the word of a peer. */
  readonly #forgotten = new Set<LocalReplicaId>();
  /** Each loss that was heard of is on the disk. */
  #noted: Promise<unknown> = Promise.resolve();
  /** The disk's. It only grows. */
  #generation = 0;

  constructor(parts: RecollectionParts) {
    const { world, journal, transport, levels, incarnationOf, onGreeted } = parts;
    this.#parts = parts;
    this.#found = new Set([...journal.replicas()].map(({ replica }) => replica));
    const found = this.#raiseGeneration(this.#foundGeneration());
    this.#disks = new DiskMemory({
      world,
      transport,
      levels,
      generation: () => {
        const durable = this.#raiseGeneration(2 * (incarnationOf(controllerLogId) ?? 0));
        return { found, durable };
      },
      reach: () => journal.reach,
      holds: this.#found.size > 0,
      onLoss: (nodeId) => this.#onLoss(nodeId),
      onGreeted,
    });
  }

  /** A warning may still come. */
  get isWaiting(): boolean {
    return this.#disks.waits;
  }

  /** The wait has lasted since the start. A later one holds up votes alone: a leader that was answered once does not repeat
   *  its commit index. */
  get isFirstWait(): boolean {
    return this.#disks.waits && !this.#disks.wasGreeted;
  }

  /** The replica may not vote or campaign yet. */
  waits(replica: LocalReplicaId): boolean {
    return this.#disks.waits && this.#mayHaveForgotten(replica);
  }

  /** The replica is from before the start, and could do harm if that was an older copy: no warning proves nothing. */
  #mayHaveForgotten(replica: LocalReplicaId): boolean {
    return this.#found.has(replica) && this.#mayHarm(replica);
  }

  /** It may have forgotten an election, and could win it again where another replica has entries of that term. So can the sole voter
   *  of a partition with learners. The metadata's compares its log with theirs first (cluster/older-metadata.ts). */
  mayRepeatTerm(replica: LocalReplicaId): boolean {
    if (!this.#found.has(replica)) return false;
    const state = this.#parts.journal.state(replica);
    const learners = asSoleVoter(state, this.#parts.nodeId)?.state.learners ?? [];
    return this.#mayHarm(replica) || (learners.length > 0 && state.logId !== controllerLogId);
  }

  /** The replica is gone from the disk. */
  removed(replica: LocalReplicaId): void {
    this.#found.delete(replica);
  }

  onUp(nodeId: number): void {
    this.#disks.onUp(nodeId);
  }

  onUnknown(nodeId: number): void {
    this.#disks.onUnknown(nodeId);
  }

  onRemoved(nodeId: number): void {
    this.#disks.onRemoved(nodeId);
  }

  /** True when the packet was meant for this. */
  onPacket(packet: InPacket): boolean {
    if (!isReach(packet.head)) return false;
    this.#disks.onPacket(packet);
    return true;
  }

  stop(): void {
    this.#disks.stop();
  }

  #onLoss(nodeId: number): void {
    const { journal, onForgotten } = this.#parts;
    const states = [...journal.replicas()]
      .filter(({ replica }) => this.#found.has(replica) && !this.#forgotten.has(replica))
      .filter(({ replica }) => this.#mayHarm(replica));
    const notes = states.map(({ replica }) => {
      this.#forgotten.add(replica);
      return journal.noteLoss(replica, forgot(nodeId));
    });
    this.#noted = Promise.all([this.#noted, ...notes]);
    // The peers may forget what the disk tells from now on. At a later start they would blame the replicas that have taken
    // the places of the lost ones (cluster simulator: spread damage).
    this.#noted.then(
      () => this.#onNoted(),
      () => undefined,
    );
    onForgotten(states);
  }

  #onNoted(): void {
    this.#raiseGeneration(this.#foundGeneration());
    this.#disks.settled();
  }

  #raiseGeneration(generation: number): number {
    this.#generation = Math.max(this.#generation, generation);
    return this.#generation;
  }

  /** Of the metadata's replica that was found at the start, as it is now; 0: there is none. Cost: O(replicas). */
  #foundGeneration(): number {
    const generations = [...this.#parts.journal.replicas()]
      .filter(({ replica, logId }) => logId === controllerLogId && this.#found.has(replica))
      .map((state) => 2 * state.incarnation + Number(hasLostVote(state)));
    return Math.max(0, ...generations);
  }

  /** One of three voters or more, as far as it knows. */
  #mayHarm(replica: LocalReplicaId): boolean {
    const { journal, nodeId } = this.#parts;
    const { configuration, incarnation, logId } = journal.state(replica);
    if (configuration === null) return false;
    const { voters, votersOutgoing } = decodeConfiguration(configuration).state;
    const votes = [...voters, ...votersOutgoing].includes(raftIdOf({ nodeId, incarnation }));
    // The metadata's replica even if it knew no voters yet: the node checks its replicas of partitions when this one is replaced.
    if (!votes) return logId === controllerLogId;
    return votersOutgoing.length > 0 || voters.length >= 3;
  }
}

const forgot = (nodeId: number): string =>
  `node ${nodeId} remembers that this node's disk had more. Did its folder come back from an older copy?`;
