// Partitions that are made after `cluster recover` do not count on the nodes that it gave up, and configs that may be outdated delete nothing.

import { expect, spyOn, test } from "bun:test";

import { offsetsPassedOver } from "../../src/cluster/sole-survivor.ts";
import { SurvivingNode } from "../../src/node/survivor.ts";
import { placesAt } from "./controller/clients.ts";
import { formed } from "./controller/formed.ts";
import { logStartOf, retainFor } from "./controller/retention.ts";
import { Site } from "./controller/site.ts";
import { demand } from "./controller/upkeep.ts";

/** Node 1 is the only survivor of three. */
function recovered(site: Site) {
  const cluster = formed(site, 3, [1, 2, 3]);
  site.await(cluster.write(1));
  cluster.lose([2, 3]);
  site.await(cluster.recover(1));
  site.run(8_000);
  const broker = () => cluster.node(1).broker!;
  return {
    ...cluster,
    broker,
    writeTo: (name: string) => {
      const place = placesAt(broker()).findLast(({ topic }) => topic === name)!;
      return site.await(cluster.write(1, place));
    },
    factorOf: (name: string) => broker().controller.state.topic(name)!.assignments.at(-1)!.length,
  };
}

test("new partitions take writes at once, and get their replicas when the lost nodes return", () => {
  using site = new Site(1);
  const { broker, writeTo, factorOf, check } = recovered(site);
  site.await(broker().topics.create({ name: "fresh" }));
  site.await(broker().topics.addPartitions("t", 2));
  expect(["fresh", "t"].map(writeTo)).toMatchObject([{ offset: 0 }, { offset: 0 }]);
  check();
  demand(site, "both have grown", () => factorOf("fresh") === 3 && factorOf("t") === 3);
  check();
}, 60_000);

test("so does a topic that is made before the recovery has ended", () => {
  using site = new Site(1);
  using _unfinished = spyOn(SurvivingNode.prototype, "end").mockResolvedValue();
  const { broker, factorOf } = recovered(site);
  site.await(broker().topics.create({ name: "fresh" }));
  expect(factorOf("fresh")).toBe(1);
}, 60_000);

test("also where a restart makes the node do that end again", () => {
  using site = new Site(1);
  using unfinished = spyOn(SurvivingNode.prototype, "end").mockResolvedValue();
  const { broker, node, writeTo, check } = recovered(site);
  site.await(broker().topics.create({ name: "fresh" }));
  unfinished.mockRestore();
  node(1).kill();
  node(1).start();
  site.run(20_000);
  expect(writeTo("fresh")).toMatchObject({ offset: 0 });
  check();
}, 60_000);

test("and one that is made when only one of the lost nodes was removed", () => {
  using site = new Site(1);
  const { broker, writeTo } = recovered(site);
  site.await(broker().cluster.removeNode(2, { force: true }));
  site.await(broker().topics.create({ name: "fresh" }));
  expect(writeTo("fresh")).toMatchObject({ offset: 0 });
}, 60_000);

test("a chosen factor or assignment that needs the lost nodes is refused until one is back", () => {
  using site = new Site(1);
  const { node, broker, writeTo, factorOf, check } = recovered(site);
  const create = (wish: object) => site.await(broker().topics.create({ name: "fresh", ...wish }));
  for (const wish of [{ replicationFactor: 3 }, { replicas: [[1, 2]] }])
    expect(create(wish)).toMatchObject({ code: "policy_violation" });
  node(2).start();
  site.run(10_000);
  create({ replicationFactor: 3 });
  expect(factorOf("fresh")).toBe(3);
  expect(writeTo("fresh")).toMatchObject({ offset: 0 });
  check();
}, 60_000);

test("no node deletes by the recovered configs until the one that had them has started again", () => {
  using site = new Site(1);
  const settings = { "log.retention.check.interval.ms": "1000" };
  site.configure = (options) => ({ ...options, settings });
  const { node, write, lose, recover } = formed(site, 3, [1, 2, 3]);
  site.await(write(1));
  retainFor(site, node(1), { topic: "t", ms: 8_000 });
  site.run(100);
  lose([1]);
  retainFor(site, node(2), { topic: "t", ms: -1 });
  node(2).kill();
  node(3).kill();
  node(1).start();
  demand(site, "the survivor runs", () => node(1).broker !== null);
  site.run(6_000);
  expect(site.await(recover(1))).toMatchObject({ ok: true });
  site.run(10_000);
  const warnings = (nodeId: number) => node(nodeId).broker!.warnings().join();
  expect(logStartOf(node(1), "t")).toBe(0);
  expect(warnings(1)).toMatch(/delete nothing.*restart this node/);

  node(2).start();
  node(3).start();
  site.run(30_000);
  // The others lead now, and cannot ask it.
  lose([1]);
  expect(site.await(write(2))).toMatchObject({ offset: offsetsPassedOver + 1 });
  site.run(5_000);
  expect(logStartOf(node(2), "t")).toBe(0);
  expect(warnings(2)).toMatch(/delete nothing.*restart node 1/);

  node(1).start();
  demand(site, "retention goes on", () => logStartOf(node(2), "t") > 0);
  expect(warnings(2)).not.toContain("delete nothing");
}, 60_000);

test("every node warns that one disk acknowledges alone, until the third node is back", () => {
  using site = new Site(1);
  const { node, check } = recovered(site);
  const warns = (id: number) =>
    node(id)
      .broker!.warnings()
      .some((text) => text.includes("t-0 on node 1"));
  expect(warns(1)).toBe(true);
  node(2).start();
  site.run(10_000);
  expect([1, 2].map(warns)).toEqual([true, true]);
  check();
  demand(site, "nobody warns", () => ![1, 2, 3].some(warns));
}, 60_000);
