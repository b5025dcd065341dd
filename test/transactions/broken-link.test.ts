// Two nodes cannot reach each other, and a third reaches both: it takes their leaderships for that time. In virtual time.

import { afterEach, expect, mock, setDefaultTimeout, spyOn, test } from "bun:test";
import { FailureDetector } from "../../src/consensus/liveness/failure-detector.ts";
import { BrokerCluster } from "../broker/broker-cluster.ts";
import { must } from "../broker/harness.ts";
import { topic, Writer } from "./writer.ts";

setDefaultTimeout(60_000);
afterEach(() => mock.restore());

const partitions = [0, 1, 2];
const replicas = partitions.map((first) => partitions.map((at) => ((first + at) % 3) + 1));

/** Nodes 1 to 3 lead one partition each, and node 1 the controller. */
async function started(options: Parameters<typeof BrokerCluster.of>[1] = {}, nodes = 3) {
  const cluster = await BrokerCluster.of(nodes, options);
  must(await cluster.until(cluster.broker(1).topics.create({ name: topic, replicas })));
  for (const partition of partitions)
    must(await cluster.until(cluster.append(1, topic, ["a"], { partition })));
  await cluster.world.run(2_000);
  expect(leadersOf(cluster)).toEqual([1, 2, 3]);
  return cluster;
}

const leadersOf = (cluster: BrokerCluster) =>
  partitions.map((partition) => cluster.leaderOf(topic, partition)?.nodeId);

const termsOf = ({ living }: BrokerCluster) =>
  living.map(({ host }) => Array.from(host.led(), ({ logId, role }) => [logId, role.term]));

async function expectNoElection(cluster: BrokerCluster): Promise<void> {
  const before = termsOf(cluster);
  await cluster.world.run(45_000);
  expect(termsOf(cluster)).toEqual(before);
}

async function commitAtEachNode(cluster: BrokerCluster): Promise<void> {
  for (const { nodeId, broker } of cluster.living) {
    const transaction = { transactionalId: `k${nodeId}`, version: 2 } as const;
    const writer = new Writer((ask) => cluster.until(ask(broker)), transaction);
    must(await writer.init());
    must(await writer.send("b", partitions));
    must(await writer.commitOffset(`g${nodeId}`, 1));
    must(await writer.end("commit"));
  }
}

test.each(["cut", "cutOneWay"] as const)(
  "%s: transactions go on at every node, and leaders return when the link does",
  async (cut) => {
    const cluster = await started();
    await commitAtEachNode(cluster);
    cluster.network[cut](1, 3);
    await cluster.world.run(18_000);
    await commitAtEachNode(cluster);
    expect(leadersOf(cluster)).toEqual([2, 2, 2]);
    expect(cluster.leading("controller")?.nodeId).toBe(2);
    await expectNoElection(cluster);
    cluster.network.heal();
    await cluster.world.run(45_000);
    expect(leadersOf(cluster)).toEqual([1, 2, 3]);
  },
);

test("coordinators that are first used during the fault are soon found at both ends", async () => {
  const cluster = await started();
  cluster.network.cut(1, 3);
  await cluster.world.run(18_000);
  const namedBy = (nodeId: number) =>
    cluster.until(
      Promise.all(["a", "b", "c"].map((id) => cluster.broker(nodeId).groups.coordinatorOf(id))),
    );
  await namedBy(1);
  await cluster.world.run(6_000);
  for (const named of [...(await namedBy(1)), ...(await namedBy(3))])
    expect(named).toEqual({ ok: true, nodeId: 2 });
});

test("a dead node moves only its own leaderships, and does not hide a broken link", async () => {
  const cluster = await started({}, 4);
  cluster.node(4).crash();
  await expectNoElection(cluster);
  cluster.network.cut(1, 3);
  await cluster.world.run(18_000);
  expect(leadersOf(cluster)).toEqual([2, 2, 2]);
});

test("short breaks move nothing", async () => {
  const cluster = await started();
  const before = termsOf(cluster);
  for (let breaks = 0; breaks < 4; breaks += 1) {
    cluster.network.cut(1, 3);
    await cluster.world.run(8_000);
    cluster.network.heal();
    await cluster.world.run(8_000);
  }
  expect(termsOf(cluster)).toEqual(before);
});

test("an older build gets no leadership, for it would give it back", async () => {
  const cluster = await started();
  const older = cluster.node(2).host.bootIdOf(2);
  const beatFor = Reflect.get(FailureDetector.prototype, "beatFor");
  spyOn(FailureDetector.prototype, "beatFor").mockImplementation(function (
    this: FailureDetector,
    ...given
  ) {
    const heartbeat = beatFor.apply(this, given);
    if (this.bootId === older) Reflect.deleteProperty(heartbeat, "reachedCount");
    return heartbeat;
  });
  cluster.network.cut(1, 3);
  await expectNoElection(cluster);
});

test("a leader leaves its region only if placement.leader names none", async () => {
  const cluster = await started({ regions: ["eu", "us", "ap"], roundTripMs: 60 });
  const pinned = { name: "pinned", configs: { "placement.leader": "eu" } };
  must(await cluster.until(cluster.broker(1).topics.create(pinned)));
  must(await cluster.until(cluster.append(1, "pinned", ["a"])));
  cluster.network.cut(1, 3);
  await cluster.world.run(20_000);
  expect([leadersOf(cluster), cluster.leaderOf("pinned")?.nodeId]).toEqual([[2, 2, 2], 1]);
  await expectNoElection(cluster);
});
