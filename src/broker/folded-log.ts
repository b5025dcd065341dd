// This node's fold of a compacted topic with one partition, and the way to append to it. It reads as a consumer does, and
// only when asked, so it works on a node without a replica and whoever wrote the records.
//
// Promise: current() has everything that was committed before the call. A change is written only onto the very log that it was
// decided on, whichever node decides. Every method throws a Fault where the broker refuses.

import { decodeUtf8, encodeUtf8 } from "../bytes/unicode.ts";
import { Fault, faultOf, granted } from "../errors.ts";
import { confirmRight, givenUp, hasCallerLeft, releaseCaller } from "../leaving.ts";
import { isControlAt } from "../records/control-batch.ts";
import { isLossAt } from "../records/loss-batch.ts";
import { openRecords } from "../records/record-iterator.ts";
import { sharedRun } from "../shared-run.ts";
import { nextTurn, sleep, type World } from "../world.ts";
import { appendIfEndsAt } from "./conditional-append.ts";
import { isSoleTable } from "./internal-shapes.ts";
import type { LocalBroker } from "./local-broker.ts";
import { askLeader } from "./log-bounds.ts";
import { emptied } from "./visible-batches.ts";
import { verbs } from "./partition-verbs.ts";
import { unknownTopic } from "./unknown-names.ts";

export interface FoldParts<State = unknown> {
  readonly world: World;
  readonly broker: LocalBroker;
  /** Called whenever this node has looked at the log. If it is given, write() reads back what it wrote, unless that read fails. */
  readonly read?: (fold: Readonly<Fold<State>>) => void;
}

/** A null value is a tombstone. */
export interface TextRecord {
  readonly key: string;
  readonly value: string | null;
}

export interface StoredRecord extends TextRecord {
  readonly offset: number;
}

/** The state of the records below `offset`. Both move on in place, a whole batch at a time. */
export interface Fold<State> {
  /** null: there is no topic. */
  readonly topicId: string | null;
  readonly state: State;
  offset: number;
}

/** Folded in one turn of the event loop: about 5 ms. */
const pageBytes = 256 * 1024;
const triesMax = 50;
const recentMs = 1_000;

const wayOut =
  "its only replica is damaged. Restore the folder, or copy it and give the damaged rows up: start its node once with --accept-loss. Where that is refused, move the replica: rivulet cluster drain NODE";

interface Folding {
  apply(record: StoredRecord): void;
  /** Up to so many records may be lost here. Not told any more once compaction has passed a later record. */
  passOver?(offsetCount: number): void;
}

/** The records of one change, which may be none. `offset`: of the first. It is asked again when another writer came first, and may throw. */
export type Decide<State> = (state: State, offset: number) => readonly TextRecord[];

export class FoldedLog<State extends Folding> {
  /** When the leader was last asked, by the monotonic clock. */
  #askedAt = -Infinity;
  #lastChange: Promise<unknown> = Promise.resolve();
  readonly #parts: FoldParts<State>;
  readonly #topic: string;
  readonly #newState: () => State;
  #fold: Fold<State>;
  readonly #caughtUp = sharedRun(() => this.#catchUp());

  constructor(parts: FoldParts<State>, topic: string, newState: () => State) {
    this.#parts = parts;
    this.#topic = topic;
    this.#newState = newState;
    this.#fold = this.#empty(null);
  }

  /** However many ask, one question to the leader is under way, and one follows for all who came meanwhile. */
  current(): Promise<Fold<State>> {
    return this.#caughtUp();
  }

  /** The state of current(); borrowed until the next await. */
  async table(): Promise<State> {
    return (await this.current()).state;
  }

  /** What is in memory, however old. */
  known(): State {
    return this.#fold.topicId === this.#topicId() ? this.#fold.state : this.#newState();
  }

  /** As known(). If that is a second old, it is renewed for the next caller. */
  recent(): State {
    const now = this.#parts.world.monotonic();
    if (now - this.#askedAt > recentMs) {
      this.#askedAt = now;
      this.current().catch(() => undefined);
    }
    return this.known();
  }

  /** Whether it is this node's turn to do what nobody asks for. */
  get isLedHere(): boolean {
    const { cluster, internals } = this.#parts.broker;
    return cluster.leaderIdOf(this.#topic, 0) === internals.nodeId;
  }

  /** As write(), behind this node's earlier changes: side by side they would only undo each other's tries. */
  change(decide: Decide<State>): Promise<boolean> {
    const changed = this.#lastChange.then(() => this.write(decide));
    this.#lastChange = changed.catch(() => undefined);
    return changed;
  }

  /** Appends what is decided on the newest state, and makes the topic for it. False: that was nothing. */
  async write(decide: Decide<State>): Promise<boolean> {
    const { broker, world, read } = this.#parts;
    for (let tries = 0; tries < triesMax; tries += 1) {
      const { topicId, offset, state } = await this.current();
      const records = this.encode(decide(state, offset));
      if (records.length === 0) return false;
      if (topicId === null) granted(await broker.internals.admin.internal(this.#topic));
      else if (await this.append({ topicId, offset }, records)) {
        if (read !== undefined) await this.current().catch(() => undefined);
        return true;
      } else await sleep(world, world.random() * 10 * tries);
    }
    throw new Fault("overloaded", `Cannot change ${this.#topic}: others keep writing to it`);
  }

  /** Until there is a record at the offset, the signal aborts, or 10 s have passed. */
  async waitFor(offset: number, signal: AbortSignal): Promise<void> {
    const positions = [{ topic: this.#topic, partition: 0, offset, maxBytes: 1 }];
    const wait = { maxBytes: 1, minBytes: 1, maxWaitMs: 10_000, signal };
    const fetched = granted(await this.#parts.broker.records.fetch({ positions, ...wait }));
    fetched.release();
    granted(fetched.partitions[0]);
  }

  /** As append() writes them. */
  encode(records: readonly TextRecord[]) {
    const timestamp = this.#parts.world.now();
    return records.map(({ key, value }) => ({
      key: encodeUtf8(key),
      value: value === null ? null : encodeUtf8(value),
      headers: [],
      timestamp,
    }));
  }

  /** One batch, if the log still ends where the fold did. False: it does not, and nothing was written. */
  async append(
    { topicId, offset }: Pick<Fold<State>, "topicId" | "offset">,
    records: ReturnType<FoldedLog<State>["encode"]>,
  ): Promise<boolean> {
    const end = { topic: this.#topic, topicId: topicId ?? "", offset, internal: true } as const;
    const { broker, world } = this.#parts;
    const confirming = confirmRight(broker.cluster);
    if (confirming !== null) granted(await confirming);
    // Asked once: however long the append is held, its expected offset keeps it from coming behind a later one.
    if (hasCallerLeft(world.monotonic())) throw faultOf(givenUp);
    const isWritten = await appendIfEndsAt({ broker, slabs: broker.internals.slabs }, end, records);
    if (isWritten) releaseCaller();
    return isWritten;
  }

  async #catchUp(): Promise<Fold<State>> {
    const { broker, world, read } = this.#parts;
    this.#askedAt = world.monotonic();
    if (this.#topicId() === null) granted(await broker.cluster.catchUp());
    const topicId = this.#topicId();
    if (topicId === null) this.#fold = this.#empty(null);
    else {
      const [{ lastStableOffset: end }] = granted(
        await broker.records.currentBounds(this.#topic, [0], "linearizable"),
      );
      const continues = this.#fold.topicId === topicId && this.#fold.offset <= end;
      if (!continues || !(await this.#readOn(end))) this.#fold = await this.#readAll(topicId, end);
    }
    read?.(this.#fold);
    return this.#fold;
  }

  /** False: compaction came first, and may have taken a tombstone of something that the fold still has. */
  async #readOn(end: number): Promise<boolean> {
    const fold = this.#fold;
    while (fold.offset < end) {
      const { records, next } = await this.#page(fold.offset);
      if (records.length < next - fold.offset) return false;
      for (const record of records) fold.state.apply(record);
      fold.offset = next;
    }
    return true;
  }

  async #readAll(topicId: string, endMin: number): Promise<Fold<State>> {
    const fold = this.#empty(topicId);
    let epoch: number | undefined;
    for (let end = endMin; fold.offset < end;) {
      const { records, losses, next, bounds } = await this.#page(fold.offset);
      const { leaderEpoch, lastStableOffset } = bounds;
      // Each replica compacts by itself: a value from one and no tombstone from another would bring it back.
      if ((epoch ??= leaderEpoch) !== leaderEpoch) return await this.#readAll(topicId, end);
      // What replaced a missing record may have been written since this read began.
      if (fold.offset + records.length < next) end = Math.max(end, lastStableOffset);
      for (const one of [...records, ...losses].sort((a, b) => a.offset - b.offset))
        if ("key" in one) fold.state.apply(one);
        else fold.state.passOver?.(one.offsetCount);
      fold.offset = next;
    }
    return fold;
  }

  /** At least one offset from `offset` on, which is committed. Always the leader's bytes: an ordinary fetch begins in the
   *  replica here, which after a long absence has values whose tombstones the leader no longer has. */
  async #page(offset: number) {
    const { broker, world } = this.#parts;
    await nextTurn(world);
    const topic = broker.internals.topics.byName(this.#topic);
    const log = granted(topic?.log(0) ?? unknownTopic(this.#topic));
    // A second voter knows of a commit before the leader does.
    const page = await askLeader({ endMin: offset + 1 }, (consistency) =>
      log.atLeader(verbs.fetch, { offset, maxBytes: pageBytes, consistency }),
    );
    if (!page.ok && page.code === "offset_out_of_range")
      throw new Fault(
        "storage_damaged",
        `Cannot read ${this.#topic} at ${offset}: its records were deleted. Its cleanup.policy must be compact`,
      );
    if (!page.ok && page.code === "storage_damaged" && isSoleTable(topic!.state))
      throw faultOf({ ...page, detail: `Cannot read ${this.#topic} at ${offset}: ${wayOut}` });
    if (!page.ok) throw faultOf(page);
    try {
      const read = recordsIn(page.aborted === undefined ? page.batches : emptied(page), offset);
      if (read.next > offset) return { ...read, bounds: page.bounds };
      throw new Fault(
        "request_timed_out",
        `Cannot read ${this.#topic} beyond offset ${offset} yet`,
      );
    } finally {
      page.release();
    }
  }

  #topicId(): string | null {
    return this.#parts.broker.topics.named(this.#topic)?.topicId ?? null;
  }

  #empty(topicId: string | null): Fold<State> {
    return { topicId, state: this.#newState(), offset: 0 };
  }
}

/** The batches are borrowed. Throws a Fault. */
export function recordsIn(batches: readonly Uint8Array[], fromOffset: number) {
  const records = [];
  const losses = [];
  let next = fromOffset;
  for (const bytes of batches) {
    const cursor = granted(openRecords(bytes, 0, { fromOffset }));
    const { baseOffset, lastOffsetDelta, recordCount } = cursor.batch;
    const offset = next;
    next = baseOffset + lastOffsetDelta + 1;
    // From the batch before: compaction leaves only the last of those that stand for a loss (journal/lost-entries.ts).
    if (recordCount === 0 || isLossAt(bytes, 0))
      losses.push({ offset, offsetCount: next - offset });
    if (isControlAt(bytes, 0)) continue;
    while (cursor.next())
      records.push({
        key: textOf(cursor.key) ?? "",
        value: textOf(cursor.value),
        offset: cursor.offset,
      });
  }
  return { records, losses, next };
}

/** What is not UTF-8 becomes a text that is not JSON. */
const textOf = (bytes: Uint8Array | null): string | null => bytes && (decodeUtf8(bytes) ?? "?");
