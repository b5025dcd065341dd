// A journal whose writes are noted: what of each replica is durable, and since when.
//
// Promise: passes every call on unchanged; the note is made before the host hears of the completion. Left to others:
// what the notes must satisfy (durable-log.ts).

import type { Journal, ReplicaWrite } from "../../../src/journal/journal.ts";
import { limits } from "../../../src/limits.ts";
import type { DurableLog } from "./durable-log.ts";
import { Violation } from "./violation.ts";

/** `logOf`: the note of a replica; asked with each write. */
export function watchJournal(
  journal: Journal,
  logOf: (write: ReplicaWrite) => DurableLog | null,
): void {
  const enqueue = journal.enqueue.bind(journal);
  journal.enqueue = async (write: ReplicaWrite): Promise<void> => {
    const partBytes = write.state?.bytes.length ?? 0;
    if (partBytes > limits.statePartBytesMax)
      throw new Violation("bounded parts", `no peer would take a state's part of ${partBytes} B`);
    const log = logOf(write);
    const number = log?.begin(write) ?? 0;
    try {
      await enqueue(write);
      log?.done(number);
    } catch (error) {
      log?.failed(number);
      throw error;
    }
  };
}
