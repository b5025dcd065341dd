// The doors of a node whose disk has failed, so that it hears of no more changes.

import { expect, spyOn, test } from "bun:test";
import { connect, createServer } from "node:net";
import { createDoor } from "./web-door.ts";
// Loading this takes real time, in which virtual time would run on.
import "../../edge/server/compat/upstash/api.ts";
import { refuse } from "../../src/errors.ts";
import { DiskHold, type DiskHoldParts } from "../../src/security/disk-hold.ts";
import { Security } from "../../src/security/security.ts";
import { startCluster } from "../../src/testing/index.ts";
import { BrokerCluster } from "../broker/broker-cluster.ts";
import { must } from "../broker/harness.ts";
import { runLine } from "../cli/memory-terminal.ts";
import { loadShares } from "../shares/queue.ts";
import { until } from "../world/real-time.ts";

function holdBy(security: Security, cluster: DiskHoldParts["cluster"]): void {
  const calls = { serve: () => null, call: () => Promise.reject(new Error("Nobody listens")) };
  const [{ world }, onChange] = [security, () => security.changed()];
  security.diskHold = new DiskHold({ world, calls, nodeId: 2, cluster, onChange });
}

test("HTTP is served until the node has missed a change, and tails end then", async () => {
  const cluster = await BrokerCluster.of(3);
  const { world } = cluster;
  const { topics } = cluster.broker(1);
  must(await cluster.until(topics.create({ name: "t", replicas: [[1, 2, 3]] })));
  await world.run(1_000);
  const { broker, slabs, store } = cluster.node(2);
  const security = new Security({ world });
  holdBy(security, broker.cluster);
  const door = createDoor({ broker, slabs, world, options: { security } });
  const ask = (path: string, body?: object) => {
    const headers = { "content-type": "application/json" };
    const init = body && { method: "POST", headers, body: JSON.stringify(body) };
    return cluster.until(door.fetch(new Request(`http://localhost${path}`, init)));
  };
  const record = { key: "d", value: "v" };
  const statuses = async () => [
    (await ask("/v1/topics/t/records", { records: [record] })).status,
    (await ask("/compat/upstash/produce/t", record)).status,
    (await ask("/v1/topics/t/records")).status,
    (await ask("/metrics")).status,
  ];
  const tail = (await ask("/v1/topics/t/tail")).text();
  store.disk.failNext("append", "storage_failed");
  must(await cluster.until(cluster.append(1, "t", ["a"])));
  await world.run(20_000);
  expect(broker.cluster.mayFallBehind()).toBe(true);
  expect(await statuses()).toEqual([200, 200, 200, 200]);

  must(await cluster.until(topics.addPartitions("t", 2, { replicas: [[1, 3]] })));
  await world.run(4_100);
  expect(await statuses()).toEqual([503, 503, 503, 200]);
  expect(await cluster.until(tail)).toContain("shutting_down");

  // What it knows is no newer for the loss of the majority.
  cluster.network.isolate(3);
  await world.run(20_000);
  expect(await statuses()).toEqual([503, 503, 503, 200]);
}, 30_000);

test.each([
  ["a read", "/v1/topics/t/records?waitMs=25000", undefined],
  ["a poll", "/v1/groups/g/poll", { topics: ["t"], waitMs: 25_000 }],
  ["a lease", "/v1/groups/q/lease", { topics: ["t"], waitMs: 25_000 }],
])(
  "%s that waits is sent away with the others, also with auth off",
  async (_, path, body) => {
    const cluster = await BrokerCluster.of(3);
    const { world } = cluster;
    const { broker, slabs } = cluster.node(2);
    must(await cluster.until(broker.topics.create({ name: "t" })));
    await loadShares();
    const security = new Security({ world });
    const door = createDoor({ broker, slabs, world, options: { security } });
    const headers = { "content-type": "application/json" };
    const init = body && { method: "POST", headers, body: JSON.stringify(body) };
    const answer = door.fetch(new Request(`http://localhost${path}`, init));
    await world.run(3_000);
    const late = refuse("request_timed_out", "No majority");
    holdBy(security, { mayFallBehind: () => true, catchUp: async () => late, nodes: () => [] });
    const since = world.monotonic();
    expect((await cluster.until(answer)).status).toBe(503);
    expect(world.monotonic() - since).toBeLessThan(3_000);
  },
  30_000,
);

test("a node that sends callers away is not ready for reads, and can be asked for a recovery", async () => {
  const cluster = await BrokerCluster.of(3);
  const { world } = cluster;
  const { broker, slabs } = cluster.node(2);
  const security = new Security({ world });
  const late = refuse("request_timed_out", "No majority");
  holdBy(security, { mayFallBehind: () => true, catchUp: async () => late, nodes: () => [] });
  const door = createDoor({ broker, slabs, world, options: { security } });
  const ask = (path: string, init?: RequestInit) =>
    cluster.until(door.fetch(new Request(`http://localhost${path}`, init)));
  await world.run(2_000);
  expect((await ask("/readyz?for=reads")).status).toBe(503);

  const lost = refuse("policy_violation", "Nothing is lost");
  spyOn(broker.cluster, "recoveryPlan").mockResolvedValue(lost);
  spyOn(broker.cluster, "recover").mockResolvedValue(lost);
  const headers = { "content-type": "application/json" };
  const body = JSON.stringify({ clusterId: broker.status().clusterId });
  for (const init of [{}, { method: "POST", headers, body }]) {
    const answer = await ask("/v1/cluster/recovery", init);
    expect(await cluster.until(answer.json())).toMatchObject({ code: lost.code });
  }
}, 30_000);

test("the Kafka port is closed while the node is behind, and opens again once it is free", async () => {
  await using cluster = await startCluster();
  const node = cluster.node(2);
  const port = Number(node.kafka.split(":")[1]);
  const takesCallers = () =>
    new Promise<boolean>((resolve) => {
      const socket = connect(port, "127.0.0.1").once("error", () => resolve(false));
      socket.once("connect", () => resolve(socket.destroy().destroyed));
    });
  const open = connect(port, "127.0.0.1").resume();
  const { broker, security } = node.running!;
  const behind = spyOn(broker.cluster, "mayFallBehind").mockReturnValue(true);
  const catchUp = spyOn(broker.cluster, "catchUp");
  catchUp.mockResolvedValue(refuse("request_timed_out", "Its disk takes no changes"));
  await until(() => open.destroyed, "the end of an open connection");
  expect(await takesCallers()).toBe(false);
  const { out } = await runLine(`doctor --url ${cluster.url}`);
  expect(out).toMatch(/^WARN +node 2 +Kafka port .*\n +-> .*closes this port itself/m);

  const squatter = createServer().listen(port, "127.0.0.1");
  behind.mockRestore();
  catchUp.mockRestore();
  await until(() => security.held === null, "the node to catch up");
  await new Promise((resolve) => squatter.close(resolve));
  await until(takesCallers, "the port");
}, 30_000);
