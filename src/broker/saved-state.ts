// What a recovery must know of a partition's saved state, read before any replica runs.

import type { SavedState } from "../cluster/sole-survivor.ts";
import { openFirst, whole } from "../consensus/state-parts.ts";
import { isDamaged } from "../errors.ts";
import type { Journal } from "../journal/journal.ts";
import type { LocalReplicaId } from "../quantities.ts";
import { lostMarkers, markerEntries } from "../partition/lost-markers.ts";
import { PartitionState } from "../partition/partition-state.ts";
import { ownBytesOf } from "../partition/record-machine.ts";

/** That of an empty partition when the state is damaged, and so never restored. The replica has one. Cost: all of it is read. */
export async function savedStateOf(journal: Journal, replica: LocalReplicaId): Promise<SavedState> {
  const { snapshotIndex: index, nextOffset } = journal.state(replica);
  const state = new PartitionState();
  let isCoordinator = false;
  const sink = whole((bytes) => {
    const own = ownBytesOf(bytes);
    isCoordinator = own !== bytes;
    state.restore(own);
  });
  try {
    for (let number = 0, last = false; !last; number += 1) {
      const part = (await journal.readState(replica, { index, number }))!;
      sink.take(number === 0 ? openFirst(part.bytes).rest : part.bytes);
      last = part.last;
    }
    sink.end();
  } catch (error) {
    if (!isDamaged(error)) throw error;
  }
  // A coordinator goes by its state, where a marker would commit the offsets of a transaction that is still open.
  const markers = isCoordinator ? [] : lostMarkers(state, nextOffset);
  return { time: state.time, markersAt: (place) => markerEntries(markers, place) };
}
