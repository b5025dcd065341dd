// Keeps a damaged command of the controller's only voter from reaching a node that joins.
//
// A sole voter sends empty entries in place of those that it has lost (journal/lost-entries.ts). Its own state may have
// the command all the same, and the two nodes would know different topics for ever. So the log is cut first: the newcomer
// gets the state.

import { refusalOf, type Refusal } from "../errors.ts";
import type { Journal } from "../journal/journal.ts";
import { logIndex } from "../quantities.ts";
import type { Controller } from "./controller.ts";

/** Never rejects. Cost: reads the controller's log, about a thousand commands at most. */
export async function cutDamagedMetadata(
  { alone, replica }: Controller,
  journal: Journal,
): Promise<{ readonly ok: true } | Refusal> {
  const { number, commitIndex, confirmedTerm: prevTerm, highWatermark: offset } = replica;
  const endIndex = logIndex(commitIndex + 1);
  const bounds = { replica: number, endIndex, maxBytes: Infinity, dataOnly: false };
  if (!alone) return { ok: true };
  try {
    for (let { index } = replica.logStart; index < endIndex;) {
      const page = await journal.read({ ...bounds, from: { index } });
      index = logIndex(index + Math.max(1, page.entries.length));
      page.release();
    }
  } catch (thrown) {
    if (refusalOf(thrown).code === "storage_damaged")
      return await replica.advanceLogStart({ index: endIndex, prevTerm, offset });
  }
  return { ok: true };
}
