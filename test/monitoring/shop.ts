// Three nodes with something to tell: a topic, traffic through each node, and a group that is behind.

import { readPage, type Sample } from "../../src/monitoring/samples.ts";
import { startCluster } from "../../src/testing/index.ts";
import type { TestClient } from "../../src/testing/test-client.ts";

/** Clients choose it, so it has all that could break a page. */
export const group = 'bill"ing\\ {ä}';

/** `orders` has six partitions of ten records, a minute old; the group has read four of each. */
export async function startShop() {
  const cluster = await startCluster();
  await cluster.createTopic("orders", { partitions: 6 });
  const partitions = [0, 1, 2, 3, 4, 5];
  const timestamp = Date.now() - 60_000;
  for (const partition of partitions) {
    const records = Array.from({ length: 10 }, () => ({ partition, value: "paid", timestamp }));
    await cluster.nodes[partition % 3].send("orders", records);
  }
  const offsets = partitions.map((partition) => ({ topic: "orders", partition, offset: 4 }));
  await cluster.fetch(`/v1/groups/${encodeURIComponent(group)}/offsets`, {
    method: "POST",
    headers: { "content-type": "application/json" },
    body: JSON.stringify({ offsets }),
  });
  return cluster;
}

/** The samples of all the nodes' pages. */
export async function scrape(nodes: readonly TestClient[], path: string): Promise<Sample[]> {
  const pages = nodes.map(async (node) => readPage(await (await node.fetch(path)).text()));
  return (await Promise.all(pages)).flat();
}
