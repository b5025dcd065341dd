// A stream's retention stands in the catalog, and records go by that of its topic.

import { expect, setDefaultTimeout, spyOn, test } from "bun:test";
import { idsOf } from "../../src/cluster/layout.ts";
import { granted } from "../../src/errors.ts";
import { onBehalfOf } from "../../src/leaving.ts";
import { S2 } from "../../src/s2/s2.ts";
import { BrokerCluster } from "../broker/broker-cluster.ts";

setDefaultTimeout(60_000);

const forEver = { retention_policy: { infinite: {} } };
const brief = { retention_policy: { age: 15 } };

/** A stream with one record, which is to be kept for ever. `far` leads neither the controller nor the catalog. */
async function oneStream() {
  const settings = { "log.retention.check.interval.ms": "1000" };
  const cluster = await BrokerCluster.of(3, { settings });
  const controller = cluster.leading("controller")!.nodeId;
  const [middle, far] = [1, 2, 3].filter((nodeId) => nodeId !== controller);
  const [near, other] = [middle, far].map((id) => new S2(cluster.world, cluster.node(id).broker));
  const how = { mode: "create", config: {}, requestHash: null } as const;
  await cluster.until(near.basins.provision({ name: "my-basin", location: null }, how));
  const name = { basin: "my-basin", name: "s" };
  const { row } = await cluster.until(near.streams.provision(name, { ...how, config: forEver }));
  const { log, appender } = near.streams.open(row);
  await cluster.until(
    appender.append({
      input: { records: [{ headers: [], body: new Uint8Array(1) }] },
      timestamping: { mode: "arrival", uncapped: false },
      session: { hasFailed: false },
    }),
  );
  const led = cluster
    .broker(middle)
    .cluster.transferLeadership({ topic: "__s2", partition: 0 }, middle);
  granted(await cluster.until(led));
  await cluster.world.run(2_000);
  const expectKept = async (): Promise<void> => {
    await cluster.world.run(25_000);
    expect((await cluster.until(near.streams.current(name)))!.config).toMatchObject(forEver);
    expect(await cluster.until(log.bounds())).toMatchObject({ start: 0, end: 1 });
  };
  return { cluster, controller, middle, far, near, other, row, expectKept };
}

test("a node that has not heard of a shorter retention does not take the longer one for set", async () => {
  const { cluster, controller, far, near, other, row, expectKept } = await oneStream();
  cluster.network.cut(controller, far);
  await cluster.until(near.streams.reconfigure(row, brief));
  const changed = other.streams.reconfigure(row, forEver);
  await cluster.world.run(500);
  cluster.network.heal();
  await cluster.until(changed);
  await expectKept();
});

test("of two changes at once, the topic keeps the one that the catalog has last", async () => {
  const { cluster, middle, near, other, row, expectKept } = await oneStream();
  const { topics } = cluster.broker(middle);
  const alterConfigs = topics.alterConfigs.bind(topics);
  using delayed = spyOn(topics, "alterConfigs");
  delayed.mockImplementationOnce(async (...given) => {
    await other.streams.reconfigure(row, forEver);
    return await alterConfigs(...given);
  });
  await cluster.until(near.streams.reconfigure(row, brief));
  await expectKept();
});

test("a longer retention reaches the topic although the controller's leader dies", async () => {
  const { cluster, controller, middle, near, row, expectKept } = await oneStream();
  await cluster.until(near.streams.reconfigure(row, brief));
  const own = cluster.node(middle).broker.controller;
  const submit = own.submit.bind(own);
  using lost = spyOn(own, "submit");
  lost.mockImplementationOnce((command) => {
    cluster.network.clog(middle, controller);
    cluster.world.setTimer(10, () => cluster.node(controller).crash());
    return submit(command);
  });
  await cluster.until(near.streams.reconfigure(row, forEver));
  await expectKept();
});

test("the topic follows the catalog also when the caller leaves between the two", async () => {
  const { cluster, middle, near, row, expectKept } = await oneStream();
  await cluster.until(near.streams.reconfigure(row, brief));
  const caller = new AbortController();
  cluster.broker(middle).topics.subscribe("__s2", () => caller.abort());
  const change = () => near.streams.reconfigure(row, forEver);
  await cluster.until(onBehalfOf({ signal: caller.signal, graceEnd: 0 }, change));
  await expectKept();
});

test("a sweep waits for no stream that is offline", async () => {
  const cluster = await BrokerCluster.of(5);
  const { world } = cluster;
  const all = cluster.nodes.map(({ broker }) => new S2(world, broker));
  const how = { mode: "create", config: {}, requestHash: null } as const;
  await cluster.until(all[0].basins.provision({ name: "my-basin", location: null }, how));
  const config = { delete_on_empty: { min_age_secs: 1 } };
  for (const name of "abcdefgh")
    await cluster.until(all[0].streams.provision({ basin: "my-basin", name }, { ...how, config }));
  const voters = idsOf(cluster.node(1).broker.controller.state.topic("__s2")!.assignments[0]);
  for (const node of cluster.nodes) if (!voters.includes(node.nodeId)) node.crash();
  await world.run(5_000);
  const s2 = all[cluster.leaderOf("__s2")!.nodeId - 1];
  const began = world.monotonic();
  await cluster.until(s2.sweep());
  expect(world.monotonic() - began).toBeLessThan(3_000);
  const rows = (await cluster.until(s2.catalog.table())).streams.get("my-basin")!.values();
  expect(new Set(rows.map(({ seenEmpty }) => seenEmpty?.end))).toEqual(new Set([0, undefined]));
});
