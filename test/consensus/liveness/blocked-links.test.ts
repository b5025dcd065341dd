import { expect, test } from "bun:test";

import { BlockedLinks, type LinkVitals } from "../../../src/consensus/liveness/blocked-links.ts";

const clear = { stalledMs: 0, inboundStalledMs: 0, isActive: true, canLead: true, tripMs: 1 };

/** Links to nodes 2 and 3 stall for the first five seconds. The times at which this node is blocked, s. */
function blockedAt(third: Partial<LinkVitals>, stepMs = 1_000): number[] {
  const links = new BlockedLinks();
  const times: number[] = [];
  for (let now = 0; now < 60_000; now += stepMs) {
    const second = { ...clear, nodeId: 2, stalledMs: now > 5_000 ? 0 : now };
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

test.each<[string, Partial<LinkVitals>, string[]]>([
  ["every 20 s while that lasts", {}, ["3 at 5 s", "3 at 25 s"]],
  ["never where heartbeats are lost", { isActive: false }, []],
  ["never while the others need this node", { canLead: false }, []],
])("beside a stalled link, another is probed %s", (_, third, expected) => {
  const links = new BlockedLinks();
  const probes: string[] = [];
  for (let now = 0; now < 90_000; now += 1_000) {
    const second = { ...clear, nodeId: 2, inboundStalledMs: now > 40_000 ? 0 : now };
    links.observe([second, { ...clear, nodeId: 3, ...third }], now);
    probes.push(...links.probes.map((nodeId) => `${nodeId} at ${now / 1_000} s`));
  }
  expect(probes).toEqual(expected);
});

test.each<[string, Partial<LinkVitals>, number[]]>([
  ["passes, the far ones are not probed", {}, [3]],
  ["stalls too, the far ones are probed", { stalledMs: 5_000 }, [4, 5]],
  ["is down, the far ones are probed", { isActive: false, canLead: false }, [4, 5]],
])("where the nearest other link %s", (_, third, expected) => {
  const links = new BlockedLinks();
  const second = { ...clear, nodeId: 2, stalledMs: 5_000 };
  const far = [4, 5].map((nodeId) => ({ ...clear, nodeId, tripMs: 55 + nodeId }));
  for (let now = 0; now <= 5_000; now += 1_000)
    links.observe([second, { ...clear, nodeId: 3, ...third }, ...far], now);
  expect(links.probes).toEqual(expected);
});
