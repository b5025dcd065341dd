// Replicas that must be replaced, told to those who want to know: the node's log, and who replaces them.
//
//   found --> holds records that its log has lost? --> set aside --> told
//
// A replica whose committed entries the leader lacks (raft/replication.ts) steps aside for the majority that went on
// without them: a leader that stepped down for it would be followed by another that lacks them too, and at last there
// would be no voter. But here alone those records are left, so they are kept where a person finds them. Promise: told
// once; what is set aside is on the disk before anybody hears of it, and before the replica is dropped (ended()). Left
// to others: where it is kept (the owner), replacing the replica (cluster).

import { Fault } from "../errors.ts";
import type { Journal, ReplicaState } from "../journal/journal.ts";
import type { LocalReplicaId } from "../quantities.ts";
import { keepRecords, type KeepBatches } from "./keep-records.ts";
import type { DamagedReplica } from "./replica.ts";

export class DamageReports {
  readonly #journal: Journal;
  readonly #keep: KeepBatches | null;
  readonly #listeners = new Set<(damaged: DamagedReplica) => void>();
  /** Told so far, of logs that are here. */
  readonly #told = new Set<DamagedReplica>();
  /** By log. */
  readonly #keeping = new Map<string, Promise<void>>();

  constructor(journal: Journal, keep: KeepBatches | null) {
    this.#journal = journal;
    this.#keep = keep;
  }

  listen(listener: (damaged: DamagedReplica) => void): () => void {
    this.#listeners.add(listener);
    for (const damaged of this.#told) listener(damaged);
    return () => void this.#listeners.delete(listener);
  }

  /** `here`: the replica's number, where it lies on this node, and when its writes are over. */
  found(
    damaged: DamagedReplica,
    here: { readonly number: LocalReplicaId; settled(): Promise<void> } | null,
  ): void {
    const { partedAt } = damaged.fault.members;
    if (here === null || typeof partedAt !== "number" || this.#keep === null) {
      this.#tell(damaged);
      return;
    }
    const { logId } = damaged;
    const kept = here
      .settled()
      .then(() => this.#setAside(here.number, partedAt))
      .then((words) => this.#tell(withWords(damaged, words)))
      .finally(() => this.#keeping.delete(logId));
    this.#keeping.set(logId, kept);
  }

  /** The replica has left its log, but the one that took its place is lost. Resolves when all its records are set aside. */
  async outlived(state: ReplicaState, nodeId: number): Promise<void> {
    const { logId, incarnation, replica: number, logStart } = state;
    const detail = `Replica ${logId} is from before its partition was moved, and the only later one is not on this disk, as after a restore from an older copy`;
    const members = { logId, partedAt: logStart.index };
    const fault = new Fault("storage_damaged", detail, { members });
    const here = { number, settled: () => Promise.resolve() };
    if (!this.#keeping.has(logId))
      this.found({ logId, identity: { nodeId, incarnation }, fault }, here);
    await this.#keeping.get(logId);
  }

  /** The log's replica here ends: resolves when nothing of it is being set aside. */
  async ended(logId: string): Promise<void> {
    await this.#keeping.get(logId);
    for (const damaged of this.#told) if (damaged.logId === logId) this.#told.delete(damaged);
  }

  #tell(damaged: DamagedReplica): void {
    this.#told.add(damaged);
    for (const listener of this.#listeners) listener(damaged);
  }

  /** What became of the records from the entry on, for a person. Never rejects. */
  async #setAside(replica: LocalReplicaId, index: number): Promise<string> {
    const parts = { journal: this.#journal, keep: this.#keep! };
    try {
      const log = this.#journal.state(replica);
      const { records, place } = await keepRecords(parts, log, { index, endIndex: Infinity });
      return records === 0
        ? ""
        : `${records} records that the others have lost are kept in ${place}`;
    } catch (thrown) {
      return `Records that only this node has could not be set aside (${String(thrown)})`;
    }
  }
}

function withWords(damaged: DamagedReplica, words: string): DamagedReplica {
  if (words === "") return damaged;
  const { code, message, members, cause } = damaged.fault;
  return { ...damaged, fault: new Fault(code, `${message}. ${words}`, { members, cause }) };
}
