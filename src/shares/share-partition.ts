// One group's records of one partition, as its leader knows them: who holds which until when (KIP-932).
//
//   offset   40        41   42       43   44          45 ...
//            acquired  .    delayed  .    archiving   ^ end: none from here on was looked at
//            ^ start
//
// Only records that are not done have a slot. So the bound counts those, not the distance from the start as in Kafka: a
// record that waits an hour holds up no other. Promise: pure; a slot goes only when its record is acknowledged, given up or
// gone from the log; changes() tells all that a successor must know. Left to others: choosing records (acquisition.ts),
// clock, log and dead letters (src/broker/shares).

import {
  append,
  deliveryStates,
  isDone,
  type SavedProgress,
  type StateBatch,
} from "./state-batches.ts";

/** What the records of one request are leased under. */
export interface Terms {
  readonly holder: string;
  readonly leaseMs: number;
  /** Infinity: none. */
  readonly deliveryLimit: number;
  /** Empty: what is given up is dropped. */
  readonly deadLetterTopic: string;
}

export interface Slot {
  state: "available" | "acquired" | "delayed" | "archiving";
  /** Deliveries so far, the one under way included. */
  count: number;
  /** When its lease or its delay ends; monotonic, ms. */
  due: number;
  /** Of its last delivery; null: there was none under this leader. */
  terms: Terms | null;
  /** Hash of its key; null: it has none; undefined: nobody has looked. */
  key: number | null | undefined;
  /** Its last holder has gone or fallen silent, perhaps because of a record. Not saved: a successor assumes it. */
  wasAbandoned: boolean;
  /** While archiving. */
  letter: { readonly topic: string; readonly reason: string } | null;
}

/** What a holder says of the offsets from `first` to `last`. */
export interface Acknowledgement {
  readonly holder: string;
  readonly first: number;
  readonly last: number;
  /** "gap": there is no such record. "return": it counts as no delivery. */
  readonly type: "accept" | "gap" | "release" | "reject" | "renew" | "return";
  /** The delay of a release, the new length of a renewed lease. */
  readonly ms?: number | undefined;
  readonly reason?: string | undefined;
  /** Of a return: they come again when the lease would have ended. At older nodes at once. */
  readonly waitsOutLease?: boolean | undefined;
}

export interface DeadLetter {
  readonly offset: number;
  readonly deliveryCount: number;
  readonly topic: string;
  readonly reason: string;
}

/** Kafka's words. */
const reasons = {
  rejected: "Offset rejected by client.",
  exceeded: "Offset delivery count exceeded the threshold.",
};
/** What a successor learns of a reason: a coordinator keeps it in memory. */
const savedReasonLengthMax = 100;
/** It is saved in 16 bits. */
const countMax = 32_767;

/** Its last delivery is alone: else all that are leased with a record that kills its workers are given up with it. */
export const comesAlone = ({ wasAbandoned, count }: Slot, { deliveryLimit }: Terms): boolean =>
  wasAbandoned && count > 1 && count === deliveryLimit - 1;

export class SharePartition {
  /** By offset, in order. */
  readonly #slots = new Map<number, Slot>();
  /** Keys of records that have ended here but would come again at a successor, each with `#saves` as it was then. */
  readonly #unsavedKeys = new Map<Slot["key"], number>();
  /** Calls of changes(). */
  #saves = 0;
  #end: number;
  #available = 0;
  #archiving = 0;
  #deliveries = 0;
  #nextDue = Infinity;
  #changes: StateBatch[] = [];

  constructor({ startOffset, stateBatches }: SavedProgress) {
    this.#end = startOffset;
    for (const batch of stateBatches) {
      // What lies between two batches had a slot at the last leader: so it is bounded.
      while (this.#end < batch.firstOffset) this.add(this.#end);
      if (isDone(batch)) this.#end = batch.lastOffset + 1;
      while (this.#end <= batch.lastOffset) this.#restore(this.add(this.#end), batch);
    }
  }

  get slots(): ReadonlyMap<number, Slot> {
    return this.#slots;
  }

  /** Of records that are done or given up, until that is committed. */
  get unsavedKeys(): Iterable<Slot["key"]> {
    return this.#unsavedKeys.keys();
  }

  /** The first offset that was never looked at. */
  get end(): number {
    return this.#end;
  }

  get startOffset(): number {
    return this.#slots.keys().next().value ?? this.#end;
  }

  /** Slots whose records may be leased, as far as no order is asked for. */
  get available(): number {
    return this.#available;
  }

  /** Slots whose dead letters are still to be written. */
  get archiving(): number {
    return this.#archiving;
  }

  /** No lease or delay ends before; monotonic, ms. */
  get nextDue(): number {
    return this.#nextDue;
  }

  get hasChanges(): boolean {
    return this.#changes.length > 0;
  }

  /** The slot of a record at the end or behind it; what lies between holds no records. */
  add(offset: number): Slot {
    this.#passEnd(offset);
    const slot: Slot = {
      state: "available",
      count: 0,
      due: 0,
      terms: null,
      key: undefined,
      wasAbandoned: false,
      letter: null,
    };
    this.#slots.set(offset, slot);
    this.#available += 1;
    this.#end = offset + 1;
    return slot;
  }

  /** Leases an available record. False: it has had its deliveries, and is given up instead. */
  acquire(offset: number, terms: Terms, now: number): boolean {
    const slot = this.#slots.get(offset)!;
    slot.terms = terms;
    if (slot.count >= terms.deliveryLimit) {
      this.#giveUp(offset, slot, reasons.exceeded);
      return false;
    }
    slot.count = Math.min(slot.count + 1, countMax);
    this.#become(slot, "acquired");
    this.#setDue(slot, now + terms.leaseMs);
    return true;
  }

  /** The log has no records from `from` to before `end`, or no more: markers, aborted records, what compaction and
   *  retention took. Who holds one may still settle it. */
  pass(from: number, end: number): void {
    if (from >= end) return;
    if (from < this.#end)
      for (const [offset, slot] of this.#slots) {
        if (offset >= end) break;
        if (offset >= from && (slot.state === "available" || slot.state === "delayed"))
          this.#finish(offset, slot, deliveryStates.archived);
      }
    this.#passEnd(end);
  }

  /** Whether its holder has every one of the offsets. */
  holds({ holder, first, last }: Acknowledgement): boolean {
    for (let offset = first; offset <= last; offset += 1) {
      const slot = this.#slots.get(offset);
      if (slot?.state !== "acquired" || slot.terms!.holder !== holder) return false;
    }
    return true;
  }

  /** False: its holder has not all of them, and nothing has changed. */
  acknowledge(ack: Acknowledgement, now: number): boolean {
    if (!this.holds(ack)) return false;
    for (let offset = ack.first; offset <= ack.last; offset += 1) this.#settle(offset, ack, now);
    return true;
  }

  /** The holder has gone. */
  releaseAll(holder: string, now: number): void {
    for (const [offset, slot] of this.#slots)
      if (slot.state === "acquired" && slot.terms!.holder === holder)
        this.#release(offset, null, now);
  }

  /** Ends the leases and delays whose time is up. Cost: a walk over the slots. */
  expire(now: number): void {
    this.#nextDue = Infinity;
    for (const [offset, slot] of this.#slots) {
      if (slot.state !== "acquired" && slot.state !== "delayed") continue;
      if (slot.due > now) this.#setDue(slot, slot.due);
      else if (slot.state === "delayed") this.#become(slot, "available");
      else this.#release(offset, null, now);
    }
  }

  /** Those that are still to be written, by offset. */
  deadLetters(): readonly DeadLetter[] {
    return [...this.#slots].flatMap(([offset, { letter, count }]) =>
      letter === null ? [] : [{ offset, deliveryCount: count, ...letter }],
    );
  }

  /** Its dead letter is committed. */
  archive(offset: number): void {
    this.#finish(offset, this.#slots.get(offset)!, deliveryStates.archived);
  }

  /** What has happened since the last call. */
  changes(): SavedProgress {
    const { startOffset } = this;
    const stateBatches = this.#changes.filter(({ lastOffset }) => lastOffset >= startOffset);
    this.#changes = [];
    this.#saves += 1;
    return { startOffset, stateBatches };
  }

  /** Leases that have ended since the last call, but for those that were returned. */
  takeDeliveries(): number {
    const deliveries = this.#deliveries;
    this.#deliveries = 0;
    return deliveries;
  }

  /** All that changes() has told is committed. */
  saved(): void {
    for (const [key, saves] of this.#unsavedKeys)
      if (saves < this.#saves) this.#unsavedKeys.delete(key);
  }

  #settle(offset: number, ack: Acknowledgement, now: number): void {
    const slot = this.#slots.get(offset)!;
    switch (ack.type) {
      case "accept":
        return this.#finish(offset, slot, deliveryStates.acknowledged);
      case "gap":
        return this.#finish(offset, slot, deliveryStates.archived);
      case "release":
        return this.#release(offset, ack, now);
      case "reject":
        return this.#giveUp(offset, slot, ack.reason ?? reasons.rejected);
      case "renew":
        return this.#setDue(slot, now + (ack.ms ?? slot.terms!.leaseMs));
      case "return":
        slot.count -= 1;
        this.#deliveries -= 1;
        return this.#become(slot, ack.waitsOutLease ? "delayed" : "available");
    }
  }

  /** `how` null: its holder has said nothing. */
  #release(offset: number, how: Acknowledgement | null, now: number): void {
    const slot = this.#slots.get(offset)!;
    slot.wasAbandoned = how === null;
    const [ms, reason] = [how?.ms ?? 0, how?.reason ?? reasons.exceeded];
    if (slot.count >= slot.terms!.deliveryLimit) return this.#giveUp(offset, slot, reason);
    this.#become(slot, ms > 0 ? "delayed" : "available");
    if (ms > 0) this.#setDue(slot, now + ms);
    this.#note(offset, slot, deliveryStates.available);
  }

  #giveUp(offset: number, slot: Slot, reason: string): void {
    const topic = slot.terms!.deadLetterTopic;
    if (topic === "") return this.#finish(offset, slot, deliveryStates.archived);
    this.#become(slot, "archiving");
    slot.letter = { topic, reason };
    this.#unsavedKeys.set(slot.key, this.#saves);
    this.#note(offset, slot, deliveryStates.archiving);
  }

  #finish(offset: number, slot: Slot, deliveryState: number): void {
    this.#count(slot, -1);
    this.#slots.delete(offset);
    if (slot.state !== "archiving") this.#unsavedKeys.set(slot.key, this.#saves);
    slot.letter = null;
    this.#note(offset, slot, deliveryState);
  }

  #passEnd(end: number): void {
    if (end <= this.#end) return;
    append(this.#changes, {
      firstOffset: this.#end,
      lastOffset: end - 1,
      deliveryState: deliveryStates.archived,
      deliveryCount: 0,
      deadLetterTopic: "",
      reason: "",
    });
    this.#end = end;
  }

  #restore(slot: Slot, batch: StateBatch): void {
    slot.count = batch.deliveryCount;
    slot.wasAbandoned = true;
    if (batch.deliveryState !== deliveryStates.archiving) return;
    this.#become(slot, "archiving");
    slot.letter = { topic: batch.deadLetterTopic, reason: batch.reason };
  }

  #note(offset: number, { count, letter }: Slot, deliveryState: number): void {
    append(this.#changes, {
      firstOffset: offset,
      lastOffset: offset,
      deliveryState,
      deliveryCount: count,
      deadLetterTopic: letter?.topic ?? "",
      reason: letter?.reason.slice(0, savedReasonLengthMax).toWellFormed() ?? "",
    });
  }

  #become(slot: Slot, state: Slot["state"]): void {
    this.#count(slot, -1);
    slot.state = state;
    this.#count(slot, 1);
  }

  #count({ state }: Slot, by: number): void {
    if (state === "available") this.#available += by;
    else if (state === "archiving") this.#archiving += by;
    else if (state === "acquired" && by < 0) this.#deliveries += 1;
  }

  #setDue(slot: Slot, due: number): void {
    slot.due = due;
    this.#nextDue = Math.min(this.#nextDue, due);
  }
}
