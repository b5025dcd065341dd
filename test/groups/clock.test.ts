// The time of a log never goes back: after a clock that was ahead is set right, it stands still.

import { expect, test } from "bun:test";

import { granted } from "../../src/errors.ts";
// Loaded now: the broker loads it at its first use, for which virtual time does not wait.
import "../../src/groups/machine.ts";
import { BrokerCluster } from "../broker/broker-cluster.ts";
import { consumerHeartbeat } from "./club.ts";

test("a consumer group rebalances while the time of its log stands still", async () => {
  const cluster = await BrokerCluster.of(1);
  granted(await cluster.until(cluster.broker(1).topics.create({ name: "orders", partitions: 2 })));
  const restart = async (clockAheadMs: number) => {
    const [node] = cluster.nodes;
    node.crash();
    node.clockAheadMs = clockAheadMs;
    await cluster.until(node.start());
  };
  const beat = async (memberId: string, memberEpoch: number) => {
    const who = { kind: "consumerHeartbeat", groupId: "billing", memberId, memberEpoch } as const;
    const wants = { topics: ["orders"], owned: [], rebalanceTimeoutMs: 60_000 };
    const request = { ...consumerHeartbeat, ...who, ...wants };
    return granted(await cluster.until(cluster.broker(1).groups.ask(request, { where: "here" })));
  };
  await restart(3_600_000);
  await beat("ana", 0);
  await restart(0);
  let ben = await beat("ben", 0);
  await beat("ana", -1);
  for (let left = 10; left > 0; left -= 1) {
    await cluster.world.run(300);
    ben = await beat("ben", ben.memberEpoch);
  }
  expect(ben.assignment).toMatchObject([{ partitions: [0, 1] }]);
}, 60_000);
