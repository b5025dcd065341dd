// How a transactional id goes from one state to the next (KIP-98, KIP-360, KIP-890).
//
//             addPartitions           end, a timeout, init            all markers are written
//   Empty  ----------------> Ongoing ----------------------> Prepare* -----------------------> Complete*
//     ^                         ^---------------------------- addPartitions ----------------------/ |
//     \----------------------------------------------------------- init -----------------------------/
//
// Promise: pure; an outcome never changes once it is prepared; a request that comes twice is answered alike. Left to others:
// requests in the Prepare states, which wait, and all bounds (machine.ts).

import { refuse, type Refusal } from "../errors.ts";
import type { IdleProducer } from "./internal-ids.ts";
import type { Producer, RequestOf, TransactionAnswer } from "./requests.ts";
import type { Status, TopicPartitions, TransactionState } from "./transaction-record.ts";

/** No producer is given it: it is kept for the markers that fence the epoch before. */
const epochMax = 32_767;

export interface Circumstances {
  /** ms since the epoch. */
  readonly time: number;
  readonly newProducerId: () => number;
}

/** So long an open atomic commit is taken to be alive by the next one with its id. */
const graceMs = 1_000;

export interface Transition {
  /** Left out: as it was. */
  readonly state?: TransactionState;
  /** "later": the request is decided again when the markers are written. */
  readonly answer: TransactionAnswer | "later";
}

export function init(
  before: TransactionState | undefined,
  request: RequestOf<"init">,
  at: Circumstances,
): Transition {
  const { timeoutMs, current } = request;
  const empty = { status: "Empty", timeoutMs, topics: [], startTime: -1 } as const;
  if (before === undefined) {
    // A running producer's id has expired. If this answer is lost, its repeat must not be fenced.
    const previous = current && {
      previousProducerId: current.producerId,
      previousEpoch: current.producerEpoch,
    };
    const state = { ...unused(at), ...previous, timeoutMs };
    return { state, answer: { ok: true, ...producerOf(state) } };
  }
  if (current !== null && !isCurrent(before, current)) {
    const isRepeat = isPrevious(before, current) && before.status !== "Ongoing";
    return { answer: isRepeat ? { ok: true, ...producerOf(before) } : fenced(request, before) };
  }
  const last =
    request.renewsProducerId === true ? { ...before, producerEpoch: epochMax - 1 } : before;
  const next = { ...raised(last, at), ...(current === null && noPrevious), fenceEpoch: 0 };
  // Its records would be committed with the next transaction's.
  if (before.status === "Ongoing") return { state: prepared(next, "abort"), answer: "later" };
  const state = { ...completed(next), ...empty };
  return { state, answer: { ok: true, ...producerOf(state) } };
}

export function raiseFence(
  before: TransactionState | undefined,
  request: RequestOf<"raiseFence">,
  at: Circumstances,
): Transition {
  const taken = init(before, { ...request, kind: "init", timeoutMs: 0, current: null }, at);
  if (taken.answer === "later") return taken;
  // At least the time, so that an id that expired does not give out an old epoch again.
  const fenceEpoch = Math.max(taken.state!.serial + 1, at.time);
  const state = { ...taken.state!, fenceEpoch, serial: fenceEpoch };
  return { state, answer: { ok: true, fenceEpoch } };
}

/** Every end raises the producer's epoch, so nobody else has the one that is answered. `idle`: for an internal id. */
export function begin(
  before: TransactionState | undefined,
  request: RequestOf<"begin">,
  { at, idle }: { readonly at: Circumstances; readonly idle: IdleProducer | undefined },
): Transition {
  const { transactionalId, fenceEpoch, bodyHash, timeoutMs, topics } = request;
  if (fenceEpoch !== null && (fenceEpoch === 0 || before?.fenceEpoch !== fenceEpoch)) {
    const detail = `Fence ${transactionalId} is not in epoch ${fenceEpoch}: it was raised since, or has expired`;
    return { answer: refuse("producer_fenced", detail) };
  }
  if (before !== undefined && before.receipts !== "") {
    if (before.bodyHash === bodyHash) return { answer: begunOf(before) };
    const detail = "The Idempotency-Key was used for another commit";
    return { answer: refuse("idempotency_key_reused", detail) };
  }
  if (before?.status === "Ongoing")
    return Math.abs(at.time - before.startTime) < graceMs
      ? { answer: "later" }
      : { state: timedOut(before, at), answer: "later" };
  const from = fenceEpoch === null ? { ...unused(at), ...idle } : before!;
  // Larger than the producer's last one, for partitions, and than the id's, for markersWritten.
  const serial = Math.max(from.serial + 1, (before?.serial ?? 0) + 1, at.time);
  const begun = { startTime: at.time, serial, version: 2 };
  const state = { ...from, ...begun, status: "Ongoing", topics, timeoutMs, bodyHash } as const;
  return { state, answer: begunOf(state) };
}

function begunOf(state: TransactionState): TransactionAnswer {
  return { ok: true, ...producerOf(state), serial: state.serial, receipts: state.receipts };
}

function unused({ newProducerId, time }: Circumstances): TransactionState {
  return {
    ...noPrevious,
    producerId: newProducerId(),
    producerEpoch: 0,
    nextProducerId: -1,
    status: "Empty",
    topics: [],
    timeoutMs: 0,
    startTime: -1,
    updateTime: time,
    version: 0,
    serial: 0,
    fenceEpoch: 0,
    bodyHash: "",
    receipts: "",
  };
}

export function addPartitions(
  before: TransactionState | undefined,
  request: RequestOf<"addPartitions">,
  { time }: Circumstances,
): Transition {
  if (before === undefined || !isCurrent(before, request))
    return { answer: notCurrent(request, before) };
  const isOngoing = before.status === "Ongoing";
  const topics = united(before.topics, request.topics);
  if (isOngoing && countPartitions(topics) === countPartitions(before.topics))
    return { answer: { ok: true, serial: before.serial, time } };
  if (request.verifyOnly) {
    const detail = `Cannot write in a transaction of ${request.transactionalId}: the partition was not added to one`;
    return { answer: refuse("transaction_abortable", detail) };
  }
  // At least the time, so that serials go on rising after a recovery that lost the end of this log.
  const begun = isOngoing ? {} : { startTime: time, serial: Math.max(before.serial + 1, time) };
  const state = {
    ...before,
    ...begun,
    status: "Ongoing",
    topics,
    version: request.version,
  } as const;
  return { state, answer: { ok: true, serial: state.serial, time } };
}

type Ending = "prepare" | "done" | "raise" | "fenced" | "invalid";
type Endings = Partial<Record<Status, readonly [abort: Ending, commit: Ending]>>;

/** What `end` does, by who asks. */
const endings: Readonly<Record<"version1" | "currentEpoch" | "previousEpoch", Endings>> = {
  version1: {
    Empty: ["invalid", "invalid"],
    Ongoing: ["prepare", "prepare"],
    CompleteAbort: ["done", "invalid"],
    CompleteCommit: ["invalid", "done"],
  },
  // In version 2 a client that aborts cannot know whether any of its writes began the transaction.
  currentEpoch: {
    Empty: ["raise", "invalid"],
    Ongoing: ["prepare", "prepare"],
    CompleteAbort: ["raise", "invalid"],
    CompleteCommit: ["raise", "invalid"],
  },
  // Its answer was lost, or the transaction timed out.
  previousEpoch: {
    Empty: ["fenced", "fenced"],
    Ongoing: ["fenced", "fenced"],
    // Kafka Streams starts over when it is fenced, and shuts down at invalid_txn_state (KAFKA-20785).
    CompleteAbort: ["done", "fenced"],
    CompleteCommit: ["invalid", "done"],
  },
};

export function end(
  before: TransactionState | undefined,
  request: RequestOf<"end">,
  at: Circumstances,
): Transition {
  if (before === undefined) return { answer: notCurrent(request, before) };
  const { transactionalId, outcome, version, receipts = "", serial = before.serial } = request;
  const ending = endingOf(before, request);
  if (ending === "prepare" && serial !== before.serial) {
    const detail = `Cannot ${outcome} a transaction of ${transactionalId}: another one has begun since`;
    return { answer: refuse("concurrent_transactions", detail) };
  }
  if (ending === "prepare")
    return ended(prepared(version === 1 ? before : { ...raised(before, at), receipts }, outcome));
  if (ending === "raise") return ended(completed(prepared(raised(before, at), outcome)));
  if (ending === "done") return { answer: ended(before).answer };
  if (ending === "fenced") return { answer: notCurrent(request, before) };
  const detail = `Cannot ${outcome} a transaction of ${transactionalId}: it is ${before.status}`;
  return { answer: refuse("invalid_txn_state", detail) };
}

function ended(state: TransactionState): Transition {
  return { state, answer: { ok: true, ...producerOf(state), isComplete: !isPrepared(state) } };
}

function endingOf(state: TransactionState, request: RequestOf<"end">): Ending {
  const by = (table: Endings): Ending => table[state.status]![request.outcome === "abort" ? 0 : 1];
  if (request.version === 1) return isCurrent(state, request) ? by(endings.version1) : "fenced";
  if (isCurrent(state, request)) return by(endings.currentEpoch);
  return isPrevious(state, request) ? by(endings.previousEpoch) : "fenced";
}

/** The open transaction has lasted too long. Its producer can no longer write or commit, but may begin anew. */
export function timedOut(before: TransactionState, at: Circumstances): TransactionState {
  return prepared(raised(before, at), "abort");
}

/** Every partition has its marker. */
export function completed(state: TransactionState): TransactionState {
  const status = state.status === "PrepareCommit" ? "CompleteCommit" : "CompleteAbort";
  return { ...state, ...producerOf(state), nextProducerId: -1, status, topics: [] };
}

export function isPrepared(state: TransactionState | undefined): boolean {
  return state?.status === "PrepareCommit" || state?.status === "PrepareAbort";
}

export function countPartitions(topics: readonly TopicPartitions[] = []): number {
  return topics.reduce((sum, { partitions }) => sum + partitions.length, 0);
}

function prepared(state: TransactionState, outcome: "commit" | "abort"): TransactionState {
  return { ...state, status: outcome === "commit" ? "PrepareCommit" : "PrepareAbort" };
}

function raised(state: TransactionState, { newProducerId }: Circumstances): TransactionState {
  const producerEpoch = state.producerEpoch + 1;
  return {
    ...state,
    producerEpoch,
    previousProducerId: state.producerId,
    previousEpoch: state.producerEpoch,
    nextProducerId: producerEpoch === epochMax ? newProducerId() : -1,
  };
}

const noPrevious = { previousProducerId: -1, previousEpoch: -1 };

/** Who writes the next transaction. */
function producerOf({ producerId, producerEpoch, nextProducerId }: TransactionState): Producer {
  return nextProducerId < 0
    ? { producerId, producerEpoch }
    : { producerId: nextProducerId, producerEpoch: 0 };
}

function isCurrent(state: TransactionState, { producerId, producerEpoch }: Producer): boolean {
  return state.producerId === producerId && state.producerEpoch === producerEpoch;
}

function isPrevious(state: TransactionState, { producerId, producerEpoch }: Producer): boolean {
  const { previousProducerId, previousEpoch } = state;
  return previousEpoch >= 0 && previousProducerId === producerId && previousEpoch === producerEpoch;
}

function united(
  known: readonly TopicPartitions[],
  added: readonly TopicPartitions[],
): readonly TopicPartitions[] {
  const topics = new Map<string, { readonly topic: string; readonly own: Set<number> }>();
  for (const { topic, topicId, partitions } of [...known, ...added])
    for (const partition of partitions) {
      if (!topics.has(topicId)) topics.set(topicId, { topic, own: new Set() });
      topics.get(topicId)!.own.add(partition);
    }
  return Array.from(topics, ([topicId, { topic, own }]) => ({
    topic,
    topicId,
    partitions: [...own],
  }));
}

interface Named {
  readonly transactionalId: string;
}

function notCurrent(request: Named & Producer, state: TransactionState | undefined): Refusal {
  const { transactionalId, producerId } = request;
  if (state?.producerId === producerId || state?.previousProducerId === producerId)
    return fenced(request, state);
  const detail = `Transactional id ${transactionalId} does not belong to producer ${producerId}`;
  return refuse("invalid_producer_id_mapping", detail);
}

function fenced({ transactionalId }: Named, { producerEpoch }: TransactionState): Refusal {
  const detail = `Transactional id ${transactionalId} is in epoch ${producerEpoch}: another producer has taken it, or a transaction timed out`;
  return refuse("producer_fenced", detail);
}
