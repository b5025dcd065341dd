// What a source tells of its clients while a coordinator is deposed or a node lags, and does not know it yet.

import { expect, setDefaultTimeout, test } from "bun:test";
import { anonymous } from "../../src/authorize.ts";
import { offsetsTopic, partitionOfKey, transactionsTopic } from "../../src/broker/coordinators.ts";
import { idsOf } from "../../src/cluster/layout.ts";
import { granted } from "../../src/errors.ts";
import { anywhere } from "../../src/mirror/groups.ts";
import { clients } from "../../src/mirror/source.ts";
import { addAcls, removeAcls } from "../../src/security/acls.ts";
import { theNode } from "../../src/security/principals.ts";
import { aclOf } from "../security/secure-node.ts";
import { Sites } from "./sites.ts";
import { loseMarkers, partsOf, stateOf } from "./two-sites.ts";

setDefaultTimeout(120_000);

const nobody = { memberId: "", generation: -1, instanceId: null, knowsEpochs: true };

/** `cut` takes its followers from the coordinator of `key`, which still reaches the controller. `told` asks it, and heals the network. */
async function deposed(name: string) {
  const a = await new Sites().add("a", 5);
  const { cluster } = a;
  const { world, network } = cluster;
  granted(await world.until(a.broker.topics.create({ name: "t" })));
  granted(await world.until(a.broker.groups.coordinatorOf("g")));
  granted(await world.until(a.broker.transactions.coordinatorOf("g")));
  const awaitsMarkers = name === transactionsTopic;
  // Other coordinators lie beyond the cut, and are left out.
  const question = { topics: "t", awaitsMarkers, takesPart: true };
  const ask = (broker = a.broker) =>
    clients({ ...partsOf(a), broker, caller: anonymous }, question);
  await world.until(ask());
  const topic = a.broker.internals.topics.byName(name)!;
  const votersOf = (key: string) => idsOf(topic.state.assignments[partitionOfKey(topic, key)]);
  const key = "abcdefghij".split("").find((one) => !votersOf(one).includes(1))!;
  const old = cluster.leaderOf(name, partitionOfKey(topic, key))!;
  const followers = votersOf(key).filter((id) => id !== old.nodeId);
  const partitions = [{ partition: 0, offset: 2, leaderEpoch: -1, metadata: "" }];
  const topics = [{ topic: "t", topicId: stateOf(a).topicId, partitions }];
  return {
    cluster,
    key,
    commit: { groupId: key, topics, ...nobody },
    cut() {
      for (const id of followers) network.cut(id, old.nodeId);
      return cluster.broker(followers[0]);
    },
    async told() {
      world.setTimer(100, () => network.heal());
      return (await world.until(ask(old.broker))).groups;
    },
  };
}

test("a deposed coordinator hides no new group", async () => {
  const site = await deposed(offsetsTopic);
  const request = { kind: "commitOffsets", ...site.commit } as const;
  const { groups } = site.cut();
  // A question is repeated until there is a successor; a commit is not.
  await site.cluster.until(groups.ask({ kind: "describeGroup", groupId: site.key }, anywhere));
  granted(await site.cluster.until(groups.ask(request, anywhere)));
  expect(await site.told()).toMatchObject([{ offsets: [{ offset: 2 }] }]);
});

test("a deposed coordinator hides no commit whose marker is late", async () => {
  const site = await deposed(transactionsTopic);
  const { cluster, key: transactionalId, commit } = site;
  const { transactions } = cluster.broker(1);
  const { producerId, producerEpoch } = granted(
    await cluster.until(transactions.init({ transactionalId, timeoutMs: 60_000, current: null })),
  );
  const known = { transactionalId, version: 2, producerId, producerEpoch } as const;
  granted(await cluster.until(transactions.commitOffsets(known, commit)));
  const losses = new DisposableStack();
  for (const node of cluster.nodes) losses.use(loseMarkers(node, offsetsTopic));
  granted(await cluster.until(site.cut().transactions.end({ ...known, outcome: "commit" })));
  cluster.world.setTimer(3_000, () => losses.dispose());
  expect(await site.told()).toMatchObject([{ offsets: [{ offset: 2 }] }]);
});

test("a node that lags tells of no ACL that was removed", async () => {
  const a = await new Sites().add("a", 3);
  const { world, network } = a.cluster;
  const acls = [aclOf("x", "read", "topic", "t")];
  await world.until(addAcls(a.security, theNode, acls));
  await world.run(1_000);
  network.cut(1, 3);
  await world.until(removeAcls(a.security, theNode, acls));
  const far = a.cluster.node(3);
  const { security } = a.processes.get(far)!;
  world.setTimer(100, () => network.heal());
  const asked = { ...partsOf(a), broker: far.broker, security, caller: anonymous };
  expect((await world.until(clients(asked, { topics: "t" }))).acls).toEqual([]);
});
