// An operator's verbs for taking a node out of service and back, and for the balance.
//
// Left to others: handing over (cluster/leaderships.ts), moving replicas (cluster/planner.ts, cluster/rebalancer.ts).

import type { ClusterState, TopicState } from "../cluster/cluster-state.ts";
import type { Maintenance } from "../cluster/commands.ts";
import { hindrances, holdingsOf } from "../cluster/holdings.ts";
import { logIdOf } from "../cluster/initial-members.ts";
import { hasMajority, idsOf } from "../cluster/layout.ts";
import type { MaintenanceStatus } from "../cluster/membership.ts";
import { unknownNode } from "../cluster/node-registry.ts";
import type { RebalancePlan } from "../cluster/rebalancer.ts";
import { regionOf } from "../cluster/regions.ts";
import { awaitedVoters } from "../cluster/voters.ts";
import { doubted, type Refusal } from "../errors.ts";
import { fullNodes } from "./full-nodes.ts";
import type { PartitionReports } from "./leader-reports.ts";
import type { BrokerParts } from "./local-broker.ts";

export interface MaintenanceVerbs {
  /** Refuses invalid_request for a node that is no member. Cost: the partitions, and calls to that node, the controller's leader and the leaders of its partitions. */
  maintenance(nodeId: number): Promise<MaintenanceStatus | Refusal>;
  /** Answers once the mode is committed. It lasts over restarts. */
  setMaintenance(nodeId: number, mode: Maintenance): Promise<MaintenanceStatus | Refusal>;
  /** Cost: a call to every node. */
  rebalancePlan(): Promise<RebalancePlan | Refusal>;
  /** Moves that have begun go on. */
  alterRebalance(wanted: { readonly paused: boolean }): Promise<RebalancePlan | Refusal>;
}

export function maintenanceVerbs(parts: BrokerParts): MaintenanceVerbs {
  const { controller, rebalancer } = parts;
  return {
    maintenance: (nodeId) => statusOf(parts, nodeId),
    async setMaintenance(nodeId, maintenance) {
      const outcome = await controller.submit({ kind: "markNode", nodeId, maintenance });
      if (!outcome.ok) return outcome;
      const status = await statusOf(parts, nodeId);
      return "code" in status ? doubted(status) : status;
    },
    rebalancePlan: () => rebalancer.plan(),
    async alterRebalance({ paused }) {
      const outcome = await controller.submit({ kind: "pauseRebalance", paused });
      if (!outcome.ok) return outcome;
      const plan = await rebalancer.plan();
      return "code" in plan ? doubted(plan) : plan;
    },
  };
}

async function statusOf(parts: BrokerParts, nodeId: number): Promise<MaintenanceStatus | Refusal> {
  const { controller, cluster, rebalancer, sessions, topics } = parts;
  // A node that is cut off would find nothing that can move, and call the drain finished.
  const caught = await sessions.catchUp();
  if (!caught.ok) return caught;
  // One that is heard and does not answer may lead anything.
  const leads = cluster.reaches(nodeId)
    ? ((await rebalancer.reports.of(nodeId))?.transferable ?? 1)
    : 0;
  const node = controller.state.nodes.get(nodeId);
  const isEmptied = node?.maintenance === "drain" || node?.draining === true;
  const view = isEmptied ? await parts.plannerView.ask() : null;
  const [reports, ofMetadata] = await Promise.all([
    reportsOf(parts, nodeId),
    cluster.controllerGroup(!cluster.reaches(nodeId)),
  ]);
  const { state } = controller;
  const mode = state.nodes.get(nodeId)?.maintenance;
  if (mode === undefined) return unknownNode(nodeId, "describe");
  const silent = new Set([...state.nodes.keys()].filter((id) => !cluster.reaches(id)));
  const quarantined = idsOf([...state.nodes.values()].filter((one) => one.quarantined));
  const unable = [...state.nodes.keys()].filter((id) => id !== nodeId && takesNoRecords(parts, id));
  const gone = [...silent, ...quarantined, ...state.removedNodes.keys()];
  const without = new Set([...gone, ...unable, ...drainedWith(state, nodeId), nodeId]);
  const held = [...holdingsOf(state, nodeId)];
  // Without the planner's word any of them may be about to move.
  const hindered =
    view === null ? [] : hindrances(state, held, { ...view, refusing: new Set(unable) });
  const leaving = mode === "drain" ? held.length - hindered.length : 0;
  const metadata = {
    topic: null,
    partition: 0,
    quorums: [idsOf(controller.replica.members.voters)],
  };
  const needed = [metadata, ...held].flatMap(({ topic, partition, quorums: likely }) => {
    const report = topic ? reports.get(logIdOf({ topicId: topic.topicId, partition })) : ofMetadata;
    const voting = report?.members.filter(({ voter }) => voter) ?? [];
    const told = topic && isMoving(topic, partition) ? idsOf(voting) : [];
    // As after a recovery: the others are assigned, but a silent one gets no vote.
    if (silent.has(nodeId) && told.length === 1 && !without.has(told[0])) return [];
    const quorums = [...likely, told];
    const inSyncMin = (topic && topics.byName(topic.name)?.settings.minInsyncReplicas) ?? 1;
    // Writes would wait until they have caught up. Beside a silent node they do so already.
    const lagging = silent.has(nodeId) ? [] : idsOf(voting.filter(({ inSync }) => !inSync));
    const behind = new Set(lagging).difference(without);
    const detail = quorums
      .filter((voters) => voters.includes(nodeId))
      .map((voters) => whyNeeded(voters, without.union(behind), inSyncMin))
      .find((why) => why !== null);
    if (detail === undefined) return [];
    const causes = unable
      .filter((id) => quorums.some((voters) => voters.includes(id)))
      .map((id) => `node ${id} takes no records`)
      .concat(Array.from(behind, (id) => `node ${id} is behind`));
    return { topic, partition, kind: "needed" as const, detail: [detail, ...causes].join("; ") };
  });
  const vote = view === null ? [] : keptVote(parts, nodeId, new Set([...view.silent, ...unable]));
  const staying = [...vote, ...hindered].map((one) => ({ ...one, kind: "stays" as const }));
  const alike = Map.groupBy([...staying, ...needed], (one) => `${one.topic?.name}/${one.detail}`);
  return {
    nodeId,
    mode,
    pending: mode === "none" ? 0 : leads + leaving,
    replicas: held.length,
    neededBy: needed.length,
    obstacles: Array.from(alike.values(), (some) => {
      const [{ topic, kind, detail }] = some;
      const partitions = topic === null ? [] : some.map(({ partition }) => partition);
      return { topic: topic?.name ?? null, partitions, kind, detail };
    }),
  };
}

/** Why a node that is being removed still votes in the controller; none if it does not, or its vote is on its way. */
function keptVote({ controller }: BrokerParts, nodeId: number, unable: ReadonlySet<number>) {
  const { state, replica } = controller;
  if (!state.nodes.get(nodeId)!.draining || !idsOf(replica.members.voters).includes(nodeId))
    return [];
  return awaitedVoters(state, replica.members, unable).map((id) => ({
    topic: null,
    partition: 0,
    detail: `its vote waits for node ${id}, which is silent or takes no records; bring that back, add a node in its place, or remove it too, which may leave a single voter`,
  }));
}

/** What the leaders of the node's partitions tell: the metadata says neither who is behind, nor how many of a move's wanted
 *  replicas are learners still. Of a silent node only the moves matter. */
async function reportsOf(
  { controller, cluster, logs }: BrokerParts,
  nodeId: number,
): Promise<PartitionReports> {
  const logIds = [...holdingsOf(controller.state, nodeId)]
    .filter(({ topic, partition }) => cluster.reaches(nodeId) || isMoving(topic, partition))
    .map(({ topic: { topicId }, partition }) => logIdOf({ topicId, partition }));
  return await logs.reports(logIds);
}

const isMoving = ({ moves }: TopicState, partition: number): boolean =>
  moves.get(partition)?.settled === false;

/** It is heard, but its disk is full, has failed or hangs, or its line loses appends. */
function takesNoRecords(parts: BrokerParts, nodeId: number): boolean {
  return parts.host.isUnfit(nodeId) || fullNodes(parts).includes(nodeId);
}

/** The nodes of its region, or zone, if all of them are out of service: they will be stopped together. */
function drainedWith({ nodes }: ClusterState, nodeId: number): readonly number[] {
  const label = nodes.get(nodeId)!.region;
  if (label === null) return [];
  return [regionOf(label), label].flatMap((name) => {
    const all = [...nodes.values()].filter(
      ({ region }) => region === name || regionOf(region) === name,
    );
    return all.every(({ maintenance }) => maintenance !== "none") ? idsOf(all) : [];
  });
}

/** null: the log goes on without these nodes. */
function whyNeeded(
  voters: readonly number[],
  without: ReadonlySet<number>,
  inSyncMin: number,
): string | null {
  const left = voters.filter((id) => !without.has(id)).length;
  const share = `${left} of ${voters.length} replicas would be left`;
  if (!hasMajority(voters, without)) return `${share}, which is no majority`;
  // One that asks for more replicas than it has takes no such writes anyway.
  const isTooFew = left < inSyncMin && inSyncMin <= voters.length;
  return isTooFew ? `${share}, and min.insync.replicas is ${inSyncMin}` : null;
}
