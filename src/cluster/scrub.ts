// Damage is known only when a read has met it. So before a recovery gives copies up for the best one, each is read through.
//
//   command --> each node reads for a few seconds --> all is read: the recovery goes on, with the holes that are known now (holes.ts)
//      ^------------- refused, with what is left <--+ else
//
// All copies, for which is the best depends on what is found, and on what is written until the survivors halt. Promise: nobody is
// halted for it; a node goes on where the last command has stopped; a log without a second copy is not read.
// The metadata is whole in memory, so it is saved rather than read. Left to others: the reading (read-through.ts).

import type { Replica, ReplicaHost } from "../consensus/replica.ts";
import { Fault, isDamaged } from "../errors.ts";
import { firstWholeIndex, type Journal, type ReplicaState } from "../journal/journal.ts";
import type { Calls } from "../transport/calls.ts";
import { within } from "../world.ts";
import type { Candidate } from "./lost-majority.ts";
import { ReadThrough, saveState, turnMs, type ReadParts } from "./read-through.ts";

const verb = "recovery-scrub";
/** Leaves time to answer the call to halt. */
const metadataMsMax = 2_000;

export interface ScrubParts extends ReadParts {
  readonly host: Pick<ReplicaHost, "stored">;
  readonly nodeId: number;
  readonly calls: Calls;
}

export interface ScrubbedCopy extends Candidate {
  /** Left out by older programs, which do not read, and where no replica is stored. */
  readonly isRead?: boolean;
}

interface Log {
  readonly logId: string;
  readonly best: ScrubbedCopy | null;
}

interface Unread {
  readonly logId: string;
  readonly nodeId: number;
  readonly isBest: boolean;
}

interface Answer {
  /** About; 0: each log is read, or has failed. */
  readonly unreadBytes: number;
  /** Log id and reason, where the disk gives neither entries nor damage. */
  readonly failed: readonly (readonly [string, string])[];
}

/** The copies of these logs that are still to be read. */
export function unreadOf(
  logs: readonly Log[],
  copiesOf: (logId: string) => readonly ScrubbedCopy[],
): readonly Unread[] {
  return logs.flatMap(({ logId, best }) => {
    const copies = copiesOf(logId);
    if (copies.filter(({ lastIndex }) => lastIndex > 0).length < 2) return [];
    return copies
      .filter(({ isRead }) => isRead === false)
      .map((copy) => ({ logId, nodeId: copy.replica.nodeId, isBest: copy === best }));
  });
}

export class Scrub {
  readonly #parts: ScrubParts;
  readonly #readings = new WeakMap<ReplicaState, ReadThrough>();
  /** Index of a saved state that is needed and cannot be read. */
  readonly #lostStates = new WeakMap<ReplicaState, number>();

  constructor(parts: ScrubParts) {
    this.#parts = parts;
    parts.calls.serve(verb, async ({ head }) => ({ head: await this.#readHere(head as string[]) }));
  }

  /** What the reading has come to. */
  of(log: ReplicaState): Pick<ScrubbedCopy, "isRead" | "hasLostState"> {
    const isRead = this.#readings.get(log)?.ifRecent()?.isDone === true;
    const hasLostState = this.#lostStates.get(log) === log.snapshotIndex;
    return { isRead, ...(hasLostState && { hasLostState }) };
  }

  /** A start replays the metadata from its saved state, and after a recovery passes over damaged commands. So the state is saved,
   *  and only what a start needs then is read: damage elsewhere would make the replica step aside for nothing. */
  async secureMetadata(replica: Replica): Promise<void> {
    const { world, host } = this.#parts;
    const secure = async (): Promise<void> => {
      await saveState(replica);
      const log = host.stored(replica.logId);
      if (log !== null) await this.#begin(log, log.snapshotIndex + 1).goOn(Infinity);
    };
    await within(world, metadataMsMax, secure());
  }

  /** Resolves when the copies are read; with true if a best one was not before, so that what it has told may be outdated. Rejects with
   *  Fault where a node does not answer or a best copy cannot be read; with the member `unreadBytes` where more time is needed. */
  async read(unread: readonly Unread[]): Promise<boolean> {
    const byNode = Map.groupBy(unread, ({ nodeId }) => nodeId);
    const left = await Promise.all(
      [...byNode].map(async ([to, asked]) => {
        const logIds = asked.map(({ logId }) => logId);
        const { unreadBytes, failed } = await this.#ask(to, logIds);
        for (const [logId, why] of failed)
          if (asked[logIds.indexOf(logId)].isBest) throw unreadable(to, logId, why);
        return unreadBytes;
      }),
    );
    const unreadBytes = left.reduce((sum, bytes) => sum + bytes, 0);
    if (unreadBytes > 0) throw notYet(unreadBytes);
    return unread.some(({ isBest }) => isBest);
  }

  async #ask(to: number, logIds: readonly string[]): Promise<Answer> {
    const { calls, nodeId } = this.#parts;
    if (to === nodeId) return await this.#readHere(logIds);
    return (await calls.call({ to, verb, head: logIds, timeoutMs: turnMs.max })).head as Answer;
  }

  async #readHere(logIds: readonly string[]): Promise<Answer> {
    const { world, host } = this.#parts;
    const endAt = world.monotonic() + turnMs.usual;
    const logs = logIds.flatMap((logId) => host.stored(logId) ?? []);
    const hasFailed = (log: ReplicaState) => Number(this.#readingOf(log).failure !== null);
    const failed: [string, string][] = [];
    let unreadBytes = 0;
    // A disk may take all the time to fail.
    for (const log of logs.toSorted((a, b) => hasFailed(a) - hasFailed(b))) {
      const reading = this.#readingOf(log);
      await reading.goOn(endAt);
      if (reading.failure !== null) failed.push([log.logId, reading.failure]);
      else if (host.stored(log.logId) === log) unreadBytes += reading.bytesLeft;
    }
    return { unreadBytes, failed };
  }

  #readingOf(log: ReplicaState): ReadThrough {
    return this.#readings.get(log)?.ifRecent() ?? this.#begin(log, 0);
  }

  #begin(log: ReplicaState, index: number): ReadThrough {
    const prepare = async (): Promise<void> => {
      if (!(await hasState(this.#parts.journal, log))) this.#lostStates.set(log, log.snapshotIndex);
    };
    const reading = new ReadThrough(this.#parts, log, { index, prepare });
    this.#readings.set(log, reading);
    return reading;
  }
}

/** Whether a start would learn what the entries before its first one have told. The journal notes no damage of states. */
async function hasState(journal: Journal, log: ReplicaState): Promise<boolean> {
  const { replica, snapshotIndex: index } = log;
  if (firstWholeIndex(log) === 1) return true;
  if (index < firstWholeIndex(log) - 1) return false;
  try {
    for (let number = 0; ; number += 1) {
      const part = await journal.readState(replica, { index, number });
      if (part === null || part.last) return true;
    }
  } catch (thrown) {
    if (!isDamaged(thrown)) throw thrown;
    return log.snapshotIndex !== index;
  }
}

function notYet(unreadBytes: number): Fault {
  const detail = `Cannot recover yet: the copies are searched for damage first, and about ${Math.ceil(unreadBytes / 2 ** 20)} MiB are left. Run the command again: it goes on from there`;
  return new Fault("policy_violation", detail, { members: { unreadBytes } });
}

function unreadable(nodeId: number, logId: string, why: string): Fault {
  const detail = `Cannot recover: node ${nodeId} cannot read its copy of ${logId}, which is the best (${why}). Mend that, or give the node up; then run the command again`;
  return new Fault("policy_violation", detail, { members: { nodeId } });
}
