// A node's replicas, and what keeps each from leaving it.
//
// Promise: pure. Given the planner's view, a replica without a hindrance is on its way, or waits for a node that is not absent
// yet. test/cluster/small-clusters.test.ts checks that for every state of small clusters.

import type { ClusterState } from "./cluster-state.ts";
import { chosenFactor, defaultFactorMax, hasMajority, idsOf, Layout } from "./layout.ts";
import { isEvacuated } from "./node-registry.ts";
import { lostNodes, reassignments, type NodesView } from "./placement.ts";
import { machineOf } from "./regions.ts";
import { newcomersOf, readersOf, type TopicState } from "./topic-state.ts";

export interface Holding {
  readonly nodeId: number;
  readonly topic: TopicState;
  readonly partition: number;
  /** Node ids: the wanted voters, and those that may be the voters now. */
  readonly quorums: readonly (readonly number[])[];
}

const noMajority = "a move needs a majority of its replicas, and too few answer";

export function* holdingsOf(state: ClusterState, nodeId: number): Generator<Holding> {
  for (const name of state.names) {
    const topic = state.topic(name)!;
    for (const [partition, assignment] of topic.assignments.entries()) {
      const voting = idsOf([...assignment, ...(topic.moves.get(partition)?.removing ?? [])]);
      if (![...voting, ...idsOf(readersOf(topic, partition))].includes(nodeId)) continue;
      // A former replica on a newcomer's node may be lost.
      const learners = idsOf(newcomersOf(topic, partition));
      const quorums = [idsOf(assignment), voting.filter((id) => !learners.includes(id))];
      yield { nodeId, topic, partition, quorums };
    }
  }
}

/** Those that stay on a node which is to be emptied, each with why, for a person. `refusing`: nodes that take no records. */
export function hindrances(
  state: ClusterState,
  held: readonly Holding[],
  view: NodesView & { readonly refusing: ReadonlySet<number> },
): readonly (Holding & { readonly detail: string })[] {
  const planned = new Set(
    reassignments(state, Infinity, view).flatMap(({ topicId, changes }) =>
      changes.map(({ partition }) => `${topicId}/${partition}`),
    ),
  );
  const lost = lostNodes(state, view);
  // Unlike an unfit node, a full one never becomes absent.
  const filled = view.refusing.difference(view.unfit);
  return held.flatMap((holding) => {
    const { topic, partition } = holding;
    if (planned.has(`${topic.topicId}/${partition}`)) return [];
    const detail =
      topic.moves.get(partition)?.settled === false
        ? whyStuck(holding, { lost, filled })
        : whyUnplanned(state, holding, view);
    return detail === null ? [] : { ...holding, detail };
  });
}

/** null: its move goes on. */
function whyStuck(
  { topic, partition, quorums: [wanted] }: Holding,
  { lost, filled }: Record<"lost" | "filled", ReadonlySet<number>>,
): string | null {
  const newcomers = newcomersOf(topic, partition);
  for (const { nodeId } of newcomers) {
    if (lost.has(nodeId))
      return `its move waits for node ${nodeId}, which is absent; bring that back, or add a node`;
    if (filled.has(nodeId)) return `its move waits for node ${nodeId}, whose disk is full`;
  }
  // The oldest vote: a target that was given up is among those that leave.
  const voting = [...topic.assignments[partition], ...topic.moves.get(partition)!.removing]
    .filter((one) => !newcomers.includes(one))
    .sort((a, b) => a.incarnation - b.incarnation)
    .slice(0, chosenFactor(topic, partition) ?? defaultFactorMax);
  return hasMajority(wanted, lost) && hasMajority(idsOf(voting), lost) ? null : noMajority;
}

const but = (nodeIds: readonly number[], why: string): string =>
  `node ${nodeIds.join(" or ")} could take it, but ${why}`;

function whyUnplanned(
  state: ClusterState,
  { nodeId, topic, quorums: [voters] }: Holding,
  { silent, unfit, full }: NodesView,
): string {
  const layout = Layout.of(state, topic.configs);
  const taken = layout.among(voters.filter((id) => id !== nodeId)).map(machineOf);
  const free = idsOf(
    layout.nodes.filter((node) => !isEvacuated(node) && !taken.includes(machineOf(node))),
  );
  const { only } = layout.rules;
  const within = only === null ? "" : ` within placement.only=${only.join()}`;
  if (free.length === 0) return `no machine in service${within} is without a replica; add one`;
  if (free.every((id) => silent.has(id))) return but(free, "does not answer");
  const able = free.filter((id) => !silent.has(id) && !unfit.has(id));
  if (able.length === 0) return but(free, "takes no records");
  if (!hasMajority(voters, silent)) return noMajority;
  if (able.every((id) => full.has(id))) return but(able, "is nearly full");
  const awaited = free.filter((id) => !able.includes(id));
  return awaited.length > 0 ? but(awaited, "takes no records") : "see rivulet cluster placement";
}
