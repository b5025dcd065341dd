// Batches on their way out of a log and into one, at whichever node is asked.
//
// Promise: a page is of the very topic that was named, not of a later one with its name. Only a topic that is being restored
// takes batches, each at its own offset or not at all. Left to others: holes and conditions (mirror/pages.ts).

import type { Isolation } from "../broker/broker.ts";
import { verbs } from "../broker/partition-verbs.ts";
import { crc32c } from "../bytes/crc32c.ts";
import { joinBytes } from "../bytes/join.ts";
import { Fault, faultOf, granted } from "../errors.ts";
import { differs, sampleBefore } from "../mirror/divergence.ts";
import { appendPage } from "../mirror/pages.ts";
import { logOf } from "../mirror/site.ts";
import type { Asked } from "../mirror/source.ts";
import {
  baseOffsetAt,
  nextOffsetAt,
  recordCountAt,
  stampBatch,
  splitBatches,
} from "../records/batch-layout.ts";
import { pageBatchesMax, pageBytes, type Answer, type Question } from "./protocol.ts";
import { restoring, restoringSeal } from "./restored-topics.ts";

export function read(asked: Asked, question: Question<"read">): Promise<Answer<"read">> {
  return ofSameTopic(asked, question, () => pageAt(asked, question));
}

export function compare(asked: Asked, question: Question<"compare">): Promise<Answer<"compare">> {
  return ofSameTopic(asked, question, async () => ({
    differs: await differs(asked, question, question.sample),
    sample: await sampleBefore(asked, question, question.end),
  }));
}

/** Throws topic_recreated if the topic is gone, or another one. */
async function ofSameTopic<T>(
  { broker, security, caller }: Asked,
  { topic, topicId }: Pick<Question<"read">, "topic" | "topicId">,
  work: () => Promise<T>,
): Promise<T> {
  const checkRight = (): void => {
    if (!security.authorize(caller, "read", { type: "topic", name: topic }))
      throw new Fault("topic_authorization_failed", `${caller.principal} may not read ${topic}`);
  };
  checkRight();
  const isSame = () => broker.topics.named(topic)?.topicId === topicId;
  const check = (): void => {
    if (!isSame()) throw new Fault("topic_recreated", `${topic} was deleted`);
  };
  if (!isSame()) granted(await broker.cluster.catchUp());
  check();
  const done = await work().catch(async (thrown: unknown) => {
    // Its leader may know of a deletion earlier than this node.
    await broker.cluster.catchUp();
    check();
    throw thrown;
  });
  check();
  // It may have waited long for its turn.
  checkRight();
  return done;
}

interface Wanted extends Pick<Question<"read">, "topic" | "partition" | "offset"> {
  readonly isolation: Isolation;
  /** One batch always comes. */
  readonly maxBytes?: number;
}

async function pageAt(asked: Asked, wanted: Wanted): Promise<Answer<"read">> {
  const { records = asked.broker.records, signal } = asked;
  const { topic, partition, offset, isolation, maxBytes = pageBytes } = wanted;
  const positions = [{ topic, partition, offset, maxBytes }];
  const wait = { maxBytes, minBytes: 1, maxWaitMs: 1_000, signal };
  const fetched = granted(await records.fetch({ positions, isolation, ...wait }));
  try {
    const [page] = fetched.partitions;
    if (!page.ok) {
      const logStartOffset = Number(page.members?.logStartOffset ?? 0);
      if (logStartOffset <= offset) throw faultOf(page);
      return { batches: new Uint8Array(0), aborted: [], logStartOffset };
    }
    if (page.batches.length === 0)
      throw new Fault("request_timed_out", `Cannot read ${topic}-${partition} at ${offset} yet`);
    const { batches, aborted = [], logStartOffset } = page;
    return { batches: joinBytes(batches), aborted, logStartOffset };
  } finally {
    fetched.release();
  }
}

export async function append(asked: Asked, question: Question<"append">): Promise<object> {
  const { topic, partition, from, nextOffset, logStartOffset } = question;
  const log = logOf(asked, await restoring(asked, question), partition);
  const batches = splitBatches(question.batches);
  if (batches.length > pageBatchesMax)
    throw new Fault("invalid_request", `Cannot append more than ${pageBatchesMax} batches at once`);
  const { offset } = granted(await log.atLeader(verbs.setSeal, restoringSeal));
  if (offset < from) {
    const detail = `Cannot restore ${topic}-${partition} from offset ${from}: it ends at ${offset}`;
    throw new Fault("precondition_failed", detail);
  }
  const page = {
    problem: null,
    batches,
    nextOffset,
    logStartOffset: Math.min(logStartOffset, nextOffset),
  };
  await appendPage(asked, { log, epoch: restoringSeal.epoch, offset }, page);
  return {};
}

export async function sum(asked: Asked, question: Question<"sum">): Promise<Answer<"sum">> {
  await restoring(asked, question);
  let found = 0;
  for (let offset = question.from; offset < question.end;) {
    const maxBytes = offset + 1 === question.end ? 1 : pageBytes;
    const page = await pageAt(asked, { ...question, offset, maxBytes, isolation: "committed" });
    offset = Math.max(offset, page.logStartOffset);
    for (const batch of splitBatches(page.batches)) {
      const baseOffset = baseOffsetAt(batch, 0);
      offset = nextOffsetAt(batch, 0);
      if (baseOffset >= question.end || recordCountAt(batch, 0) === 0) continue;
      stampBatch(batch, 0, { baseOffset, leaderEpoch: 0 });
      found = crc32c(batch, found);
    }
  }
  return { sum: found };
}
