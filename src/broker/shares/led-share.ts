// One share partition at its leader, for one term: the rules (src/shares), with the log, a timer and the saved state.
//
//   open: the state as the last leader left it --> lease, settle, expire ... --> dropped, and whoever waits hears so
//
// Promise: an acknowledgement is answered when it is committed; a record is archived when its dead letter is; at rest there is
// no timer. Left to others: which there are, and who waits where (led-shares.ts).

import { offsetsPassedOver } from "../../cluster/sole-survivor.ts";
import { refusalOf, refuse, type Refusal } from "../../errors.ts";
import type { Journal } from "../../journal/journal.ts";
import { readEnd } from "../../partition/append.ts";
import type { Partition } from "../../partition/partition.ts";
import {
  SharePartition,
  type Acknowledgement,
  type DeadLetter,
} from "../../shares/share-partition.ts";
import { endOf } from "../../shares/state-batches.ts";
import type { Crowding, Place, StateAnswer, StateRequest } from "../../shares/state-machine.ts";
import { eraOf, type Snapshot } from "../../shares/state-records.ts";
import { sleep, type Timer } from "../../world.ts";
import type { PartitionLog } from "../partition-log.ts";
import { writeDeadLetters, type LetterParts } from "./dead-letters.ts";
import { endAtFirstLease } from "./known-groups.ts";
import { LeaseLine } from "./lease-line.ts";
import type { RecordRoom } from "./record-room.ts";
import { askWhileLed, StateWriter } from "./saved-state.ts";
import { returnsOf, type Counted, type Demand, type Taken } from "./share-calls.ts";
import { Taking } from "./taking.ts";

/** Between tries to write dead letters, ms. */
const letterPauseMs = { min: 250, max: 10_000 };
const barrierMs = 5_000;

export type ShareCounters = Record<
  `share_${"deliveries" | "dead_letters" | "dead_letter_failures"}_total`,
  number
>;

export type LedParts = LetterParts & {
  readonly journal: Journal;
  readonly counters: ShareCounters;
  readonly recordRoom: RecordRoom;
};

export interface Whose extends Place {
  readonly groupId: string;
  readonly topic: string;
  readonly log: PartitionLog;
  /** Tells a node that there may be something to lease. */
  readonly tell: (nodeId: number) => void;
  /** Why dead letters wait, for a person; null: none does. */
  readonly warn: (warning: string | null) => void;
  readonly dropped: () => void;
}

export interface Asker {
  /** The node that is told, once, when there may be more. */
  readonly waiter: number | null;
  /** Nobody would get the records. */
  readonly isLate: () => boolean;
  /** It waits behind others until then (monotonic ms), and lets its turn pass if the signal has aborted. */
  readonly until: number;
  readonly signal: AbortSignal | undefined;
}

export const notLed = refuse("fenced_leader_epoch", "The partition changes its leader");
export const tooLate = refuse(
  "request_timed_out",
  "Cannot lease yet: opening or reading has taken too long",
);

/** Takes the share partition over, where this node leads the log. */
export async function openShare(parts: LedParts, whose: Whose): Promise<LedShare | Refusal> {
  const { groupId, topicId, partition, log } = whose;
  const { here } = log;
  // A replica that is alone holds its election at the first use: that must not end the term in which records are leased.
  const warm = (await here?.warm()) ?? notLed;
  if (here === null || !warm.ok) return warm.ok ? notLed : warm;
  const leaderEpoch = here.replica.role.term;
  const isLed = (): boolean => leadsIn(log, here, leaderEpoch);
  const of = { groupId, topicId, partition, leaderEpoch, isConfirmed: false };
  const request = { kind: "open", ...of, endOffset: here.bounds().highWatermark } as const;
  let opened = isLed() ? await askWhileLed(parts, request, isLed) : notLed;
  if (!opened.ok && opened.code === "fenced_leader_epoch")
    opened = await openSetBack(parts, request, { here, isLed });
  if (!opened.ok) return opened;
  if (opened.state === null)
    return refuse("fenced_state_epoch", `The offsets of group ${groupId} were deleted`);
  return isLed()
    ? new LedShare(parts, { ...whose, isLed }, { ...opened, ...opened.state })
    : notLed;
}

/** The state is of a later term, or lies beyond the high watermark: this leader is deposed, or late, or its log has lost what the
 *  state tells of. Then the group has had none of the records that were written in their place. */
async function openSetBack(
  parts: LedParts,
  request: StateRequest<"open">,
  { here, isLed }: { readonly here: Partition; readonly isLed: () => boolean },
): Promise<StateAnswer<"open">> {
  // Cuts nothing, and shows the state unless it is of a later term.
  const uncut = await askWhileLed(parts, { ...request, endOffset: endAtFirstLease }, isLed);
  if (uncut.ok ? uncut.state === null : uncut.code !== "fenced_leader_epoch") return uncut;
  const state = uncut.ok ? uncut.state : null;
  const isLost =
    state === null ||
    (state.startOffset !== endAtFirstLease && endOf(state) > here.bounds().logEndOffset);
  if (!(await here.replica.readBarrier(barrierMs)).ok || !isLed()) return notLed;
  // New are the records of this term, and all of a log that a recovery has begun empty.
  const { epochs } = parts.journal.state(here.number);
  const firstNew = epochs.find(
    ({ term, offset }) => term === request.leaderEpoch || offset === offsetsPassedOver,
  );
  const endOffset = isLost && firstNew ? firstNew.offset : here.bounds().highWatermark;
  const refusedBy = uncut.ok ? eraOf(uncut.state!) : uncut.members?.refusedBy;
  return await askWhileLed(parts, { ...request, isConfirmed: true, refusedBy, endOffset }, isLed);
}

function leadsIn(log: PartitionLog, here: Partition, term: number): boolean {
  return log.here === here && here.isConfirmedLeader && here.replica.role.term === term;
}

export class LedShare {
  readonly ok = true;
  /** Of the state that it was opened with. */
  readonly era: string;
  readonly #parts: LedParts;
  readonly #whose: Whose & { readonly isLed: () => boolean };
  readonly #partition: SharePartition;
  readonly #writer: StateWriter;
  readonly #stopHearing: () => void;
  /** Nodes that want to hear when there may be something to lease. */
  readonly #interested = new Set<number>();
  /** Of the last request. */
  #demand: Demand | null = null;
  readonly #line: LeaseLine;
  #timer: { readonly timer: Timer; readonly due: number } | null = null;
  #isWritingLetters = false;
  #wasUsed = true;
  #isOver = false;

  constructor(
    parts: LedParts,
    whose: Whose & { readonly isLed: () => boolean },
    state: Snapshot & Crowding,
  ) {
    this.era = eraOf(state);
    this.#parts = parts;
    this.#whose = whose;
    this.#line = new LeaseLine(parts.world);
    this.#partition = new SharePartition(state);
    parts.recordRoom.enter(this.#partition, state);
    const { groupId, topicId, partition } = whose;
    const { stateEpoch, leaderEpoch, createTimestamp } = state;
    const fence = { groupId, topicId, partition, stateEpoch, leaderEpoch, createTimestamp };
    this.#writer = new StateWriter({
      world: parts.world,
      partition: this.#partition,
      write: (progress) =>
        askWhileLed(parts, { kind: "write", ...fence, ...progress }, whose.isLed),
      saved: (answer) => this.hear(answer),
      fenced: () => this.drop(),
      isOver: () => this.#isOver,
    });
    const hear = (): void => (whose.isLed() ? this.#offer() : this.drop());
    whose.log.addWaiter(hear);
    this.#stopHearing = () => whose.log.removeWaiter(hear);
  }

  /** Never rejects. */
  async acquire(demand: Demand, asker: Asker): Promise<Taken | Refusal> {
    const { waiter, isLate, until, signal } = asker;
    const waits = !this.#line.enter();
    if (waits && !(await this.#line.wait(until))) return tooLate;
    try {
      if (isLate() || (waits && signal?.aborted)) return tooLate;
      const read = await this.#acquire(demand, waiter);
      if (!read.ok || !isLate()) return read;
      void this.acknowledge(returnsOf(read, demand.holder), { isAtomic: false });
      return tooLate;
    } finally {
      this.#line.leave();
    }
  }

  /** With `isAtomic` none counts unless all do. Never rejects. */
  async acknowledge(
    acks: readonly Acknowledgement[],
    { isAtomic }: { readonly isAtomic: boolean },
  ): Promise<Counted | Refusal> {
    const partition = this.#partition;
    if (!this.#isInUse() || (isAtomic && !acks.every((ack) => partition.holds(ack))))
      return { ok: true, counted: acks.map(() => false) };
    const now = this.#parts.world.monotonic();
    const counted = acks.map((ack) => partition.acknowledge(ack, now));
    this.#offer();
    return (await this.#follow()) ?? { ok: true, counted };
  }

  releaseAll(holder: string): Promise<Refusal | null> {
    if (!this.#isInUse()) return Promise.resolve(null);
    this.#partition.releaseAll(holder, this.#parts.world.monotonic());
    this.#offer();
    return this.#follow();
  }

  /** Its coordinator has answered: keys may be free, or room. */
  hear(answer: Crowding): void {
    this.#parts.recordRoom.hear(this.#partition, answer);
    this.#offer();
  }

  /** Called now and then: drops what nobody has used since the last call. Who still waits is made to ask again. */
  sweep(): void {
    const isBusy = this.#timer !== null || this.#isWritingLetters || !this.#writer.isIdle;
    if (this.#wasUsed || isBusy) this.#wasUsed = false;
    else if (this.#interested.size > 0) this.#tellAll();
    else this.drop();
  }

  /** Every lease is over. Idempotent. */
  drop(): void {
    if (this.#isOver) return;
    this.#isOver = true;
    this.#timer?.timer.cancel();
    this.#stopHearing();
    this.#parts.recordRoom.leave(this.#partition);
    this.#whose.warn(null);
    this.#whose.dropped();
    this.#tellAll();
  }

  #isInUse(): boolean {
    if (!this.#whose.isLed()) this.drop();
    this.#wasUsed = true;
    return !this.#isOver;
  }

  async #acquire(asked: Demand, waiter: number | null): Promise<Taken | Refusal> {
    if (!this.#isInUse()) return notLed;
    // A dead letter that is given up again is there already. Written anew it would be leased anew, for ever.
    const demand =
      asked.deadLetterTopic === this.#whose.topic ? { ...asked, deadLetterTopic: "" } : asked;
    this.#demand = demand;
    // Before the first look: what comes while the log is read must not be missed.
    if (waiter !== null) this.#interested.add(waiter);
    const { world, large, recordRoom } = this.#parts;
    const save = () => (this.#isOver ? Promise.resolve(notLed) : this.#writer.save());
    const partition = this.#partition;
    const taking = new Taking({ world, large, log: this.#whose.log, save }, partition, {
      ...demand,
      // For each record anew: one write may wake every group, and each would find all of the room.
      get slotsMax() {
        return recordRoom.slotsFor(partition, demand);
      },
    });
    const taken = await taking.run();
    if (!this.#isInUse()) return notLed;
    if (taken.ok && taken.isCutShort) this.#tellAll();
    void this.#follow();
    return taken;
  }

  /** Tells those who wait, if there may be something for them. */
  #offer(): void {
    if (this.#interested.size === 0 || this.#demand === null) return;
    const { available, slots, end } = this.#partition;
    const { isolation } = this.#demand;
    const slotsMax = this.#parts.recordRoom.slotsFor(this.#partition, this.#demand);
    const hasNew = slots.size < slotsMax && readEnd(this.#whose.log.bounds(), isolation) > end;
    if (available > 0 || hasNew) this.#tellAll();
  }

  #tellAll(): void {
    const nodes = [...this.#interested];
    this.#interested.clear();
    for (const nodeId of nodes) this.#whose.tell(nodeId);
  }

  /** Does what a change asks for: the count, the timer, dead letters, the saved state. */
  #follow(): Promise<Refusal | null> {
    this.#parts.counters.share_deliveries_total += this.#partition.takeDeliveries();
    this.#parts.recordRoom.count(this.#partition);
    this.#setTimer();
    // Only a lease tells whether letters may carry their records.
    const mayWrite = this.#demand !== null && !this.#isWritingLetters;
    if (mayWrite && this.#partition.archiving > 0) void this.#writeLetters();
    return this.#writer.save();
  }

  #setTimer(): void {
    const { world } = this.#parts;
    const due = this.#partition.nextDue;
    if (due >= (this.#timer?.due ?? Infinity)) return;
    this.#timer?.timer.cancel();
    const timer = world.setTimer(Math.max(1, Math.ceil(due - world.monotonic())), () => {
      this.#timer = null;
      if (!this.#isInUse()) return;
      this.#partition.expire(world.monotonic());
      this.#offer();
      void this.#follow();
    });
    this.#timer = { timer, due };
  }

  async #writeLetters(): Promise<void> {
    this.#isWritingLetters = true;
    for (let pauseMs = letterPauseMs.min; !this.#isOver && this.#partition.archiving > 0;) {
      const letters = this.#partition.deadLetters();
      // A leader that is deposed hears so here, before it writes letters of records that others have by now.
      if ((await this.#writer.save()) === null && (await this.#writeSome(letters))) {
        pauseMs = letterPauseMs.min;
        continue;
      }
      await sleep(this.#parts.world, pauseMs);
      pauseMs = Math.min(2 * pauseMs, letterPauseMs.max);
    }
    this.#isWritingLetters = false;
  }

  /** A batch for each topic. False: none could be written. */
  async #writeSome(all: readonly DeadLetter[]): Promise<boolean> {
    let isAnyWritten = false;
    for (const [topic, letters] of Map.groupBy(all, (letter) => letter.topic)) {
      const written = await this.#writeTo(topic, letters);
      for (const { offset } of letters.slice(0, written)) this.#partition.archive(offset);
      this.#parts.counters.share_dead_letters_total += written;
      if (written === 0) this.#parts.counters.share_dead_letter_failures_total += 1;
      else isAnyWritten = true;
    }
    if (isAnyWritten) this.#whose.warn(null);
    this.#offer();
    void this.#writer.save();
    return isAnyWritten;
  }

  /** How many were written. What their own topic refuses goes to the one that the group names by now: a wrong one can be mended. */
  async #writeTo(own: string, letters: readonly DeadLetter[]): Promise<number> {
    const { copiesRecord, deadLetterTopic } = this.#demand!;
    const origin = { ...this.#whose, copiesRecord };
    for (const target of new Set([own, deadLetterTopic || own])) {
      try {
        return await writeDeadLetters(this.#parts, { ...origin, target }, letters);
      } catch (thrown) {
        const warning = `The share group ${origin.groupId} cannot write dead letters of ${origin.topic} to ${target}: ${refusalOf(thrown).detail}`;
        if (!this.#isOver) this.#whose.warn(warning);
      }
    }
    return 0;
  }
}
