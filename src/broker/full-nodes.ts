// Whose disks take no records for lack of room.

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
