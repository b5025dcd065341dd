// A request is held up between two nodes. Its client gives up, repeats it at another node and goes on; then it arrives.

import { expect, spyOn, test } from "bun:test";
import { anonymous } from "../../src/authorize.ts";
import type { GroupRequest } from "../../src/groups/requests.ts";
import { forNobody, onBehalfOf } from "../../src/leaving.ts";
import { addAcls, findAcls, removeAcls, type Acl } from "../../src/security/acls.ts";
import { alterUser, credentialsOfUser } from "../../src/security/scram-users.ts";
import { credentialOf } from "../../src/security/scram.ts";
import { Security } from "../../src/security/security.ts";
import { clusterStore } from "../../src/security/store.ts";
import { createDoor } from "../edge/web-door.ts";
import { commitOf, fetchOffset, topic, Writer } from "../transactions/writer.ts";
import { BrokerCluster } from "./broker-cluster.ts";
import { must } from "./harness.ts";

/** Holds up all that the gateway sends to the leader, from its first change on until the client has hung up. Returns what lets it arrive. */
async function holdUp(
  cluster: BrokerCluster,
  { gateway, leader }: { readonly gateway: number; readonly leader: number },
  ask: (signal: AbortSignal) => Promise<object>,
): Promise<() => Promise<void>> {
  const connection = new AbortController();
  const { world, network } = cluster;
  const { calls } = cluster.node(gateway).broker.internals;
  const call = calls.call.bind(calls);
  using _ = spyOn(calls, "call").mockImplementation((request) => {
    if (request.mayUndo === true) network.clog(gateway, leader);
    return call(request);
  });
  const { signal } = connection;
  void onBehalfOf({ signal, graceEnd: 0 }, () => ask(signal));
  await world.run(1_000);
  expect(network.faults(gateway, leader).clogged).toBe(true);
  connection.abort();
  return async () => {
    network.unclog(gateway, leader);
    await world.run(2_000);
  };
}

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

/** To `leader` from another node that has just had an answer from there. */
async function wayTo(leader: number, ask: (gateway: number) => Promise<unknown>) {
  const gateway = (leader % 3) + 1;
  await ask(gateway);
  return { gateway, leader };
}

async function wayToGroup(cluster: BrokerCluster) {
  const { nodeId } = must(await cluster.until(cluster.broker(1).groups.coordinatorOf("g")));
  return await wayTo(nodeId, (gateway) => cluster.until(fetchOffset(cluster.broker(gateway), "g")));
}

test("a late deletion of all records takes none that were written behind its repeat", async () => {
  const { cluster, broker, writer } = await withWriter(2);
  const purge = (nodeId: number) => cluster.broker(nodeId).records.deleteRecords(topic, 0, -1);
  must(await writer.send("old"));
  const way = await wayTo(cluster.leaderOf(topic)!.nodeId, (at) => cluster.until(purge(at)));
  const arrive = await holdUp(cluster, way, () => purge(way.gateway));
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
  "a late TxnOffsetCommit of version %d does not replace a later one of its transaction",
  async (version) => {
    const { cluster, broker, writer, of } = await withWriter(version);
    const way = await wayToGroup(cluster);
    must(await writer.add({ groupId: "g" }));
    const { transactions } = cluster.broker(way.gateway);
    const arrive = await holdUp(cluster, way, () =>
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

test("a late poll does not release a partition that its repeat has handed out", async () => {
  const { cluster } = await withWriter(2);
  const way = await wayToGroup(cluster);
  const ask = async (nodeId: number, verb: string, body: object, signal?: AbortSignal) => {
    const { broker, slabs } = cluster.node(nodeId);
    const headers = { "content-type": "application/json" };
    const request = { method: "POST", headers, body: JSON.stringify(body), signal };
    const door = createDoor({ broker, slabs, world: cluster.world });
    const answer = await door.fetch(new Request(`http://localhost/v1/groups/g/${verb}`, request));
    return (await answer.json()) as { token: string; records: unknown[] };
  };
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
