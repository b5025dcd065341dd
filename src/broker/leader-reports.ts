// What the leaders of many partitions tell of them, asked in as few calls as there are nodes.
//
// Promise: each log's believed leader is asked, then whom that one names; who does not answer in time is left out. No
// idle log is woken. Left to others: those that are led here.

import type { PartitionReport } from "../partition/report.ts";
import { portions } from "../portions.ts";
import type { Assignments } from "./assignments.ts";
import { describeCall, describedMax } from "./partition-verbs.ts";
import type { PeerCalls } from "./peer-calls.ts";

/** How long the leaders may take to tell of their logs, ms. */
const describeMs = 3_000;

/** By log id; logs whose leader did not tell are left out. */
export type PartitionReports = ReadonlyMap<string, PartitionReport>;

export interface ReportParts {
  readonly nodeId: number;
  readonly assignments: Assignments;
  /** Whether packets reach another node now. */
  readonly reachable: (nodeId: number) => boolean;
  readonly logs: { readonly peers: PeerCalls; leaderOf(logId: string): number | null };
}

/** Adds what other nodes tell to what is known of logs that are led here. */
export async function askLeaders(
  parts: ReportParts,
  logIds: readonly string[],
  known: PartitionReports,
): Promise<PartitionReports> {
  const told = new Map(known);
  const unknown = logIds.filter((logId) => !told.has(logId));
  let wanted = new Map(unknown.map((logId) => [logId, believed(parts, logId)]));
  for (let round = 0; round < 2 && wanted.size > 0; round += 1) {
    const answers = await Promise.all(
      pages(parts, wanted).map(([to, page]) => {
        const of = { to, timeoutMs: describeMs };
        return parts.logs.peers.ask(describeCall, { logIds: page }, of);
      }),
    );
    const found = answers.filter((answer) => answer.ok);
    for (const { reports } of found)
      for (const [logId, report] of reports)
        told.set(logId, withDoubts(parts.assignments, logId, report));
    const named = found.flatMap(({ elsewhere }) => elsewhere);
    // Nobody is asked twice of one log.
    wanted = new Map(named.filter(([logId, node]) => wanted.get(logId) !== node));
  }
  return told;
}

/** A leader still remembers how far a replica in doubt had come, but nobody may count on it: told as in sync, it would let an
 *  operator go on to the next node. It stays a voter: a move that is cancelled goes back to the nodes of those. */
export function withDoubts(
  assignments: Assignments,
  logId: string,
  report: PartitionReport,
): PartitionReport {
  const members = report.members.map((member) =>
    assignments.isInDoubt(logId, member) ? { ...member, inSync: false } : member,
  );
  return { ...report, members };
}

/** Logs by the node that is to be asked of them, at most describedMax a call. */
function pages(
  { nodeId }: ReportParts,
  wanted: ReadonlyMap<string, number | null>,
): readonly (readonly [number, readonly string[]])[] {
  return [...Map.groupBy(wanted.keys(), (logId) => wanted.get(logId) ?? nodeId)]
    .filter(([to]) => to !== nodeId)
    .flatMap(([to, logs]) => portions(logs, describedMax).map((page) => [to, page] as const));
}

/** The known leader, else another replica, which may know: the leader may be down, or have left the partition. */
function believed({ assignments, logs, reachable }: ReportParts, logId: string): number | null {
  const others = assignments.nodesToAsk(logId).filter((nodeId) => reachable(nodeId));
  const leader = logs.leaderOf(logId);
  return others.find((nodeId) => nodeId === leader) ?? others.at(0) ?? leader;
}
