// The copies that the planner has begun, by the node that receives them: a disk that fills a hundred replicas at once
// finishes none of them soon. And the moves of the whole cluster, whoever has begun them.
//
// In the memory of the controller's leader: its successor begins with none, so a node may get twice as many for a while.

import type { World } from "../world.ts";
import type { ClusterState } from "./cluster-state.ts";
import { logIdOf, movesIn, type LogPlace } from "./initial-members.ts";
import { hasMajority, idsOf } from "./layout.ts";
import type { TopicReassignments } from "./placement.ts";
import { replicasOf } from "./topic-state.ts";

export const copiesPerNodeMax = 4;
/** Partitions that move at once, of the whole cluster. */
export const movesMax = 100;
/** A move that never ends must not hold up the others for ever. */
const countedMs = 10 * 60_000;

interface Copy extends LogPlace {
  /** Node ids: the voters before the move, and those that get a replica. */
  readonly from: readonly number[];
  readonly to: readonly number[];
  /** Monotonic ms. */
  readonly until: number;
}

export class CopiesUnderWay {
  readonly #world: World;
  #copies: Copy[] = [];
  /** By log id: when its move was first seen able to go on, monotonic ms. */
  #movingSince = new Map<string, number>();

  constructor(world: World) {
    this.#world = world;
  }

  /** Before the moves are applied to the state. */
  begin(state: ClusterState, { topicId, changes }: TopicReassignments): void {
    const until = this.#world.monotonic() + countedMs;
    for (const { partition, nodes, readers = [], expected: from } of changes) {
      const before = idsOf(replicasOf(state.topicById(topicId), partition));
      const to = [...nodes, ...readers].filter((nodeId) => !before.includes(nodeId));
      this.#copies.push({ topicId, partition, from, to, until });
    }
  }

  /** How many more each node may get. Moves that wait for a silent node do not count. */
  room(state: ClusterState, silent: ReadonlySet<number>): (nodeId: number) => number {
    const now = this.#world.monotonic();
    this.#copies = this.#copies.filter(
      ({ topicId, partition, until }) =>
        now < until && state.topicById(topicId)?.moves.get(partition)?.settled === false,
    );
    const absent = new Set([...silent, ...state.removedNodes.keys()]);
    const running = this.#copies.filter(
      ({ from, to }) => hasMajority(from, absent) && !to.some((nodeId) => absent.has(nodeId)),
    );
    return (nodeId) => copiesPerNodeMax - running.filter(({ to }) => to.includes(nodeId)).length;
  }

  /** How many more partitions may move. Moves to a silent node do not count: it may take the planner to end them. */
  movesLeft(state: ClusterState, silent: ReadonlySet<number>): number {
    const now = this.#world.monotonic();
    this.#movingSince = new Map(
      movesAmongHeard(state, silent).map((logId) => [logId, this.#movingSince.get(logId) ?? now]),
    );
    const counted = [...this.#movingSince.values()].filter((since) => now - since < countedMs);
    return movesMax - counted.length;
  }
}

/** Log ids. */
function movesAmongHeard(state: ClusterState, silent: ReadonlySet<number>): readonly string[] {
  if (state.unsettled === 0) return [];
  const isHeard = (nodeId: number): boolean => state.nodes.has(nodeId) && !silent.has(nodeId);
  return [...movesIn(state)]
    .filter(
      ({ topic, partition, move }) =>
        !move.settled && idsOf(topic.assignments[partition]).every(isHeard),
    )
    .map(logIdOf);
}
