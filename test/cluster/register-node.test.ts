import { expect, test } from "bun:test";
import { registerNode } from "../../src/cluster/register-node.ts";
import { MemoryCluster } from "./memory-cluster.ts";

test("a node tells its key again when another comes from a version without keys", async () => {
  const cluster = await MemoryCluster.of(3);
  await cluster.members("1 2 3");
  const heard: (string | null)[] = [];
  cluster.node(3).controller.onChange((change) => {
    if (change.kind === "nodeChanged" && change.node.key !== null) heard.push(change.node.key);
  });
  for (const nodeId of [1, 2]) {
    const { controller } = cluster.node(nodeId);
    const told = { version: "2", peer: { host: "memory", port: nodeId }, key: `key ${nodeId}` };
    await cluster.until(registerNode({ controller, world: cluster.world, nodeId, told }));
    await cluster.until(new Promise<void>((resolve) => cluster.world.setTimer(5_000, resolve)));
  }
  expect(heard).toEqual(["key 1", "key 2", "key 1"]);
});
