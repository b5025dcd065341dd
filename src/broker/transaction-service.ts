// The verbs of transactions on one node: each finds its coordinator, and asks it.
//
// Promise: a request whose fate is unknown is sent again only where that changes nothing. Left to others: what is decided
// (src/transactions), markers (transaction-markers.ts).

import { isInternalTopic } from "../cluster/topic-names.ts";
import { refuseMirrored } from "../cluster/topic-owner.ts";
import { refuse, type Done, type Refusal } from "../errors.ts";
import type { Levels } from "../levels.ts";
import type { Ruling } from "../partition/aborted-transactions.ts";
import { noSerial } from "../partition/transaction-rules.ts";
import { RecencyMap } from "../recency-map.ts";
import {
  isAtRest,
  type AnswerOf,
  type RequestKind,
  type RequestOf,
  type TransactionRequest,
} from "../transactions/requests.ts";
import type { TopicPartitions } from "../transactions/transaction-record.ts";
import { nextTurn } from "../world.ts";
import type { Where } from "./broker.ts";
import {
  askCoordinator,
  askEveryCoordinator,
  coordinatorOf,
  groupVerbs,
  logOf,
  offsetsTopic,
  partitionOfKey,
  scopeAt,
  transactionsTopic,
  votersBeyondCut,
  type CoordinatorsParts,
} from "./coordinators.ts";
import type { PartitionLog } from "./partition-log.ts";
import { verbs } from "./partition-verbs.ts";
import { ownRecords } from "./produce.ts";
import type {
  AddedPartitions,
  ListedTransaction,
  Route,
  TopicPartition,
  TransactionVerbs,
} from "./transactions.ts";
import { unknownPartition } from "./unknown-names.ts";

interface TransactionParts extends CoordinatorsParts {
  readonly levels: Levels;
}

/** Producers whose transactional ids a node remembers; about others it asks their coordinators again. */
const ownersMax = 10_000;
/** How long a coordinator is sought on the route "promptly", ms: enough for a failover. */
const promptMs = 2_000;
/** A coordinator that was found promptly still has the usual time to answer: its disk may be slow. */
const coordinateOnceFound = { ...verbs.coordinate, answerMs: () => 10_000 };

/** Who still waits asks again: the next coordinator's clock may be behind. */
const overtaken = refuse("coordinator_load_in_progress", "A later commit has come first");

export function transactionVerbs(parts: TransactionParts): TransactionVerbs {
  const groups = groupVerbs(parts);
  const owners = new RecencyMap<number, string>();
  return {
    init: (request, where) => ask(parts, { kind: "init", ...request }, where),
    raiseFence: (transactionalId) => ask(parts, { kind: "raiseFence", transactionalId }),
    async begin({ partitions = [], groupId, ...request }) {
      const topics = await topicsOf(parts, { partitions, groupId });
      return "ok" in topics ? topics : await ask(parts, { kind: "begin", ...request, topics });
    },
    async addPartitions(request, route) {
      const added = await addPartitions(parts, request, route);
      if (added.ok) owners.set(request.producerId, request.transactionalId);
      owners.keepNewest(ownersMax);
      return added;
    },
    isKnownOwner: (transactionalId, producerId) => owners.get(producerId) === transactionalId,
    async commitOffsets(of, commit, where = "anywhere") {
      const { producerId, producerEpoch, version } = of;
      const { groupId } = commit;
      const asked = { ...of, groupId, verifyOnly: version === 1 };
      const added = await addPartitions(parts, asked, where === "here" ? "promptly" : where);
      if (!added.ok) return added;
      const transaction = { producerId, producerEpoch, version, serial: added.serial };
      // One that is held up on its way must not replace a later one of its transaction.
      const place = added.time;
      const order =
        place === undefined
          ? {}
          : { order: { of: `${producerId}/${groupId}`, place, yields: true } };
      const told = await groups.ask(
        { kind: "commitOffsets", ...commit, transaction, ...order },
        { where },
      );
      return !told.ok && told.code === "precondition_failed" ? overtaken : told;
    },
    end: (request, where) => end(parts, { kind: "end", ...request }, where),
    describe: (transactionalId, where) => ask(parts, { kind: "describe", transactionalId }, where),
    list: (where = "anywhere") => list(parts, where),
    coordinatorOf: (id) => coordinatorOf(parts, transactionsTopic, id),
    async writeMarker({ topic, partition }, marker, where) {
      if (marker.producerId < 0 || marker.producerEpoch < 0)
        return refuse("invalid_request", "A marker needs a producer id and an epoch of 0 or more");
      if (isInternalTopic(topic) && topic !== offsetsTopic) return ownRecords(topic);
      const log = parts.topics.logOf(topic, partition);
      if ("ok" in log) return log;
      const refusal =
        (await log.admits(where)) ?? (await refuseStranger(parts, { topic, log }, marker));
      return refusal ?? (await log.atLeader(verbs.endTransaction, { ...marker, serial: noSerial }));
    },
    settleDoubt: (place, ruling) => settleDoubt(parts, place, ruling),
  };
}

/** In version 1 nothing in the request tells one transaction from the next. So it gets the serial of the open one before it is passed
 *  on: it may arrive after this node has given it up, and its producer has gone on at another. */
async function end(
  parts: TransactionParts,
  request: RequestOf<"end">,
  where: Where = "anywhere",
): Promise<AnswerOf<"end">> {
  if (request.version === 2 || where === "here") return await ask(parts, request, where);
  const open = await addPartitions(parts, { ...request, verifyOnly: true });
  if (!open.ok && open.code !== "transaction_abortable") return open;
  return await ask(parts, { ...request, serial: open.ok ? open.serial : noSerial });
}

/** At a mirror only a known producer's transaction is ended: in a copy that is still empty, the marker would take the offset of a record. */
async function refuseStranger(
  { topics }: TransactionParts,
  { topic, log }: { readonly topic: string; readonly log: PartitionLog },
  { producerId }: { readonly producerId: number },
): Promise<Refusal | null> {
  const state = topics.byName(topic)?.state;
  const mirrored = state === undefined ? null : refuseMirrored(state, "write to");
  if (mirrored === null) return null;
  const told = await log.atLeader(verbs.producers, {});
  if (!told.ok) return told;
  return told.producers.some((one) => one.producerId === producerId) ? null : mirrored;
}

async function settleDoubt(
  parts: TransactionParts,
  { topic, partition }: TopicPartition,
  ruling: Ruling,
): Promise<Done> {
  const log = parts.topics.logOf(topic, partition);
  if ("ok" in log) return log;
  // The partition cannot tell a marker that is lost from one that is yet to come.
  const listed =
    parts.levels.refusal("the settling of transactions in doubt", 4) ??
    (await list(parts, "anywhere"));
  if ("ok" in listed) return listed;
  const isUnderWay = listed.some((one) => one.producerId === ruling.producerId && !isAtRest(one));
  return await log.atLeader(verbs.settleDoubt, { ...ruling, isUnderWay });
}

type Page = Extract<AnswerOf<"list">, { readonly ok: true }>;

/** Other requests have their turn between two pages. */
async function list(
  parts: TransactionParts,
  where: Where,
): Promise<readonly ListedTransaction[] | Refusal> {
  const first: RequestOf<"list"> = {
    kind: "list",
    transactionalId: "",
    confirms: where === "anywhere",
  };
  const told = await askEveryCoordinator<Page>(
    parts.topics.byName(transactionsTopic),
    first,
    scopeAt(parts.cluster, where),
  );
  if ("ok" in told) return told;
  const pages = [...told];
  for (const { next } of pages) {
    if (next === null) continue;
    await nextTurn(parts.world);
    const page = await ask(parts, { ...first, transactionalId: next }, where);
    if (!page.ok) return page;
    pages.push(page);
  }
  return pages.flatMap(({ transactions }) => transactions);
}

async function addPartitions(
  parts: TransactionParts,
  request: AddedPartitions,
  route?: Route,
): Promise<AnswerOf<"addPartitions">> {
  const { transactionalId, producerId, producerEpoch, version, verifyOnly = false } = request;
  // librdkafka aborts after a refusal here, and dies if nothing had begun. So its records are refused instead.
  const omitsMirrored = version === 1 && !verifyOnly;
  const topics = await topicsOf(parts, { ...request, omitsMirrored });
  if ("ok" in topics) return topics;
  const who = { transactionalId, producerId, producerEpoch, version };
  return await ask(parts, { kind: "addPartitions", ...who, topics, verifyOnly }, route);
}

async function topicsOf(
  { topics, admin }: TransactionParts,
  asked: Pick<AddedPartitions, "partitions" | "groupId"> & { readonly omitsMirrored?: boolean },
): Promise<readonly TopicPartitions[] | Refusal> {
  const { partitions = [], groupId, omitsMirrored = false } = asked;
  const found: TopicPartitions[] = [];
  for (const [name, places] of Map.groupBy(partitions, ({ topic }) => topic)) {
    const topic = topics.byName(name);
    const own = [...new Set(places.map(({ partition }) => partition))];
    const unknown = own.find((partition) => topic?.has(partition) !== true);
    if (unknown !== undefined) return unknownPartition(name, unknown);
    // Its records are refused, and it must not get a marker either.
    if (topic!.isInternal) continue;
    // A copy is sealed only with its first records: before, the abort's marker would take the offset of one.
    const mirrored = refuseMirrored(topic!.state, "write to");
    if (mirrored === null)
      found.push({ topic: name, topicId: topic!.view.topicId, partitions: own });
    else if (!omitsMirrored) return mirrored;
  }
  if (groupId === undefined) return found;
  const offsets = topics.byName(offsetsTopic) ?? (await admin.internal(offsetsTopic));
  if ("ok" in offsets) return offsets;
  const { name: topic, topicId } = offsets.view;
  return [...found, { topic, topicId, partitions: [partitionOfKey(offsets, groupId)] }];
}

async function ask<K extends RequestKind>(
  parts: TransactionParts,
  request: RequestOf<K>,
  route: Route = "anywhere",
): Promise<AnswerOf<K>> {
  const log = await logOf(parts, transactionsTopic, request.transactionalId);
  if ("ok" in log) return log;
  const question = { request, changesNothing: isRepeatable(request as TransactionRequest) };
  if (route !== "promptly") return await askCoordinator(log, question, route);
  // librdkafka's retries queue up on the connection, one for each partition, and each would wait anew.
  const isCutOff = votersBeyondCut(parts, transactionsTopic, request.transactionalId).length > 0;
  return await log.atLeader(coordinateOnceFound, question, { timeoutMs: isCutOff ? 0 : promptMs });
}

/** A second `init` fences the first, and a second `end` of version 1 may meet the next transaction. An atomic commit
 *  repeats its `end` itself: it must know whether an answer was lost. */
function isRepeatable(request: TransactionRequest): boolean {
  if (request.kind !== "end") return request.kind !== "init";
  return request.version === 2 && request.receipts === undefined;
}
