// A mirror as people see it. No credential is part of it.

import { isCompared, isMirrored } from "../cluster/topic-owner.ts";
import type { TopicState } from "../cluster/topic-state.ts";
import { hasJumped } from "./divergence.ts";
import { lagOf } from "./history.ts";
import type { SourceTopic } from "./protocol.ts";
import { endsIfOnline, mapBounded, topicsOf, type MirrorParts } from "./site.ts";
import { reportTable, type Ahead, type GroupOffset, type Mirror } from "./tables.ts";

export function summaryOf(
  { security }: MirrorParts,
  { name, from, clusterId, topics, acls }: Mirror,
) {
  const { completeAt = null, problems = [] } = security.rows(reportTable).get(name) ?? {};
  return { name, from: from.urls, clusterId, pattern: topics, acls, completeAt, problems };
}

/** Of the offsets that are `known`, or else of the last report's, those in topics that are still mirrored, and those that
 *  a topic's last switch has left. */
export function aheadOf(
  { broker, security }: MirrorParts,
  mirror: string,
  known = security.rows(reportTable).get(mirror)?.ahead ?? [],
): Ahead[] {
  return known.filter(({ topic, leftIn }) => {
    const owner = broker.controller.state.topic(topic)?.owner;
    return leftIn === undefined ? owner?.other : owner !== undefined && owner.epoch <= leftIn;
  });
}

/** Those of the last report, as callers are told of them. */
export const groupsAheadOf = (parts: MirrorParts, mirror: string): GroupOffset[] =>
  aheadOf(parts, mirror).map(({ groupId, kind, topic, partition, sourceOffset }) => {
    return { groupId, kind, topic, partition, sourceOffset };
  });

/** `told`: by the source just now. A lag is null where a side does not tell, the copy has jumped, or the topic is owned here. */
export function topicStatuses(parts: MirrorParts, mirror: string, told: readonly SourceTopic[]) {
  const sources = new Map(told.map((source) => [source.name, source]));
  return mapBounded(topicsOf(parts, mirror), async (topic) => {
    const { originId, epoch, other } = topic.owner!;
    const source = sources.get(topic.name);
    const ends = source?.originId === originId ? source.ends : null;
    const own = await endsIfOnline(parts, topic.name);
    const isKnown = own && ends && other && isCompared(topic.owner!) && !hasJumped(own, ends);
    const lag = isKnown ? lagOf(own, { ends: source!.highWatermarks ?? ends }) : null;
    return { topic: topic.name, state: stateOf(topic), ownerEpoch: epoch, lag, endOffsets: own };
  });
}

function stateOf(topic: TopicState): "owned" | "switching" | "mirroring" | "released" {
  if (!isMirrored(topic)) return "owned";
  if (topic.owner!.wanted !== null) return "switching";
  return isCompared(topic.owner!) ? "mirroring" : "released";
}
