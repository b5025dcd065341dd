import { expect, test } from "bun:test";
import { submitMsMax } from "../../src/cluster/controller-route.ts";
import { BrokerCluster } from "./broker-cluster.ts";
import { must } from "./harness.ts";

test("the controller's leader answers in time while its followers' disks hang", async () => {
  const cluster = await BrokerCluster.of(3);
  const leader = cluster.leading("controller")!;
  for (const node of cluster.nodes) if (node !== leader) node.diskMs.append = 100_000;
  const outcome = await cluster.until(leader.broker.topics.create({ name: "t" }), 2 * submitMsMax);
  expect(outcome).toMatchObject({ code: "request_timed_out", sideEffects: "unknown" });
});

test("a change that was sent to a controller which is cut off goes on at its successor, before the line is given up", async () => {
  const cluster = await BrokerCluster.of(3);
  const { world, network } = cluster;
  const { nodeId } = cluster.leading("controller")!;
  network.isolate(nodeId);
  const began = world.monotonic();
  must(await cluster.until(cluster.broker((nodeId % 3) + 1).topics.create({ name: "t" })));
  expect(world.monotonic() - began).toBeLessThan(network.stallMs / 2);
});
