// This node's fold of `_schemas`, and the way to append to it. It reads as a consumer does, and only when asked, so it
// works on a node without a replica and whoever wrote the records.
//
// Promise: current() has everything that was committed before the call. Every method throws a Fault where the broker refuses.

import { decodeUtf8, encodeUtf8 } from "../../bytes/unicode.ts";
import { Fault, type Refusal } from "../../errors.ts";
import { limits } from "../../limits.ts";
import { batchBytes, buildBatch } from "../../records/batch-builder.ts";
import { isControlAt } from "../../records/control-batch.ts";
import { openRecords } from "../../records/record-iterator.ts";
import { fail } from "../../registry/errors.ts";
import { registryLimits } from "../../registry/limits.ts";
import type { RegistryRecord } from "../../registry/records.ts";
import { RegistryState } from "../../registry/state.ts";
import { schemasTopic } from "../../registry/topic.ts";
import { emptied } from "../fetch.ts";
import { verbs } from "../partition-verbs.ts";
import { unknownTopic } from "../unknown-names.ts";
import type { RegistryParts } from "./lazy-registry.ts";

/** The state of the records below `offset`. Both move on in place, a whole batch at a time. */
export interface Fold {
  /** null: there is no topic. */
  readonly topicId: string | null;
  readonly state: RegistryState;
  offset: number;
}

/** Folded in one turn of the event loop: about 5 ms. */
const pageBytes = 256 * 1024;
const refreshMs = 1_000;
const appendMs = 10_000;

export class SchemasLog {
  readonly #parts: RegistryParts;
  #fold = emptyFold(null);
  #askedAt = -Infinity;
  #underWay: Promise<unknown> = Promise.resolve();
  #following: Promise<Fold> | null = null;

  constructor(parts: RegistryParts) {
    this.#parts = parts;
  }

  /** However many ask, one question to the leader is under way, and one follows for all who came meanwhile. */
  current(): Promise<Fold> {
    this.#following ??= this.#underWay.then(() => {
      this.#following = null;
      const caughtUp = this.#catchUp();
      this.#underWay = caughtUp.catch(() => undefined);
      return caughtUp;
    });
    return this.#following;
  }

  /** What is in memory, without a wait. If that is old, it is renewed for the next caller. */
  known(): RegistryState {
    const now = this.#parts.world.monotonic();
    if (now - this.#askedAt > refreshMs) {
      this.#askedAt = now;
      this.current().catch(() => undefined);
    }
    return this.#fold.topicId === this.#topicId() ? this.#fold.state : new RegistryState();
  }

  /** One batch, if the log still ends where the fold did. False: it does not, and nothing was written. */
  async append(
    { topicId, state, offset }: Readonly<Fold>,
    changes: readonly RegistryRecord[],
  ): Promise<boolean> {
    const { world, slabs, broker } = this.#parts;
    const { recordBytesMax, changeBytesMax } = registryLimits;
    const timestamp = world.now();
    const records = changes
      .flatMap((record) => state.encode(record))
      .map(({ key, value }) => ({
        key: encodeUtf8(key),
        value: value === null ? null : encodeUtf8(value),
        headers: [],
        timestamp,
      }));
    if (records.some(({ key, value }) => key.length + (value?.length ?? 0) > recordBytesMax))
      fail("too_large", `The schema is too large: its record may have ${recordBytesMax} bytes`);
    if (batchBytes(records) > changeBytesMax)
      fail(
        "too_large",
        `Cannot change ${changes.length} versions at once: delete some of them one by one first`,
      );
    const batch = slabs.allocate(batchBytes(records));
    try {
      buildBatch(batch.bytes, records);
      const conditions = { expectedOffset: offset };
      const [outcome] = await broker.records.produce({
        acks: "all",
        timeoutMs: appendMs,
        appends: [{ topic: schemasTopic, topicId: topicId ?? "", partition: 0, batch, conditions }],
        trusted: true,
        internal: true,
      });
      if (outcome.ok) return true;
      if (outcome.code === "expected_offset_mismatch" && outcome.sideEffects === "none")
        return false;
      throw faultOf(outcome);
    } finally {
      batch.release();
    }
  }

  async #catchUp(): Promise<Fold> {
    const { broker, world } = this.#parts;
    this.#askedAt = world.monotonic();
    if (this.#topicId() === null) granted(await broker.cluster.catchUp());
    const topicId = this.#topicId();
    if (topicId === null) return (this.#fold = emptyFold(null));
    const [{ lastStableOffset: end }] = granted(
      await broker.records.currentBounds(schemasTopic, [0], "linearizable"),
    );
    const continues = this.#fold.topicId === topicId && this.#fold.offset <= end;
    if (continues && (await this.#readOn(end))) return this.#fold;
    return (this.#fold = await this.#readAll(topicId, end));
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

  async #readAll(topicId: string, end: number): Promise<Fold> {
    const fold = emptyFold(topicId);
    let epoch: number | undefined;
    while (fold.offset < end) {
      const { records, next, leaderEpoch } = await this.#page(fold.offset);
      // Each replica compacts by itself: a value from one and no tombstone from another would bring a schema back.
      if ((epoch ??= leaderEpoch) !== leaderEpoch) return await this.#readAll(topicId, end);
      for (const record of records) fold.state.apply(record);
      fold.offset = next;
    }
    return fold;
  }

  /** At least one offset from `offset` on, which is committed. Always the leader's bytes: an ordinary fetch begins in the
   *  replica here, which after a long absence has values whose tombstones the leader no longer has. */
  async #page(offset: number) {
    const { topics, world } = this.#parts;
    await new Promise<void>((resolve) => world.defer(resolve));
    const log = granted(topics.byName(schemasTopic)?.log(0) ?? unknownTopic(schemasTopic));
    const from = { offset, maxBytes: pageBytes, consistency: "leader" } as const;
    const page = await log.atLeader(verbs.fetch, from);
    if (!page.ok && page.code === "offset_out_of_range")
      throw new Fault(
        "storage_damaged",
        `Cannot read ${schemasTopic} at ${offset}: its records were deleted. Its cleanup.policy must be compact`,
      );
    if (!page.ok) throw faultOf(page);
    try {
      const { batches, aborted } = page;
      const read = recordsIn(
        aborted === undefined ? batches : emptied({ batches, aborted }),
        offset,
      );
      if (read.next > offset) return { ...read, leaderEpoch: page.bounds.leaderEpoch };
      throw new Fault(
        "request_timed_out",
        `Cannot read ${schemasTopic} beyond offset ${offset} yet`,
      );
    } finally {
      page.release();
    }
  }

  #topicId(): string | null {
    return this.#parts.broker.topics.named(schemasTopic)?.topicId ?? null;
  }
}

function recordsIn(batches: readonly Uint8Array[], fromOffset: number) {
  const records = [];
  let next = fromOffset;
  for (const bytes of batches) {
    const cursor = granted(
      openRecords(bytes, 0, { decodedBytesMax: limits.decodedBytesMax, fromOffset }),
    );
    next = cursor.batch.baseOffset + cursor.batch.lastOffsetDelta + 1;
    if (isControlAt(bytes, 0)) continue;
    while (cursor.next())
      records.push({ key: textOf(cursor.key) ?? "", value: textOf(cursor.value) });
  }
  return { records, next };
}

/** What is not UTF-8 becomes a text that is not JSON. */
const textOf = (bytes: Uint8Array | null): string | null => bytes && (decodeUtf8(bytes) ?? "?");

function emptyFold(topicId: string | null): Fold {
  return { topicId, state: new RegistryState(), offset: 0 };
}

/** Throws a refusal as a Fault. */
export function granted<T extends object>(outcome: T): Exclude<T, Refusal> {
  if ("ok" in outcome && outcome.ok === false) throw faultOf(outcome as unknown as Refusal);
  return outcome as Exclude<T, Refusal>;
}

function faultOf({ code, detail, sideEffects }: Refusal): Fault {
  return new Fault(code, detail, { sideEffects });
}
