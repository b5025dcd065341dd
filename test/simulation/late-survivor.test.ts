// `cluster recover` where a survivor joined after the best copy of the metadata ends. Whole nodes in virtual time.

import { expect, spyOn, test } from "bun:test";
import { readdirSync } from "node:fs";
import { join } from "node:path";

import * as lateSurvivor from "../../src/cluster/late-survivor.ts";
import * as latest from "../../src/cluster/latest-state.ts";
import { forgetRefusal } from "../../src/node/refused-folder.ts";
import { formed } from "./controller/formed.ts";
import { Site } from "./controller/site.ts";
import { demand } from "./controller/upkeep.ts";

/** Nodes 1 and 4 survive. Node 4 joined while node 1 was cut off from the leader, and has no metadata now. */
function withLateSurvivor(site: Site) {
  const cluster = formed(site, 3, [1]);
  const { node, write, lose } = cluster;
  site.await(write(1));
  site.await(node(1).broker!.controller.replica.transferLeadership(3));
  site.run(1_000);
  site.network.cut(3, 1);
  site.network.cut(1, 3);
  const late = site.add();
  late.kill();
  late.pointAtOthers([node(3)]);
  late.start();
  demand(site, "it joins", () => late.broker !== null);
  site.run(5_000);
  late.broker!.controller.replaceDamaged();
  site.time.runUntil(() => late.broker?.controller.replica.lastIndex === 0, 30_000);
  lose([2, 3]);
  return { ...cluster, late };
}

test("a recovery with metadata older than a survivor waits until that one is stopped, and takes it in later", () => {
  using site = new Site(1);
  const { node, late, lose, recover, check } = withLateSurvivor(site);
  expect(site.await(recover(1))).toMatchObject({
    detail: expect.stringContaining("Stop node 4, and run the command again"),
  });
  expect([node(1).hasNotice, late.hasNotice]).toEqual([false, false]);

  lose([4]);
  expect(site.await(recover(1))).toMatchObject({ survivors: [1] });
  site.run(10_000);
  late.start();
  demand(site, "it joins anew", () => late.recovery > 0 && late.broker !== null);
  expect(readdirSync(join(site.dir, "4", "set-aside"))).toHaveLength(1);
  expect(node(1).failure).toBeNull();
  check();
}, 60_000);

test("a node that only the uncommitted end of the best metadata names does not count as unknown", () => {
  using site = new Site(1);
  const { node, lose } = formed(site, 3, [1]);
  const { controller } = node(1).broker!;
  node(2).kill();
  node(3).kill();
  const peer = { host: "memory", port: 4 };
  const levels = controller.levels.range;
  void controller.submit({
    kind: "joinNode",
    requestId: "request-late",
    version: "0.1.0",
    levels,
    peer,
  });
  lose([]);
  expect(controller.state.nodes.has(4)).toBe(false);
  using judged = spyOn(lateSurvivor, "lateSurvivorRefusal");
  site.await(node(1).broker!.cluster.recoveryPlan());
  expect(judged.mock.calls).toEqual([[[1], { nodeId: 1, lastNodeId: 4 }]]);
}, 60_000);

test("a node that was recovered with metadata older than a survivor says how to go on", () => {
  using site = new Site(1);
  const { node, late, write, recover, check } = withLateSurvivor(site);
  // As an older program, it cannot tell whom its metadata names.
  using _ = spyOn(latest, "latestState").mockResolvedValue(null);
  expect(site.await(recover(1))).toMatchObject({ survivors: [1, 4] });
  site.run(20_000);
  expect(node(1).failure?.message).toContain("keep this folder: stop node 4, delete refused.txt");

  late.replaceFolder(null);
  forgetRefusal(join(site.dir, "1"));
  node(1).start();
  site.run(10_000);
  expect(site.await(write(1))).toHaveProperty("offset");
  late.pointAtOthers([node(1)]);
  late.start();
  check();
}, 60_000);
