import { expect, test } from "bun:test";
import { Assignments } from "../../src/broker/assignments.ts";
import { WriterFollowing, type WriterFollowingParts } from "../../src/broker/writer-following.ts";
import { ClusterState, type Change } from "../../src/cluster/cluster-state.ts";
import type { Command } from "../../src/cluster/commands.ts";
import { WriteOrigins } from "../../src/partition/write-origins.ts";
import { VirtualWorld } from "../world/virtual-world.ts";
import { BrokerCluster } from "./broker-cluster.ts";
import { must } from "./harness.ts";

const regions = ["eu", "us", "ap"];

test("a leader moves to the region of its writers", async () => {
  const cluster = await BrokerCluster.of(3, { regions, roundTripMs: 80 });
  must(await cluster.until(cluster.broker(1).topics.create({ name: "t", replicas: [[1, 2, 3]] })));
  for (let count = 0; count < 5; count += 1) {
    must(await cluster.until(cluster.append(3, "t", ["v"])));
    await cluster.world.run(40_000);
  }
  expect(cluster.leaderOf("t")?.nodeId).toBe(3);
}, 60_000);

/** The minutes at which the preferred leader changes within four hours; `writers` gives the origins of a minute's writes. */
async function movesOf(
  writers: (leader: number, minute: number) => readonly number[],
  { configs = {}, secondVoter = false } = {},
): Promise<number[]> {
  const [world, state, origins] = [new VirtualWorld(1), new ClusterState(), new WriteOrigins()];
  const topicId = "00000000-0000-4000-8000-000000000001";
  const replicas = [1, 2, 3].map((nodeId) => ({ nodeId, incarnation: 1 }));
  for (const { nodeId } of replicas)
    state.apply({ kind: "registerNode", nodeId, version: "0", region: regions[nodeId - 1] }, 0);
  state.apply({ kind: "createTopic", name: "t", topicId, assignments: [replicas], configs }, 0);
  const progress = () =>
    replicas.map((identity) => ({ identity, voter: true, active: true, behindMs: 0 }));
  const partitions = [
    { logId: `${topicId}/0`, origins, records: null, replica: { ready: true, progress } },
  ];
  const listeners: ((change: Change) => void)[] = [];
  const moves: number[] = [];
  const controller = {
    state,
    onChange: (listener: (change: Change) => void) => (listeners.push(listener), () => undefined),
    submit(command: Command) {
      const before = state.topic("t")!;
      state.apply(command, 0);
      moves.push(Math.round(world.monotonic() / 60_000));
      listeners[0]({ kind: "topicChanged", topic: state.topic("t")!, before, partitions: [0] });
    },
  };
  const following = new WriterFollowing({
    world,
    controller,
    host: { tripBetween: (a: number, b: number) => (a === b ? 0 : 80) },
    partitions: { all: () => partitions },
    assignments: new Assignments({ state, isDeleted: () => false }, 1),
    settings: { secondVoter },
  } as unknown as WriterFollowingParts);
  for (let minute = 0; minute < 240; minute += 1) {
    for (const origin of writers(state.topic("t")!.assignments[0][0].nodeId, minute))
      origins.count(origin);
    await world.run(60_000);
  }
  following.close();
  return moves;
}

test("a partition that goes back and forth rests twice as long each time", async () => {
  expect(await movesOf((leader) => [leader === 1 ? 2 : 1])).toEqual([3, 33, 93, 213]);
});

test("nothing moves for a small saving, a burst, a named leader, or where a far write costs no more", async () => {
  expect(await movesOf(() => [1, 2, 2])).toEqual([]);
  expect(await movesOf((_, minute) => (minute < 2 ? [2, 2, 2] : []))).toEqual([]);
  expect(await movesOf(() => [2], { configs: { "placement.leader": "eu" } })).toEqual([]);
  expect(await movesOf(() => [2], { secondVoter: true })).toEqual([]);
});
