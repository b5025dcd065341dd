// The time of a partition's saved state, read before any replica runs: no later entry may be stamped behind it.

import { openFirst, whole } from "../consensus/state-parts.ts";
import { Fault } from "../errors.ts";
import type { Journal } from "../journal/journal.ts";
import type { LocalReplicaId } from "../quantities.ts";
import { PartitionState } from "../partition/partition-state.ts";
import { ownBytesOf } from "../partition/record-machine.ts";

/** Ms; 0 when the state is damaged, and so never restored. The replica has one. Cost: all of it is read. */
export async function savedTime(journal: Journal, replica: LocalReplicaId): Promise<number> {
  const { snapshotIndex: index } = journal.state(replica);
  const state = new PartitionState();
  const sink = whole((bytes) => state.restore(ownBytesOf(bytes)));
  try {
    for (let number = 0, last = false; !last; number += 1) {
      const part = (await journal.readState(replica, { index, number }))!;
      sink.take(number === 0 ? openFirst(part.bytes).rest : part.bytes);
      last = part.last;
    }
    sink.end();
  } catch (error) {
    if (!(error instanceof Fault) || error.code !== "storage_damaged") throw error;
  }
  return state.time;
}
