// A node that stops in order hands over what it leads, so that writers do not wait for an election.
//
// Promise: bounded: what could not be handed over in time is given up with the node, as after a crash. Each log goes
// to the voter that has the most of its log, if possible one that may keep it; equals take turns, so that not all goes to one node.
// Left to others: transferring (the replica).

import type { ClusterState } from "../cluster/cluster-state.ts";
import { least } from "../cluster/layout.ts";
import { deputiesOf } from "../cluster/leaderships.ts";
import { isCaughtUp } from "../cluster/reconfiguration-step.ts";
import type { Replica, ReplicaHost } from "../consensus/replica.ts";
import { within, type World } from "../world.ts";

/** Logs that are handed over at once. */
const atOnce = 32;

interface HandoverParts {
  readonly world: World;
  readonly host: Pick<ReplicaHost, "led">;
  readonly controller: { readonly state: ClusterState };
}

export interface HandedOver {
  readonly handed: number;
  /** Led by this node still. */
  readonly kept: number;
}

export async function handOver(
  { host, world, controller }: HandoverParts,
  timeoutMs: number,
): Promise<HandedOver> {
  const led = [...host.led()].filter((replica) => replica.members.voters.length > 1);
  if (led.length === 0) return { handed: 0, kept: 0 };
  let [isLate, handed] = [false, 0];
  const given = new Map<number, number>();
  const queue = led.values();
  const work = async (): Promise<void> => {
    for (const replica of queue) {
      if (isLate) return;
      const to = successor(replica, controller.state, given);
      if (to === null) continue;
      given.set(to, (given.get(to) ?? 0) + 1);
      if ((await replica.transferLeadership(to)).ok) handed += 1;
    }
  };
  await within(world, timeoutMs, Promise.all(Array.from({ length: atOnce }, work)));
  isLate = true;
  return { handed, kept: led.length - handed };
}

/** The active, fit voter that has the most; of equals the one that was given least. null: nobody is there. */
function successor(
  replica: Replica,
  state: ClusterState,
  given: ReadonlyMap<number, number>,
): number | null {
  const own = replica.identity.nodeId;
  const fit = replica
    .progress()
    .filter(
      ({ identity, voter, active, unfit }) => voter && active && !unfit && identity.nodeId !== own,
    );
  if (fit.length === 0) return null;
  // The others would hand it on, and one that is being replaced may be too damaged to lead.
  const deputies = deputiesOf(replica, state).filter((one) => isCaughtUp(one));
  return least(deputies.length > 0 ? deputies : fit, ({ identity, matchIndex, full }) => [
    0 - matchIndex,
    Number(full),
    given.get(identity.nodeId) ?? 0,
  ]).identity.nodeId;
}
