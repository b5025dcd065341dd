// A node only names a coordinator, so no refusal tells it that the one it remembers is gone.

import { expect, test } from "bun:test";

// Loaded now: the broker loads it at its first use, for which virtual time does not wait.
import "../../src/groups/machine.ts";
import { BrokerCluster } from "./broker-cluster.ts";
import { must } from "./harness.ts";

test("nodes without a replica of a group's log name the successor of its coordinator", async () => {
  const cluster = await BrokerCluster.of(5);
  const named = async (): Promise<number[]> => {
    const nodeIds = new Set<number>();
    for (const { broker } of cluster.living)
      nodeIds.add(must(await cluster.until(broker.groups.coordinatorOf("g"))).nodeId);
    return [...nodeIds];
  };
  const [first] = await named();
  cluster.node(first).crash();
  await cluster.world.run(5_000);
  const later = await named();
  expect(later).not.toContain(first);
  expect(later).toHaveLength(1);
});
