// A partition without a majority holds up no other.

import { expect, spyOn, test } from "bun:test";
import { offsetsTopic, partitionOfKey } from "../../src/broker/coordinators.ts";
import { granted, refusalOf, refuse } from "../../src/errors.ts";
import { sleep } from "../../src/world.ts";
import { reportTable } from "../../src/mirror/tables.ts";
import { produce } from "../broker/requests.ts";
import { keyedBatch, Sites } from "./sites.ts";
import { commit, committed, mirrored, write } from "./two-sites.ts";

test("records and new topics are copied at once beside a partition that is offline", async () => {
  const sites = new Sites();
  const { world } = sites;
  const [a, b] = [await sites.add("a", 3), await sites.add("b")];
  const create = async (name: string, nodeId: number) =>
    granted(await world.until(a.broker.topics.create({ name, replicas: [[nodeId]] })));
  await create("t", 1);
  await create("tx", 3);
  await b.mirror(a);
  await world.run(3_000);
  a.kill(a.cluster.node(3));
  await world.run(15_000);
  for (const count of [1, 2, 3]) {
    await write(a, "a");
    await create(`t${count}`, 1);
    await world.run(2_000);
    expect(await b.read()).toHaveLength(count);
    expect(b.broker.controller.state.names).toContain(`t${count}`);
  }
  expect(b.security.rows(reportTable).get("m")!.problems).toMatchObject([{ topic: "tx" }]);
  await world.until(a.start(a.cluster.node(3)));
  await world.until(a.broker.records.produce(produce("tx", keyedBatch(["x"]))));
  await world.run(3_000);
  expect(await b.read(0, "tx")).toEqual(["0 x"]);
}, 120_000);

test.each(["a", "b"] as const)(
  "a coordinator that is offline in %s holds up a switch, and no other group",
  async (name) => {
    const sites = await mirrored();
    const { world, a, b } = sites;
    await commit(a, 0, { groupId: "h" });
    await commit(b, 2, { groupId: "h" });
    await world.run(7_000);
    const topic = sites[name].broker.internals.topics.byName(offsetsTopic)!;
    const log = topic.log(partitionOfKey(topic, "h"))!;
    const nobody = refuse("not_leader_or_follower", "It has no leader");
    const goOffline = () => [
      spyOn(log.finder, "offline").mockReturnValue(nobody),
      spyOn(log, "atLeader").mockImplementation(() => sleep(world, 10_000).then(() => nobody)),
    ];
    let spies = goOffline();
    await write(a, "c", "d");
    for (const offset of [1, 2, 3, 4]) {
      await commit(a, offset);
      await world.run(7_000);
      expect(await committed(b)).toBe(offset);
    }
    expect(await world.until(b.mirrors.status("m"))).toMatchObject({
      problems: [{ detail: expect.stringContaining(nobody.detail) }],
      groupsAhead: [{ groupId: "h" }],
    });
    const begin = () => world.until(b.mirrors.switchOver("m", b.endpoint).catch(refusalOf));
    expect(await begin()).toMatchObject({ ok: false });
    for (const spy of spies) spy.mockRestore();
    await commit(a, 2, { groupId: "h" });
    await world.run(7_000);
    await begin();
    spies = goOffline();
    await world.run(5_000);
    expect(await write(a, "e")).toBe(4);
    for (const spy of spies) spy.mockRestore();
    await b.cluster.eventually("the takeover", () => b.owner!.other === null);
  },
  120_000,
);
