// A leader's answer with leases, on its way to the node that was asked.

import { expect, setDefaultTimeout, spyOn, test } from "bun:test";
import { lengthOf } from "../../src/bytes/join.ts";
import type { OutPacket } from "../../src/transport/transport.ts";
import { must } from "../broker/harness.ts";
import { Queue } from "./queue.ts";

setDefaultTimeout(60_000);

const how = { topics: ["u"], deliveryLimit: 1 };

/** Node 1 has one large record, and node 3 is asked. `take` gets the packets with it, and the way to send them. */
async function withLine(take: (packet: OutPacket, send: () => boolean) => boolean) {
  const queue = await Queue.of({ nodes: 3 });
  const { cluster } = queue;
  must(await cluster.until(queue.broker.topics.create({ name: "u", replicas: [[1]] })));
  must(await cluster.until(cluster.append(3, "u", ["a".repeat(100_000)])));
  const { transport } = cluster.node(1);
  const plain = transport.send.bind(transport);
  const line = spyOn(transport, "send").mockImplementation((to, lane, packet) => {
    const send = () => plain(to, lane, packet);
    return lengthOf(packet.body) < 100_000 ? send() : take(packet, send);
  });
  return { queue, cluster, line };
}

test("an answer that finds the leader's queue to the asker full counts as no delivery", async () => {
  const { queue, cluster, line } = await withLine(() => false);
  await cluster.until(queue.asking(how));
  line.mockRestore();
  expect(await queue.lease({ ...how, waitMs: 5_000 })).toMatchObject([{ deliveryCount: 1 }]);
});

test("an answer is waited for while a slow line is bringing it", async () => {
  const heads: Uint8Array[] = [];
  const { queue, cluster } = await withLine(({ head }, send) => {
    heads.push(head);
    cluster.world.setTimer(12_000, send);
    return true;
  });
  Object.assign(cluster.node(3).transport, { arriving: () => heads });
  expect(await queue.settle(await queue.lease(how), { type: "ack" })).toEqual(["ok"]);
});
