// Keeps one copy behind its changelog, and lets readers in between epochs.
//
//   page -> slices of at most 1,000 records or about 1 MiB, cut at an epoch's end where there is one -> one transaction each
//
// Promise: a reader sees whole epochs only. One that fits a slice is one transaction; a larger one waits for the readers
// who are in, and new ones wait for its end. The node serves others between two slices. It stops when nobody has asked
// for ten minutes; the copy stays.

import type { Broker } from "../broker/broker.ts";
import { Fault, isDamaged } from "../errors.ts";
import { plural } from "../plural.ts";
import { isPastIncarnation } from "../records/incarnation.ts";
import { damageText, hasLost, tags, trustMsOf } from "../streams/runtime/changelog-format.ts";
import { Bell } from "../streams/runtime/waiting.ts";
import { nextTurn, pause, type World } from "../world.ts";
import type { Copy, LoggedRecord } from "./copy.ts";
import { batchEndOf, readPages, type LogPage } from "./log-pages.ts";
import { TooNarrow } from "./rows.ts";

export interface FollowerParts {
  readonly broker: Broker;
  readonly world: World;
  readonly closing: AbortSignal;
  readonly copy: Copy;
  readonly topic: string;
  readonly shards: number;
}

const sliceRecords = 1_000;
/** A page is at least one batch, which may have 64 MiB. */
const sliceBytes = 1_048_576;
const unusedMsMax = 600_000;
const readerWaitMsMax = 10_000;
const againMs = 250;
const lookMs = 2_000;
/** With less, a copy may be stale before its first page has come, and be made anew without ever leaving the thread. */
const trustMsMin = 500;
/** A damaged record fails in the same way until compaction takes it, and each try may hold the thread. */
const damagedAgainMs = 30_000;

export class Follower {
  readonly copy: Copy;
  /** Rings after each slice. */
  readonly applied: Bell;
  readonly #parts: FollowerParts;
  readonly #readerLeft: Bell;
  #readers = 0;
  /** It waits for the readers to leave. */
  #isClosed = false;
  #askedAt = 0;
  #isFollowing = false;
  #trouble: unknown = null;
  /** This node does not hear of what is written, as of the last look. */
  #isApart = false;
  #nextLookAt = 0;
  /** By partition, the highest that a page has told. */
  #logEnds: readonly number[] = [];

  constructor(parts: FollowerParts) {
    this.#parts = parts;
    this.copy = parts.copy;
    this.applied = new Bell(parts.world);
    this.#readerLeft = new Bell(parts.world);
  }

  get isUnused(): boolean {
    return !this.#isFollowing && this.#readers === 0;
  }

  /** Resolves when the copy reaches `ends`, and is whole; it stays whole until leave(). Throws Fault `view_unavailable`,
   *  also if it would have to wait and `left` has aborted. */
  async enter(ends: readonly number[], left?: AbortSignal): Promise<void> {
    const { world, closing } = this.#parts;
    const until = world.monotonic() + readerWaitMsMax;
    this.#askedAt = world.monotonic();
    if (!this.#isFollowing) void this.#follow();
    while (!this.#admits(ends)) {
      if (closing.aborted || left?.aborted === true || world.monotonic() >= until || this.isDeleted)
        throw this.#unavailable(ends);
      await this.applied.wait(againMs, closing);
    }
    this.#readers += 1;
  }

  leave(): void {
    this.#readers -= 1;
    this.#readerLeft.ring();
  }

  get isDeleted(): boolean {
    return isPastIncarnation(this.#parts.broker.topics, this.copy.incarnation);
  }

  /** Whether the changelog may be going on without this copy. It never waits: it looks again for the next caller. */
  mayStandStill(): boolean {
    if (this.#parts.world.monotonic() >= this.#nextLookAt) void this.#look();
    return this.#trouble !== null || this.#isApart;
  }

  /** By the changelog's configs as they are now. */
  get trustMs(): number {
    const { broker, topic } = this.#parts;
    return trustMsOf(broker.topics.named(topic)?.tombstoneMs);
  }

  get #isTrusted(): boolean {
    const { world, shards } = this.#parts;
    const { endSeenAt, trustMs, offsets } = this.copy;
    return offsets.length === shards && world.now() - endSeenAt < Math.min(trustMs, this.trustMs);
  }

  #admits(ends: readonly number[]): boolean {
    const { offsets, isWhole } = this.copy;
    return (
      !this.#isClosed &&
      isWhole &&
      this.#isTrusted &&
      offsets.every((offset, at) => offset >= (ends[at] ?? 0))
    );
  }

  #unavailable(ends: readonly number[]): Fault {
    const { offsets } = this.copy;
    const behind = ends.reduce((sum, end, at) => sum + Math.max(0, end - (offsets[at] ?? 0)), 0);
    const state =
      behind > 0 ? `is ${plural(behind, "record")} behind` : "waits for the end of an epoch in";
    return new Fault(
      "view_unavailable",
      `This node's copy ${state} the app's changelog. ${troubleText(this.#parts.topic, this.#trouble)}`.trim(),
      { cause: this.#trouble },
    );
  }

  /** As for the tail of a topic: among regions, readers stay at home. */
  async #look(): Promise<void> {
    const { broker, world, topic } = this.#parts;
    const isApart = async () =>
      (await broker.records.cutOff(topic, [])) !== null || (await broker.records.lags(topic, []));
    this.#nextLookAt = Infinity;
    this.#isApart = !broker.cluster.spansRegions() && (await isApart().catch(() => true));
    this.#nextLookAt = world.monotonic() + lookMs;
  }

  async #follow(): Promise<void> {
    const { world, closing } = this.#parts;
    this.#isFollowing = true;
    while (!closing.aborted && !this.isDeleted && world.monotonic() - this.#askedAt < unusedMsMax) {
      try {
        await this.#readOn();
        this.#trouble = null;
      } catch (error) {
        this.#trouble = error;
        // The log is shorter than the copy: records were lost.
        if (error instanceof Fault && error.code === "offset_out_of_range")
          this.copy.sawEnd({ now: 0 });
        const restMs = error instanceof Fault ? 4 * againMs : damagedAgainMs;
        if (!this.isDeleted) await pause(world, restMs, closing);
      }
    }
    this.#isFollowing = false;
    this.applied.ring();
  }

  async #readOn(): Promise<void> {
    const { broker, world, closing, topic, shards } = this.#parts;
    const sighting = () => ({ now: world.now(), trustMs: this.trustMs });
    if (this.trustMs < trustMsMin) {
      this.copy.sawEnd({ now: 0 });
      const detail = `Raise the delete.retention.ms of ${topic}: deletions may be gone before they are read`;
      throw new Fault("invalid_config", detail);
    }
    const begin = () => this.#alone(() => this.copy.begin({ shards, ...sighting() }));
    if (!this.#isTrusted) await begin();
    this.applied.ring();
    const pages = await readPages(broker, topic, {
      offsets: this.copy.offsets,
      waitMs: Math.min(20_000, Math.ceil(this.trustMs / 2)),
      signal: closing,
    });
    const isAhead = await this.#isAhead(pages);
    if (this.isDeleted || !this.#isTrusted) return;
    if (isAhead) return await begin();
    this.#logEnds = pages.map(({ endOffset }, at) => Math.max(endOffset, this.#logEnds[at] ?? 0));
    for (const page of pages) if (!(await this.#apply(page))) return;
    if (pages.every(({ nextOffset, endOffset }) => nextOffset >= endOffset))
      this.copy.sawEnd(sighting());
  }

  /** The copy has rows that the log has lost. */
  async #isAhead(pages: readonly LogPage[]): Promise<boolean> {
    const { broker, topic } = this.#parts;
    for (const { partition, endOffset: end } of pages) {
      const last = this.copy.offsets[partition] - 1;
      const next = () => batchEndOf(broker, { topic, partition, offset: last });
      if (await hasLost({ last, endBefore: this.#logEnds[partition] ?? last, end }, next))
        return true;
    }
    return false;
  }

  /** False: the copy is elsewhere now. */
  async #apply({ partition, records: all, nextOffset }: LogPage): Promise<boolean> {
    const records = withLastDefinitions(all);
    const { world, closing } = this.#parts;
    for (let at = 0; this.copy.offsets[partition] < nextOffset;) {
      const slice = sliceOf(records, at);
      const end = records[at + slice.length]?.offset ?? nextOffset;
      const apply = (): boolean => !closing.aborted && this.copy.apply(partition, slice, end);
      try {
        if (!(isHarmless(slice) ? apply() : await this.#alone(apply))) return false;
        at += slice.length;
      } catch (error) {
        if (!(error instanceof TooNarrow)) throw error;
        await this.#widen(partition, slice);
      }
      this.applied.ring();
      await nextTurn(world);
    }
    return true;
  }

  /** In the slice's own transaction, a row of 500 new members would hold the node for seconds. */
  async #widen(partition: number, slice: readonly LoggedRecord[]): Promise<void> {
    const { world, closing } = this.#parts;
    for (const _ of this.copy.widen(partition, slice)) {
      await nextTurn(world);
      closing.throwIfAborted();
    }
  }

  async #alone<T>(change: () => T): Promise<T> {
    const { closing } = this.#parts;
    this.#isClosed = true;
    while (this.#readers > 0 && !closing.aborted) await this.#readerLeft.wait(againMs, closing);
    this.#isClosed = false;
    closing.throwIfAborted();
    return change();
  }
}

function troubleText(topic: string, trouble: unknown): string {
  if (!(trouble instanceof Fault)) return trouble === null ? "" : "A record of it is damaged";
  const { offset } = trouble.members;
  return isDamaged(trouble) && typeof offset === "number"
    ? damageText(topic, offset)
    : trouble.message;
}

/** As compaction would leave them. Each change of the definitions makes all tables anew, and reads the log from its start. */
function withLastDefinitions(records: readonly LoggedRecord[]): readonly LoggedRecord[] {
  const last = records.findLast(({ key }) => key[0] === tags.views);
  return records.filter((record) => record.key[0] !== tags.views || record === last);
}

function sliceOf(records: readonly LoggedRecord[], start: number): readonly LoggedRecord[] {
  const most: LoggedRecord[] = [];
  let bytes = 0;
  for (const record of records.slice(start, start + sliceRecords)) {
    most.push(record);
    bytes += record.key.length + (record.value?.length ?? 0);
    if (bytes >= sliceBytes) break;
  }
  const lastEnd = most.findLastIndex(({ key }) => key[0] === tags.end);
  return lastEnd < 0 ? most : most.slice(0, lastEnd + 1);
}

/** To readers who are in: it ends with an epoch, and drops no table. */
function isHarmless(slice: readonly LoggedRecord[]): boolean {
  const isWhole = slice.length === 0 || slice.at(-1)!.key[0] === tags.end;
  return isWhole && slice.every(({ key }) => key[0] !== tags.views);
}
