// Just after a start, the planner and the node that is asked may still take a node for silent.

import { expect, test } from "bun:test";
import { BrokerCluster } from "../broker/broker-cluster.ts";
import { must } from "../broker/harness.ts";
import { runLine } from "./memory-terminal.ts";

test("a drain does not give up on a node that has just started and could take a replica", async () => {
  const cluster = await BrokerCluster.of(4);
  must(await cluster.until(cluster.broker(1).topics.create({ name: "t", replicas: [[1, 2, 3]] })));
  await cluster.world.run(3_000);
  cluster.node(4).crash();
  await cluster.world.run(5_000);
  await cluster.until(cluster.node(4).start());
  const verbs = cluster.broker(2).cluster;
  using door = Bun.serve({
    port: 0,
    hostname: "127.0.0.1",
    async fetch({ method }) {
      const asked = method === "PUT" ? verbs.setMaintenance(3, "drain") : verbs.maintenance(3);
      return Response.json(await cluster.until(asked));
    },
  });
  const onPause = () => cluster.world.run(1_000);
  const { err } = await runLine(`cluster drain 3 --url ${door.url.origin}`, { onPause });
  expect(err).toContain("Drained node 3");
});
