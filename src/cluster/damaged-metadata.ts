// Damaged metadata of the controller's only voter: cut out of the log before a node joins, and explained where it ends a start.
//
// While a learner may have the command, a replay does not pass over it (consensus/lost-commands.ts). A newcomer that is admitted
// and never comes up could not say that it lacks it, and would keep this node from starting.

import { nobody } from "../consensus/configuration.ts";
import { Configurations } from "../consensus/configurations.ts";
import { raftIdOf } from "../consensus/identity.ts";
import type { Replica } from "../consensus/replica.ts";
import { Fault, refusalOf, type Refusal } from "../errors.ts";
import type { Journal, LogStart, ReplicaState } from "../journal/journal.ts";
import { logIndex } from "../quantities.ts";

/** Never rejects. Cost: reads the controller's log, about a thousand commands at most. */
export async function cutDamagedMetadata(
  { alone, replica }: { readonly alone: boolean; readonly replica: Replica },
  journal: Journal,
): Promise<{ readonly ok: true } | Refusal> {
  const start = behindCommit(replica);
  const endIndex = start.index;
  const bounds = { replica: replica.number, endIndex, maxBytes: Infinity, dataOnly: false };
  if (!alone) return { ok: true };
  try {
    for (let { index } = replica.logStart; index < endIndex;) {
      const page = await journal.read({ ...bounds, from: { index } });
      index = logIndex(index + Math.max(1, page.entries.length));
      page.release();
    }
  } catch (thrown) {
    if (refusalOf(thrown).code === "storage_damaged") return await replica.advanceLogStart(start);
  }
  return { ok: true };
}

/** What a start throws. Another member that cannot read its metadata joins anew (node/node.ts), but the voter of two nodes has
 *  nobody who could let it in. */
export function withLastResort(
  thrown: unknown,
  own: ReplicaState | undefined,
  nodeId: number,
): unknown {
  const isUnreadable =
    thrown instanceof Fault && thrown.code === "storage_damaged" && "index" in thrown.members;
  if (!isUnreadable || own === undefined) return thrown;
  const known = new Configurations(own.configuration, nobody);
  const { learners } = known.members;
  const isSoleVoter = known.isSoleVoter(raftIdOf({ nodeId, incarnation: own.incarnation }));
  if (!isSoleVoter || learners.length !== 1) return thrown;
  const detail =
    `${thrown.message}\nThe last resort is to go on with what node ${learners[0].nodeId} has, and without records that only this node has: ` +
    "rivulet cluster recover --accept-loss --url URL; then start this node again";
  const members = { ...thrown.members, isOnlyVoter: true };
  return new Fault("storage_damaged", detail, { cause: thrown, members });
}

/** The start of a log that keeps nothing of what is committed. */
export function behindCommit({ commitIndex, confirmedTerm, highWatermark }: Replica): LogStart {
  return { index: logIndex(commitIndex + 1), prevTerm: confirmedTerm, offset: highWatermark };
}
