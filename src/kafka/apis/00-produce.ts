// Record batches into partitions, as the clients made them.

import type { Acks, Appended, PartitionAppend } from "../../broker/broker.ts";
import type { Refusal } from "../../errors.ts";
import { limits } from "../../limits.ts";
import { codecNumbers, field } from "../../records/batch-layout.ts";
import { addressFields } from "../addresses.ts";
import { api, ConnectionEnd, type Call } from "../api.ts";
import { stepsPerCall, stepsPerTurn } from "../budget.ts";
import type { BatchUnderWay } from "../../broker/batch-order.ts";
import { currentLeader, errorCodes, produceErrorCode, withDoubtInCode } from "../errors.ts";
import { refuseWriter, writeRefusal } from "../transaction-requests.ts";
import { array, int16, int32, int64, records, string, struct, uuid } from "../../schema/field.ts";
import { mayBeKafkajs } from "../kafkajs.ts";

export const produce = api({
  key: 0,
  name: "Produce",
  versions: [3, 13],
  // KAFKA-18659: older librdkafka turns compression off where version 0 is not told.
  versionTold: 0,
  flexible: 9,
  request: {
    transactionalId: string({ nullable: 0, default: null }),
    acks: int16(),
    timeoutMs: int32(),
    topicData: array({
      name: string({ to: 12 }),
      topicId: uuid({ from: 13 }),
      partitionData: array({ index: int32(), records: records({ nullable: 0 }) }),
    }),
  },
  response: {
    responses: array({
      name: string({ to: 12 }),
      topicId: uuid({ from: 13 }),
      partitionResponses: array({
        index: int32(),
        errorCode: int16(),
        baseOffset: int64(),
        logAppendTimeMs: int64({ default: -1 }),
        logStartOffset: int64({ from: 5, default: -1 }),
        recordErrors: array(
          { batchIndex: int32(), batchIndexErrorMessage: string({ nullable: 0, default: null }) },
          { from: 8, default: [] },
        ),
        errorMessage: string({ from: 8, nullable: 0, default: null }),
        currentLeader: struct(
          { leaderId: int32({ default: -1 }), leaderEpoch: int32({ default: -1 }) },
          { from: 10, tag: 0 },
        ),
      }),
    }),
    throttleTimeMs: int32({ default: 0 }),
    nodeEndpoints: array(addressFields, { from: 10, tag: 0 }),
  },
  handle: async (request, call) => {
    const { budget, services } = call;
    const outcomes = await write(await judgeAll(request, call), request, call);
    if (request.acks === 0) return silence(outcomes);
    let at = 0;
    const responses = [];
    for (const { name, topicId, partitionData } of request.topicData) {
      const partitionResponses = await budget.map(partitionData, ({ index }) =>
        told(index, outcomes[at++], call),
      );
      responses.push({ name, topicId, partitionResponses });
    }
    return { responses, nodeEndpoints: services.endpoints(outcomes, call.reachedAt) };
  },
});

interface Request {
  /** An empty one is none: Kafka does not look at it for plain batches. */
  readonly transactionalId: string | null;
  readonly acks: number;
  readonly timeoutMs: number;
  readonly topicData: readonly {
    readonly name: string;
    readonly topicId: string;
    readonly partitionData: readonly {
      readonly index: number;
      readonly records: Uint8Array | null;
    }[];
  }[];
}

type Append = PartitionAppend & { readonly underWay: BatchUnderWay | null };
type Denied = { readonly error: number; readonly detail: string };
type Outcome = Appended | Refusal | Denied;

const acksOf = new Map<number, Acks>([
  [-1, "all"],
  [0, "none"],
  [1, "leader"],
]);
/** Byte of a batch whose low bits name its codec. */
const attributesAt = field.attributes + 1;

/** Checking so many bytes of a batch is one step. */
const bytesPerStep = 2_048;
/** However small it is, a compressed batch may take a millisecond (partition/large-batches.ts). */
const stepsPerCompressed = 56;
/** Of one request: what shares a flush is applied and answered in one turn. */
const portionsUnderWayMax = 8;
/** request.timeout.ms of most clients. */
const usualTimeoutMs = 30_000;
/** A second for an election, and one for the flush. */
const leaderTimeoutMsMin = 2_000;

/** One for each batch, in the order of the request. */
async function judgeAll({ transactionalId, acks, topicData }: Request, call: Call) {
  const acknowledged = acksOf.get(acks);
  const denied = transactionalId ? denial(transactionalId, acknowledged, call) : null;
  const judged: (Append | Denied)[] = [];
  for (const topic of topicData) {
    if (judged.length + topic.partitionData.length > limits.partitionsPerNodeMax)
      throw new ConnectionEnd(
        `A request may have ${limits.partitionsPerNodeMax} batches, got more`,
      );
    const topicId = topic.name === "" ? topic.topicId : undefined;
    const name = topicId === undefined ? topic.name : call.services.topicName(topicId);
    await call.budget.map(topic.partitionData, ({ index, records }) =>
      judged.push(denied ?? judge({ name, topicId, index, records }, acknowledged, call)),
    );
  }
  return judged;
}

/** Hands the broker a turn's worth of batches at a time, without waiting for the disk in between. */
async function write(
  judged: readonly (Append | Denied)[],
  { transactionalId, acks, timeoutMs }: Request,
  call: Call,
): Promise<readonly Outcome[]> {
  const version = call.version >= 12 ? 2 : 1;
  const { world, batchOrder } = call.services;
  let leftMs = timeoutMsOf({ acks, timeoutMs });
  const dueAt = world.monotonic() + leftMs;
  // When kafkajs retries a send(), it skips the nodes that have answered already, drops the records that now belong there, and
  // reports success. So its batches are forwarded to the leader, which it learns with its next Metadata.
  const where = acks !== 0 && mayBeKafkajs(call) ? "anywhere" : call.services.where;
  const written = [];
  for (const { appends, steps } of portionsOf(judged)) {
    if (written.length >= portionsUnderWayMax) {
      await written.at(-portionsUnderWayMax);
      // The timeout is the request's: with one each, portions would still be written long after the client's retry.
      leftMs = Math.max(1, Math.ceil(dueAt - world.monotonic()));
    }
    await call.budget.spend(steps);
    written.push(
      call.services.records.produce(
        {
          acks: acksOf.get(acks)!,
          timeoutMs: leftMs,
          appends,
          sender: call.connection,
          caller: call.address,
          transaction: transactionalId ? { transactionalId, version } : undefined,
        },
        where,
      ),
    );
  }
  call.handedOver();
  const settled = written.length === 1 ? await written[0] : (await Promise.all(written)).flat();
  let next = 0;
  const outcomes = judged.map((one) => {
    if (!("batch" in one)) return one;
    const produced = settled[next++];
    const outcome = produced.ok ? produced : withDoubtInCode(produced);
    return one.underWay === null ? outcome : batchOrder.end<Appended>(one.underWay, outcome);
  });
  if (outcomes.every((outcome) => outcome !== null)) return outcomes;
  throw new ConnectionEnd("The node has lost track of this connection's unwritten batches");
}

/** Kafka heeds the timeout only while it waits for replicas, so a client may send any. Here it also bounds the election of an
 *  idle partition and the flush; with acks=0 it would end the connection, and lose what follows. */
function timeoutMsOf({ acks, timeoutMs }: Pick<Request, "acks" | "timeoutMs">): number {
  if (acks === 0 || timeoutMs <= 0) return Math.max(timeoutMs, usualTimeoutMs);
  return acks === 1 ? Math.max(timeoutMs, leaderTimeoutMsMin) : timeoutMs;
}

function portionsOf(judged: readonly (Append | Denied)[]) {
  const portions: { readonly appends: Append[]; steps: number }[] = [];
  for (const one of judged) {
    if (!("batch" in one)) continue;
    const { bytes } = one.batch;
    const unpacking = (bytes[attributesAt] & 7) === 0 ? 0 : stepsPerCompressed;
    const steps = stepsPerCall + unpacking + Math.floor(bytes.length / bytesPerStep);
    const last = portions.at(-1);
    if (last === undefined || last.steps + steps > stepsPerTurn)
      portions.push({ appends: [one], steps });
    else {
      last.appends.push(one);
      last.steps += steps;
    }
  }
  return portions;
}

/** What all batches of a transaction hear; null: each is judged by itself. */
function denial(transactionalId: string, acks: Acks | undefined, call: Call) {
  const refusal = refuseWriter(call, transactionalId);
  if (refusal !== null)
    return { error: errorCodes.transactionalIdAuthorizationFailed, detail: refusal.detail };
  // A batch that a change of leaders may lose would leave half a transaction.
  return acks === "all"
    ? null
    : { error: errorCodes.invalidRequiredAcks, detail: "Transactions need acks=all" };
}

function judge(
  one: {
    readonly name: string | null;
    readonly topicId: string | undefined;
    readonly index: number;
    readonly records: Uint8Array | null;
  },
  acks: Acks | undefined,
  call: Call,
): Append | Denied {
  const { name, topicId, index: partition, records } = one;
  if (acks === undefined)
    return { error: errorCodes.invalidRequiredAcks, detail: "acks must be -1, 0 or 1" };
  const { batchOrder } = call.services;
  const place = { topic: topicId ?? name!, partition };
  if (name === null) {
    // This node may learn of the topic before the next batch.
    if (records !== null) batchOrder.begin(call.connection, place, records);
    return { error: errorCodes.unknownTopicId, detail: "No topic has this id" };
  }
  if (!call.may("write", { type: "topic", name }))
    return { error: errorCodes.topicAuthorizationFailed, detail: "Not authorized for the topic" };
  if (records === null)
    return { error: errorCodes.invalidRecord, detail: "There must be one record batch, got none" };
  // Clients that ask in older versions could not read it.
  if (call.version < 7 && (records[attributesAt] & 7) === codecNumbers.zstd)
    return { error: errorCodes.unsupportedCompressionType, detail: "zstd needs Produce 7" };
  const underWay = batchOrder.begin(call.connection, place, records);
  const conditions = underWay?.followsAnother === true ? { followsAnother: true } : undefined;
  return { topic: name, topicId, partition, batch: call.sliceOf(records), conditions, underWay };
}

function told(index: number, outcome: Outcome, call: Call) {
  if ("error" in outcome)
    return { index, errorCode: outcome.error, baseOffset: -1, errorMessage: outcome.detail };
  if (!outcome.ok)
    return {
      index,
      errorCode: produceErrorCode(writeRefusal(outcome, call, 11), call.version),
      baseOffset: -1,
      errorMessage: outcome.detail,
      recordErrors: recordErrors(outcome),
      ...currentLeader(outcome),
    };
  const { baseOffset, logAppendTime: logAppendTimeMs, logStartOffset } = outcome;
  return { index, errorCode: 0, baseOffset, logAppendTimeMs, logStartOffset };
}

/** What is wrong with single records (KIP-467). */
function recordErrors({ members }: Refusal) {
  const errors = members?.["recordErrors"];
  if (!Array.isArray(errors)) return [];
  return (errors as readonly { index: number; detail: string }[]).map(({ index, detail }) => ({
    batchIndex: index,
    batchIndexErrorMessage: detail,
  }));
}

/** The end of its connection is the only sign that a client can notice that waits for no answer. */
function silence(outcomes: readonly Outcome[]): null {
  const refused = outcomes.find((one) => "error" in one || !one.ok);
  if (refused === undefined) return null;
  throw new ConnectionEnd("detail" in refused ? refused.detail : "A batch was refused");
}
