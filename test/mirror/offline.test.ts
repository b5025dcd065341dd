// A partition without a majority at the source holds up no other.

import { expect, test } from "bun:test";
import { granted } from "../../src/errors.ts";
import { reportTable } from "../../src/mirror/tables.ts";
import { produce } from "../broker/requests.ts";
import { keyedBatch, Sites } from "./sites.ts";
import { write } from "./two-sites.ts";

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
