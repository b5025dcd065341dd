// One page of what a group's member reads: records of several topics, each with its topic's name.
//
// Promise: at least one record comes when there is one, however large; one partition that cannot be read does not hold up
// the others. Left to others: waiting for more (group-poll.ts), where reading begins (group-start.ts).

import { readEnd, type FetchResponse, type Isolation } from "../../src/broker/broker.ts";
import type { Refusal } from "../../src/errors.ts";
import { rotate } from "../../src/rotation.ts";
import type { Held } from "./group-member.ts";
import { keyOf } from "./group-token.ts";
import { costOf, fetchInTurn, takeFairly, type PageRoom } from "./page.ts";
import { passedBytesOf, RecordReader } from "./record-reader.ts";
import { recordText } from "./record-text.ts";
import { endTurn } from "./request-context.ts";
import type { RouteContext } from "./route-context.ts";
import { decodeAhead } from "./decode-ahead.ts";

/** How soon a partition that cannot be read is tried again, ms. */
export const againMs = 200;

export interface GroupPage {
  readonly records: readonly string[];
  readonly bytes: number;
  /** As they are stored. */
  readonly passedBytes: number;
  readonly full: boolean;
  /** Behind what was taken. */
  readonly held: readonly Held[];
  /** Those of `held` that have moved with no record in hand: past markers and aborted records. */
  readonly skipped: readonly Held[];
  /** Records behind these positions, of all partitions that were read. */
  readonly lag: number;
  readonly refused: readonly { readonly held: Held; readonly refusal: Refusal }[];
}

export interface GroupPageRequest extends PageRoom {
  /** Not empty. */
  readonly held: readonly Held[];
  readonly isolation: Isolation | undefined;
  readonly consistency: RouteContext["consistency"];
  readonly waitMs: number;
  /** Stored bytes that are waited for; left out: any. */
  readonly minBytes?: number;
  /** Left out: records are shown as this door shows them. */
  readonly textOf?: typeof recordText;
  /** With `decode`: as in Avro's own JSON. */
  readonly decimalsAsBytes?: boolean | undefined;
  readonly signal: AbortSignal;
}

export async function readGroupPage(
  { services, context }: RouteContext,
  request: GroupPageRequest,
): Promise<GroupPage | Refusal> {
  const { maxBytes, minBytes = 1, waitMs, signal, isolation, consistency } = request;
  const held = rotate(request.held, ({ next }) => next);
  const positions = held.map(({ topic, topicId, partition, next }) => {
    return { topic, topicId, partition, offset: next, maxBytes };
  });
  const room = {
    positions,
    maxBytes,
    minBytes,
    plain: true,
    skipsOffline: true,
    isolation,
    consistency,
  };
  const fetched = await fetchInTurn(services, context, {
    minBytes,
    fetch: (again) =>
      services.broker.records.fetch(
        again || waitMs === 0 ? { ...room, maxWaitMs: 0 } : { ...room, maxWaitMs: waitMs, signal },
      ),
  });
  if ("ok" in fetched) return fetched;
  try {
    const { decimalsAsBytes } = request;
    const partitions = request.decode
      ? await decodeAhead({ services, context, decimalsAsBytes }, fetched.partitions, {
          ...request,
          ranges: positions,
        })
      : fetched.partitions;
    if ("ok" in partitions) return partitions;
    if (context.turn === null)
      await services.pageBudget.take(context.request.address, costOf(fetched, request));
    const page = pageOf(partitions, held, request);
    const bytes = typeof request.as === "string" ? page.bytes : page.passedBytes;
    services.security.quotas.charge(context.caller, "consumer_byte_rate", bytes);
    return page;
  } finally {
    fetched.release();
    endTurn(context);
  }
}

/** For the pages of one answer, in their order: whether there is no more to read, or as much was read as there was at the first.
 *  Behind a steady writer the lag may never be 0, and a session would run out. */
export function watchForEnd(): (page: GroupPage) => boolean {
  let ends: number | null = null;
  return ({ records, held, lag }) => {
    const reached = held.reduce((sum, { next }) => sum + next, 0);
    ends ??= reached + lag;
    return records.length === 0 || lag === 0 || reached >= ends;
  };
}

/** Whether a page that was read from these positions has moved one, if only past aborted records. */
export function hasMoved(page: Pick<GroupPage, "held">, from: readonly Held[]): boolean {
  const before = new Map(from.map((one) => [keyOf(one), one.next]));
  return page.held.some((one) => one.next !== before.get(keyOf(one)));
}

function pageOf(
  partitions: FetchResponse["partitions"],
  held: readonly Held[],
  room: GroupPageRequest,
): GroupPage {
  const refused: GroupPage["refused"][number][] = [];
  const readers: { readonly one: Held; readonly reader: RecordReader }[] = [];
  for (const [i, part] of partitions.entries()) {
    const one = held[i];
    if (part.ok) readers.push({ one, reader: new RecordReader(part, one.next, one.topic) });
    else refused.push({ held: one, refusal: part });
  }
  const logs = readers.map(({ reader }) => reader);
  const taken = takeFairly(logs, room, room.textOf ?? recordText);
  let lag = 0;
  for (const { reader } of readers)
    lag += Math.max(0, readEnd(reader.fetched, room.isolation) - reader.next);
  const after = readers.map(({ one, reader }) => ({ ...one, next: reader.next }));
  const skipped = after.filter(({ start, next }, i) => {
    const { one, reader } = readers[i];
    return next > start && one.next === start && !reader.hasTaken;
  });
  return { ...taken, passedBytes: passedBytesOf(logs), held: after, skipped, lag, refused };
}
