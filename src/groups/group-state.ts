// What the log says of a group: the newest value of each of its records, put together.
//
//   group/billing     classic: one record              or consumer: epoch, target, members, patterns     or share
//   offsets/billing   columns by topic                 a group may have offsets alone
//   configs/billing   its own configs                  also before there is a group
//   pending           offsets in open transactions     of all groups (pending-offsets.ts)
//
// Promise: values are replaced, never changed; recordsOf() gives back the records of which a state was made. Left to
// others: what may follow what (classic/, consumer/), bytes (record-codec.ts).

import type { ReadStates, States } from "../coordinator/machine.ts";
import { noUuid } from "../schema/field.ts";
import {
  changedOffsets,
  offsetsOf,
  type GroupOffsets,
  type OffsetChange,
  type TopicOffsets,
} from "./group-offsets.ts";
import type { GroupRecord, KeyOf, ValueOf } from "./record-types.ts";
import {
  isShareRecord,
  shareRecords,
  withShareRecord,
  type ShareRecord,
  type ShareState,
} from "./share/share-state.ts";
import { SharedMap } from "./shared-map.ts";

export interface ClassicState {
  readonly type: "classic";
  readonly value: ValueOf<"classicGroup">;
}

export interface MemberState {
  readonly metadata: ValueOf<"consumerMember">;
  /** What it shall have. */
  readonly target: TopicPartitions;
  /** What it has. */
  readonly current: ValueOf<"memberAssignment">;
}

export type TopicPartitions = ValueOf<"memberTarget">["topicPartitions"];
/** With the epoch since which each partition is had. */
export type OwnedPartitions = ValueOf<"memberAssignment">["assignedPartitions"];

export interface ConsumerState {
  readonly type: "consumer";
  readonly group: ValueOf<"consumerGroup">;
  readonly target: ValueOf<"targetAssignment">;
  readonly members: SharedMap<MemberState>;
  readonly patterns: ReadonlyMap<string, ValueOf<"resolvedPattern">>;
}

export interface ConfigsState {
  readonly type: "configs";
  readonly configs: ValueOf<"groupConfigs">["configs"];
}

export type OffsetRecord = Extract<GroupRecord, { readonly type: "offsetCommit" }>;

interface PendingOffsets {
  readonly type: "pending";
  readonly records: readonly OffsetRecord[];
}

export type GroupState =
  ClassicState | ConsumerState | ShareState | GroupOffsets | ConfigsState | PendingOffsets;

export const pendingKey = "pending";
const groupKey = (groupId: string): string => `group/${groupId}`;
const offsetsKey = (groupId: string): string => `offsets/${groupId}`;
const configsKey = (groupId: string): string => `configs/${groupId}`;

/** undefined: none, one that has offsets alone, or a share group. */
export function groupState(
  states: ReadStates<GroupState>,
  groupId: string,
): ClassicState | ConsumerState | undefined {
  const state = states.get(groupKey(groupId));
  return state?.type === "classic" || state?.type === "consumer" ? state : undefined;
}

export function shareState(
  states: ReadStates<GroupState>,
  groupId: string,
): ShareState | undefined {
  const state = states.get(groupKey(groupId));
  return state?.type === "share" ? state : undefined;
}

export function offsetsState(
  states: ReadStates<GroupState>,
  groupId: string,
): GroupOffsets | undefined {
  const state = states.get(offsetsKey(groupId));
  return state?.type === "offsets" ? state : undefined;
}

export function configsState(
  states: ReadStates<GroupState>,
  groupId: string,
): ConfigsState | undefined {
  const state = states.get(configsKey(groupId));
  return state?.type === "configs" ? state : undefined;
}

/** Names with configs of their own. Cost: a walk over all. */
export function configuredGroups(states: ReadStates<GroupState>): readonly string[] {
  const prefix = configsKey("");
  return [...states.keys()]
    .filter((key) => key.startsWith(prefix))
    .map((key) => key.slice(prefix.length));
}

/** Every group that had a member or an offset. Cost: a walk over all. */
export function groupIds(states: ReadStates<GroupState>): Set<string> {
  const ids = new Set<string>();
  for (const key of states.keys())
    if (key !== pendingKey && !key.startsWith(configsKey("")))
      ids.add(key.slice(key.indexOf("/") + 1));
  return ids;
}

/** Groups that had a member ("group") or have offsets, in order of name from `first` on. */
export function* groupIdsFrom(
  states: ReadStates<GroupState>,
  kind: "group" | "offsets",
  first: string,
): Generator<string, void, undefined> {
  const prefix = kind === "group" ? groupKey("") : offsetsKey("");
  for (const key of states.keysFrom(prefix + first)) {
    if (!key.startsWith(prefix)) return;
    yield key.slice(prefix.length);
  }
}

/** Groups with offsets in any of the topics, in order of name from `first` on. Cost: a look at each group's topics. */
export function* groupIdsReading(
  states: ReadStates<GroupState>,
  topics: ReadonlySet<string>,
  first: string,
): Generator<string, void, undefined> {
  const prefix = offsetsKey("");
  for (const key of states.keysFrom(prefix + first)) {
    const state = states.get(key);
    if (state?.type !== "offsets") return;
    for (const topic of state.topics.keys()) {
      if (!topics.has(topic)) continue;
      yield key.slice(prefix.length);
      break;
    }
  }
}

export const blankConsumer: ConsumerState = {
  type: "consumer",
  group: { epoch: 0, metadataHash: 0, rebalanceReason: "", rebalanceTime: -1 },
  target: { assignmentEpoch: 0, assignmentTimestamp: 0 },
  members: SharedMap.of(),
  patterns: new Map(),
};

export const blankMember: MemberState = {
  metadata: {
    instanceId: null,
    rackId: null,
    clientId: "",
    clientHost: "",
    subscribedTopicNames: [],
    subscribedTopicRegex: "",
    rebalanceTimeoutMs: -1,
    serverAssignor: null,
    classicMemberMetadata: null,
    sessionTimeoutMs: -1,
    skipsInternalTopics: false,
    forbiddenTopics: [],
  },
  target: [],
  current: {
    memberEpoch: 0,
    previousMemberEpoch: 0,
    state: 0,
    assignedPartitions: [],
    partitionsPendingRevocation: [],
  },
};

/** Applies one batch's records; a state that they touch is copied once. */
export function applyRecords(states: States<GroupState>, records: readonly GroupRecord[]): void {
  const drafts = new Map<string, Draft>();
  const offsets = new Map<string, Map<string, OffsetChange[]>>();
  for (const record of records)
    if (record.type === "offsetCommit") collect(offsets, record.key, record.value);
    else if (record.type === "groupConfigs")
      states.set(
        configsKey(record.key.groupId),
        record.value === null ? undefined : { type: "configs", configs: record.value.configs },
      );
    else if (isShareRecord(record)) {
      const { groupId } = record.key;
      states.set(groupKey(groupId), withShareRecord(shareState(states, groupId), record));
    } else {
      const groupId = "group" in record.key ? record.key.group : record.key.groupId;
      const draft = drafts.has(groupId)
        ? drafts.get(groupId)
        : draftOf(groupState(states, groupId));
      drafts.set(groupId, applied(draft, record));
    }
  for (const [groupId, draft] of drafts) states.set(groupKey(groupId), stateOf(draft));
  for (const [groupId, changes] of offsets)
    states.set(offsetsKey(groupId), withChanges(offsetsState(states, groupId), changes));
}

/** Records from which applyRecords() makes the state again. */
export function* recordsOf(
  key: string,
  state: GroupState,
): Generator<GroupRecord, void, undefined> {
  const groupId = key.slice(key.indexOf("/") + 1);
  if (state.type === "classic")
    yield { type: "classicGroup", key: { group: groupId }, value: state.value };
  else if (state.type === "consumer") yield* consumerRecords(groupId, state);
  else if (state.type === "share") yield* shareRecords(groupId, state);
  else if (state.type === "pending") yield* state.records;
  else if (state.type === "configs")
    yield { type: "groupConfigs", key: { groupId }, value: { configs: state.configs } };
  else for (const [topic, offsets] of state.topics) yield* topicRecords(groupId, topic, offsets);
}

export function* consumerRecords(
  groupId: string,
  { group, target, members, patterns }: ConsumerState,
): Generator<GroupRecord, void, undefined> {
  const key = { groupId };
  yield { type: "consumerGroup", key, value: group };
  yield { type: "targetAssignment", key, value: target };
  for (const [regularExpression, value] of patterns)
    yield { type: "resolvedPattern", key: { groupId, regularExpression }, value };
  for (const [memberId, member] of members) yield* memberRecords({ groupId, memberId }, member);
}

export function memberRecords(
  key: KeyOf<"consumerMember">,
  { metadata, target, current }: MemberState,
): readonly GroupRecord[] {
  return [
    { type: "consumerMember", key, value: metadata },
    { type: "memberTarget", key, value: { topicPartitions: target } },
    { type: "memberAssignment", key, value: current },
  ];
}

function* topicRecords(
  group: string,
  topic: string,
  offsets: TopicOffsets,
): Generator<GroupRecord, void, undefined> {
  const { topicId, keptUntil = -1 } = offsets;
  for (const { partition, time, ...rest } of offsetsOf(offsets)) {
    const value = {
      ...rest,
      commitTimestamp: time,
      expireTimestamp: -1,
      topicId,
      producerId: -1,
      keptUntil,
    };
    yield { type: "offsetCommit", key: { group, topic, partition }, value };
  }
}

/** A consumer group while records are applied to it: its own copy. */
interface ConsumerDraft extends ConsumerState {
  group: ConsumerState["group"];
  target: ConsumerState["target"];
  readonly patterns: Map<string, ValueOf<"resolvedPattern">>;
  /** Members that are others than in `members`; undefined: gone. */
  readonly changed: Map<string, MemberState | undefined>;
}

type Draft = ClassicState | ConsumerDraft | undefined;

function draftOf(state: ClassicState | ConsumerState | undefined): Draft {
  if (state?.type !== "consumer") return state;
  return { ...state, patterns: new Map(state.patterns), changed: new Map() };
}

function stateOf(draft: Draft): ClassicState | ConsumerState | undefined {
  if (draft?.type !== "consumer") return draft;
  const { type, group, target, members, patterns, changed } = draft;
  return { type, group, target, members: members.with(changed), patterns };
}

type RecordOfGroup = Exclude<
  GroupRecord,
  ShareRecord | { readonly type: "offsetCommit" | "groupConfigs" }
>;

/** Returns the draft, or what takes its place. */
function applied(draft: Draft, record: RecordOfGroup): Draft {
  if (record.type === "classicGroup") {
    if (record.value !== null) return { type: "classic", value: record.value };
    return draft?.type === "classic" ? undefined : draft;
  }
  let group = draft;
  if (group?.type !== "consumer") {
    if (record.value === null) return draft;
    group = draftOf(blankConsumer) as ConsumerDraft;
  }
  if (record.type === "consumerGroup" && record.value === null) return undefined;
  change(group, record);
  return group;
}

function change(
  group: ConsumerDraft,
  record: Exclude<RecordOfGroup, { readonly type: "classicGroup" }>,
): void {
  switch (record.type) {
    case "consumerGroup":
      group.group = record.value ?? blankConsumer.group;
      return;
    case "targetAssignment":
      group.target = record.value ?? blankConsumer.target;
      return;
    case "resolvedPattern":
      if (record.value === null) group.patterns.delete(record.key.regularExpression);
      else group.patterns.set(record.key.regularExpression, record.value);
      return;
    case "consumerMember":
      if (record.value === null) group.changed.set(record.key.memberId, undefined);
      else changeMember(group, record.key, { metadata: record.value });
      return;
    case "memberTarget":
      changeMember(group, record.key, { target: record.value?.topicPartitions ?? null });
      return;
    case "memberAssignment":
      changeMember(group, record.key, { current: record.value });
  }
}

/** null: as it was in the beginning. A part that is gone makes no member. */
function changeMember(
  { members, changed }: ConsumerDraft,
  { memberId }: KeyOf<"consumerMember">,
  parts: { readonly [K in keyof MemberState]?: MemberState[K] | null },
): void {
  const member = changed.has(memberId) ? changed.get(memberId) : members.get(memberId);
  const [[part, value]] = Object.entries(parts);
  if (member === undefined && value === null) return;
  const blank = blankMember[part as keyof MemberState];
  changed.set(memberId, { ...(member ?? blankMember), [part]: value ?? blank });
}

function collect(
  offsets: Map<string, Map<string, OffsetChange[]>>,
  { group, topic, partition }: KeyOf<"offsetCommit">,
  value: ValueOf<"offsetCommit"> | null,
): void {
  let topics = offsets.get(group);
  if (topics === undefined) offsets.set(group, (topics = new Map()));
  let changes = topics.get(topic);
  if (changes === undefined) topics.set(topic, (changes = []));
  if (value === null) {
    changes.push({ partition, topicId: noUuid, committed: null });
    return;
  }
  const { offset, leaderEpoch, metadata, commitTimestamp: time, topicId, keptUntil } = value;
  changes.push({
    partition,
    topicId,
    keptUntil,
    committed: { offset, leaderEpoch, metadata, time },
  });
}

function withChanges(
  state: GroupOffsets | undefined,
  changes: ReadonlyMap<string, readonly OffsetChange[]>,
): GroupOffsets | undefined {
  const topics = new Map(state?.topics);
  for (const [topic, ofTopic] of changes) {
    const changed = changedOffsets(topics.get(topic), ofTopic);
    if (changed === null) topics.delete(topic);
    else topics.set(topic, changed);
  }
  return topics.size === 0 ? undefined : { type: "offsets", topics };
}
