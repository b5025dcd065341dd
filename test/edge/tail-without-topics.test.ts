// A tail of a pattern that no topic matches yet, at a node that would not hear of one.

import { expect, test } from "bun:test";
// Loading it takes real time, in which virtual time would run on.
import "../../edge/server/many-topics/answer.ts";
import { BrokerCluster } from "../broker/broker-cluster.ts";
import { EventReader } from "./events.ts";
import { createDoor } from "./web-door.ts";

test("it ends when its node is cut off, unless it is local or the node is with the majority", async () => {
  const cluster = await BrokerCluster.of(3);
  const { world } = cluster;
  async function problemsAt(nodeId: number, headers = {}): Promise<string[]> {
    const { broker, slabs } = cluster.node(nodeId);
    const request = new Request("http://localhost/v1/tail?pattern=new.*", { headers });
    const answer = await cluster.until(createDoor({ broker, slabs, world }).fetch(request));
    const events = new EventReader(answer);
    const codes: string[] = [];
    void (async () => {
      for (let event = await events.next(); event !== null; event = await events.next())
        codes.push(...(event.data.match(/(?<="code":")\w+/g) ?? []));
    })();
    return codes;
  }
  const local = { "rivulet-consistency": "local" };
  const tails = [await problemsAt(2), await problemsAt(2, local), await problemsAt(3)];
  cluster.network.isolate(2);
  await world.run(25_000);
  expect(tails).toEqual([["node_unreachable"], [], []]);
}, 30_000);
