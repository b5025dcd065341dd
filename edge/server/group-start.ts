// Where a member begins to read a partition that is new to it, or whose position the log does not have any more.
//
//   committed offset --none--> from: earliest | latest | none          position outside the log --> from, and a gap is told
//
// Promise: the beginning is committed at once, so that whoever comes next misses nothing that was written since, and the
// group's lag is known. Left to others: reading (group-page.ts).

import { catchUpWith } from "../../src/broker/late-metadata.ts";
import type { PartitionBounds } from "../../src/broker/broker.ts";
import type { FetchedOffset, OfTopic } from "../../src/broker/groups.ts";
import { refuse, type Refusal } from "../../src/errors.ts";
import type { From, GroupMember, Held } from "./group-member.ts";
import { fetchOffsets } from "./group-requests.ts";
import { keyOf } from "./group-token.ts";
import { logStartBehind } from "./positions.ts";
import type { RouteContext } from "./route-context.ts";

/** Gives positions to partitions that have none. Those whose leader does not answer, or whose offset a transaction
 *  has yet to decide, stay without for now. */
export async function placeNew(call: RouteContext, member: GroupMember): Promise<Refusal | null> {
  const { missing, from } = member;
  if (missing.length === 0) return null;
  const told = await fetchOffsets(call, missing);
  if (!told.ok) return told;
  const placed = positionsIn(told.topics);
  const unset = told.topics.flatMap(({ topic, topicId, partitions: all }) => {
    const without = all.filter(({ offset, isUnstable }) => offset < 0 && isUnstable !== true);
    const partitions = without.map(({ partition }) => partition);
    return partitions.length === 0 ? [] : [{ topic, topicId, partitions }];
  });
  const caughtUp = await catchUpWith(call.services.broker, placed);
  if (!caughtUp.ok) return caughtUp;
  member.place(placed);
  if (unset.length === 0) return null;
  if (from === "none") return noOffset(call.group, unset[0]);
  const begun = (await Promise.all(unset.map((one) => beginnings(call, one, from)))).flat();
  member.place(begun);
  const refusal = await member.speak();
  if (refusal !== null || from !== "latest" || begun.length === 0) return refusal;
  // A repeat of this request may have committed another end first, and handed out what follows it.
  const stored = await fetchOffsets(call, unset);
  if (!stored.ok) return stored;
  const held = new Set(member.held.map(keyOf));
  member.place(positionsIn(stored.topics).filter((one) => held.has(keyOf(one))));
  return null;
}

function positionsIn(topics: readonly OfTopic<FetchedOffset>[]): Held[] {
  return topics.flatMap(({ topic, topicId, partitions }) =>
    partitions
      .filter(({ offset, isUnstable }) => offset >= 0 && isUnstable !== true)
      .map(({ partition, offset }) => ({ topic, topicId, partition, start: offset, next: offset })),
  );
}

function noOffset(group: string, { topic, partitions }: OfTopic<number>): Refusal {
  const detail = `Group ${group} has committed no offset for ${topic}-${partitions[0]}, and from is none`;
  return refuse("no_committed_offset", detail, { members: { topic, partition: partitions[0] } });
}

async function beginnings(
  { services }: RouteContext,
  { topic, topicId, partitions }: OfTopic<number>,
  from: From,
): Promise<readonly Held[]> {
  const { records } = services.broker;
  const online = partitions.filter((partition) => !records.isOffline(topic, partition));
  if (online.length === 0) return [];
  const bounds = await records.currentBounds(topic, online);
  if ("ok" in bounds) return [];
  // What lies before it counts as done.
  return bounds.map((one) => {
    return { topic, topicId, partition: one.partition, start: -1, next: edgeOf(one, from) };
  });
}

const edgeOf = ({ logStartOffset, lastStableOffset }: PartitionBounds, from: From): number =>
  from === "latest" ? lastStableOffset : logStartOffset;

/** The position was refused as outside the log: goes on at the log's start when retention has passed it, else as `from` says. */
export async function placeAgain(
  { services }: RouteContext,
  member: GroupMember,
  of: { readonly held: Held; readonly refusal: Refusal },
): Promise<Refusal | null> {
  const { held, refusal } = of;
  const { from } = member;
  const { topic, partition, next: wanted } = held;
  if (from === "none") return refusal;
  let offset = logStartBehind(refusal, wanted);
  if (offset === null) {
    const bounds = await services.broker.records.currentBounds(topic, [partition]);
    if ("ok" in bounds) return bounds;
    offset = edgeOf(bounds[0], from);
  }
  member.gaps.push({ topic, partition, wanted, offset });
  const placed = { ...held, start: offset, next: offset };
  member.place([placed]);
  return offset < wanted ? await member.takeBack(placed) : null;
}
