// Commits that a connection has sent ahead, as one request to their coordinator.
//
// Why: a consumer that commits asynchronously sends faster than the disk flushes, and its heartbeats wait in the same line.
//
// Promise: offsets end as if the commits had been made one by one. A refusal is that of all in the batch. Left to others: that
// only commits of one sender begin together, and none while a batch is under way (connection.ts).

import { assert } from "../assert.ts";
import type { AnswerOf, RequestOf } from "../broker/groups.ts";
import { refuse } from "../errors.ts";
import type { Call } from "./api.ts";

type Commit = RequestOf<"commitOffsets">;
type Answer = AnswerOf<"commitOffsets">;

/** Of its requests. They have fewer than 1,000 offsets, and so take one flush (groups/portions.ts): what took longer could outlast
 *  its client, and undo what that has committed on a new connection. */
export const batchBytesMax = 12 * 1_024;

interface Batch {
  readonly commits: Commit[];
  readonly answer: Promise<Answer>;
}

/** By connection: the batch that still takes commits. */
const open = new WeakMap<Call["connection"], Batch>();
const givenUp = refuse("not_coordinator", "The connection is ending");

/** Sends it with the commits that its connection has begun beside it. */
export async function commitInBatch(commit: Commit, call: Call): Promise<Answer> {
  const { commits, answer } = open.get(call.connection) ?? begin(call);
  const from = commits.reduce((sum, { topics }) => sum + topics.length, 0);
  commits.push(commit);
  call.handedOver();
  const told = await answer;
  return told.ok
    ? { ok: true, topics: told.topics.slice(from, from + commit.topics.length) }
    : told;
}

function begin(call: Call): Batch {
  const commits: Commit[] = [];
  const batch = { commits, answer: send(commits, call) };
  open.set(call.connection, batch);
  return batch;
}

async function send(commits: readonly Commit[], { connection, services, signal }: Call) {
  await connection.handedOver;
  open.delete(connection);
  // A client may send its last commit and go. But those that have waited for each other come late.
  if (commits.length > 1 && signal.aborted) return givenUp;
  const [first] = commits;
  const isOwn = (one: Commit) => one.groupId === first.groupId && one.memberId === first.memberId;
  assert(commits.every(isOwn), "Commits that begin together must have one sender");
  return await services.groups.ask({ ...first, topics: commits.flatMap(({ topics }) => topics) });
}
