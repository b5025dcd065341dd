// reach(): what a node says when a caller has seen more than it may have. In virtual time.

import { beforeAll, describe, expect, test } from "bun:test";
import { BrokerCluster, type BrokerNode } from "./broker-cluster.ts";
import { must } from "./harness.ts";

let cluster: BrokerCluster;
let leader: BrokerNode;
let follower: BrokerNode;
let absent: BrokerNode;
let logId: string;

beforeAll(async () => {
  cluster = await BrokerCluster.of(4);
  const { topicId } = must(await cluster.until(cluster.broker(1).topics.create({ name: "t" })));
  leader = await cluster.eventually("a leader", () => cluster.leaderOf("t"));
  must(await cluster.until(cluster.append(leader.nodeId, "t", ["a", "b"])));
  logId = `${topicId}/0`;
  const holds = ({ host }: BrokerNode): boolean => host.logIds().includes(logId);
  await cluster.eventually("the followers", () => cluster.living.filter(holds).length === 3);
  follower = cluster.living.find((node) => node !== leader && holds(node))!;
  absent = cluster.living.find((node) => !holds(node))!;
  await cluster.eventually("the topic there too", () => absent.broker.topics.named("t"));
});

const upTo = (offset: number) => [{ partition: 0, offset }];

describe("a session that saw two records", () => {
  test("changes nothing where a replica has them, and costs no wait", async () => {
    await cluster.until(cluster.read(follower.nodeId, "t"));
    await cluster.world.run(100);
    for (const { broker } of [leader, follower])
      for (const asked of ["local", "leader", undefined] as const)
        expect(broker.records.reach("t", upTo(2), asked)).toBe(asked);
  });

  test("asks a majority where no replica lies", async () => {
    const reads = await cluster.until(absent.broker.records.reach("t", upTo(2), "local"));
    expect(reads).toBe("linearizable");
  });

  test("waits for nothing but the partitions that it saw", () => {
    expect(absent.broker.records.reach("t", [], "local")).toBe("local");
  });
});

test("what no leader has is refused by name, after it was waited for", async () => {
  const began = cluster.world.monotonic();
  for (const { broker } of [leader, follower, absent])
    expect(await cluster.until(broker.records.reach("t", upTo(99), undefined))).toMatchObject({
      code: "session_ahead_of_log",
      members: { partition: 0, highWatermark: 2 },
    });
  expect(cluster.world.monotonic() - began).toBeLessThan(15_000);
});

test("a record that is committed while it is waited for is found", async () => {
  const reaching = absent.broker.records.reach("t", upTo(3), "local");
  await cluster.world.run(500);
  must(await cluster.until(cluster.append(leader.nodeId, "t", ["c"])));
  expect(await cluster.until(reaching)).toBe("linearizable");
});

test("a node that is cut off says nothing instead of what it has, and everything when it is back", async () => {
  cluster.network.isolate(leader.nodeId);
  await cluster.eventually("a successor", () =>
    cluster.living.some((node) => node !== leader && node.host.replica(logId)?.ready),
  );
  must(await cluster.until(cluster.append(follower.nodeId, "t", ["d"])));
  const outcome = await cluster.until(leader.broker.records.reach("t", upTo(4), undefined));
  expect(outcome).toMatchObject({ ok: false, code: "not_leader_or_follower" });
  cluster.network.heal();
  const reads = await cluster.until(leader.broker.records.reach("t", upTo(4), "local"));
  const consistency = reads as "local" | "linearizable";
  const values = await cluster.until(cluster.read(leader.nodeId, "t", { consistency }));
  expect(values).toEqual(["a", "b", "c", "d"]);
});
