// One attempt at an atomic commit: a Kafka transaction that begins and ends within the call.
//
//   flush 1                      2                                   3                      4
//   begin, with all partitions | batches and offsets, side by side | commit, with receipts | markers
//
// Promise: each attempt has a producer epoch of its own, so nothing of one is committed by another; a refusal says sideEffects
// "unknown" only if the request to commit may have arrived. Left to others: what is left open when this node dies (the
// coordinator aborts it when the id is used again, or at its timeout).
//
// Why not three flushes (December 2026): a batch that is written beside the first record may be the only one of the two that
// survives. No coordinator would send its marker, and committed readers would wait for ever.

import { Buffer } from "node:buffer";
import { hasCallerLeft } from "../../leaving.ts";
import { catchUpWith } from "../late-metadata.ts";
import type { Producer } from "../transactions.ts";
import { unknownPartition } from "../unknown-names.ts";
import { codes, doubted, refuse, type Code, type Done, type Refusal } from "../../errors.ts";
import { sleep, type World } from "../../world.ts";
import type { Condition } from "./atomic.ts";
import { sumOf, type Written, type WrittenBatch } from "./layout.ts";
import { about, type AtomicNeeds, type Plan, type PlannedPart } from "./plan.ts";
import { produceRecords } from "../produce-records.ts";

/** So long a commit whose node has died holds up committed readers; a large one has a millisecond more for each KiB. */
const transactionMs = 10_000;
const retryMs = 50;
/** Time for a coordinator whose disk is full to hand over to one with room. */
const fullDiskMs = 3_000;

/** What partitions and the coordinator say of a transaction that was aborted by somebody else. */
const abortedCodes: ReadonlySet<Code> = new Set([
  "producer_fenced",
  "invalid_producer_epoch",
  "invalid_producer_id_mapping",
  "invalid_txn_state",
]);

/** What Attempt.run() returns, by identity, when that has happened. */
export const interrupted = refuse(
  "concurrent_transactions",
  "The commit was aborted: it took too long, or another came with the same fence or Idempotency-Key",
);

export interface Outcome {
  readonly ok: true;
  readonly written: Written;
  readonly duplicate: boolean;
}

type Open = Producer & { readonly serial: number };

export class Attempt {
  readonly #needs: AtomicNeeds;
  readonly #plan: Plan;
  readonly #id: string;
  readonly #deadline: number;

  /** `deadline`: monotonic ms. */
  constructor(needs: AtomicNeeds, plan: Plan, of: { id: string; deadline: number }) {
    this.#needs = needs;
    this.#plan = plan;
    this.#id = of.id;
    this.#deadline = of.deadline;
  }

  async run(): Promise<Outcome | Refusal> {
    // An abort leaves markers, which move the log ends that others expect: what fails already touches no partition.
    return await this.#transact(await this.#check(this.#plan.conditions ?? []));
  }

  /** `unmet`: the answer, unless the key or the fence has another. */
  async #transact(unmet: Refusal | null): Promise<Outcome | Refusal> {
    const { idempotency, fence, parts, offsets, bytes } = this.#plan;
    if (unmet !== null && idempotency === undefined && fence === undefined) return nothing(unmet);
    const begun = await this.#retryBeginning(() =>
      this.#needs.broker.transactions.begin({
        transactionalId: this.#id,
        timeoutMs: transactionMs + Math.floor(bytes / 1_024),
        fenceEpoch: fence?.epoch ?? null,
        bodyHash: Buffer.from(idempotency?.bodyHash ?? []).toString("base64url"),
        ...(unmet === null && { partitions: parts, groupId: offsets?.groupId }),
      }),
    );
    // The key's first try may have counted before the topic changed its owner.
    if (!begun.ok && begun.code === "topic_is_mirrored" && idempotency && unmet === null)
      return await this.#transact(begun);
    if (!begun.ok) return nothing(begun);
    if (begun.receipts !== "")
      return { ok: true, written: JSON.parse(begun.receipts) as Written, duplicate: true };
    const { producerId, producerEpoch, serial } = begun;
    const open = { producerId, producerEpoch, serial };
    const written = unmet ?? (await this.#write(open));
    if (!("ok" in written)) return await this.#commit(open, written);
    await this.#retry(() => this.#end(open, "abort"));
    return abortedCodes.has(written.code) ? interrupted : nothing(written);
  }

  async #write(open: Open): Promise<Written | Refusal> {
    const { parts, placement, unwritten } = this.#plan;
    const [ofOffsets, ...ofParts] = await Promise.all([
      this.#writeOffsets(open),
      ...parts.map((part) => this.#writePart(open, part)),
    ]);
    // Checked behind the writes: of two commits that each write where the other expects no change, at most one passes.
    const refusal =
      ofOffsets ?? ofParts.find((one) => "ok" in one) ?? (await this.#check(unwritten));
    return refusal ?? { ...placement, batches: ofParts as WrittenBatch[][] };
  }

  async #writePart(open: Open, part: PlannedPart): Promise<WrittenBatch[] | Refusal> {
    const { broker, slabs, world } = this.#needs;
    const { topic, topicId, partition } = part;
    const producer = { id: open.producerId, epoch: open.producerEpoch, baseSequence: 0 };
    const options = { producer, transactional: true };
    const transaction = { transactionalId: this.#id, version: 2, serial: open.serial } as const;
    const written: WrittenBatch[] = [];
    for (const records of part.batches) {
      const conditions = written.length === 0 ? part.conditions : undefined;
      const outcome = await produceRecords(
        { slabs, producing: broker.records },
        // By id: a new topic of the same name would get no marker.
        { topic, topicId, partition, records, options, conditions },
        { timeoutMs: Math.min(this.#plan.timeoutMs, transactionMs), trusted: true, transaction },
      );
      if (!outcome.ok) return about(part, outcome);
      written.push([outcome.baseOffset, records.length, outcome.logAppendTime]);
      producer.baseSequence += records.length;
      if (world.monotonic() > this.#deadline)
        return refuse("request_timed_out", `The records took over ${this.#plan.timeoutMs} ms`);
    }
    return written;
  }

  async #writeOffsets(open: Open): Promise<Refusal | null> {
    const { offsets } = this.#plan;
    if (offsets === undefined) return null;
    const answer = await this.#needs.broker.groups.ask(
      { kind: "commitOffsets", ...offsets, transaction: { ...open, version: 2 } },
      { where: "anywhere" },
    );
    if (!answer.ok) return answer;
    for (const { topic, partitions } of answer.topics)
      for (const { partition, code } of partitions)
        if (code !== null) return about({ topic, partition }, refuse(code, codes[code].title));
    return null;
  }

  /** The first of the conditions that does not hold. Waits for writes that decide it: they may yet be lost. */
  async #check(conditions: readonly Condition[]): Promise<Refusal | null> {
    const { world } = this.#needs;
    for (;;) {
      const refusals = await Promise.all(conditions.map((one) => check(this.#needs, one)));
      const first = refusals.find((refusal) => refusal !== null) ?? null;
      if (first !== undecided || world.monotonic() >= this.#deadline) return first;
      await sleep(world, retryMs);
    }
  }

  /** Asks until every partition has its marker. */
  async #commit(open: Open, written: Written): Promise<Outcome | Refusal> {
    const { idempotency, parts } = this.#plan;
    const receipts = idempotency ? JSON.stringify({ ...written, sum: sumOf(parts) }) : "";
    const heard = { committed: false };
    const answer = await this.#retry(async () => {
      const ended = await this.#end(open, "commit", receipts);
      heard.committed ||= ended.ok;
      return ended.ok && !ended.isComplete ? incomplete : ended;
    });
    // An id goes on to its next transaction only when the markers of this one are written.
    const isOver = !answer.ok && abortedCodes.has(answer.code);
    if (answer.ok || (isOver && heard.committed)) return { ok: true, written, duplicate: false };
    if (heard.committed) return incomplete;
    if (!isOver) return answer;
    return answer.sideEffects === "unknown" ? lost : interrupted;
  }

  #end({ producerId, producerEpoch }: Open, outcome: "commit" | "abort", receipts = "") {
    const who = { transactionalId: this.#id, producerId, producerEpoch, version: 2 } as const;
    return this.#needs.broker.transactions.end({ ...who, outcome, receipts, awaitMarkers: true });
  }

  /** Nothing is at stake yet, so a disk that stays full is not waited for. */
  async #retryBeginning<A extends Done>(ask: () => Promise<A>): Promise<A> {
    const { world } = this.#needs;
    const soon = Math.min(this.#deadline, world.monotonic() + fullDiskMs);
    const answer = await retryUntil(world, soon, ask);
    const isOver = answer.ok || answer.code === "storage_full" || isLasting(answer);
    return isOver || world.monotonic() >= this.#deadline ? answer : await this.#retry(ask);
  }

  #retry<A extends Done>(ask: () => Promise<A>): Promise<A> {
    return retryUntil(this.#needs.world, this.#deadline, ask);
  }
}

async function check({ broker }: AtomicNeeds, condition: Condition): Promise<Refusal | null> {
  const { topic, partition, expectedOffset } = condition;
  const caughtUp = await catchUpWith(broker, [{ topic, partition }]);
  if (!caughtUp.ok) return caughtUp;
  const bounds = await broker.records.currentBounds(topic, [partition], "linearizable");
  if ("ok" in bounds) return bounds;
  if (bounds.length === 0) return unknownPartition(topic, partition);
  const { highWatermark: currentOffset, logEndOffset } = bounds[0];
  if (currentOffset <= expectedOffset && expectedOffset <= logEndOffset)
    return currentOffset === logEndOffset ? null : undecided;
  const detail = `The log end must be ${expectedOffset}, found ${currentOffset}`;
  const members = { expectedOffset, currentOffset };
  return about(condition, refuse("expected_offset_mismatch", detail, { members }));
}

/** Retryable, but not so soon that a commit should wait here and take the room of others. */
const lastingCodes: ReadonlySet<Code> = new Set([
  "shutting_down",
  "region_cut_off",
  "too_many_idempotency_keys",
]);

const isLasting = ({ code }: Refusal): boolean => !codes[code].retryable || lastingCodes.has(code);

/** Asks again while the refusal is retryable and `deadline` (monotonic ms) has not passed. If any try may have had
 *  effects, the last refusal says so. */
export async function retryUntil<A extends Done>(
  world: World,
  deadline: number,
  ask: () => Promise<A>,
): Promise<A> {
  for (let isInDoubt = false; ;) {
    const answer = await ask();
    if (answer.ok) return answer;
    isInDoubt ||= answer.sideEffects === "unknown";
    if (isLasting(answer) || world.monotonic() >= deadline || hasCallerLeft(world.monotonic()))
      return isInDoubt ? doubted(answer) : answer;
    await sleep(world, retryMs);
  }
}

/** Whatever a step has written, nobody will commit it. */
const nothing = (refusal: Refusal): Refusal => ({ ...refusal, sideEffects: "none" });

const undecided = refuse(
  "request_timed_out",
  "Cannot check a condition: a write to its partition is not committed yet",
);

const incomplete = refuse(
  "request_timed_out",
  "It is committed, but a partition that cannot be reached does not show its part yet",
  { sideEffects: "unknown" },
);

const lost = refuse(
  "coordinator_not_available",
  "The coordinator's answer was lost: all of it was committed, or nothing",
  { sideEffects: "unknown" },
);
