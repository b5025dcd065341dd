// bun test/bench/failover-gaps.ts [--seeds 4]
//
// How long each partition takes no write when its leader goes, in virtual time, with a writer at every node. A test asks a few
// partitions for a generous bound; split votes show only in the distribution.

import { parseArgs } from "node:util";
import { sleep } from "../../src/world.ts";
import { BrokerCluster } from "../broker/broker-cluster.ts";
import { granted } from "../../src/errors.ts";
import { quantile } from "./report.ts";

const partitions = [0, 1, 2, 3, 4, 5, 6, 7];
const roundTripMs = { "eu us": 200, "eu ap": 80, "us ap": 250 };
const three = { regions: ["eu", "us", "ap"], roundTripMs };
const five = { regions: ["eu", "eu", "us", "us", "ap"], roundTripMs };

interface Shape {
  readonly nodes: number;
  readonly far?: typeof three;
  /** Node 1, which leads, is among them. */
  readonly lost: readonly number[];
  readonly flushMs?: number;
}

const shapes: Readonly<Record<string, Shape>> = {
  "three near": { nodes: 3, lost: [1] },
  "three near, flushes of 600 ms": { nodes: 3, lost: [1], flushMs: 600 },
  "three far": { nodes: 3, far: three, lost: [1] },
  "five far, a region of two": { nodes: 5, far: five, lost: [1, 2] },
};

const { values } = parseArgs({ options: { seeds: { type: "string", default: "4" } } });
console.log(`Virtual ms; ${values.seeds} seeds of ${partitions.length} partitions; far trips:`);
console.log(JSON.stringify(roundTripMs));
for (const [name, shape] of Object.entries(shapes))
  for (const how of ["killed", "cut off"] as const) {
    const gaps: number[] = [];
    for (let seed = 1; seed <= Number(values.seeds); seed += 1)
      gaps.push(...(await longestGaps(shape, how, seed)));
    const [p50, p90, max] = [0.5, 0.9, 1].map((part) => Math.round(quantile(gaps, part)));
    console.log(`${name}, ${how}: p50 ${p50}, p90 ${p90}, longest ${max}`);
  }
process.exit(0);

/** By partition: between two acknowledgements at the nodes that are left, ms. */
async function longestGaps(shape: Shape, how: "killed" | "cut off", seed: number) {
  const cluster = await BrokerCluster.of(shape.nodes, { seed, ...shape.far });
  const { world } = cluster;
  const nodeIds = cluster.nodes.map(({ nodeId }) => nodeId);
  const replicas = partitions.map(() => nodeIds);
  granted(await cluster.until(cluster.broker(1).topics.create({ name: "t", replicas })));
  for (const { diskMs } of cluster.nodes) diskMs.append = shape.flushMs ?? diskMs.append;
  await world.run(5_000 + 37 * seed);
  const lostAt = world.monotonic() + 1_500;
  const endAt = lostAt + 20_000;
  const times = partitions.map(() => [lostAt]);
  const write = async (nodeId: number, partition: number): Promise<void> => {
    while (world.monotonic() < endAt) {
      await sleep(world, 50 + world.random() * 100);
      const { ok } = await cluster.append(nodeId, "t", ["v"], { partition });
      if (ok && world.monotonic() > lostAt) times[partition].push(world.monotonic());
    }
  };
  for (const nodeId of nodeIds.filter((one) => !shape.lost.includes(one)))
    for (const partition of partitions) void write(nodeId, partition);
  await world.run(lostAt - world.monotonic());
  for (const nodeId of shape.lost)
    if (how === "killed") cluster.node(nodeId).crash();
    else cluster.network.isolate(nodeId);
  await world.run(endAt - lostAt);
  return times.map((all) => Math.max(...all.map((at, i) => (all[i + 1] ?? endAt) - at)));
}
