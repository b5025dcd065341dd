// What groups may take of the coordinator's memory and log: how many there are, how long their names are, and how much
// their members say about themselves.

import { refuse, type Refusal } from "../errors.ts";
import type { ClassicGroup } from "./classic/classic-group.ts";
import { configuredGroups, groupIds, groupState, offsetsState, shareState } from "./group-state.ts";
import { countPending } from "./pending-offsets.ts";
import type { GroupRequest, RequestOf } from "./requests.ts";
import { classicGroupBytes, stateBytes, sumOf } from "./sizes.ts";
import type { Turn } from "./turn.ts";

/** Of groups, members, clients, protocols, topics: each stands in many records, whose keys hold 32,767 bytes. */
const nameCharsMax = 1_024;

/** Members that say no more than this are never refused for it ... */
const smallBytes = 1_024;
/** ... and what all members of a group say lies in memory, a classic group's also in one record. */
const subscriptionBytesMax = 4 * 1_024 * 1_024;

/** A transaction with no more offsets than this is a small one. */
const smallOffsets = 100;

const recountMs = 1_000;

/** Why a request is refused that calls something by too long a name; null: it does not. */
export function nameFault(request: GroupRequest): Refusal | null {
  if (request.groupId.length > nameCharsMax) return tooLong("invalid_group_id", "A group's name");
  for (const [field, value] of Object.entries(request) as [string, unknown][])
    if (typeof value === "string" && value.length > nameCharsMax && field !== "reason")
      return tooLong("invalid_request", field);
  const names =
    request.kind === "joinGroup"
      ? request.protocols.map(({ name }) => name)
      : request.kind === "consumerHeartbeat" ||
          request.kind === "shareHeartbeat" ||
          request.kind === "poll"
        ? request.topics
        : null;
  const isFaulty = names?.some((name) => name.length > nameCharsMax) ?? false;
  return isFaulty ? tooLong("invalid_request", "The name of a topic or protocol") : null;
}

function tooLong(code: "invalid_group_id" | "invalid_request", what: string): Refusal {
  return refuse(code, `${what} may have ${nameCharsMax} characters`);
}

/** Why a group that nobody knows yet finds no place; null: it does, or it is known. Clients try again later. */
export function noPlaceFor(turn: Turn, groupId: string): Refusal | null {
  const { memory, settings, states } = turn;
  const isKnown =
    memory.classic.has(groupId) ||
    groupState(states, groupId) !== undefined ||
    shareState(states, groupId) !== undefined ||
    offsetsState(states, groupId) !== undefined;
  if (isKnown) return null;
  if (reserve(turn, "groups", { amount: 1, max: settings.groupsMax })) return null;
  const detail = `This coordinator has its ${settings.groupsMax} groups`;
  return refuse("coordinator_not_available", detail);
}

/** Why the state cannot grow by so many bytes; null: it can. What does not grow is never refused. */
export function noRoomFor(turn: Turn, bytes: number): Refusal | null {
  const max = turn.settings.stateBytesMax;
  if (bytes <= 0 || reserve(turn, "bytes", { amount: bytes, max })) return null;
  const detail = `This coordinator has its ${max} bytes of offsets and members: delete groups that nobody uses`;
  return refuse("coordinator_not_available", detail);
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

/** What was counted, and all that was reserved since. */
export interface Usage {
  groups: number;
  bytes: number;
  /** Monotonic, ms. */
  readonly countedAt: number;
}

/** False: it does not fit. What has gone is noticed by counting again, which a flood of requests must not cause each time. */
function reserve(
  turn: Turn,
  what: "groups" | "bytes",
  { amount, max }: { readonly amount: number; readonly max: number },
): boolean {
  let usage = turn.memory.usage ?? countUsage(turn);
  if (usage[what] + amount > max && turn.now - usage.countedAt >= recountMs)
    usage = countUsage(turn);
  turn.memory.usage = usage;
  if (usage[what] + amount > max) return false;
  usage[what] += amount;
  return true;
}

/** Cost: a walk over all. */
function countUsage({ states, memory: { classic }, now }: Turn): Usage {
  const names = new Set([...groupIds(states), ...configuredGroups(states), ...classic.keys()]);
  const stored = sumOf(states.keys(), (key) => stateBytes(states.get(key)));
  const bytes = stored + sumOf(classic.values(), classicGroupBytes);
  return { groups: names.size, bytes, countedAt: now };
}

/** Why a group with so many members takes no new one; null: it does. */
export function noPlaceForMember(turn: Turn, groupId: string, members: number): Refusal | null {
  const { membersMax, sessionsMax } = turn.settings;
  if (members >= membersMax)
    return refuse("group_max_size_reached", `Group ${groupId} has its ${membersMax} members`);
  if (turn.memory.heard.size < sessionsMax) return null;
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
  if (total <= subscriptionBytesMax) return noRoomFor(turn, total - before);
  const detail = `Assignments of group ${groupId} may have ${subscriptionBytesMax} bytes together, got ${total}`;
  return refuse("message_too_large", detail);
}

/** Why a member may not say so much; null: it may. */
export function tooMuchSaid(
  turn: Turn,
  groupId: string,
  said: { readonly bytes: number; readonly bytesBefore: number; readonly groupBytes: () => number },
): Refusal | null {
  const growth = said.bytes - said.bytesBefore;
  if (growth <= 0 || said.bytes <= smallBytes) return noRoomFor(turn, growth);
  const total = said.groupBytes() + growth;
  if (total <= subscriptionBytesMax) return noRoomFor(turn, growth);
  const detail = `Members of group ${groupId} may send ${subscriptionBytesMax} bytes of metadata and topic names together, got ${total}`;
  return refuse("group_max_size_reached", detail);
}
