// Copies the records behind a replica's commit index before they are dropped, like MongoDB's rollback files.
//
// After an ordinary failover no majority ever had them. But a commit index reaches a follower late, and the disk later still. So if
// the other node that had them was restored from an older copy, they may have been acknowledged. Nothing here tells the two apart.
//
//   a leader's message would drop records --> it is not stepped --> they are copied --> the leader sends it again
//
// Promise: to Raft this is a lost or late message. A copy that fails or hangs is given up and reported: no replica waits for room.
// Left to others: records that are known to be committed (damage-reports.ts), the place and its bounds (node/unconfirmed-records.ts).

import type { Message } from "../../raft/types.ts";
import { Fault } from "../errors.ts";
import type { Journal, LogEnd, ReplicaState } from "../journal/journal.ts";
import { logIndex, type LocalReplicaId } from "../quantities.ts";
import { Semaphore } from "../semaphore.ts";
import { sleep, within, type World } from "../world.ts";
import { committedIn } from "./committed-index.ts";
import { keepRecords, type KeepBatches } from "./keep-records.ts";
import { releaseBatches, type Payload } from "./payload.ts";
import { compareEnds } from "./vote-floor.ts";

const copyMsMax = 5_000;
/** Each holds a page. One at a time, the last partition would wait for the flushes of all others, and lack a replica so long. */
const copiesAtOnceMax = 8;

export interface UnconfirmedOutlet {
  readonly keep: KeepBatches;
  /** The records are dropped without a whole copy. */
  readonly onFailed: (logId: string, thrown: unknown) => void;
}

interface UnconfirmedTailsParts {
  readonly world: World;
  readonly journal: Journal;
  /** Left out: nothing is copied. */
  readonly unconfirmed?: UnconfirmedOutlet;
}

interface Receiver {
  readonly number: LocalReplicaId;
  receive(message: Message<Payload>): void;
}

/** Of the entries from `index` to that end. */
interface Copy extends LogEnd {
  readonly index: number;
  /** Null once it is over. Never rejects. */
  pending: Promise<void> | null;
}

export class UnconfirmedTails {
  readonly #parts: UnconfirmedTailsParts;
  /** The latest of each replica. */
  readonly #copies = new WeakMap<ReplicaState, Copy>();
  readonly #turns = new Semaphore(copiesAtOnceMax);

  constructor(parts: UnconfirmedTailsParts) {
    this.#parts = parts;
  }

  /** Passes a peer's message on, unless records must be copied first. Owns its batches. Cost as a rule: a map look-up. */
  deliver(replica: Receiver, message: Message<Payload>): void {
    if (message.entries.length === 0 && message.snapshot === null) return replica.receive(message);
    const { journal } = this.#parts;
    const log = journal.state(replica.number);
    const index = firstDropped(journal, log, message);
    const pending = index === null ? null : this.keep(log, index);
    if (pending === null) replica.receive(message);
    else if (message.snapshot === null) releaseBatches(message.entries);
    // A snapshot holds no batches, and its state would have to travel again.
    else void pending.then(() => replica.receive(message));
  }

  /** Copies the records from an entry behind the commit index on. Null: there is nothing to wait for. Never rejects. */
  keep(log: ReplicaState, index: number): Promise<void> | null {
    const { journal, unconfirmed } = this.#parts;
    if (unconfirmed === undefined) return null;
    if (journal.offsetOf(log.replica, logIndex(index)) === log.nextOffset) return null;
    const last = this.#copies.get(log);
    if (last !== undefined && last.index <= index && compareEnds(last, log) === 0)
      return last.pending;
    const copy: Copy = { index, lastIndex: log.lastIndex, lastTerm: log.lastTerm, pending: null };
    this.#copies.set(log, copy);
    copy.pending = this.#turns.run(() => this.#copy(log, copy, unconfirmed));
    return copy.pending;
  }

  async #copy(log: ReplicaState, copy: Copy, outlet: UnconfirmedOutlet): Promise<void> {
    const { world, journal } = this.#parts;
    const late = new Fault("request_timed_out", `The copy took more than ${copyMsMax} ms`);
    // A read that answers later may bring the leader's entries.
    const keep: KeepBatches = (of, batches) =>
      copy.pending === null ? Promise.reject(late) : outlet.keep(of, batches);
    const range = { index: copy.index, endIndex: copy.lastIndex + 1 };
    try {
      const done = keepRecords({ journal, keep }, log, range).then(() => true);
      if ((await within(world, copyMsMax, done)) === undefined) throw late;
    } catch (thrown) {
      const wasDeleted = ![...journal.replicas()].includes(log);
      if (!wasDeleted) outlet.onFailed(log.logId, thrown);
    }
    // A copy that fails may not have yielded: heartbeats get their turn between two.
    await sleep(world, 1);
    copy.pending = null;
  }
}

/** The first durable entry that the message would drop, and that its sender may lack. Null: none, or a committed one, which the
 *  core refuses to drop. */
function firstDropped(
  journal: Journal,
  log: ReplicaState,
  { type, term, index, logTerm, entries, snapshot }: Message<Payload>,
): number | null {
  if (term < log.hardState.term) return null;
  if (snapshot === null && (type !== "MsgApp" || index >= log.lastIndex)) return null;
  const termAt = (at: number) => journal.term(log.replica, logIndex(at));
  const commit = committedIn(log);
  if (snapshot !== null) {
    const isSameLog = termAt(Math.min(snapshot.index, log.lastIndex)) === snapshot.term;
    return snapshot.index <= commit || isSameLog ? null : commit + 1;
  }
  if ((termAt(index) ?? logTerm) !== logTerm) return null;
  const other = entries.find((entry) => (termAt(entry.index) ?? entry.term) !== entry.term);
  return other !== undefined && other.index > commit ? other.index : null;
}
