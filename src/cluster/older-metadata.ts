// A cluster of two keeps its metadata by one voter, which leads as soon as it starts. If its folder came back from an older
// copy, the other node knows of topics that it would forget: so it asks first.
//
//   sole voter    log ends at 20 --"what is committed?"--> learner    31: the start is refused, and says how to go on
//                                                                     20, or nobody answers for 5 s: it leads
//
// Promise: nothing is changed here; one packet a learner. Left to others: going on with what the learner has (recovery.ts).

import { decodeConfiguration } from "../consensus/configuration.ts";
import { nodeOf } from "../consensus/identity.ts";
import { Fault } from "../errors.ts";
import type { Journal } from "../journal/journal.ts";
import type { CallRequest, Calls } from "../transport/calls.ts";
import type { World } from "../world.ts";
import { controllerLogId } from "./controller.ts";

const verb = "metadata-end";
/** As long as other replicas wait for the memory of peers (consensus/liveness/disk-memory.ts). */
const askMsMax = 1_000;
/** Nothing catches a late answer here, so this outlasts the 2 s that a peer may wait before it connects again. */
const learnerMsMax = 5_000;
const pauseMs = 50;

export interface StartingNode {
  readonly world: World;
  readonly journal: Journal;
  readonly nodeId: number;
  readonly calls: Calls;
}

const endIn = (journal: Journal) =>
  [...journal.replicas()].findLast(({ logId }) => logId === controllerLogId);

/** Tells others what is committed here. */
export function serveMetadataEnd(calls: Calls, journal: Journal): void {
  calls.serve(verb, () => {
    const commit = endIn(journal)?.hardState.commit ?? 0;
    return Promise.resolve({ head: { commit } });
  });
}

/** Before the controller is opened. Rejects with Fault policy_violation where a learner has committed entries that are
 *  not here. */
export async function refuseOlderMetadata(of: StartingNode): Promise<void> {
  const own = endIn(of.journal);
  if (own === undefined || own.configuration === null) return;
  const { voters, learners } = decodeConfiguration(own.configuration).state;
  if (voters.length !== 1 || nodeOf(voters[0]) !== of.nodeId) return;
  const until = of.world.monotonic() + learnerMsMax;
  for (const to of learners.map(nodeOf)) {
    const told = await askAtStart<{ readonly commit: number }>(of, { to, verb, head: null }, until);
    const commit = told?.commit ?? 0;
    if (commit <= own.lastIndex) continue;
    const detail =
      `Cannot start: the metadata here ends at entry ${own.lastIndex}, and node ${to} has ${commit}. Did this folder come back from an ` +
      `older copy? If the other nodes have a leader (rivulet cluster status --url URL), move this folder away and start with --join URL. ` +
      `If not, go on with what node ${to} has: rivulet cluster recover --accept-loss --url URL; then start this node again`;
    throw new Fault("policy_violation", detail, { members: { nodeId: to } });
  }
}

/** The head of the answer; null: none came by `until`, monotonic ms. */
export async function askAtStart<Answer>(
  { world, calls }: StartingNode,
  question: Pick<CallRequest, "to" | "verb" | "head">,
  until = world.monotonic() + askMsMax,
): Promise<Answer | null> {
  for (;;) {
    const timeoutMs = until - world.monotonic();
    if (timeoutMs <= 0) return null;
    try {
      const { head } = await calls.call({ ...question, timeoutMs });
      return head as Answer;
    } catch {
      // Not connected yet, or starting itself.
      await new Promise<void>((resolve) => void world.setTimer(pauseMs, resolve));
    }
  }
}
