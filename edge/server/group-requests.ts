// What the routes of groups have in common: asking the coordinator, and who speaks.

import type { AnswerOf, OfTopic, RequestKind, RequestOf } from "../../src/broker/groups.ts";
import { ownText } from "../../src/bytes/unicode.ts";
import { codes, doubted, refuse, type Refusal } from "../../src/errors.ts";
import { hasCallerLeft } from "../../src/leaving.ts";
import { pause } from "../../src/world.ts";
import type { RouteContext } from "./route-context.ts";

/** How long a group without a coordinator is waited for, ms ... */
const patienceMs = 10_000;
/** ... and how often it is tried. */
const againMs = 100;

/** The coordinator's answer. For requests that may be repeated: while it moves to another node it is asked again. */
export async function askGroup<K extends RequestKind>(
  { services }: RouteContext,
  request: RequestOf<K>,
  mayRepeat = isPassing,
): Promise<AnswerOf<K>> {
  const { broker, world, closing } = services;
  const until = world.monotonic() + patienceMs;
  for (let isInDoubt = false; ;) {
    const answer = await broker.groups.ask(request, { where: "anywhere" });
    if (answer.ok) return answer;
    isInDoubt ||= answer.sideEffects === "unknown";
    const now = world.monotonic();
    if (!mayRepeat(answer) || closing.aborted || hasCallerLeft(now) || now >= until)
      return isInDoubt ? doubted(answer) : answer;
    await pause(world, againMs, closing);
  }
}

/** For an administrator's change. It is not sent again once it may have been made: either try could undo a later change. */
export function changeGroup<K extends RequestKind>(call: RouteContext, request: RequestOf<K>) {
  return askGroup(call, request, (last) => isPassing(last) && last.sideEffects === "none");
}

/** What the call's group has committed, asked as no member. `topics` null: all. */
export function fetchOffsets(
  call: RouteContext,
  topics: readonly OfTopic<number>[] | null,
  how: Pick<RequestOf<"fetchOffsets">, "isPassedOn"> = {},
) {
  const nobody = { memberId: null, memberEpoch: -1 };
  return askGroup(call, { kind: "fetchOffsets", groupId: call.group, ...nobody, ...how, topics });
}

function isPassing({ code }: Refusal): boolean {
  return codes[code].retryable && codes[code].http >= 500 && code !== "region_cut_off";
}

/** As the group's members show who they are. */
export function clientOf({ context }: RouteContext) {
  const clientId = ownText((context.headers["user-agent"] ?? "fetch").slice(0, 80));
  return { clientId, clientHost: `/${context.request.ip}` };
}

/** What a caller hears whose membership is over. `lost`: what it had in hand and cannot commit. */
export function fenced(
  refusal: Refusal,
  inHand: readonly { readonly topic: string; readonly partition: number }[],
): Refusal {
  if (!overCodes.has(refusal.code)) return refusal;
  const places = inHand.map(({ topic, partition }) => ({ topic, partition }));
  const detail = `${refusal.detail}; go on without a token`;
  const members = { rejoin: true, lost: places };
  return refuse("fenced_member_epoch", detail, { sideEffects: refusal.sideEffects, members });
}

const overCodes: ReadonlySet<string> = new Set([
  "fenced_member_epoch",
  "stale_member_epoch",
  "unknown_member_id",
  "fenced_instance_id",
  "group_id_not_found",
]);

export function byTopic<P extends Omit<OfTopic<T>, "partitions">, T>(
  places: readonly P[],
  of: (one: P) => T,
): OfTopic<T>[] {
  return Array.from(
    Map.groupBy(places, ({ topicId }) => topicId),
    ([topicId, own]) => ({ topic: own[0].topic, topicId, partitions: own.map(of) }),
  );
}

/** The first partition that was refused by itself; the others were changed all the same. */
export function refusedPlace(
  topics: readonly OfTopic<{ readonly partition: number; readonly code: Refusal["code"] | null }>[],
): Refusal | null {
  const isPartly = topics.some(({ partitions }) => partitions.some(({ code }) => code === null));
  for (const { topic, partitions } of topics)
    for (const { partition, code } of partitions)
      if (code !== null)
        return refuse(code, `Refused for ${topic}-${partition}`, {
          sideEffects: isPartly ? "unknown" : "none",
          members: { topic, partition },
        });
  return null;
}
