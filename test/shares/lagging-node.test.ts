// Leases are settled at any node, also at one that has not heard of their topic or partition yet.

import { expect, test } from "bun:test";
import { must } from "../broker/harness.ts";
import { groupId, Queue, send, topic } from "./queue.ts";

test("an ack counts at a node that does not know the topic yet", async () => {
  const queue = await Queue.of({ nodes: 3 });
  const { cluster } = queue;
  const [current, lagging] = [cluster.broker(1), cluster.broker(2)];
  await queue.lease();
  must(await cluster.until(current.topics.delete(topic)));
  await queue.pass(5_000);
  cluster.network.clog(1, 2);
  must(await cluster.until(current.topics.create({ name: topic, partitions: 1 })));
  must(await cluster.until(send(current, ["a"])));
  const [{ lease }] = must(await cluster.until(queue.asking({}, current))).records;
  const shares = await lagging.shares();
  expect(lagging.topics.named(topic)).toBeNull();
  const settled = shares.settle({ groupId, settlements: [{ lease, type: "ack" }] });
  cluster.network.unclog(1, 2);
  expect(await cluster.until(settled)).toEqual({ ok: true, outcomes: [null] });

  must(await cluster.until(current.topics.delete(topic)));
  await queue.pass(5_000);
  expect(await queue.settle([{ lease }], { type: "ack" })).toEqual(["invalid_record_state"]);
}, 60_000);
