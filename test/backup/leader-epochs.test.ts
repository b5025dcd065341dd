// Kafka's consumers outlive a cluster, and remember its leader epochs.

import { expect, test } from "bun:test";
import { termBaseAt } from "../../src/backup/restored-topics.ts";
import { endOfLostEpoch } from "../../src/cluster/topic-owner.ts";
import { WireClient } from "../kafka/wire-client.ts";
import { newFolder, startSite } from "./site.ts";

test("a restored log is led above the lost epochs, which end where its new records begin", async () => {
  using folder = newFolder();
  await using a = await startSite();
  await using b = await startSite({ auth: { mode: "observe" } });
  await a.create("in");
  await a.write("in", ["k=kept"]);
  await a.backUp(folder);
  const base = termBaseAt(Date.now());
  await b.run(`restore ${folder.path} --yes --keep-id`);
  const { leaderEpoch: present } = await b.write("in", ["k=new", "k=newer"]);
  expect(present).toBeGreaterThan(base);

  await using client = await WireClient.connect(b.kafka);
  const partitions = [1, base, present, 0].map((leaderEpoch) => ({ partition: 0, leaderEpoch }));
  const body = { topics: [{ topic: "in", partitions }] };
  expect(await client.ask({ name: "OffsetForLeaderEpoch", version: 3, body })).toMatchObject({
    topics: [{ partitions: [1, 1, 3, 3].map((endOffset) => ({ endOffset })) }],
  });

  const topic = b.broker.controller.state.topic("in")!;
  const switched = { ...topic, owner: { ...topic.owner!, epoch: topic.owner!.epoch + 1 } };
  expect(endOfLostEpoch(switched, partitions[0]), "it may be a mirror's epoch").toBeNull();

  await b.create("other");
  expect((await b.write("other", ["k=v"])).leaderEpoch).toBe(1);
}, 60_000);

test("a later restore begins higher, and no clock takes it beyond 31 bits", () => {
  const bases = [1970, 2027, 2028, 9999].map((year) => termBaseAt(Date.UTC(year, 0)));
  expect(bases).toEqual([10_000_000, 63_072_000, 94_608_000, 2_000_000_000]);
});
