import { expect, test } from "bun:test";

import { BlockedLinks, type LinkVitals } from "../../../src/consensus/liveness/blocked-links.ts";

/** Links to nodes 2 and 3 stall for the first five seconds. The times at which this node is blocked, s. */
function blockedAt(third: Partial<LinkVitals>, stepMs = 1_000): number[] {
  const links = new BlockedLinks();
  const times: number[] = [];
  for (let now = 0; now < 60_000; now += stepMs) {
    const second = { nodeId: 2, stalledMs: now > 5_000 ? 0 : now, isActive: true, canLead: true };
    if (links.observe([second, { ...second, nodeId: 3, ...third }], now)) times.push(now / 1_000);
  }
  return times;
}

test("stalls toward a majority are remembered for 30 s", () => {
  expect(blockedAt({})).toEqual(Array.from({ length: 30 }, (_, at) => 5 + at));
});

test.each<[string, Partial<LinkVitals>, number]>([
  ["one link moves", { stalledMs: 0 }, 1_000],
  ["heartbeats were lost too", { isActive: false }, 1_000],
  ["the others need it", { canLead: false }, 1_000],
  ["it stood still itself", {}, 5_000],
])("a node is not blocked when %s", (_, third, stepMs) => {
  expect(blockedAt(third, stepMs)).toEqual([]);
});
