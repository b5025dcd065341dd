// What a watcher shows: a table that fits the terminal, or a line for each event.
//
//   node  state               leads  replicas  lag         http
//   1     DOWN for 3.20 s     0      7         -           http://127.0.0.1:7480
//   2     up                  4      7         -           http://127.0.0.1:7481
//
// Promise: pure; the worst comes first, so that what does not fit is what is well. Left to others: what is known
// (watch-model.ts), where it goes (watch.ts).

import { plural } from "../plural.ts";
import { internalLast, type MemberRow } from "./cluster-answers.ts";
import { unreachable } from "../assert.ts";
import { escapeCell, tableLines, timeText, waitingText } from "./format.ts";
import {
  controllerName,
  lookMs,
  type Gap,
  type Replicas,
  type WatchedLog,
  type WatchedNode,
  type WatchEvent,
  type WatchModel,
} from "./watch-model.ts";

/** Now, by both clocks: events are timed by the monotonic one and shown by the other. */
export interface Clocks {
  readonly at: number;
  readonly wallMs: number;
}

/** The table, at most `rows` lines of at most `columns` characters. */
export function tableOf(
  model: WatchModel,
  clocks: Clocks,
  size: { readonly columns: number; readonly rows: number },
): readonly string[] {
  const groups = [...model.groups.values()];
  const head = [
    `Cluster ${model.clusterId}  ${clockText(clocks, clocks.at)}  (Ctrl-C ends this)`,
    "",
    ...regionLines(model, clocks.at),
    ...nodeLines(model, clocks.at),
    "",
    ...summaryLines(groups, model, clocks),
    "",
    ...consumerLines(model),
  ];
  const room = Math.max(0, size.rows - head.length - 1);
  const shown = [...groups].sort(worstFirst).slice(0, room);
  const down = new Set<number>();
  for (const [nodeId, { state }] of model.nodes) if (state === "down") down.add(nodeId);
  const lines = [...head, ...groupLines(shown, down, clocks)];
  return lines.slice(0, size.rows).map((line) => line.slice(0, size.columns));
}

const regionWords = {
  up: "up again",
  "cut off": "cut off: its nodes run, but hear no other region",
  down: "down, or cut off from here too",
} as const;

function regionLines(model: WatchModel, at: number): readonly string[] {
  const { regions, nodes, groups } = model;
  if (regions.size === 0) return [];
  const rows = Array.from(regions, ([name, { nodeIds, state, since }]) => [
    name,
    state === "up"
      ? state
      : `${state === "down" ? "DOWN or out of reach" : "CUT OFF"} ${lastedText(model, { since, at })}`,
    `${nodeIds.filter((id) => nodes.get(id)?.state !== "down").length} of ${nodeIds.length}`,
    String(nodeIds.reduce((sum, id) => sum + ledBy(groups.values(), id), 0)),
  ]);
  return [...tableLines([["region", "state", "nodes up", "leads"], ...rows]), ""];
}

function nodeLines(model: WatchModel, at: number): readonly string[] {
  const { nodes, groups } = model;
  const rows = [...nodes.values()]
    .sort((a, b) => a.row.nodeId - b.row.nodeId)
    .map((node) => [
      String(node.row.nodeId),
      stateText(node, lastedText(model, { since: node.since, at })),
      String(ledBy(groups.values(), node.row.nodeId)),
      String(node.row.replicas),
      lagText(worstLag(groups.values(), node.row.nodeId)),
      node.row.http ?? "-",
      node.row.region ?? "",
    ]);
  return tableLines([["node", "state", "leads", "replicas", "lag", "http", "region"], ...rows]);
}

/** Those that are furthest behind. */
const consumersShown = 8;

function consumerLines({ consumers }: WatchModel): readonly string[] {
  if (consumers.length === 0) return [];
  const rows = [...consumers]
    .sort((a, b) => (b.lagMs ?? 0) - (a.lagMs ?? 0) || b.lag - a.lag || (a.name < b.name ? -1 : 1))
    .slice(0, consumersShown)
    .map((one) => [escapeCell(one.name), one.state, String(one.members), waitingText(one)]);
  return [...tableLines([["consumer group", "state", "members", "lag"], ...rows]), ""];
}

function stateText({ state, row }: WatchedNode, lasted: string): string {
  if (state === "up") return (row.maintenance ?? "none") === "none" ? "up" : "up, drained";
  return `${state === "down" ? "DOWN" : "no answer here"} ${lasted}`;
}

function lastedText({ beganAt }: WatchModel, { since, at }: { since: number; at: number }): string {
  return `for ${since > beganAt ? "" : "at least "}${timeText(at - since)}`;
}

function ledBy(groups: Iterable<WatchedLog>, nodeId: number): number {
  let count = 0;
  for (const { leader, lostAt } of groups) if (leader === nodeId && lostAt === null) count += 1;
  return count;
}

/** The replica of the node that is furthest behind. */
function worstLag(groups: Iterable<WatchedLog>, nodeId: number): MemberRow | null {
  let worst: MemberRow | null = null;
  for (const { members } of groups)
    for (const member of members)
      if (member.nodeId === nodeId && member.lagMs > (worst?.lagMs ?? 0)) worst = member;
  return worst;
}

function lagText(member: MemberRow | null): string {
  if (member === null) return "-";
  return `${member.lagEntries} entries, ${timeText(member.lagMs)}`;
}

function summaryLines(
  groups: readonly WatchedLog[],
  model: WatchModel,
  clocks: Clocks,
): readonly string[] {
  const { partitions } = model;
  const lost = groups.filter(({ leader, lostAt }) => leader === null || lostAt !== null);
  const looked =
    groups.length - 1 < partitions ? `, the first ${groups.length - 1} are watched` : "";
  const led =
    lost.length === 0
      ? "everything is led"
      : `NO LEADER: ${lost
          .map((one) => lostText(one, model, clocks.at))
          .slice(0, 6)
          .join(", ")}${lost.length > 6 ? ` and ${lost.length - 6} more` : ""}`;
  return [
    `${plural(partitions, "partition")} and the controller${looked}: ${led}`,
    lastGapLine(groups, clocks),
  ];
}

function lostText({ name, lostAt }: WatchedLog, model: WatchModel, at: number): string {
  return lostAt === null ? name : `${name} ${lastedText(model, { since: lostAt, at })}`;
}

/** Gaps that ended within this time of the last one belong to the same loss. */
const sameLossMs = 5_000;

function lastGapLine(groups: readonly WatchedLog[], clocks: Clocks): string {
  const gaps = groups.flatMap(({ name, gap }) => (gap === null ? [] : [{ name, gap }]));
  const last = gaps.reduce<Gap | null>(
    (newest, { gap }) => (newest === null || gap.at > newest.at ? gap : newest),
    null,
  );
  if (last === null) return "last gap: none since this began";
  const same = gaps.filter(({ gap }) => last.at - gap.at < sameLossMs && gap.from === last.from);
  const longest = same.reduce((a, b) => (b.gap.ms > a.gap.ms ? b : a));
  const where = same.length === 1 ? longest.name : `${same.length} groups, ${longest.name} longest`;
  const why = last.from === last.to ? "was silent" : "no longer led";
  return `last gap: ${gapText(longest.gap)} at ${clockText(clocks, last.at)}, when node ${last.from} ${why} (${where})`;
}

/** A gap shorter than two questions may as well be none; one in which the watcher itself stood still is shorter. */
function gapText({ ms, ownMs }: Pick<Gap, "ms" | "ownMs">): string {
  if (ms < 2 * lookMs) return `under ${timeText(2 * lookMs)}`;
  return ownMs < lookMs ? timeText(ms) : `${timeText(ms)} (${timeText(ownMs)} less, perhaps)`;
}

function groupLines(
  groups: readonly WatchedLog[],
  down: ReadonlySet<number>,
  clocks: Clocks,
): readonly string[] {
  const rows = groups.map((group) => [
    group.name,
    group.leader === null || group.lostAt !== null ? "NONE" : String(group.leader),
    String(group.term),
    membersText(group, down),
    group.gap === null ? "" : `${gapText(group.gap)} at ${clockText(clocks, group.gap.at)}`,
  ]);
  return tableLines([["partition", "leader", "term", "members", "last gap"], ...rows]);
}

/** "1 (down), 2 (20 behind), 3 (learner)"; where the replicas are to be while their leader does not tell. */
function membersText({ members, assigned }: WatchedLog, down: ReadonlySet<number>): string {
  if (members.length === 0) return assigned.join(", ");
  return members
    .map(({ nodeId, voter, inSync, lagEntries }) => {
      if (down.has(nodeId)) return `${nodeId} (down)`;
      if (!voter) return `${nodeId} (learner)`;
      return inSync ? String(nodeId) : `${nodeId} (${lagEntries} behind)`;
    })
    .join(", ");
}

function worstFirst(a: WatchedLog, b: WatchedLog): number {
  return (
    rank(a) - rank(b) ||
    internalLast(a, b) ||
    (b.gap?.at ?? 0) - (a.gap?.at ?? 0) ||
    (a.name < b.name ? -1 : 1)
  );
}

/** The controller, what has no leader, what is behind, what had a gap, the rest. */
function rank({ name, leader, lostAt, members, gap }: WatchedLog): number {
  if (name === controllerName) return 0;
  if (leader === null || lostAt !== null) return 1;
  if (members.some(({ inSync, voter }) => voter && !inSync)) return 2;
  return gap === null ? 4 : 3;
}

/** Partitions of one topic that get a line each when the same befalls them. */
const namedMax = 3;

/** The events of one look in words: a line each, or one for many partitions of a topic. */
export function eventLines(events: readonly WatchEvent[], clocks: Clocks): readonly string[] {
  const alike = Map.groupBy(events, (event) =>
    "group" in event ? `${event.kind} ${isSameLeader(event)} ${topicOf(event)}` : event,
  );
  return [...alike.values()]
    .flatMap((some) =>
      some.length > namedMax
        ? { last: some.at(-1)!, words: summaryOf(some) }
        : some.map((last) => ({ last, words: wordsOf(last) })),
    )
    .sort((a, b) => events.indexOf(a.last) - events.indexOf(b.last))
    .map(({ last, words }) => `${clockText(clocks, last.at)}  ${words}`);
}

const topicOf = ({ group }: { readonly group: string }): string => group.replace(/-\d+$/, "");

/** Then it may have led all the time, and only have been slow to answer. */
const isSameLeader = (event: WatchEvent): boolean =>
  event.kind === "leader" && event.from === event.to;

/** `events`: of one kind and topic. */
function summaryOf(events: readonly WatchEvent[]): string {
  const lost = events.filter((event) => event.kind === "leaderLost");
  const led = events.filter((event) => event.kind === "leader");
  const [first] = events.filter((event) => "group" in event);
  const what = `${events.length} partitions of ${topicOf(first)}`;
  if (lost.length > 0)
    return `${what} have no leader that answers (${nodesText(lost.map(({ from }) => from))} led them)`;
  if (led.length === 0) return `${what} have moved`;
  const longest = gapText(led.reduce((a, b) => (b.ms > a.ms ? b : a)));
  const leaders = nodesText(led.map(({ to }) => to));
  return isSameLeader(first)
    ? `${what} are led by ${leaders} as before; no answer for ${longest} at most`
    : `${what} are led by ${leaders}; nobody led them for ${longest} at most`;
}

const nodesText = (nodeIds: readonly number[]): string =>
  replicasText({ voters: [...new Set(nodeIds)].sort((a, b) => a - b), learners: [] });

function wordsOf(event: WatchEvent): string {
  switch (event.kind) {
    case "region":
      return `region ${event.region} is ${regionWords[event.state]}`;
    case "nodeDown":
      return `node ${event.nodeId} is down`;
    case "nodeUp":
      return `node ${event.nodeId} is up again${event.ms === null ? "" : ` after ${timeText(event.ms)}`}`;
    case "nodeJoined":
      return `node ${event.nodeId} has joined`;
    case "nodeGone":
      return `node ${event.nodeId} was removed`;
    case "leaderLost":
      return `${event.group} has no leader that answers (node ${event.from} led it)`;
    case "moved":
      return `${event.group} is on ${replicasText(event.to)}; it was on ${replicasText(event.from)}`;
    case "leader":
      return isSameLeader(event)
        ? `${event.group} is led by node ${event.to} as before, in term ${event.term}; no answer for ${gapText(event)}`
        : `${event.group} is led by node ${event.to} in term ${event.term}; nobody led it for ${gapText(event)}`;
    default:
      return unreachable(event);
  }
}

const replicasText = ({ voters, learners }: Replicas): string =>
  (voters.length + learners.length === 1 ? "node " : "nodes ") +
  [...voters, ...learners.map((nodeId) => `${nodeId} (learner)`)].join(", ");

const two = (value: number): string => String(value).padStart(2, "0");

/** "15:10:24.310", of this machine's time zone. */
function clockText({ at, wallMs }: Clocks, of: number): string {
  const local = new Date(wallMs - (at - of));
  const ms = String(local.getMilliseconds()).padStart(3, "0");
  return `${two(local.getHours())}:${two(local.getMinutes())}:${two(local.getSeconds())}.${ms}`;
}
