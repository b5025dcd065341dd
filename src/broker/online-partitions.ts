// Where keyless records can go while nodes are away.
//
// Promise: only advice; no wait. A topic's partitions are looked through once a second, and when a node comes or goes.

import { majorityOf } from "../majority.ts";
import type { BrokerParts } from "./local-broker.ts";
import type { Topic } from "./topics.ts";

/** Their bits take 512 characters; a proxy may have 4 KiB for an answer's head. */
const toldMax = 2_048;
const countsMax = 16;
/** How old the list of nodes that are away may be, ms. Every write asks for it. */
const awayAgeMsMax = 100;

export interface OnlineVerbs {
  /** isOffline(), or most of its replicas are out of reach, whichever leader is remembered. For placing keyless records. */
  mayBeOffline(topic: string, partition: number): boolean;
  /** "COUNTS;BITS" for writers that place records themselves. COUNTS: the numbers of partitions by which an idempotency key is
   *  placed or looked for. BITS: bit p % 4 of hex digit p / 4 is set if partition p is online. null: all are, or none. */
  online(topic: string): string | null;
}

export function onlineVerbs(parts: BrokerParts): OnlineVerbs {
  const { world, topics, cluster, controller } = parts;
  const told = new WeakMap<Topic, { readonly asOf: string; readonly text: string | null }>();
  let away = "";
  let awayAt = -Infinity;
  return {
    mayBeOffline: (topic, partition) => mayBeOffline(parts, topic, partition),
    online(name) {
      const now = world.monotonic();
      if (now - awayAt >= awayAgeMsMax) {
        away = [...controller.state.nodes.keys()].filter((one) => !cluster.reaches(one)).join();
        awayAt = now;
      }
      const topic = away === "" ? null : topics.byName(name);
      if (topic === null) return null;
      const asOf = `${away} ${topic.partitions} ${Math.floor(now / 1_000)}`;
      if (told.get(topic)?.asOf !== asOf) told.set(topic, { asOf, text: onlineText(parts, topic) });
      return told.get(topic)!.text;
    },
  };
}

function mayBeOffline(
  { topics, cluster, offsets }: BrokerParts,
  topic: string,
  partition: number,
): boolean {
  const replicas = topics.byName(topic)?.state.assignments[partition] ?? [];
  let reached = 0;
  for (const { nodeId } of replicas) if (cluster.reaches(nodeId)) reached += 1;
  return reached < majorityOf(replicas.length) || offsets.isOffline(topic, partition);
}

function onlineText(parts: BrokerParts, topic: Topic): string | null {
  const length = Math.min(topic.partitions, toldMax);
  const online = Array.from({ length }, (_, one) => one).filter(
    (one) => !mayBeOffline(parts, topic.view.name, one),
  );
  if (online.length === 0 || online.length === length) return null;
  const digits = new Uint8Array(Math.ceil(length / 4));
  for (const partition of online) digits[partition >> 2] |= 1 << (partition % 4);
  const counts = [...parts.idempotentPlacement.recentCounts(topic), topic]
    .slice(-countsMax)
    .map(({ partitions }) => partitions);
  return `${counts.join()};${Array.from(digits, (digit) => digit.toString(16)).join("")}`;
}
