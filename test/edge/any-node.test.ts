// The door of a node that does not take the writes, in virtual time: partitions come, replicas move, the metadata is late.

import { describe, expect, setDefaultTimeout, test } from "bun:test";
import { createDoor } from "../../edge/server/door.ts";
// Loading it takes real time, in which virtual time would run on.
import "../../edge/server/many-topics/answer.ts";
import { BrokerCluster } from "../broker/broker-cluster.ts";
import { must } from "../broker/harness.ts";
import { EventReader } from "./events.ts";
import type { Json } from "./harness.ts";

setDefaultTimeout(30_000);

/** Four nodes, and a topic "t" of one partition on these. Changes and writes go through node 1. */
async function withTopic(nodes: readonly number[]) {
  const cluster = await BrokerCluster.of(4);
  const { world } = cluster;
  const { topics } = cluster.broker(1);
  const { topicId } = must(await cluster.until(topics.create({ name: "t", replicas: [nodes] })));
  await world.run(1_000);
  const doors = cluster.nodes.map(({ broker, slabs }) => createDoor({ broker, slabs, world }));
  const send = async (nodeId: number, path: string, init?: RequestInit) =>
    await doors[nodeId - 1].fetch(new Request(`http://localhost${path}`, init));
  const write = async (value: string, partition = 0) => {
    const path = `/v1/topics/t/partitions/${partition}/records?key=k`;
    expect((await cluster.until(send(1, path, { method: "POST", body: value }))).status).toBe(200);
    await world.run(1_000);
  };
  /** The values that have come so far. */
  const tail = async (nodeId: number, path = "/v1/topics/t/tail") => {
    const events = new EventReader(await cluster.until(send(nodeId, path)));
    const values: string[] = [];
    void (async () => {
      for (let event = await events.next(); event !== null; event = await events.next())
        values.push(...(event.data.match(/(?<="value":")\w+/g) ?? []));
    })();
    await world.run(1_000);
    return values;
  };
  const grow = async (on: readonly number[]) =>
    must(await cluster.until(topics.addPartitions("t", 2, { replicas: [on] })));
  return { cluster, topics, topicId, send, write, tail, grow };
}

describe.each(["/v1/topics/t/tail", "/v1/topics/t/tail?key=k", "/v1/tail?topic=t"])(
  "%s",
  (path) => {
    test.each([
      ["leads", [2, 1, 3]],
      ["follows", [1, 2, 3]],
      ["has no replica of", [1, 3, 4]],
    ])("shows a new partition that its node %s", async (_, nodes) => {
      const { write, tail, grow } = await withTopic([1, 2, 3]);
      const values = await tail(2, path);
      await grow(nodes);
      await write("a", 1);
      await write("b", 1);
      expect(values).toEqual(["a", "b"]);
    });

    test("goes on when the replica leaves its node, and when it returns", async () => {
      const { cluster, write, tail } = await withTopic([1, 2, 3]);
      const values = await tail(2, path);
      for (const nodeId of [4, 2]) {
        const wanted = [{ topic: "t", partition: 0, nodes: [1, nodeId, 3] }];
        must((await cluster.until(cluster.broker(1).cluster.reassign(wanted)))[0]);
        await cluster.world.run(20_000);
        await write(`on${nodeId}`);
        expect(values.splice(0)).toEqual([`on${nodeId}`]);
      }
    });
  },
);

/** Node 4 hears of the change only after the request has come. */
async function late() {
  const rig = await withTopic([1, 2, 3]);
  const { cluster, topics, send } = rig;
  cluster.network.isolate(4, [1, 2, 3]);
  const ask = (path: string, init?: RequestInit) => {
    cluster.world.setTimer(10, () => cluster.network.heal());
    return cluster.until(send(4, path, init));
  };
  const recreate = async () => {
    must(await cluster.until(topics.delete("t")));
    must(await cluster.until(topics.create({ name: "t", replicas: [[1, 2, 3]] })));
  };
  const cursor = async () => {
    const page = await cluster.until(send(1, "/v1/topics/t/records"));
    return ((await page.json()) as Json).cursor;
  };
  return { ...rig, ask, recreate, cursor };
}

describe("a node whose metadata is late", () => {
  describe.each(["grown", "recreated"])("takes a cursor of the %s topic", (change) => {
    test.each([
      "/v1/topics/t/records?cursor=",
      "/v1/topics/t/records?before=",
      "/v1/topics/t/tail?lastEventId=",
      "/v1/tail?topic=t&cursor=1.",
    ])("in %s", async (path) => {
      const { ask, grow, recreate, cursor } = await late();
      await (change === "grown" ? grow([1, 2, 3]) : recreate());
      expect((await ask(path + (await cursor()))).status).toBe(200);
    });
  });

  test("does not set the configs of a topic's successor by the former id", async () => {
    const { ask, recreate, topics, topicId } = await late();
    await recreate();
    const headers = { "content-type": "application/json" };
    const init = { method: "PATCH", headers, body: '{"retention.ms":1}' };
    expect((await ask(`/v1/topic-ids/${topicId}/configs`, init)).status).toBe(404);
    expect(topics.named("t")?.retentionMs).toBeGreaterThan(1);
  });
});
