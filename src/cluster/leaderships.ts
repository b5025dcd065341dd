// Gives leaderships to the replicas that shall have them: the first one of each assignment.
//
// Promise: gently, and without flapping: only after steadyMs in which this node led and the other one was up and caught
// up without a break; one hand-over at a time, at most perTick a tick; after a refusal that log rests. A node in
// maintenance gets none, and gives all of its own away without these waits. Beside a broken link all leaderships, the
// controller's too, go to voters that have been better connected for steadyMs, and none returns to a worse connected one.
// Left to others: which replica is the first (placement.ts).

import type { MemberProgress, Replica, ReplicaHost } from "../consensus/replica.ts";
import type { Done } from "../errors.ts";
import { limits } from "../limits.ts";
import type { World } from "../world.ts";
import { moveOf, partitionOf, placeOf, type LogPlace } from "./initial-members.ts";
import type { ClusterState } from "./cluster-state.ts";
import { Connectivity } from "./connectivity.ts";
import type { Controller } from "./controller.ts";
import { idsOf, least } from "./layout.ts";
import { rulesOf } from "./placement-rules.ts";
import { canTakeOver, isCaughtUp, progressOf } from "./reconfiguration-step.ts";
import { distance } from "./regions.ts";
import { includes } from "./topic-state.ts";

const steadyMs = 10_000;
const perTick = 20;
/** After a hand-over that failed, twice as long each time: one to a node with a slow disk costs an election. */
const restMs = { first: 60_000, max: 480_000 } as const;

export interface LeadershipsParts {
  readonly world: World;
  readonly controller: Controller;
  readonly host: ReplicaHost;
  readonly nodeId: number;
}

/** Makes the replica on that node the first of its assignment, so that a leadership that a person gave away is not
 *  given back. Nothing changes where no replica of the partition is wanted there. */
export async function preferLeader(
  controller: Controller,
  place: LogPlace,
  nodeId: number,
): Promise<Done> {
  const order = () =>
    idsOf(controller.state.topicById(place.topicId)?.assignments[place.partition] ?? []);
  const expected = order();
  if (!expected.includes(nodeId) || expected[0] === nodeId) return { ok: true };
  const nodes = [nodeId, ...expected.filter((other) => other !== nodeId)];
  const changes = [{ partition: place.partition, nodes, expected }];
  const done = await controller.submit({ kind: "assignReplicas", topicId: place.topicId, changes });
  // Another caller may have been faster with the same wish.
  return order()[0] === nodeId ? { ok: true } : done;
}

/** The other voters of a log that is led here which are heard, fit and not in maintenance. Not those that are leaving or whose disks
 *  are full: they would hand the leadership back. */
export function deputiesOf(replica: Replica, state: ClusterState): readonly MemberProgress[] {
  const leaving = moveOf(state, replica.logId)?.removing ?? [];
  return replica
    .progress()
    .filter(({ identity, full, unfit }) => !full && !unfit && !includes(leaving, identity))
    .filter(
      ({ voter, active, identity: { nodeId } }) =>
        voter && active && nodeId !== replica.identity.nodeId && !isInMaintenance(state, nodeId),
    );
}

const isInMaintenance = ({ nodes }: ClusterState, nodeId: number): boolean =>
  (nodes.get(nodeId)?.maintenance ?? "none") !== "none";

interface Steady {
  readonly term: number;
  /** Since when the other replica could have led, monotonic ms. */
  readonly since: number;
}

interface Rest {
  /** Of the process that has not taken over. */
  readonly bootId: number | null;
  readonly ms: number;
  /** Monotonic ms. */
  readonly until: number;
}

export class Leaderships {
  readonly #parts: LeadershipsParts;
  /** Logs led here that another node shall lead. */
  #steady = new Map<string, Steady>();
  /** They outlast the term, which a failed hand-over may end. */
  readonly #rests = new WeakMap<Replica, Rest>();
  readonly #connectivity = new Connectivity(steadyMs);
  #moving = false;
  /** When the last hand-over for maintenance ended, monotonic ms. */
  #gaveAt = -Infinity;
  #closed = false;
  moved = 0;

  constructor(parts: LeadershipsParts) {
    this.#parts = parts;
  }

  close(): void {
    this.#closed = true;
  }

  /** Logs that are led here and that another node could lead. 1 at least until the new leaders have found out who is behind: so long
   *  they tell every replica as in sync. */
  transferable(): number {
    const { world, controller, host } = this.#parts;
    const led = [...host.led()].filter((one) => deputiesOf(one, controller.state).length > 0);
    const isInDoubt = this.#moving || world.monotonic() < this.#gaveAt + limits.newLeaderDoubtMs;
    return Math.max(led.length, isInDoubt ? 1 : 0);
  }

  /** Cost: a few look-ups a log that is led here. */
  tick(): void {
    const now = this.#parts.world.monotonic();
    this.#connectivity.observe(this.#parts.host.peers(), now);
    if (this.#isInMaintenance) {
      if (!this.#moving) void this.#giveAllAway();
      return;
    }
    const steady = new Map<string, Steady>();
    const due: (readonly [Replica, number])[] = [];
    for (const replica of this.#parts.host.led()) {
      const toNode = this.#heir(replica);
      if (toNode === null) continue;
      const { logId, role } = replica;
      const known = this.#steady.get(logId);
      const since = known?.term === role.term ? known.since : now;
      steady.set(logId, { term: role.term, since });
      if (now < (this.#restOf(replica, toNode)?.until ?? now)) continue;
      const isUrgent = this.#connectivity.better.has(toNode);
      if (isUrgent || (now - since >= steadyMs && due.length < perTick))
        due.push([replica, toNode]);
    }
    this.#steady = steady;
    if (due.length > 0 && !this.#moving) void this.#move(due);
  }

  get #isInMaintenance(): boolean {
    return isInMaintenance(this.#parts.controller.state, this.#parts.nodeId);
  }

  /** Within the region where it can, and to each node in turn. Assignments stay, so the leaderships come back afterwards. */
  async #giveAllAway(): Promise<void> {
    const { world, controller, host, nodeId } = this.#parts;
    const given = new Map<number, number>();
    this.#moving = true;
    for (const replica of Array.from(host.led())) {
      if (this.#closed || !this.#isInMaintenance) break;
      const able = deputiesOf(replica, controller.state).filter((one) => isCaughtUp(one));
      if (able.length === 0) continue;
      const to = least(
        able.map(({ identity }) => identity.nodeId),
        (id) => [this.#distance(nodeId, id), given.get(id) ?? 0],
      );
      given.set(to, (given.get(to) ?? 0) + 1);
      if ((await replica.transferLeadership(to)).ok) this.moved += 1;
      this.#gaveAt = world.monotonic();
    }
    this.#moving = false;
  }

  async #move(due: readonly (readonly [Replica, number])[]): Promise<void> {
    this.#moving = true;
    for (const [replica, toNode] of due) {
      if (!this.#closed && this.#heir(replica) === toNode) await this.#handOver(replica, toNode);
    }
    this.#moving = false;
  }

  async #handOver(replica: Replica, toNode: number): Promise<void> {
    const { world, host } = this.#parts;
    const [bootId, last] = [host.bootIdOf(toNode), this.#restOf(replica, toNode)];
    const ms = last === null ? restMs.first : Math.min(2 * last.ms, restMs.max);
    this.#rests.delete(replica);
    if ((await replica.transferLeadership(toNode)).ok) this.moved += 1;
    else this.#rests.set(replica, { bootId, ms, until: world.monotonic() + ms });
  }

  #restOf(replica: Replica, toNode: number): Rest | null {
    const rest = this.#rests.get(replica);
    return rest?.bootId === this.#parts.host.bootIdOf(toNode) ? rest : null;
  }

  /** Node id of the replica that shall lead and can; null: this one leads on. */
  #heir(replica: Replica): number | null {
    return this.#betterConnected(replica) ?? this.#preferred(replica);
  }

  /** The nearest to the preferred leader. Of equals the first in the assignment, which spreads the logs. */
  #betterConnected(replica: Replica): number | null {
    const { better } = this.#connectivity;
    if (better.size === 0 || !replica.ready || replica.members.joint) return null;
    const deputies = deputiesOf(replica, this.#parts.controller.state)
      .filter((one) => one.follows && isCaughtUp(one))
      .map(({ identity }) => identity.nodeId);
    const allowed = this.#allowedLeaders(replica);
    const able = allowed.filter((id) => better.has(id) && deputies.includes(id));
    return able.length === 0 ? null : least(able, (id) => [this.#distance(allowed[0], id)]);
  }

  #preferred(replica: Replica): number | null {
    const { controller, nodeId } = this.#parts;
    const known = partitionOf(controller.state, replica.logId);
    const first = known?.topic.assignments[known.partition][0];
    if (first === undefined || first.nodeId === nodeId || !replica.ready) return null;
    if (isInMaintenance(controller.state, first.nodeId)) return null;
    const isWorse = this.#connectivity.worse.has(first.nodeId);
    if (isWorse && this.#allowedLeaders(replica).includes(nodeId)) return null;
    const { members } = replica;
    if (members.joint || !includes(members.voters, first)) return null;
    return canTakeOver(progressOf(replica.progress(), first)) ? first.nodeId : null;
  }

  /** Node ids, the preferred leader first; of the controller, this node. placement.leader keeps a partition in that one's region. */
  #allowedLeaders({ logId, members }: Replica): readonly number[] {
    const { controller, nodeId } = this.#parts;
    const place = placeOf(logId);
    if (place === null) return [nodeId, ...idsOf(members.voters)];
    const topic = controller.state.topicById(place.topicId);
    const assigned = idsOf(topic?.assignments[place.partition] ?? []);
    const isPinned = topic !== null && rulesOf(controller.state, topic.configs).leader.length > 0;
    return isPinned ? assigned.filter((id) => this.#distance(assigned[0], id) < 2) : assigned;
  }

  #distance(from: number, to: number): number {
    const { nodes } = this.#parts.controller.state;
    return distance(nodes.get(from)?.region ?? null, nodes.get(to)?.region ?? null);
  }
}
