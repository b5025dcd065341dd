// What the APIs of groups have in common: who speaks, and what topics are called.

import type { AnswerOf, RequestOf } from "../broker/groups.ts";
import { codes, refuse, type Code, type Refusal } from "../errors.ts";
import { noUuid } from "../schema/field.ts";
import type { Timer } from "../world.ts";
import type { Call } from "./api.ts";
import { errorCodes } from "./errors.ts";
import { uuidText } from "../bytes/uuid-text.ts";

/** As Kafka shows a member's client. */
export function clientOf({ clientId, caller }: Call) {
  return { clientId: clientId ?? "", clientHost: `/${caller.host}` };
}

/** In Kafka's form: what the member calls itself, and something that nobody else has. */
export function newMemberId({ clientId, services }: Call, instanceId: string | null): string {
  const id = uuidText(services.world.randomBytes(16));
  return `${instanceId ?? clientId ?? ""}-${id}`;
}

/** By then the coordinator has it, and counts what it keeps. */
const leftMsMax = 5_000;
const givenUp = refuse("coordinator_not_available", "The client left during a rebalance");

/** For a request that waits for a rebalance, which may take half an hour. It is given up a little after its client has left:
 *  until then it counts against the address (connection.ts), and eight wide ones silenced all clients there. */
export async function askInRebalance<K extends "joinGroup" | "syncGroup">(
  { services: { groups, world }, signal }: Call,
  request: RequestOf<K>,
): Promise<AnswerOf<K>> {
  const { promise: late, resolve } = Promise.withResolvers<Refusal>();
  let timer: Timer | undefined;
  const left = (): void => void (timer = world.setTimer(leftMsMax, () => resolve(givenUp)));
  if (signal.aborted) left();
  else signal.addEventListener("abort", left);
  try {
    return await Promise.race([groups.ask(request), late]);
  } finally {
    signal.removeEventListener("abort", left);
    timer?.cancel();
  }
}

/** Offsets in these topics were set by somebody who is no member. */
export function auditMove(
  { services, caller }: Call,
  groupId: string,
  moved: readonly { readonly topic: string }[],
): void {
  const topics = moved.slice(0, 20).map(({ topic }) => topic.slice(0, 255));
  if (topics.length > 0) services.security.audit.movedOffsets(caller, groupId, { topics });
}

/** What a coordinator did with one offset. */
export function partitionOutcome({
  partition,
  code,
}: {
  readonly partition: number;
  readonly code: Code | null;
}) {
  return { partitionIndex: partition, errorCode: code === null ? 0 : codes[code].kafka };
}

/** The topic that a request names or gives the id of, or the error that the client hears for it. */
export function topicOf(
  { name, topicId }: { readonly name: string; readonly topicId: string },
  action: "read" | "describe",
  call: Call,
): { readonly topic: string; readonly topicId: string } | { readonly errorCode: number } {
  const topic = topicId === noUuid ? name : call.services.topicName(topicId);
  if (topic === null) return { errorCode: errorCodes.unknownTopicId };
  if (!call.may(action, { type: "topic", name: topic }))
    return { errorCode: errorCodes.topicAuthorizationFailed };
  const known = topicId === noUuid ? call.services.broker.topics.named(topic)?.topicId : topicId;
  return { topic, topicId: known ?? noUuid };
}
