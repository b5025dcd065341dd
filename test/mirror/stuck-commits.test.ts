// A copy whose follower's disk is full keeps its leader, and commits nothing. It holds up no other topic.

import { expect, setDefaultTimeout, spyOn, test } from "bun:test";
import { granted, refusalOf, refuse } from "../../src/errors.ts";
import { reportTable } from "../../src/mirror/tables.ts";
import { sleep } from "../../src/world.ts";
import { BrokerCluster } from "../broker/broker-cluster.ts";
import { produce } from "../broker/requests.ts";
import { keyedBatch, Site, Sites } from "./sites.ts";
import { mirrored, write as writeTo } from "./two-sites.ts";

setDefaultTimeout(120_000);

/** The controller's leader at b leads all copies, and only that of "t1" can commit more. */
async function stuck(recordsBefore: number, names = ["t0", "t1"]) {
  const sites = new Sites();
  const { world } = sites;
  const settings = { "default.replication.factor": "2" };
  const a = await sites.add("a");
  const b = new Site(sites, "b", await BrokerCluster.of(3, { seed: world, settings }));
  const write = async () => {
    for (const name of names)
      await world.until(a.broker.records.produce(produce(name, keyedBatch(["x"]))));
  };
  for (const name of names) granted(await world.until(a.broker.topics.create({ name })));
  for (let count = 0; count < recordsBefore; count += 1) await write();
  await b.mirror(a);
  await world.run(3_000);
  const moves = names.map((topic) => ({ topic, partition: 0, nodes: [1, topic === "t1" ? 2 : 3] }));
  (await world.until(b.broker.cluster.reassign(moves))).forEach(granted);
  await world.run(25_000);
  expect(b.broker.controller.leads).toBe(true);
  expect(names.map((name) => b.cluster.leaderOf(name)?.nodeId)).toEqual(names.map(() => 1));
  const { disk } = b.cluster.node(3).store;
  disk.capacityBytes = disk.usedBytes();
  return { world, a, b, disk, write };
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

test("a disk that hangs gets the pages of three answers, however many copies need it", async () => {
  const names = ["t0", "t2", "t3", "t4", "t5"];
  const { world, a, b, disk } = await stuck(1, [...names, "t1"]);
  disk.capacityBytes = Number.MAX_SAFE_INTEGER;
  const [append, healed] = [disk.append.bind(disk), Promise.withResolvers<void>()];
  spyOn(disk, "append").mockImplementation((one) => healed.promise.then(() => append(one)));
  for (const name of [...names, "t1"]) {
    await world.until(a.broker.records.produce(produce(name, keyedBatch(["x"]))));
    await world.run(12_000);
  }
  const bounds = () => names.map((name) => b.broker.internals.topics.byName(name)!.bounds(0));
  expect(bounds().map(({ logEndOffset }) => logEndOffset)).toEqual([2, 2, 2, 1, 1]);
  expect(await b.read(0, "t1")).toHaveLength(2);
  expect(b.mirrors.list()[0].problems.map(({ topic }) => topic)).toEqual(names);

  healed.resolve();
  await b.cluster.eventually("all copies", () => bounds().every((one) => one.highWatermark === 2));
});

test("a promotion ends beside it, and goes on when it can", async () => {
  const { world, b, disk } = await stuck(1);
  const isOwn = (name: string) => b.broker.controller.state.topic(name)!.owner!.other === null;
  const promoted = await world.until(b.mirrors.promote("m", b.endpoint).catch(refusalOf));
  expect(promoted).toMatchObject({ code: "request_timed_out" });
  expect([isOwn("t0"), isOwn("t1")]).toEqual([false, true]);
  const { replica } = b.broker.internals.topics.byName("t0")!.log(0)!.here!;
  await world.run(30_000);
  expect(replica.lastIndex - replica.commitIndex).toBe(1);

  disk.capacityBytes = Number.MAX_SAFE_INTEGER;
  await b.cluster.eventually("the other promotion", () => isOwn("t0"));
});

test.each(["m", "n"])(
  "a new mirror %s ends the promotion that a deleted one left",
  async (name) => {
    const { world, a, b, disk } = await stuck(1);
    const owners = () =>
      [a, b]
        .filter(({ broker }) => !broker.controller.state.topic("t0")!.owner?.other)
        .map(({ name }) => name);
    await world.until(b.mirrors.promote("m", b.endpoint).catch(refusalOf));
    await world.until(b.mirrors.delete("m"));
    await world.run(12_000);
    disk.capacityBytes = Number.MAX_SAFE_INTEGER;
    await world.run(12_000);
    expect(owners()).toEqual(["a"]);

    await b.mirror(a, name);
    await world.run(5_000);
    expect(owners()).toEqual(["b"]);
  },
);

test("promotions that cannot be committed are waited for together", async () => {
  const { world, a, b } = await mirrored();
  const names = ["t0", "t1", "t2"];
  for (const name of names) granted(await world.until(a.broker.topics.create({ name })));
  await world.run(3_000);
  for (const name of names)
    spyOn(b.broker.internals.topics.byName(name)!.log(0)!, "atLeader").mockImplementation(() =>
      sleep(world, 10_000).then(() => refuse("request_timed_out", "No majority")),
    );
  await world.until(b.mirrors.promote("m", b.endpoint).catch(refusalOf));
  await world.run(16_000);
  expect(b.mirrors.list()[0].problems.map(({ topic }) => topic)).toEqual(names);
});

test("a tail that cannot be set aside holds up no other topic, and is kept when it can", async () => {
  const sites = new Sites();
  const { world } = sites;
  const settings = { "default.replication.factor": "2" };
  const a = new Site(sites, "a", await BrokerCluster.of(2, { seed: world, settings }));
  sites.byName.set("a", a);
  const b = await sites.add("b");
  granted(await world.until(a.broker.topics.create({ name: "t", replicas: [[1]] })));
  await b.mirror(a);
  await world.run(3_000);
  a.isCutOff = true;
  await world.run(2_000);
  await writeTo(a, "lost");
  await world.until(b.mirrors.promote("m", b.endpoint));

  const { admin, topics } = a.broker.internals;
  const { disk } = a.cluster.node(2).store;
  const createCopy = admin.createCopy.bind(admin);
  spyOn(admin, "createCopy").mockImplementationOnce(async (wish, how) => {
    const { name, configs } = wish;
    const made = await createCopy({ name, configs, replicas: [[1, 2]] }, how);
    const log = topics.byName("t.diverged-1")!.log(0)!;
    const append = log.append.bind(log);
    spyOn(log, "append").mockImplementationOnce((...asked) => {
      disk.capacityBytes = disk.usedBytes();
      append(...asked);
    });
    return made;
  });
  a.isCutOff = false;
  await world.run(8_000);
  granted(await world.until(b.broker.topics.create({ name: "t2" })));
  await world.run(15_000);
  expect(a.broker.controller.state.names).toContain("t2");
  expect(a.mirrors.list()[0].problems).toMatchObject([{ topic: "t" }]);

  disk.capacityBytes = Number.MAX_SAFE_INTEGER;
  await world.run(15_000);
  expect([await a.read(0, "t.diverged-1"), await a.read()]).toEqual([["0 lost"], []]);
});
