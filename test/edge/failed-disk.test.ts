// The door of a node whose disk has failed, so that it hears of no more changes. In virtual time.

import { expect, test } from "bun:test";
import { createDoor } from "./web-door.ts";
// Loading this takes real time, in which virtual time would run on.
import "../../edge/server/compat/upstash/api.ts";
import { BrokerCluster } from "../broker/broker-cluster.ts";
import { must } from "../broker/harness.ts";

test("no key is placed by the count of partitions that the node last knew", async () => {
  const cluster = await BrokerCluster.of(3);
  const { world } = cluster;
  const { topics } = cluster.broker(1);
  must(await cluster.until(topics.create({ name: "t", replicas: [[1, 2, 3]] })));
  await world.run(1_000);
  cluster.node(2).store.disk.failNext("append", "storage_failed");
  must(await cluster.until(topics.addPartitions("t", 2, { replicas: [[1, 3]] })));
  await world.run(5_000);
  const writes = async (nodeId: number, record: object) => {
    const { broker, slabs } = cluster.node(nodeId);
    const door = createDoor({ broker, slabs, world });
    const post = async (path: string, type: string, body: object) => {
      const headers = { "content-type": `application/${type}` };
      const init = { method: "POST", headers, body: JSON.stringify(body) };
      const answer = await cluster.until(door.fetch(new Request(`http://localhost${path}`, init)));
      const text = await cluster.until(answer.text());
      return answer.ok ? Number(/"partition":(\d+)/.exec(text)?.[1]) : answer.status;
    };
    return [
      await post("/v1/topics/t/records", "json", { records: [record] }),
      await post("/v1/topics/t/records", "x-ndjson", record),
      await post("/v1/transactions", "json", { records: [{ topic: "t", ...record }] }),
      await post("/compat/upstash/produce/t", "json", record),
    ];
  };
  const keyed = { key: "d", value: "v" };
  expect(await writes(1, keyed)).toEqual([1, 1, 1, 1]);
  expect(await writes(2, keyed)).toEqual([503, 503, 503, 503]);
  expect(await writes(2, { value: "v" })).toEqual([0, 0, 0, 0]);
  expect(await writes(2, { ...keyed, partition: 0 })).toEqual([0, 0, 0, 0]);
}, 30_000);
