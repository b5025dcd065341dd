// POST /v1/transactions: records in many partitions, a group's progress and conditions, all or nothing; and its fences.
//
// Promise: nothing is written and no topic is created unless the caller may do all that the body names. Left to others: the
// body (transaction-body.ts), the commit (src/broker/atomic).

import { createHash } from "node:crypto";
import { ownerOf } from "../../src/authorize.ts";
import type { AtomicCommit, Committed, GroupOffsets } from "../../src/broker/atomic/atomic.ts";
import { topicsFor } from "../../src/broker/atomic/plan.ts";
import { codes, refusalOf, refuse, type Refusal } from "../../src/errors.ts";
import { batchBytes } from "../../src/records/batch-builder.ts";
import { headerNames, mediaTypes } from "../contract/names.ts";
import { sessionText } from "../contract/session.ts";
import type { CommitFields } from "../contract/transaction-schemas.ts";
import type { HttpAnswer } from "../http/message.ts";
import { GroupMember, placesOf } from "./group-member.ts";
import { auditMove, checkOffsets } from "./group-offsets.ts";
import { fenced } from "./group-requests.ts";
import { idempotencyKeyField, spendKey } from "./idempotency-key.ts";
import { forCaller } from "./leaving.ts";
import { checkRecords, refuseMisfits } from "./placement.ts";
import { unknownTopic } from "./positions.ts";
import { countExpired } from "./receipts.ts";
import { errorsMax } from "./record-json.ts";
import type { RouteContext } from "./route-context.ts";
import { route, type Route } from "./route.ts";
import { partitionCountOf } from "./throttling.ts";
import { forbiddenToCreate } from "./topic-for-write.ts";
import { readTransaction, type TransactionBody } from "./transaction-body.ts";
import { applySchemas, schemaViolation, usesSchemas } from "./schema-write.ts";

export const transactionRoutes: readonly Route[] = [
  route({
    id: "commitTransaction",
    method: "POST",
    path: "/v1/transactions",
    summary: "Commit records to many partitions and a group's progress: all of it or nothing",
    action: "write",
    resource: "named_in_body",
    headers: {
      [headerNames.idempotencyKey]: idempotencyKeyField(
        "The same key with the same body is committed once, and answered alike at any node, at least until Idempotency-Expires. With a fence a repeat is refused, with sideEffects unknown",
      ),
    },
    bodies: { [mediaTypes.json]: "Transaction", [mediaTypes.lines]: "TransactionLine" },
    answers: {
      200: {
        description: "All is committed; receipts in request order",
        shape: "TransactionAnswer",
        headers: [
          headerNames.topicCreated,
          headerNames.recordsExpired,
          headerNames.idempotencyReplayed,
          headerNames.idempotencyExpires,
        ],
      },
    },
    async handle(call) {
      const committed = await commit(call, call.header[headerNames.idempotencyKey]);
      return committed.ok ? answer(call, committed) : call.refuse(committed);
    },
  }),
  route({
    id: "raiseTransactionFence",
    method: "POST",
    path: "/v1/transactions/fences/{id}",
    summary: "Become the only writer under an id: commits with an older epoch are refused",
    action: "write",
    resource: "transactional_id",
    answers: {
      200: {
        description: "Every commit under an older epoch is complete, or never will be",
        shape: "TransactionFence",
      },
    },
    async handle(call) {
      const { broker, options } = call.services;
      const raised = await forCaller(call, () =>
        broker.atomic.raiseFence(call.transactionalId, options.requestTimeoutMs),
      );
      if (!raised.ok) return call.refuse(raised);
      return call.json(200, { id: raised.id, epoch: raised.epoch });
    },
  }),
];

async function commit(call: RouteContext, key: string | undefined): Promise<Committed | Refusal> {
  const hash = key === undefined ? null : createHash("sha256");
  const body = await readTransaction(call, hash);
  if ("ok" in body) return body;
  const refusal = call.lapsed() ?? refuseBody(call, body);
  if (refusal !== null) return refusal;
  if (key === undefined) return await commitBody(call, body, undefined);
  const bodyHash = new Uint8Array(hash!.digest().subarray(0, 16));
  const idempotency = { principal: ownerOf(call.caller), key, bodyHash };
  // A fence's id knows only its newest commit, and a repeat may come many commits late.
  if (body.fence !== undefined) {
    const detail =
      "This commit has arrived before: raise the fence again, then read what was committed";
    const repeat = await spendKey(call, idempotency, detail);
    return repeat ?? asLastTry(await commitBody(call, body, undefined));
  }
  const told = await commitBody(call, body, idempotency);
  if (told.ok || codes[told.code].http >= 500 || told.code === "idempotency_key_reused")
    return told;
  // A repeat is checked against topics and schemas as they are now, which says nothing about its first try.
  if (!(await call.services.broker.atomic.mayHaveCommitted(idempotency))) return told;
  const detail = `${told.detail}; an earlier request with this Idempotency-Key may have been committed`;
  return { ...told, detail, sideEffects: "unknown" };
}

/** Under a spent key a retry would hear "unknown" in place of the cause. */
function asLastTry(told: Committed | Refusal): Committed | Refusal {
  if (told.ok) return told;
  const { code, detail, sideEffects, members } = told;
  return refuse(code, detail, { sideEffects, members: { ...members, retryable: false } });
}

async function commitBody(
  call: RouteContext,
  body: TransactionBody,
  idempotency: AtomicCommit["idempotency"],
): Promise<Committed | Refusal> {
  const { broker, options, security } = call.services;
  const offsets = body.offsets && (await offsetsOf(call, body.offsets));
  if (offsets !== undefined && "ok" in offsets) return offsets;
  // Thrown, a fault of encoding would pass by what commit() has to say of the key.
  const invalid = await refuseRecords(call, body).catch(refusalOf);
  if (invalid !== null) return invalid;
  if (!security.quotas.isEmpty && body.records.length > 0)
    call.chargeStored(batchBytes(body.records));
  const committed = await broker.atomic.commit({
    ...body,
    offsets,
    idempotency,
    timeoutMs: options.requestTimeoutMs,
  });
  if (committed.ok && offsets?.memberId === "")
    auditMove(call.inGroup(offsets.groupId), offsets.topics);
  if (committed.ok || offsets === undefined || body.offsets?.token === undefined) return committed;
  return fenced(committed, placesOf(offsets.topics));
}

function refuseBody(call: RouteContext, body: TransactionBody): Refusal | null {
  const { records, offsets, conditions = [], fence } = body;
  if (records.length === 0 && offsets === undefined && fence === undefined)
    return refuse("invalid_request", "There is nothing to commit: records or offsets are wanted");
  const written = new Set(records.map(({ topic }) => topic));
  const refusals = [
    call.forbiddenTopics("write", written),
    ...conditions.map(({ topic: name }) => call.forbidden("describe", { type: "topic", name })),
    offsets && call.forbidden("read", { type: "group", name: offsets.group }),
    fence && call.forbidden("write", { type: "transactional_id", name: fence.id }),
  ];
  return refusals.find(Boolean) ?? null;
}

async function offsetsOf(
  of: RouteContext,
  { group, token, offsets }: NonNullable<CommitFields["offsets"]>,
): Promise<GroupOffsets | Refusal> {
  const call = of.inGroup(group);
  const given = offsets && (await checkOffsets(call, offsets));
  if (given !== undefined && "ok" in given) return given;
  if (token === undefined) {
    if (given === undefined) return refuse("invalid_request", "offsets wants token or offsets");
    // With instanceId null Kafka lets a transaction move the offsets of a group that has members.
    const outsider = { memberId: "", generation: -1, instanceId: "", knowsEpochs: true };
    return { groupId: group, ...outsider, topics: given };
  }
  const member = await GroupMember.of(call, { token });
  return "ok" in member ? member : member.commitRequest(given ?? member.positions);
}

/** Tells what a plain write tells: faults by the record's index, a new topic, records that retention takes at once. */
async function refuseRecords(
  call: RouteContext,
  { records, createTopics = true }: TransactionBody,
): Promise<Refusal | null> {
  const { services } = call;
  const names = createTopics ? [...new Set(records.map(({ topic }) => topic))] : [];
  const forbidden = await forbiddenToCreate(call, names);
  if (forbidden !== null) return forbidden;
  const missing = names.filter((name) => services.broker.topics.named(name) === null);
  // Not one that is deleted meanwhile: nobody has asked for the right to create it.
  const views = await topicsFor(services.broker, records, missing);
  // Also after a refusal: the topics that were made before it stay.
  for (const topic of missing)
    call.charge("controller_mutation_rate", partitionCountOf({ services, topic }));
  if ("ok" in views) {
    const unknown = records.find(({ topic }) => services.broker.topics.named(topic) === null);
    if (views.code !== "unknown_topic_or_partition" || unknown === undefined) return views;
    return { ...views, detail: unknownTopic(call, unknown.topic).detail };
  }
  let [expired, encodedBytes] = [0, 0];
  const errors = [];
  for (const [topic, places] of Map.groupBy(records.keys(), (at) => records[at].topic)) {
    const view = views.get(topic)!;
    const own = places.map((at) => records[at]);
    if (view.created) call.setHeader(headerNames.topicCreated, "true");
    if (usesSchemas(view, own)) {
      const writing = { records: own, held: records, encodedBytes };
      const violations = await applySchemas(call, view, writing);
      if (violations.length > 0)
        return schemaViolation(
          topic,
          violations.map((one) => ({ ...one, index: places[one.index] })),
        );
      encodedBytes += batchBytes(own);
    }
    expired += countExpired(own, view, services.world);
    for (const error of checkRecords(call, view, own))
      errors.push({ ...error, index: places[error.index!] });
  }
  if (expired > 0) call.setHeader(headerNames.recordsExpired, String(expired));
  if (errors.length === 0) return call.lapsed();
  return refuseMisfits(errors.slice(0, errorsMax));
}

/** Proxies refuse longer headers. */
const sessionCharsMax = 4_000;

function answer(call: RouteContext, committed: Committed): HttpAnswer {
  const { receipts, seen, duplicate, idempotencyExpires } = committed;
  call.services.metrics.recordsWritten += receipts.length;
  if (duplicate) call.setHeader(headerNames.idempotencyReplayed, "true");
  if (idempotencyExpires !== null)
    call.setHeader(headerNames.idempotencyExpires, String(idempotencyExpires));
  const exact = Array.from(seen, ([topicId, own]) => {
    const offsets = own && new Map(own.map(({ partition, offset }) => [partition, offset]));
    return sessionText({ topicId, offsets });
  }).join(",");
  const session = exact.length <= sessionCharsMax ? exact : [...seen.keys()].join(",");
  if (session !== "") call.setHeader(headerNames.session, session);
  return call.json(200, { receipts });
}
