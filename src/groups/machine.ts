// Consumer groups and their offsets as a coordinator's machine: which part decides what.
//
// Promise: pure but for the memory that it is given; replay(log) == live state, of classic groups as of their last completed
// rebalance. Left to others: log, clock and deadlines (src/coordinator), who may ask (the doors).

import type { Decision, Machine, Moment, Ticket } from "../coordinator/machine.ts";
import { doubted, refuse } from "../errors.ts";
import { RecencyMap } from "../recency-map.ts";
import { deleteGroup, deleteOffsets, describeGroup, listGroups } from "./administration.ts";
import { countUsage, nameFault, noPlaceFor } from "./bounds.ts";
import { ClassicGroup } from "./classic/classic-group.ts";
import { joinClassicGroup, notMember } from "./classic/join-group.ts";
import {
  awaitHeartbeat,
  forgetIfEmpty,
  joinTimeIsUp,
  prepareRebalance,
  sessionIsOver,
  syncTimeIsUp,
} from "./classic/rebalance.ts";
import { heartbeatOfClassic, leaveClassicGroup, syncClassicGroup } from "./classic/sync-group.ts";
import { CommitHistory } from "./commit-history.ts";
import { assignNow, consumerState } from "./consumer/assignment.ts";
import {
  heartbeatAsClassic,
  joinAsClassic,
  leaveAsClassic,
  syncAsClassic,
} from "./consumer/classic-members.ts";
import {
  consumerHeartbeat,
  epochs,
  faultOf,
  forbidTopics,
  sessionMs,
} from "./consumer/consumer-heartbeat.ts";
import { convertToConsumer, removal } from "./consumer/conversion.ts";
import { fencedPoll, newlyDone } from "./consumer/done-offsets.ts";
import { leaveConsumerGroup, removeMembers } from "./consumer/leaving.ts";
import { search } from "./consumer/patterns.ts";
import { epochsOf, memberStates } from "./consumer/reconciliation.ts";
import { alterConfigs, describeConfigs } from "./group-configs.ts";
import { blankConsumer, groupIds, groupState, recordsOf, shareState } from "./group-state.ts";
import { NodeRoom, Usage } from "../coordinator/node-room.ts";
import { commitHistory, commitOffsets, fetchOffsets, storeOffsets } from "./offset-requests.ts";
import { applyBatch, applyMarker } from "./pending-offsets.ts";
import { decodeRecord, encodeRecord } from "./record-codec.ts";
import type { AnswerOf, GroupRequest, RequestOf } from "./requests.ts";
import { groupDefaults, type GroupSettings } from "./settings.ts";
import {
  configsOfShare,
  refuseForShare,
  removeShareMember,
  shareHeartbeat,
  useShareGroup,
} from "./share/share-group.ts";
import { sweep } from "./sweep.ts";
import {
  classicGroupOf,
  deadlineOf,
  Turn,
  type GroupMemory,
  type Groups,
  type Surroundings,
  type Topics,
} from "./turn.ts";
import { awaitsMetadata, behindMetadata, findUnheard } from "./unheard-topics.ts";

export function groupMachine(given: {
  readonly topics: Topics;
  readonly settings?: Partial<GroupSettings>;
  readonly retentionMs?: Surroundings["retentionMs"];
  readonly passed?: Surroundings["passed"];
  /** One for all machines of a node. */
  readonly room?: NodeRoom;
}): Machine<Groups> {
  const settings = { ...groupDefaults, ...given.settings };
  const {
    topics,
    retentionMs = () => settings.offsetsRetentionMs,
    passed = () => Infinity,
    room = new NodeRoom(),
  } = given;
  const surroundings: Surroundings = { topics, settings, retentionMs, passed };
  const decided = (at: Moment<Groups>, rule: (turn: Turn) => void): Decision<Groups> => {
    at.memory.usage.replicas = at.replicas ?? 1;
    const turn = new Turn(at, surroundings);
    rule(turn);
    return turn.decision();
  };
  return {
    encode: encodeRecord,
    decode: decodeRecord,
    apply: applyBatch,
    applyMarker,
    recordsOf,
    isDivisible: ({ type }) => type === "offsets",
    takeOver(at) {
      const usage = new Usage(() => countUsage(at.states, memory, topics));
      const memory: GroupMemory = {
        classic: new Map(),
        commits: new CommitHistory(room, usage),
        places: new RecencyMap(),
        seen: new Map(),
        deferred: new Set(),
        misplaced: new Set(),
        searches: new Map(),
        sessions: new Map(),
        usage,
        room,
        unheard: null,
      };
      const { deadlines } = decided({ ...at, memory }, takeOver);
      room.enter(usage, at);
      return { memory, deadlines };
    },
    resign: ({ usage }) => void room.usages.delete(usage),
    decide: (request, at, ticket) => decided(at, (turn) => decide(turn, request, ticket)),
    expire: (name, at) => decided(at, (turn) => expire(turn, name)),
  };
}

/** Every member has a whole session to find this leader. */
function takeOver(turn: Turn): void {
  turn.memory.unheard = findUnheard(turn);
  turn.remind("sweep", "", "", turn.settings.sweepIntervalMs);
  for (const groupId of groupIds(turn.states)) {
    for (const memberId of shareState(turn.states, groupId)?.members.keys() ?? [])
      turn.remind("session", groupId, memberId, configsOfShare(turn, groupId).sessionTimeoutMs);
    const state = groupState(turn.states, groupId);
    if (state?.type === "classic" && state.value.members.length > 0) {
      const group = ClassicGroup.fromRecord(groupId, state.value);
      turn.memory.classic.set(groupId, group);
      for (const member of group.members.values()) awaitHeartbeat(turn, group, member);
      if (group.leader === null) prepareRebalance(turn, group, "the group became a classic one");
    } else if (state?.type === "consumer") {
      for (const [memberId, member] of state.members) {
        turn.remind("session", groupId, memberId, sessionMs(turn, groupId, member));
        const { metadata, current } = member;
        const isBehind = current.memberEpoch < state.target.assignmentEpoch;
        if (
          current.state === memberStates.unrevoked ||
          (isBehind && metadata.classicMemberMetadata)
        )
          turn.remind("revoke", groupId, memberId, metadata.rebalanceTimeoutMs);
      }
      if (state.members.size > 0 && state.group.epoch > state.target.assignmentEpoch)
        turn.remind("assign", groupId, "", turn.settings.assignmentIntervalMs);
    }
  }
}

/** What a group may begin with. */
const beginnings: ReadonlySet<GroupRequest["kind"]> = new Set([
  "joinGroup",
  "consumerHeartbeat",
  "commitOffsets",
  "alterConfigs",
  "poll",
  "shareHeartbeat",
  "useShareGroup",
]);

/** A leader that was deposed without hearing of it may find that these have nothing to write, where its successor would not. */
const changes: ReadonlySet<GroupRequest["kind"]> = new Set([
  "commitOffsets",
  "deleteOffsets",
  "deleteGroup",
]);

/** These tell offsets of one topic from those of another of its name. */
const ofOffsets: ReadonlySet<GroupRequest["kind"]> = new Set([
  "commitOffsets",
  "deleteOffsets",
  "fetchOffsets",
  "poll",
]);

function decide(turn: Turn, request: GroupRequest, ticket: Ticket): void {
  if (ofOffsets.has(request.kind) && awaitsMetadata(turn, request.groupId))
    return turn.answer(ticket, behindMetadata);
  const refusal =
    nameFault(request) ??
    refuseForShare(turn, request) ??
    (beginnings.has(request.kind) ? noPlaceFor(turn, request.groupId) : null);
  if (refusal !== null) return turn.answer(ticket, refusal);
  if (changes.has(request.kind)) turn.confirm();
  switch (request.kind) {
    case "joinGroup":
      return joinGroup(turn, request, ticket);
    case "syncGroup":
      return syncGroup(turn, request, ticket);
    case "leaveGroup":
      return leaveGroup(turn, request, ticket);
    case "heartbeat":
      return turn.answer(ticket, heartbeat(turn, request));
    case "consumerHeartbeat":
      return turn.answer(ticket, heartbeatOfConsumer(turn, request));
    case "shareHeartbeat":
      return turn.answer(ticket, shareHeartbeat(turn, request));
    case "useShareGroup":
      return turn.answer(ticket, useShareGroup(turn, request));
    case "forbidTopics":
      return turn.answer(ticket, forbidTopics(turn, request));
    case "poll":
      return turn.answer(ticket, poll(turn, request));
    case "commitOffsets":
      return turn.answer(ticket, commitOffsets(turn, request));
    case "fetchOffsets":
      return turn.answer(ticket, fetchOffsets(turn, request));
    case "deleteOffsets":
      return turn.answer(ticket, deleteOffsets(turn, request));
    case "describeGroup":
      return turn.answer(ticket, describeGroup(turn, request));
    case "describeConfigs":
      return turn.answer(ticket, describeConfigs(turn, request));
    case "alterConfigs":
      return turn.answer(ticket, alterConfigs(turn, request));
    case "deleteGroup":
      return turn.answer(ticket, deleteGroup(turn, request));
    case "listGroups":
      if (request.confirms === true) turn.confirm();
      return turn.answer(ticket, listGroups(turn, request.query));
    case "commitHistory":
      return turn.answer(ticket, commitHistory(turn, request));
  }
}

/** A consumer group with members takes classic ones; without any it becomes a classic group. */
function joinGroup(turn: Turn, request: RequestOf<"joinGroup">, ticket: Ticket): void {
  const { groupId, memberId, sessionTimeoutMs } = request;
  const { sessionTimeoutMsMin: min, sessionTimeoutMsMax: max } = turn.settings;
  if (groupId === "") return turn.answer(ticket, refuse("invalid_group_id", "A group has a name"));
  if (sessionTimeoutMs < min || sessionTimeoutMs > max) {
    const detail = `Session timeout must be ${min} to ${max} ms, got ${sessionTimeoutMs}`;
    return turn.answer(ticket, refuse("invalid_session_timeout", detail));
  }
  const consumer = consumerState(turn, groupId);
  if (consumer !== null && consumer.members.size > 0)
    return turn.answer(ticket, joinAsClassic(turn, consumer, request));
  const known = classicGroupOf(turn, groupId);
  if (known === undefined && memberId !== "")
    return turn.answer(ticket, notMember(groupId, memberId));
  const group = known ?? new ClassicGroup(groupId);
  if (consumer !== null) {
    group.generation = consumer.group.epoch;
    // Without a record of when the last member left, offsets would expire by the time of their commit.
    turn.write([...removal(groupId, consumer), group.record(consumer.group.rebalanceTime)]);
  }
  turn.memory.classic.set(groupId, group);
  joinClassicGroup(turn, group, request, ticket);
  forgetIfEmpty(turn, group);
}

function syncGroup(turn: Turn, request: RequestOf<"syncGroup">, ticket: Ticket): void {
  const { groupId, memberId } = request;
  const consumer = consumerState(turn, groupId);
  const classic = turn.memory.classic.get(groupId);
  if (consumer !== null) turn.answer(ticket, syncAsClassic(turn, consumer, request));
  else if (classic !== undefined) syncClassicGroup(turn, classic, request, ticket);
  else turn.answer(ticket, notMember(groupId, memberId));
}

function heartbeat(turn: Turn, request: RequestOf<"heartbeat">): AnswerOf<"heartbeat"> {
  const { groupId, memberId } = request;
  const consumer = consumerState(turn, groupId);
  const classic = turn.memory.classic.get(groupId);
  if (consumer !== null) return heartbeatAsClassic(turn, consumer, request);
  if (classic !== undefined) return heartbeatOfClassic(turn, classic, request);
  return notMember(groupId, memberId);
}

function leaveGroup(turn: Turn, request: RequestOf<"leaveGroup">, ticket: Ticket): void {
  const { groupId, members } = request;
  const consumer = consumerState(turn, groupId);
  const classic = turn.memory.classic.get(groupId);
  if (consumer !== null) turn.answer(ticket, leaveAsClassic(turn, consumer, request));
  else if (classic !== undefined) leaveClassicGroup(turn, classic, request, ticket);
  else {
    const code = "unknown_member_id" as const;
    const outcomes = members.map(({ memberId, instanceId }) => ({ memberId, instanceId, code }));
    turn.answer(ticket, { ok: true, members: outcomes });
  }
}

/** The first new member of a classic group turns it into a consumer group. */
function heartbeatOfConsumer(
  turn: Turn,
  request: RequestOf<"consumerHeartbeat">,
): AnswerOf<"consumerHeartbeat"> {
  const { groupId, memberEpoch } = request;
  const fault = faultOf(request);
  if (fault !== null) return fault;
  const isJoining = memberEpoch === epochs.join;
  if (isJoining && consumerState(turn, groupId) === null) {
    const classic = classicGroupOf(turn, groupId);
    const refusal = classic === undefined ? null : convertToConsumer(turn, classic, request);
    if (refusal !== null) return refusal;
  }
  const group = consumerState(turn, groupId) ?? (isJoining ? blankConsumer : null);
  if (group === null) return refuse("group_id_not_found", `Consumer group ${groupId} not found.`);
  return memberEpoch < 0
    ? leaveConsumerGroup(turn, group, request)
    : consumerHeartbeat(turn, group, request);
}

/** What was done is committed before any of the member's partitions goes on, in one batch with whatever moves. */
function poll(turn: Turn, request: RequestOf<"poll">): AnswerOf<"poll"> {
  const { groupId, memberId, memberEpoch, done: _, ...rest } = request;
  const isMember = memberEpoch > epochs.join;
  const member = consumerState(turn, groupId)?.members.get(memberId);
  const epoch = isMember ? (member?.current.memberEpoch ?? 0) : memberEpoch;
  // A repeat names what its first try has committed, and may have handed on.
  const done = newlyDone(turn, request);
  const refusal = isMember ? fencedPoll(turn, { ...request, done }, member) : null;
  if (refusal !== null) return refusal;
  if (done.length > 0) {
    const who = { groupId, memberId, generation: epoch, instanceId: null, knowsEpochs: true };
    const commit = isMember ? storeOffsets : commitOffsets;
    const committed = commit(turn, { kind: "commitOffsets", ...who, topics: done });
    if (!committed.ok) return committed;
  }
  const heartbeat = { ...rest, groupId, memberId, memberEpoch: epoch, skipsInternalTopics: true };
  const alive = heartbeatOfConsumer(turn, { ...heartbeat, kind: "consumerHeartbeat" });
  // Kafka's code for a group that cannot be converted would tell a fetch loop to join again, for ever.
  if (!alive.ok && alive.code === "group_id_not_found")
    return refuse("inconsistent_group_protocol", alive.detail);
  if (!alive.ok) return done.length > 0 ? doubted(alive) : alive;
  const owned = consumerState(turn, groupId)?.members.get(memberId)?.current.assignedPartitions;
  const assignment = (owned ?? []).map((one) => {
    return { topicId: one.topicId, partitions: one.partitions, since: epochsOf(one) };
  });
  return { ...alive, assignment };
}

function expire(turn: Turn, name: string): void {
  const { kind, groupId, memberId } = deadlineOf(name);
  const classic = turn.memory.classic.get(groupId);
  switch (kind) {
    case "sweep":
      return sweep(turn);
    case "assign":
      return assignNow(turn, groupId);
    case "patterns":
      return search(turn, groupId);
    case "join":
      return classic && joinTimeIsUp(turn, classic);
    case "sync":
      return classic && syncTimeIsUp(turn, classic);
    case "session":
      turn.memory.sessions.delete(name);
      if (classic !== undefined) return sessionIsOver(turn, classic, memberId);
      removeShareMember(turn, { groupId, memberId });
      return dropFromConsumer(turn, { groupId, memberId }, "was not heard within its session");
    case "revoke":
      return dropFromConsumer(turn, { groupId, memberId }, "did not take the next step in time");
  }
}

function dropFromConsumer(
  turn: Turn,
  { groupId, memberId }: { readonly groupId: string; readonly memberId: string },
  why: string,
): void {
  const isMember = consumerState(turn, groupId)?.members.has(memberId) ?? false;
  if (isMember) removeMembers(turn, groupId, [memberId], `${memberId} ${why}`);
}
