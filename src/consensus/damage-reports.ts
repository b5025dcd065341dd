// Replicas that must be replaced, told to those who want to know: the node's log, and who replaces them.
//
//   found --> holds records that its log has lost? --> set aside --> told
//                                                    no room: told so, and tried again until there is
//
// A replica whose committed entries the leader lacks (raft/replication.ts) steps aside for the majority that went on
// without them: a leader that stepped down for it would be followed by another that lacks them too, and at last there
// would be no voter. But here alone those records are left, so they are kept where a person finds them. Promise: unkept()
// names the replica from the moment it is found until they are on the disk, and then it is told. Left to others: where they
// are kept (the owner); replacing and dropping the replica, and neither while it is unkept (cluster, broker).

import { Fault, messageOf } from "../errors.ts";
import type { Journal, ReplicaState } from "../journal/journal.ts";
import type { LocalReplicaId } from "../quantities.ts";
import type { World } from "../world.ts";
import { raftIdOf } from "./identity.ts";
import { keepRecords, type KeepBatches, type Kept } from "./keep-records.ts";
import type { DamagedReplica, LostRecords, UnkeptReplica } from "./replica.ts";

const retryMs = 5_000;

export interface DamageReportsParts {
  readonly world: World;
  readonly journal: Journal;
  readonly nodeId: number;
  /** Left out: records go with their replica. */
  readonly keep?: KeepBatches;
}

/** The records of one replica from an entry on, on their way to the place. */
interface Keeping {
  readonly damaged: DamagedReplica;
  readonly replica: LocalReplicaId;
  readonly index: number;
  readonly kept: Kept;
  /** The last one. Never rejects. */
  attempt: Promise<void>;
  /** Of the last attempt that failed, for a person. */
  failure: string | null;
  isDone: boolean;
}

export class DamageReports {
  readonly #parts: DamageReportsParts;
  readonly #listeners = new Set<(damaged: DamagedReplica) => void>();
  /** The last that was told of each replica, by log and Raft id, of logs that are here. */
  readonly #told = new Map<string, Map<number, DamagedReplica>>();
  /** By log, until its replica ends. */
  readonly #keepings = new Map<string, Keeping>();
  #isClosed = false;

  constructor(parts: DamageReportsParts) {
    this.#parts = parts;
  }

  listen(listener: (damaged: DamagedReplica) => void): () => void {
    this.#listeners.add(listener);
    for (const ofLog of this.#told.values()) for (const one of ofLog.values()) listener(one);
    return () => void this.#listeners.delete(listener);
  }

  /** `here`: the replica's number, where it lies on this node, and when its writes are over. */
  found(
    damaged: DamagedReplica,
    here: { readonly number: LocalReplicaId; settled(): Promise<void> } | null,
  ): void {
    const { partedAt } = damaged.fault.members;
    if (here === null || typeof partedAt !== "number" || this.#parts.keep === undefined)
      return this.#tell(damaged);
    const former = this.#keepings.get(damaged.logId);
    if (former !== undefined && former.index <= partedAt) return;
    const keeping: Keeping = {
      damaged,
      replica: here.number,
      index: partedAt,
      kept: { records: 0, place: "", endIndex: 0 },
      attempt: Promise.all([here.settled(), former?.attempt]).then(() => this.#setAside(keeping)),
      failure: null,
      isDone: false,
    };
    this.#keepings.set(damaged.logId, keeping);
  }

  /** See ReplicaHost.setAside(). `open`: the replica, if it is. */
  async outlived(
    { logId, incarnation, replica: number }: ReplicaState,
    open: { end(fault: Fault): void; settled(): Promise<void> } | undefined,
    { index, why }: LostRecords,
  ): Promise<void> {
    const members = { logId, partedAt: index };
    const fault = new Fault("storage_damaged", `Replica ${logId} ${why}`, { members });
    // A leader would write over the records while they wait for room.
    open?.end(fault);
    const here = { number, settled: () => open?.settled() ?? Promise.resolve() };
    this.found({ logId, identity: { nodeId: this.#parts.nodeId, incarnation }, fault }, here);
    await this.#keepings.get(logId)?.attempt;
  }

  /** Cost: O(replicas that are or were set aside, and still here). */
  unkept(): readonly UnkeptReplica[] {
    return [...this.#keepings].flatMap(([logId, { isDone, failure }]) =>
      isDone ? [] : { logId, failure },
    );
  }

  /** No attempt begins any more. */
  close(): void {
    this.#isClosed = true;
  }

  /** The log's replica here ends, with what was not kept of it: resolves when no attempt is under way. */
  async ended(logId: string): Promise<void> {
    const keeping = this.#keepings.get(logId);
    await keeping?.attempt;
    this.#keepings.delete(logId);
    this.#told.delete(logId);
  }

  #tell(damaged: DamagedReplica): void {
    const ofLog = this.#told.get(damaged.logId) ?? new Map<number, DamagedReplica>();
    this.#told.set(damaged.logId, ofLog.set(raftIdOf(damaged.identity), damaged));
    for (const listener of this.#listeners) listener(damaged);
  }

  /** Goes on where the last attempt has failed. */
  async #setAside(keeping: Keeping): Promise<void> {
    const { world, journal, keep } = this.#parts;
    const { damaged, replica, index, kept } = keeping;
    try {
      const range = { index, endIndex: Infinity };
      await keepRecords({ journal, keep: keep!, kept }, journal.state(replica), range);
    } catch (thrown) {
      const isNews = keeping.failure === null;
      keeping.failure = messageOf(thrown);
      const words = `It stays on this disk until the records that only it has can be set aside (${keeping.failure})`;
      if (isNews) this.#tell(withWords(damaged, words));
      world.setTimer(retryMs, () => {
        if (!this.#isClosed && this.#keepings.get(damaged.logId) === keeping)
          keeping.attempt = this.#setAside(keeping);
      });
      return;
    }
    keeping.isDone = true;
    const words = `${kept.records} records that the others have lost are kept in ${kept.place}`;
    this.#tell(kept.records === 0 ? damaged : withWords(damaged, words));
  }
}

function withWords(damaged: DamagedReplica, words: string): DamagedReplica {
  const { code, message, members, cause } = damaged.fault;
  return { ...damaged, fault: new Fault(code, `${message}. ${words}`, { members, cause }) };
}
