// What groups may take of the coordinator's memory and log: how many there are, how long their names are, and how much
// their members say about themselves.

import type { ReadStates } from "../coordinator/machine.ts";
import { refuse, type Refusal } from "../errors.ts";
import { limits } from "../limits.ts";
import type { ClassicGroup } from "./classic/classic-group.ts";
import {
  configsState,
  configuredGroups,
  groupIds,
  groupState,
  shareState,
  type ConsumerState,
} from "./group-state.ts";
import { nodeIsFull, type Counts } from "../coordinator/node-room.ts";
import { countPending, isStored, pendingOffsets } from "./pending-offsets.ts";
import type { KeyOf } from "./record-types.ts";
import type { GroupRequest, RequestOf } from "./requests.ts";
import {
  assignedTopicBytes,
  classicGroupBytes,
  sessionBytes,
  stateBytes,
  sumOf,
  targetBytes,
  textBytes,
} from "./sizes.ts";
import { deadlineName, type GroupMemory, type Groups, type Topics, type Turn } from "./turn.ts";

/** Of groups, members, clients, protocols, topics: each stands in many records, whose keys hold 32,767 bytes. */
const nameCharsMax = 1_024;

/** Members that say no more than this are never refused for it ... */
const smallBytes = 1_024;
/** ... and what all members of a group say lies in memory, a classic group's also in one record. */
const subscriptionBytesMax = 4 * 1_024 * 1_024;

/** A consumer group whose partitions take no more is a small one: some 300. */
const smallTargetBytes = 8_192;

/** So many small ones find room at a coordinator also where its node is overfull, as after another one's failure. */
const fewMembers = 200;

/** A transaction with no more offsets than this is a small one. */
const smallOffsets = 100;

/** How much of a coordinator's room, and of the node's, may be full for each kind of growth: who says much cannot stop the others. */
const partsMax = {
  longMetadata: { own: 14 / 16, shared: 1 / 2 },
  largeMembers: { own: 15 / 16, shared: 3 / 4 },
  offsets: { own: 31 / 32, shared: 7 / 8 },
  newGroup: { own: 1, shared: 15 / 16 },
  plain: { own: 1, shared: 1 },
} as const;

/** Why a request is refused that calls something by too long a name; null: it does not. */
export function nameFault(request: GroupRequest): Refusal | null {
  if (request.groupId.length > nameCharsMax) return tooLong("invalid_group_id", "A group's name");
  for (const [field, value] of Object.entries(request) as [string, unknown][])
    if (typeof value === "string" && value.length > nameCharsMax && field !== "reason")
      return tooLong("invalid_request", field);
  const isFaulty = listedNames(request).some((name) => name.length > nameCharsMax);
  return isFaulty ? tooLong("invalid_request", "The name of a topic, protocol or instance") : null;
}

function listedNames(request: GroupRequest): readonly string[] {
  if (request.kind === "joinGroup") return request.protocols.map(({ name }) => name);
  if (request.kind === "leaveGroup") return request.members.map((one) => one.instanceId ?? "");
  return "rackId" in request ? (request.topics ?? []) : [];
}

function tooLong(code: "invalid_group_id" | "invalid_request", what: string): Refusal {
  return refuse(code, `${what} may have ${nameCharsMax} characters`);
}

/** Why a group that nobody knows yet finds no place; null: it does, or it is known. Clients try again later. */
export function noPlaceFor(turn: Turn, groupId: string): Refusal | null {
  const { memory, settings, states } = turn;
  const kinds = [shareState, configsState, isStored];
  if (memory.classic.has(groupId) || kinds.some((stateOf) => stateOf(states, groupId))) return null;
  if (fits(turn, "groups", settings.groupsMax - 1)) {
    const refusal = noRoomFor(turn, textBytes(groupId), "newGroup");
    if (refusal === null) memory.usage.groups += 1;
    return refusal;
  }
  const detail = `This coordinator has its ${settings.groupsMax} groups`;
  return refuse("coordinator_not_available", detail);
}

/** Why the state cannot grow by so many bytes; null: it can. What does not grow is never refused. */
export function noRoomFor(turn: Turn, bytes: number, kind: keyof typeof partsMax): Refusal | null {
  if (bytes <= 0) return null;
  const { usage, room, sessions } = turn.memory;
  const { own, shared } = partsMax[kind];
  const what = `${bytes} more bytes of offsets and members`;
  if (!fits(turn, "bytes", turn.settings.stateBytesMax * own - bytes)) {
    const detail = `This coordinator has no room for ${what}: delete groups that nobody uses`;
    return refuse("coordinator_not_available", detail);
  }
  const part = kind === "plain" && sessions.size < fewMembers ? Infinity : shared;
  if (room.lends(usage, { bytes, part }, turn)) return null;
  return refuse("coordinator_not_available", nodeIsFull(what));
}

/** Why a transaction's offsets find no room; null: they do. One transaction may take a quarter of it, and the second half is
 *  kept for small ones, so a few large ones cannot stop the others. */
export function noRoomForPending(
  { states, settings }: Turn,
  commit: RequestOf<"commitOffsets">,
): Refusal | null {
  const { pendingOffsetsMax } = settings;
  const { own, all } = countPending(states, commit);
  if (own > pendingOffsetsMax / 4)
    return refuse("policy_violation", `A transaction may commit ${pendingOffsetsMax / 4} offsets`);
  const max = own <= smallOffsets ? pendingOffsetsMax : pendingOffsetsMax / 2;
  if (all <= max) return null;
  return refuse("coordinator_not_available", `${max} offsets wait for transactions here`);
}

function fits({ memory: { usage }, now }: Turn, what: keyof Counts, max: number): boolean {
  if (usage[what] > max) usage.recount(now);
  return usage[what] <= max;
}

/** Cost: a walk over all. */
export function countUsage(
  states: ReadStates<Groups["state"]>,
  { classic, sessions }: GroupMemory,
  topics: Topics,
): Counts {
  const names = new Set([...groupIds(states), ...configuredGroups(states), ...classic.keys()]);
  for (const { key } of pendingOffsets(states)) names.add(key.group);
  const stored = sumOf(states.keys(), (key) => stateBytes(states.get(key), topics));
  const members =
    sumOf(classic, ([id, group]) => classicGroupBytes(group, groupState(states, id))) +
    sumOf(sessions.keys(), sessionBytes);
  return { groups: names.size, bytes: sumOf(names, textBytes) + stored + members };
}

/** Why a group with so many members takes no new one; null: it does. */
export function noPlaceForMember(
  turn: Turn,
  { groupId, memberId }: KeyOf<"consumerMember">,
  members: number,
): Refusal | null {
  const { membersMax, sessionsMax } = turn.settings;
  if (members >= membersMax)
    return refuse("group_max_size_reached", `Group ${groupId} has its ${membersMax} members`);
  const bytes = sessionBytes(deadlineName("session", groupId, memberId));
  if (turn.memory.sessions.size < sessionsMax) return noRoomFor(turn, bytes, "plain");
  return refuse("coordinator_not_available", `This coordinator has its ${sessionsMax} members`);
}

/** Why what the leader of a classic group assigns cannot be written down; null: it can. */
export function tooMuchAssigned(
  turn: Turn,
  { groupId, members }: ClassicGroup,
  assignments: Iterable<{ readonly assignment: Uint8Array }>,
): Refusal | null {
  const [total, before] = [assignments, members.values()].map((of) =>
    sumOf(of, ({ assignment }) => assignment.length),
  );
  const kind = total <= members.size * smallBytes ? "plain" : "largeMembers";
  if (total <= subscriptionBytesMax) return noRoomFor(turn, total - before, kind);
  const detail = `Assignments of group ${groupId} may have ${subscriptionBytesMax} bytes together, got ${total}`;
  return refuse("message_too_large", detail);
}

/** Why the partitions of a consumer group find no room after a change; null: they do. */
export function tooMuchWanted(
  turn: Turn,
  { before, after }: Readonly<Record<"before" | "after", ConsumerState>>,
): Refusal | null {
  const bytes = targetBytes(after, turn.topics);
  const growth = bytes - targetBytes(before, turn.topics);
  const isSmallMember = after.members.size > before.members.size && growth <= smallBytes;
  return noRoomFor(turn, growth, isSmallMember ? "plain" : kindOfTarget(bytes));
}

/** Why a new pattern is not even searched; null: all topics would find room, or as much of them as the widest one may take.
 *  Nothing stays reserved: most find little, and the search asks for what it has found. */
export function noRoomToSearch(turn: Turn): Refusal | null {
  const { topics, memory } = turn;
  const all = sumOf(topics.names(), (name) =>
    assignedTopicBytes(topics.named(name)?.partitions ?? 0),
  );
  const bytes = Math.min(all, assignedTopicBytes(limits.partitionsPerTopicMax));
  const refusal = noRoomFor(turn, bytes, kindOfTarget(bytes));
  if (refusal === null) memory.usage.bytes -= bytes;
  return refusal;
}

const kindOfTarget = (bytes: number) => (bytes <= smallTargetBytes ? "plain" : "largeMembers");

/** Why a member may not say so much; null: it may. */
export function tooMuchSaid(
  turn: Turn,
  groupId: string,
  said: { readonly bytes: number; readonly bytesBefore: number; readonly groupBytes: () => number },
): Refusal | null {
  const growth = said.bytes - said.bytesBefore;
  if (growth <= 0 || said.bytes <= smallBytes) return noRoomFor(turn, growth, "plain");
  const total = said.groupBytes() + growth;
  if (total <= subscriptionBytesMax) return noRoomFor(turn, growth, "largeMembers");
  const detail = `Members of group ${groupId} may send ${subscriptionBytesMax} bytes of metadata and topic names together, got ${total}`;
  return refuse("group_max_size_reached", detail);
}
