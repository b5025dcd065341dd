// Who shall vote in the controller's log.
//
//   machines that stay  1-2   3-4   5 and more
//   voters                1     3     5                the others are learners
//
// They lie like the voters of a topic under the cluster's defaults (layout.ts), but placement.only does not bind them: every
// node has the metadata. There are five only where the home region has five machines, or five survive any region.
//
// Silence never costs the survival of a region: a line heals, and another region may burn before it does. With eu cut off,
// 2 + 2 + 1 keeps one silent voter there rather than become 3 + 2, until eu is drained, removed or absent (absences.ts).
//
// Nor does silence leave a single voter: only an operator does, by keeping fewer than three machines. If a voter leaves and too few
// are heard for three, a silent node is wanted. The one that leaves votes until that has caught up, and its removal waits.
//
// Promise: pure; 1, 3 or 5, never 2 or 4 (an even number waits for more nodes and survives no more of them); a voter
// stays one unless it leaves, is down for long while another could take its place, stands in the wrong region, or fewer are wanted;
// except as above, only nodes that are up become voters, so that one that never came keeps nobody waiting. Left to others: getting
// there by one joint change (reconciler.ts).

import type { Members } from "../consensus/replica.ts";
import type { ClusterState } from "./cluster-state.ts";
import { sameNumbers } from "./node-registry.ts";
import { countIn, hasMajority, idsOf, Layout, machinesIn, type Choice } from "./layout.ts";
import { includes } from "./topic-state.ts";

export interface VotersView {
  /** Nodes that have been silent for long, or cannot take the vote that they are to get. */
  readonly down: ReadonlySet<number>;
  /** Nodes that are silent now, however long. */
  readonly silent: ReadonlySet<number>;
  /** Those that are down and have no vote: a change that wants one of them waits. */
  readonly downSpares?: ReadonlySet<number>;
  /** Node id of the controller's leader: it stays when fewer are wanted, so that nothing is handed over. */
  readonly leader: number;
}

/** Node ids, ascending; null: they are right as they are. */
export function votersPlan(state: ClusterState, view: VotersView): readonly number[] | null {
  const current = state.controllerVoters;
  const layout = layoutOf(state);
  const allStay = layout.among(current).length === current.length;
  const choice: Choice = {
    ...candidatesOf(state, view, { layout, keepsThree: !allStay && current.length > 1 }),
    current,
    weight: ({ nodeId, region }, others) => [
      Number(nodeId !== view.leader),
      Number(view.silent.has(nodeId)),
      others.filter((other) => other.region === region).length,
    ],
  };
  const best = bestVoters(layout, choice, view.down);
  // Voters that turn out to share a machine are still better than a single one.
  if (allStay && best.length === 1 && current.length > 1) return null;
  const isAble = hasMajority(best, view.silent);
  // One that leaves cannot wait: after a recovery most voters are silent for good.
  if (!isAble && allStay) return null;
  const voters = isAble ? best : idsOf(layout.choose({ ...choice, avoid: view.silent }));
  return voters.length === 0 || sameNumbers(voters, current) ? null : voters.sort((a, b) => a - b);
}

/** How many shall vote, and who may: those that are heard or wanted already; silent ones too if only that `keepsThree`. */
function candidatesOf(
  state: ClusterState,
  { silent, downSpares }: VotersView,
  { layout, keepsThree }: { readonly layout: Layout; readonly keepsThree: boolean },
): Pick<Choice, "size" | "among"> {
  const { nodes, machines } = layout;
  const ready = nodes.filter(
    ({ nodeId }) => state.controllerVoters.includes(nodeId) || !silent.has(nodeId),
  );
  // A spare that is down is awaited as the third voter, not as the fifth.
  const atHand = ready.filter(({ nodeId }) => !downSpares?.has(nodeId));
  if (machinesIn(atHand) >= 5) return { size: controllerSize(layout), among: ready };
  if (machinesIn(ready) >= 3) return { size: 3, among: ready };
  if (keepsThree && machines >= 3) return { size: 3, among: nodes };
  return { size: 1, among: ready };
}

/** Without those that are down, unless the loss of a region is survived only with them. */
function bestVoters(layout: Layout, choice: Choice, down: ReadonlySet<number>): number[] {
  const withoutDown = { ...choice, avoid: down };
  const downWhereNeeded = { ...choice, current: choice.current.filter((id) => !down.has(id)) };
  // The best first. Three that run survive as many further deaths as five of which one is down.
  const choices = [withoutDown, downWhereNeeded].flatMap((how) =>
    [how.size, Math.min(how.size, 3)].map((size) => layout.choose({ ...how, size })),
  );
  return idsOf(choices.find((voters) => layout.fatalRegion(voters) === null) ?? choices[0]);
}

/** Which of the `unable` nodes keep the controller's log from getting its wanted voters (reconfiguration-step.ts). */
export function awaitedVoters(
  state: ClusterState,
  { voters }: Members,
  unable: ReadonlySet<number>,
): readonly number[] {
  const missing = state.controllerTarget().voters.filter(({ nodeId }) => unable.has(nodeId));
  const isAble = hasMajority(state.controllerVoters, unable);
  return idsOf(missing.filter((replica) => !isAble || !includes(voters, replica)));
}

/** Whether these members of the controller's log are right, given that all nodes are up. */
export function isFormed(state: ClusterState, { voters, joint }: Members): boolean {
  const allUp = { down: new Set<number>(), silent: new Set<number>(), leader: 0 };
  return (
    !joint &&
    sameNumbers(idsOf(voters), state.controllerVoters) &&
    votersPlan(state, allUp) === null
  );
}

/** A sentence if the loss of a region that the controller should survive would stop it. Cost: the nodes. */
export function votersWarnings(state: ClusterState): readonly string[] {
  const voters = state.controllerVoters.flatMap((nodeId) => state.nodes.get(nodeId) ?? []);
  const region = layoutOf(state).fatalRegion(voters);
  if (region === null) return [];
  return [
    `The metadata does not survive the loss of ${region}, which has ${countIn(voters, region)} of the controller's ${voters.length} voters: ` +
      "other regions have too few nodes in service",
  ];
}

/** How many voters the controller has on five machines or more. */
function controllerSize(layout: Layout): 3 | 5 {
  const { nodes, regions, home, spreads } = layout;
  if (!spreads) return home === null || regions.get(home)! >= 5 ? 5 : 3;
  return layout.survivesRegion(layout.choose({ size: 5, current: [], among: nodes })) ? 5 : 3;
}

const layoutOf = (state: ClusterState): Layout => Layout.of(state, { "placement.only": "all" });
