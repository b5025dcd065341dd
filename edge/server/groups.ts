// Consumer groups over HTTP: consuming together by plain fetch, offsets, and who is in a group and how far.
//
// One table of routes; what they do stands in group-poll.ts, group-membership.ts and group-offsets.ts.

import type { GroupQuery, ListedGroup } from "../../src/broker/groups.ts";
import { limits } from "../../src/limits.ts";
import type { HttpAnswer } from "../http/message.ts";
import {
  groupOverview,
  groupOverviews,
  totalLag,
  type GroupOverview,
} from "../../src/broker/group-overview.ts";
import { refuse, type Refusal } from "../../src/errors.ts";
import { handleHeartbeat, handleJoin, handleLeave } from "./group-membership.ts";
import {
  deletionFields,
  handleCommitOffsets,
  handleDeleteOffsets,
  handleMoveOffsets,
  handleReadOffsets,
  offsetsFields,
} from "./group-offsets.ts";
import { handlePoll } from "./group-poll.ts";
import { changeGroup } from "./group-requests.ts";
import { handleLagHistory } from "./lag-history.ts";
import type { RouteContext } from "./route-context.ts";
import { route, type Fields, type Route } from "./route.ts";
import { nameListFields } from "./topics.ts";

/** Of a member's own requests. */
const member = { method: "POST", action: "read", resource: "group" } as const;

/** Each is a question to its coordinator, and one to each leader. */
const lagsMax = 100;
/** Each is looked up in every group that the filter passes over. */
const topicsMax = 100;

const groupListFields = {
  ...nameListFields,
  topic: {
    schema: {
      type: "string",
      description: `Only groups with offsets in one of these topics, at most ${topicsMax}`,
    },
    repeated: true,
  },
  state: { schema: { type: "string", description: "Stable, Empty, ..., as Kafka names them" } },
  type: { schema: { type: "string", enum: ["classic", "consumer", "share"] } },
  lag: {
    schema: {
      type: "boolean",
      default: false,
      description: `Also how many members each has and how far it is behind; at most ${lagsMax} groups a page`,
    },
  },
} as const satisfies Fields;

export const groupRoutes: readonly Route[] = [
  route({
    ...member,
    id: "pollGroup",
    path: "/v1/groups/{group}/poll",
    summary: "Consume together: commit what is done, stay a member, get the next records",
    bodies: { "application/json": "GroupPoll" },
    answers: {
      200: { description: "The next records, and the token to go on with", shape: "GroupRecords" },
    },
    handle: handlePoll,
  }),
  route({
    ...member,
    id: "joinGroup",
    path: "/v1/groups/{group}/join",
    summary: "Poll without records, for who reads its partitions by other routes",
    json: "GroupJoin",
    answers: { 200: { description: "Where to read what", shape: "GroupMembership" } },
    handle: handleJoin,
  }),
  route({
    ...member,
    id: "heartbeatGroup",
    path: "/v1/groups/{group}/heartbeat",
    summary: "Stay a member during long work, and hear which partitions others wait for",
    json: "GroupHeartbeat",
    answers: { 200: { description: "Go on with this token", shape: "GroupAlive" } },
    handle: handleHeartbeat,
  }),
  route({
    ...member,
    id: "leaveGroup",
    path: "/v1/groups/{group}/leave",
    summary: "Commit what is done and hand the partitions over at once",
    json: "GroupLeave",
    answers: { 200: { description: "The token is over", shape: "GroupLeft" } },
    handle: handleLeave,
  }),
  route({
    id: "listGroupOffsets",
    method: "GET",
    path: "/v1/groups/{group}/offsets",
    summary: "What a group has committed",
    action: "describe",
    resource: "group",
    query: offsetsFields,
    answers: { 200: { description: "By topic and partition", shape: "CommittedOffsets" } },
    handle: handleReadOffsets,
  }),
  route({
    ...member,
    id: "commitGroupOffsets",
    path: "/v1/groups/{group}/offsets",
    summary: "Commit offsets: as a member, or for a group that has none",
    json: "CommitOffsets",
    answers: { 200: { description: "All are committed", shape: "OffsetsCommitted" } },
    handle: handleCommitOffsets,
  }),
  route({
    id: "moveGroupOffsets",
    method: "PATCH",
    path: "/v1/groups/{group}/offsets",
    summary: "Move a group that has no members within a topic, or see where it would go",
    action: "read",
    resource: "group",
    json: "MoveOffsets",
    answers: { 200: { description: "Old and new offsets", shape: "OffsetsMoved" } },
    handle: handleMoveOffsets,
  }),
  route({
    id: "deleteGroupOffsets",
    method: "DELETE",
    path: "/v1/groups/{group}/offsets",
    summary: "Forget what a group has committed for topics that no member reads",
    action: "delete",
    resource: "group",
    query: deletionFields,
    answers: { 200: { description: "How many offsets are gone", shape: "OffsetsDeleted" } },
    handle: handleDeleteOffsets,
  }),
  route({
    id: "listGroups",
    method: "GET",
    path: "/v1/groups",
    summary: "List groups by name",
    action: "describe",
    resource: "group",
    of: "each",
    query: groupListFields,
    answers: { 200: { description: "One page", shape: "GroupList" } },
    handle: listGroups,
  }),
  route({
    id: "describeGroup",
    method: "GET",
    path: "/v1/groups/{group}",
    summary: "Members, offsets, lag in records and in time, and why the group rebalanced last",
    action: "describe",
    resource: "group",
    answers: { 200: { description: "The group", shape: "Group" } },
    async handle(call) {
      const overview = await groupOverview(call.services, call.group, call.shows);
      return "ok" in overview ? call.refuse(overview) : call.json(200, groupJson(overview));
    },
  }),
  route({
    id: "getLagHistory",
    method: "GET",
    path: "/v1/groups/{group}/lag",
    summary: "Lag in records and in time over the last ten minutes",
    action: "describe",
    resource: "group",
    answers: { 200: { description: "A sample every ten seconds", shape: "LagHistory" } },
    handle: handleLagHistory,
  }),
  route({
    id: "deleteGroup",
    method: "DELETE",
    path: "/v1/groups/{group}",
    summary: "Delete a group that has no members, and its offsets",
    action: "delete",
    resource: "group",
    answers: { 200: { description: "Deleted", shape: "Deleted" } },
    async handle(call) {
      const outcome = await changeGroup(call, { kind: "deleteGroup", groupId: call.group });
      return outcome.ok
        ? call.json(200, { name: call.group, deleted: true })
        : call.refuse(outcome);
    },
  }),
];

async function listGroups(call: RouteContext<typeof groupListFields>): Promise<HttpAnswer> {
  const {
    prefix = "",
    after = "",
    limit = 100,
    state = "",
    type = "",
    topic: topics = [],
    lag = false,
  } = call.query;
  if (topics.length > topicsMax)
    return call.refuse(
      refuse(
        "invalid_request",
        `At most ${topicsMax} topics can be asked for, got ${topics.length}`,
      ),
    );
  const forbidden = call.forbiddenTopics("describe", topics);
  if (forbidden !== null) return call.refuse(forbidden);
  const contains = call.query.contains?.toLowerCase() ?? "";
  const room = lag ? Math.min(limit, lagsMax) : limit;
  // One more tells whether there is a next page.
  const query = { prefix, after, state, type, contains, topics, limit: room + 1 };
  const found = await shownGroups(call, query);
  if ("ok" in found) return call.refuse(found);
  const page = found.slice(0, room).map(({ groupId: name, ...one }) => ({ name, ...one }));
  const names = page.map(({ name }) => name);
  const overviews = lag ? await groupOverviews(call.services, names, call.shows) : null;
  const items = overviews?.map((overview, at) => withLag(page[at], overview)) ?? page;
  return call.json(200, { items, next: found.length > room ? page.at(-1)?.name : null });
}

/** The first groups by name that the caller may describe: query.limit of them at least, if there are as many. */
export async function shownGroups(
  call: RouteContext,
  query: GroupQuery,
  isWanted: (group: ListedGroup) => boolean = () => true,
) {
  const shown = [];
  for (let asked = query; ;) {
    const groups = await call.services.broker.groups.list({ where: "anywhere", query: asked });
    if ("ok" in groups) return groups;
    const page = groups.toSorted((a, b) => (a.groupId < b.groupId ? -1 : 1)).slice(0, asked.limit);
    shown.push(
      ...page
        .filter(isWanted)
        .filter(({ groupId: name }) => call.may("describe", { type: "group", name })),
    );
    if (shown.length >= query.limit || page.length < asked.limit) return shown;
    asked = { ...query, after: page.at(-1)!.groupId, limit: limits.listPageMax };
    await call.step();
  }
}

function withLag<T extends object>(one: T, overview: GroupOverview | Refusal) {
  // Deleted a moment ago, or its coordinator is away.
  if ("ok" in overview) return one;
  const { members, lag, lagMs, partitions } = overview;
  const topics = Array.from(
    Map.groupBy(partitions, ({ topic }) => topic),
    ([topic, own]) => ({ topic, ...totalLag(own) }),
  );
  return { ...one, members: members.length, topics, lag, lagMs };
}

function groupJson({ group, members, partitions, lag, lagMs }: GroupOverview): unknown {
  const isClassic = group.type === "classic";
  const { reason, time } = group.rebalance;
  return {
    name: group.groupId,
    type: group.type,
    state: group.state,
    protocolType: isClassic ? group.protocolType : group.type,
    epoch: isClassic ? group.generation : group.epoch,
    assignor: isClassic ? group.protocol : group.assignor,
    members: members.map(({ memberId: id, clientId: client, silentMs: lastHeardMs, ...one }) => {
      return { id, client, ...one, lastHeardMs };
    }),
    partitions,
    lag,
    lagMs,
    rebalance: time < 0 ? null : { reason, time },
  };
}
