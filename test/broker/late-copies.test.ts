// A request is held up between two nodes. Its client gives up, repeats it at another node and goes on; then it arrives.

import { expect, spyOn, test } from "bun:test";
import { anonymous } from "../../src/authorize.ts";
import {
  partitionOfKey,
  shareStateTopic,
  transactionsTopic,
} from "../../src/broker/coordinators.ts";
import { verbs } from "../../src/broker/partition-verbs.ts";
import { refusalOf } from "../../src/errors.ts";
import type { GroupRequest } from "../../src/groups/requests.ts";
import { localPort } from "../../src/journal/worker-port.ts";
import { forNobody, onBehalfOf } from "../../src/leaving.ts";
import { FormatVerbs } from "../../src/registry/format-verbs.ts";
import { addAcls, findAcls, removeAcls, type Acl } from "../../src/security/acls.ts";
import { alterUser, credentialsOfUser } from "../../src/security/scram-users.ts";
import { credentialOf } from "../../src/security/scram.ts";
import { Security } from "../../src/security/security.ts";
import { clusterStore } from "../../src/security/store.ts";
import { createDoor } from "../edge/web-door.ts";
import { recordOf } from "../registry/client.ts";
import { loadShares } from "../shares/queue.ts";
import { commitOf, fetchOffset, topic, Writer } from "../transactions/writer.ts";
import { BrokerCluster, BrokerNode } from "./broker-cluster.ts";
import { must } from "./harness.ts";
import { holdUp, wayTo } from "./hold-up.ts";

const staying = { signal: new AbortController().signal, graceEnd: 0 };

async function aroundController() {
  const cluster = await BrokerCluster.of(3);
  const leader = cluster.nodes.find(({ broker }) => broker.controller.leads)!.nodeId;
  const gateway = (leader % 3) + 1;
  const [here, there] = [leader, gateway].map((nodeId) => {
    const { controller } = cluster.node(nodeId).broker;
    return new Security({ world: cluster.world, store: clusterStore({ controller, calls: null }) });
  });
  // Else the first call would only learn the leader's clock.
  must(await cluster.until(cluster.broker(gateway).topics.create({ name: "first" })));
  return { cluster, leader, here, there, way: { gateway, leader } };
}

const acl: Acl = {
  principal: "User:ann",
  host: "*",
  operation: "read",
  permission: "allow",
  resourceType: "topic",
  patternType: "literal",
  name: topic,
};

test("a late ACL does not bring back a right", async () => {
  const { cluster, here, there, way } = await aroundController();
  const arrive = await holdUp(cluster, way, () => addAcls(there, anonymous, [acl]));
  must(await cluster.until(addAcls(here, anonymous, [acl])));
  must(await cluster.until(removeAcls(here, anonymous, [acl])));
  await arrive();
  expect(findAcls(here, acl)).toEqual([]);
}, 30_000);

function setPassword(security: Security, salt: string) {
  const how = { mechanism: "SCRAM-SHA-256", iterations: 4_096, salt } as const;
  const put = [credentialOf(new Uint8Array(32), how)];
  return alterUser(security, anonymous, { name: "ann", put, remove: [] });
}

test("a late password does not replace the next one", async () => {
  const { cluster, here, there, way } = await aroundController();
  const arrive = await holdUp(cluster, way, () => setPassword(there, "b2xk"));
  for (const salt of ["b2xk", "bmV3"]) must(await cluster.until(setPassword(here, salt)));
  await arrive();
  expect(credentialsOfUser(here, "ann")).toMatchObject([{ salt: "bmV3" }]);
}, 30_000);

test("a late config does not come back after it was set and reset", async () => {
  const { cluster, leader, way } = await aroundController();
  const { topics, controller } = cluster.node(leader).broker;
  const { topicId } = must(await cluster.until(topics.create({ name: topic })));
  const set = (nodeId: number, value: string | null) =>
    cluster.broker(nodeId).topics.alterConfigs(topic, { "retention.ms": value });
  const arrive = await holdUp(cluster, way, () => set(way.gateway, "1000"));
  for (const value of ["1000", null]) must(await cluster.until(set(leader, value)));
  await arrive();
  expect(controller.state.topicById(topicId)!.configs).toEqual({});
}, 30_000);

test("a late creation does not bring back a deleted topic", async () => {
  const { cluster, leader, way } = await aroundController();
  const create = (nodeId: number) => cluster.broker(nodeId).topics.create({ name: topic });
  const arrive = await holdUp(cluster, way, () => create(way.gateway));
  must(await cluster.until(create(leader)));
  must(await cluster.until(cluster.broker(leader).topics.delete(topic)));
  await cluster.world.run(2_000);
  await arrive();
  expect(cluster.broker(leader).topics.named(topic)).toBeNull();
}, 30_000);

async function withWriter(version: 1 | 2) {
  const cluster = await BrokerCluster.of(3);
  const broker = cluster.broker(1);
  must(await cluster.until(broker.topics.create({ name: topic })));
  const { nodeId } = must(await cluster.until(broker.transactions.coordinatorOf("k")));
  const of = { transactionalId: "k", version };
  const writer = new Writer((ask) => cluster.until(ask(cluster.broker(nodeId))), of);
  must(await writer.init());
  return { cluster, broker, writer, of };
}

async function wayToGroup(cluster: BrokerCluster) {
  const { nodeId } = must(await cluster.until(cluster.broker(1).groups.coordinatorOf("g")));
  return await wayTo(nodeId, (gateway) => cluster.until(fetchOffset(cluster.broker(gateway), "g")));
}

test("a late deletion of all records takes none that were written behind its repeat, even within its second", async () => {
  const { cluster, broker, writer } = await withWriter(2);
  const purge = (nodeId: number) => cluster.broker(nodeId).records.deleteRecords(topic, 0, -1);
  must(await writer.send("old"));
  const way = await wayTo(cluster.leaderOf(topic)!.nodeId, (at) => cluster.until(purge(at)));
  const arrive = await holdUp(cluster, { ...way, heldMs: 100 }, () => purge(way.gateway));
  must(await cluster.until(purge(way.leader)));
  must(await cluster.until(cluster.append(way.leader, topic, ["new"])));
  await arrive();
  expect(
    await cluster.until(Promise.resolve(broker.records.currentBounds(topic, [0]))),
  ).toMatchObject([{ logStartOffset: 1, highWatermark: 2 }]);
}, 30_000);

const commit = (offset: number) => ({ kind: "commitOffsets", ...commitOf("g", offset) }) as const;

test.each([
  ["commit", commit(1)],
  ["deletion of the group", { kind: "deleteGroup", groupId: "g" }],
  ["deletion of offsets", { kind: "deleteOffsets", groupId: "g", topics: [] }],
] as const)(
  "a late %s does not undo a later commit",
  async (_, late) => {
    const { cluster, broker } = await withWriter(2);
    const way = await wayToGroup(cluster);
    const { topicId } = broker.topics.named(topic)!;
    const ask = (nodeId: number, request: GroupRequest) =>
      cluster.broker(nodeId).groups.ask(request, { where: "anywhere" });
    const topics = [{ topic, topicId, partitions: [0] }];
    const request = late.kind === "deleteOffsets" ? { ...late, topics } : late;
    const arrive = await holdUp(cluster, way, () => ask(way.gateway, request));
    must(await cluster.until(ask(way.leader, commit(2))));
    await arrive();
    expect(await cluster.until(fetchOffset(broker, "g"))).toMatchObject({ offset: 2 });
  },
  30_000,
);

test.each([1, 2] as const)(
  "a late TxnOffsetCommit of version %d does not replace a later one of its transaction, even within its second",
  async (version) => {
    const { cluster, broker, writer, of } = await withWriter(version);
    const way = await wayToGroup(cluster);
    must(await writer.add({ groupId: "g" }));
    const { transactions } = cluster.broker(way.gateway);
    const arrive = await holdUp(cluster, { ...way, heldMs: 100 }, () =>
      transactions.commitOffsets({ ...of, ...writer.producer }, commitOf("g", 1)),
    );
    for (const offset of [1, 2]) must(await writer.commitOffset("g", offset));
    await arrive();
    must(await writer.end("commit"));
    await cluster.world.run(1_000);
    expect(await cluster.until(fetchOffset(broker, "g"))).toMatchObject({ offset: 2 });
  },
  30_000,
);

test.each([1, 2] as const)(
  "TxnOffsetCommit of version %d goes on at a coordinator whose clock is behind the last one's",
  async (version) => {
    const { cluster, broker, writer } = await withWriter(version);
    for (const aheadMs of [3_600_000, 0]) {
      for (const node of cluster.nodes) node.clockAheadMs = aheadMs;
      await cluster.world.run(5_000);
      must(await cluster.until(broker.transactions.describe("k")));
    }
    must(await writer.commitOffset("g", 1));
    must(await writer.end("commit"));
    const { nodeId } = must(await cluster.until(broker.transactions.coordinatorOf("k")));
    const { topicId } = broker.topics.named(transactionsTopic)!;
    for (const replica of Array.from(cluster.node(nodeId).host.led()))
      if (replica.logId.startsWith(topicId))
        must(await cluster.until(replica.transferLeadership((nodeId % 3) + 1)));
    await cluster.world.run(1_000);
    must(await writer.commitOffset("g", 2));
  },
  30_000,
);

function groupDoors({ nodes, world }: BrokerCluster) {
  const doors = nodes.map(({ broker, slabs }) => createDoor({ broker, slabs, world }));
  return async (nodeId: number, verb: string, body: object, signal?: AbortSignal) => {
    const headers = { "content-type": "application/json" };
    const request = { method: "POST", headers, body: JSON.stringify(body), signal };
    const answer = await doors[nodeId - 1].fetch(
      new Request(`http://localhost/v1/groups/g/${verb}`, request),
    );
    return (await answer.json()) as { token: string };
  };
}

test("a join whose answer is lost between nodes leaves no member when its client has hung up", async () => {
  const { cluster, broker } = await withWriter(2);
  const { gateway, leader } = await wayToGroup(cluster);
  const run = verbs.coordinate.run.bind(verbs.coordinate);
  using spy = spyOn(verbs.coordinate, "run");
  spy.mockImplementationOnce((...call) => {
    cluster.network.reset(leader, gateway);
    return run(...call);
  });
  const connection = new AbortController();
  void groupDoors(cluster)(gateway, "poll", { topics: [topic], waitMs: 5_000 }, connection.signal);
  await cluster.world.run(800);
  connection.abort();
  await cluster.world.run(3_000);
  const describing = broker.groups.ask(
    { kind: "describeGroup", groupId: "g" },
    { where: "anywhere" },
  );
  expect(await cluster.until(describing)).toMatchObject({ members: [] });
}, 30_000);

test("a late poll does not release a partition that its repeat has handed out", async () => {
  const { cluster } = await withWriter(2);
  const way = await wayToGroup(cluster);
  const ask = groupDoors(cluster);
  const here = (verb: string, body: object) => cluster.until(ask(way.leader, verb, body));
  must(await cluster.until(cluster.broker(1).topics.create({ name: "u", partitions: 2 })));
  const { token } = await here("poll", { topics: ["u"] });
  const arrive = await holdUp(cluster, way, (signal) =>
    forNobody(() => ask(way.gateway, "poll", { token }, signal)),
  );
  await here("poll", { token });
  const second = await here("join", { topics: ["u"] });
  await arrive();
  expect(await here("poll", { token: second.token })).toMatchObject({ assignment: [] });
}, 30_000);

test("a late InitProducerId does not fence the producer that has repeated it", async () => {
  const { cluster, broker, writer, of } = await withWriter(2);
  const { nodeId } = must(await cluster.until(broker.transactions.coordinatorOf("k")));
  const at = (gateway: number) => cluster.broker(gateway);
  const way = await wayTo(nodeId, (one) => cluster.until(at(one).transactions.describe("k")));
  const late = new Writer((ask) => ask(at(way.gateway)), of);
  const arrive = await holdUp(cluster, way, () => late.init());
  must(await writer.init());
  await arrive();
  must(await writer.send("new"));
}, 30_000);

test("a creation that was answered with region_cut_off is not tried again", async () => {
  const regions = ["eu", "us", "ap"];
  const cluster = await BrokerCluster.of(3, { regions, roundTripMs: 20 });
  const { world, network } = cluster;
  await world.run(5_000);
  const leader = cluster.leading("controller")!.nodeId;
  const gateway = (leader % 3) + 1;
  const { calls } = cluster.node(gateway).broker.internals;
  const call = calls.call.bind(calls);
  using spy = spyOn(calls, "call").mockImplementation((request) => {
    if (request.expires === true) network.cutOff(regions[gateway - 1]);
    return call(request);
  });
  const creating = onBehalfOf(staying, () =>
    cluster.broker(gateway).topics.create({ name: topic }),
  );
  expect(await cluster.until(creating)).toMatchObject({ code: "region_cut_off" });
  spy.mockRestore();
  await world.run(2_000);
  network.heal();
  await world.run(15_000);
  expect(cluster.broker(leader).topics.named(topic)).toBeNull();
}, 30_000);

test("a leader that is cut off drops a subject's deletion that it has taken", async () => {
  await import("../../src/broker/registry/registry.ts");
  BrokerNode.formats = { ...localPort(new FormatVerbs()), terminate: () => undefined };
  const cluster = await BrokerCluster.of(3);
  const at = (nodeId: number) => cluster.until(cluster.node(nodeId).broker.schemas());
  const register = async (nodeId: number, field: string) => {
    const submission = { subject: "s", schema: recordOf(field), edits: [], normalize: false };
    await cluster.until((await at(nodeId)).change("register", submission));
  };
  const remove = async (nodeId: number) =>
    await cluster.until(
      (await at(nodeId)).change("deleteSubject", { subject: "s", permanent: false }),
    );
  for (const nodeId of [1, 2, 3]) await register(nodeId, "a");
  const leader = cluster.leaderOf("_schemas")!.nodeId;
  const [gateway, third] = [(leader % 3) + 1, ((leader + 1) % 3) + 1];
  const registry = await at(leader);
  const answer = registry.answer.bind(registry);
  spyOn(registry, "answer").mockImplementationOnce((call) => {
    cluster.network.isolate(leader);
    return answer(call);
  });
  expect(await remove(gateway).catch(refusalOf)).toMatchObject({ sideEffects: "unknown" });
  await cluster.world.run(1_000);
  await remove(third);
  await register(third, "b");
  cluster.network.heal();
  await cluster.world.run(15_000);
  expect((await cluster.until((await at(third)).current())).live("s")).toMatchObject([
    { version: 2 },
  ]);
}, 30_000);

test("a share group's deletion whose client has left does not take the offsets of its successor", async () => {
  await loadShares();
  const cluster = await BrokerCluster.of(3);
  const { world, network } = cluster;
  must(await cluster.until(cluster.broker(1).topics.create({ name: topic })));
  const lease = async (nodeId: number) => {
    const shares = await cluster.broker(nodeId).shares();
    const wanted = { groupId: "q", topics: [topic], maxRecords: 10, maxBytes: 1e6, waitMs: 300 };
    return must(await cluster.until(shares.lease({ ...wanted, from: "latest" }))).records;
  };
  for (const nodeId of [1, 2, 3]) await lease(nodeId);
  const { nodeId: first } = must(await cluster.until(cluster.broker(1).groups.coordinatorOf("q")));
  const [keeper, third] = [(first % 3) + 1, ((first + 1) % 3) + 1];
  const states = cluster.node(1).broker.internals.topics.byName(shareStateTopic)!;
  const state = states.log(partitionOfKey(states, "q"))!;
  const leaders = {
    [state.logId]: keeper,
    [`${cluster.broker(1).topics.named(topic)!.topicId}/0`]: third,
    controller: third,
  };
  for (const [logId, to] of Object.entries(leaders)) {
    const at = cluster.leading(logId)!;
    if (at.nodeId !== to) must(await cluster.until(at.host.replica(logId)!.transferLeadership(to)));
  }
  await world.run(1_000);
  network.cut(first, keeper);
  await world.run(1_500);
  const remove = (nodeId: number) =>
    cluster.broker(nodeId).groups.ask({ kind: "deleteGroup", groupId: "q" }, { where: "anywhere" });
  const connection = new AbortController();
  void onBehalfOf({ signal: connection.signal, graceEnd: 0 }, () => remove(first));
  await world.run(1_500);
  connection.abort();
  await cluster.until(remove(third));
  await lease(third);
  must(await cluster.until(cluster.append(third, topic, ["job"])));
  network.heal();
  await world.run(5_000);
  expect(await lease(third)).toHaveLength(1);
}, 30_000);
