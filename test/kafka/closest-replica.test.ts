import { expect, spyOn, test } from "bun:test";
import { granted, refuse } from "../../src/errors.ts";
import { startCluster } from "../../src/testing/index.ts";
import { until } from "../world/real-time.ts";
import { WireClient } from "./wire-client.ts";

interface Told {
  readonly errorCode: number;
  readonly highWatermark: number;
  readonly preferredReadReplica: number;
  /** Batches, one behind the other. */
  readonly records: Uint8Array;
}

const fetching = (rackId: string, session: object = {}, fetchOffset = 0, maxWaitMs = 5_000) => ({
  name: "Fetch",
  version: 11,
  body: {
    maxWaitMs,
    minBytes: 1,
    rackId,
    topics: [
      {
        topic: "orders",
        partitions: [{ partition: 0, fetchOffset, partitionMaxBytes: 1_000_000 }],
      },
    ],
    forgottenTopicsData: [],
    ...session,
  },
});

const partitionsIn = (answer: Record<string, unknown>): readonly Told[] =>
  (answer["responses"] as readonly { partitions: readonly Told[] }[]).flatMap(
    ({ partitions }) => partitions,
  );

test("a consumer is sent to the replica of its region, and reads there", async () => {
  const regions = ["north", "south", "west"];
  await using cluster = await startCluster({ regions });
  await cluster.createTopic("orders");
  await cluster.send("orders", { value: "first" });
  for (const node of cluster.nodes) await node.waitFor("orders", 1, { consistency: "local" });
  const leader = await cluster.leaderOf("orders", 0);
  const follower = cluster.nodes.find(({ id }) => id !== leader)!;
  const near = regions[cluster.nodes.indexOf(follower)];
  const home = regions[cluster.nodes.findIndex(({ id }) => id === leader)];
  await using atLeader = await WireClient.connect(cluster.node(leader).kafka);
  await using atFollower = await WireClient.connect(follower.kafka);

  const [away] = partitionsIn(await atLeader.ask(fetching(near)));
  expect(away).toMatchObject({ errorCode: 0, highWatermark: 1, preferredReadReplica: follower.id });
  expect(away.records).toHaveLength(0);
  // Its own region, none, and one that has no replica are served by the leader.
  for (const region of [home, "", "moon"]) {
    const [own] = partitionsIn(await atLeader.ask(fetching(region)));
    expect(own.preferredReadReplica).toBe(-1);
    expect(own.records.length).toBeGreaterThan(0);
  }

  const [there] = partitionsIn(await atFollower.ask(fetching(near)));
  expect(there.errorCode).toBe(0);
  expect(there.records.length).toBeGreaterThan(0);
  // What it has not got yet is waited for, and never out of range.
  const next = atFollower.ask(fetching(near, {}, 1));
  await cluster.send("orders", { value: "second" });
  expect(partitionsIn(await next)[0].records.length).toBeGreaterThan(0);
  // Others hear who leads.
  expect(partitionsIn(await atFollower.ask(fetching("")))[0].errorCode).toBe(6);
}, 30_000);

test("a session names a partition that is to be read elsewhere every time", async () => {
  await using cluster = await startCluster({ regions: ["north", "south", "west"] });
  await cluster.createTopic("orders");
  await cluster.send("orders", { value: "first" });
  for (const node of cluster.nodes) await node.waitFor("orders", 1, { consistency: "local" });
  const leader = await cluster.leaderOf("orders", 0);
  const near = ["north", "south", "west"][cluster.nodes.findIndex(({ id }) => id !== leader)];
  await using client = await WireClient.connect(cluster.node(leader).kafka);
  const first = await client.ask(fetching(near, { sessionId: 0, sessionEpoch: 0 }));
  const { sessionId } = first;
  const again = await client.ask(fetching(near, { sessionId, sessionEpoch: 1, topics: [] }));
  expect(partitionsIn(again)[0]?.preferredReadReplica).toBeGreaterThan(0);
}, 30_000);

test("a learner is named to the consumers of its region, and listed among the replicas", async () => {
  await using cluster = await startCluster({
    nodes: 4,
    regions: ["north/a", "north/b", "south/a", "north/c"],
  });
  await cluster.createTopic("orders", {
    replicationFactor: 3,
    configs: { "placement.leader": "north", "placement.readers": "south" },
  });
  await cluster.send("orders", { value: "first" });
  const learner = cluster.nodes[2];
  await using client = await WireClient.connect(
    cluster.node(await cluster.leaderOf("orders", 0)).kafka,
  );
  while (
    partitionsIn(await client.ask(fetching("south/b", {}, 1, 50)))[0].preferredReadReplica !==
    learner.id
  );
  expect(
    await client.ask({ name: "Metadata", version: 1, body: { topics: [{ name: "orders" }] } }),
  ).toMatchObject({
    topics: [
      {
        partitions: [
          {
            replicaNodes: [expect.any(Number), expect.any(Number), expect.any(Number), learner.id],
          },
        ],
      },
    ],
  });
  expect(partitionsIn(await client.ask(fetching("south/b", {}, 9)))[0].errorCode).toBe(1);
}, 60_000);

test.each([
  { regions: ["eu/a", "eu/b", "eu/c"], staysHome: false },
  { regions: ["eu", "us", "ap"], staysHome: true },
])(
  "an isolated node of $regions still names all brokers",
  async ({ regions, staysHome }) => {
    await using cluster = await startCluster({ regions });
    await cluster.createTopic("orders");
    const node = cluster.node(await cluster.leaderOf("orders", 0));
    await using client = await WireClient.connect(node.kafka);
    cluster.isolate(node.id);
    const view = node.running!.broker.cluster;
    const isAlone = () => view.nodes().filter(({ state }) => state === "up").length === 1;
    while (!isAlone() || view.leaderIdOf("orders", 0) !== null) await Bun.sleep(20);
    const body = { topics: [{ name: "orders" }] };
    const { brokers, topics } = await client.ask({ name: "Metadata", version: 1, body });
    expect(brokers).toHaveLength(3);
    const [{ leaderId }] = (topics as { partitions: { leaderId: number }[] }[])[0].partitions;
    expect(leaderId === node.id).toBe(staysHome);
  },
  30_000,
);

test("nobody is sent to a node that its disk holds back, until it has caught up", async () => {
  await using cluster = await startCluster({ regions: ["north", "south", "west"] });
  const [first, held] = cluster.nodes;
  const { broker } = first.running!;
  granted(await broker.topics.create({ name: "orders", replicas: [[1, 2, 3]] }));
  granted(await broker.topics.create({ name: "alone", replicas: [[2]] }));
  await cluster.send("orders", { value: "first" });
  await using client = await WireClient.connect(first.kafka);
  const told = async () => {
    const body = { topics: [{ name: "orders" }, { name: "alone" }] };
    const { brokers, topics } = (await client.ask({ name: "Metadata", version: 1, body })) as {
      brokers: { nodeId: number }[];
      topics: { partitions: { leaderId: number; isrNodes: number[] }[] }[];
    };
    const [{ preferredReadReplica }] = partitionsIn(await client.ask(fetching("south")));
    const leaders = topics.map(({ partitions }) => partitions[0].leaderId);
    const [listed, inSync] = [
      brokers.map(({ nodeId }) => nodeId),
      topics[0].partitions[0].isrNodes,
    ];
    return `${listed.join()} ${leaders.join()} ${inSync.join()} ${preferredReadReplica}`;
  };
  const untilTold = (wanted: string, msMax?: number) =>
    until(async () => expect(await told()).toBe(wanted) === undefined, wanted, msMax);
  await untilTold("1,2,3 1,2 1,2,3 2");
  {
    const { cluster: verbs } = held.running!.broker;
    using _ = spyOn(verbs, "mayFallBehind").mockReturnValue(true);
    using catchUp = spyOn(verbs, "catchUp");
    catchUp.mockResolvedValue(refuse("request_timed_out", "Its disk takes no changes"));
    await untilTold("1,3 1,-1 1,3 -1");
  }
  // Sooner than the others would forget it.
  await untilTold("1,2,3 1,2 1,2,3 2", 8_000);
}, 60_000);
