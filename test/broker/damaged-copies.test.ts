// A small partition of which no copy is whole.

import { expect, test } from "bun:test";

import { BrokerCluster, type BrokerNode } from "./broker-cluster.ts";
import { must } from "./harness.ts";

const values = Array.from({ length: 20 }, (_, n) => `v${n}`);

const logOn = ({ journal }: BrokerNode) =>
  [...journal.replicas()].findLast(({ logId }) => logId.endsWith("/0"))!;

/** Each node has a flipped bit in the entries with its indexes, and has met the first. */
async function damagedAt(indexes: readonly (readonly number[])[]): Promise<BrokerCluster> {
  const cluster = await BrokerCluster.of(3);
  must(await cluster.until(cluster.broker(1).topics.create({ name: "t", partitions: 1 })));
  for (const value of values) must(await cluster.until(cluster.append(1, "t", [value])));
  await cluster.world.run(1_000);
  for (const [at, node] of cluster.nodes.entries()) {
    const log = logOn(node).replica;
    node.crash();
    for (const index of indexes[at]) expect(node.store.flip({ log, index })).toBe(true);
  }
  await cluster.until(Promise.all(cluster.nodes.map((node) => node.start())), 60_000);
  for (const { nodeId } of cluster.nodes) void cluster.read(nodeId, "t");
  await cluster.eventually("the damage", () =>
    cluster.nodes.every((node) => logOn(node).damage.length > 0),
  );
  return cluster;
}

test.each([
  ["one entry", [[8], [14], [5]]],
  ["neighbouring entries", [[8], [9], [10]]],
  [
    "entries that only one other has",
    [
      [5, 8],
      [8, 14],
      [5, 14],
    ],
  ],
])(
  "replicas that have each lost %s mend each other",
  async (_, indexes) => {
    const cluster = await damagedAt(indexes);
    await cluster.eventually("a leader", () => cluster.leaderOf("t") !== null, 60_000);
    must(await cluster.until(cluster.append(1, "t", ["later"])));
    await cluster.eventually(
      "three whole copies",
      () => cluster.nodes.every((node) => isWhole(node)),
      120_000,
    );
    await cluster.world.run(30_000);
    for (const { nodeId } of cluster.nodes) {
      const read = await cluster.until(cluster.read(nodeId, "t", { consistency: "local" }));
      expect(read).toEqual([...values, "later"]);
    }
  },
  60_000,
);

test("an entry that all have lost leaves no leader, and nobody is replaced", async () => {
  const cluster = await damagedAt([[8], [8], [8]]);
  await cluster.world.run(60_000);
  expect(cluster.leaderOf("t")).toBeNull();
  for (const node of cluster.nodes)
    expect(logOn(node)).toMatchObject({ incarnation: 1, damage: [{ index: 8 }] });
}, 60_000);

function isWhole(node: BrokerNode): boolean {
  const log = logOn(node);
  return log?.damage.length === 0 && log.nextOffset > values.length;
}
