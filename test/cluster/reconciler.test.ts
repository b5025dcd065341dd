// Who wakes a log that moves and has no leader. In virtual time, beside a host that only says what a test sets.

import { expect, mock, test } from "bun:test";

import { logIdOf } from "../../src/cluster/initial-members.ts";
import { Reconciler, type ReconcilerParts } from "../../src/cluster/reconciler.ts";
import { VirtualWorld } from "../world/virtual-world.ts";
import { clusterOf, do_, id } from "./states.ts";

const listen = () => () => undefined;
const none = () => [];

test("a replica waits its turn again at the next move, also if it has led the last one", async () => {
  const world = new VirtualWorld(1);
  const state = clusterOf([null, null, null, null, null]);
  const topicId = id(1);
  const assignments = [[1, 2, 3].map((nodeId) => ({ nodeId, incarnation: 1 }))];
  do_(state, { kind: "createTopic", name: "a", topicId, assignments, configs: {} });
  const logId = logIdOf({ topicId, partition: 0 });
  const move = (expected: number[], nodes: number[]) =>
    do_(state, { kind: "assignReplicas", topicId, changes: [{ partition: 0, nodes, expected }] });
  const wake = mock(async () => null);
  let replica: object | null = null;
  const parts = {
    world,
    nodeId: 2,
    controller: { state, onChange: listen, onLeader: listen, isDeleted: () => false },
    host: { onDamage: listen, logIds: none, led: none, replica: () => replica },
    logs: { logIds: none, incarnationOf: () => 1, wake },
    leaderships: { tick: none, close: none },
  };
  move([1, 2, 3], [1, 2, 4]);
  const reconciler = new Reconciler(parts as unknown as ReconcilerParts);
  await world.run(1_500);
  // It leads. No step is taken, for it has no members.
  replica = { logId, ready: true, role: { leaderId: 2 } };
  await world.run(5_000);
  replica = null;
  move([1, 2, 4], [1, 2, 5]);
  await world.run(1_500);
  expect(wake).not.toHaveBeenCalled();
  await world.run(2_000);
  expect(wake).toHaveBeenCalled();
  reconciler.close();
});
