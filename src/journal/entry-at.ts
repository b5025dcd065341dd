// One entry of a log, for those who want to know about it and need none of its records.

import { logIndex, type LocalReplicaId } from "../quantities.ts";
import type { Journal, LogEntry } from "./journal.ts";

/** Nothing is to be released. Undefined: the log ends before it. Rejects as journal.read(). */
export async function entryAt(
  journal: Journal,
  replica: LocalReplicaId,
  index: number,
): Promise<Omit<LogEntry, "batch"> | undefined> {
  const range = { from: { index: logIndex(index) }, endIndex: logIndex(index + 1) };
  const page = await journal.read({ replica, ...range, maxBytes: 1, dataOnly: false });
  page.release();
  return page.entries.at(0);
}
