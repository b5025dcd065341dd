// A cluster of two keeps its metadata by one voter, which leads as soon as it starts. If its folder came back from an older
// copy, the other node knows of topics that it would forget: so it asks first.
//
//   sole voter    log ends at 20 --"what is committed?"--> learner    31: the start is refused, and says how to go on
//                                                                     20: it leads
//                                                                     no answer for 5 s: it leads, but not that learner
//
// A learner that answers later is compared then, before a replica here speaks to it: it would follow, and lose what it has.
//
// If the vote has passed to the other node since the copy, each is the sole voter by its own folder. Until the copy leads, its log is
// the beginning of the other's. Then it counts up indexes, terms and incarnations of its own, so none of these tells which is older.
//
// Promise: nothing is changed here; one packet a learner. Left to others: going on with what the learner has (recovery.ts).

import { decodeConfiguration } from "../consensus/configuration.ts";
import { nodeOf, replicaOf } from "../consensus/identity.ts";
import { Fault } from "../errors.ts";
import { entryAt } from "../journal/entry-at.ts";
import type { Journal } from "../journal/journal.ts";
import type { CallRequest, Calls } from "../transport/calls.ts";
import { sleep, type World } from "../world.ts";
import { controllerLogId } from "./controller.ts";

const verb = "metadata-end";
/** As long as other replicas wait for the memory of peers (consensus/liveness/disk-memory.ts). */
const askMsMax = 1_000;
/** Writes that are taken before a late answer may be lost, so this outlasts the 2 s that a peer may wait before it connects again. */
const learnerMsMax = 5_000;
const pauseMs = 50;

export interface StartingNode {
  readonly world: World;
  readonly journal: Journal;
  readonly nodeId: number;
  readonly calls: Calls;
}

/** Keeps this node's replicas and that node's apart until `compare` resolves with true; ends this node when it rejects. */
type Withhold = (nodeId: number, compare: () => Promise<boolean>) => void;

export interface FolderCheck {
  readonly withhold?: Withhold;
  /** The nodes that this one keeps connections with. */
  readonly peerIds?: () => readonly number[];
  /** Learners up to this incarnation were given up by this start's order (recovery-order.ts). */
  readonly givenUp?: number;
  /** Hears why the folder is refused, before that is thrown. */
  readonly onOlderFolder?: (why: Fault) => void;
}

interface MetadataEnd {
  readonly commit: number;
  /** Of that entry; left out by older programs. */
  readonly stamp?: string | null;
  /** The replica's incarnation, if the node that asks is the only voter that it knows; left out by older programs. */
  readonly learner?: number | null;
  /** The node that answers is the only voter that it knows; left out by older programs. */
  readonly decidesAlone?: boolean;
}

/** The metadata's replica on this disk. */
export const metadataIn = (journal: Journal) =>
  [...journal.replicas()].findLast(({ logId }) => logId === controllerLogId);

/** Tells others what is committed here. */
export function serveMetadataEnd({ calls, journal, nodeId }: StartingNode): void {
  calls.serve(verb, async ({ from }) => {
    const { configuration = null, hardState, incarnation } = metadataIn(journal) ?? {};
    const voters = configuration === null ? [] : decodeConfiguration(configuration).state.voters;
    // A replica that stands aside for a recovery has been given up.
    const commit = voters.length > 0 ? hardState!.commit : 0;
    const soleVoter = voters.length === 1 ? nodeOf(voters[0]) : null;
    const learner = soleVoter === from ? incarnation : null;
    const decidesAlone = soleVoter === nodeId;
    return { head: { commit, stamp: await stampAt(journal, commit), learner, decidesAlone } };
  });
}

/** Before the controller is opened. Rejects with Fault policy_violation where a learner has committed entries that are
 *  not here. `withhold` gets the learners that have not answered. */
export async function refuseOlderMetadata(
  of: StartingNode,
  { withhold, peerIds, givenUp = 0, onOlderFolder }: FolderCheck,
): Promise<void> {
  const own = metadataIn(of.journal);
  if (own === undefined || own.configuration === null) return;
  const { voters, learners } = decodeConfiguration(own.configuration).state;
  if (voters.length !== 1 || nodeOf(voters[0]) !== of.nodeId) return;
  // Without learners it is just recovered, or a copy from that moment: most of its peers are expected to be dead.
  const until = of.world.monotonic() + (learners.length > 0 ? learnerMsMax : askMsMax);
  const compare = async (to: number, by?: number): Promise<boolean> => {
    const successor = learners.map(replicaOf).find(({ nodeId }) => nodeId === to)?.incarnation;
    const incarnationMin = successor ?? givenUp + 1;
    const found = await compareWith(of, { to, incarnationMin }, by);
    if (!(found instanceof Fault)) return found;
    onOlderFolder?.(found);
    throw found;
  };
  const ask = async (to: number): Promise<void> => {
    if (!(await compare(to, until))) withhold?.(to, () => compare(to));
  };
  await Promise.all([...new Set([...learners.map(nodeOf), ...(peerIds?.() ?? [])])].map(ask));
}

/** Whether the node has answered; a Fault if it has more. What a learner below `incarnationMin` has was given up. */
async function compareWith(
  of: StartingNode,
  { to, incarnationMin }: { readonly to: number; readonly incarnationMin: number },
  until?: number,
): Promise<boolean | Fault> {
  const told = await askAtStart<MetadataEnd>(of, { to, verb, head: null }, until);
  if (told === null) return false;
  const { commit, stamp = null, learner = null, decidesAlone = false } = told;
  if (learner !== null && learner < incarnationMin) return true;
  const own = await stampAt(of.journal, commit);
  const { lastIndex } = metadataIn(of.journal)!;
  if (commit <= lastIndex && (own === null || stamp === null || own === stamp)) return true;
  const has = commit > lastIndex ? commit : `another entry ${commit}`;
  const advice = decidesAlone ? adviceToEither(to) : adviceToOlder(to);
  const detail = `Cannot use this folder: the metadata here ends at entry ${lastIndex}, and node ${to} has ${has}. ${advice}`;
  return new Fault("policy_violation", detail, { members: { nodeId: to } });
}

const adviceToEither = (to: number): string =>
  `Each decides alone by its own folder, so either this node or node ${to} came back from an older copy, even if that one serves. ` +
  "Stop the node that was restored, and move its folder away; keep it, for what only it has is no longer served. " +
  "The other node keeps its folder: if it has stopped, delete refused.txt there and start it. " +
  "Then start the restored node empty, with --join URL. If a partition gets no leader after that: rivulet cluster recover --accept-loss --url URL";

const adviceToOlder = (to: number): string =>
  `Did it come back from an older copy, or has its disk lost writes? If the other nodes have a leader (rivulet cluster status --url URL), move this folder away and start with --join URL. ` +
  `If not, go on with what node ${to} has: rivulet cluster recover --accept-loss --url URL; then start this node again. ` +
  "Either way what only this node has, records too, is no longer served";

/** Term and time of the metadata's entry: a restored voter uses terms a second time. Null: it is gone or damaged here.
 *  Rejects with storage_failed, or an older folder would pass. */
async function stampAt(journal: Journal, index: number): Promise<string | null> {
  const log = metadataIn(journal);
  if (log === undefined || index < log.logStart.index || index > log.lastIndex) return null;
  try {
    const entry = await entryAt(journal, log.replica, index);
    return entry === undefined ? null : `${entry.term} ${entry.time}`;
  } catch (fault) {
    if (fault instanceof Fault && fault.code !== "storage_failed") return null;
    throw fault;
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
      await sleep(world, pauseMs);
    }
  }
}
