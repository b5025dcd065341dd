// Transactional ids as a coordinator's machine: requests, timeouts, and markers until every partition has one.
//
//   end --> Prepare record --committed--> the answer, and a task: write the markers --markersWritten--> Complete record
//                                              ^------- those that are left; a new leader: all of them -------/
//
// Promise: no marker leaves before its outcome is committed; every transaction ends, whoever dies: a timeout counts from the
// time in its record. Left to others: the states' rules (transitions.ts), writing markers (broker), log and clock
// (src/coordinator).

import { isConnectorFence } from "../connector-names.ts";
import { charBytes } from "../coordinator/char-bytes.ts";
import type { Decision, Machine, Moment, Ticket } from "../coordinator/machine.ts";
import { nodeIsFull, NodeRoom, Usage } from "../coordinator/node-room.ts";
import { refuse, type Refusal } from "../errors.ts";
import { limits } from "../limits.ts";
import { InternalIds, internalPrefix, isInternalId } from "./internal-ids.ts";
import { TransactionMetrics } from "./metrics.ts";
import {
  isAtRest,
  type ListedTransaction,
  type RequestOf,
  type TransactionAnswer,
  type TransactionRequest,
} from "./requests.ts";
import { transactionDefaults, type TransactionSettings } from "./settings.ts";
import {
  decodeRecord,
  encodeRecord,
  type TopicPartitions,
  type TransactionRecord,
  type TransactionState,
} from "./transaction-record.ts";
import {
  addPartitions,
  begin,
  completed,
  countPartitions,
  end,
  init,
  isPrepared,
  raiseFence,
  timedOut,
  type Circumstances,
  type Transition,
} from "./transitions.ts";

export interface Transactions {
  readonly state: TransactionState;
  readonly record: TransactionRecord;
  readonly memory: Memory;
  readonly request: TransactionRequest;
  readonly answer: TransactionAnswer;
  readonly task: MarkerTask;
}

/** Markers to be written; answered by the request markersWritten. */
export interface MarkerTask extends Pick<
  TransactionState,
  "producerId" | "producerEpoch" | "serial" | "topics"
> {
  readonly transactionalId: string;
  readonly type: "commit" | "abort";
}

interface Memory {
  /** By transactional id: who waits for its markers. */
  readonly parked: Map<string, Parked[]>;
  /** By transactional id: where markers are missing, once some are written. */
  readonly left: Map<string, readonly TopicPartitions[]>;
  /** By weightOf(). */
  ids: number;
  readonly usage: Usage;
  readonly room: NodeRoom;
  openPartitions: number;
  readonly internal: InternalIds;
  /** Start times of the transactions that lack a marker, by transactional id. */
  readonly open: Map<string, number>;
  readonly counters: TransactionMetrics["counters"];
  /** While there is one, commits are parked. */
  hold: { readonly token: string; readonly since: number } | null;
  /** No hold begins earlier, so that commits have at least half of the time. Monotonic, as `since`. */
  holdableAt: number;
}

type Change = Exclude<
  TransactionRequest,
  { kind: "markersWritten" | "describe" | "list" | "holdCommits" }
>;

interface Parked {
  readonly ticket: Ticket;
  readonly request: Change;
  /** Of an `end` that is decided already. */
  readonly answer?: TransactionAnswer;
}

type DeadlineKind = "timeout" | "markers" | "parked" | "sweep" | "hold";

/** Of memory, for each of weightOf(). */
const idBytes = 384;
/** Tombstones of one sweep. */
const sweptMax = 1_000;
/** Ids of one answer to `list`: the longest must fit into a call between nodes. */
const listedMax = 250;
/** A hold whose holder has died ends after so long. */
const holdMsMax = 10_000;

export function transactionMachine(given: {
  readonly newProducerId: () => number;
  readonly settings?: Partial<TransactionSettings>;
  /** How long an unused id is kept: other nodes may want more than the settings say. */
  readonly expirationMs?: () => number;
  /** The time that has surely come, ms. A turn's own stays ahead once a wrong clock has stamped the log. */
  readonly passed?: () => number;
  readonly metrics?: TransactionMetrics;
  /** One for all machines of a node. */
  readonly room?: NodeRoom;
}): Machine<Transactions> {
  const { metrics = new TransactionMetrics() } = given;
  const settings = { ...transactionDefaults, ...given.settings };
  const { newProducerId, expirationMs = () => settings.idExpirationMs } = given;
  const { passed = () => Infinity, room = new NodeRoom() } = given;
  const decided = (
    at: Moment<Transactions>,
    rule: (turn: Turn) => void,
  ): Decision<Transactions> => {
    const turn = new Turn(at, { settings, newProducerId, expirationMs, passed });
    rule(turn);
    return turn;
  };
  return {
    encode: encodeRecord,
    decode: decodeRecord,
    apply(states, records) {
      for (const { transactionalId, state } of records)
        states.set(transactionalId, state ?? undefined);
    },
    recordsOf: (transactionalId, state) => [{ transactionalId, state }],
    takeOver(at) {
      const memory: Memory = {
        parked: new Map(),
        left: new Map(),
        ids: 0,
        usage: new Usage(() => ({ groups: 0, bytes: memory.ids * idBytes })),
        room,
        openPartitions: 0,
        internal: new InternalIds(),
        open: new Map(),
        counters: metrics.counters,
        hold: null,
        holdableAt: 0,
      };
      metrics.open.add(memory.open);
      const { deadlines } = decided({ ...at, memory }, takeOver);
      room.enter(memory.usage, at);
      return { memory, deadlines };
    },
    resign({ open, usage }) {
      metrics.open.delete(open);
      room.usages.delete(usage);
    },
    decide: (request, at, ticket) => decided(at, (turn) => decide(turn, request, ticket)),
    expire: (name, at) => decided(at, (turn) => expire(turn, name)),
  };
}

/** One decision while it is made: what it has written is seen by what it reads next. */
class Turn implements Decision<Transactions>, Circumstances {
  readonly records: TransactionRecord[] = [];
  readonly answers: [Ticket, TransactionAnswer][] = [];
  readonly immediateAnswers: [Ticket, TransactionAnswer][] = [];
  readonly deadlines: [string, number][] = [];
  readonly tasks: MarkerTask[] = [];
  confirm = false;
  onCommitted?: () => void;
  readonly memory: Memory;
  readonly time: number;
  readonly now: number;
  readonly settings: TransactionSettings;
  readonly newProducerId: () => number;
  readonly expirationMs: () => number;
  readonly passed: () => number;
  readonly #at: Moment<Transactions>;

  constructor(
    at: Moment<Transactions>,
    given: Pick<Turn, "settings" | "newProducerId" | "expirationMs" | "passed">,
  ) {
    this.#at = at;
    this.memory = at.memory;
    this.time = Math.floor(at.time);
    this.now = at.now;
    this.settings = given.settings;
    this.newProducerId = given.newProducerId;
    this.expirationMs = given.expirationMs;
    this.passed = given.passed;
  }

  state(id: string): TransactionState | undefined {
    const written = this.records.at(-1);
    return written?.transactionalId === id ? (written.state ?? undefined) : this.#at.states.get(id);
  }

  /** As they were before this decision. */
  all(): readonly (readonly [id: string, state: TransactionState])[] {
    const { states } = this.#at;
    return Array.from(states.keys(), (id) => [id, states.get(id)!]);
  }

  findsRoomFor(id: string): boolean {
    const { room, usage } = this.memory;
    return room.lends(usage, { bytes: weightOf(id) * idBytes, part: 3 / 4 }, this.#at);
  }

  idsAfter(id: string): Iterable<string> {
    return this.#at.states.keysFrom(`${id}\0`);
  }

  /** A deadline is never taken back, which costs more than one that comes in vain: expire() looks at the state. */
  remind(kind: DeadlineKind, id: string, inMs: number): void {
    this.deadlines.push([`${kind}/${id}`, this.now + inMs]);
  }
}

function takeOver(turn: Turn): void {
  remindOfSweep(turn);
  for (const [id, state] of turn.all().toSorted(([, a], [, b]) => a.updateTime - b.updateTime)) {
    if (!isAtRest(state)) turn.memory.open.set(id, state.startTime);
    else if (isInternalId(id)) turn.memory.internal.add(id, state, turn);
    turn.memory.ids += weightOf(id);
    turn.memory.openPartitions += countPartitions(state.topics);
    if (state.status === "Ongoing") remindOfTimeout(turn, id, state);
    if (isPrepared(state)) turn.remind("markers", id, 0);
  }
}

function decide(turn: Turn, request: TransactionRequest, ticket: Ticket): void {
  const tell = (answer: TransactionAnswer): void => void turn.answers.push([ticket, answer]);
  switch (request.kind) {
    case "init":
    case "raiseFence":
    case "begin":
    case "addPartitions":
    case "end":
      return change(turn, { request, ticket });
    case "markersWritten":
      markersWritten(turn, request);
      return tell({ ok: true });
    case "describe":
      turn.confirm = true;
      return tell(describe(turn, request));
    case "list":
      turn.confirm = request.confirms === true;
      return tell(list(turn, request));
    case "holdCommits":
      return tell(holdCommits(turn, request));
  }
}

function holdCommits(turn: Turn, { token, releases }: RequestOf<"holdCommits">): TransactionAnswer {
  const { memory } = turn;
  if (!releases && memory.hold?.token !== token) {
    if (memory.hold !== null || turn.now < memory.holdableAt)
      return refuse("concurrent_transactions", "Another backup holds the commits, or has just now");
    memory.hold = { token, since: turn.now };
    turn.remind("hold", "", holdMsMax);
  }
  const since = memory.hold?.token === token ? memory.hold.since : null;
  const open = [...memory.open.keys()];
  const committing = open.filter((id) => turn.state(id)?.status === "PrepareCommit").length;
  if (releases && since !== null) {
    // A deposed leader's hold has held nothing.
    turn.confirm = true;
    endHold(turn);
  }
  return { ok: true, since, committing };
}

function endHold(turn: Turn): void {
  const { memory, now } = turn;
  if (memory.hold === null) return;
  memory.holdableAt = now + Math.min(now - memory.hold.since, holdMsMax);
  memory.hold = null;
  const held = [...memory.parked.keys()].filter((id) => !isPrepared(turn.state(id)));
  for (const parked of held.flatMap((id) => unpark(turn, id))) change(turn, parked);
}

function change(turn: Turn, { request, ticket }: Parked): void {
  const { state, answer } = transitionOf(turn, request);
  if (state !== undefined) write(turn, request.transactionalId, state);
  if (answer === "later") return park(turn, { request, ticket });
  if (request.kind === "end" && request.awaitMarkers === true && isPrepared(state))
    return park(turn, { request, ticket, answer });
  // A leader that was deposed without hearing of it would fence a living producer, or take an old outcome for the one that
  // is asked for. An old serial for a write does no harm: partitions refuse it.
  const isForWrite =
    request.kind === "addPartitions" && (request.verifyOnly || request.version === 2);
  if (state === undefined && !(answer.ok && isForWrite)) turn.confirm = true;
  turn.answers.push([ticket, answer]);
}

function transitionOf(turn: Turn, request: Change): Transition {
  if (isInternalId(request.transactionalId) && !isOfAtomicCommit(request)) {
    const detail = `Transactional ids that begin with ${internalPrefix} are the nodes' own`;
    return { answer: refuse("transactional_id_authorization_failed", detail) };
  }
  const before = turn.state(request.transactionalId);
  if (isPrepared(before)) return { answer: "later" };
  if (request.kind === "end") {
    const isHeld = turn.memory.hold !== null && request.outcome === "commit";
    return isHeld && before?.status === "Ongoing"
      ? { answer: "later" }
      : end(before, request, turn);
  }
  if (request.kind === "init") {
    const refusal = refuseInit(turn, request);
    return refusal === null ? init(before, request, turn) : { answer: refusal };
  }
  if (request.kind === "raiseFence") {
    const refusal = refuseInit(turn, { ...request, timeoutMs: 1 });
    return refusal === null ? raiseFence(before, request, turn) : { answer: refusal };
  }
  const added =
    request.kind === "begin"
      ? begin(before, request, { at: turn, idle: turn.memory.internal.idle.at(-1) })
      : addPartitions(before, request, turn);
  if (added.state?.status !== "Ongoing") return added;
  const refusal = refusePartitions(turn, added.state) ?? refuseKey(turn, added.state);
  return refusal === null ? added : { answer: refusal };
}

function isOfAtomicCommit(request: Change): boolean {
  return request.kind === "begin" || (request.kind === "end" && request.receipts !== undefined);
}

function refuseInit(
  turn: Turn,
  { transactionalId, timeoutMs }: Pick<RequestOf<"init">, "transactionalId" | "timeoutMs">,
): Refusal | null {
  const { idCharsMax, timeoutMsMax, idsMax } = turn.settings;
  if (transactionalId === "" || transactionalId.length > idCharsMax)
    return refuse("invalid_request", `A transactional id has 1 to ${idCharsMax} characters`);
  if (timeoutMs <= 0 || timeoutMs > timeoutMsMax) {
    const detail = `Transaction timeout must be 1 to ${timeoutMsMax} ms (transaction.max.timeout.ms), got ${timeoutMs}`;
    return refuse("invalid_transaction_timeout", detail);
  }
  if (turn.state(transactionalId) !== undefined) return null;
  if (turn.memory.ids < idsMax)
    return turn.findsRoomFor(transactionalId)
      ? null
      : refuse("coordinator_not_available", nodeIsFull("a new transactional id"));
  const detail = `This coordinator has its ${idsMax} transactional ids; unused ones go after transactional.id.expiration.ms`;
  return refuse("coordinator_not_available", detail);
}

function refusePartitions(
  { settings, memory }: Turn,
  { topics }: TransactionState,
): Refusal | null {
  const { partitionsMax, openPartitionsMax } = settings;
  if (countPartitions(topics) > partitionsMax)
    return refuse("policy_violation", `A transaction may write to ${partitionsMax} partitions`);
  if (memory.openPartitions < openPartitionsMax) return null;
  const detail = `This coordinator has transactions open in ${openPartitionsMax} partitions`;
  return refuse("coordinator_not_available", detail);
}

function refuseKey(
  { settings, memory, now }: Turn,
  { bodyHash }: TransactionState,
): Refusal | null {
  const retryAfterMs =
    bodyHash === "" ? 0 : Math.ceil(memory.internal.roomAt(settings.keysMax) - now);
  if (retryAfterMs <= 0) return null;
  memory.counters.transactions_keys_refused_total += 1;
  const detail = `This coordinator must still remember ${settings.keysMax} keys: try later, or commit with a fence`;
  return refuse("too_many_idempotency_keys", detail, { retryAfterMs });
}

/** Writes the state down, and begins what follows from it. */
function write(turn: Turn, id: string, state: TransactionState): void {
  const before = turn.state(id);
  if (before === undefined) turn.memory.ids += weightOf(id);
  turn.memory.openPartitions += countPartitions(state.topics) - countPartitions(before?.topics);
  if (isInternalId(id) && state.status === "Ongoing") beginInternal(turn, id);
  turn.records.push({ transactionalId: id, state: { ...state, updateTime: turn.time } });
  if (isAtRest(state)) turn.memory.open.delete(id);
  else turn.memory.open.set(id, state.startTime);
  if (state.status === "Ongoing" && before?.status !== "Ongoing") remindOfTimeout(turn, id, state);
  if (isPrepared(state)) sendMarkers(turn, id, state);
}

/** It has taken the last idle producer, and the oldest ids make room for it. */
function beginInternal({ memory: { internal }, settings, records, now }: Turn, id: string): void {
  internal.idle.pop();
  internal.delete(id);
  for (const transactionalId of internal.evict({ kept: settings.internalIdsKept, now }))
    records.push({ transactionalId, state: null });
}

function completeInternal(turn: Turn, id: string, state: TransactionState): void {
  const { internal } = turn.memory;
  const { producerId, producerEpoch, serial } = state;
  internal.idle.push({ producerId, producerEpoch, serial });
  internal.add(id, state, turn);
}

function remindOfTimeout(turn: Turn, id: string, { startTime, timeoutMs }: TransactionState): void {
  turn.remind("timeout", id, Math.max(0, startTime + timeoutMs - turn.time));
}

function sendMarkers(turn: Turn, transactionalId: string, state: TransactionState): void {
  const { producerId, producerEpoch, serial, status } = state;
  const topics = turn.memory.left.get(transactionalId) ?? state.topics;
  const type = status === "PrepareCommit" ? "commit" : "abort";
  turn.tasks.push({ transactionalId, producerId, producerEpoch, serial, type, topics });
}

function markersWritten(turn: Turn, request: RequestOf<"markersWritten">): void {
  const { transactionalId: id, serial, left } = request;
  const { counters } = turn.memory;
  const state = turn.state(id);
  // A task of an earlier term may come back late.
  if (state?.serial !== serial || !isPrepared(state)) return;
  if (left.length > 0) {
    counters.transactions_marker_retries_total += 1;
    turn.memory.left.set(id, left);
    return turn.remind("markers", id, turn.settings.markerRetryMs);
  }
  turn.memory.left.delete(id);
  const outcome = state.status === "PrepareCommit" ? "committed" : "aborted";
  turn.onCommitted = () => (counters[`transactions_${outcome}_total`] += 1);
  write(turn, id, completed(state));
  if (isInternalId(id)) completeInternal(turn, id, turn.state(id)!);
  for (const parked of unpark(turn, id))
    if (parked.answer?.ok !== true) change(turn, parked);
    else turn.immediateAnswers.push([parked.ticket, { ...parked.answer, isComplete: true }]);
}

function park(turn: Turn, parked: Parked): void {
  const { transactionalId: id } = parked.request;
  const others = turn.memory.parked.get(id) ?? [];
  if (others.length >= turn.settings.parkedMax) return giveUp(turn, parked);
  if (others.length === 0) turn.remind("parked", id, turn.settings.parkedMsMax);
  turn.memory.parked.set(id, [...others, parked]);
}

function unpark({ memory }: Turn, id: string): readonly Parked[] {
  const parked = memory.parked.get(id) ?? [];
  memory.parked.delete(id);
  return parked;
}

function giveUp(turn: Turn, { ticket, request, answer }: Parked): void {
  const detail = `The markers of the last transaction of ${request.transactionalId} are still being written`;
  turn.answers.push([ticket, answer ?? refuse("concurrent_transactions", detail)]);
}

function expire(turn: Turn, name: string): void {
  const slash = name.indexOf("/");
  const id = name.slice(slash + 1);
  const state = turn.state(id);
  switch (name.slice(0, slash) as DeadlineKind) {
    case "timeout":
      if (state?.status !== "Ongoing") return;
      turn.onCommitted = () => (turn.memory.counters.transactions_timed_out_total += 1);
      return write(turn, id, timedOut(state, turn));
    case "markers":
      if (state !== undefined && isPrepared(state)) sendMarkers(turn, id, state);
      return;
    case "parked":
      for (const parked of unpark(turn, id)) giveUp(turn, parked);
      return;
    case "sweep":
      return sweep(turn);
    case "hold":
      return endHold(turn);
  }
}

/** Ids that nobody has used for long go. */
function sweep(turn: Turn): void {
  const expirationMs = turn.expirationMs();
  const time = Math.min(turn.time, turn.passed());
  for (const [transactionalId, state] of turn.all()) {
    const lifeMs = lifeMsOf(transactionalId, expirationMs);
    if (!isAtRest(state) || time - state.updateTime < lifeMs) continue;
    if (turn.records.length === sweptMax) return turn.remind("sweep", "", 100);
    turn.records.push({ transactionalId, state: null });
    turn.memory.internal.delete(transactionalId);
    turn.memory.ids -= weightOf(transactionalId);
  }
  remindOfSweep(turn);
}

/** An idle sink uses its fence once an hour. Had it expired, the sink would deliver its next records twice. */
function lifeMsOf(id: string, expirationMs: number): number {
  if (isInternalId(id)) return limits.idempotencyKeyAgeMsMax;
  return Math.max(expirationMs, isConnectorFence(id) ? limits.connectorKeptMsMin : 0);
}

function remindOfSweep(turn: Turn): void {
  turn.remind("sweep", "", Math.min(turn.settings.sweepIntervalMs, turn.settings.idExpirationMs));
}

function describe(turn: Turn, { transactionalId: id }: RequestOf<"describe">): TransactionAnswer {
  const state = turn.state(id);
  if (state === undefined)
    return refuse("transactional_id_not_found", `There is no transactional id ${id}`);
  const { producerEpoch, timeoutMs } = state;
  const topics = turn.memory.left.get(id) ?? state.topics;
  return { ok: true, ...listed(id, state), producerEpoch, timeoutMs, topics };
}

function list(turn: Turn, { transactionalId: after }: RequestOf<"list">): TransactionAnswer {
  const transactions: ListedTransaction[] = [];
  for (const id of turn.idsAfter(after)) {
    if (isInternalId(id) && isAtRest(turn.state(id)!)) continue;
    transactions.push(listed(id, turn.state(id)!));
    if (transactions.length === listedMax) return { ok: true, transactions, next: id };
  }
  return { ok: true, transactions, next: null };
}

function listed(transactionalId: string, state: TransactionState): ListedTransaction {
  const { producerId, status, startTime } = state;
  return { transactionalId, producerId, status, startTime };
}

/** A long id takes the memory of several; internal ones have a bound of their own. */
const weightOf = (id: string): number => (isInternalId(id) ? 0 : Math.ceil(charBytes(id) / 128));
