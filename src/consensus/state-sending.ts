// A leader's states on their way to followers whose entries are gone, in parts.
//
//   leader    part 0, part 1 ------------> part 2 -> ... ------> MsgSnap with the last part
//   follower  each is durable: "1 next", "2 next" ...            one write: the log begins anew, the state counts
//
// Of a compacted log a copy goes first, in pages, from where the follower asks for it (copy-store.ts). A sole voter leaves
// damaged blocks out of it, but only for the learner that is furthest: else one could have records that the other lacks, and nobody
// would know. The others wait at the damage until that one leads (cluster/reconfiguration-step.ts) and gives them its copy.
//
// Promise: at most windowParts parts of a state are under way, so neither the lane nor the follower's memory grow with
// it; the core hears once how it went: the last part has left, or the follower lost what it had, was silent for long,
// or cannot be reached. Left to others: the frozen state (snapshot-source.ts), the other end (state-store.ts).

import type { Message, Snapshot } from "../../raft/types.ts";
import { sleep, type Timer } from "../world.ts";
import type { AwaitedReads } from "./awaited-reads.ts";
import { encodeSnapshotData, type SnapshotFacts } from "./partition-snapshot.ts";
import type { Payload } from "./payload.ts";
import type { ReplicaContext } from "./replica-context.ts";
import type { NumberedPart } from "./state-parts.ts";
import { encodeStatePacket, type StateMark } from "./wire/state-packets.ts";
import { Fault } from "../errors.ts";
import { packCopy } from "../journal/control-rows.ts";
import type { OutgoingCopy } from "../journal/journal.ts";
import { damageAt } from "../journal/lost-entries.ts";
import type { LocalReplicaId } from "../quantities.ts";
import { encodeBlocks } from "./wire/block-pages.ts";

/** Two: one is written while the other travels. */
const windowParts = 2;
/** Of 1 MiB, shared by the copies that leave this node: with one, a copy moves a page a trip. */
const windowPages = 8;
/** A follower whose disk hangs may take this long for a part that has left. The wait in the lane does not count, which has a
 *  watchdog of its own: on a slow line each new attempt would stand behind the parts of the last, and none would ever end. */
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
  /** Held to the end, so that the entries behind it are still there; null: the log is not compacted. */
  readonly copy: OutgoingCopy | null;
  next: NumberedPart;
  /** The follower has all parts below. */
  taken: number;
  /** Its packets that wait in the lane. */
  queued: number;
  timer?: Timer;
  /** Of the copy, once the follower has its head. */
  pages?: Pages;
}

interface Pages {
  /** Of the leader: in another one the follower may have got another copy. */
  readonly term: number;
  /** Of the entry with which the next one begins. */
  index: number;
  sent: number;
  stored: number;
  isReading: boolean;
}

export interface StateSendingsParts {
  readonly context: ReplicaContext;
  readonly logId: string;
  readonly replica: LocalReplicaId;
  readonly awaited: AwaitedReads;
  /** Raft ids of a sole voter's learners; null: others vote, and have what is lost here. */
  readonly learnersOfSoleVoter: () => readonly number[] | null;
  readonly isThrottled: (to: number) => boolean;
  /** The core leads, and waits for a snapshot to reach that follower. */
  readonly isAwaited: (to: number) => boolean;
  readonly onEnd: (to: number, outcome: "finished" | "failed") => void;
}

export class StateSendings {
  readonly #parts: StateSendingsParts;
  /** By the follower's Raft id. */
  readonly #underWay = new Map<number, Sending>();
  /** The pages of each follower's unfinished copy, also if it broke off: it goes on from there. Behind a finished one it takes
   *  entries, and may have any block. */
  readonly #copied = new Map<number, Pages>();
  /** When the last whole snapshot left for each follower, by Raft id; monotonic ms. */
  readonly finishedAt = new Map<number, number>();

  constructor(parts: StateSendingsParts) {
    this.#parts = parts;
  }

  /** The core wants this MsgSnap sent. */
  begin(message: Message<Payload>): void {
    const { counters, journal } = this.#parts.context;
    const snapshot = message.snapshot!;
    const state = snapshot.data as OutgoingState;
    // The core has given up the one before by itself; a word of its end would be taken for this one's.
    const before = this.#underWay.get(message.to);
    if (before !== undefined) this.#forget(before);
    counters.snapshotsSent += 1;
    counters.snapshotsUnderWay += 1;
    const transfer = counters.snapshotsSent;
    const next = state.parts.next().value!;
    const copy = state.hasCopy === true ? journal.copies.send(this.#parts.replica) : null;
    const sending = { message, snapshot, state, transfer, copy, next, taken: 0, queued: 0 };
    this.#underWay.set(message.to, sending);
    if (state.hasCopy !== true) this.#goOn(sending);
    else if (copy?.head.cleaned.index !== snapshot.index) this.#end(sending, "failed");
    else this.#send(sending, { of: "copy", number: 0 }, packCopy(copy.version, copy.head));
  }

  /** A follower says which part it wants next; 0 when it has lost what it had. */
  wanted(mark: StateMark): void {
    const { of, from, transfer, number } = mark;
    const sending = this.#underWay.get(from);
    if (sending?.transfer !== transfer) return;
    // The next probe may pass a snapshot and be refused, which begins a second one just before the first arrives.
    if (!this.#parts.isAwaited(from)) {
      this.#copied.delete(from);
      return void this.#forget(sending);
    }
    if (of === "copy" && number > 0) return this.#copyWanted(sending, mark);
    if (number <= sending.taken) {
      this.#end(sending, "failed");
      return;
    }
    sending.taken = number;
    this.#goOn(sending);
  }

  /** The follower's copy has come to a block that is damaged here. */
  isAtDamage(to: number): boolean {
    const { context, replica } = this.#parts;
    const pages = this.#copied.get(to);
    if (pages === undefined) return false;
    const state = context.journal.state(replica);
    return pages.index <= state.cleaned.index && damageAt(state, pages.index) !== undefined;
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

  /** The follower's answer to the head says where the pages begin; each later one, that a page is stored. */
  #copyWanted(sending: Sending, { index, number }: StateMark): void {
    const { to, term } = sending.message;
    const pages = (sending.pages ??= { term, index, sent: 0, stored: 0, isReading: false });
    this.#copied.set(to, pages);
    pages.stored = Math.max(pages.stored, number - 1);
    this.#awaitAnswer(sending);
    if (pages.index > sending.snapshot.index && pages.stored === pages.sent) this.#goOn(sending);
    else if (!pages.isReading) void this.#sendPages(sending, pages);
  }

  async #sendPages(sending: Sending, pages: Pages): Promise<void> {
    const { context, logId } = this.#parts;
    const { copy, snapshot, message } = sending;
    const hasRoom = (): boolean =>
      pages.sent - pages.stored < windowPages / context.counters.snapshotsUnderWay;
    if (copy === null) return;
    try {
      pages.isReading = true;
      while (!this.#isOver(sending) && pages.index <= snapshot.index && hasRoom()) {
        const read = copy.read(pages.index, { lost: this.#maySkip(pages) ? "skip" : "fail" });
        const blocks = await this.#parts.awaited.of(pages.index, read);
        if (this.#isOver(sending) || blocks.length === 0) return this.#end(sending, "failed");
        pages.index = blocks.at(-1)!.lastIndex + 1;
        const page = encodeBlocks(logId, blocks);
        const waitMs = this.#charge(message.to, page.length);
        this.#send(sending, { of: "copy", number: ++pages.sent }, page);
        if (waitMs > 0) await sleep(context.world, waitMs);
      }
      pages.isReading = false;
    } catch (error) {
      if (!(error instanceof Fault)) throw error;
      this.#end(sending, "failed");
    }
  }

  /** A learner that has no copy under way may need none. */
  #maySkip({ term, index }: Pages): boolean {
    const isNoFurther = (id: number): boolean => {
      const other = this.#copied.get(id);
      return other?.term === term && other.index <= index;
    };
    return this.#parts.learnersOfSoleVoter()?.every(isNoFurther) ?? false;
  }

  /** How long the next page waits, ms: never so long that the copy counts as broken off. */
  #charge(to: number, bytes: number): number {
    const { catchUp, world } = this.#parts.context;
    if (!this.#parts.isThrottled(to) || catchUp.throttle === undefined) return 0;
    return Math.min(catchUp.throttle.charge(bytes) - world.monotonic(), silenceMsMax / 2);
  }

  #send(sending: Sending, part: Pick<StateMark, "of" | "number">, bytes: Uint8Array): void {
    const { context, logId } = this.#parts;
    const { message, state, transfer } = sending;
    const { from, to } = message;
    const index = part.of === "state" ? state.stateIndex : 0;
    const packet = encodeStatePacket({ ...part, logId, from, to, transfer, index }, bytes);
    const release = (): void => {
      sending.queued -= 1;
      this.#awaitAnswer(sending);
    };
    sending.queued += 1;
    sending.timer?.cancel();
    if (!context.sender.sendState(to, { ...packet, release })) this.#end(sending, "failed");
  }

  #goOn(sending: Sending): void {
    const { state, taken } = sending;
    sending.timer?.cancel();
    while (!sending.next.last && sending.next.number < taken + windowParts) {
      this.#send(sending, { of: "state", number: sending.next.number }, sending.next.bytes);
      if (this.#isOver(sending)) return;
      sending.next = state.parts.next().value!;
    }
    if (sending.next.last && sending.next.number === taken) this.#finish(sending);
    else this.#awaitAnswer(sending);
  }

  #awaitAnswer(sending: Sending): void {
    sending.timer?.cancel();
    if (sending.queued > 0 || this.#isOver(sending)) return;
    sending.timer = this.#parts.context.world.setTimer(silenceMsMax, () =>
      this.#end(sending, "failed"),
    );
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
    if (!this.#forget(sending)) return;
    const { context, onEnd } = this.#parts;
    if (outcome === "finished") {
      this.finishedAt.set(sending.message.to, context.world.monotonic());
      this.#copied.delete(sending.message.to);
    }
    onEnd(sending.message.to, outcome);
  }

  /** False: it was over. */
  #forget(sending: Sending): boolean {
    if (this.#isOver(sending)) return false;
    this.#underWay.delete(sending.message.to);
    sending.copy?.release();
    sending.timer?.cancel();
    this.#parts.context.counters.snapshotsUnderWay -= 1;
    return true;
  }

  #isOver(sending: Sending): boolean {
    return this.#underWay.get(sending.message.to) !== sending;
  }
}
