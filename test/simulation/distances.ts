// Three regions and how far apart a seed sets them.

import type { RoundTrips } from "../../src/transport/memory-network.ts";
import { Stream } from "../world/random.ts";

export const regions = ["eu", "us", "ap"] as const;
export type Region = (typeof regions)[number];

/** Nodes, from 1, take turns. */
export const regionOfNode = (n: number): Region => regions[(n - 1) % regions.length];

/** From neighbouring cities to opposite continents. The way round by the third region may be the shorter one. */
export function roundTripsOf(seed: number): RoundTrips {
  const random = new Stream(seed, "round trips");
  const pairs = ["eu us", "eu ap", "us ap"];
  return Object.fromEntries(pairs.map((pair) => [pair, random.pick([10, 80, 80, 160, 300])]));
}
