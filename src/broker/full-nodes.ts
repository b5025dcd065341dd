// Whose disks take no records for lack of room.

import type { ReplicaHost } from "../consensus/replica.ts";
import type { Journal } from "../journal/journal.ts";

export interface FullNodesParts {
  readonly nodeId: number;
  readonly host: Pick<ReplicaHost, "peers">;
  readonly journal: Pick<Journal, "healthState">;
}

/** This one too. Of the others as their last heartbeats say. */
export function fullNodes({ nodeId, host, journal }: FullNodesParts): readonly number[] {
  const full = host.peers().flatMap((peer) => (peer.isFull ? peer.nodeId : []));
  return journal.healthState === "full" ? [...full, nodeId] : full;
}
