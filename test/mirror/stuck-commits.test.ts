// A copy whose follower's disk is full keeps its leader, and commits nothing. It holds up no other topic.

import { expect, setDefaultTimeout, test } from "bun:test";
import { granted, refusalOf } from "../../src/errors.ts";
import { reportTable } from "../../src/mirror/tables.ts";
import { BrokerCluster } from "../broker/broker-cluster.ts";
import { produce } from "../broker/requests.ts";
import { keyedBatch, Site, Sites } from "./sites.ts";

setDefaultTimeout(120_000);

/** The controller's leader at b leads both copies, and that of "t0" can commit nothing more. */
async function stuck(recordsBefore: number) {
  const sites = new Sites();
  const { world } = sites;
  const settings = { "default.replication.factor": "2" };
  const a = await sites.add("a");
  const b = new Site(sites, "b", await BrokerCluster.of(3, { seed: world, settings }));
  const names = ["t0", "t1"];
  const write = async () => {
    for (const name of names)
      await world.until(a.broker.records.produce(produce(name, keyedBatch(["x"]))));
  };
  for (const name of names) granted(await world.until(a.broker.topics.create({ name })));
  for (let count = 0; count < recordsBefore; count += 1) await write();
  await b.mirror(a);
  await world.run(3_000);
  const moves = names.map((topic, at) => ({ topic, partition: 0, nodes: [1, 3 - at] }));
  (await world.until(b.broker.cluster.reassign(moves))).forEach(granted);
  await world.run(25_000);
  expect(b.broker.controller.leads).toBe(true);
  expect(names.map((name) => b.cluster.leaderOf(name)?.nodeId)).toEqual([1, 1]);
  const { disk } = b.cluster.node(3).store;
  disk.capacityBytes = disk.usedBytes();
  return { world, b, disk, write };
}

test.each([0, 1])("others are copied beside it, and it is told (%d before)", async (before) => {
  const { world, b, disk, write } = await stuck(before);
  for (let count = before + 1; count <= before + 25; count += 1) {
    await write();
    await world.run(1_000);
    if (count > 15) expect(await b.read(0, "t1")).toHaveLength(count);
  }
  const problems = () => b.security.rows(reportTable).get("m")!.problems;
  expect(problems()).toEqual([{ topic: "t0", detail: expect.stringContaining("stands still") }]);

  disk.capacityBytes = Number.MAX_SAFE_INTEGER;
  await world.run(20_000);
  expect(await b.read(0, "t0")).toEqual(await b.read(0, "t1"));
  expect(problems()).toEqual([]);
});

test("a promotion ends beside it, and goes on when it can", async () => {
  const { world, b, disk } = await stuck(1);
  const isOwn = (name: string) => b.broker.controller.state.topic(name)!.owner!.other === null;
  const promoted = await world.until(b.mirrors.promote("m", b.endpoint).catch(refusalOf));
  expect(promoted).toMatchObject({ code: "request_timed_out" });
  expect([isOwn("t0"), isOwn("t1")]).toEqual([false, true]);

  disk.capacityBytes = Number.MAX_SAFE_INTEGER;
  await b.cluster.eventually("the other promotion", () => isOwn("t0"));
});
