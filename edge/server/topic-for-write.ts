// The topic that a write goes to. A write that would create it needs CREATE besides WRITE.

import type { TopicView } from "../../src/broker/broker.ts";
import type { Refusal } from "../../src/errors.ts";
import type { RouteContext } from "./route-context.ts";
import { throttle } from "./throttling.ts";

/** No promise when the topic is there. */
export function topicForWrite(
  call: RouteContext,
): TopicView | Refusal | Promise<TopicView | Refusal> {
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
