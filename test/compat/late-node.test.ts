// Committed offsets at a node whose metadata is late, in virtual time.

import { expect, spyOn, test } from "bun:test";
import { Instances } from "../../edge/server/compat/kafka-rest/instances.ts";
import { createDoor } from "../edge/web-door.ts";
// Loading these takes real time, in which virtual time would run on.
import "../../edge/server/compat/upstash/api.ts";
import "../../src/groups/machine.ts";
import { BrokerCluster } from "../broker/broker-cluster.ts";
import { must } from "../broker/harness.ts";

test("a node that knows only the former topic of a name does not say that nothing is committed", async () => {
  const cluster = await BrokerCluster.of(3);
  const { world } = cluster;
  const { nodeId } = must(await cluster.until(cluster.broker(1).groups.coordinatorOf("g")));
  const { broker, slabs } = cluster.node((nodeId % 3) + 1);
  const options = { instances: () => Promise.resolve(new Instances(world, broker)) };
  const door = createDoor({ broker, slabs, world, options });
  const place = { topic: "t", partition: 0 };
  const ask = async (verb: string, body: object) => {
    const url = `http://localhost/compat/upstash/${verb}/g/i`;
    const request = new Request(url, { method: "POST", body: JSON.stringify(body) });
    return await (await cluster.until(door.fetch(request))).json();
  };
  const { topics } = broker;
  must(await cluster.until(topics.create({ name: "t" })));
  const former = { ...topics.named("t")! };
  must(await cluster.until(topics.delete("t")));
  must(await cluster.until(topics.create({ name: "t" })));
  await world.run(1_000);
  await ask("commit", { ...place, offset: 0 });
  expect(await ask("committed", place)).toEqual([{ ...place, offset: 0 }]);
  const named = topics.named.bind(topics);
  spyOn(topics, "named").mockImplementation((name) => (name === "t" ? former : named(name)));
  expect(await ask("committed", place)).toMatchObject({ status: 503 });
}, 30_000);
