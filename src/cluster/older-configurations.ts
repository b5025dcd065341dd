// A folder that comes back from an older copy may hold replicas that had one or two voters then, and have more by now. A sole
// voter would lead by itself beside the real leader; one of two would vote with what it has lost (consensus/recollection.ts).
//
//   voters {3}, log ends at 20 --"your configuration?"--> {1, 2, 3} since entry 24: taken over, and the loss is noted
//
// Of one or two voters each has a change before it commits, so one that the log here lacks proves the loss. Promise: no
// record is touched; nobody is asked unless the metadata names a replica that is no voter here. Left to others: replacing
// the replica (reconciler.ts), or refilling one of two (consensus).

import {
  decodeConfiguration,
  encodeConfiguration,
  type KnownConfiguration,
} from "../consensus/configuration.ts";
import { raftIdOf, type ReplicaIdentity } from "../consensus/identity.ts";
import type { Journal, ReplicaState } from "../journal/journal.ts";
import type { Calls } from "../transport/calls.ts";
import { askAtStart, type StartingNode } from "./older-metadata.ts";

const verb = "configurations";
/** Logs in one call. */
const logsMax = 100;

type Told = readonly [logId: string, lastTerm: number, configuration: KnownConfiguration];

/** Tells others the configurations of the whole replicas here. Cost of a call: O(replicas). */
export function serveConfigurations(calls: Calls, journal: Journal): void {
  calls.serve(verb, ({ head }) => {
    const wanted = new Set(head as readonly string[]);
    const told: Told[] = [];
    for (const { logId, lastTerm, configuration, damage } of journal.replicas())
      if (wanted.has(logId) && configuration !== null && damage.length === 0)
        told.push([logId, lastTerm, decodeConfiguration(configuration)]);
    return Promise.resolve({ head: told });
  });
}

/** Before any partition is opened. Waits a second for a node that does not answer. Rejects as the journal does. */
export async function updateOlderConfigurations(
  node: StartingNode,
  assigned: (logId: string) => readonly ReplicaIdentity[],
): Promise<void> {
  const own = new Map([...node.journal.replicas()].map((state) => [state.logId, state]));
  const doubts = [...own.values()].flatMap((state) => {
    const voters = fewVoters(state, node.nodeId);
    if (voters === null) return [];
    return assigned(state.logId)
      .filter((one) => one.nodeId !== node.nodeId && !voters.includes(raftIdOf(one)))
      .map(({ nodeId }) => ({ to: nodeId, logId: state.logId }));
  });
  for (const [to, logs] of Map.groupBy(doubts, (doubt) => doubt.to))
    for (let at = 0; at < logs.length; at += logsMax) {
      const head = logs.slice(at, at + logsMax).map(({ logId }) => logId);
      const answer = await askAtStart<readonly Told[]>(node, { to, verb, head });
      if (answer === null) break;
      await Promise.all(answer.map((told) => adopt(node, own.get(told[0])!, told)));
    }
}

/** Before any partition is opened, at a start that had to replace the metadata: a learner here may have been promoted
 *  since, and have lost what it acknowledged. One of two voters is spared: nobody could replace it. Cost: O(replicas).
 *  Rejects as the journal does. */
export async function distrustLearners(
  { journal, nodeId }: StartingNode,
  assigned: (logId: string) => readonly ReplicaIdentity[],
): Promise<void> {
  const why =
    "it may have voted since it was a learner. Did its folder come back from an older copy?";
  const learners = [...journal.replicas()].filter(({ logId, incarnation, configuration }) => {
    if (configuration === null || assigned(logId).length < 3) return false;
    const { state } = decodeConfiguration(configuration);
    return state.learners.includes(raftIdOf({ nodeId, incarnation }));
  });
  await Promise.all(learners.map(({ replica }) => journal.noteLoss(replica, why)));
}

/** The voters, if nothing commits without this replica and no change is under way; else null. */
function fewVoters(own: ReplicaState, nodeId: number): readonly number[] | null {
  if (own.configuration === null) return null;
  const { state, changes } = decodeConfiguration(own.configuration);
  const isFew = state.voters.length <= 2 && state.votersOutgoing.length === 0;
  const votes = state.voters.includes(raftIdOf({ nodeId, incarnation: own.incarnation }));
  return isFew && votes && changes.length === 0 ? state.voters : null;
}

async function adopt(
  { journal, nodeId }: StartingNode,
  own: ReplicaState,
  [, lastTerm, { state, index }]: Told,
): Promise<void> {
  const { replica, incarnation } = own;
  const known = Math.max(own.lastIndex, decodeConfiguration(own.configuration!).index);
  // A recovery makes a sole voter on purpose, of the best copy: no whole one is ahead of it.
  if (index <= known || lastTerm < own.lastTerm) return;
  const voters = [...state.voters, ...state.votersOutgoing];
  if (!voters.includes(raftIdOf({ nodeId, incarnation }))) return;
  const why = `it lacks the change of voters at entry ${index}. Did its folder come back from an older copy?`;
  if (voters.length > 2) await journal.noteLoss(replica, why);
  const configuration = encodeConfiguration({ state, index, changes: [] });
  await journal.enqueue({ replica, configuration });
}
