// A member's requests beside poll: join and heartbeat for who reads or works in its own way, and leave.

import type { BodyTypes } from "../contract/schemas.ts";
import type { HttpAnswer } from "../http/message.ts";
import { GroupMember } from "./group-member.ts";
import { memberOf } from "./group-poll.ts";
import { placeNew } from "./group-start.ts";
import type { RouteContext } from "./route-context.ts";

/** Poll without records: where to read is told instead. */
export async function handleJoin(
  call: RouteContext,
  body: BodyTypes["GroupJoin"],
): Promise<HttpAnswer> {
  const member = await memberOf(call, body);
  if ("ok" in member) return call.refuse(member);
  const refusal = await member.leaveIfUntold(
    (await member.speak()) ?? (await placeNew(call, member)),
  );
  if (refusal !== null) return call.refuse(member.told(refusal));
  const { token, assignment, heartbeatMs, held } = member;
  const positions = held.map(({ topic, partition, next }) => ({ topic, partition, offset: next }));
  return call.json(200, { token, assignment, heartbeatMs, positions });
}

export async function handleHeartbeat(
  call: RouteContext,
  { done, token: before }: BodyTypes["GroupHeartbeat"],
): Promise<HttpAnswer> {
  const member = await GroupMember.of(call, { token: before });
  if ("ok" in member) return call.refuse(member);
  const wanted = await member.keepAlive(done);
  if ("ok" in wanted) return call.refuse(wanted);
  const { token, assignment, heartbeatMs } = member;
  const wantedBack = wanted.map(({ topic, partitions }) => ({ topic, partitions }));
  return call.json(200, { token, assignment, heartbeatMs, wantedBack });
}

export async function handleLeave(
  call: RouteContext,
  body: BodyTypes["GroupLeave"],
): Promise<HttpAnswer> {
  const member = await memberOf(call, body);
  if ("ok" in member) return call.refuse(member);
  const refusal = await member.leave();
  return refusal === null ? call.json(200, { left: true }) : call.refuse(member.told(refusal));
}
