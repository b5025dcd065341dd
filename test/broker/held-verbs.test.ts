// What is asked of a partition and waits for its leader, while the cluster goes on.

import { expect, setDefaultTimeout, test } from "bun:test";
import type { Broker } from "../../src/broker/broker.ts";
import { givenUp, onBehalfOf } from "../../src/leaving.ts";
import { BrokerCluster } from "./broker-cluster.ts";
import { must } from "./harness.ts";

setDefaultTimeout(30_000);

const place = { topic: "t", partition: 0 };
const marker = { type: "abort", producerId: 1, producerEpoch: 0, coordinatorEpoch: 0 } as const;
const changes: Record<string, (broker: Broker) => Promise<object>> = {
  "deletion of all records": ({ records }) => records.deleteRecords("t", 0, -1),
  "transfer of the leadership": ({ cluster }) => cluster.transferLeadership(place, 3),
  "abort by an operator": ({ transactions }) => transactions.writeMarker(place, marker),
};

test.each(Object.keys(changes))("a held %s is dropped when its caller has left", async (name) => {
  const cluster = await BrokerCluster.of(3);
  const { world, network } = cluster;
  must(await cluster.until(cluster.broker(1).topics.create({ name: "t" })));
  network.isolate(2);
  await world.run(10_000);
  const caller = new AbortController();
  const change = () => changes[name](cluster.broker(2));
  const held = onBehalfOf({ signal: caller.signal, graceEnd: 0 }, change);
  await world.run(2_000);
  caller.abort();
  must(await cluster.until(cluster.append(1, "t", ["later"])));
  network.heal();
  const told = await cluster.until(held);
  expect(await cluster.until(cluster.read(1, "t"))).toEqual(["later"]);
  expect(told).toMatchObject({ detail: givenUp.detail });
});
