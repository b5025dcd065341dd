// A sole voter's replay meets a damaged entry, and its state machine must be its learners' to the letter (the metadata).
//
//   no learner has the entry in its log   it is passed over; they get the state when they come to it (StateMachine.cutLog)
//   a learner gives it                    the log is mended, and the replay goes on
//   neither, for a while                  the replay fails: a learner may have applied what this replica would never see
//
// Left to others: the election, without which nothing is known of the learners' logs.

import type { RawNode } from "../../raft/index.ts";
import { Fault } from "../errors.ts";
import type { LocalReplicaId, LogIndex } from "../quantities.ts";
import { sleep } from "../world.ts";
import type { DurableLog } from "./durable-log.ts";
import { nodeOf } from "./identity.ts";
import type { Payload } from "./payload.ts";
import type { ReplicaContext } from "./replica-context.ts";

/** After a power cut the other machine may take longer to come up. */
const waitMsMax = 30_000;
const againMs = 500;

interface Replaying {
  readonly context: ReplicaContext;
  readonly number: LocalReplicaId;
  readonly node: () => RawNode<Payload> | null;
}

/** False: no learner has it. Rejects with storage_damaged, and with why the replica has ended. */
export async function fetchFromLearners(
  { context: { world, mending }, number, node }: Replaying,
  log: DurableLog,
  index: LogIndex,
): Promise<boolean> {
  const end = world.monotonic() + waitMsMax;
  for (;;) {
    if (log.feed.stopped !== null) throw log.feed.stopped;
    const holders = log.configurations.state.learners.filter((id) => mayHave(node(), id, index));
    if (holders.length === 0) return false;
    if (world.monotonic() >= end) throw notGiven(index, holders);
    if (await mending.mend(number, log)) return true;
    await sleep(world, againMs);
  }
}

/** A new leader takes every log to be as long as its own, until the member refuses an append. */
function mayHave(node: RawNode<Payload> | null, learner: number, index: LogIndex): boolean {
  if (node?.core.role !== "leader") return true;
  return (node.core.tracker.members.get(learner)?.next ?? Infinity) > index;
}

function notGiven(index: LogIndex, holders: readonly number[]): Fault {
  const other = `node ${holders.map(nodeOf).join(" or ")}`;
  const detail =
    `Cannot read the cluster's metadata: entry ${index} is damaged here, and ${other}, which may have it, has not given it. ` +
    `Start this node again while ${other} runs. If it is lost for good, or that does not help: start once with --accept-loss`;
  return new Fault("storage_damaged", detail);
}
