// Keyless writes while a node with single replicas is down, in virtual time.

import { expect, setDefaultTimeout, test } from "bun:test";
import { Client, type Fetch, type Receipt } from "../../../edge/client/client.ts";
import { BrokerCluster } from "../../broker/broker-cluster.ts";
import { must } from "../../broker/harness.ts";
import { BadLine } from "./bad-line.ts";

setDefaultTimeout(30_000);

const record = { value: "x" };

/** Partitions 1 and 4 of six are on node 3. */
async function withTopic() {
  const cluster = await BrokerCluster.of(3);
  const { topics } = cluster.broker(1);
  must(await cluster.until(topics.create({ name: "t", replicas: [[1], [3], [2], [1], [3], [2]] })));
  await cluster.world.run(1_000);
  const { environment } = new BadLine(cluster);
  // The line's port 3 is node 1.
  const connect = (options = {}) => new Client("http://localhost:3", options, environment);
  const crash = async () => {
    cluster.node(3).crash();
    await cluster.world.run(5_000);
  };
  const partitionsOf = async (send: () => Promise<Receipt>) => {
    const used = new Set<number>();
    for (let i = 0; i < 40; i++) used.add((await cluster.until(send())).partition);
    return [...used].toSorted((a, b) => a - b);
  };
  return { cluster, topics, environment, connect, crash, partitionsOf };
}

test.each(["send", "key", "producer"] as const)(
  "keyless records avoid offline partitions until those return: %s",
  async (way) => {
    const { cluster, connect, crash, partitionsOf } = await withTopic();
    await crash();
    if (way !== "producer") await cluster.until(connect().send("t", record, { partition: 0 }));
    const producer = way === "send" ? null : connect().producer({ idempotence: way });
    const send = () => (producer ?? connect()).send("t", record);
    expect(await partitionsOf(send)).toEqual([0, 2, 3, 5]);
    await cluster.until(cluster.node(3).start());
    await cluster.world.run(5_000);
    expect(await partitionsOf(send)).toEqual([0, 1, 2, 3, 4, 5]);
  },
);

test("a refusal tells of them too, also in a topic that has grown", async () => {
  const { cluster, topics, connect, crash, partitionsOf } = await withTopic();
  must(await cluster.until(topics.addPartitions("t", 7, { replicas: [[1]] })));
  await crash();
  const client = connect({ retryMsMax: 0 });
  const refused = client.send("t", { ...record, partition: 1 }).catch((error: unknown) => error);
  expect(await cluster.until(refused)).toMatchObject({ code: "not_leader_or_follower" });
  expect(await partitionsOf(() => client.send("t", record))).toEqual([0, 2, 3, 5, 6]);
});

test("a refused record does not move: a proxy's earlier try may have written it", async () => {
  const { cluster, environment, connect } = await withTopic();
  let hasCrashed = false;
  const fetch: Fetch = async (url, init) => {
    const answer = await environment.fetch(url, init);
    if (hasCrashed || !(await answer.clone().text()).includes('"partition":1')) return answer;
    hasCrashed = true;
    cluster.node(3).crash();
    cluster.world.setTimer(40_000, () => void cluster.node(3).start());
    await new Promise<void>((resolve) => cluster.world.setTimer(5_000, resolve));
    return await environment.fetch(url, init);
  };
  const client = connect({ fetch, attemptMsMax: 60_000 });
  for (let i = 0; i < 30; i++) await cluster.until(client.send("t", record));
  expect(hasCrashed).toBe(true);
  expect((await cluster.until(client.read("t"))).records).toHaveLength(30);
});

test.each([2, 8])(
  "a producer follows a topic that is made anew with %d partitions",
  async (length) => {
    const { cluster, topics, connect, partitionsOf } = await withTopic();
    const producer = connect().producer({ idempotence: "producer" });
    const send = () => producer.send("t", record);
    // The next is for partition 3.
    while ((await cluster.until(send())).partition !== 2) continue;
    must(await cluster.until(topics.delete("t")));
    must(await cluster.until(topics.create({ name: "t", partitions: length })));
    await cluster.until(send().catch(() => null));
    expect(await partitionsOf(send)).toHaveLength(length);
  },
);
