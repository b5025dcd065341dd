// Partitions without a majority must not hold up a client's other partitions. In virtual time.

import { describe, expect, spyOn, test } from "bun:test";
import type { PartitionDescription } from "../../src/broker/broker.ts";
import { askEveryCoordinator } from "../../src/broker/coordinators.ts";
import type { LocalBroker } from "../../src/broker/local-broker.ts";
import { Addresses, type Ways } from "../../src/kafka/addresses.ts";
import type { Call } from "../../src/kafka/api.ts";
import { Budget } from "../../src/kafka/budget.ts";
import { Records } from "../../src/kafka/records.ts";
import { Services } from "../../src/kafka/services.ts";
import { theNode } from "../../src/security/principals.ts";
import { Security } from "../../src/security/security.ts";
import { batchOf } from "../broker/batches.ts";
import { BrokerCluster } from "../broker/broker-cluster.ts";
import { must } from "../broker/harness.ts";
import { apiNamed } from "./wire-client.ts";

const gateway = { host: "kafka.example", port: 443 };
const replicas = [
  [3, 1],
  [1, 3],
  [2, 3],
  [1, 2],
];
const connection = {};
const places = replicas.map((_, partition) => ({ topic: "t", partition }));
const refused = { code: "not_leader_or_follower" };
const onlyTheLast = [refused, refused, refused, { ok: true }];

function write({ records }: Pick<Services, "records">) {
  const appends = places.map((place) => ({ ...place, batch: batchOf("a") }));
  return records.produce({ acks: "all", timeoutMs: 30_000, appends });
}

async function ask(
  services: Services,
  { name, version, request }: { name: string; version: number; request: object },
) {
  const api = apiNamed(name);
  const budget = new Budget(services.world);
  const call = {
    api,
    services,
    budget,
    version,
    connection,
    caller: theNode,
    session: { leftMs: 0 },
    signal: new AbortController().signal,
    answerRoom: { take: () => ({ bytesMax: 1, release: () => null }), line: { enter: () => true } },
    reading: (reads: unknown) => reads,
    may: () => true,
    allows: () => true,
    widen: () => null,
  };
  return await api.handle(request as never, call as unknown as Call);
}

async function atFirstNode(ways: Ways, closed = new Set<number>()) {
  const cluster = await BrokerCluster.of(3);
  const { world } = cluster;
  const broker = cluster.broker(1);
  const security = new Security({ world, auth: { mode: "off" } });
  const addresses = new Addresses(broker, ways, (nodeId) => closed.has(nodeId));
  const services = new Services({ broker, addresses, security, world, settings: {}, logDir: "" });
  must(await cluster.until(broker.topics.create({ name: "t", replicas })));
  await cluster.until(write(services));
  await world.run(5_000);
  return { cluster, world, services };
}

describe.each<[string, Ways]>([
  ["a node", { advertise: { host: "one.example", port: 9092 } }],
  ["a gateway", { gateway }],
])("%s", (_, ways) => {
  test("tells no leader of an offline partition, until its majority is back", async () => {
    const { cluster, world, services } = await atFirstNode(ways);
    const led = async () => {
      await world.run(5_000);
      // A node asks its peers behind its answer.
      services.leaders("t");
      await world.run(500);
      return services.leaders("t").map(({ leader }) => leader !== null);
    };
    expect(await led()).not.toContain(false);
    cluster.node(3).crash();
    expect(await led()).toEqual([false, false, false, true]);
    for (const [version, errorCode] of [
      [1, 5],
      [5, 5],
      [6, 0],
      [7, 5],
    ]) {
      const asking = ask(services, {
        name: "Metadata",
        version,
        request: { topics: [{ name: "t" }] },
      });
      const partitions = [{ leaderId: -1, errorCode }, {}, {}, { errorCode: 0 }];
      expect(await cluster.until(asking)).toMatchObject({ topics: [{ partitions }] });
    }
    await cluster.until(cluster.node(3).start());
    expect(await led()).not.toContain(false);
  }, 30_000);

  test("tells kafkajs the error where it asks for offline partitions alone", async () => {
    const { cluster, world, services } = await atFirstNode(ways);
    must(await cluster.until(services.broker.topics.create({ name: "u", replicas: [[3]] })));
    cluster.node(3).crash();
    await world.run(5_000);
    const request = { topics: [{ name: "u" }] };
    const told = await cluster.until(ask(services, { name: "Metadata", version: 6, request }));
    expect(told).toMatchObject({ topics: [{ partitions: [{ leaderId: -1, errorCode: 5 }] }] });
  }, 30_000);

  test.each<[string, { needed: boolean; named: boolean; held?: boolean }, number]>([
    ["once when a partition is back", { needed: true, named: false }, 1],
    ["or its node takes callers again", { needed: true, named: false, held: true }, 1],
    ["not when none was offline", { needed: false, named: false }, 0],
    ["and no client that names itself", { needed: true, named: true }, 0],
  ])(
    "sends a consumer of kafkajs for Metadata, %s",
    async (_when, { needed, named, held }, times) => {
      const closed = new Set<number>();
      const { cluster, world, services } = await atFirstNode(ways, closed);
      const node = needed ? cluster.node(3) : await cluster.join();
      if (named) services.namedClients.add(connection);
      const atEnd = { partition: 3, fetchOffset: 1, partitionMaxBytes: 1, currentLeaderEpoch: -1 };
      const topics = [{ topic: "t", partitions: [atEnd] }];
      const limit = { sessionId: 0, sessionEpoch: -1, maxBytes: 1, maxWaitMs: 0, rackId: "" };
      const request = { ...limit, topics, forgottenTopicsData: [] };
      const refusals = async () => {
        let count = 0;
        for (let second = 0; second < 8; second += 1) {
          await world.run(1_000);
          const told = await cluster.until(ask(services, { name: "Fetch", version: 11, request }));
          if (JSON.stringify(told).includes('"errorCode":6,')) count += 1;
        }
        return count;
      };
      if (held) closed.add(3);
      else node.crash();
      expect(await refusals()).toBe(0);
      if (held) closed.clear();
      else await cluster.until(node.start());
      expect(await refusals()).toBe(times);
    },
    30_000,
  );

  test("answers soon beside offline partitions", async () => {
    const { cluster, world, services } = await atFirstNode(ways);
    const { records } = services;
    cluster.node(3).crash();
    await world.run(5_000);
    const began = world.monotonic();
    expect(await cluster.until(write(services))).toMatchObject(onlyTheLast);
    const positions = places.map((place) => ({ ...place, offset: 0, maxBytes: 999 }));
    const fetching = records.fetch({ positions, minBytes: 1, maxBytes: 999, maxWaitMs: 0 });
    expect(await cluster.until(fetching)).toMatchObject({ partitions: onlyTheLast });
    const listing = records.listOffsets(places.map((place) => ({ ...place, at: "latest" })));
    expect(await cluster.until(listing)).toMatchObject(onlyTheLast);
    expect(world.monotonic() - began).toBeLessThan(1_500);
  }, 30_000);
});

test.each<[string, object]>([
  ["Metadata", { topics: [{ name: "t" }] }],
  ["FindCoordinator", { key: "g", keyType: 0 }],
])(
  "%s ends the connection at a gateway's node that is cut off",
  async (name, request) => {
    const { cluster, world, services } = await atFirstNode({ gateway });
    cluster.network.isolate(1);
    await world.run(10_000);
    const answering = ask(services, { name, version: 1, request });
    expect(await cluster.until(answering.catch(String))).toStartWith("ConnectionEnd");
  },
  30_000,
);

test.each([true, false])(
  "a node that is cut off sends away who asks only for a topic that it does not know (redpanda 5648; may create: %p)",
  async (allowAutoTopicCreation) => {
    const { cluster, world, services } = await atFirstNode({ gateway });
    cluster.network.isolate(1);
    await world.run(10_000);
    const about = (topics: readonly object[]) => {
      const request = { topics, allowAutoTopicCreation };
      return cluster.until(ask(services, { name: "Metadata", version: 4, request }).catch(String));
    };
    expect(await about([])).toMatchObject({ topics: [] });
    expect(await about([{ name: "new" }])).toStartWith("ConnectionEnd");
  },
  30_000,
);

test("a search that failed during an outage refuses nothing after it", async () => {
  const { cluster, world, services } = await atFirstNode({ gateway });
  cluster.node(3).crash();
  await world.run(5_000);
  const appending = cluster.append(1, "t", ["a"], { partition: 2, timeoutMs: 2_000 });
  expect(await cluster.until(appending)).toMatchObject(refused);
  await world.run(10_000);
  await cluster.until(cluster.node(3).start());
  await world.run(10_000);
  expect(await cluster.until(write(services))).toMatchObject(places.map(() => ({ ok: true })));
}, 30_000);

test.each(["Metadata", "a write that is not forwarded"])(
  "a forwarded write outwaits a slow election on which %s gives up",
  async (other) => {
    const { cluster, world } = await atFirstNode({ gateway });
    for (const node of cluster.nodes) node.crash();
    await cluster.until(Promise.all(cluster.nodes.map((node) => node.start())));
    await world.run(5_000);
    for (const node of cluster.nodes) node.diskMs.append = 400;
    const broker = cluster.broker(1);
    if (other === "Metadata") broker.topics.wake("t");
    else void write({ records: new Records(broker, "here") });
    const written = await cluster.until(write({ records: new Records(broker, "anywhere") }));
    expect(written).toMatchObject(places.map(() => ({ ok: true })));
  },
  30_000,
);

test("a search that gave up on one election refuses no write during the next", async () => {
  const { cluster, world } = await atFirstNode({ gateway });
  for (const node of cluster.nodes) node.crash();
  await cluster.until(Promise.all(cluster.nodes.map((node) => node.start())));
  await world.run(5_000);
  for (const node of cluster.nodes) node.diskMs.append = 400;
  const broker = cluster.broker(1);
  broker.topics.wake("t");
  await world.run(20_000);
  const leader = () => broker.cluster.leaderIdOf("t", 3);
  expect(leader()).toBe(1);
  void broker.cluster.transferLeadership(places[3], 2);
  while (leader() === 1) await world.run(10);
  const written = await cluster.until(write({ records: new Records(broker, "anywhere") }));
  expect(written).toMatchObject(places.map(() => ({ ok: true })));
}, 30_000);

test("a list does not pass over a coordinator whose election is slow", async () => {
  const { cluster, world } = await atFirstNode({ gateway });
  for (const node of cluster.nodes) node.crash();
  await cluster.until(Promise.all(cluster.nodes.map((node) => node.start())));
  await world.run(5_000);
  for (const node of cluster.nodes) node.diskMs.append = 2_000;
  // Nobody gets as far as a coordinator, so any topic will do.
  const topic = (cluster.broker(1) as LocalBroker).internals.topics.byName("t");
  const list = () => cluster.until(askEveryCoordinator(topic, {}, "here"));
  expect(await list()).toMatchObject({ code: "coordinator_load_in_progress" });
  for (const nodeId of [2, 3]) cluster.node(nodeId).crash();
  await world.run(10_000);
  expect(await list()).toMatchObject({ code: "coordinator_not_available" });
}, 30_000);

test("lists fail beside offline coordinators, but a minority leaves that to the others", async () => {
  const cluster = await BrokerCluster.of(4);
  const broker = cluster.broker(4) as LocalBroker;
  must(await cluster.until(broker.topics.create({ name: "u", replicas: [[1]] })));
  const { topics } = broker.internals;
  // Nobody gets as far as a coordinator, so any topic will do.
  spyOn(topics, "byName").mockReturnValue(topics.byName("u"));
  const listsAfterCut = async (...nodeIds: number[]) => {
    for (const nodeId of nodeIds) cluster.network.cut(4, nodeId);
    await cluster.world.run(10_000);
    const lists = [broker.groups.list({ where: "here" }), broker.transactions.list("here")];
    return await cluster.until(Promise.all(lists));
  };
  const offline = { code: "coordinator_not_available" };
  expect(await listsAfterCut(1)).toMatchObject([offline, offline]);
  for (const nodeId of [2, 3]) expect(await listsAfterCut(nodeId)).toEqual([[], []]);
}, 30_000);

test("of two nodes neither leaves a list to the other, which leads nothing alone", async () => {
  const cluster = await BrokerCluster.of(2);
  const broker = cluster.broker(2) as LocalBroker;
  must(await cluster.until(broker.topics.create({ name: "u", replicas: [[1, 2]] })));
  const { topics } = broker.internals;
  spyOn(topics, "byName").mockReturnValue(topics.byName("u"));
  cluster.node(1).crash();
  await cluster.world.run(10_000);
  const listed = await cluster.until(broker.groups.list({ where: "here" }));
  expect(listed).toMatchObject({ code: "coordinator_not_available" });
}, 30_000);

test("a list does not pass over a coordinator beyond a broken link, which Metadata leaves out", async () => {
  const { cluster, world } = await atFirstNode({ gateway });
  const broker = cluster.broker(1) as LocalBroker;
  must(await cluster.until(broker.topics.create({ name: "u", replicas: [[3, 2, 1]] })));
  must(await cluster.until(cluster.append(1, "u", ["a"])));
  const topic = broker.internals.topics.byName("u");
  const list = () => cluster.until(askEveryCoordinator(topic, {}, "here"));
  cluster.network.cut(1, 3);
  await world.run(4_000);
  expect(await list()).toMatchObject({ code: "coordinator_load_in_progress" });
  await cluster.eventually("a handover", () => cluster.leaderOf("u") === cluster.node(2));
  await world.run(1_000);
  expect(await list()).toEqual([]);
}, 30_000);

test("a list seeks the successor of a dead coordinator, also without a replica", async () => {
  const { cluster, world } = await atFirstNode({ gateway });
  await cluster.join();
  const broker = cluster.broker(1) as LocalBroker;
  must(await cluster.until(broker.topics.create({ name: "u", replicas: [[3, 2, 4]] })));
  must(await cluster.until(cluster.append(1, "u", ["a"])));
  cluster.node(3).crash();
  await world.run(5_000);
  const topic = broker.internals.topics.byName("u");
  expect(await cluster.until(askEveryCoordinator(topic, {}, "here"))).toEqual([]);
}, 30_000);

test("a list waits for the election that it causes, also without a replica", async () => {
  const { cluster, world } = await atFirstNode({ gateway });
  must(await cluster.until(cluster.broker(1).topics.create({ name: "u", replicas: [[2, 3]] })));
  await world.run(3_000);
  for (const node of cluster.nodes) node.crash();
  await cluster.until(Promise.all(cluster.nodes.map((node) => node.start())));
  await world.run(5_000);
  for (const node of cluster.nodes) node.diskMs.append = 550;
  const topic = (cluster.broker(1) as LocalBroker).internals.topics.byName("u");
  expect(topic?.partitions).toBe(1);
  expect(await cluster.until(askEveryCoordinator(topic, {}, "here"))).toEqual([]);
}, 30_000);

test("elections and moves at a gateway go by the real replicas", async () => {
  const { cluster, world, services } = await atFirstNode({ gateway });
  const topics = [{ name: "t", partitions: [{ partitionIndex: 1, replicas: [1, 2] }] }];
  const request = { allowReplicationFactorChange: false, topics };
  const moving = ask(services, { name: "AlterPartitionReassignments", version: 1, request });
  expect(await cluster.until(moving)).toMatchObject({
    responses: [{ partitions: [{ errorCode: 0 }] }],
  });
  const logId = `${services.broker.topics.named("t")!.topicId}/3`;
  const replica = [...cluster.node(1).host.led()].find((one) => one.logId === logId)!;
  must(await cluster.until(replica.transferLeadership(2)));
  await world.run(200);
  const all = { electionType: 0, topicPartitions: null };
  await cluster.until(ask(services, { name: "ElectLeaders", version: 2, request: all }));
  await world.run(200);
  expect(cluster.leaderOf("t", 3)?.nodeId).toBe(1);
}, 30_000);

test("during a move the former replica is shown, and the new one is not in sync", async () => {
  const { cluster, world, services } = await atFirstNode({ advertise: gateway });
  const { broker } = services;
  must(await cluster.until(broker.topics.delete("t")));
  const moves = [
    { topic: "a", partition: 0, from: [1], nodes: [3] },
    { topic: "b", partition: 0, from: [1, 2], nodes: [3, 2] },
    { topic: "c", partition: 0, from: [1, 2], nodes: [1, 2, 3] },
  ];
  for (const { topic, from } of moves)
    must(await cluster.until(broker.topics.create({ name: topic, replicas: [from] })));
  const appends = moves.map((place) => ({ ...place, batch: batchOf("a") }));
  await cluster.until(services.records.produce({ acks: "all", timeoutMs: 30_000, appends }));
  const shown = (name: string) =>
    cluster.until(ask(services, { name, version: 4, request: { topics: null } }));
  cluster.node(3).diskMs.append = 400;
  await cluster.until(broker.cluster.reassign(moves));
  const during = [
    { replicaNodes: [3, 1], isrNodes: [1] },
    { replicaNodes: [3, 2, 1], isrNodes: [2, 1] },
    { replicaNodes: [1, 2, 3], isrNodes: [1, 2] },
  ];
  const names = moves.map(({ topic: name }) => ({ name }));
  expect(await shown("Metadata")).toMatchObject({
    topics: during.map((one) => ({ partitions: [one] })),
  });
  expect(await shown("DescribeLogDirs")).toMatchObject({ results: [{ topics: names }] });
  await world.run(30_000);
  expect(await shown("Metadata")).toMatchObject({
    topics: moves.map(({ nodes }) => ({ partitions: [{ replicaNodes: nodes, isrNodes: nodes }] })),
  });
}, 30_000);

test.each([
  { from: [3], nodes: [2] },
  { from: [3], nodes: [3, 1, 2] },
  { from: [3, 2], nodes: [1, 2] },
])("an offline partition stays without a leader during a move: %j", async ({ from, nodes }) => {
  const { cluster, world, services } = await atFirstNode({ advertise: gateway });
  const { broker } = services;
  must(await cluster.until(broker.topics.delete("t")));
  must(await cluster.until(broker.topics.create({ name: "u", replicas: [from] })));
  must(await cluster.until(cluster.append(1, "u", ["a"])));
  const leader = async () => {
    // A node asks its peers behind its answer.
    for (let asked = 0; asked < 15; asked += 1) {
      services.leaders("u");
      await world.run(1_000);
    }
    return services.leaders("u")[0].leader;
  };
  cluster.node(3).crash();
  expect(await leader()).toBeNull();
  await cluster.until(broker.cluster.reassign([{ topic: "u", partition: 0, nodes }]));
  expect(services.leaders("u")).toMatchObject([{ replicas: nodes }]);
  expect(await leader()).toBeNull();
  await cluster.until(cluster.node(3).start());
  expect(await leader()).toBeOneOf([...nodes]);
});

test("after a restart of all nodes, a client that names a topic comes to hear epochs", async () => {
  const ways = { advertise: { host: "one.example", port: 9092 } };
  const { cluster, world, services: before } = await atFirstNode(ways);
  for (const node of cluster.nodes) node.crash();
  await cluster.until(Promise.all(cluster.nodes.map((node) => node.start())));
  await world.run(5_000);
  const [broker, { security }] = [cluster.broker(1), before];
  const addresses = new Addresses(broker, ways);
  const services = new Services({ broker, addresses, security, world, settings: {}, logDir: "" });
  const hasEpochAfter = async (topics: object | null) => {
    await cluster.until(ask(services, { name: "Metadata", version: 9, request: { topics } }));
    await world.run(2_000);
    return services.leaders("t").map(({ leaderEpoch }) => leaderEpoch > 0);
  };
  expect(await hasEpochAfter(null)).not.toContain(true);
  // The third has no replica here; clients ask the nodes in turn.
  expect(await hasEpochAfter([{ name: "t" }])).toEqual([true, true, false, true]);
}, 30_000);

/** `count` topics of one partition, in one request. */
function createMany(services: Services, count: number, brokerIds?: readonly number[]) {
  const topics = Array.from({ length: count }, (_, at) => ({
    name: `many-${at}`,
    numPartitions: -1,
    replicationFactor: brokerIds === undefined ? 2 : -1,
    assignments: brokerIds === undefined ? [] : [{ partitionIndex: 0, brokerIds }],
    configs: [],
  }));
  const made = ask(services, { name: "CreateTopics", version: 7, request: { topics } });
  return made.then(() => topics.map(({ name }) => name));
}

test("topics that are created together are spread over the nodes", async () => {
  const { cluster, services } = await atFirstNode({ gateway });
  await cluster.until(createMany(services, 5));
  const loads = [1, 2, 3].map((nodeId) => cluster.node(1).broker.controller.state.load(nodeId));
  expect(loads).toEqual(loads.map(() => ({ replicas: 6, leads: 3 })));
}, 30_000);

test("moves of many topics wait for no other partition, and once for the controller", async () => {
  const { cluster, world, services } = await atFirstNode({ gateway });
  const many = await cluster.until(createMany(services, 3, [1, 2]));
  const move = async (names: string[], nodes: number[] | null, errorCode = 0) => {
    const partitions = [{ partitionIndex: 0, replicas: nodes }];
    const request = { topics: names.map((name) => ({ name, partitions })) };
    const began = world.monotonic();
    const moving = ask(services, { name: "AlterPartitionReassignments", version: 1, request });
    expect(await cluster.until(moving)).toMatchObject({
      responses: names.map((name) => ({ name, partitions: [{ errorCode }] })),
    });
    return world.monotonic() - began;
  };
  cluster.node(3).diskMs.append = 60_000;
  await move(many, [1, 3]);
  cluster.node(3).crash();
  await move(["t"], [1, 2]);
  await world.run(10_000);
  expect(await move(many, null)).toBeLessThan(1_000);
  cluster.node(2).crash();
  expect(await move(many, [2, 1], 7)).toBeLessThan(4_000);
}, 30_000);

test("DescribeLogDirs tells how much of a new replica is there, not the leader's size", async () => {
  const { cluster, world, services } = await atFirstNode({ advertise: gateway });
  const place = { topic: "u", partition: 0 };
  must(await cluster.until(cluster.broker(3).topics.create({ name: "u", replicas: [[3]] })));
  const appends = [{ ...place, batch: batchOf("a") }];
  await cluster.until(
    cluster.broker(3).records.produce({ trusted: false, acks: "all", timeoutMs: 30_000, appends }),
  );
  const request = { topics: [{ topic: "u", partitions: [0] }] };
  const expectSize = async (partitionSize: number) => {
    const told = await cluster.until(
      ask(services, { name: "DescribeLogDirs", version: 1, request }),
    );
    expect(told).toMatchObject({ results: [{ topics: [{ partitions: [{ partitionSize }] }] }] });
  };
  const [{ bytes }] = (await cluster
    .broker(3)
    .topics.describePartitions("u")) as PartitionDescription[];
  expect(bytes).toBeGreaterThan(0);
  cluster.node(1).diskMs.append = 400;
  await cluster.until(services.broker.cluster.reassign([{ ...place, nodes: [1] }]));
  await expectSize(0);
  await world.run(30_000);
  await expectSize(bytes);
}, 30_000);

test("DescribeLogDirs waits for no partition that lies elsewhere", async () => {
  const { cluster, world, services } = await atFirstNode({ advertise: gateway });
  await cluster.until(services.broker.topics.create({ name: "u", replicas: [[3], [1]] }));
  cluster.node(3).crash();
  const began = world.monotonic();
  const request = { topics: [{ topic: "u", partitions: [0, 1] }] };
  const told = await cluster.until(ask(services, { name: "DescribeLogDirs", version: 1, request }));
  expect(told).toMatchObject({ results: [{ topics: [{ partitions: [{ partitionIndex: 1 }] }] }] });
  expect(world.monotonic() - began).toBeLessThan(1_000);
}, 30_000);

test("a node whose disk has failed names another one as the controller", async () => {
  const { cluster, world, services } = await atFirstNode({ advertise: gateway });
  // Node 2 does not speak Kafka.
  const nodes = services.broker.cluster.nodes();
  spyOn(services.broker.cluster, "nodes").mockReturnValue(
    nodes.map((one) => ({ ...one, kafka: one.nodeId === 2 ? null : "kafka.example:9092" })),
  );
  const told = () =>
    cluster.until(
      Promise.all([
        ask(services, { name: "Metadata", version: 12, request: { topics: [] } }),
        ask(services, { name: "DescribeCluster", version: 1, request: { endpointType: 1 } }),
      ]),
    );
  expect(await told()).toMatchObject([{ controllerId: 1 }, { controllerId: 1 }]);
  cluster.node(1).store.disk.failNext("append", "storage_failed");
  void cluster.broker(2).topics.create({ name: "u" });
  await world.run(5_000);
  expect(await told()).toMatchObject([{ controllerId: 3 }, { controllerId: 3 }]);
}, 30_000);

test("DescribeCluster names a node that is down as fenced, if it is asked to", async () => {
  const { cluster, services } = await atFirstNode({ advertise: gateway });
  const nodes = services.broker.cluster.nodes();
  spyOn(services.broker.cluster, "nodes").mockReturnValue(
    nodes.map((one) => ({ ...one, kafka: "k:9092", state: one.nodeId === 2 ? "down" : "up" })),
  );
  const told = (includeFencedBrokers: boolean) => {
    const request = { endpointType: 1, includeFencedBrokers };
    return cluster.until(ask(services, { name: "DescribeCluster", version: 2, request }));
  };
  expect(await told(false)).toMatchObject({ brokers: [{ brokerId: 1 }, { brokerId: 3 }] });
  expect(await told(true)).toMatchObject({
    brokers: [{ isFenced: false }, { brokerId: 2, isFenced: true }, { isFenced: false }],
  });
});

test("DescribeQuorum does not say that a dead voter has just fetched", async () => {
  const { cluster, world, services } = await atFirstNode({ gateway });
  cluster.node(3).crash();
  await world.run(10_000);
  const topics = [{ topicName: "__cluster_metadata", partitions: [{ partitionIndex: 0 }] }];
  const asked = ask(services, { name: "DescribeQuorum", version: 1, request: { topics } });
  const fresh = { lastCaughtUpTimestamp: expect.closeTo(world.now(), -4) };
  const dead = { replicaId: 3, lastFetchTimestamp: -1, lastCaughtUpTimestamp: -1 };
  expect(await cluster.until(asked)).toMatchObject({
    topics: [{ partitions: [{ currentVoters: [fresh, fresh, dead] }] }],
  });
});
