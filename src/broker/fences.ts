// Fences: a token on a partition that conditional appends must show, so that a writer that was replaced is kept out.
//
// Promise: a change is committed, in order with the appends around it, before it is answered. Left to others: comparing
// tokens with appends (the partition).

import { refuse, type Done } from "../errors.ts";
import { verbs } from "./partition-verbs.ts";
import type { Topics } from "./topics.ts";
import type { TopicPartition } from "./transactions.ts";

export interface FenceChange {
  readonly token: string | null;
  readonly expected?: string | null;
}

export async function setFence(
  topics: Topics,
  { topic, partition }: TopicPartition,
  { token, expected }: FenceChange,
): Promise<Done> {
  if (token === "")
    return refuse("invalid_request", "Cannot set fence: the token must be text, got none");
  const log = topics.logOf(topic, partition);
  const change = { token, expected: expected ?? null, isExpected: expected !== undefined };
  return "ok" in log ? log : await log.atLeader(verbs.setFence, change);
}
