// ConsumerGroupHeartbeat (KIP-848): joins, keeps alive, says what a member has, and tells it what it shall have.
//
//   epoch 0: joins     n: is a member     -1: leaves     -2: a static member that will be back within its session
//
// Promise: what a member hears stands in the log. Left to others: targets (assignment.ts), steps (reconciliation.ts),
// classic members of the same group (classic-members.ts).

import { isDeepStrictEqual as isEqual } from "node:util";
import { refuse, type Refusal } from "../../errors.ts";
import { noPlaceForMember, noRoomToSearch, tooMuchSaid, tooMuchWanted } from "../bounds.ts";
import { notMember } from "../classic/join-group.ts";
import { settingsOf } from "../group-configs.ts";
import {
  blankConsumer,
  blankMember,
  memberRecords,
  type ConsumerState,
  type MemberState,
  type TopicPartitions,
} from "../group-state.ts";
import type { GroupRecord, KeyOf } from "../record-types.ts";
import type { AnswerOf, OwnedByMember, RequestOf } from "../requests.ts";
import { consumerMemberBytes, saidBytes } from "../sizes.ts";
import type { Session, Turn } from "../turn.ts";
import { assignWhenDue, consumerState, refresh, wantedTopics } from "./assignment.ts";
import { assignors } from "./assignors.ts";
import { patternFault, searchSoon } from "./patterns.ts";
import {
  gainedAfter,
  hasExactly,
  heldSince,
  joined,
  memberStates,
  reconciled,
  without,
  withoutTaken,
} from "./reconciliation.ts";

type Heartbeat = RequestOf<"consumerHeartbeat">;

export const epochs = { join: 0, leave: -1, leaveForNow: -2 } as const;

/** What is wrong with the request itself; null: nothing. */
export function faultOf(request: Heartbeat): Refusal | null {
  const { memberId, memberEpoch, instanceId, rackId, assignor } = request;
  const isJoining = memberEpoch === epochs.join;
  const faults: readonly (readonly [isWrong: boolean, detail: string])[] = [
    [request.groupId === "", "GroupId can't be empty."],
    [memberId === "", "MemberId can't be empty."],
    [instanceId === "", "InstanceId can't be empty."],
    [rackId === "", "RackId can't be empty."],
    [memberEpoch < epochs.leaveForNow, `MemberEpoch must be at least -2, got ${memberEpoch}.`],
    [memberEpoch === epochs.leaveForNow && instanceId === null, "InstanceId can't be null."],
    [
      isJoining && request.rebalanceTimeoutMs < 0,
      "RebalanceTimeoutMs must be provided in first request.",
    ],
    [isJoining && request.owned?.length !== 0, "TopicPartitions must be empty when (re-)joining."],
    [
      isJoining && request.topics === null && request.pattern === null,
      "Either SubscribedTopicNames or SubscribedTopicRegex must be non-null when (re-)joining.",
    ],
  ];
  const fault = faults.find(([isWrong]) => isWrong);
  if (fault !== undefined) return refuse("invalid_request", fault[1]);
  if (assignor === null || assignors.has(assignor)) return null;
  const detail = `ServerAssignor ${assignor} is not supported. Supported assignors: ${[...assignors.keys()].join(", ")}.`;
  return refuse("unsupported_assignor", detail);
}

/** Of a member that stays. */
export function consumerHeartbeat(
  turn: Turn,
  group: ConsumerState,
  request: Heartbeat,
): AnswerOf<"consumerHeartbeat"> {
  const { groupId, memberId, memberEpoch, owned } = request;
  const found =
    memberEpoch === epochs.join ? joining(turn, group, request) : speaking(turn, group, request);
  if ("ok" in found) return found;
  const metadata = updated(found.metadata, request);
  const pattern = metadata.subscribedTopicRegex ?? "";
  const isNewPattern = pattern !== "" && pattern !== found.metadata.subscribedTopicRegex;
  const fault = sizeFault(turn, group, { groupId, memberId, metadata });
  if (fault !== null) return fault;
  const former = formerSelf(group, request);
  const before = former === null ? found : replace(turn, groupId, { former, memberId });
  const spokenEpoch = memberEpoch === epochs.join ? undefined : memberEpoch;
  const after = advance(turn, { groupId, memberId }, { before, metadata, owned, spokenEpoch });
  if (isNewPattern) searchSoon(turn, groupId);
  const timeoutMs = sessionMs(turn, groupId, after);
  turn.remind("session", groupId, memberId, timeoutMs);
  const session = turn.sessionOf(groupId, memberId)!;
  session.spokenEpoch = Math.max(session.spokenEpoch ?? 0, memberEpoch);
  noteOwned(session, request, { before, after });
  const isTold = !session.isAcknowledged || mustTell(request, before);
  return {
    ok: true,
    memberId,
    memberEpoch: after.current.memberEpoch,
    // A poll may wait for one interval, and its caller for another before it speaks again.
    heartbeatIntervalMs: Math.min(heartbeatMs(turn, groupId), Math.floor(timeoutMs / 3)),
    assignment: isTold ? assignmentOf({ before, after }, session) : null,
    ...(pattern !== "" && { forbiddenTopics: metadata.forbiddenTopics }),
  };
}

interface Said extends Pick<MemberState, "metadata">, Pick<Heartbeat, "owned"> {
  readonly before: MemberState;
  /** Left out by a member that joins. */
  readonly spokenEpoch?: number;
}

/** Takes what a member of either protocol says about itself, and brings it one step nearer to its target. */
export function advance(turn: Turn, key: KeyOf<"consumerMember">, said: Said): MemberState {
  const { before, metadata, owned, spokenEpoch = before.current.memberEpoch } = said;
  if (owned !== null) delete turn.sessionOf(key.groupId, key.memberId)?.untaken;
  const why = changeOf(before.metadata, metadata, key.memberId);
  if (why !== null || !isEqual(metadata, before.metadata))
    turn.write([{ type: "consumerMember", key, value: metadata }]);
  if (why !== null) refresh(turn, key.groupId, why);
  followTopics(turn, key.groupId);
  assignWhenDue(turn, key.groupId);
  return reconcile(turn, key, { owned, spokenEpoch, mustLook: why !== null });
}

/** Before a member is told partitions: topics that this node does not know yet are left out, and must bring a new epoch later. */
export function followTopics(turn: Turn, groupId: string): void {
  if (turn.memory.seen.get(groupId) === turn.topics.version) return;
  turn.memory.seen.set(groupId, turn.topics.version);
  refresh(turn, groupId, null);
  searchSoon(turn, groupId);
}

/** Why a group of classic members would not take who joins; null: it would. Writes nothing. */
export function joinFault(turn: Turn, group: ConsumerState, request: Heartbeat): Refusal | null {
  const { groupId, memberId, instanceId } = request;
  const hasPlace = instanceId !== null && withInstance(group, instanceId) !== null;
  const metadata = updated(blankMember.metadata, request);
  return (
    (hasPlace ? null : noPlaceForMember(turn, request, group.members.size)) ??
    sizeFault(turn, group, { groupId, memberId, metadata })
  );
}

/** Partitions of these topics go to other members. The member's own epoch moves only when it speaks again. */
export function forbidTopics(
  turn: Turn,
  { groupId, memberId, topics }: RequestOf<"forbidTopics">,
): AnswerOf<"forbidTopics"> {
  const group = consumerState(turn, groupId) ?? blankConsumer;
  const member = memberOf(group, { groupId, memberId, instanceId: null });
  if ("ok" in member) return member;
  const forbiddenTopics = topics.filter((name) => turn.topics.named(name)).sort();
  if (isEqual(forbiddenTopics, member.metadata.forbiddenTopics)) return { ok: true };
  const metadata = { ...member.metadata, forbiddenTopics };
  const fault = sizeFault(turn, group, { groupId, memberId, metadata });
  if (fault !== null) return fault;
  turn.write([{ type: "consumerMember", key: { groupId, memberId }, value: metadata }]);
  refresh(turn, groupId, `the topics that ${memberId} may read changed`);
  assignWhenDue(turn, groupId);
  return { ok: true };
}

/** Why the member may not say so much about itself, or want so much; null: it may. */
export function sizeFault(
  turn: Turn,
  group: ConsumerState,
  { groupId, memberId, metadata }: KeyOf<"consumerMember"> & Pick<MemberState, "metadata">,
): Refusal | null {
  const { members } = group;
  const place =
    formerSelf(group, { memberId, instanceId: metadata.instanceId })?.memberId ?? memberId;
  const before = members.get(place);
  const refusal = tooMuchSaid(turn, groupId, {
    bytes: consumerMemberBytes({ metadata }),
    bytesBefore: before === undefined ? 0 : consumerMemberBytes(before),
    groupBytes: () => saidBytes(group),
  });
  if (refusal !== null) return refusal;
  // None while it is a classic group, whose partitions are not counted yet.
  const stored = consumerState(turn, groupId);
  if (stored && before && changeOf(before.metadata, metadata, memberId) === null) return null;
  const member = { ...(before ?? blankMember), metadata };
  const after = { ...group, members: members.with([[place, member]]) };
  const pattern = metadata.subscribedTopicRegex;
  return (
    patternFault(group, metadata) ??
    (pattern && !group.patterns.has(pattern) ? noRoomToSearch(turn) : null) ??
    tooMuchWanted(turn, { before: stored ?? blankConsumer, after })
  );
}

/** To have told the assignment is not enough: the answer may have been lost, or gone to a delayed heartbeat, for which nobody
 *  waits, and later ones leave out what the member owns. Who misses the answer to its join joins again. */
function noteOwned(
  session: Session,
  { memberEpoch, owned }: Heartbeat,
  { before, after }: Readonly<Record<"before" | "after", MemberState>>,
): void {
  const [had, has] = [before.current.assignedPartitions, after.current.assignedPartitions];
  // A new coordinator has only the epoch to go by.
  if (session.isAcknowledged === undefined && owned === null)
    session.untaken = gainedAfter(before, memberEpoch);
  session.isAcknowledged =
    isEqual(has, had) &&
    (owned === null ? session.isAcknowledged === true : hasExactly(owned, has));
  if (has === had || memberEpoch === epochs.join) return;
  const taken = [...without(had, session.untaken ?? []), ...(owned ?? [])];
  // Never more than it has or must give up, for nothing else counts against the bounds.
  session.untaken = without([...has, ...after.current.partitionsPendingRevocation], taken);
}

/** Whether even a member that has named it is told again: an answer may have been lost, and librdkafka does not ask anew as
 *  Java's client does. At the end of a revocation too: librdkafka may have put a larger assignment aside, and would take it now. */
function mustTell(request: Heartbeat, { current }: MemberState): boolean {
  const { memberEpoch, owned } = request;
  return (
    request.wantsAssignment === true ||
    memberEpoch !== current.memberEpoch ||
    memberEpoch === epochs.join ||
    current.state === memberStates.unrevoked ||
    (owned !== null && isWhole(request))
  );
}

/** As after a fault: it says everything again. */
function isWhole({ rebalanceTimeoutMs, topics, pattern }: Heartbeat): boolean {
  return rebalanceTimeoutMs >= 0 && (topics !== null || pattern !== null);
}

/** To a member that is to give up just what it never took, what it keeps may be no news. librdkafka then does not say what it
 *  owns, and those partitions would lie unread until its rebalance timeout: five minutes. So it is given them once more. Not at
 *  once: Java's client does answer, however busy its application is, and to take and give up would cost it several polls. */
function assignmentOf(
  { before, after }: Readonly<Record<"before" | "after", MemberState>>,
  { untaken = [] }: Session,
): readonly OwnedByMember[] {
  const { assignedPartitions: kept, partitionsPendingRevocation: leaving } = after.current;
  const isStuck = before.current.state === memberStates.unrevoked && hasExactly(untaken, leaving);
  const told = isStuck ? joined(kept, leaving) : kept;
  return told.map(({ topicId, partitions }) => ({ topicId, partitions }));
}

/** A new member, one that comes back, or the former self of a static one. Writes nothing. */
function joining(turn: Turn, group: ConsumerState, request: Heartbeat): MemberState | Refusal {
  const { groupId, memberId, instanceId } = request;
  const former = instanceId === null ? null : withInstance(group, instanceId);
  if (former !== null && former.memberId !== memberId) {
    const isClassic = former.metadata.classicMemberMetadata !== null;
    if (!isClassic && former.current.memberEpoch !== epochs.leaveForNow) {
      const detail = `Instance ${instanceId} of group ${groupId} still runs as ${former.memberId}`;
      return refuse("unreleased_instance_id", detail);
    }
    // It would overwrite its own place, and nobody would get those partitions.
    if (group.members.has(memberId))
      return refuse("invalid_request", `Member ${memberId} cannot become instance ${instanceId}`);
    return former;
  }
  return knownOrNew(turn, group, request);
}

/** Whose place a static member with a new id takes. */
function formerSelf(
  group: ConsumerState,
  { memberId, instanceId }: Pick<Heartbeat, "memberId" | "instanceId">,
): Instance | null {
  return instanceId === null || group.members.has(memberId)
    ? null
    : withInstance(group, instanceId);
}

/** The member of that id, or a blank one if there is a place for it. */
export function knownOrNew(turn: Turn, { members }: ConsumerState, key: KeyOf<"consumerMember">) {
  return members.get(key.memberId) ?? noPlaceForMember(turn, key, members.size) ?? blankMember;
}

/** The former member's partitions and target become the new one's, whose session the caller begins. */
export function replace(
  turn: Turn,
  groupId: string,
  { former, memberId }: { readonly former: Instance; readonly memberId: string },
): MemberState {
  const { metadata, target } = former;
  const current = { ...former.current, memberEpoch: 0, previousMemberEpoch: 0 };
  const member = { metadata, target, current };
  turn.remind("session", groupId, former.memberId, null);
  turn.remind("revoke", groupId, former.memberId, null);
  turn.write([
    ...tombstonesOf(groupId, former.memberId),
    ...memberRecords({ groupId, memberId }, member),
  ]);
  return member;
}

export interface Instance extends MemberState {
  readonly memberId: string;
}

/** Of each shard of members, which never changes: one request may name ten thousand instances. */
const memberIds = new WeakMap<object, ReadonlyMap<string | null, string>>();

export function withInstance({ members }: ConsumerState, instanceId: string): Instance | null {
  for (const shard of members.shards) {
    const memberId = (memberIds.get(shard) ?? indexInstances(shard)).get(instanceId);
    if (memberId !== undefined) return { memberId, ...shard.get(memberId)! };
  }
  return null;
}

function indexInstances(shard: ReadonlyMap<string, MemberState>) {
  const index = new Map(shard.entries().map(([id, { metadata }]) => [metadata.instanceId, id]));
  memberIds.set(shard, index);
  return index;
}

/** The member that speaks, or why it may not. */
export function memberOf(
  group: ConsumerState,
  { groupId, memberId, instanceId }: Pick<Heartbeat, "groupId" | "memberId" | "instanceId">,
): MemberState | Refusal {
  const instance = instanceId === null ? null : withInstance(group, instanceId);
  if (instance !== null && instance.memberId !== memberId) {
    const detail = `Instance ${instanceId} of group ${groupId} runs as ${instance.memberId}, got ${memberId}`;
    return refuse("fenced_instance_id", detail);
  }
  const member = instanceId === null ? group.members.get(memberId) : instance;
  return member ?? notMember(groupId, memberId);
}

function speaking(turn: Turn, group: ConsumerState, request: Heartbeat): MemberState | Refusal {
  const member = memberOf(group, request);
  if ("ok" in member) return member;
  const { memberEpoch: epoch, previousMemberEpoch: previous } = member.current;
  if (request.memberEpoch === epoch) return member;
  // Every answer since the epoch that it spoke in may have been lost. Kafka forgives one, but its members wait five times as long.
  const isBehind = previous > 0 && previous <= request.memberEpoch && request.memberEpoch < epoch;
  // Nobody waits for a heartbeat that was overtaken, and the member may have taken since what that one does not name.
  const { spokenEpoch = 0 } = turn.sessionOf(request.groupId, request.memberId) ?? {};
  const isOvertaken = request.memberEpoch < spokenEpoch;
  if (isBehind && !isOvertaken && hasOnly(member, request.owned)) return member;
  const detail = `Member ${request.memberId} of group ${request.groupId} is in epoch ${epoch}, got ${request.memberEpoch}: it must give up its partitions and join again`;
  return refuse("fenced_member_epoch", detail);
}

/** After a timeout librdkafka does not say what it owns. Its epoch has risen only at its word that it gave up what it had to. */
function hasOnly(member: MemberState, owned: readonly OwnedByMember[] | null): boolean {
  const has = heldSince(member, Infinity);
  return owned?.every((one) => one.partitions.every((at) => has(one.topicId, at))) ?? true;
}

/** What was left out stays as it was. Who joins says all that it reads: a static member may be back with another program. */
function updated(before: MemberState["metadata"], request: Heartbeat): MemberState["metadata"] {
  const { rebalanceTimeoutMs, sessionTimeoutMs } = request;
  const read = request.memberEpoch === epochs.join ? blankMember.metadata : before;
  return {
    instanceId: request.instanceId ?? before.instanceId,
    rackId: request.rackId ?? before.rackId,
    clientId: request.clientId,
    clientHost: request.clientHost,
    subscribedTopicNames: request.topics?.toSorted() ?? read.subscribedTopicNames,
    subscribedTopicRegex: request.pattern ?? read.subscribedTopicRegex,
    rebalanceTimeoutMs: rebalanceTimeoutMs < 0 ? before.rebalanceTimeoutMs : rebalanceTimeoutMs,
    serverAssignor: request.assignor ?? before.serverAssignor,
    classicMemberMetadata: null,
    sessionTimeoutMs: sessionTimeoutMs < 0 ? before.sessionTimeoutMs : sessionTimeoutMs,
    skipsInternalTopics: request.skipsInternalTopics ?? before.skipsInternalTopics,
    forbiddenTopics: before.forbiddenTopics,
  };
}

/** Why the group has to be assigned anew; null: it has not. */
function changeOf(
  before: MemberState["metadata"],
  after: MemberState["metadata"],
  memberId: string,
): string | null {
  if (before === blankMember.metadata) return `${memberId} joined`;
  const isSame =
    isEqual(before.subscribedTopicNames, after.subscribedTopicNames) &&
    before.subscribedTopicRegex === after.subscribedTopicRegex;
  if (!isSame) return `${memberId} changed its subscription`;
  return before.serverAssignor === after.serverAssignor
    ? null
    : `${memberId} wants another assignor`;
}

/** One step towards the target, written down if it is one. */
function reconcile(
  turn: Turn,
  key: { readonly groupId: string; readonly memberId: string },
  how: Pick<Heartbeat, "owned"> & { readonly spokenEpoch: number; readonly mustLook: boolean },
): MemberState {
  const { groupId, memberId } = key;
  const group = consumerState(turn, groupId);
  const member = group?.members.get(memberId) ?? blankMember;
  if (group === null) return member;
  const { current } = member;
  const epoch = group.target.assignmentEpoch;
  const isThere = current.state === memberStates.stable && current.memberEpoch === epoch;
  if (isThere && !how.mustLook) return member;
  const wanted = wantedTopics(group, member);
  const target = member.target.filter(({ topicId }) =>
    wanted.has(turn.topics.withId(topicId)?.name ?? ""),
  );
  const free = (missing: TopicPartitions) => withoutTaken(group, memberId, missing);
  const owned = how.owned ?? ownedAtMost(turn, member);
  const next = reconciled(current, { epoch, target, spokenEpoch: how.spokenEpoch, owned, free });
  if (next === current) return member;
  turn.write([{ type: "memberAssignment", key, value: next }]);
  const isRevoking = next.state === memberStates.unrevoked;
  turn.remind("revoke", groupId, memberId, isRevoking ? member.metadata.rebalanceTimeoutMs : null);
  return { ...member, current: next };
}

/** A member is not told of forbidden topics, so it will never say that it gave them up. null: it may have anything. */
function ownedAtMost(
  { topics }: Turn,
  { metadata, current }: MemberState,
): readonly OwnedByMember[] | null {
  if (metadata.forbiddenTopics.length === 0 || !metadata.subscribedTopicRegex) return null;
  const forbidden = new Set(metadata.forbiddenTopics.map((name) => topics.named(name)?.topicId));
  const all = [...current.assignedPartitions, ...current.partitionsPendingRevocation];
  return all.filter(({ topicId }) => !forbidden.has(topicId));
}

export function sessionMs(turn: Turn, groupId: string, { metadata }: MemberState): number {
  const { classicMemberMetadata: classic, sessionTimeoutMs } = metadata;
  if (classic !== null) return classic.sessionTimeoutMs;
  return sessionTimeoutMs < 0
    ? settingsOf(turn, groupId).consumerSessionTimeoutMs
    : sessionTimeoutMs;
}

/** Short while partitions move: members learn of their next step when they ask. A large group asks no faster than a
 *  thousand times a second. A fifth of the usual interval at least: librdkafka hears no answer that takes longer. */
function heartbeatMs(turn: Turn, groupId: string): number {
  const settings = settingsOf(turn, groupId);
  const { consumerHeartbeatIntervalMs: calm, rebalanceHeartbeatIntervalMs: fast } = settings;
  const state = consumerState(turn, groupId);
  if (state === null || turn.time - state.group.rebalanceTime > 2 * calm) return calm;
  return Math.min(calm, Math.max(fast, Math.floor(calm / 5), state.members.size));
}

/** One member alone leaves, or is dropped. */
export function tombstonesOf(groupId: string, memberId: string): readonly GroupRecord[] {
  const key = { groupId, memberId };
  return [
    { type: "memberAssignment", key, value: null },
    { type: "memberTarget", key, value: null },
    { type: "consumerMember", key, value: null },
  ];
}
