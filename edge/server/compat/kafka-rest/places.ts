// Topics and partitions that a request names: that they are there, and offsets in them. Everything throws a Fault.

import { catchUpWith } from "../../../../src/broker/late-metadata.ts";
import type { OffsetSpec, TopicDescription, TopicView } from "../../../../src/broker/broker.ts";
import { clipped } from "../../../../src/clipped.ts";
import { Fault, faultOf, granted } from "../../../../src/errors.ts";
import { byTopic, fetchOffsets } from "../../group-requests.ts";
import { unknownPartition } from "../../placement.ts";
import type { RouteContext } from "../../route-context.ts";
import type { Place } from "./json-body.ts";

export interface KnownPlace extends Place {
  readonly topicId: string;
}

/** Those that the caller may see, by name, without the node's own. */
export function shownTopics({ services, shows }: RouteContext): readonly TopicDescription[] {
  const all = { prefix: "", after: "", limit: Infinity, internal: false };
  return services.broker.topics.list({ ...all, shows }).items;
}

/** Also one that was made, or got this partition, through another node a moment ago. */
export async function topicNamed(
  http: RouteContext,
  name: string,
  partition = 0,
): Promise<TopicView> {
  const { broker } = http.services;
  granted(await catchUpWith(broker, [{ topic: name, partition }]));
  const view = broker.topics.named(name);
  if (view !== null) return view;
  // With Kafka's words: Klaw takes a topic for deleted already by them.
  const detail = `Topic ${clipped(name)} not found. This server does not host this topic-partition.`;
  throw new Fault("unknown_topic_or_partition", detail);
}

/** The places with their topics' ids, if the caller has the right on them and they are there. */
export async function known<T extends Place>(
  http: RouteContext,
  action: "read" | "describe",
  places: readonly T[],
): Promise<(T & KnownPlace)[]> {
  granted(http.forbiddenTopics(action, new Set(places.map(({ topic }) => topic))));
  const found = [];
  for (const one of places) {
    const view = await topicNamed(http, one.topic, one.partition);
    if (one.partition < 0 || one.partition >= view.partitions)
      throw faultOf(unknownPartition(one.topic, one.partition, view));
    found.push({ ...one, topicId: view.topicId });
  }
  return found;
}

/** Those of the places that are there, with their topics' ids. */
export async function existing({ services: { broker } }: RouteContext, places: readonly Place[]) {
  granted(await catchUpWith(broker, places));
  return places.flatMap((one) => {
    const view = broker.topics.named(one.topic);
    return view && one.partition < view.partitions ? { ...one, topicId: view.topicId } : [];
  });
}

/** In the order asked for; -1: there is no such record. For a place that is named again its last question counts: one search
 *  may have to unpack 64 MiB. */
export async function offsetsAt<P extends Place>(
  { services: { broker, steps }, context }: RouteContext,
  wanted: readonly P[],
  specOf: (one: P) => OffsetSpec,
): Promise<number[]> {
  const last = new Map(wanted.map((one) => [keyOf(one), { ...one, at: specOf(one) }]));
  const asked = Array.from(last.values(), ({ topic, partition, at }) => ({ topic, partition, at }));
  const found = await steps.overPartitions(context.request.address, asked, (some) =>
    broker.records.listOffsets(some),
  );
  const offsets = new Map(asked.map((one, i) => [keyOf(one), granted(found[i]).offset]));
  return wanted.map((one) => offsets.get(keyOf(one))!);
}

/** What the call's group has committed, by topic; offset -1: nothing. `isPassedOn`: for a caller who gets names without ids;
 *  it is refused while this node and the coordinator take a name for different topics. */
export async function committedAt(
  http: RouteContext,
  places: readonly KnownPlace[],
  how?: { readonly isPassedOn: true },
) {
  const topics = byTopic(places, ({ partition }) => partition);
  const told = granted(await fetchOffsets(http, topics, how));
  return told.topics.flatMap(({ topic, topicId, partitions }) =>
    partitions.map((one) => ({ topic, topicId, ...one })),
  );
}

export const keyOf = ({ topic, partition }: Place): string => `${topic}/${partition}`;
