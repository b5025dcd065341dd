// journal/segments/sealed-wal-0000000041: an empty file that says "segments here were made from this flat file".
//
// A file is sealed only when the next one has its checkpoint on the platter. So a journal whose newest file is no later than the mark
// has lost that one, or its flat files are from an older copy: it would give offsets out again, and delete the segments of logs
// that it does not know. The mark lies among the segments, so that it is copied and restored with them; the number is in its name,
// so that an older copy does not overwrite it. Version 0.2.0 passes over it. Left to others: refusing (recovery.ts).

import { readdirSync, renameSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { walNumber } from "./wal.ts";

const prefix = "sealed-";

/** The number in a mark's name, with its folder or without; null for any other name. */
export function markNumber(name: string): number | null {
  const found = /^(?:segments\/)?sealed-(.*)$/.exec(name);
  return found && walNumber(found[1]);
}

/** Of the latest flat file that the marks among the names tell of; 0: there is no mark. */
export const lastSealed = (names: readonly string[]): number =>
  names.reduce((last, name) => Math.max(last, markNumber(name) ?? 0), 0);

/** Before the flat file is sealed into the folder: the sync of its segments covers the mark. Throws as the file system does. */
export function markSealed(folder: string, flatName: string): void {
  const marks = readdirSync(folder).filter((name) => markNumber(name) !== null);
  if (walNumber(flatName)! <= lastSealed(marks)) return;
  const path = join(folder, prefix + flatName);
  if (marks.length === 0) writeFileSync(path, "");
  else renameSync(join(folder, marks[0]), path);
}
