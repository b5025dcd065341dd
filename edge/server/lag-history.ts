// GET /v1/groups/{group}/lag: how far a group was behind in the last ten minutes.
//
//   coordinator: what was committed when (commit-history.ts)      logs: where they ended then, and how old what waited was
//
// Promise: nothing is sampled in the background, so a group that nobody looks at costs no reads. A time of which the
// coordinator knows nothing has no sample. Like lagMs, it goes by the records' own timestamps.

import { groupOverview, type GroupPartition } from "../../src/broker/group-overview.ts";
import type { Refusal } from "../../src/errors.ts";
import type { HttpAnswer } from "../http/message.ts";
import { askGroup } from "./group-requests.ts";
import type { RouteContext } from "./route-context.ts";
import { lookupsMax, mapLogs, pointsAt } from "./timeline.ts";

/** One partition at one time. */
type Lag = Pick<GroupPartition, "offset" | "highWatermark" | "lag" | "lagMs">;

export async function handleLagHistory(call: RouteContext): Promise<HttpAnswer> {
  const now = call.services.world.now();
  const overview = await groupOverview(call.services, call.group, call.shows);
  if ("ok" in overview) return call.refuse(overview);
  const logs = overview.partitions;
  const partitions = logs.map(({ topic, partition }) => ({ topic, partition }));
  // A partition without a leader would be waited for.
  const isLed = logs.every(({ lagMs }) => lagMs !== null);
  const samplesMax = isLed ? Math.floor(lookupsMax / (2 * Math.max(1, logs.length))) : 0;
  const history = await askGroup(call, {
    kind: "commitHistory",
    groupId: call.group,
    partitions,
    samplesMax,
  });
  if (!history.ok) return call.refuse(history);
  // A share group commits nothing, so its coordinator has no past to tell.
  const past = overview.group.type === "share" ? [] : history.samples.filter(({ at }) => at < now);
  const lags = await mapLogs(logs, (_, i) =>
    lagsOf(
      call,
      logs[i],
      past.map(({ at, offsets }) => ({ at, offset: offsets[i] })),
    ),
  );
  if ("ok" in lags) return call.refuse(lags);
  const samples = past.map(({ at }, i) =>
    sampleOf(
      at,
      lags.map((ofLog) => ofLog[i]),
    ),
  );
  const present = { ...sampleOf(now, logs), lagMs: overview.lagMs };
  return call.json(200, { stepMs: history.stepMs, partitions, samples: [...samples, present] });
}

async function lagsOf(
  call: RouteContext,
  log: GroupPartition,
  commits: readonly { readonly at: number; readonly offset: number | null }[],
): Promise<readonly Lag[] | Refusal> {
  const ends = await pointsAt(call, log, { by: "timestamp", values: commits.map(({ at }) => at) });
  if ("ok" in ends) return ends;
  const nexts = commits.map(({ offset }) => Math.max(offset ?? 0, log.logStartOffset));
  const waiting = await pointsAt(call, log, { by: "offset", values: nexts });
  if ("ok" in waiting) return waiting;
  return commits.map(({ at, offset }, i) => {
    const highWatermark = ends[i].offset;
    const { timestamp, offset: first } = waiting[i];
    const lag = Math.max(0, highWatermark - Math.max(nexts[i], first));
    const lagMs = lag === 0 || timestamp < 0 ? 0 : Math.max(0, at - timestamp);
    return { offset, highWatermark, lag, lagMs };
  });
}

function sampleOf(at: number, lags: readonly Lag[]) {
  return {
    at,
    lag: lags.reduce((sum, { lag }) => sum + lag, 0),
    lagMs: lags.reduce((most, { lagMs }) => Math.max(most, lagMs ?? 0), 0),
    committed: lags.map(({ offset }) => offset),
    highWatermarks: lags.map(({ highWatermark }) => highWatermark),
  };
}
