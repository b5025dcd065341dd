// Damaged metadata of the controller's only voter: cut out of the log before a node joins, and explained where it ends a start.
//
// While a learner may have the command, a replay does not pass over it (consensus/lost-commands.ts). A newcomer that is admitted
// and never comes up could not say that it lacks it, and would keep this node from starting.

import { asSoleVoter } from "../consensus/configurations.ts";
import type { CopiedState, Replica } from "../consensus/replica.ts";
import { Fault, isDamaged, refusalOf, type Done } from "../errors.ts";
import type { Journal, LogStart, ReplicaState } from "../journal/journal.ts";
import { logIndex } from "../quantities.ts";

/** Keeps the only voter's state outside the journal. */
export interface MetadataCopy {
  /** Before the log is cut at its start. If it throws, the log stays. */
  write(copy: CopiedState): void;
  read(): CopiedState | null;
}

interface LogOwner {
  readonly alone: boolean;
  readonly replica: Replica;
  cutAt(start: LogStart): Promise<Done>;
}

const lastChangesLost =
  "The last changes of topics, configs, keys or ACLs are lost. Restore the folder from a copy, or go on without them: start once with --accept-loss";
const stateLost =
  "The file metadata-copy is missing, damaged or too old to take its place, so topics, keys and ACLs are unknown. Restore the folder from a copy. " +
  "Keep this one: its records can be read with SQL (docs/storage.md)";

/** Never rejects. Cost: reads the controller's log, about a thousand commands at most. */
export async function cutDamagedMetadata(controller: LogOwner, journal: Journal): Promise<Done> {
  const { alone, replica } = controller;
  const endIndex = behindCommit(replica).index;
  const bounds = { replica: replica.number, endIndex, maxBytes: Infinity, dataOnly: false };
  if (!alone) return { ok: true };
  try {
    for (let { index } = replica.logStart; index < endIndex;) {
      const page = await journal.read({ ...bounds, from: { index } });
      index = logIndex(index + Math.max(1, page.entries.length));
      page.release();
    }
  } catch (thrown) {
    if (refusalOf(thrown).code === "storage_damaged")
      return await controller.cutAt(behindCommit(replica)).catch(refusalOf);
  }
  return { ok: true };
}

/** What a start throws. Another member that cannot read its metadata joins anew (node/node.ts), but the only voter of one or two
 *  nodes has nobody who could let it in. */
export function withLastResort(
  thrown: unknown,
  own: ReplicaState | undefined,
  nodeId: number,
): unknown {
  if (!isDamaged(thrown) || !own) return thrown;
  const learners = asSoleVoter(own, nodeId)?.members.learners;
  if (learners === undefined) return thrown;
  const advise = (advice: string, more = {}): Fault => {
    const members = { ...thrown.members, ...more };
    return new Fault(thrown.code, `${thrown.message}\n${advice}`, { cause: thrown, members });
  };
  if (learners.length === 0 && "commit" in thrown.members)
    return advise(lastChangesLost, { isNotGiven: true });
  if (learners.length > 1 || !("index" in thrown.members)) return thrown;
  if (learners.length === 0) return advise(stateLost);
  const advice =
    `The last resort is to go on with what node ${learners[0].nodeId} has, and without records that only this node has: ` +
    "rivulet cluster recover --accept-loss --url URL; then start this node again";
  return advise(advice, { isOnlyVoter: true });
}

/** The start of a log that keeps nothing of what is committed. */
export function behindCommit({ commitIndex, confirmedTerm, highWatermark }: Replica): LogStart {
  return { index: logIndex(commitIndex + 1), prevTerm: confirmedTerm, offset: highWatermark };
}
