// Faults that wait for one write of a process: moments too short to be hit by chance.
//
// Promise: they end with the process. Left to others: when they are armed (nemesis.ts).

import { Fault } from "../../../src/errors.ts";
import { entryKinds, type Journal, type ReplicaWrite } from "../../../src/journal/journal.ts";
import { holdsData } from "../../../src/journal/writer.ts";

export class Interruptions {
  /** While it is set, records are refused at once, as by a full queue; it is called with each refusal. */
  onRefused: (() => void) | null = null;
  /** The next write that is more than records and votes is the last one to reach the disk; called when it has. */
  onLastWrite: (() => void) | null = null;
  #isOver = false;

  constructor(journal: Journal) {
    const enqueue = journal.enqueue.bind(journal);
    journal.enqueue = (write) => {
      if (this.#isOver) {
        // As a queue holds them.
        for (const { batch } of write.entries ?? []) batch?.retain();
        return new Promise(() => undefined);
      }
      if (this.onRefused !== null && holdsData(write.entries ?? [])) {
        this.onRefused();
        throw new Fault("overloaded", "Cannot queue records: the simulator says so");
      }
      const written = enqueue(write);
      if (this.onLastWrite === null || !isRare(write)) return written;
      this.#isOver = true;
      written.then(this.onLastWrite, this.onLastWrite);
      return written;
    };
  }

  /** A write that was chosen stays the last one. */
  heal(): void {
    this.onRefused = null;
    this.onLastWrite = null;
  }
}

function isRare({ reset, state, configuration, entries = [] }: ReplicaWrite): boolean {
  const movesStart = entries.some(({ kind }) => kind === entryKinds.logStart);
  return movesStart || (reset ?? state ?? configuration) !== undefined;
}
