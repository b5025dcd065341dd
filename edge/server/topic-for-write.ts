// The topic that a write goes to. A write that would create it needs CREATE besides WRITE.

import type { TopicView } from "../../src/broker/broker.ts";
import type { Refusal } from "../../src/errors.ts";
import type { RouteContext } from "./route-context.ts";
import { throttle } from "./throttling.ts";

/** -1: any. */
export type Partitioned = readonly { readonly partition: number }[];

/** No promise when the topic is there, with the partitions that the records name. */
export function topicForWrite(
  call: RouteContext,
  records: Partitioned = [],
): TopicView | Refusal | Promise<TopicView | Refusal> {
  const waiting = catchUpForWrite(call, records);
  if (waiting !== null)
    return waiting.then((caughtUp) => (caughtUp.ok ? topicForWrite(call) : caughtUp));
  const { security, broker } = call.services;
  const { topics } = broker;
  const lost = call.lostTopic();
  if (lost !== null) return lost;
  if (security.mode === "off" && security.quotas.isEmpty) return topics.forWrite(call.topic);
  // A body may take long to come.
  if (topics.named(call.topic) !== null) return call.lapsed() ?? topics.forWrite(call.topic);
  return forbiddenToCreate(call, [call.topic]).then(async (refusal) => {
    const view = refusal ?? call.lapsed() ?? (await topics.forWrite(call.topic));
    if (!("ok" in view) && view.created) call.charge("controller_mutation_rate", view.partitions);
    return view;
  });
}

/** null: no record names a partition beyond those that this node knows of the call's topic. */
export function catchUpForWrite(
  { services: { broker }, topic }: RouteContext,
  records: Partitioned,
) {
  const highest = records.reduce((max, { partition }) => Math.max(max, partition), 0);
  // forWrite() looks for an unknown topic itself.
  const isBeyond = highest > 0 && highest >= (broker.topics.named(topic)?.partitions ?? Infinity);
  return isBeyond ? broker.cluster.catchUp() : null;
}

/** null: each of the topics is there, or the caller may create it, by its rights and its quota. */
export async function forbiddenToCreate(
  call: RouteContext,
  names: readonly string[],
): Promise<Refusal | null> {
  const { topics, cluster } = call.services.broker;
  const missing = () => names.filter((name) => topics.named(name) === null);
  // It may have been made through another node a moment ago.
  if (missing().some((name) => !call.may("create", { type: "topic", name }))) {
    const caughtUp = await cluster.catchUp();
    if (!caughtUp.ok) return caughtUp;
  }
  if (missing().length === 0) return null;
  return (
    (await throttle(call, "controller_mutation_rate")) ?? call.forbiddenTopics("create", missing())
  );
}
