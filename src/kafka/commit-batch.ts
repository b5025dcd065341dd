// Commits that a connection has sent ahead, as one request to their coordinator.
//
// Why: a consumer that commits asynchronously sends faster than the disk flushes, and its heartbeats wait in the same line.
//
// Promise: offsets end as if the commits had been made one by one. A refusal is that of all in the batch. Left to others: that
// only commits of one sender begin together, and none while a batch is under way (connection.ts).

import { assert } from "../assert.ts";
import type { AnswerOf, RequestOf } from "../broker/groups.ts";
import type { Call } from "./api.ts";

type Commit = RequestOf<"commitOffsets">;
type Answer = AnswerOf<"commitOffsets">;
type Topics = Commit["topics"];

/** By connection: the batch that still takes commits. */
const open = new WeakMap<Call["connection"], CommitBatch>();

/** Sends it with the commits that its connection has begun beside it. */
export function commitInBatch(commit: Commit, call: Call): Promise<Answer> {
  const answer = (open.get(call.connection) ?? new CommitBatch(commit, call)).add(commit);
  call.handedOver();
  return answer;
}

class CommitBatch {
  readonly #first: Commit;
  /** Of each commit that is sent. */
  readonly #parts: Topics[] = [];
  /** In the parts before the last. */
  #topicsBefore = 0;
  readonly #answer: Promise<Answer>;

  constructor(first: Commit, call: Call) {
    open.set(call.connection, this);
    this.#first = first;
    this.#answer = this.#send(call);
  }

  async #send({ connection, services }: Call): Promise<Answer> {
    await connection.handedOver;
    open.delete(connection);
    return await services.groups.ask({ ...this.#first, topics: this.#parts.flat() });
  }

  async add({ groupId, memberId, topics }: Commit): Promise<Answer> {
    const isOwn = groupId === this.#first.groupId && memberId === this.#first.memberId;
    assert(isOwn, "Commits that begin together must have one sender");
    const last = this.#parts.at(-1) ?? [];
    // Most consumers name all their partitions each time.
    if (replaces(topics, last)) this.#parts.pop();
    else this.#topicsBefore += last.length;
    this.#parts.push(topics);
    const from = this.#topicsBefore;
    const answer = await this.#answer;
    return answer.ok
      ? { ok: true, topics: answer.topics.slice(from, from + topics.length) }
      : answer;
  }
}

/** They differ in offsets and epochs alone, so each partition has one outcome for both. */
function replaces(later: Topics, earlier: Topics): boolean {
  return (
    later.length === earlier.length &&
    later.every(({ topic, topicId, partitions }, at) => {
      const before = earlier[at];
      return (
        topic === before.topic &&
        topicId === before.topicId &&
        partitions.length === before.partitions.length &&
        partitions.every(
          ({ partition, metadata }, i) =>
            partition === before.partitions[i].partition &&
            metadata === before.partitions[i].metadata,
        )
      );
    })
  );
}
