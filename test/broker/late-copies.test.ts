// A request is held up between two nodes. Its client hears "unknown", repeats it at another node and goes on; then it arrives.

import { expect, spyOn, test } from "bun:test";
import { anonymous } from "../../src/authorize.ts";
import { transactionsTopic } from "../../src/broker/coordinators.ts";
import { table } from "../../src/cluster/security-state.ts";
import { Fault } from "../../src/errors.ts";
import { addAcls, findAcls, removeAcls, type Acl } from "../../src/security/acls.ts";
import { alterUser, credentialsOfUser } from "../../src/security/scram-users.ts";
import { credentialOf } from "../../src/security/scram.ts";
import { Security } from "../../src/security/security.ts";
import { clusterStore } from "../../src/security/store.ts";
import { commitOf, fetchOffset, topic, Writer } from "../transactions/writer.ts";
import { BrokerCluster } from "./broker-cluster.ts";
import { must } from "./harness.ts";

/** Holds up the first call of `ask` whose verb or kind is `name`. Returns what lets it arrive. */
async function holdUp(
  cluster: BrokerCluster,
  { gateway, name }: { readonly gateway: number; readonly name: string },
  ask: () => Promise<object>,
): Promise<() => Promise<unknown>> {
  const { calls } = cluster.node(gateway).broker.internals;
  const call = calls.call.bind(calls);
  let held: Parameters<typeof call>[0] | undefined;
  using _ = spyOn(calls, "call").mockImplementation((request) => {
    const head = request.head as { request?: { kind: string } } | null;
    if ((head?.request?.kind ?? request.verb) !== name) return call(request);
    held ??= request;
    return Promise.reject(new Fault("node_unreachable", "Silent", { sideEffects: "unknown" }));
  });
  expect(await cluster.until(ask())).toMatchObject({ ok: false, sideEffects: "unknown" });
  return () => cluster.until(call(held!));
}

async function aroundController() {
  const cluster = await BrokerCluster.of(3);
  const leader = cluster.nodes.find(({ broker }) => broker.controller.leads)!.nodeId;
  const gateway = (leader % 3) + 1;
  const [here, there] = [leader, gateway].map((nodeId) => {
    const { controller } = cluster.node(nodeId).broker;
    return new Security({ world: cluster.world, store: clusterStore({ controller, calls: null }) });
  });
  return { cluster, leader, here, there, way: { gateway, name: "controller-submit" } };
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

test.each(["nothing", "a new term", "many other rows"])(
  "a late ACL does not bring back a right, behind %s",
  async (between) => {
    const { cluster, leader, here, there, way } = await aroundController();
    const arrive = await holdUp(cluster, way, () => addAcls(there, anonymous, [acl]));
    must(await cluster.until(addAcls(here, anonymous, [acl])));
    must(await cluster.until(removeAcls(here, anonymous, [acl])));
    const others = Array.from({ length: 1_500 }, (_, at) => ({ ...acl, name: `other-${at}` }));
    if (between === "many other rows") must(await cluster.until(addAcls(here, anonymous, others)));
    const turns = [leader, way.gateway];
    for (const [at, nodeId] of between === "a new term" ? turns.entries() : []) {
      const { replica } = cluster.node(nodeId).broker.controller;
      must(await cluster.until(replica.transferLeadership(turns[1 - at])));
      await cluster.world.run(1_000);
    }
    await arrive();
    expect(findAcls(here, acl)).toEqual([]);
  },
  30_000,
);

test("all nodes may change one row at once", async () => {
  const { cluster, here, there } = await aroundController();
  const adding = Array.from({ length: 200 }, (_, at) =>
    addAcls(at % 10 === 0 ? here : there, anonymous, [acl]),
  );
  for (const added of await cluster.until(Promise.all(adding))) must(added);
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

test("a late deletion of all records takes none that were written behind its repeat", async () => {
  const { cluster, broker, writer } = await withWriter(2);
  must(await writer.send("old"));
  const gateway = (cluster.leaderOf(topic)!.nodeId % 3) + 1;
  const purge = (nodeId: number) => cluster.broker(nodeId).records.deleteRecords(topic, 0, -1);
  const arrive = await holdUp(cluster, { gateway, name: "delete-records" }, () => purge(gateway));
  must(await cluster.until(purge((gateway % 3) + 1)));
  must(await writer.send("new"));
  await arrive();
  expect(
    await cluster.until(Promise.resolve(broker.records.currentBounds(topic, [0]))),
  ).toMatchObject([{ logStartOffset: 1, highWatermark: 2 }]);
}, 30_000);

test.each([1, 2] as const)(
  "a late TxnOffsetCommit of version %d does not replace a later one of its transaction",
  async (version) => {
    const { cluster, broker, writer, of } = await withWriter(version);
    const { nodeId } = must(await cluster.until(broker.groups.coordinatorOf("g")));
    const gateway = (nodeId % 3) + 1;
    const { transactions } = cluster.broker(gateway);
    must(await writer.add({ groupId: "g" }));
    const arrive = await holdUp(cluster, { gateway, name: "commitOffsets" }, () =>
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

test("who renews a delegation token steadily does not keep another node from removing it", async () => {
  const { cluster, here, there } = await aroundController();
  cluster.network.roundTripMs = 20;
  const tokens = table<number>("delegationTokens");
  must(await cluster.until(here.change([tokens.put("stolen", 0)])));
  const removing = there.change([tokens.remove("stolen")]);
  for (let n = 0; n < 200; n++) {
    void here.change([tokens.replace("stolen", n, n + 1)]);
    await cluster.world.run(5);
  }
  expect(here.rows(tokens).has("stolen")).toBe(false);
  must(await cluster.until(removing));
}, 30_000);
