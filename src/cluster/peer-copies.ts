// Asks other nodes where their replicas of some logs end, and which voters those know.
//
// Promise: nothing is opened or changed; a damaged replica is told too, for its log has still come that far. Left to others:
// what follows (replica-verdict.ts).

import { decodeConfiguration } from "../consensus/configuration.ts";
import { raftIdOf } from "../consensus/identity.ts";
import { decodeChange } from "../consensus/membership-change.ts";
import { hasLostVote } from "../consensus/recollection.ts";
import type { Replica, ReplicaHost } from "../consensus/replica.ts";
import { Fault } from "../errors.ts";
import { entryAt } from "../journal/entry-at.ts";
import type { Journal, ReplicaState } from "../journal/journal.ts";
import { portions } from "../portions.ts";
import type { Controller } from "./controller.ts";
import { askAtStart, type StartingNode } from "./older-metadata.ts";
import type { LogCopy, Reach, Removal } from "./replica-verdict.ts";

const verb = "log-ends";
/** Logs in one call. */
const logsMax = 100;
/** Half of the time that the caller waits. */
const barrierMsMax = 500;

export interface PeerCopy extends LogCopy {
  readonly logId: string;
  /** A quorum has confirmed since the question that it leads: no other copy has more that is committed. */
  readonly leads: boolean;
}

/** `opened`: null while the node starts. Cost of a call: O(replicas). */
export function serveCopies(
  { calls, journal, nodeId }: StartingNode,
  host: ReplicaHost,
  opened: () => Controller | null,
): void {
  const describe = async (state: ReplicaState): Promise<PeerCopy> => {
    const replica = host.replica(state.logId);
    const leads = replica?.ready === true && (await replica.readBarrier(barrierMsMax)).ok;
    // A warning does not mark every replica, and who asks may not have heard of the quarantine.
    const controller = opened();
    const isTrusted =
      host.recollection?.isWaiting !== true &&
      controller?.isBeingReplaced === false &&
      controller.state.nodes.get(nodeId)?.quarantined === false;
    const isHere = host.incarnationOf(state.logId) === state.incarnation;
    const remembers = isHere && isTrusted && !hasLostVote(state);
    const reach = reachOf(state, replica);
    const stateIndex = state.snapshotIndex;
    const copy = toldCopy(copyOf(state, nodeId), isHere ? replica : null);
    const changes = isHere ? copy.configuration.changes : [];
    const removals = (
      await Promise.all(changes.map((at) => removalsAt(journal, state, at)))
    ).flat();
    return { ...copy, logId: state.logId, leads, reach, remembers, removals, stateIndex };
  };
  calls.serve(verb, async ({ head }) => {
    const wanted = new Set(head as readonly string[]);
    const stored = [...journal.replicas()].filter(
      ({ logId, configuration }) => wanted.has(logId) && configuration !== null,
    );
    return { head: await Promise.all(stored.map(describe)) };
  });
}

/** A new learner may know the members in memory alone. */
function toldCopy(stored: LogCopy, open: Replica | null): LogCopy {
  if (open === null || stored.configuration.state.voters.length > 0) return stored;
  const { state, index } = open.configuration;
  return { ...stored, configuration: { state, index, changes: [] } };
}

/** None if the change at that index is of another kind. */
async function removalsAt(
  journal: Journal,
  { replica }: ReplicaState,
  at: number,
): Promise<Removal[]> {
  try {
    const { steps } = decodeChange((await entryAt(journal, replica, at))?.meta ?? null);
    return steps.length === 1 && steps[0].type !== "addVoter" ? [{ at, raftId: steps[0].id }] : [];
  } catch (error) {
    if (!(error instanceof Fault)) throw error;
    return [{ at, raftId: null }];
  }
}

/** A candidate asks, and a leader sends, before its own disk has it. */
function reachOf({ hardState, lastTerm, lastIndex }: ReplicaState, open: Replica | null): Reach {
  const term = Math.max(hardState.term, open?.role.term ?? 0);
  if (open?.role.leader !== true) return { term, lastTerm, lastIndex };
  return { term, lastTerm: open.role.term, lastIndex: open.lastIndex };
}

/** The node's copies by log id; null: it did not answer within a second. Never rejects. */
export async function askForCopies(
  node: StartingNode,
  to: number,
  logIds: readonly string[],
): Promise<ReadonlyMap<string, PeerCopy> | null> {
  const copies = new Map<string, PeerCopy>();
  for (const head of portions(logIds, logsMax)) {
    const answer = await askAtStart<readonly PeerCopy[]>(node, { to, verb, head });
    if (answer === null) return null;
    for (const copy of answer) copies.set(copy.logId, copy);
  }
  return copies;
}

/** Of a replica whose configuration is stored. */
export function copyOf(state: ReplicaState, nodeId: number): LogCopy {
  const { incarnation, lastTerm, lastIndex } = state;
  const configuration = decodeConfiguration(state.configuration!);
  return { raftId: raftIdOf({ nodeId, incarnation }), lastTerm, lastIndex, configuration };
}
