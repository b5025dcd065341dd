// How far share groups are, as the machine of __share_group_state: partitions' leaders write, and their successors read.
//
//   begin    a group meets a topic: where it starts in every partition
//   open     a leader takes a share partition over: a new state epoch, in its term
//   write    what has happened there since; refused unless both are still the state's
//
// All of a group lies in one partition of the log (Kafka spreads it), so that it is begun, set and deleted in one step.
// Promise: pure; a deposed leader writes nothing behind its successor's first read. Left to others: log, clock and
// deadlines (src/coordinator), members (src/groups).

import { charBytes } from "../coordinator/char-bytes.ts";
import type {
  AnswerIn,
  Decision,
  Machine,
  Moment,
  ReadStates,
  RequestIn,
  States,
} from "../coordinator/machine.ts";
import { nodeIsFull, NodeRoom, Usage } from "../coordinator/node-room.ts";
import { refuse, type Refusal } from "../errors.ts";
import { cutAt, doneCount, endOf, merged, type SavedProgress } from "./state-batches.ts";
import {
  decodeRecord,
  encodeRecord,
  eraOf,
  type ShareKey,
  type Snapshot,
  type StateRecord,
} from "./state-records.ts";

export interface Place {
  readonly topicId: string;
  readonly partition: number;
}

export interface StartOffset extends Place {
  readonly startOffset: number;
}

/** The coordinator's node has no room for more batches. It takes them all the same: keys would wait for a write that it refused.
 *  Older nodes do not say. */
export interface Crowding {
  readonly isCrowded?: boolean;
}

interface Exchanges {
  /** Nothing changes where the group has met the topic before. */
  begin: {
    request: { readonly topicId: string; readonly startOffsets: readonly number[] };
    answer: object;
  };
  open: {
    request: Place & {
      readonly leaderEpoch: number;
      /** The high watermark, or less. A state beyond it is of records that a recovery has lost: new ones get their offsets. */
      readonly endOffset: number;
      /** A majority has just confirmed this leader: a later term or offset in the state is from before a recovery. */
      readonly isConfirmed: boolean;
      /** The state that refused it before that, as the refusal named it: it holds against no other. Older nodes name none. */
      readonly refusedBy?: unknown;
    };
    /** null: the group has not begun the topic. */
    answer: Crowding & { readonly state: Snapshot | null };
  };
  write: {
    request: Place &
      SavedProgress &
      Pick<Snapshot, "stateEpoch" | "leaderEpoch" | "createTimestamp">;
    answer: Crowding;
  };
  set: { request: { readonly offsets: readonly StartOffset[] }; answer: object };
  /** null: of all topics. */
  delete: { request: { readonly topicIds: readonly string[] | null }; answer: object };
  /** The groups here that have begun one of the topics. Cost: all states. */
  readers: {
    request: { readonly topicIds: readonly string[] };
    answer: { readonly groupIds: readonly string[] };
  };
  describe: {
    request: object;
    /** `era`: see eraOf(). Older nodes name none. */
    answer: Crowding & {
      readonly partitions: readonly (StartOffset & {
        readonly doneCount: number;
        readonly era?: string;
      })[];
    };
  };
}

export type StateKind = keyof Exchanges;
export type StateRequest<K extends StateKind> = RequestIn<Exchanges[K], K, "groupId">;
export type StateAnswer<K extends StateKind> = AnswerIn<Exchanges[K]>;

interface ShareState {
  readonly key: ShareKey;
  readonly value: Snapshot;
}

export interface ShareStates {
  readonly state: ShareState;
  readonly record: StateRecord;
  readonly memory: {
    readonly room: NodeRoom;
    readonly usage: Usage;
    /** Batches are never refused, so they may pass any bound: in `room` they would leave nothing to groups and transactions. */
    readonly batchRoom: NodeRoom;
    readonly batchUsage: Usage;
    /** Topics that this node did not know at the last sweep. */
    missed: { readonly topicIds: ReadonlySet<string>; readonly isCaughtUp: () => boolean } | null;
  };
  readonly request: { readonly [K in StateKind]: StateRequest<K> }[StateKind];
  readonly answer: StateAnswer<StateKind>;
}

/** The cluster's topics, as this node knows them. */
interface Topics {
  withId(topicId: string): object | null;
  /** The function says whether all that was committed before this call is known by now. */
  catchUp(): () => boolean;
}

type At = Moment<ShareStates>;
interface Outcome {
  readonly records?: readonly StateRecord[];
  readonly answer: ShareStates["answer"];
}

/** Of one of the topic's 50 partitions. */
const statesMax = 50_000;
/** Of memory, without names and batches. */
const stateBytes = 400;
/** Of memory, without texts. */
const batchBytes = 100;
/** Of what a node's coordinators share. */
const part = 3 / 4;
/** How often the states of deleted topics are looked for, ms. */
const sweepMs = 600_000;
const done = { ok: true } as const;

export function shareStateMachine(
  topics: Topics,
  room = new NodeRoom(),
  batchRoom = new NodeRoom(),
): Machine<ShareStates> {
  return {
    encode: encodeRecord,
    decode: decodeRecord,
    apply,
    recordsOf: (_, state) => [{ type: "snapshot", ...state }],
    takeOver(at) {
      const usage = new Usage(() => ({ groups: 0, bytes: bytesOf([...at.states.keys()]) }));
      const batchUsage = new Usage(() => ({ groups: 0, bytes: bytesOfAllBatches(at.states) }));
      room.enter(usage, at);
      batchRoom.enter(batchUsage, at);
      const memory = { room, usage, batchRoom, batchUsage, missed: null };
      return { memory, deadlines: [["sweep", at.now + sweepMs]] };
    },
    resign({ usage, batchUsage }) {
      room.usages.delete(usage);
      batchRoom.usages.delete(batchUsage);
    },
    decide(request, at, ticket) {
      const { records, answer } = decide(request, at);
      // A deposed leader finds nothing to delete where the group has begun at its successor.
      const confirm =
        request.kind === "delete" ? records?.length === 0 : request.kind === "describe";
      return { records, answers: [[ticket, answer]], confirm };
    },
    expire: (_, at) => sweep(at, topics),
  };
}

function apply(states: States<ShareState>, records: readonly StateRecord[]): void {
  for (const { type, key, value } of records) {
    const name = nameOf(key);
    const before = states.get(name)?.value;
    if (type === "snapshot") states.set(name, value === null ? undefined : { key, value });
    else if (before !== undefined) {
      const after = merged(before, value);
      const deliveryCompleteCount = completeCount(after);
      states.set(name, { key, value: { ...before, ...after, deliveryCompleteCount } });
    }
  }
}

function decide(request: ShareStates["request"], at: At): Outcome {
  const { groupId } = request;
  switch (request.kind) {
    case "begin": {
      const { topicId, startOffsets } = request;
      if (hasBegun(at.states, request)) return { answer: done };
      const offsets = startOffsets.map((startOffset, partition) => {
        return { topicId, partition, startOffset };
      });
      const isNew = (place: Place) => at.states.get(nameOf({ groupId, ...place })) === undefined;
      // Partition 0 last, for it says that the topic is begun: thousands take several batches, and a successor may lack some.
      return set(groupId, offsets.filter(isNew).toReversed(), at);
    }
    case "open":
      return open(request, at);
    case "write":
      return write(request, at);
    case "set":
      return set(groupId, request.offsets, at);
    case "readers": {
      const keys = Array.from(at.states.keys(), (name) => at.states.get(name)!.key);
      const reading = keys.filter(({ topicId }) => request.topicIds.includes(topicId));
      return { answer: { ok: true, groupIds: [...new Set(reading.map((key) => key.groupId))] } };
    }
    case "delete": {
      const wanted = request.topicIds && new Set(request.topicIds);
      const gone = statesOf(at.states, groupId).filter(
        ({ key }) => wanted?.has(key.topicId) ?? true,
      );
      return { records: gone.map(tombstoneOf), answer: done };
    }
  }
  const partitions = statesOf(at.states, groupId).map(({ key, value }) => {
    const { topicId, partition } = key;
    const { startOffset } = value;
    return { topicId, partition, startOffset, doneCount: doneCount(value), era: eraOf(value) };
  });
  return { answer: { ok: true, partitions, ...crowding(0, at) } };
}

function open(request: StateRequest<"open">, at: At): Outcome {
  const { groupId, topicId, partition, leaderEpoch, endOffset } = request;
  const key = { groupId, topicId, partition };
  const before = at.states.get(nameOf(key))?.value;
  if (before === undefined && !hasBegun(at.states, key))
    return { answer: { ok: true, state: null } };
  const refusal = before === undefined ? noRoomFor([key], at) : refuseSetback(request, before);
  if (refusal !== null) return { answer: refusal };
  // A partition that was added since the group began: all of its records are new to it.
  const progress = cutAt(before ?? { startOffset: 0, stateBatches: [] }, endOffset);
  const value = snapshotOf(key, { ...progress, leaderEpoch }, at);
  const answer = { ok: true, state: value, ...crowding(0, at) } as const;
  return { records: [{ type: "snapshot", key, value }], answer };
}

/** Its own repeat, or a successor, may have overtaken the request: a cut would take back what was acknowledged since. */
function refuseSetback(request: StateRequest<"open">, state: Snapshot): Refusal | null {
  const refusedBy = eraOf(state);
  if (request.isConfirmed && (request.refusedBy ?? refusedBy) === refusedBy) return null;
  if (state.leaderEpoch <= request.leaderEpoch && endOf(state) <= request.endOffset) return null;
  const detail = "The share state is of a later leader, or lies beyond this end of the log";
  return refuse("fenced_leader_epoch", detail, { members: { refusedBy } });
}

function write(request: StateRequest<"write">, at: At): Outcome {
  const { groupId, topicId, partition, leaderEpoch, startOffset, stateBatches } = request;
  const key = { groupId, topicId, partition };
  const before = at.states.get(nameOf(key))?.value;
  if (before !== undefined && before.leaderEpoch > leaderEpoch)
    return { answer: laterLeader(leaderEpoch, before) };
  // A state that was deleted counts its epochs from 1 again.
  const isSame = before?.createTimestamp === request.createTimestamp;
  if (!isSame || before.stateEpoch !== request.stateEpoch || before.leaderEpoch !== leaderEpoch) {
    const detail = `Cannot write for group ${groupId}: its offsets were set anew, or deleted`;
    return { answer: refuse("fenced_state_epoch", detail) };
  }
  const { snapshotEpoch } = before;
  const update = { snapshotEpoch, leaderEpoch, startOffset, stateBatches };
  const after = merged(before, update);
  const value = { ...update, deliveryCompleteCount: completeCount(after) };
  const answer = { ...done, ...crowding(bytesOfBatches(after) - bytesOfBatches(before), at) };
  return { records: [{ type: "update", key, value }], answer };
}

/** Counts what a state has gained or lost. */
function crowding(bytes: number, at: At): Crowding {
  const { batchRoom, batchUsage } = at.memory;
  batchUsage.bytes += bytes;
  return batchRoom.lends(batchUsage, { bytes: 0, part }, at) ? {} : { isCrowded: true };
}

function set(groupId: string, offsets: readonly StartOffset[], at: At): Outcome {
  const records = offsets.map(({ topicId, partition, startOffset }): StateRecord => {
    const key = { groupId, topicId, partition };
    const value = snapshotOf(key, { startOffset, stateBatches: [], leaderEpoch: -1 }, at);
    return { type: "snapshot", key, value };
  });
  const keys = records.map(({ key }) => key);
  const refusal = noRoomFor(keys, at);
  return refusal === null ? { records, answer: done } : { answer: refusal };
}

function noRoomFor(keys: readonly ShareKey[], at: At): Refusal | null {
  const added = keys.map(nameOf).filter((name) => at.states.get(name) === undefined);
  if (added.length === 0) return null;
  const { room, usage } = at.memory;
  if (!room.lends(usage, { bytes: bytesOf(added), part }, at))
    return refuse("policy_violation", nodeIsFull("more partitions of share groups"));
  // Counting is a walk over all.
  if (usage.bytes <= statesMax * stateBytes) return null;
  if ([...at.states.keys()].length + added.length <= statesMax) return null;
  const detail = `This coordinator has its ${statesMax} partitions of share groups: delete groups that nobody uses`;
  return refuse("policy_violation", detail);
}

/** A state holds what its name says once more. */
const bytesOf = (names: readonly string[]): number =>
  names.reduce((sum, name) => sum + stateBytes + 2 * charBytes(name), 0);

const bytesOfBatches = ({ stateBatches }: SavedProgress): number =>
  stateBatches.reduce(
    (sum, one) => sum + batchBytes + one.deadLetterTopic.length + 2 * one.reason.length,
    0,
  );

const bytesOfAllBatches = (states: ReadStates<ShareState>): number =>
  [...states.keys()].reduce((sum, name) => sum + bytesOfBatches(states.get(name)!.value), 0);

/** A node may not know a new topic yet. One that the last sweep missed, and that catching up has not brought, was deleted. */
function sweep({ states, memory, now }: At, topics: Topics): Decision<ShareStates> {
  const unknown = Array.from(states.keys(), (name) => states.get(name)!).filter(
    ({ key }) => topics.withId(key.topicId) === null,
  );
  const gone = memory.missed?.isCaughtUp() === true ? memory.missed.topicIds : new Set();
  const records = unknown.filter(({ key }) => gone.has(key.topicId)).map(tombstoneOf);
  const topicIds = new Set(unknown.map(({ key }) => key.topicId)).difference(gone);
  memory.missed = topicIds.size === 0 ? null : { topicIds, isCaughtUp: topics.catchUp() };
  return { records, deadlines: [["sweep", now + sweepMs]] };
}

/** In a new state epoch. */
function snapshotOf(
  key: ShareKey,
  progress: SavedProgress & { readonly leaderEpoch: number },
  { states, time }: At,
): Snapshot {
  const before = states.get(nameOf(key))?.value;
  return {
    ...progress,
    snapshotEpoch: (before?.snapshotEpoch ?? -1) + 1,
    stateEpoch: (before?.stateEpoch ?? 0) + 1,
    deliveryCompleteCount: completeCount(progress),
    createTimestamp: before?.createTimestamp ?? time,
    writeTimestamp: time,
  };
}

/** Its field has 32 bits. */
const completeCount = (progress: SavedProgress): number =>
  Math.min(doneCount(progress), 2 ** 31 - 1);

const tombstoneOf = ({ key }: ShareState): StateRecord => ({ type: "snapshot", key, value: null });

function laterLeader(leaderEpoch: number, state: Snapshot): Refusal {
  const detail = `Cannot keep share state in leader epoch ${leaderEpoch}: it is ${state.leaderEpoch} by now`;
  return refuse("fenced_leader_epoch", detail);
}

function hasBegun(states: ReadStates<ShareState>, key: Omit<ShareKey, "partition">): boolean {
  return states.get(nameOf({ ...key, partition: 0 })) !== undefined;
}

function statesOf(states: ReadStates<ShareState>, groupId: string): readonly ShareState[] {
  const prefix = prefixOf(groupId);
  const found: ShareState[] = [];
  for (const name of states.keysFrom(prefix)) {
    if (!name.startsWith(prefix)) break;
    found.push(states.get(name)!);
  }
  return found;
}

const prefixOf = (groupId: string): string => `${groupId.length}/${groupId}/`;

const nameOf = ({ groupId, topicId, partition }: ShareKey): string =>
  `${prefixOf(groupId)}${topicId}/${partition}`;
