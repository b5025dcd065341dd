import { expect, test } from "bun:test";
import { allows, rulesOf } from "../../src/cluster/placement-rules.ts";
import { machineOf, nearest } from "../../src/cluster/regions.ts";
import { checkTopicConfigs } from "../../src/cluster/topic-settings.ts";

test("near is the same zone, then the same region, then the shortest round trip", () => {
  const nodes = ["sa", "ap", "us", "eu/b", "eu/a"].map((region, nodeId) => ({ nodeId, region }));
  const sorted = nearest(nodes, "eu/a", (nodeId) => [null, 200, 80, 1, 2][nodeId]);
  expect(sorted).toEqual(nodes.toReversed());
});

test("a node that names no machine is one of its own", () => {
  expect(machineOf({ nodeId: 1, machine: null })).not.toBe(machineOf({ nodeId: 2, machine: "1" }));
});

test("a topic's own rule comes before the cluster's", () => {
  const placementDefaults = { "placement.only": "us", "placement.readers": "none" };
  const rules = rulesOf({ placementDefaults }, { "placement.only": "eu,ch" });
  expect(rules).toEqual({ survive: "auto", leader: [], only: ["eu", "ch"], readers: [] });
  expect(["eu/a", "us", null].map((label) => allows(rules, label))).toEqual([true, false, false]);
});

test.each(["", "eu/a", "eu,all", "none", "eu,,us"])("placement.only cannot be %p", (value) => {
  expect(checkTopicConfigs("t", { "placement.only": value }).ok).toBe(false);
});
