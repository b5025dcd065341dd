// A sole voter's replay meets a damaged entry, and its state machine must be its learners' to the letter (the metadata).
//
//   no learner has the entry in its log   it is passed over if the host's owner agrees; they get the state (StateMachine.cutLog)
//   a learner gives it                    the replay goes on with it; the log is mended if learners give all that is damaged
//   neither, for a while                  the replay fails: a learner may have applied what this replica would never see
//
// Where the last entries are lost, the start fails unless a learner gives them all.
//
// Left to others: the election, without which nothing is known of the learners' logs.

import type { RawNode } from "../../raft/index.ts";
import { Fault } from "../errors.ts";
import type { LogEntry, ReplicaState } from "../journal/journal.ts";
import { sleep } from "../world.ts";
import { endsBeforeCommit } from "./committed-index.ts";
import type { DurableLog } from "./durable-log.ts";
import { nodeOf } from "./identity.ts";
import { entriesToReplay, type LearnerEntriesParts, type Range } from "./learner-entries.ts";
import { fetchTail, tailHolders } from "./lost-tail.ts";
import type { Payload } from "./payload.ts";
import type { ReplicaContext } from "./replica-context.ts";

/** After a power cut the other machine may take longer to come up. */
const waitMsMax = 30_000;
const againMs = 500;

/** A learner's page from `lo` on; empty: none has that entry; null: the log is mended. `learnersNow` is asked anew at each attempt.
 *  Rejects with storage_damaged, and with why the replica has ended. */
export async function fetchFromLearners(
  learnersNow: () => LearnerEntriesParts,
  log: DurableLog,
  range: Range,
): Promise<readonly LogEntry[] | null> {
  const { world, mending, onLostCommand } = learnersNow().context;
  const end = world.monotonic() + waitMsMax;
  for (;;) {
    if (log.feed.stopped !== null) throw log.feed.stopped;
    const { replica, learners, node } = learnersNow();
    const holders = learners.filter((id) => mayHave(node, id, range.lo));
    if (holders.length === 0) {
      onLostCommand?.(range.lo);
      return [];
    }
    if (world.monotonic() >= end) throw notGiven(range.lo, holders);
    if (await mending.mend(replica, log)) return null;
    if (log.feed.stopped !== null) throw log.feed.stopped;
    // Mending needs all that is damaged, and a learner's log may end in the midst of it.
    const entries = await entriesToReplay(learnersNow(), range);
    if (entries.length > 0) return entries;
    await sleep(world, againMs);
  }
}

/** Before the log is opened. Rejects with storage_damaged where it has learners, and still lacks committed entries. */
export async function fetchLastCommands(context: ReplicaContext, log: ReplicaState): Promise<void> {
  const { world } = context;
  const holders = tailHolders(context, log);
  const end = world.monotonic() + waitMsMax;
  if (holders.length === 0) return;
  for (;;) {
    const haveAnswered = await fetchTail(context, log);
    if (!endsBeforeCommit(log)) return;
    if (haveAnswered || world.monotonic() >= end) throw notGiven(log.lastIndex + 1, holders);
    await sleep(world, againMs);
  }
}

/** A new leader takes every log to be as long as its own, until the member refuses an append. */
function mayHave(node: RawNode<Payload> | null, learner: number, index: number): boolean {
  if (node?.core.role !== "leader") return true;
  return (node.core.tracker.members.get(learner)?.next ?? Infinity) > index;
}

function notGiven(index: number, holders: readonly number[]): Fault {
  const other = `node ${holders.map(nodeOf).join(" or ")}`;
  const detail =
    `Cannot read the cluster's metadata: entry ${index} is damaged here, and ${other}, which may have it, has not given it. ` +
    `Start this node again while ${other} runs. If it is lost for good, or that does not help: start once with --accept-loss`;
  return new Fault("storage_damaged", detail, { members: { index, isNotGiven: true } });
}
