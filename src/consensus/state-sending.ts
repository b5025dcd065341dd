// A leader's states on their way to followers whose entries are gone, in parts.
//
//   leader    part 0, part 1 ------------> part 2 -> ... ------> MsgSnap with the last part
//   follower  each is durable: "1 next", "2 next" ...            one write: the log begins anew, the state counts
//
// Promise: at most windowParts parts of a state are under way, so neither the lane nor the follower's memory grow with
// it; the core hears once how it went: the last part has left, or the follower lost what it had, was silent for long,
// or cannot be reached. Left to others: the frozen state (snapshot-source.ts), the other end (state-store.ts).

import type { Message, Snapshot } from "../../raft/types.ts";
import type { Timer } from "../world.ts";
import { encodeSnapshotData, type SnapshotFacts } from "./partition-snapshot.ts";
import type { Payload } from "./payload.ts";
import type { ReplicaContext } from "./replica-context.ts";
import type { NumberedPart } from "./state-parts.ts";
import { encodeStatePacket, type StateMark } from "./wire/state-packets.ts";

/** Two: one is written while the other travels. */
const windowParts = 2;
/** A follower whose disk hangs may take this long for a part. */
const silenceMsMax = 10_000;

/** The data of a snapshot as a leader's core carries it. */
export interface OutgoingState extends SnapshotFacts {
  readonly parts: Iterator<NumberedPart, void, undefined>;
}

interface Sending {
  readonly message: Message<Payload>;
  readonly snapshot: Snapshot;
  readonly state: OutgoingState;
  readonly transfer: number;
  next: NumberedPart;
  /** The follower has all parts below. */
  taken: number;
  timer: Timer | null;
}

export interface StateSendingsParts {
  readonly context: ReplicaContext;
  readonly logId: string;
  readonly onEnd: (to: number, outcome: "finished" | "failed") => void;
}

export class StateSendings {
  readonly #parts: StateSendingsParts;
  /** By the follower's Raft id. */
  readonly #underWay = new Map<number, Sending>();

  constructor(parts: StateSendingsParts) {
    this.#parts = parts;
  }

  /** The core wants this MsgSnap sent. */
  begin(message: Message<Payload>): void {
    const { counters } = this.#parts.context;
    const snapshot = message.snapshot!;
    const state = snapshot.data as OutgoingState;
    // The core has given up the one before by itself; a word of its end would be taken for this one's.
    const before = this.#underWay.get(message.to);
    if (before !== undefined) this.#forget(before);
    counters.snapshotsSent += 1;
    counters.snapshotsUnderWay += 1;
    const transfer = counters.snapshotsSent;
    const next = state.parts.next().value!;
    const sending = { message, snapshot, state, transfer, next, taken: 0, timer: null };
    this.#underWay.set(message.to, sending);
    this.#goOn(sending);
  }

  /** A follower says which part it wants next; 0 when it has lost what it had. */
  wanted({ from, transfer, number }: StateMark): void {
    const sending = this.#underWay.get(from);
    if (sending?.transfer !== transfer) return;
    if (number <= sending.taken) {
      this.#end(sending, "failed");
      return;
    }
    sending.taken = number;
    this.#goOn(sending);
  }

  /** What was sent there may be lost. */
  broken(to: number): void {
    const sending = this.#underWay.get(to);
    if (sending !== undefined) this.#end(sending, "failed");
  }

  /** The core is gone; nobody wants to hear more. */
  stop(): void {
    for (const sending of this.#underWay.values()) this.#forget(sending);
  }

  #goOn(sending: Sending): void {
    const { context, logId } = this.#parts;
    const { message, state, transfer, taken } = sending;
    const { from, to } = message;
    sending.timer?.cancel();
    while (!sending.next.last && sending.next.number < taken + windowParts) {
      const { number, bytes } = sending.next;
      const mark = { logId, from, to, transfer, index: state.stateIndex, number };
      if (!context.sender.sendState(to, encodeStatePacket(mark, bytes))) {
        this.#end(sending, "failed");
        return;
      }
      sending.next = state.parts.next().value!;
    }
    if (sending.next.last && sending.next.number === taken) this.#finish(sending);
    else sending.timer = context.world.setTimer(silenceMsMax, () => this.#end(sending, "failed"));
  }

  #finish(sending: Sending): void {
    const { context, logId } = this.#parts;
    const { message, snapshot, state, transfer, next } = sending;
    const data = encodeSnapshotData({ ...state, transfer, number: next.number, bytes: next.bytes });
    const last = { ...message, snapshot: { ...snapshot, data } };
    let left = true;
    // Called once, perhaps within sendSnapshot(): what it returns is known a turn later.
    const gone = (): void =>
      context.world.defer(() => this.#end(sending, left ? "finished" : "failed"));
    left = context.sender.sendSnapshot(logId, last, gone);
  }

  #end(sending: Sending, outcome: "finished" | "failed"): void {
    if (this.#forget(sending)) this.#parts.onEnd(sending.message.to, outcome);
  }

  /** False: it was over. */
  #forget(sending: Sending): boolean {
    const { to } = sending.message;
    if (this.#underWay.get(to) !== sending) return false;
    this.#underWay.delete(to);
    sending.timer?.cancel();
    this.#parts.context.counters.snapshotsUnderWay -= 1;
    return true;
  }
}
