// An operator who is told "in sync" or "Drained" stops the next node.

import { afterEach, expect, mock, setDefaultTimeout, spyOn, test } from "bun:test";
import { HostedReplica } from "../../src/consensus/hosted-replica.ts";
import { granted } from "../../src/errors.ts";
import { runLine } from "../cli/memory-terminal.ts";
import { BrokerCluster } from "./broker-cluster.ts";
import { must } from "./harness.ts";

setDefaultTimeout(60_000);
afterEach(() => mock.restore());

/** Node 1 leads "t", which all three have whole. */
async function whole() {
  const cluster = await BrokerCluster.of(3);
  const { topics } = cluster.broker(1);
  must(await cluster.until(topics.create({ name: "t", replicas: [[1, 2, 3]] })));
  must(await cluster.until(cluster.append(1, "t", ["a"])));
  await cluster.world.run(1_000);
  const inSync = async () =>
    granted(await cluster.until(Promise.resolve(topics.describePartitions("t"))))[0].inSyncReplicas;
  return { cluster, inSync };
}

/** Node 3 is heard and has a sound disk, but gets no entries of the logs whose ids begin so. */
function starve(prefix: string): void {
  const receive = Reflect.get(HostedReplica.prototype, "receive");
  spyOn(HostedReplica.prototype, "receive").mockImplementation(function (
    this: HostedReplica,
    message,
  ) {
    const isCut = this.identity.nodeId === 3 && this.logId.startsWith(prefix);
    if (!isCut || message.type !== "MsgApp") receive.call(this, message);
  });
}

async function behindFor(ms: number) {
  const { cluster, inSync } = await whole();
  starve(cluster.broker(1).topics.named("t")!.topicId);
  must(await cluster.until(cluster.append(1, "t", ["b"])));
  await cluster.world.run(ms);
  return { cluster, inSync };
}

test("a replica that is far behind is not in sync again because its leader has changed", async () => {
  const { cluster, inSync } = await behindFor(40_000);
  expect(await inSync()).toEqual([1, 2]);
  const place = { topic: "t", partition: 0 };
  must(await cluster.until(cluster.broker(1).cluster.transferLeadership(place, 2)));
  await cluster.world.run(2_100);
  expect(await inSync()).toEqual([1, 2]);
});

test("replicas that keep up stay in sync through a change of leader", async () => {
  const { cluster, inSync } = await whole();
  const place = { topic: "t", partition: 0 };
  must(await cluster.until(cluster.broker(1).cluster.transferLeadership(place, 2)));
  for (const ms of [0, 3_000]) {
    await cluster.world.run(ms);
    expect(await inSync()).toEqual([1, 2, 3]);
  }
});

test("a description leaves a dead node out of those in sync, though nothing is written", async () => {
  const { cluster, inSync } = await whole();
  cluster.node(3).crash();
  await cluster.world.run(5_000);
  expect(await inSync()).toEqual([1, 2]);
});

test.each([
  ["a follower", 2, 40_000, 1],
  ["the leader", 1, 5_000, 1],
  ["the node that is behind", 3, 40_000, 0],
])("a drain of %s beside a replica that is behind", async (_, nodeId, ms, exit) => {
  const { cluster } = await behindFor(ms);
  const verbs = cluster.broker(2).cluster;
  using door = Bun.serve({
    port: 0,
    hostname: "127.0.0.1",
    async fetch({ method }) {
      const asked =
        method === "PUT" ? verbs.setMaintenance(nodeId, "restart") : verbs.maintenance(nodeId);
      return Response.json(await cluster.until(asked));
    },
  });
  const line = `cluster drain ${nodeId} --for-restart --url ${door.url.origin}`;
  const { code, err } = await runLine(line, { onPause: () => cluster.world.run(1_000) });
  expect(code).toBe(exit);
  expect(err).toContain(exit === 0 ? "Drained node 3" : "no majority; node 3 is behind");
});

test("a drain does not count on a replica of the metadata that is behind", async () => {
  const { cluster } = await whole();
  starve("controller");
  const verbs = cluster.broker(2).cluster;
  expect(await cluster.until(verbs.setMaintenance(2, "restart"))).toMatchObject({ neededBy: 0 });
  await cluster.world.run(40_000);
  expect(await cluster.until(verbs.maintenance(2))).toMatchObject({
    obstacles: [{ topic: null, detail: expect.stringContaining("node 3 is behind") }],
  });
  expect(await cluster.until(verbs.maintenance(3))).toMatchObject({ neededBy: 0 });
});

test("no caller hears that a drained leader is not needed before its heirs know who is behind", async () => {
  const { cluster } = await behindFor(40_000);
  const verbs = cluster.broker(2).cluster;
  let status = granted(await cluster.until(verbs.setMaintenance(1, "restart")));
  for (let looks = 0; status.pending > 0 && looks < 200; looks += 1) {
    await cluster.world.run(50);
    status = granted(await cluster.until(verbs.maintenance(1)));
  }
  expect(status).toMatchObject({ pending: 0, neededBy: 1 });
});
