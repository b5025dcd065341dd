// Cuts a damaged command out of the log of the controller's only voter before a node joins.
//
// While a learner may have the command, a replay does not pass over it (consensus/lost-commands.ts). A newcomer that is admitted
// and never comes up could not say that it lacks it, and would keep this node from starting.

import type { Replica } from "../consensus/replica.ts";
import { refusalOf, type Refusal } from "../errors.ts";
import type { Journal, LogStart } from "../journal/journal.ts";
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

/** The start of a log that keeps nothing of what is committed. */
export function behindCommit({ commitIndex, confirmedTerm, highWatermark }: Replica): LogStart {
  return { index: logIndex(commitIndex + 1), prevTerm: confirmedTerm, offset: highWatermark };
}
