// A survivor hears late that a recovery took place, and has followed a leader that was given up meanwhile. Whole nodes in virtual time.

import { expect, spyOn, test } from "bun:test";

import { Fault } from "../../src/errors.ts";
import { SurvivingNode } from "../../src/node/survivor.ts";
import { formed, topicId } from "./controller/formed.ts";
import { Site } from "./controller/site.ts";
import { demand } from "./controller/upkeep.ts";

/** Node 1 decides a recovery and dies before node 2 has its order. The lost nodes return, and node 2 follows them. */
function calledOff(site: Site, replicas: number[]) {
  const cluster = formed(site, 5, replicas);
  const { node, write, lose, recover } = cluster;
  site.await(write(1));
  site.run(1_000);
  lose([3, 4, 5]);
  const accept = Reflect.get(SurvivingNode.prototype, "accept");
  using _ = spyOn(SurvivingNode.prototype, "accept").mockImplementation(function (
    this: SurvivingNode,
    order,
  ) {
    if (order.stay === null) throw new Fault("request_timed_out", "It never came");
    accept.call(this, order);
  });
  expect(site.await(recover(1))).toMatchObject({ ok: true });
  node(1).kill();
  for (const nodeId of [3, 4, 5]) node(nodeId).start();
  site.run(35_000);
  expect(node(2).hasNotice).toBe(false);
  const move = (nodes: number[]): void => {
    const { cluster: admin, controller } = node(3).broker!;
    const moved = site.await(admin.reassign([{ topic: "t", partition: 0, nodes }]));
    expect(moved).toEqual([{ ok: true }]);
    demand(site, "it has moved", () => controller.state.unsettled === 0);
    site.run(3_000);
  };
  return { ...cluster, move };
}

test("a survivor drops a replica whose incarnation the recovered cluster gives out again", () => {
  using site = new Site(1);
  const { node, move, check } = calledOff(site, [1, 3, 2]);
  const incarnation = () =>
    node(2)
      .replicas()
      .find(({ logId }) => logId === `${topicId}/0`)?.incarnation;
  move([1, 3, 4]);
  move([2, 3, 4]);
  const given = incarnation();
  node(1).start();
  site.run(30_000);
  check();
  // With the other cluster's entries in it, it would at best be found damaged, and replaced.
  expect(incarnation()).toBe(given);
}, 60_000);

test("a partition whose chosen copy was replaced meanwhile goes on by a second command, which shows the loss", () => {
  using site = new Site(1);
  const { node, ledger, move, recover, check } = calledOff(site, [2, 3, 4]);
  move([3, 4, 5]);
  move([2, 4, 5]);
  node(1).start();
  site.run(30_000);
  expect(site.await(recover(1))).toMatchObject({ partitions: [{ best: { nextOffset: 0 } }] });
  ledger.giveUp(ledger.receipts[0]);
  check();
}, 60_000);
