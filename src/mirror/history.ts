// How far two copies of a topic are the same, told by their takeovers, as replicas tell it by leader epochs (KIP-101).
//
//   old owner   | epoch 0 .................. 120 |
//   new owner   | epoch 0 ....... 100 | epoch 1 ....... 150 |        the same below 100

import type { Takeover } from "../cluster/topic-owner.ts";

type History = readonly Takeover[];

/** With 10,000 partitions they still fit into one entry. A copy that has missed more is made anew. */
const takeoversKept = 8;

export const withTakeover = (history: History, next: Takeover): History =>
  [...history, next].slice(-takeoversKept);

export function isSameTakeover(
  one: Omit<Takeover, "offsets">,
  other: Omit<Takeover, "offsets">,
): boolean {
  return one.epoch === other.epoch && one.clusterId === other.clusterId;
}

/** The offset below which both logs have the same records; Infinity: one is a prefix of the other. */
export function commonEnd([own, other]: readonly [History, History], partition: number): number {
  const common = own.findLast((one) => other.some((theirs) => isSameTakeover(one, theirs)));
  if (common === undefined) return 0;
  const later = [...own, ...other].filter(({ epoch }) => epoch > common.epoch);
  return Math.min(...later.map(({ offsets }) => offsets[partition] ?? 0));
}

/** Offsets that `own` lacks of `ends`, over all partitions. */
export function lagOf(
  own: readonly number[],
  { ends }: { readonly ends: readonly number[] },
): number {
  return ends.reduce((sum, end, partition) => sum + Math.max(0, end - (own[partition] ?? 0)), 0);
}
