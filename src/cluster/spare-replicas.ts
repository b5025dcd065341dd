// The replicas that are leaving a partition and could vote for a while, so that another one can be copied anew on its own node
// without the partition having one voter less. After a cancelled move that is the replica which the move had begun.
//
// Promise: nobody waits for a spare for ever: one that has stopped gaining on the log's end is none. A move is often cancelled
// just because its new replica does not get there. Left to others: when a spare votes (reconfiguration-step.ts).
//
// December 2026: giving the former replica its place back instead lost records. It may have left the voters by then, and a node
// that was restored created it again, empty, under a name with which it had voted.

import { raftIdOf, type ReplicaIdentity } from "../consensus/identity.ts";
import type { MemberProgress, Replica } from "../consensus/replica.ts";
import type { ClusterState } from "./cluster-state.ts";
import { allows, rulesOf } from "./placement-rules.ts";
import { isCaughtUp } from "./reconfiguration-step.ts";
import { includes, replicasOf, succeeds, type TopicState } from "./topic-state.ts";

/** So long a spare that is behind may come no closer to the log's end. */
export const stalledMsMax = 30_000;

/** The spares as far as the metadata can tell. One with a successor on its node makes room itself, or was damaged. */
export function sparesOf(
  state: ClusterState,
  topic: TopicState,
  partition: number,
): readonly ReplicaIdentity[] {
  const removing = topic.moves.get(partition)?.removing ?? [];
  const wanted = replicasOf(topic, partition);
  return removing.filter((one) => {
    const node = state.nodes.get(one.nodeId);
    if (node === undefined || wanted.some(({ nodeId }) => nodeId === one.nodeId)) return false;
    if (removing.some((other) => succeeds(other, one))) return false;
    return allows(rulesOf(state, topic.configs), node.region);
  });
}

type Leader = Pick<Replica, "commitIndex" | "role" | "progress">;

interface Look {
  /** As in ReconfigurationView. */
  readonly floor: number;
  /** Monotonic ms. */
  readonly now: number;
}

/** The closest that a spare has come to the log's end, in entries, under the leader of that term. */
interface Gain {
  readonly term: number;
  readonly lag: number;
  readonly at: number;
}

/** What the leaders on this node have seen of their spares. */
export class SpareWatch {
  /** By Raft id. */
  readonly #gains = new WeakMap<Leader, Map<number, Gain>>();

  /** Those of the spares that are members of the log, and fit to vote now or on their way there. */
  fit(leader: Leader, spares: readonly ReplicaIdentity[], look: Look): readonly ReplicaIdentity[] {
    if (spares.length === 0) this.#gains.delete(leader);
    return (
      leader
        .progress()
        .filter(({ identity }) => includes(spares, identity))
        .filter(({ active, damaged, full }) => active && !damaged && !full)
        // What it has acknowledged before it fell mute may be gone.
        .filter(({ follows, matchIndex }) => follows || matchIndex < look.floor)
        .filter((member) => look.now - this.#gainedAt(leader, member, look) < stalledMsMax)
        .map(({ identity }) => identity)
    );
  }

  #gainedAt(leader: Leader, member: MemberProgress, { floor, now }: Look): number {
    const gains = this.#gains.get(leader) ?? new Map<number, Gain>();
    const id = raftIdOf(member.identity);
    const [known, { term }] = [gains.get(id), leader.role];
    const lag = leader.commitIndex - member.matchIndex;
    if (known?.term === term && lag >= known.lag && !isCaughtUp(member, floor)) return known.at;
    this.#gains.set(leader, gains.set(id, { term, lag, at: now }));
    return now;
  }
}
