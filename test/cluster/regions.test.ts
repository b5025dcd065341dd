import { expect, test } from "bun:test";
import { allows, rulesOf } from "../../src/cluster/placement-rules.ts";
import { machineOf } from "../../src/cluster/regions.ts";
import { checkTopicConfigs } from "../../src/cluster/topic-settings.ts";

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
