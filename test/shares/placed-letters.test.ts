// The topic that a group's first dead letter makes gets the placement.only of all that the group reads.

import { expect, test } from "bun:test";
import { must } from "../broker/harness.ts";
import { deadLetterTopic, Queue, topic } from "./queue.ts";

/** A record of `topic` is given up by a group that also reads another one. */
async function rejected({ own, other }: { own: string; other: string }) {
  const queue = await Queue.of({
    nodes: 2,
    regions: ["us", "eu"],
    configs: { "placement.only": own },
  });
  const make = async (name: string, only: string) => {
    const wish = { name, partitions: 1, configs: { "placement.only": only } };
    must(await queue.cluster.until(queue.broker.topics.create(wish)));
  };
  await make("other", other);
  await queue.send(["secret"]);
  const leased = await queue.lease({ topics: [topic, "other"], deadLetterTopic, waitMs: 5_000 });
  await queue.settle(leased, { type: "reject" });
  await queue.pass(5_000);
  return { queue, make };
}

test.each([
  { own: "eu", other: "all" },
  { own: "all", other: "eu" },
])("dead letters lie where each topic of the group may: %j", async (only) => {
  const { queue } = await rejected(only);
  expect(await queue.deadLetters()).toMatchObject([{ value: "secret" }]);
  const { configs } = queue.cluster.node(1).broker.controller.state.topic(deadLetterTopic)!;
  expect(configs["placement.only"]).toBe("eu");
});

test("without a region in common they wait until somebody makes their topic", async () => {
  const { queue, make } = await rejected({ own: "eu", other: "us" });
  expect(queue.broker.topics.named(deadLetterTopic)).toBeNull();
  expect(queue.cluster.node(2).broker.warnings().join()).toContain("no region in common");
  await make(deadLetterTopic, "eu");
  await queue.pass(5_000);
  expect(await queue.deadLetters()).toMatchObject([{ value: "secret" }]);
});

test.each(["eu", "all"])(
  "they wait while their topic names no placement, as if a reader had made it; then %s",
  async (only) => {
    const queue = await Queue.of({
      nodes: 2,
      regions: ["us", "eu"],
      configs: { "placement.only": "eu" },
    });
    const { topics } = queue.broker;
    await queue.cluster.until(Promise.resolve(topics.forWrite(deadLetterTopic)));
    await queue.send(["secret"]);
    await queue.settle(await queue.lease({ deadLetterTopic, waitMs: 5_000 }), { type: "reject" });
    await queue.pass(5_000);
    expect(await queue.deadLetters()).toEqual([]);
    expect(queue.cluster.node(2).broker.warnings().join()).toContain("placement.only=eu");
    const changes = { "placement.only": only };
    must(await queue.cluster.until(topics.alterConfigs(deadLetterTopic, changes)));
    await queue.pass(60_000);
    expect(await queue.deadLetters()).toMatchObject([{ value: "secret" }]);
  },
);

test("they wait until the replicas of their topic have left the regions that it no longer allows", async () => {
  const queue = await Queue.of({
    nodes: 4,
    regions: ["us", "us", "us", "eu"],
    partitions: 9,
    configs: { "placement.only": "eu" },
  });
  const { cluster, broker } = queue;
  const replicas = Array.from({ length: 9 }, () => [1, 2, 3]);
  const made = broker.topics.create({ name: deadLetterTopic, replicas });
  const { topicId } = must(await cluster.until(made));
  // Four partitions move to a node at a time: the last one's turn comes late.
  await queue.send(["secret"], 8);
  const leased = await queue.lease({ deadLetterTopic, waitMs: 5_000 });
  cluster.node(4).diskMs.append = 100;
  must(
    await cluster.until(broker.topics.alterConfigs(deadLetterTopic, { "placement.only": "eu" })),
  );
  await queue.settle(leased, { type: "reject" });
  const holders = new Set<number>();
  for (let ms = 0; ms < 30_000 && !holders.has(4); ms += 20) {
    await cluster.world.run(20);
    for (const { nodeId, host } of cluster.nodes)
      if ((host.replica(`${topicId}/8`)?.highWatermark ?? 0) > 0) holders.add(nodeId);
  }
  expect([...holders]).toEqual([4]);
});
