// Whose disks take no records for lack of room, and who takes none for whatever reason.

import type { Assignment } from "../cluster/commands.ts";
import type { Controller } from "../cluster/controller.ts";
import type { ReplicaHost } from "../consensus/replica.ts";
import type { Journal } from "../journal/journal.ts";

export interface FullNodesParts {
  readonly nodeId: number;
  readonly host: Pick<ReplicaHost, "peers">;
  readonly journal: Pick<Journal, "healthState">;
}

/** As their last heartbeats say. */
export const fullPeers = (host: FullNodesParts["host"]): readonly number[] =>
  host.peers().flatMap((peer) => (peer.isFull ? peer.nodeId : []));

/** This one too. */
export function fullNodes({ nodeId, host, journal }: FullNodesParts): readonly number[] {
  return [...fullPeers(host), ...(journal.healthState === "full" ? [nodeId] : [])];
}

export const fullAmong = (parts: FullNodesParts, replicas: Assignment): readonly number[] =>
  fullNodes(parts).filter((full) => replicas.some(({ nodeId }) => nodeId === full));

interface AvoidedNodesParts extends FullNodesParts {
  readonly controller: Pick<Controller, "state">;
  readonly host: Pick<ReplicaHost, "peers" | "isUnfit">;
  readonly reachable: (nodeId: number) => boolean;
}

/** The last choice for new partitions: those that are out of reach, unfit or full. */
export function avoidedNodes(parts: AvoidedNodesParts): ReadonlySet<number> {
  const { controller, reachable, host } = parts;
  const away = [...controller.state.nodes.keys()].filter(
    (id) => !reachable(id) || host.isUnfit(id),
  );
  return new Set([...away, ...fullNodes(parts)]);
}
