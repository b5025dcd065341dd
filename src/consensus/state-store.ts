// The state of one replica on its way into the journal, in parts: the machine's own, or one that a leader sends.
//
//   save()   frozen state  --a part, awaited--> journal ...   the last takes commit index and configuration along
//   take()   leader's part --a part, awaited--> journal, "the next one" ...   the last comes with the MsgSnap: holds()
//
// Promise: one state at a time, as the journal wants it: whoever begins makes void what is not finished, unless the
// core is about to install it; memory holds a part or two, never a state. Left to others: both ends of the wire
// (state-sending.ts), the write that installs (durable-log.ts).

import type { Snapshot } from "../../raft/types.ts";
import { Fault } from "../errors.ts";
import { firstWholeIndex, type StatePart } from "../journal/journal.ts";
import { limits } from "../limits.ts";
import { logIndex, type LogIndex, type LocalReplicaId } from "../quantities.ts";
import type { Applier } from "./applier.ts";
import { openSnapshot } from "./partition-snapshot.ts";
import type { ReplicaContext } from "./replica-context.ts";
import type { NumberedPart } from "./state-parts.ts";
import { encodeStatePacket, type StateMark } from "./wire/state-packets.ts";
import { CopyStore } from "./copy-store.ts";

export interface StateStoreParts {
  readonly context: ReplicaContext;
  readonly replica: LocalReplicaId;
  readonly feed: Applier;
  /** Null when what is known of the log is as the journal has it; else resolves when it may be. */
  readonly unsettled: () => Promise<void> | null;
  /** The core has taken a leader's snapshot that is not durable yet. */
  readonly installs: () => boolean;
  /** Nobody else has to have this state, and the machine keeps no copy of its own. */
  readonly needsCopy: () => boolean;
  /** The machine's state, frozen now. */
  readonly freeze: () => Iterable<NumberedPart>;
  readonly write: (part: StatePart) => Promise<void>;
  /** Writes the commit index and the configuration, with the last part of the machine's own state if there is one. */
  readonly finish: (part: StatePart | null) => Promise<void>;
}

interface Arriving {
  readonly from: number;
  readonly transfer: number;
  /** The part that must come next. */
  next: number;
  /** All parts below are durable. */
  durable: number;
}

const nobody: Arriving = { from: 0, transfer: 0, next: 0, durable: 0 };

export class StateStore {
  /** What goes ahead of the state of a compacted log. */
  readonly copies: CopyStore;
  readonly #parts: StateStoreParts;
  /** States and parts one after the other. */
  #jobs: Promise<unknown> = Promise.resolve();
  #arriving: Arriving | null = null;
  /** Counts the states that were begun: an older one ends where it is. */
  #begun = 0;

  constructor(parts: StateStoreParts) {
    this.#parts = parts;
    this.copies = new CopyStore(parts);
  }

  /** The machine has seen everything and its state is newer than the saved one. */
  get unsaved(): boolean {
    const { feed } = this.#parts;
    return feed.loaded && feed.applied > this.#storedIndex;
  }

  /** Makes the machine's state durable, loading it if need be. The entries below `cutIndex` may then go: a sole voter has a
   *  second copy of a state that has seen them. Rejects with overloaded while a leader's is being installed. */
  save(cutIndex = 0): Promise<void> {
    return this.#after(async () => {
      await this.#save();
      if (this.#parts.needsCopy()) await this.#keepCopy(cutIndex);
    });
  }

  /** A part of a leader's state, or of its copy; the bytes are borrowed. */
  take(mark: StateMark, bytes: Uint8Array): void {
    if (mark.of === "copy") return void this.copies.take(mark, bytes);
    this.copies.heard();
    const { received } = this.#parts.context;
    const { from, transfer, number } = mark;
    if (number === 0 && !this.#parts.installs())
      this.#arriving = { from, transfer, next: 0, durable: 0 };
    const arriving = this.#arriving;
    const follows =
      arriving?.from === from && arriving.transfer === transfer && arriving.next === number;
    if (!follows || received.bytes >= limits.receivedBytesMax) {
      this.#answer(mark, 0);
      return;
    }
    arriving.next += 1;
    received.bytes += bytes.length;
    const part = { index: logIndex(mark.index), number, last: false, bytes: bytes.slice() };
    const stored = this.#after(() => this.#store(arriving, part));
    stored
      .then(
        () => this.#answer(mark, arriving === this.#arriving ? number + 1 : 0),
        () => this.#answer(mark, 0),
      )
      .finally(() => (received.bytes -= bytes.length));
  }

  /** Whether everything before the last part, which came with the sender's snapshot, is durable here. */
  holds(from: number, snapshot: Snapshot): boolean {
    const opened = openSnapshot(snapshot);
    if (opened === null) return false;
    const { part, transfer, hasCopy } = opened;
    if (hasCopy === true && !this.copies.holds({ from, index: snapshot.index })) return false;
    if (part.number === 0) return true;
    const { from: sender, transfer: its, durable } = this.#arriving ?? nobody;
    return sender === from && its === transfer && durable === part.number;
  }

  /** False: the stored state is as new, and stays. Segments know parts by index and number, so a second state of the
   *  same index would overwrite the whole one while it arrives. */
  needs(part: StatePart): boolean {
    return part.index > this.#storedIndex;
  }

  /** The write that makes a leader's state count is being queued. */
  installing(): void {
    this.#begun += 1;
    this.#arriving = null;
  }

  get #storedIndex(): LogIndex {
    return this.#parts.context.journal.state(this.#parts.replica).snapshotIndex;
  }

  #after<T>(job: () => Promise<T>): Promise<T> {
    const done = this.#jobs.then(job);
    this.#jobs = done.catch(() => undefined);
    return done;
  }

  async #save(): Promise<void> {
    const { context, replica, feed, freeze } = this.#parts;
    await this.#settled();
    if (feed.stopped !== null) throw feed.stopped;
    while (!feed.loaded) await feed.load();
    const index = feed.applied;
    if (index <= this.#storedIndex) {
      // What was written since waits for a quorum: else it would be due again at once, and nothing else would ever run.
      context.schedule.saving(replica);
      await this.#settled();
      return await this.#write(null);
    }
    this.#begin();
    const begun = this.#begun;
    const parts = freeze();
    context.schedule.saving(replica);
    let bytes = 0;
    for (const part of parts) {
      if (part.last) await this.#settled();
      if (begun !== this.#begun) throw overtaken();
      // A leader's state may have been on its way to the disk already, for a core that is gone.
      if (index <= this.#storedIndex) throw overtaken();
      bytes += part.bytes.length;
      await this.#write({ ...part, index });
    }
    context.schedule.saved(replica, bytes);
  }

  /** Also for a log that was cut while it had peers. */
  async #keepCopy(cutIndex: number): Promise<void> {
    const { context, replica, feed } = this.#parts;
    if (feed.stopped !== null) throw feed.stopped;
    const firstIndex = Math.max(cutIndex, firstWholeIndex(context.journal.state(replica)));
    await context.journal.stateCopies.keep(replica, firstIndex - 1);
    if (feed.stopped !== null) throw feed.stopped;
  }

  /** A replica that has ended writes nothing: its rows would stand behind its own end. */
  async #write(part: StatePart | null): Promise<void> {
    const { feed, write, finish } = this.#parts;
    if (feed.stopped !== null) throw feed.stopped;
    await (part === null || part.last ? finish(part) : write(part));
  }

  async #settled(): Promise<void> {
    const { unsettled } = this.#parts;
    for (let wait = unsettled(); wait !== null; wait = unsettled()) await wait;
  }

  async #store(arriving: Arriving, part: StatePart): Promise<void> {
    if (arriving !== this.#arriving) return;
    if (part.number === 0) this.#begun += 1;
    if (this.needs(part)) await this.#write(part);
    arriving.durable = part.number + 1;
  }

  #begin(): void {
    if (this.#parts.installs()) throw overtaken();
    // One whose first part still waits its turn begins anew behind this one.
    if ((this.#arriving?.durable ?? 0) > 0) this.#arriving = null;
    this.#begun += 1;
  }

  #answer(mark: StateMark, number: number): void {
    const { from, to } = mark;
    const answer = encodeStatePacket({ ...mark, from: to, to: from, number }, null);
    this.#parts.context.sender.sendAnswer(from, answer);
  }
}

const overtaken = (): Fault =>
  new Fault("overloaded", "Cannot save a state: a leader's is about to take its place");
