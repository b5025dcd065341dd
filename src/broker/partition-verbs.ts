// What nodes ask each other about partitions. A row says how a question and its answer are read, whether asking twice
// does harm, and what the leader does; who asks (partition-log.ts) and who answers (partition-server.ts) both read it.
//
// Promise: a refusal is an answer like any other; an answer's batches travel as its body. Left to others: whom to ask,
// and the bytes of heads (transport).

import type { LeaderAck } from "../consensus/acknowledgements.ts";
import { deposed } from "../consensus/replica-faults.ts";
import { codes, refusalOf, refuse, type Code, type Refusal } from "../errors.ts";
import { limits } from "../limits.ts";
import type { Ruling } from "../partition/aborted-transactions.ts";
import type {
  AppendedBatch,
  AppendRequest,
  LogFetch,
  PartitionBounds,
  ReadConsistency,
  KeyQuestion,
} from "../partition/append.ts";
import type { Partition } from "../partition/partition.ts";
import type { KnownProducer } from "../partition/producers.ts";
import {
  nothing,
  type FetchedBatches,
  type FoundRecord,
  type SoughtRecord,
} from "../partition/reader.ts";
import type { ControllerStatus, ReplicaMember, PartitionReport } from "../partition/report.ts";
import { noSerial, type TransactionMarker } from "../partition/transaction-rules.ts";
import {
  fieldsOf,
  flag,
  hash,
  list,
  nullable,
  number,
  offset,
  oneOf,
  optional,
  pair,
  shape,
  text,
  unreadable,
  upTo,
  yes,
  type Reader,
} from "./call-fields.ts";
import type { Seal, SealedEnd } from "../partition/seal.ts";
import { within, type World } from "../world.ts";

/** One kind of call. */
export interface CallShape<Question, Answer> {
  readonly name: string;
  readonly question: Reader<Question>;
  readonly answer: Reader<Answer>;
}

/** What a partition's leader is asked. */
export interface Verb<Question, Answer extends { readonly ok: true }> extends CallShape<
  Question,
  Answer
> {
  /** Doing it twice is doing it once: it is asked again when its fate is unknown. */
  repeatable(question: Question): boolean;
  /** How long the leader may take beyond the wait for one, ms; left out: no longer. */
  answerMs?(question: Question): number;
  /** Late, it could undo a later change: it is not tried for a caller that has left (leaving.ts), and it expires on its way
   *  (transport/expiring-calls.ts). Left out: whatever is not repeatable. */
  mayUndo?(question: Question): boolean;
  /** It waits for a commit, which a leader without a working majority never sees: to do this, as a refusal words it. */
  readonly commitsTo?: string;
  /** `origin`: the node that asks, unless it is this one. */
  run(
    partition: Partition,
    question: Question,
    origin?: number,
  ): Answer | Refusal | Promise<Answer | Refusal>;
}

/** What another node has read. */
export interface FarRead extends FetchedBatches {
  readonly bounds: PartitionBounds;
  /** Of the batches that have crossed the line (held-batches.ts). */
  readonly carriedBytes?: number;
  /** Of a first batch above `batchBytesMax`, which was left out. */
  readonly withheldBytes?: number | undefined;
}

/** Logs of one `describe`. */
export const describedMax = 1_000;
const waitMsMax = 60_000;

type Ok<T = object> = { readonly ok: true } & T;
const always = (): boolean => true;
const never = (): boolean => false;
const nothingAsked = shape<object>({});
const done = shape<Ok>({ ok: yes });
/** A peer's batches are owned by the garbage collector. */
const nothingToRelease = (): void => undefined;
const row = <Q, A extends { readonly ok: true }>(verb: Verb<Q, A>): Verb<Q, A> => verb;

const boundsIn = shape<PartitionBounds>({
  logStartOffset: offset,
  highWatermark: offset,
  lastStableOffset: offset,
  logEndOffset: offset,
  leaderEpoch: number,
  markersEnd: optional(offset),
  tier: optional(shape({ localStartOffset: offset, endOffset: offset })),
});

const abortedIn = optional(
  list(shape({ producerId: number, firstOffset: offset, markerOffset: offset })),
);

/** -1 where a program without transactions tells nothing. */
const numberOrNone: Reader<number> = (value, name) => number(value ?? -1, name);

const leaderAckIn = shape<LeaderAck>({ to: number, term: number, index: offset });

export const verbs = {
  bounds: row<{ readonly consistency: ReadConsistency }, Ok<{ readonly bounds: PartitionBounds }>>({
    name: "bounds",
    question: shape({ consistency: oneOf("leader", "linearizable", "local") }),
    answer: shape({ ok: yes, bounds: boundsIn }),
    repeatable: always,
    run: async (partition, { consistency }) => {
      const bounds = await partition.leaderBounds(consistency);
      return "ok" in bounds ? bounds : { ok: true, bounds };
    },
  }),
  fetch: row<LogFetch, FarRead>({
    name: "fetch",
    question: shape<Omit<LogFetch, "skipsOffline" | "compacted" | "endMin">>({
      offset,
      maxBytes: upTo(limits.responseBytesMax),
      batchBytesMax: optional(number),
      consistency: oneOf("leader", "linearizable", "local"),
      isolation: optional(oneOf("committed", "uncommitted")),
    }),
    answer: (head, name) => {
      const { batches, carriedBytes } = fieldsOf(head);
      const bounds = boundsIn(fieldsOf(head)["bounds"], name);
      const aborted = abortedIn(fieldsOf(head)["aborted"], name);
      return {
        ok: true,
        batches: batches as Uint8Array[],
        carriedBytes: carriedBytes as number,
        withheldBytes: optional(number)(fieldsOf(head)["withheldBytes"], name),
        aborted,
        bounds,
        release: nothingToRelease,
      };
    },
    repeatable: always,
    run: async (partition, from) => {
      const read = await partition.fetch(from);
      if (!read.ok) return read;
      const [bounds, firstBytes] = [partition.bounds(), read.batches.at(0)?.length ?? 0];
      if (firstBytes <= (from.batchBytesMax ?? Infinity)) return { ...read, bounds };
      read.release();
      return { ...nothing, bounds, withheldBytes: firstBytes };
    },
  }),
  /** The bounds for a linearizable read of the voter on that node; without `leaderAck` a majority has confirmed them. */
  boundsForVoter: row<
    { readonly nodeId: number },
    Ok<{ readonly bounds: PartitionBounds; readonly leaderAck?: LeaderAck }>
  >({
    name: "bounds-for-voter",
    question: shape({ nodeId: number }),
    answer: shape({ ok: yes, bounds: boundsIn, leaderAck: optional(leaderAckIn) }),
    repeatable: always,
    run: async (partition, { nodeId }) => {
      const leaderAck = partition.replica.acks.leaderAck(nodeId, 0);
      if (leaderAck !== null) return { ok: true, bounds: partition.bounds(), leaderAck };
      const bounds = await partition.leaderBounds("linearizable");
      return "ok" in bounds ? bounds : { ok: true, bounds };
    },
  }),
  /** Waits for the commit of an entry, for a second voter that could not count it. */
  awaitCommit: row<{ readonly entry: LeaderAck; readonly waitMs: number }, Ok>({
    name: "await-commit",
    question: shape({ entry: leaderAckIn, waitMs: number }),
    answer: done,
    repeatable: always,
    run: async ({ replica }, { entry, waitMs }) => {
      const isDeposed = (): boolean => !replica.ready || replica.role.term !== entry.term;
      const isCommitted = (): boolean => replica.acks.isCommitted(entry);
      await replica.acks.until(Math.min(waitMs, waitMsMax), () => isCommitted() || isDeposed());
      return isCommitted() ? { ok: true } : deposed(replica.logId);
    },
  }),
  /** offset -1: there is none. `consistency` does not travel: a leader in doubt sets it. */
  findRecord: row<SoughtRecord & { readonly consistency?: ReadConsistency }, Ok<FoundRecord>>({
    name: "find-record",
    question: (head, name) =>
      "offset" in fieldsOf(head)
        ? shape({ offset })(head, name)
        : shape({ timestamp: number })(head, name),
    answer: shape({ ok: yes, offset, timestamp: number }),
    repeatable: always,
    run: async (partition, { consistency, ...sought }) => {
      const led = consistency === undefined ? null : await partition.leaderBounds(consistency);
      if (led !== null && "ok" in led) return led;
      const found = await partition.findRecord(sought);
      if (found !== null && "ok" in found) return found;
      return { ok: true, offset: -1, timestamp: -1, ...found };
    },
  }),
  deleteRecords: row<{ readonly before: number }, Ok<{ readonly logStartOffset: number }>>({
    name: "delete-records",
    commitsTo: "delete records",
    question: shape({ before: offset }),
    answer: shape({ ok: yes, logStartOffset: offset }),
    // "All there is" would also take what was written since the first try.
    repeatable: ({ before }) => before >= 0,
    run: (partition, { before }) => partition.deleteRecords(before),
  }),
  countOfKey: row<KeyQuestion, Ok<{ readonly count: number }>>({
    name: "count-of-key",
    commitsTo: "look at the keys",
    question: shape({ principal: text, key: text, knownCount: offset }),
    answer: shape({ ok: yes, count: number }),
    repeatable: always,
    run: async (partition, of) => {
      const count = await partition.countOfKey(of);
      return typeof count === "number" ? { ok: true, count } : count;
    },
  }),
  producers: row<object, Ok<{ readonly producers: readonly KnownProducer[] }>>({
    name: "producers",
    // A sole replica is asked before the first entry of its term is on its disk.
    commitsTo: "list the producers",
    question: nothingAsked,
    answer: shape({
      ok: yes,
      producers: list(
        shape<KnownProducer>({
          producerId: number,
          epoch: number,
          lastSequence: number,
          time: number,
          transactionOffset: numberOrNone,
          coordinatorEpoch: numberOrNone,
        }),
      ),
    }),
    repeatable: always,
    run: (partition) => partition.producers(),
  }),
  endTransaction: row<TransactionMarker, Ok>({
    name: "end-transaction",
    commitsTo: "end a transaction",
    question: shape<TransactionMarker>({
      type: oneOf("commit", "abort"),
      producerId: number,
      producerEpoch: number,
      coordinatorEpoch: number,
      serial: number,
    }),
    answer: done,
    repeatable: ({ serial }) => serial !== noSerial,
    run: (partition, marker) => partition.endTransaction(marker),
  }),
  /** From level 4 on. */
  settleDoubt: row<Ruling & { readonly isUnderWay: boolean }, Ok>({
    name: "settle-doubt",
    commitsTo: "settle a transaction",
    question: shape({
      type: oneOf("commit", "abort"),
      producerId: number,
      offset,
      isUnderWay: flag,
    }),
    answer: done,
    // The second try would find no doubt.
    repeatable: never,
    run: (partition, ruling) => partition.settleDoubt(ruling),
  }),
  setFence: row<FenceQuestion, Ok>({
    name: "set-fence",
    commitsTo: "set the fence",
    question: shape({ token: nullable(text), expected: nullable(text), isExpected: flag }),
    answer: done,
    // Either try could come behind another writer's change, and let in again whom that has shut out.
    repeatable: never,
    run: (partition, { token, expected, isExpected }) =>
      partition.setFence(token, isExpected ? expected : undefined),
  }),
  setSeal: row<Seal, SealedEnd>({
    name: "set-seal",
    commitsTo: "set the seal",
    question: shape({ epoch: offset, sealed: flag }),
    answer: shape({ ok: yes, offset, isFinal: flag }),
    repeatable: always,
    run: (partition, seal) => partition.setSeal(seal),
  }),
  /** What the partition's records mean is decided by a machine: of groups, for one (coordinators.ts). */
  coordinate: row<{ readonly request: object; readonly changesNothing: boolean }, Ok>({
    name: "coordinate",
    question: shape({ request: fieldsOf, changesNothing: flag }),
    answer: (head) => fieldsOf(head) as unknown as Ok,
    repeatable: ({ changesNothing }) => changesNothing,
    // Also what a transaction may repeat could meet the next one.
    mayUndo: ({ request, changesNothing }) => !changesNothing || "transactionalId" in request,
    // A classic member that joins waits for all others; nobody else's answer takes long, and a leader may be paused.
    answerMs: ({ request }) =>
      "kind" in request && parked.has(String(request.kind)) ? 10 * 60_000 : 0,
    run: async (partition, { request, changesNothing }, origin) => {
      if (!changesNothing) partition.origins.count(origin);
      // With others it waits for no election: who asked may have asked the next leader meanwhile, and gone on.
      const { replica } = partition;
      if (!replica.ready && replica.members.voters.length <= 1) {
        const led = await replica.leader(soleElectionMs).catch(refusalOf);
        if (typeof led !== "number") return led.code === "request_timed_out" ? unelected : led;
      }
      return partition.records?.ask(request) ?? refuse("invalid_request", "Nobody coordinates it");
    },
  }),
  transfer: row<{ readonly toNode: number }, Ok>({
    name: "transfer",
    question: shape({ toNode: number }),
    answer: done,
    repeatable: never,
    run: (partition, { toNode }) => partition.transfer(toNode),
  }),
} as const;

export const reads: ReadonlySet<object> = new Set([
  verbs.bounds,
  verbs.fetch,
  verbs.findRecord,
  verbs.producers,
]);

/** Runs it at the leader on this node. A commit is waited for as long as at another node, and may still come. Never rejects. */
export async function runHere<Question, Answer extends { readonly ok: true }>(
  verb: Verb<Question, Answer>,
  question: Question,
  { parts, here, timeoutMs }: HereAsked,
): Promise<Answer | Refusal> {
  try {
    const running = verb.run(here, question);
    if (verb.commitsTo === undefined) return await running;
    const answer = await within(parts.world, timeoutMs, Promise.resolve(running));
    if (answer !== undefined) return answer;
  } catch (thrown) {
    return refusalOf(thrown);
  }
  const detail = `Cannot ${verb.commitsTo} of ${parts.assignments.nameOf(here.logId)}: no majority of its replicas has written to its disk in time`;
  if (reads.has(verb)) return refuse("request_timed_out", detail);
  return refuse("request_timed_out", `${detail}. It may still happen`, { sideEffects: "unknown" });
}

interface HereAsked {
  readonly parts: {
    readonly world: World;
    readonly assignments: { nameOf(logId: string): string };
  };
  readonly here: Partition;
  readonly timeoutMs: number;
}

/** Then clients have given up, and a disk that hangs would have every retry held, ms. */
const soleElectionMs = 30_000;
/** librdkafka repeats an OffsetFetch at no other code. */
const unelected = refuse("coordinator_load_in_progress", "The coordinator waits for its disk");

/** Kinds of requests to groups that wait for other members. */
const parked: ReadonlySet<string> = new Set(["joinGroup", "syncGroup"]);

/** undefined and null arrive as the same: whether a token is expected is said beside it. */
interface FenceQuestion {
  readonly token: string | null;
  readonly expected: string | null;
  readonly isExpected: boolean;
}

export type AppendQuestion = Omit<AppendRequest, "batch" | "isOwn" | "marker" | "origin"> & {
  /** The node that is asked is a voter near the asker, and passes it on to this leader. */
  readonly relayTo?: number;
  readonly timeoutMs: number;
};

/** Its body is the batch. Asked by ordered-appends.ts, which keeps the order. */
export const appendCall: CallShape<AppendQuestion, AppendedBatch> = {
  name: "append",
  question: shape<AppendQuestion>({
    acks: oneOf("all", "all-regions", "leader", "none"),
    conditions: optional(
      shape({
        expectedOffset: optional(offset),
        fence: optional(text),
        copiedIn: optional(offset),
        followsAnother: optional(flag),
      }),
    ),
    idempotency: optional(
      shape({
        principal: text,
        key: text,
        bodyHash: hash,
        partitionCount: number,
        knownCount: optional(offset),
      }),
    ),
    verification: optional(shape({ serial: number, version: number })),
    stampTime: flag,
    minInsyncReplicas: number,
    timeoutMs: number,
    caller: optional(text),
    asVoter: optional(flag),
    relayTo: optional(number),
  }),
  answer: shape<AppendedBatch>({
    ok: yes,
    baseOffset: offset,
    recordCount: number,
    logAppendTime: number,
    maxTimestamp: number,
    leaderEpoch: number,
    logStartOffset: offset,
    duplicate: flag,
    idempotencyExpires: nullable(number),
    reached: optional(list(text)),
    leaderAck: optional(leaderAckIn),
  }),
};

/** The bounds once they are others than those given, or as they are after waitMs. */
export const waitAdvanceCall: CallShape<
  { readonly waitMs: number; readonly highWatermark: number; readonly logStartOffset: number },
  Ok<{ readonly bounds: PartitionBounds }>
> = {
  name: "wait-advance",
  question: shape({ waitMs: upTo(waitMsMax), highWatermark: offset, logStartOffset: offset }),
  answer: verbs.bounds.answer,
};

/** Linearizable bounds, which a replica near the asker gets from the leader as its second voter. */
export const confirmCall: CallShape<object, Ok<{ readonly confirmed: PartitionBounds }>> = {
  name: "confirm",
  question: nothingAsked,
  answer: shape({ ok: yes, confirmed: boundsIn }),
};

/** Who leads a log, after a wait for its election. In a search's first round a node that reaches no majority does not wait. */
export const leaderCall: CallShape<
  { readonly waitMs: number; readonly isFirstRound?: boolean },
  Ok<{ readonly leader: number }>
> = {
  name: "leader",
  question: shape({ waitMs: upTo(waitMsMax), isFirstRound: optional(flag) }),
  answer: shape({ ok: yes, leader: number }),
};

/** The nodes that the asked one reaches. Older versions refuse it. */
export const reachedCall: CallShape<object, Ok<{ readonly nodeIds: readonly number[] }>> = {
  name: "reached-nodes",
  question: nothingAsked,
  answer: shape({ ok: yes, nodeIds: list(number) }),
};

const membersIn = list(
  shape<ReplicaMember>({
    nodeId: number,
    incarnation: number,
    voter: flag,
    inSync: flag,
    lagEntries: number,
    lagMs: number,
  }),
);
const statusFields = { leader: number, term: number, joint: flag, members: membersIn };

/** What a node tells of the logs that it leads, and whom it believes to lead the others. */
export const describeCall: CallShape<
  { readonly logIds: readonly string[] },
  Ok<{
    readonly reports: readonly (readonly [string, PartitionReport])[];
    readonly elsewhere: readonly (readonly [string, number])[];
  }>
> = {
  name: "describe",
  question: shape({ logIds: list(text, describedMax) }),
  answer: shape({
    ok: yes,
    reports: list(
      pair(text, shape<PartitionReport>({ ...statusFields, bounds: boundsIn, bytes: number })),
    ),
    elsewhere: list(pair(text, number)),
  }),
};

/** Asked of the controller's leader. */
export const describeControllerCall: CallShape<
  object,
  Ok<{ readonly status: ControllerStatus }>
> = {
  name: "describe-controller",
  question: nothingAsked,
  answer: shape({
    ok: yes,
    status: shape<ControllerStatus>({ ...statusFields, lastIndex: optional(number) }),
  }),
};

/** The refusal that a peer answered, or null for an answer with ok: true. */
export function refusalIn(head: unknown): Refusal | null {
  const { ok, code, detail, sideEffects, retryAfterMs, members } = fieldsOf(head);
  if (ok === true) return null;
  if (typeof code !== "string" || !Object.hasOwn(codes, code)) throw unreadable("code is unknown");
  return {
    ok: false,
    code: code as Code,
    detail: text(detail, "detail"),
    sideEffects: sideEffects === "none" ? "none" : "unknown",
    ...(typeof retryAfterMs === "number" ? { retryAfterMs } : {}),
    ...(typeof members === "object" && members !== null ? { members: fieldsOf(members) } : {}),
  };
}

/** Who leads, as a refusal names it; null: it does not say. */
export function leaderIn({ members }: Refusal): number | null {
  const leader = members?.leader;
  return typeof leader === "number" && leader > 0 ? leader : null;
}
