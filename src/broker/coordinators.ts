// Who coordinates: the leader of the internal topic's partition in which a key lies. Any node finds it, and asks it.
//
//   "billing"  -->  __consumer_offsets, partition abs(hash("billing")) % 50  -->  its leader, here or by a call
//
// Promise: an internal topic is made at its first use; a request is sent again only when nothing has come of it. Left to
// others: what is decided (src/coordinator and the machines), who leads (partition-log.ts).

import type { SlabPool } from "../bytes/slab.ts";
import type { BrokerSettings } from "../cluster/broker-settings.ts";
import { idsOf } from "../cluster/layout.ts";
import { Coordinator, type CoordinatorParts } from "../coordinator/coordinator.ts";
import { codes, refuse, type Refusal } from "../errors.ts";
import type { NodeRoom } from "../coordinator/node-room.ts";
import { askInPortions } from "../groups/portions.ts";
import type { AnswerOf, GroupRequest, RequestKind, RequestOf } from "../groups/requests.ts";
import { loadLate } from "../late-load.ts";
import { endGrace } from "../leaving.ts";
import type { RecordMachine } from "../partition/record-machine.ts";
import type { StateAnswer, StateRequest } from "../shares/state-machine.ts";
import type { Transactions } from "../transactions/machine.ts";
import type { TransactionMetrics } from "../transactions/metrics.ts";
import { within, type World } from "../world.ts";
import type { Where } from "./broker.ts";
import type { CleanupDefaults } from "./cleanup-defaults.ts";
import type { ClusterView } from "./cluster-view.ts";
import type { GroupQuery, GroupVerbs, Scope } from "./groups.ts";
import type { KnownTopics } from "./known-topics.ts";
import type { PartitionLog } from "./partition-log.ts";
import { verbs } from "./partition-verbs.ts";
import { newProducerId } from "./producer-ids.ts";
import { stopping, type Shutdown } from "./shutdown.ts";
import type { TopicAdmin } from "./topic-admin.ts";
import type { Topic, Topics } from "./topics.ts";

export const offsetsTopic = "__consumer_offsets";
export const transactionsTopic = "__transaction_state";
export const shareStateTopic = "__share_group_state";
/** Requests that change nothing, or nothing more at a second time. */
const questions: ReadonlySet<RequestKind> = new Set([
  "fetchOffsets",
  "describeConfigs",
  "describeGroup",
  "listGroups",
  "commitHistory",
  "useShareGroup",
]);
/** How long a coordinator is waited for where a client only asks who it is, for its offsets or for a list, ms. */
const findMs = 3_000;
/** The same at a node that is cut off, before it guesses, ms. It paces a client that was sent to the wrong node. */
const guessMs = 500;
/** How long a node waits for its own coordinators' lists, an election included, ms. */
const ownMs = 5_000;

type Named = { readonly ok: true; readonly nodeId: number } | Refusal;

interface MachineParts {
  readonly world: World;
  /** Ends the wait for file descriptors. */
  readonly closing: AbortSignal;
  readonly slabs: SlabPool;
  readonly topics: KnownTopics;
  readonly settings: BrokerSettings;
  readonly defaults: Pick<CleanupDefaults, "longestMs">;
  readonly passed: () => number;
  readonly stateRoom: NodeRoom;
  /** For the queues' batches of state. */
  readonly batchRoom: NodeRoom;
  readonly transactionMetrics: TransactionMetrics;
  readonly writeMarkers: CoordinatorParts<Transactions>["perform"];
}

const coordinators = new Map([
  [offsetsTopic, groupCoordinator],
  [transactionsTopic, transactionCoordinator],
  [shareStateTopic, shareCoordinator],
]);

/** What reads the records of an internal topic's partitions, one for each; undefined: nothing does. It is loaded at its
 *  first use: a start does not pay for it. */
export function recordMachineOf(
  topic: string,
  parts: MachineParts,
): Promise<RecordMachine> | undefined {
  const load = coordinators.get(topic);
  return load && loadLate(parts.world, () => load(parts), parts.closing);
}

async function groupCoordinator(parts: MachineParts): Promise<RecordMachine> {
  const { groupMachine } = await import("../groups/machine.ts");
  const machine = groupMachine({
    topics: parts.topics,
    settings: parts.settings.groups,
    room: parts.stateRoom,
    retentionMs: () => parts.defaults.longestMs("offsets.retention.minutes"),
    passed: parts.passed,
  });
  return new Coordinator({ ...parts, machine });
}

async function transactionCoordinator(parts: MachineParts): Promise<RecordMachine> {
  const { transactionMachine } = await import("../transactions/machine.ts");
  const machine = transactionMachine({
    newProducerId: () => newProducerId(parts.world),
    settings: parts.settings.transactions,
    expirationMs: () => parts.defaults.longestMs("transactional.id.expiration.ms"),
    passed: parts.passed,
    room: parts.stateRoom,
    metrics: parts.transactionMetrics,
  });
  return new Coordinator({ ...parts, machine, perform: parts.writeMarkers });
}

async function shareCoordinator(parts: MachineParts): Promise<RecordMachine> {
  const { shareStateMachine } = await import("../shares/state-machine.ts");
  const machine = shareStateMachine(parts.topics, parts.stateRoom, parts.batchRoom);
  return new Coordinator({ ...parts, machine });
}

export interface CoordinatorsParts {
  readonly world: World;
  readonly cluster: Pick<ClusterView, "beyondCut" | "isInMinority" | "nodes">;
  readonly topics: Topics;
  readonly admin: TopicAdmin;
  readonly shutdown: Shutdown;
}

export function groupVerbs(parts: CoordinatorsParts): GroupVerbs {
  return {
    async ask(request, { where }) {
      if (votersBeyondCut(parts, offsetsTopic, request.groupId).length > 0) endGrace();
      const log = await logOf(parts, offsetsTopic, request.groupId);
      if ("ok" in log) return log;
      const told = await askInPortions(request, (one) => ask(log, one as GroupRequest, where));
      const mayDiffer = where === "anywhere" && request.kind === "commitOffsets";
      return mayDiffer ? undisputed(parts, told as Committed) : told;
    },
    list: (how) => listAll(parts, how, ({ groups }) => groups),
    listOwn: () => listOwn(parts),
    configured: (how) => listAll(parts, how, ({ configured }) => configured),
    coordinatorOf: (groupId) => coordinatorOf(parts, offsetsTopic, groupId),
  };
}

type Committed = AnswerOf<"commitOffsets">;

/** Where the coordinator does not know a partition and this node does, one of the two lags: the caller is to try again. */
function undisputed(parts: CoordinatorsParts, told: Committed): Committed {
  if (!told.ok || told.topics.every((of) => of.partitions.every(({ code }) => code === null)))
    return told;
  const topics = told.topics.map((of) => ({
    ...of,
    partitions: of.partitions.map((one) =>
      one.code === "unknown_topic_or_partition" && parts.topics.meant(of)?.has(one.partition)
        ? { ...one, code: "coordinator_load_in_progress" as const }
        : one,
    ),
  }));
  return { ok: true, topics };
}

/** A node that is cut off guesses: after a refusal clients ask the same node again, for as long as the cut lasts. A wrong guess
 *  costs one NOT_COORDINATOR. It is random, for in a rotation two clients could each get the same wrong node every time. */
export async function coordinatorOf(
  parts: CoordinatorsParts,
  name: string,
  key: string,
): Promise<Named> {
  const { world } = parts;
  const finding = findCoordinator(parts, name, key);
  const isCutOff = votersBeyondCut(parts, name, key).length > 0;
  const found = await (isCutOff ? within(world, guessMs, finding) : finding);
  if (found !== undefined && (found.ok || !codes[found.code].retryable)) return found;
  const voters = votersBeyondCut(parts, name, key);
  if (voters.length === 0) return await finding;
  return { ok: true, nodeId: voters[Math.floor(world.random() * voters.length)] };
}

/** Who may coordinate the key if this node is cut off; else empty. If the topic is unknown here, the controller's voters:
 *  the other side may have made it since. */
export function votersBeyondCut(
  { topics, cluster }: CoordinatorsParts,
  name: string,
  key: string,
): readonly number[] {
  const topic = topics.byName(name);
  if (topic === null) return cluster.beyondCut();
  return cluster.beyondCut(idsOf(topic.state.assignments[partitionOfKey(topic, key)]));
}

async function findCoordinator(
  parts: CoordinatorsParts,
  name: string,
  key: string,
): Promise<Named> {
  const log = await logOf(parts, name, key);
  if ("ok" in log) return log;
  const nodeId = await log.finder.findAnew(findMs);
  return typeof nodeId === "number" ? { ok: true, nodeId } : nodeId;
}

/** The log whose leader coordinates the key. */
export async function logOf(
  { topics, admin, shutdown }: CoordinatorsParts,
  name: string,
  key: string,
): Promise<PartitionLog | Refusal> {
  if (shutdown.isOver) return stopping();
  const topic = topics.byName(name) ?? (await admin.internal(name));
  if ("ok" in topic) return topic;
  return topic.log(partitionOfKey(topic, key)) ?? gone(name);
}

export function partitionOfKey({ partitions }: Topic, key: string): number {
  return Math.abs(javaHash(key)) % partitions;
}

function ask(log: PartitionLog, request: GroupRequest, where: Where) {
  const question = { request, changesNothing: questions.has(request.kind) };
  const asking = askCoordinator(log, question, where);
  if (where !== "here" || request.kind !== "fetchOffsets") return asking;
  // librdkafka does not repeat an OffsetFetch after NOT_COORDINATOR, and never reads those partitions. It would after
  // COORDINATOR_LOAD_IN_PROGRESS, but that keeps every client at a node that is cut off. Its admin client, which may
  // ask for all partitions, crashes at NOT_COORDINATOR (its issue 5040).
  return asking.then(async (own) => {
    if (own.ok || own.code !== "not_leader_or_follower") return own;
    const passedOn = { ...question, request: { ...request, isPassedOn: true } };
    const told = await log.atLeader(verbs.coordinate, passedOn, { timeoutMs: findMs });
    return !told.ok && told.code === "request_timed_out" ? own : told;
  });
}

/** With "here" it is tried once: a commit that waits for another leader may come behind the client's next one. */
export async function askCoordinator(
  log: PartitionLog,
  question: { readonly request: object; readonly changesNothing: boolean },
  where: Where,
) {
  if (where === "anywhere") return await log.atLeader(verbs.coordinate, question);
  const refusal = await log.admits(where);
  const { here } = log;
  if (refusal !== null || here === null) return refusal ?? gone(log.logId);
  return await verbs.coordinate.run(here, question);
}

type Listed = Extract<AnswerOf<"listGroups">, { readonly ok: true }>;

async function listAll<T>(
  { topics, cluster }: CoordinatorsParts,
  { where, query }: Parameters<GroupVerbs["list"]>[0],
  pick: (listed: Listed) => readonly T[],
): Promise<readonly T[] | Refusal> {
  const topic = topics.byName(offsetsTopic);
  const whole = query && (await withShareGroups(topics, query));
  if (whole !== undefined && "ok" in whole) return whole;
  const request: RequestOf<"listGroups"> = {
    kind: "listGroups",
    groupId: "",
    // Mirrors and backups rely on the full list.
    ...(whole ? { query: whole } : { confirms: where === "anywhere" }),
  };
  const told = await askEveryCoordinator<Listed>(topic, request, scopeAt(cluster, where));
  return "ok" in told ? told : told.flatMap(pick);
}

async function withShareGroups(topics: Topics, query: GroupQuery): Promise<GroupQuery | Refusal> {
  const topicIds = query.topics.flatMap((name) => topics.byName(name)?.state.topicId ?? []);
  if (topicIds.length === 0) return query;
  const request: StateRequest<"readers"> = { kind: "readers", groupId: "", topicIds };
  const told = await askEveryCoordinator<Extract<StateAnswer<"readers">, { readonly ok: true }>>(
    topics.byName(shareStateTopic),
    request,
    "anywhere",
  );
  if ("ok" in told) return told;
  const shareGroupIds = told
    .flatMap(({ groupIds }) => groupIds)
    .filter((id) => id > query.after && id.startsWith(query.prefix));
  return { ...query, shareGroupIds: shareGroupIds.sort() };
}

/** A minority's Metadata names every node, so the others answer for what it cannot see. Its refusal would fail their whole list.
 *  Of two nodes, the other leads nothing alone. */
export function scopeAt(cluster: CoordinatorsParts["cluster"], scope: Scope): Scope {
  return scope === "here" && cluster.isInMinority() && cluster.nodes().length > 2 ? "own" : scope;
}

/** A question for each partition of an internal topic, or for those that this node leads. */
export async function askEveryCoordinator<Answer extends { readonly ok: true }>(
  topic: Topic | null,
  request: object,
  scope: Scope,
): Promise<readonly Answer[] | Refusal> {
  const told = await Promise.all(logsOf(topic).map((log) => askInScope(log, request, scope)));
  const own = told.filter((one) => one !== null);
  return own.find((one) => !one.ok) ?? (own as Answer[]);
}

async function listOwn({ world, topics }: CoordinatorsParts): ReturnType<GroupVerbs["listOwn"]> {
  // Metrics must not wait at a node that is cut off.
  const request: RequestOf<"listGroups"> = { kind: "listGroups", groupId: "", confirms: false };
  const logs = logsOf(topics.byName(offsetsTopic));
  const told = await Promise.all(
    logs.map((log) => within(world, ownMs, askInScope(log, request, "own"))),
  );
  const own = told.filter((one) => one !== null);
  const lists = own.filter((one) => one?.ok === true) as Listed[];
  // Every node leaves a log without a leader to the others.
  const isPartial = lists.length < own.length || logs.some(({ finder }) => finder.known() === null);
  return { groups: lists.flatMap(({ groups }) => groups), isPartial };
}

function logsOf(topic: Topic | null): readonly PartitionLog[] {
  return Array.from({ length: topic?.partitions ?? 0 }, (_, at) => topic?.log(at) ?? []).flat();
}

/** null: it is another node's part. */
async function askInScope(log: PartitionLog, request: object, scope: Scope) {
  const where = scope === "own" ? "here" : scope;
  // A list wakes the unused coordinators, and librdkafka does not repeat one that is refused.
  if (where === "here" && !log.finder.checkReach())
    await log.finder.find(findMs, { skipsOffline: true });
  if (scope === "here") await awaitOwnElection(log);
  const one = await askCoordinator(log, { request, changesNothing: true }, where);
  if (one.ok || where !== "here" || one.code !== "not_leader_or_follower") return one;
  if (scope === "own" || log.finder.checkReach()) return null;
  // Every node that Metadata names would leave it to another, and the client would take their lists for complete.
  const offline = log.finder.offline();
  if (offline !== null) return refuse("coordinator_not_available", offline.detail);
  return refuse("coordinator_load_in_progress", "A coordinator is being elected, or not heard");
}

/** A candidate that asks around hears of the former leader from who has not voted yet. It must not leave its part to that one,
 *  which leaves it to the candidate. A replica that hears nothing, as behind a bad disk, goes by the others' word after all. */
async function awaitOwnElection({ here, finder, isLedHere }: PartitionLog): Promise<void> {
  if (here === null || isLedHere || !finder.checkReach()) return;
  if (here.leads || here.replica.role.leaderId === 0)
    await here.replica.leader(findMs).catch(() => null);
}

/** String.hashCode(), by which Kafka places groups. */
function javaHash(text: string): number {
  let hash = 0;
  for (let at = 0; at < text.length; at += 1)
    hash = (Math.imul(hash, 31) + text.charCodeAt(at)) | 0;
  return hash;
}

function gone(name: string): Refusal {
  return refuse("not_coordinator", `Topic ${name} was deleted a moment ago`);
}
