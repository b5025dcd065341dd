// Makes a replica the only voter of its log, in the journal of a node that is starting: the way to go on when the
// others are lost for good (recovery.ts).
//
//   log    ... last entry | empty batch: offsets without records | new leader's no-op ...
//
// Answered writes may be lost with the others, and their offsets are known to consumers: so offsets go on far behind,
// and none ever means two records. The jump is a batch without records, as compaction leaves it, which every reader
// passes over. Promise: durable when it resolves; done twice it only jumps twice; it is taken below the free-space mark
// too, for a node that cannot start can delete nothing. Left to others: whether it may be done at all.

import {
  entryKinds,
  type EntryPlace,
  type HardState,
  type Journal,
  type LogEntry,
} from "../journal/journal.ts";
import { logIndex, offset, term, termsBehindLoss, type LocalReplicaId } from "../quantities.ts";
import { encodeConfiguration, nobody, soleVoter } from "../consensus/configuration.ts";
import { raftIdOf, type ReplicaIdentity } from "../consensus/identity.ts";
import { emptyEntry } from "../journal/lost-entries.ts";

/** How far the lost copies had come is lost with them, and the one that is left may be days behind. So this is nearly all that
 *  one batch can span. */
export const offsetsPassedOver = 2_000_000_000;
const noopsPerWriteMax = 1_000;

/** The replica takes no part any more: together with others that were left behind it could elect a second leader. What
 *  it has stays until a committed record says that it is gone. */
export async function standAside(journal: Journal, replica: LocalReplicaId): Promise<void> {
  const { lastIndex: index } = journal.state(replica);
  const configuration = encodeConfiguration({ state: nobody, index, changes: [] });
  await journal.enqueue({ replica, configuration });
}

/** The host is not open yet. `records`: the log keeps records, so that its offsets and terms jump. */
export async function makeSoleVoter(
  journal: Journal,
  replica: LocalReplicaId,
  { identity, records }: { readonly identity: ReplicaIdentity; readonly records: boolean },
): Promise<void> {
  const { hardState: before, lastIndex, lastTerm, lastTime, nextOffset } = journal.state(replica);
  // Of committed entries that are lost here nobody else has more: the log goes on where it ends, in a term of its own.
  const isShort = before.commit > lastIndex;
  const at = term(
    Math.max(1, before.term, lastTerm) + (records ? termsBehindLoss : Number(isShort)),
  );
  const commit = logIndex(Math.min(before.commit, lastIndex));
  const hardState: HardState = at === before.term ? before : { term: at, vote: 0, commit };
  const index = logIndex(lastIndex + (records ? 1 : 0));
  const state = soleVoter(raftIdOf(identity));
  const configuration = encodeConfiguration({ state, index, changes: [] });
  const jump = { index, term: at, baseOffset: nextOffset, offsetCount: offsetsPassedOver };
  const entries = records ? [emptyEntry({ ...jump, time: lastTime })] : [];
  await journal.enqueue({ replica, entries, hardState, configuration, usesReserve: true });
}

/** After makeSoleVoter(): an entry for the state machine. */
export async function appendCommand(
  journal: Journal,
  replica: LocalReplicaId,
  meta: Uint8Array,
): Promise<void> {
  const log = journal.state(replica);
  const place = { index: logIndex(log.lastIndex + 1), term: log.lastTerm, time: log.lastTime };
  const entry = {
    ...emptyEntry({ ...place, baseOffset: log.nextOffset, offsetCount: 0 }),
    kind: entryKinds.command,
    meta,
  };
  await journal.enqueue({ replica, entries: [entry] });
}

export interface SavedState {
  /** Ms; no later entry may be stamped behind it. */
  readonly time: number;
  /** Entries that end the transactions which are over in the state, and perhaps not in the log. */
  markersAt(place: EntryPlace): readonly LogEntry[];
}

export type SavedStateOf = (journal: Journal, replica: LocalReplicaId) => Promise<SavedState>;

/** A leader's state arrives ahead of the entries that it covers. If those are lost, no-ops take their indexes: the state
 *  machine would skip new entries there. They have a partition's own time, which later entries must not precede: this
 *  node's clock may be behind it, or days ahead. `savedStateOf` null: the log is no partition's. */
export async function fillUpToState(
  journal: Journal,
  replica: LocalReplicaId,
  savedStateOf: SavedStateOf | null,
): Promise<void> {
  const known = journal.state(replica);
  if (known.snapshotIndex <= known.lastIndex) return;
  const saved = await savedStateOf?.(journal, replica);
  const stateTime = saved?.time ?? 0;
  for (;;) {
    const { snapshotIndex, lastIndex, lastTime, nextOffset, hardState } = journal.state(replica);
    const length = Math.min(snapshotIndex - lastIndex, noopsPerWriteMax);
    if (length <= 0) return;
    const time = Math.max(lastTime, stateTime);
    const place = { term: hardState.term, baseOffset: nextOffset, time };
    const entries = Array.from({ length }, (_, i) =>
      emptyEntry({ ...place, offsetCount: 0, index: logIndex(lastIndex + 1 + i) }),
    );
    // In one write with the last no-op: behind that, a start that does all again would not see that anything was lost.
    if (saved !== undefined && lastIndex + length === snapshotIndex)
      entries.push(...markersBehindJump(saved, { ...place, index: logIndex(snapshotIndex + 1) }));
    await journal.enqueue({ replica, entries, usesReserve: true });
  }
}

/** They need a jump of their own, for the next offsets are those of lost records. */
function markersBehindJump(saved: SavedState, place: EntryPlace): readonly LogEntry[] {
  const baseOffset = offset(place.baseOffset + offsetsPassedOver);
  const markers = saved.markersAt({ ...place, index: logIndex(place.index + 1), baseOffset });
  if (markers.length === 0) return [];
  return [emptyEntry({ ...place, offsetCount: offsetsPassedOver }), ...markers];
}
