// States of folds for journal tests: written in small parts, read back as one piece.

import type { Journal, ReplicaState, ReplicaWrite } from "../../src/journal/journal.ts";
import type { LogIndex } from "../../src/quantities.ts";

export interface SavedState {
  readonly index: LogIndex;
  readonly bytes: Uint8Array;
}

/** Queues the state in parts; the last one stands in one write with the rest. */
export function writeState(
  journal: Journal,
  { index, bytes }: SavedState,
  write: Omit<ReplicaWrite, "state">,
  partBytes = 200,
): Promise<void> {
  const { replica } = write;
  const count = Math.max(1, Math.ceil(bytes.length / partBytes));
  const partAt = (number: number) => ({
    index,
    number,
    last: number === count - 1,
    bytes: bytes.subarray(number * partBytes, (number + 1) * partBytes),
  });
  // One that fails takes those behind it along.
  for (let number = 0; number < count - 1; number++)
    journal.enqueue({ replica, state: partAt(number) }).catch(() => undefined);
  return journal.enqueue({ ...write, state: partAt(count - 1) });
}

/** The newest durable state; null where there is none. */
export async function readState(
  journal: Journal,
  { replica, snapshotIndex: index }: ReplicaState,
): Promise<SavedState | null> {
  const parts: Uint8Array[] = [];
  for (let number = 0; ; number++) {
    const part = await journal.readState(replica, { index, number });
    if (part === null) return null;
    parts.push(part.bytes);
    if (part.last) return { index, bytes: Buffer.concat(parts) };
  }
}
