// Whether the server's log is still the one that an offset speaks of.
//
// A promoted standby begins a new timeline where its copy of the log ended. If that is before our offset, it lacks
// changes that are in the topics, and gives their LSNs to others.

import { GapError, RewindError } from "../capture/capture.ts";
import type { Connection } from "./connection.ts";
import type { Offset } from "./offset.ts";
import { lsnOf, lsnText } from "./pgoutput.ts";

export interface History {
  readonly systemId: string;
  readonly timeline: number;
}

/** The server's. Throws GapError unless it holds all up to `offset`. */
export async function historyOf(replication: Connection, offset: Offset | null): Promise<History> {
  const wasStandby = offset !== null && (await isStandby(replication));
  const [server] = await replication.query("IDENTIFY_SYSTEM");
  const history = { systemId: server.systemid, timeline: Number(server.timeline) };
  if (offset === null) return history;
  if (offset.systemId !== null && offset.systemId !== history.systemId)
    throw new GapError(
      `This is another PostgreSQL (system ${history.systemId}) than the offset is of (${offset.systemId})`,
    );
  // Of a transaction that was sent in part, the commit itself must be there.
  const needed = offset.commit === null ? offset.lsn : offset.commit + 1;
  const isSame = offset.timeline === null || offset.timeline === history.timeline;
  const end = isSame
    ? lsnOf(server.xlogpos)
    : await branchPoint(replication, { from: offset.timeline, to: history.timeline });
  if (end >= needed) return history;
  const message = `The server, on timeline ${history.timeline}, has timeline ${offset.timeline ?? history.timeline} up to ${lsnText(end)}, but the topics have it up to ${lsnText(needed)}: a failover or a restored backup has lost changes that were sent`;
  // A standby may only be late.
  const isRewound = offset.timeline === history.timeline && !wasStandby;
  throw isRewound ? new RewindError(message) : new GapError(message);
}

export async function isStandby(connection: Connection): Promise<boolean> {
  const [{ standby }] = await connection.query("SELECT pg_is_in_recovery() AS standby");
  return standby === "t";
}

/** Where the server's history left the timeline `from`; 0: it never was on it. */
async function branchPoint(
  replication: Connection,
  { from, to }: { readonly from: number; readonly to: number },
): Promise<number> {
  if (to < from) return 0;
  const [{ content }] = await replication.query(`TIMELINE_HISTORY ${to}`);
  const lines = content.split("\n").map((line) => line.split("\t"));
  const branch = lines.find(([timeline]) => Number(timeline) === from);
  return branch === undefined ? 0 : lsnOf(branch[1]);
}
