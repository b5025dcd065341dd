// Refusals that are told for good, where another replica may know better.
//
//   deposed leader, unaware:  "sequence must be 5, got 6"  --a majority is asked--> not_leader_or_follower
//   new leader:               has 5 already, takes 6
//
// Promise: a refusal that no retry would change is heard of a replica that led when it was asked for: a majority said
// so later, in the same term. Alone, a replica asks nobody. Left to others: what is refused (append.ts).

import { notLeader } from "../consensus/replica-faults.ts";
import type { Replica } from "../consensus/replica.ts";
import { codes, type Refusal } from "../errors.ts";

/** How long a majority is waited for, ms: some election timeouts, after which a leader without one steps down. */
const askMsMax = 5_000;

/** Whether the refusal may be told at once. */
export function stands({ members }: Replica, { code }: Refusal): boolean {
  return codes[code].retryable || members.voters.length === 1;
}

/** The answer, or a retryable refusal where this replica leads no longer. Cost: a round trip, shared by all of one turn. */
export async function confirmed<T>(replica: Replica, answer: T): Promise<T | Refusal> {
  const { term } = replica.role;
  const barrier = await replica.readBarrier(askMsMax);
  const { role, logId } = replica;
  return barrier.ok && role.leader && role.term === term ? answer : notLeader(logId, term, role);
}
