// Whole nodes in three regions under faults: a replica that says it is A ms old has every write acknowledged before that.
//
// AGE_SEEDS=100 runs more seeds.

import { expect, test } from "bun:test";
import { BrokerCluster } from "../broker/broker-cluster.ts";
import { must } from "../broker/harness.ts";
import { Stream } from "../world/random.ts";

const regions = ["eu", "eu", "us", "us", "ap"];
/** Excused only for writes of a term that the replica has not heard of. */
const unheardElectionMs = 1_000;
const seeds = Array.from({ length: Number(process.env["AGE_SEEDS"] ?? 2) }, (_, at) => at + 1);

type Fault = (cluster: BrokerCluster, nodes: { leader: number; other: number }) => unknown;
const faults: readonly Fault[] = [
  ({ network }, { leader }) => network.cutOff(regions[leader - 1]),
  ({ network }, { leader }) => network.isolate(leader),
  ({ network }, { other }) => network.cutOff(regions[other - 1]),
  ({ network }, { leader, other }) => network.clog(leader, other),
  ({ network }, { leader, other }) => network.lose(leader, other, 0.2),
  (cluster, { other }) => (cluster.node(other).diskMs.append = 1_500),
  (cluster, { other }) => cluster.node(other).crash(),
  (cluster, { other }) =>
    cluster.broker(other).cluster.transferLeadership({ topic: "t", partition: 0 }, other),
];

test.each(seeds)(
  "seed %d: no replica is older than it says",
  async (seed) => {
    const random = new Stream(seed, "ages");
    const cluster = await BrokerCluster.of(5, {
      seed,
      regions,
      roundTripMs: random.pick([20, 80, 160]),
    });
    const { world } = cluster;
    const { topicId } = must(
      await cluster.until(cluster.broker(1).topics.create({ name: "t", replicationFactor: 5 })),
    );
    const acknowledged: { at: number; offset: number; term: number }[] = [];

    /** Returns the largest age at its end. */
    async function watch(ms: number): Promise<number> {
      let oldest = 0;
      for (let left = ms; left > 0; left -= 100) {
        void cluster.append(random.pick(cluster.living).nodeId, "t", ["x"]).then(
          (one) =>
            one.ok &&
            acknowledged.push({
              at: world.monotonic(),
              offset: one.baseOffset,
              term: one.leaderEpoch,
            }),
        );
        await world.run(100);
        oldest = 0;
        for (const { broker, host, nodeId } of cluster.living) {
          const replica = host.replica(`${topicId}/0`);
          if (replica === null) continue;
          const { ms: ageMs } = await broker.records.age("t", [0]);
          const missing = acknowledged.find(
            ({ at, offset, term }) =>
              offset >= (replica.ready ? replica.nextOffset : replica.highWatermark) &&
              at + (term > replica.role.term ? unheardElectionMs : 0) < world.monotonic() - ageMs,
          );
          expect(
            missing,
            `node ${nodeId} says ${ageMs} ms at ${world.monotonic()}`,
          ).toBeUndefined();
          oldest = Math.max(oldest, ageMs);
        }
      }
      return oldest;
    }

    for (const fault of random.some(faults, faults.length)) {
      await watch(2_000);
      fault(cluster, { leader: cluster.leaderOf("t")?.nodeId ?? 1, other: 1 + random.below(5) });
      await watch(3_500);
      cluster.network.heal();
      for (const node of cluster.nodes) {
        node.diskMs.append = 0;
        if (!node.alive) await cluster.until(node.start());
      }
    }
    expect(await watch(5_000)).toBeLessThan(1_000);
    expect(acknowledged.length).toBeGreaterThan(200);
  },
  120_000,
);
