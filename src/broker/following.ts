// Whether this node still hears of what is written to partitions, for readers that only wait to be woken.
//
// Promise: while every node with a replica is reached, cutOff() asks nobody. A partition that nobody leads is not cut off: no
// other node could show more of it. Left to others: regions, whose replicas have an age (regions/marks.ts).

import { idsOf } from "../cluster/layout.ts";
import { refuse, type Refusal } from "../errors.ts";
import { majorityOf } from "../majority.ts";
import { sleep } from "../world.ts";
import type { PartitionReports } from "./leader-reports.ts";
import type { BrokerParts } from "./local-broker.ts";
import type { PartitionLog } from "./partition-log.ts";
import { leaderCall, reachedCall } from "./partition-verbs.ts";
import { seekLeader } from "./regions/regions.ts";

/** How long a replica may take to get what its leader has committed, and another node to answer, ms. */
const patienceMs = 1_000;
/** Questions of this long share their calls, ms. With calls of their own, 500 idle tails took 40% of a core. */
const gatherMs = 250;

/** No partitions named: all of the topic. */
export interface FollowingVerbs {
  /** Whether a replica that local reads use stays behind its leader. Logs without one hold an election. Cost: a shared call to each leader's node. */
  lags(topic: string, partitions: readonly number[]): Promise<boolean>;
  /** node_unreachable if a partition may go on out of this node's reach, else null. Null among regions: their readers stay at home. */
  cutOff(topic: string, partitions: readonly number[]): Promise<Refusal | null>;
}

export function followingVerbs(parts: BrokerParts): FollowingVerbs {
  const { topics, logs, offsets, cluster, controller } = parts;
  const logsOf = (name: string, partitions: readonly number[]): PartitionLog[] => {
    const topic = topics.byName(name);
    if (topic === null || controller.state.nodes.size === 1) return [];
    const wanted = partitions.length > 0 ? partitions : [...topic.state.assignments.keys()];
    return wanted.flatMap((partition) => topic.log(partition) ?? []);
  };
  const reportsOf = sharedReports(parts);
  const reachOfPeers = sharedReach(parts);
  return {
    async lags(topic, partitions) {
      if (logs.regions.map.areSeveral) return (await offsets.age(topic, partitions)).lags;
      const followed = logsOf(topic, partitions).filter(
        (log) => log.here !== null && !log.isLedHere,
      );
      if (followed.length === 0) return false;
      const told = await reportsOf(followed);
      const endOf = ({ logId }: PartitionLog) => told.get(logId)?.bounds.highWatermark ?? 0;
      const behind = followed.filter((log) => !log.has(endOf(log)));
      const reached = behind.map((log) => log.reaches(endOf(log), patienceMs));
      return (await Promise.all(reached)).includes(false);
    },
    async cutOff(topic, partitions) {
      const reachesAll = controller.state.nodes.keys().every((nodeId) => cluster.reaches(nodeId));
      if (reachesAll || logs.regions.map.areSeveral) return null;
      const found = await Promise.all(
        logsOf(topic, partitions).map((log) => cutOffOf(parts, log, reachOfPeers)),
      );
      return found.find((refusal) => refusal !== null) ?? null;
    },
  };
}

/** logs.reports(), once for all who ask within gatherMs. */
function sharedReports({ world, logs }: BrokerParts) {
  const wanted = new Set<PartitionLog>();
  let next: Promise<PartitionReports> | null = null;
  return (followed: readonly PartitionLog[]): Promise<PartitionReports> => {
    for (const log of followed) wanted.add(log);
    return (next ??= sleep(world, gatherMs).then(() => {
      const asked = [...wanted];
      wanted.clear();
      next = null;
      asked.forEach(seekLeader);
      return logs.reports(asked.map(({ logId }) => logId));
    }));
  };
}

/** For each peer that answers, the nodes that it reaches. */
type ReachOfPeers = Promise<readonly (readonly number[])[]>;

/** Asks the peers once for all who ask within gatherMs. */
function sharedReach({ world, logs, cluster, controller, assignments }: BrokerParts) {
  let next: ReachOfPeers | null = null;
  return (): ReachOfPeers =>
    (next ??= sleep(world, gatherMs).then(async () => {
      next = null;
      const asked = [...controller.state.nodes.keys()]
        .filter((nodeId) => nodeId !== assignments.nodeId && cluster.reaches(nodeId))
        .map((to) => logs.peers.ask(reachedCall, {}, { to, timeoutMs: patienceMs }));
      return (await Promise.all(asked)).flatMap((told) => (told.ok ? [told.nodeIds] : []));
    }));
}

async function cutOffOf(
  { logs, cluster, assignments }: BrokerParts,
  { logId, finder, here, isLedHere }: PartitionLog,
  reachOfPeers: () => ReachOfPeers,
): Promise<Refusal | null> {
  const leader = finder.known();
  if (!isLedHere && leader !== null && cluster.reaches(leader)) return null;
  const members = idsOf(here?.replica.members.voters ?? []);
  const voters = members.length > 0 ? members : assignments.nodesToAsk(logId);
  const reached = voters.filter((nodeId) => cluster.reaches(nodeId));
  const refusal = (whom: string) =>
    refuse(
      "node_unreachable",
      `Cannot follow ${logs.nameOf(logId)} here: this node has no connection to ${whom}. Ask another node`,
      { retryAfterMs: 1_000 },
    );
  const majority = majorityOf(voters.length);
  const areMostAway = voters.length - reached.length >= majority;
  if (areMostAway && cluster.isInMinority()) return refusal("most of its replicas");
  const to = reached.find((nodeId) => nodeId !== assignments.nodeId);
  if (to === undefined && areMostAway) {
    // No replica can be asked. Whether they are down or only the links to them, other nodes know.
    const isMajority = (nodeIds: readonly number[]) =>
      voters.filter((one) => nodeIds.includes(one) && !cluster.reaches(one)).length >= majority;
    return (await reachOfPeers()).some(isMajority)
      ? refusal("its replicas, which others reach")
      : null;
  }
  if (isLedHere || to === undefined || reached.length === voters.length) return null;
  const told = await logs.peers.ask(
    leaderCall,
    { waitMs: 1 },
    { to, logId, timeoutMs: patienceMs },
  );
  return told.ok && !cluster.reaches(told.leader)
    ? refusal(`node ${told.leader}, which leads`)
    : null;
}
