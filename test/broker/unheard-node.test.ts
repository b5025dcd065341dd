// A node that hears its peers and reaches none, as behind a firewall that lets only their connections through.

import { expect, test } from "bun:test";
import { BrokerCluster } from "./broker-cluster.ts";

test("a node that hears the controller's leader is not ready while it reaches neither that nor a majority", async () => {
  const cluster = await BrokerCluster.of(3);
  const status = () => cluster.broker(3).status();
  cluster.network.cutOneWay(3, 1);
  await cluster.world.run(8_000);
  expect(status().ready).toBe(true);
  cluster.network.cutOneWay(3, 2);
  await cluster.world.run(8_000);
  expect(status()).toMatchObject({
    ready: false,
    readyForReads: true,
    reason: expect.stringContaining("no connection to node 1 and 2"),
  });
  cluster.network.heal();
  await cluster.eventually("it is ready", () => status().ready);
}, 60_000);
