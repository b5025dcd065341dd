// Leases: a share group by plain fetch. Workers come and go without membership, and any node takes any request.
//
// Promise: what a caller has lost the right to while it waited is handed back unseen. Left to others: who holds which record
// until when (src/broker/shares.ts).

import { bytesOfLeased, type LeasedRecord, type Settlement } from "../../src/broker/shares.ts";
import { encodeUtf8All, type Utf8Text } from "../../src/bytes/unicode.ts";
import { doubted, refusalOf, refuse, type Refusal } from "../../src/errors.ts";
import { mediaTypes } from "../contract/names.ts";
import type { BodyTypes } from "../contract/schemas.ts";
import type { HttpAnswer } from "../http/message.ts";
import { leaseInTurn } from "./lease-turn.ts";
import { decodeLeased, handBack, handingBack, leasedTexts } from "./leased-records.ts";
import { takeGroupTurn, weightOfTopics } from "./heavy-requests.ts";
import { LongPoll } from "./long-poll.ts";
import { projectedBytesMax, shownAs, type ShownAs } from "./record-text.ts";
import { endTurn } from "./request-context.ts";
import { respond } from "./response-headers.ts";
import type { RouteContext } from "./route-context.ts";
import { route, type Route } from "./route.ts";
import { throttle } from "./throttling.ts";

type Settling = Pick<BodyTypes["Lease"], "ack" | "nack" | "extend">;

const worker = {
  method: "POST",
  action: "read",
  resource: "group",
  since: 3,
} as const;

const settleRoute = (verb: keyof Settling, shape: "Ack" | "Nack" | "Extend", summary: string) =>
  route({
    ...worker,
    id: `${verb}Leases`,
    path: `/v1/groups/{group}/${verb}`,
    summary,
    json: shape,
    answers: {
      200: { description: "All of them", shape: "LeasesSettled" },
      207: { description: "Not those that it names", shape: "LeasesSettled" },
    },
    async handle(call, body) {
      const failed = await settle(call, { [verb]: body });
      if ("ok" in failed) return call.refuse(failed);
      const settled = body.leases.length - failed.length;
      return call.json(failed.length === 0 ? 200 : 207, { settled, failed });
    },
  });

export const leaseRoutes: readonly Route[] = [
  route({
    ...worker,
    id: "leaseRecords",
    path: "/v1/groups/{group}/lease",
    summary: "Take records for a while; what is not acknowledged in time comes again",
    bodies: { "application/json": "Lease" },
    answers: { 200: { description: "The records, perhaps none", shape: "LeasedRecords" } },
    handle: handleLease,
  }),
  settleRoute("ack", "Ack", "These leased records are done"),
  settleRoute("nack", "Nack", "Hand leased records back, or give them up"),
  settleRoute("extend", "Extend", "Keep leased records for longer"),
];

/** A partition of a lease beside one of a read: it is asked for, and waited for, by itself. */
const leaseWeight = 3;

async function handleLease(call: RouteContext): Promise<HttpAnswer> {
  const throttled = await throttle(call, "consumer_byte_rate");
  const body = await call.jsonBody("Lease");
  if (!body.ok) return call.refuse(body);
  const {
    topics,
    maxRecords = 10,
    maxBytes = 1_048_576,
    waitMs = 0,
    from = "earliestUnlessSet",
  } = body.value;
  const shown = shownAs(body.value);
  if (!shown.ok) return call.refuse(shown);
  const unreadable = () => call.forbiddenTopics("read", topics);
  // The turn first: its refusal says that nothing was applied.
  const failed =
    unreadable() ??
    (await takeGroupTurn(call, weightOfTopics(call, topics, leaseWeight))) ??
    (await settle(call, body.value));
  if ("ok" in failed) return call.refuse(failed);
  const refused = (why: Refusal) =>
    call.refuse(settlementsOf(body.value).length > 0 ? doubted(why) : why);
  // Only now: a debt may outlast the leases that it came to settle.
  if (throttled !== null) return refused(throttled);
  const wait = new LongPoll(call, waitMs);
  const request = {
    groupId: call.group,
    topics,
    maxRecords,
    maxBytes,
    waitMs,
    from,
    signal: wait.signal,
    leaseMs: body.value.leaseMs,
    order: body.value.keyOrder ? "key" : "none",
  } as const;
  const leased = await wait.during(() => leaseInTurn(call, request), unreadable);
  if (!leased.ok) return refused(leased);
  const { services, context } = call;
  const decoding = { services, context, stepAside: () => endTurn(context) };
  const taken = body.value.decode
    ? await decodeLeased(decoding, call.group, leased.records).catch(refusalOf)
    : leased.records;
  if ("ok" in taken) return refused(taken);
  const lapsed = call.lapsed() ?? unreadable();
  if (lapsed !== null) {
    await handBack(services.broker, call.group, taken);
    return refused(lapsed);
  }
  const { records, count } = await textOf(call, taken, shown.as);
  await handBack(services.broker, call.group, taken.slice(count));
  const rest = JSON.stringify({ leaseMs: leased.leaseMs, failed });
  const texts = ['{"records":[', ...records, `],${rest.slice(1)}\n`];
  const answer =
    context.turn === null && texts.every((text) => typeof text === "string")
      ? texts.join("")
      : encodeUtf8All(texts);
  const sent = taken.slice(0, count);
  call.charge(
    "consumer_byte_rate",
    typeof shown.as === "string" ? answer.length : bytesOfLeased(sent),
  );
  services.metrics.recordsRead += count;
  return {
    ...respond(context, { status: 200, type: mediaTypes.json, isText: true }, answer),
    withheld: handingBack(services.broker, call.group, sent),
  };
}

/** Escapes make a text up to six times as long as its record, and an answer waits whole for its reader. */
const textBytesMax = 6 * 1_048_576;

/** Of the first `count` records, parted by commas. */
async function textOf(call: RouteContext, leased: readonly LeasedRecord[], as: ShownAs) {
  const records: Utf8Text[] = [];
  let [count, inStep, textBytes] = [0, 0, 0];
  for (; count < leased.length; count += 1) {
    if (inStep > projectedBytesMax) {
      await call.step();
      inStep = 0;
    }
    const stored = leased[count].value?.length ?? 0;
    if (count > 0 && textBytes + stored > textBytesMax) break;
    const texts = leasedTexts(leased[count], as);
    inStep += stored;
    textBytes += texts[0].length;
    if (count > 0) records.push(",");
    records.push(...texts);
  }
  return { records, count };
}

/** The leases that were refused, each with why. */
async function settle(call: RouteContext, settling: Settling) {
  const contradiction = contradictionIn(settling);
  if (contradiction !== null) return contradiction;
  const settlements = settlementsOf(settling);
  if (settlements.length === 0) return [];
  const allows = (name: string): boolean => call.may("read", { type: "topic", name });
  const shares = await call.services.broker.shares();
  const settled = await shares.settle({ groupId: call.group, settlements, allows });
  if (!settled.ok) return settled;
  return settled.outcomes.flatMap((outcome, i) =>
    outcome === null
      ? []
      : { lease: settlements[i].lease, code: outcome.code, detail: outcome.detail },
  );
}

function contradictionIn({ nack = [] }: Settling): Refusal | null {
  if (Array.isArray(nack) || !nack.reject || !nack.delayMs) return null;
  return refuse(
    "invalid_request",
    "delayMs does not go with reject: the records do not come again",
  );
}

function settlementsOf({ ack = [], nack = [], extend = [] }: Settling): Settlement[] {
  const { leases: back, reject, ...why } = bodyOf(nack);
  const { leases: kept, ...howLong } = bodyOf(extend);
  return [
    ...bodyOf(ack).leases.map((lease): Settlement => ({ lease, type: "ack" })),
    ...back.map((lease): Settlement => ({ lease, type: reject ? "reject" : "nack", ...why })),
    ...kept.map((lease): Settlement => ({ lease, type: "extend", ...howLong })),
  ];
}

const bodyOf = <Body extends BodyTypes["Ack"]>(given: Body | string[]): Body =>
  Array.isArray(given) ? ({ leases: given } as unknown as Body) : given;
