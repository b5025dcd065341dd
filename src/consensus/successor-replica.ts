// A replica that takes the place of another on the same disk: it is written first, and the other is dropped afterwards.
//
// Promise: a crash in between leaves the log with a replica, and the next start drops the older one. Left to others: when
// a replica is replaced (cluster).

import type { Journal, ReplicaState } from "../journal/journal.ts";
import type { LocalReplicaId } from "../quantities.ts";
import { encodeConfiguration, nobody, type KnownConfiguration } from "./configuration.ts";

/** Empty, by default without voters, and durable when it resolves. Rejects as the journal does. */
export async function createSuccessor(
  journal: Journal,
  identity: Pick<ReplicaState, "logId" | "incarnation">,
  known: KnownConfiguration = { state: nobody, index: 0, changes: [] },
): Promise<LocalReplicaId> {
  const replica = journal.createReplica(identity);
  try {
    await journal.enqueue({ replica, configuration: encodeConfiguration(known) });
  } catch (error) {
    journal.drop(replica).catch(() => undefined);
    throw error;
  }
  return replica;
}

/** One replica a log. Older ones are dropped in the background, or by the next start. Cost: O(replicas). */
export function newestReplicas(journal: Journal): readonly ReplicaState[] {
  return [...Map.groupBy(journal.replicas(), ({ logId }) => logId).values()].map((found) => {
    const [newest, ...older] = found.sort((a, b) => b.replica - a.replica);
    for (const { replica } of older) journal.drop(replica).catch(() => undefined);
    return newest;
  });
}
