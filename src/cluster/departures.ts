// Compares a replica that has left its partition with the present ones, before it is deleted. No leader does that for a replica
// that was moved away while its node was down, and after a restore it may be the only one with some records.
//
//   a present replica has its last entry           nothing is kept: every ordinary move
//   the longest log lacks a committed entry        set aside from where they part (consensus/damage-reports.ts)
//   ... or may lack what is behind the commit      copied as unconfirmed (consensus/unconfirmed-tails.ts)
//   too few answer to know the longest log         it stays for now
//
// Promise: only terms are compared, and nothing is opened or deleted. Committed entries that the others have deleted cannot be
// compared, and count as equal. Left to others: deleting (broker/partition-logs.ts), trying again (reconciler.ts).

import { isQuorum, votersOf } from "../consensus/configuration.ts";
import { committedIn } from "../consensus/committed-index.ts";
import { replicaOf, type ReplicaIdentity } from "../consensus/identity.ts";
import type { ReplicaHost } from "../consensus/replica.ts";
import { compareEnds } from "../consensus/vote-floor.ts";
import { Fault } from "../errors.ts";
import type { ReplicaState } from "../journal/journal.ts";
import type { Controller } from "./controller.ts";
import { replicasElsewhere } from "./initial-members.ts";
import type { StartingNode } from "./older-metadata.ts";
import { copyOf } from "./peer-copies.ts";
import { refreshMetadata } from "./refresh-metadata.ts";
import type { LogCopy } from "./replica-verdict.ts";
import { sameSet, succeeds } from "./topic-state.ts";

const verb = "log-terms";
/** From this level on, only a node that is starting refuses it. */
const verbSince = 4;
const askMsMax = 1_000;
/** In one answer. Older ones count as deleted. */
const termsMax = 1_000;
/** Below that level, a process that refuses the verb for longer is an older program, and not one that is starting. */
const startMsMax = 5_000;

interface Question {
  readonly logId: string;
  readonly incarnation: number;
  /** Later entries are of no interest. */
  readonly lastIndex: number;
}

/** The terms of a log's entries: each holds from its index on. Ascending. */
interface Terms {
  readonly terms: readonly { readonly index: number; readonly term: number }[];
  readonly lastIndex: number;
}

type Answer = (LogCopy & Terms) | "absent" | "silent" | "older program";

type Parts = StartingNode & { readonly host: ReplicaHost; readonly controller: Controller };

/** Cost of a call: O(terms of the log). */
export function serveTerms({ calls, nodeId }: StartingNode, host: ReplicaHost): void {
  calls.serve(verb, ({ head }) => {
    const { logId, incarnation, lastIndex } = head as Question;
    const log = host.stored(logId);
    if (log?.incarnation !== incarnation || log.configuration === null)
      return Promise.resolve({ head: "absent" });
    const terms = termsOf(log).terms.filter(({ index }) => index <= lastIndex);
    return Promise.resolve({ head: { ...copyOf(log, nodeId), terms: terms.slice(-termsMax) } });
  });
}

export class Departures {
  readonly #parts: Parts;
  /** By node and boot id: when that process first refused the verb, monotonic ms. */
  readonly #refusedAt = new Map<string, number>();

  constructor(parts: Parts) {
    this.#parts = parts;
  }

  /** Of a replica here that is gone. True: what only it has is kept, or ReplicaHost.unkept() names it. False: that is not known
   *  yet. Cost as a rule: a round trip to the nearest replica. */
  async compare(logId: string): Promise<boolean> {
    const { host, controller, nodeId } = this.#parts;
    const log = host.stored(logId);
    if (log === null || log.nextOffset === log.logStart.offset) return true;
    const [own, commit] = [termsOf(log), Math.min(committedIn(log), log.lastIndex)];
    const asked = replicasElsewhere(controller.state, logId, nodeId);
    const answers = await this.#askAll(log, asked);
    if (answers === null) return true;
    const longest = this.#longest(log, answers);
    if (longest === null) return answers.includes("older program");
    const index = lastShared(own, longest) + 1;
    const isComparable = commit > longest.lastIndex || termAt(longest, commit) !== null;
    const lacksCommitted = index <= commit && isComparable;
    // By older metadata, those that were asked may have passed the partition on since.
    if (lacksCommitted && !(await refreshMetadata(controller))) return false;
    const present = replicasElsewhere(controller.state, logId, nodeId);
    if (!sameSet(present, asked) || host.stored(logId) !== log) return false;
    const why = "has left its partition, which lacks what is committed here, as after a restore";
    if (lacksCommitted)
      await host.setAside(logId, { index: Math.max(index, log.logStart.index), why });
    else await host.keepUnconfirmed(log, Math.max(index, commit + 1));
    return true;
  }

  /** Null, as soon as one of them has the log's last entry. */
  #askAll(log: ReplicaState, replicas: readonly ReplicaIdentity[]): Promise<Answer[] | null> {
    const { logId, lastIndex, lastTerm } = log;
    const found = Promise.withResolvers<null>();
    const answers = replicas.map(async ({ nodeId, incarnation }) => {
      const answer = await this.#ask(nodeId, { logId, incarnation, lastIndex });
      if (typeof answer !== "string" && termAt(answer, lastIndex) === lastTerm) found.resolve(null);
      return answer;
    });
    return Promise.race([found.promise, Promise.all(answers)]);
  }

  async #ask(to: number, head: Question): Promise<Answer> {
    const { calls, host, world } = this.#parts;
    try {
      const answer = await calls.call({ to, verb, head, timeoutMs: askMsMax });
      return answer.head as Answer;
    } catch (error) {
      if (!(error instanceof Fault)) throw error;
      if (error.retryable || host.levels.writes(verb, verbSince)) return "silent";
      const key = `${to} ${host.bootIdOf(to)}`;
      const since = this.#refusedAt.get(key) ?? world.monotonic();
      this.#refusedAt.set(key, since);
      return world.monotonic() - since > startMsMax ? "older program" : "silent";
    }
  }

  /** The log that has all that the partition has committed. Null: it may be one that has not answered. */
  #longest({ incarnation }: ReplicaState, answers: readonly Answer[]): Terms | null {
    const copies = answers.filter((answer) => typeof answer !== "string");
    const longest = copies.sort(compareEnds).at(-1);
    if (answers.every((answer) => typeof answer !== "string" || answer === "absent"))
      return longest ?? { terms: [], lastIndex: 0 };
    if (longest === undefined || votersOf(longest.configuration.state).length === 0) return null;
    // A successor on this node has nothing, and cannot begin before this one is deleted.
    const isKnown = (id: number): boolean =>
      copies.some(({ raftId }) => raftId === id) ||
      succeeds(replicaOf(id), { nodeId: this.#parts.nodeId, incarnation });
    return isQuorum(longest.configuration.state, isKnown) ? longest : null;
  }
}

function termsOf({ logStart, epochs, lastIndex }: ReplicaState): Terms {
  const kept = epochs.map(({ index, term }) => ({ index: Math.max(index, logStart.index), term }));
  return { terms: [{ index: logStart.index - 1, term: logStart.prevTerm }, ...kept], lastIndex };
}

/** Null: the entry is deleted, or behind the end. */
function termAt({ terms, lastIndex }: Terms, at: number): number | null {
  return at > lastIndex ? null : (terms.findLast(({ index }) => index <= at)?.term ?? null);
}

/** The last entry that both are known to have, and so all before it (Raft paper 5.3); 0: none. It ends a term in one of them. */
function lastShared(own: Terms, other: Terms): number {
  return [own, other]
    .flatMap(({ terms, lastIndex }) => [...terms.map(({ index }) => index - 1), lastIndex])
    .filter((at) => termAt(other, at) !== null && termAt(other, at) === termAt(own, at))
    .reduce((last, at) => Math.max(last, at), 0);
}
