// Record batches into partitions, as the clients made them.

import type { Acks, Appended } from "../../broker/broker.ts";
import { limits } from "../../limits.ts";
import { api, ConnectionEnd, type Call } from "../api.ts";
import type { Append, RefusedAt } from "../records.ts";
import { currentLeader, errorCodes, produceErrorCode } from "../errors.ts";
import { refuseWriter, writeRefusal } from "../transaction-requests.ts";
import { array, int16, int32, int64, records, string, struct, uuid } from "../../schema/field.ts";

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
    nodeEndpoints: array(
      {
        nodeId: int32(),
        host: string(),
        port: int32(),
        rack: string({ nullable: 0, default: null }),
      },
      { from: 10, tag: 0 },
    ),
  },
  handle: async ({ transactionalId, acks, timeoutMs, topicData }, call) => {
    // All batches are handed over in one turn of the event loop, which keeps them ahead of the connection's next request.
    const batches = topicData.reduce((sum, { partitionData }) => sum + partitionData.length, 0);
    if (batches > limits.partitionsPerNodeMax)
      throw new ConnectionEnd(
        `A request may have ${limits.partitionsPerNodeMax} batches, got ${batches}`,
      );
    const acknowledged = acksOf.get(acks);
    const asked = topicData.flatMap((topic) => {
      const name = topic.name === "" ? call.services.topicName(topic.topicId) : topic.name;
      return topic.partitionData.map(({ index, records }) => ({ name, index, records }));
    });
    const denied = transactionalId === null ? null : denial(transactionalId, acknowledged, call);
    const judged = asked.map((one) => denied ?? judge(one, acknowledged, call));
    const appends = judged.filter((one) => "batch" in one);
    const settled =
      acknowledged === undefined
        ? []
        : await call.services.records.produce({
            acks: acknowledged,
            timeoutMs,
            appends,
            sender: call.connection,
            transaction:
              transactionalId === null
                ? undefined
                : { transactionalId, version: call.version >= 12 ? 2 : 1 },
          });
    let next = 0;
    const outcomes = judged.map((one) => ("batch" in one ? settled[next++] : one));
    if (acks === 0) return silence(outcomes);
    let at = 0;
    const responses = topicData.map(({ name, topicId, partitionData }) => ({
      name,
      topicId,
      partitionResponses: partitionData.map(({ index }) => ({
        index,
        ...told(outcomes[at++], call),
      })),
    }));
    return { responses, nodeEndpoints: call.services.endpoints(outcomes, call.reachedAt) };
  },
});

type Outcome = Appended | RefusedAt | { readonly error: number; readonly detail: string };

const acksOf = new Map<number, Acks>([
  [-1, "all"],
  [0, "none"],
  [1, "leader"],
]);
/** Byte of a batch whose low bits name its codec. */
const attributesAt = 22;
const zstd = 4;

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
    readonly index: number;
    readonly records: Uint8Array | null;
  },
  acks: Acks | undefined,
  call: Call,
): Append | Extract<Outcome, { error: number }> {
  const { name, index: partition, records } = one;
  if (acks === undefined)
    return { error: errorCodes.invalidRequiredAcks, detail: "acks must be -1, 0 or 1" };
  if (name === null) return { error: errorCodes.unknownTopicId, detail: "No topic has this id" };
  if (!call.may("write", { type: "topic", name }))
    return { error: errorCodes.topicAuthorizationFailed, detail: `Cannot write to ${name}` };
  if (records === null)
    return { error: errorCodes.invalidRecord, detail: "One record batch is wanted, got none" };
  // Clients that ask in older versions could not read it.
  if (call.version < 7 && (records[attributesAt] & 7) === zstd)
    return { error: errorCodes.unsupportedCompressionType, detail: "zstd needs Produce 7" };
  return { topic: name, partition, batch: call.sliceOf(records) };
}

function told(outcome: Outcome, call: Call) {
  if ("error" in outcome)
    return { errorCode: outcome.error, baseOffset: -1, errorMessage: outcome.detail };
  if (!outcome.ok)
    return {
      errorCode: produceErrorCode(writeRefusal(outcome, call, 11), call.version),
      baseOffset: -1,
      errorMessage: outcome.detail,
      recordErrors: recordErrors(outcome),
      ...currentLeader(outcome),
    };
  const { baseOffset, logAppendTime: logAppendTimeMs, logStartOffset } = outcome;
  return { errorCode: 0, baseOffset, logAppendTimeMs, logStartOffset };
}

/** What is wrong with single records (KIP-467). */
function recordErrors({ members }: RefusedAt) {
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
