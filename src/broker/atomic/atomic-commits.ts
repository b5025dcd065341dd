// Atomic commits on one node: an ordinary write where that is enough, else a transaction under one of three kinds of id.
//
//   with a fence               the fence's id
//   with an idempotency key    __rivulet/key/HASH of principal and key: every node comes to the same
//   else                       __rivulet/node/RANDOM, which this node uses for one commit at a time
//
// Left to others: placing records (plan.ts), the transaction's steps (attempt.ts).

import { Buffer } from "node:buffer";
import { createHash } from "node:crypto";
import type { Idempotency, SeenOffset } from "../broker.ts";
import { refuse, type Refusal } from "../../errors.ts";
import { limits } from "../../limits.ts";
import { internalPrefix } from "../../transactions/internal-ids.ts";
import type { AtomicCommit, AtomicReceipt, AtomicVerbs, Committed } from "./atomic.ts";
import { Attempt, interrupted, retryUntil, type Outcome } from "./attempt.ts";
import { partsOf, receiptsOf, sumOf } from "./layout.ts";
import { about, isOneWrite, planOf, type AtomicNeeds, type Plan } from "./plan.ts";
import { produceRecords } from "../produce-records.ts";

/** How long an answer waits for older transactions that keep committed readers from its records. Other atomic commits end
 *  within milliseconds; a Kafka producer may take minutes. */
const visibleMsMax = 500;

type Key = Pick<Idempotency, "principal" | "key">;

export class AtomicCommits implements AtomicVerbs {
  readonly #needs: AtomicNeeds;
  /** Ids of this node that no commit is using. */
  readonly #idle: string[] = [];
  #underWay = 0;

  constructor(needs: AtomicNeeds) {
    this.#needs = needs;
  }

  async commit(request: AtomicCommit): Promise<Committed | Refusal> {
    if (this.#underWay >= limits.commitsUnderWayMax)
      return refuse("overloaded", `${this.#underWay} commits are under way`, { retryAfterMs: 100 });
    this.#underWay += 1;
    try {
      const plan = await planOf(this.#needs, request);
      if ("ok" in plan) return plan;
      if (isOneWrite(plan)) return await this.#writeOne(plan);
      const outcome = await this.#transact(plan);
      return outcome.ok ? await this.#committed(plan, outcome) : outcome;
    } finally {
      this.#underWay -= 1;
    }
  }

  async mayHaveCommitted(key: Key): Promise<boolean> {
    const { transactions } = this.#needs.broker;
    const last = await transactions.describe(idOfKey(key));
    return last.ok ? !last.status.endsWith("Abort") : last.code !== "transactional_id_not_found";
  }

  async raiseFence(id: string, timeoutMs: number): ReturnType<AtomicVerbs["raiseFence"]> {
    const { world, broker } = this.#needs;
    const raised = await retryUntil(world, world.monotonic() + timeoutMs, () =>
      broker.transactions.raiseFence(id),
    );
    return raised.ok ? { ok: true, id, epoch: raised.fenceEpoch } : raised;
  }

  async #writeOne({ parts, timeoutMs }: Plan): Promise<Committed | Refusal> {
    const [{ topic, topicId, partition, records, conditions }] = parts;
    const outcome = await produceRecords(
      { slabs: this.#needs.slabs, producing: this.#needs.broker.records },
      { topic, topicId, partition, records, conditions },
      { timeoutMs, trusted: true },
    );
    if (!outcome.ok) return about(parts[0], outcome);
    const { baseOffset, recordCount, logAppendTime } = outcome;
    const receipts = receiptsOf(parts, [[[baseOffset, recordCount, logAppendTime]]]);
    const seen = new Map([[topicId, [{ partition, offset: baseOffset + recordCount }]]]);
    return { ok: true, receipts, seen, duplicate: false, idempotencyExpires: null };
  }

  async #transact(plan: Plan): Promise<Outcome | Refusal> {
    const { world } = this.#needs;
    const given = plan.fence?.id ?? (plan.idempotency && idOfKey(plan.idempotency));
    const id = given ?? this.#idle.pop() ?? internalId("node", world.randomBytes(16));
    const of = { id, deadline: world.monotonic() + plan.timeoutMs };
    let outcome = await new Attempt(this.#needs, plan, of).run();
    // The next beginning tells whether the fence was raised, or another request with the key has committed.
    if (outcome === interrupted) outcome = await new Attempt(this.#needs, plan, of).run();
    // After a failure the id may wait for a partition that takes no marker, and so would the next commit, to whichever partitions.
    if (given === undefined && outcome.ok) this.#idle.push(id);
    return outcome;
  }

  async #committed(plan: Plan, { written, duplicate }: Outcome): Promise<Committed | Refusal> {
    const parts = duplicate ? partsOf(plan.records, written) : plan.parts;
    if (written.sum !== undefined && written.sum !== sumOf(parts)) return keysMoved;
    const receipts = receiptsOf(parts, written.batches);
    const lasts = parts.map(({ places }) => receipts[places.at(-1)!]);
    const shown = await Promise.all(lasts.map((last) => this.#awaitVisible(last)));
    const topicIds = new Map(plan.parts.map(({ topic, topicId }) => [topic, topicId]));
    const seen = new Map<string, readonly SeenOffset[] | null>();
    for (const [topic, own] of Map.groupBy(shown, (_, at) => lasts[at].topic))
      seen.set(topicIds.get(topic)!, own.every((one) => one !== null) ? own : null);
    const idempotencyExpires =
      plan.idempotency === undefined ? null : written.time + limits.commitKeyAgeMsMin;
    return { ok: true, receipts, seen, duplicate, idempotencyExpires };
  }

  /** The high watermark at which committed readers see the record; null: its leader does not tell. */
  async #awaitVisible({ topic, partition, offset }: AtomicReceipt): Promise<SeenOffset | null> {
    const { records } = this.#needs.broker;
    const bounds = await records.currentBounds(topic, [partition]);
    if ("ok" in bounds || bounds.length === 0) return null;
    if (bounds[0].lastStableOffset > offset) return { partition, offset: bounds[0].highWatermark };
    const positions = [{ topic, partition, offset, maxBytes: 1 }];
    const read = await records.fetch({
      positions,
      maxBytes: 1,
      minBytes: 1,
      maxWaitMs: visibleMsMax,
    });
    if ("ok" in read) return null;
    read.release();
    const [one] = read.partitions;
    return one.ok ? { partition, offset: one.highWatermark } : null;
  }
}

const keysMoved = refuse(
  "idempotency_key_reused",
  "This was committed before, but its receipts cannot be told again: its keys' schema has changed since",
  { sideEffects: "unknown" },
);

function idOfKey(idempotency: Key): string {
  const hash = createHash("sha256").update(`${idempotency.principal}\n${idempotency.key}`);
  return internalId("key", hash.digest().subarray(0, 16));
}

function internalId(kind: "key" | "node", bytes: Uint8Array): string {
  return `${internalPrefix}${kind}/${Buffer.from(bytes).toString("base64url")}`;
}
