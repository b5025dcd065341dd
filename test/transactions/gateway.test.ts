// A gateway that is cut off holds a request. Its client hangs up and goes on at another node; then the cut ends.

import { expect, spyOn, test } from "bun:test";
import { verbs } from "../../src/broker/partition-verbs.ts";
import type { RunningNode } from "../../src/node/node.ts";
import { Security } from "../../src/security/security.ts";
import { BrokerCluster } from "../broker/broker-cluster.ts";
import { must } from "../broker/harness.ts";
import { KafkaDoor } from "../simulation/controller/doors.ts";
import { fetchOffset, topic, transactionalBatch, Writer } from "./writer.ts";

const partitions = [{ partitionIndex: 0, committedOffset: 1, committedMetadata: "" }];

test.each([
  ["EndTxn", { committed: false }],
  ["InitProducerId", { transactionTimeoutMs: 60_000, producerId: -1, producerEpoch: -1 }],
  ["TxnOffsetCommit", { groupId: "g", topics: [{ name: topic, partitions }] }],
  ["OffsetCommit", { groupId: "g", topics: [{ name: topic, partitions }] }],
  ["OffsetDelete", { groupId: "g", topics: [{ name: topic, partitions }] }],
  ["DeleteGroups", { groupsNames: ["g"] }],
] as const)(
  "%s of a closed connection does not meet the next transaction",
  async (name, fields) => {
    const cluster = await BrokerCluster.of(3);
    const { world, network } = cluster;
    must(await cluster.until(cluster.broker(1).topics.create({ name: topic })));
    const { nodeId } = must(await cluster.until(cluster.broker(1).transactions.coordinatorOf("k")));
    const [broker, gateway] = [cluster.broker(nodeId), (nodeId % 3) + 1];
    const transactionalId = "k";
    const writer = new Writer((ask) => cluster.until(ask(broker)), { transactionalId, version: 1 });
    must(await writer.init());
    must(await writer.commitOffset("g", 1));
    network.isolate(gateway);
    await world.run(10_000);

    const security = new Security({ world, auth: { mode: "off" } });
    const node = { broker: cluster.broker(gateway), security } as RunningNode;
    const connection = new AbortController();
    const ask = new KafkaDoor(node, world, "gateway").connect(connection.signal);
    const held = ask({
      name,
      version: name === "OffsetDelete" ? 0 : 2,
      body: { transactionalId, memberId: "", ...writer.producer, ...fields },
    });
    await world.run(100);
    connection.abort();
    must(await writer.end("abort"));
    must(await writer.commitOffset("g", 2));
    // Offsets of an open transaction outlast a deletion.
    if (name.includes("Delete")) must(await writer.end("commit"));
    network.heal();
    await cluster.until(held);
    must(await writer.end("commit"));
    await world.run(1_000);
    expect(await cluster.until(fetchOffset(broker, "g"))).toMatchObject({ offset: 2 });
  },
  30_000,
);

test.each([
  ["commit", "first"],
  ["abort", "first"],
  ["commit", "repeated"],
] as const)(
  "an EndTxn (%s, %s) that is held up between two nodes does not end the next transaction",
  async (outcome, which) => {
    const cluster = await BrokerCluster.of(3);
    must(await cluster.until(cluster.broker(1).topics.create({ name: topic })));
    const { nodeId } = must(await cluster.until(cluster.broker(1).transactions.coordinatorOf("k")));
    const [broker, gateway] = [cluster.broker(nodeId), cluster.broker((nodeId % 3) + 1)];
    const of = { transactionalId: "k", version: 1 } as const;
    const writer = new Writer((ask) => cluster.until(ask(broker)), of);
    must(await writer.init());
    must(await writer.commitOffset("g", 1));
    if (which === "repeated") must(await writer.end(outcome));

    const run = verbs.coordinate.run.bind(verbs.coordinate);
    const link = Promise.withResolvers<void>();
    let late: unknown;
    using _ = spyOn(verbs.coordinate, "run").mockImplementation((...call) =>
      late === undefined && Reflect.get(call[1].request, "kind") === "end"
        ? (late = link.promise.then(() => run(...call)))
        : run(...call),
    );
    const told = await cluster.until(
      gateway.transactions.end({ ...of, ...writer.producer, outcome }),
    );
    expect(told).toMatchObject({ ok: false, sideEffects: "unknown" });
    must(await writer.end(outcome));
    must(await writer.commitOffset("g", 2));
    link.resolve();
    await cluster.until(Promise.resolve(late));
    const described = await cluster.until(broker.transactions.describe("k"));
    expect(described).toMatchObject({ status: "Ongoing" });
  },
  30_000,
);

test("a client may send its last OffsetCommit and hang up", async () => {
  const cluster = await BrokerCluster.of(4);
  const { world } = cluster;
  must(await cluster.until(cluster.broker(1).topics.create({ name: topic })));
  must(await cluster.until(cluster.broker(1).groups.coordinatorOf("g")));
  const security = new Security({ world, auth: { mode: "off" } });
  // One of them has no replica, and has to ask who coordinates.
  for (const { broker, nodeId } of cluster.nodes) {
    const connection = new AbortController();
    const door = new KafkaDoor({ broker, security } as unknown as RunningNode, world, "gateway");
    const topics = [{ name: topic, partitions: [{ ...partitions[0], committedOffset: nodeId }] }];
    const body = { groupId: "g", memberId: "", topics };
    const sent = door.connect(connection.signal)({ name: "OffsetCommit", version: 2, body });
    connection.abort();
    await cluster.until(sent);
    expect(await cluster.until(fetchOffset(broker, "g"))).toMatchObject({ offset: nodeId });
  }
}, 30_000);

test.each([
  ["a retry is a duplicate", false, 0],
  ["a reused sequence is refused for good", true, 45],
])(
  "%s, also where the gateway first tries a deposed leader",
  async (_, aborts, errorCode) => {
    const cluster = await BrokerCluster.of(3);
    const { world, network } = cluster;
    must(await cluster.until(cluster.broker(1).topics.create({ name: topic })));
    const { nodeId } = must(await cluster.until(cluster.broker(1).transactions.coordinatorOf("k")));
    const [broker, gateway] = [cluster.broker(nodeId), (nodeId % 3) + 1];
    const transactionalId = "k";
    const writer = new Writer((ask) => cluster.until(ask(broker)), { transactionalId, version: 1 });
    const place = { topic, partition: 0 };
    const security = new Security({ world, auth: { mode: "off" } });
    const node = { broker: cluster.broker(gateway), security } as RunningNode;
    const ask = new KafkaDoor(node, world, "gateway").connect();
    const send = (value: string) => {
      const records = [transactionalBatch(value, writer.producer, 0)];
      const topicData = [{ name: topic, partitionData: [{ index: 0, records }] }];
      const body = { transactionalId, acks: -1, timeoutMs: 30_000, topicData };
      return ask({ name: "Produce", version: 9, body });
    };
    must(await writer.init());
    must(await writer.add({ partitions: [place] }));
    must(await cluster.until(broker.cluster.transferLeadership(place, gateway)));
    await cluster.until(send("first"));
    network.isolate(gateway);
    if (aborts) must(await writer.end("abort"));
    must(await writer.add({ partitions: [place] }));
    const sent = send(aborts ? "new" : "first");
    await world.run(3_000);
    network.heal();
    expect(await cluster.until(sent)).toMatchObject({
      responses: [{ partitionResponses: [{ errorCode }] }],
    });
  },
  30_000,
);
