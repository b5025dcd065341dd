// Lists of groups while a coordinator's leader moves. In virtual time.

import { expect, spyOn, test } from "bun:test";
import { offsetsTopic } from "../../src/broker/coordinators.ts";
import { loadShares } from "../shares/queue.ts";
import { BrokerCluster } from "./broker-cluster.ts";
import { must } from "./harness.ts";

/** Its hash is 50, so it lies in partition 0. */
const groupId = "2";
const place = { topic: offsetsTopic, partition: 0 };

test.each([
  [1, 2],
  [2, 3],
])(
  "nodes that are asked at once miss no group while node %d hands over to node %d",
  async (from, to) => {
    const cluster = await BrokerCluster.of(3);
    const { world } = cluster;
    await loadShares();
    const { groups, cluster: view } = cluster.broker(from);
    const anywhere = { where: "anywhere" } as const;
    must(await cluster.until(groups.ask({ kind: "useShareGroup", groupId }, anywhere)));
    expect(await cluster.until(groups.list(anywhere))).toHaveLength(1);
    must(await cluster.until(view.transferLeadership(place, from, "kept")));
    await world.run(3_000);
    for (const node of cluster.nodes) node.diskMs.append = 10;
    // The candidate's questions overtake its requests for votes.
    const { transport } = cluster.node(to);
    const send = transport.send.bind(transport);
    spyOn(transport, "send").mockImplementation((peer, lane, packet) => {
      if (lane === "call") return send(peer, lane, packet);
      world.setTimer(3, () => send(peer, lane, packet));
      return true;
    });
    const moving = view.transferLeadership(place, to, "kept");
    const [joined, whole] = [[], []] as Promise<unknown>[][];
    for (let ms = 0; ms < 50; ms += 1) {
      const parts = cluster.nodes.map(({ broker }) => broker.groups.list({ where: "here" }));
      joined.push(Promise.all(parts).then((all) => all.flat()));
      whole.push(groups.list(anywhere));
      await world.run(1);
    }
    must(await cluster.until(moving));
    for (const list of await cluster.until(Promise.all(joined)))
      expect(list).toContainEqual(expect.objectContaining({ groupId }));
    for (const list of await cluster.until(Promise.all(whole))) expect(list).toHaveLength(1);
  },
  30_000,
);
