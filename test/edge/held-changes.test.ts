// Changes of the cluster's tables whose caller has left, and the work of others beside them.

import { expect, setDefaultTimeout, spyOn, test } from "bun:test";
import { createDoor } from "./web-door.ts";
// A first import takes real time.
import "../../edge/server/compat/s2/api.ts";
import { offsetsTopic } from "../../src/broker/coordinators.ts";
import { KnownGroups } from "../../src/broker/shares/known-groups.ts";
import { refuse } from "../../src/errors.ts";
import { JobsLog } from "../../src/jobs/jobs-log.ts";
import { givenUp, onBehalfOf } from "../../src/leaving.ts";
import { Lazy } from "../../src/node/lazy.ts";
import { Rebalancer } from "../../src/cluster/rebalancer.ts";
import { SubscriptionLog } from "../../src/push/subscription-log.ts";
import type { Subscription } from "../../src/push/subscription.ts";
import { S2 } from "../../src/s2/s2.ts";
import { BrokerCluster } from "../broker/broker-cluster.ts";
import { must } from "../broker/harness.ts";
import { loadShares } from "../shares/queue.ts";

setDefaultTimeout(30_000);

const gone = { signal: AbortSignal.abort(), graceEnd: 0 };

test("an internal topic is made for who waits for it, though the first to ask has left", async () => {
  const cluster = await BrokerCluster.of(3);
  const make = () => cluster.node(2).broker.internals.admin.internal(offsetsTopic);
  const [, made] = await cluster.until(Promise.all([onBehalfOf(gone, make), make()]));
  expect("code" in made).toBe(false);
});

test("of subscriptions that share a write, only those of callers that have left are dropped", async () => {
  const cluster = await BrokerCluster.of(3);
  const log = new SubscriptionLog(cluster.world, cluster.node(2).broker, () => {});
  const put = (name: string) =>
    log.change(name, () => ({ name, owner: { principal: "User:a" } }) as Subscription);
  const all = [onBehalfOf(gone, () => put("a")), put("b"), onBehalfOf(gone, () => put("c"))];
  const told = await cluster.until(Promise.allSettled(all));
  expect(told.map(({ status }) => status)).toEqual(["rejected", "fulfilled", "rejected"]);
});

test("a held deletion of a basin is dropped when its caller has hung up", async () => {
  const cluster = await BrokerCluster.of(3);
  const { world, network } = cluster;
  const { broker, slabs } = cluster.node(2);
  const s2 = new S2(world, broker);
  const door = createDoor({ broker, slabs, world, options: { s2: () => Promise.resolve(s2) } });
  const ask = async (method: string, signal?: AbortSignal) =>
    await door.fetch(
      new Request("http://localhost/compat/s2/v1/basins/my-basin", { method, signal }),
    );
  expect((await cluster.until(ask("PUT"))).status).toBe(201);
  network.isolate(2);
  await world.run(10_000);
  const caller = new AbortController();
  const held = ask("DELETE", caller.signal);
  await world.run(2_000);
  caller.abort();
  network.heal();
  await cluster.until(held);
  expect((await cluster.until(s2.catalog.table())).basins.get("my-basin")?.deletedAt).toBeNull();
});

test("a share group's reset begins no topic once its caller has left", async () => {
  await loadShares();
  const cluster = await BrokerCluster.of(3);
  const broker = cluster.broker(2);
  for (const name of ["t", "u"]) must(await cluster.until(broker.topics.create({ name })));
  const shares = await broker.shares();
  must(await cluster.until(shares.begin({ groupId: "g", topics: ["t"], from: "earliest" })));
  const caller = new AbortController();
  const { topicId } = broker.topics.named("u")!;
  using _ = spyOn(KnownGroups.prototype, "startOffsets").mockImplementation(async () => {
    caller.abort();
    return [0];
  });
  const reset = () => shares.setOffsets("g", [{ topicId, partition: 0, startOffset: 0 }]);
  await cluster.until(onBehalfOf({ signal: caller.signal, graceEnd: 0 }, reset));
  const { partitions } = must(await cluster.until(shares.progress("g")));
  expect(partitions.map(({ topic }) => topic)).not.toContain("u");
});

test("a pause that is committed is not said to have done nothing", async () => {
  const cluster = await BrokerCluster.of(3);
  using _ = spyOn(Rebalancer.prototype, "plan").mockResolvedValue(
    refuse("not_leader_or_follower", "away"),
  );
  const told = await cluster.until(cluster.broker(2).cluster.alterRebalance({ paused: true }));
  expect(told).toMatchObject({ sideEffects: "unknown" });
});

for (const leaves of ["before", "after"])
  test(`a part's own writes are not those of its first caller, who leaves ${leaves} them`, async () => {
    const cluster = await BrokerCluster.of(1);
    const [{ world }, { broker }] = [cluster, cluster.node(1)];
    const log = new JobsLog(world, broker, () => {});
    const job = { kind: "connector", name: "a", config: {}, principal: "User:a" } as const;
    {
      // As at a follower, which places no task.
      using _ = spyOn(broker.cluster, "leaderIdOf").mockReturnValue(2);
      await cluster.until(log.put({ ...job, tasks: 1, target: "running" }, null));
    }
    const { offset } = await cluster.until(log.list(job.kind));
    const part = new Lazy(world, { load: async (closed) => void log.follow(closed) });
    const [caller, held] = [new AbortController(), Promise.withResolvers<void>()];
    const deleting = onBehalfOf({ signal: caller.signal, graceEnd: 0 }, async () => {
      await part.open();
      await held.promise;
      await log.delete(job);
    }).catch((fault: Error) => fault.message);
    if (leaves === "before") caller.abort();
    await world.run(5_000);
    expect((await cluster.until(log.list(job.kind))).offset).toBe(offset + 1);
    caller.abort();
    held.resolve();
    expect(await cluster.until(deleting)).toBe(givenUp.detail);
  });
