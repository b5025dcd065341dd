// A copy of the compacted part of a leader's log on its way into the journal: the follower's end of state-sending.ts.
//
//   leader     packet 0: the head ------> packet 1: blocks from 1 ----> ...            the state, MsgSnap
//   follower            "1 next, index 1"             "2 next, index 812" ...          one write installs both
//
// Promise: a copy that was cut off goes on where it ended if the sender's log is still of the same version, and begins anew
// if not; one that nobody continues for a minute is deleted. Where the old log leaves the copy no room, the replica asks to be
// replaced, which deletes the old one first. Left to others: the files (journal/log-copies.ts).

import { Fault } from "../errors.ts";
import { unpackCopy } from "../journal/control-rows.ts";
import type { IncomingCopy } from "../journal/journal.ts";
import type { LocalReplicaId } from "../quantities.ts";
import type { Timer } from "../world.ts";
import type { ReplicaContext } from "./replica-context.ts";
import { accusedReplica } from "./replica-faults.ts";
import { decodeBlocks } from "./wire/block-pages.ts";
import { encodeStatePacket, type StateMark } from "./wire/state-packets.ts";

const silenceMsMax = 60_000;
/** Nobody else repeats the wish to be replaced, and a controller without a leader refuses it. */
const askAgainMs = 60_000;

interface Arriving {
  readonly copy: IncomingCopy;
  /** Raft id of the sender, and the version of its log. */
  readonly from: number;
  readonly version: number;
  transfer: number;
}

export interface CopyStoreParts {
  readonly context: ReplicaContext;
  readonly replica: LocalReplicaId;
  /** The core has taken a leader's snapshot that is not durable yet. */
  readonly installs: () => boolean;
}

export class CopyStore {
  readonly #parts: CopyStoreParts;
  #arriving: Arriving | null = null;
  #timer: Timer | null = null;
  /** Monotonic ms. */
  #askedForRoomAt = -Infinity;

  constructor(parts: CopyStoreParts) {
    this.#parts = parts;
  }

  /** The head or a page; the bytes are borrowed for the call. Answers with what is wanted next, or with number 0. */
  async take(mark: StateMark, bytes: Uint8Array): Promise<void> {
    const index = await this.#store(mark, bytes);
    const next = index === null ? { number: 0 } : { number: mark.number + 1, index };
    const answer = encodeStatePacket({ ...mark, from: mark.to, to: mark.from, ...next }, null);
    this.#parts.context.sender.sendAnswer(mark.from, answer);
  }

  /** The sender is still at it. */
  heard(): void {
    if (this.#arriving === null) return;
    this.#timer?.cancel();
    this.#timer = this.#parts.context.world.setTimer(silenceMsMax, () => {
      if (this.#parts.installs()) this.heard();
      else this.#discard();
    });
  }

  /** Whether that sender's copy up to the index is durable here. */
  holds({ from, index }: { readonly from: number; readonly index: number }): boolean {
    const arriving = this.#arriving;
    if (arriving?.from !== from) return false;
    return arriving.copy.isWhole && arriving.copy.head.cleaned.index === index;
  }

  /** Gives the copy away, to the write that installs it. */
  detach(): IncomingCopy | undefined {
    const copy = this.#arriving?.copy;
    this.#arriving = null;
    this.#timer?.cancel();
    return copy;
  }

  /** The index that is wanted next; null: nothing of this sending is. */
  async #store(mark: StateMark, bytes: Uint8Array): Promise<number | null> {
    const { logId, from, transfer, number } = mark;
    if (this.#parts.installs()) return null;
    let arriving = this.#arriving;
    try {
      if (number === 0) arriving = this.#begin(mark, bytes);
      if (arriving?.from !== from || arriving.transfer !== transfer) return null;
      this.heard();
      return await arriving.copy.add(number === 0 ? [] : decodeBlocks(logId, bytes));
    } catch (error) {
      if (!(error instanceof Fault)) throw error;
      if (error.members["replicaTakesRoom"] === true) this.#askForRoom(error);
      if (arriving === this.#arriving && !this.#parts.installs()) this.#discard();
      return null;
    }
  }

  #begin({ from, transfer }: StateMark, meta: Uint8Array): Arriving {
    const { context, replica } = this.#parts;
    const [version, head] = unpackCopy({ meta });
    const known = this.#arriving;
    const isSame = known?.from === from && known.version === version;
    if (isSame && known.copy.nextIndex >= head.start.index) {
      known.transfer = transfer;
      return known;
    }
    this.#discard();
    const copy = context.journal.copies.receive(replica, head);
    return (this.#arriving = { copy, from, version, transfer });
  }

  /** Nothing of the replica is lost, so it goes on voting until it is replaced. */
  #askForRoom({ message }: Fault): void {
    const { context, replica } = this.#parts;
    const now = context.world.monotonic();
    if (now < this.#askedForRoomAt + askAgainMs) return;
    this.#askedForRoomAt = now;
    const { logId, incarnation } = context.journal.state(replica);
    context.damaged(accusedReplica(logId, { nodeId: context.nodeId, incarnation }, message));
  }

  #discard(): void {
    void this.detach()?.close();
  }
}
