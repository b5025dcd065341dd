// A cluster's upkeep with whole nodes in virtual time; controller/upkeep.ts says how to run seeds of it.

import { expect, spyOn, test } from "bun:test";
import { granted } from "../../src/errors.ts";

import { idsOf } from "../../src/cluster/layout.ts";
import { LoadReports } from "../../src/cluster/load-reports.ts";
import { HostedReplica } from "../../src/consensus/hosted-replica.ts";
import { refuse } from "../../src/errors.ts";
import { batchOf } from "../broker/batches.ts";
import { Stream } from "../world/random.ts";
import { ProcessWorld } from "../world/virtual-time.ts";
import { Clients, placesAt } from "./controller/clients.ts";
import { Ledger, type Receipt } from "./controller/ledger.ts";
import { heal } from "./controller/operator.ts";
import { Site } from "./controller/site.ts";
import { demand, impatience, upkeep } from "./controller/upkeep.ts";

/** So many nodes, and a topic "t" with a record in each partition. */
function formed(site: Site, nodes: number, replicas: number[][]) {
  const ledger = new Ledger(site);
  const scene = { site, ledger, clients: new Clients(site, ledger) };
  const settings = { ...impatience, "cluster.move.bytes.per.second": "1000000" };
  site.configure = (node) => ({ ...node, settings });
  while (site.machines.length < nodes) {
    const machine = site.add();
    demand(site, "it joins", () => machine.broker !== null);
  }
  site.run(1_500);
  const [{ cluster, topics, records, controller }] = site.brokers;
  site.await(topics.create({ name: "t", replicas }));
  const check = () => heal(scene, { mayRecover: false });
  check();
  const write = (partition: number, bytes: number) => {
    const appends = [
      { topic: "t", partition, batch: batchOf(String(site.time.now).padEnd(bytes)) },
    ];
    site.await(records.produce({ acks: "all", timeoutMs: 4_000, trusted: false, appends }));
  };
  const voters = () => controller.state.topic("t")!.assignments.map((one) => idsOf(one).join(""));
  return { scene, cluster, controller, check, write, voters };
}

/** Of nodes 1 and 2. */
const smallDisks = (capacityBytes: number) =>
  spyOn(LoadReports.prototype, "all").mockImplementation(async function (this: LoadReports) {
    return (await Promise.all([this.of(1), this.of(2)])).map((one) => ({
      ...one!,
      capacityBytes,
    }));
  });

test.each(["drain", "absence", "replace", "renumber"] as const)(
  "%s, with faults inside",
  (name) => {
    using site = new Site(1);
    const { scene, check } = formed(site, name === "absence" || name === "drain" ? 4 : 3, [
      [1, 2, 3],
      [3, 2, 1],
    ]);
    upkeep[name](scene, new Stream(1, name));
    check();
  },
  120_000,
);

test("a node that is drained for a restart leads nothing until it is back in service", () => {
  using site = new Site(1);
  const { cluster, controller } = formed(site, 3, [[1, 2, 3]]);
  expect(site.await(cluster.setMaintenance(1, "restart"))).toMatchObject({ pending: 2 });
  site.run(6_000);
  expect(site.await(cluster.maintenance(1))).toMatchObject({
    pending: 0,
    replicas: 1,
    neededBy: 0,
  });
  expect(site.waitFor(() => controller.leads || cluster.leaderIdOf("t", 0) === 1, 17_000)).toBe(
    false,
  );
  site.await(cluster.setMaintenance(1, "none"));
  demand(site, "it leads again", () => cluster.leaderIdOf("t", 0) === 1);
  site.machines[2].kill();
  site.run(2_000);
  expect(site.await(cluster.maintenance(1))).toMatchObject({ neededBy: 2 });
}, 60_000);

test("a drain says which replicas stay, and why", () => {
  using site = new Site(1);
  const { cluster } = formed(site, 4, [[1, 2, 3]]);
  site.machines[3].kill();
  site.run(1_500);
  expect(granted(site.await(cluster.setMaintenance(2, "drain"))!).obstacles).toContainEqual({
    topic: "t",
    partitions: [0],
    kind: "stays",
    detail: "node 4 could take it, but does not answer",
  });
}, 60_000);

test("a node is needed by a topic that would fall below min.insync.replicas, not by one that is below it", () => {
  using site = new Site(1);
  const { cluster } = formed(site, 3, [[1, 2, 3]]);
  const neededWith = (wanted: string) => {
    const configs = { "min.insync.replicas": wanted };
    const topic = { name: wanted, partitions: 1, replicationFactor: 3, configs };
    granted(site.await(site.machines[0].broker!.topics.create(topic))!);
    return granted(site.await(cluster.maintenance(2))!).neededBy;
  };
  expect(["2", "4", "3"].map(neededWith)).toEqual([0, 0, 1]);
}, 60_000);

test("--replace is refused for a stranger, a node that runs, and one that alone has a partition", () => {
  using site = new Site(1);
  formed(site, 3, [[3]]);
  site.machines[2].kill();
  site.run(2_000);
  for (const [replaces, why] of [
    [9, "no member"],
    [2, "it is running"],
    [3, "nobody else has t-0"],
  ] as const) {
    site.configure = (node) => ({ ...node, peer: { ...node.peer!, replaces } });
    const machine = site.add();
    site.run(500);
    expect(machine.failure?.message).toContain(why);
  }
}, 60_000);

test("a busy node gives a leadership away, once the load has lasted", () => {
  using site = new Site(1);
  const { write, voters } = formed(site, 2, [
    [1, 2],
    [1, 2],
  ]);
  const all = spyOn(LoadReports.prototype, "all").mockImplementation(async function (
    this: LoadReports,
  ) {
    // As if a thousand times as much were written.
    return (await Promise.all([this.of(1), this.of(2)])).map((one) => ({
      ...one!,
      load: one!.load * 1e3,
      busiest: one!.busiest.map(([logId, load]) => [logId, load * 1e3] as const),
    }));
  });
  const seen = Array.from({ length: 18 }, () => {
    for (const partition of [0, 1]) write(partition, 1_000);
    site.run(5_000);
    return voters().sort().join();
  });
  all.mockRestore();
  expect([seen[10], seen[17]]).toEqual(["12,12", "12,21"]);
}, 60_000);

test("a full disk gives a replica away, unless that is paused, at the rate that is set", () => {
  using site = new Site(1);
  const { cluster, controller, write, voters, check } = formed(site, 2, [[2], [2]]);
  site.await(cluster.alterRebalance({ paused: true }));
  using _ = smallDisks(2e7);
  for (let n = 0; n < 12; n += 1) write(n % 2, 900_000);
  // What is still in memory is not throttled.
  site.machines[1].kill();
  site.machines[1].start();
  site.run(31_000);
  expect(site.await(site.brokers[1].cluster.rebalancePlan())).toMatchObject({
    moves: [{ kind: "replica", from: 2, to: 1 }],
    seconds: 6,
  });
  site.await(cluster.alterRebalance({ paused: false }));
  demand(site, "it begins", () => voters().includes("1"));
  const hasCopied = (bytes: number) => () => {
    const plan = site.await(cluster.rebalancePlan())!;
    return "nodes" in plan && plan.nodes[0].bytes >= bytes;
  };
  demand(site, "the first page arrives", hasCopied(900_000));
  const began = site.time.now;
  demand(site, "the last page arrives", hasCopied(5_400_000));
  expect(site.time.now - began).toBeWithin(3_500, 8_000);
  demand(site, "it ends", () => controller.state.unsettled === 0);
  check();
  expect(site.await(cluster.rebalancePlan())).toMatchObject({ moves: [] });
}, 60_000);

test("a replacement does not vote for a replica that was leaving its predecessor", () => {
  using site = new Site(1);
  const { scene, cluster, controller, check } = formed(site, 5, [[4, 2, 3]]);
  const [, behind, lost, leader] = site.machines;
  const place = placesAt(site.brokers[0]).find(({ topic }) => topic === "t")!;
  behind.kill();
  expect(site.await(scene.clients.write(site.brokers[0], place))).toHaveProperty("offset");
  leader.kill();
  lost.replaceFolder(null);
  behind.start();
  site.run(4_000);
  expect(site.await(cluster.reassign([{ ...place, nodes: [4, 2, 5] }]))).toEqual([{ ok: true }]);
  lost.replaces = 3;
  lost.pointAtOthers();
  lost.start();
  site.run(12_000);
  const { unsettled } = controller.state;
  check();
  expect([unsettled, lost.nodeId]).toEqual([1, 3]);
}, 60_000);

test.each(["source", "target"])(
  "a sole replica is on its second move when the %s dies",
  (end) => {
    using site = new Site(1);
    const { cluster, controller, check, voters } = formed(site, 3, [[1]]);
    const move = (to: number) => cluster.reassign([{ topic: "t", partition: 0, nodes: [to] }]);
    site.await(move(2));
    check();
    site.network.cut(2, 3);
    site.await(move(3));
    site.machines[end === "source" ? 1 : 2].kill();
    site.run(2_000);
    if (end === "source")
      expect(site.await(cluster.removeNode(2, { force: false }))).toMatchObject({
        detail: expect.stringContaining("nobody else has t-0"),
      });
    else
      expect([site.waitFor(() => controller.state.unsettled === 0, 30_000), ...voters()]).toEqual([
        true,
        "2",
      ]);
    check();
  },
  60_000,
);

test("the balance does not take back what an operator has just moved", () => {
  using site = new Site(1);
  const { cluster, write, check } = formed(site, 2, [[1], [1]]);
  using _ = smallDisks(3e4);
  for (const partition of [0, 1]) write(partition, 10_000);
  expect(site.await(cluster.rebalancePlan())).toMatchObject({ moves: [{ from: 1 }] });
  site.await(cluster.reassign([0, 1].map((partition) => ({ topic: "t", partition, nodes: [2] }))));
  check();
  expect(site.await(cluster.rebalancePlan())).toMatchObject({ moves: [] });
}, 60_000);

test("a move out of a forbidden region cannot be cancelled", () => {
  using site = new Site(1);
  site.hasRegions = true;
  const { cluster, controller, voters } = formed(site, 3, [[2]]);
  site.network.cut(2, 3);
  const changes = { "placement.only": site.machines[2].region };
  site.await(controller.submit({ kind: "alterPlacement", changes }));
  demand(site, "it begins", () => voters().includes("3"));
  expect(site.await(cluster.reassign([{ topic: "t", partition: 0, nodes: null }]))).toMatchObject([
    { code: "invalid_replica_assignment" },
  ]);
}, 60_000);

test("a cancelled move keeps the leader", () => {
  using site = new Site(1);
  const { cluster, voters, check } = formed(site, 4, [[2, 3, 1]]);
  const move = (nodes: number[] | null) =>
    site.await(cluster.reassign([{ topic: "t", partition: 0, nodes }]));
  site.network.cut(2, 4);
  move([2, 1, 4]);
  site.run(1_000);
  expect([move(null), voters()]).toEqual([[{ ok: true }], ["231"]]);
  check();
}, 60_000);

test("a move is not cancelled while no leader says where the replicas were", () => {
  using site = new Site(1);
  const { cluster, voters } = formed(site, 3, [[2]]);
  const move = (nodes: number[] | null) =>
    site.await(cluster.reassign([{ topic: "t", partition: 0, nodes }]));
  site.machines[1].kill();
  move([3]);
  expect([move(null), voters()]).toMatchObject([[{ code: "not_leader_or_follower" }], ["3"]]);
}, 60_000);

test("a new disk at a member's address must be in that member's region", () => {
  using site = new Site(1);
  site.hasRegions = true;
  formed(site, 3, [[1, 2, 3]]);
  const [other, , lost] = site.machines;
  for (const region of [other.region, null, lost.region]) {
    lost.replaceFolder(null);
    site.run(2_000);
    site.configure = (node) => ({ ...node, peer: { ...node.peer!, region } });
    lost.pointAtOthers();
    lost.start();
    site.run(2_000);
    if (region === lost.region) demand(site, "it joins", () => lost.broker !== null);
    else expect(lost.failure?.message).toContain(`belong in --region ${lost.region}`);
  }
  expect(lost.nodeId).toBe(3);
}, 60_000);

test("a node joins while as many partitions move as the controller's leader takes at once", () => {
  using site = new Site(1);
  const replicas = Array.from({ length: 8 }, () => [1]);
  const { cluster } = formed(site, 2, replicas);
  const changeMembers = Reflect.get(HostedReplica.prototype, "changeMembers");
  const slow = spyOn(HostedReplica.prototype, "changeMembers");
  using _ = { [Symbol.dispose]: () => slow.mockRestore() };
  slow.mockImplementation(function (this: HostedReplica, target) {
    return this.logId === "controller" ? changeMembers.call(this, target) : new Promise(() => {});
  });
  const moves = replicas.map((_nodes, partition) => ({ topic: "t", partition, nodes: [1, 2] }));
  granted(site.await(cluster.reassign(moves))!);
  site.run(500);
  const machine = site.add();
  expect(site.waitFor(() => machine.broker !== null, 5_000)).toBe(true);
}, 60_000);

test("a stuck move holds the balance for five minutes, and then only its own nodes", () => {
  using site = new Site(1);
  const { cluster, controller, write, voters } = formed(site, 4, [[1], [1], [3]]);
  site.network.cut(3, 4);
  site.await(cluster.reassign([{ topic: "t", partition: 2, nodes: [4] }]));
  using _ = spyOn(LoadReports.prototype, "all").mockImplementation(async function (
    this: LoadReports,
  ) {
    const reports = await Promise.all([1, 2, 3, 4].map((nodeId) => this.of(nodeId)));
    // The stuck move's nodes have the most room.
    return reports.map((one, i) => ({ ...one!, capacityBytes: i < 2 ? 3e4 : 3e6 }));
  });
  for (const partition of [0, 1]) write(partition, 10_000);
  site.run(290_000);
  expect(voters()).toEqual(["1", "1", "4"]);
  site.run(50_000);
  expect([controller.state.unsettled, ...voters().sort()]).toEqual([1, "1", "2", "4"]);
}, 120_000);

test("a leader with old metadata does not move to a replica that was given up since", () => {
  using site = new Site(1);
  const { scene, cluster, controller, check } = formed(site, 6, [[2]]);
  const place = placesAt(site.brokers[0]).find(({ topic }) => topic === "t")!;
  const move = (nodes: number[]) => site.await(cluster.reassign([{ ...place, nodes }]));
  move([2, 4]);
  check();
  for (const voter of [2, 4]) for (const target of [5, 6]) site.network.cut(voter, target);
  using changes = spyOn(HostedReplica.prototype, "changeMembers");
  move([6]);
  site.run(500);
  // Nodes 4 and 6 do not hear that the move has another target.
  for (const stale of [4, 6]) site.network.cut(1, stale);
  move([5]);
  const leaving = () => idsOf(controller.state.topic("t")!.moves.get(0)!.removing);
  demand(site, "node 6 is given up", () => !leaving().includes(6));
  for (const voter of [2, 4]) site.network.heal(voter, 6);
  const leader = changes.mock.contexts.at(-1) as HostedReplica;
  changes.mockClear();
  site.await(leader.transferLeadership(4));
  site.run(11_000);
  expect(leader.role.leaderId).toBe(4);
  const wanted = changes.mock.calls.flatMap(([{ voters, learners }]) => [...voters, ...learners]);
  expect(idsOf(wanted)).not.toContain(6);
  expect(site.await(scene.clients.write(site.brokers[3], place))).toHaveProperty("offset");
  check();
}, 60_000);

test("a member with old metadata renews all replicas of a node that lost its journal", () => {
  using site = new Site(1);
  const { scene, check } = formed(site, 5, [[1]]);
  const [, behind, lost] = site.machines;
  site.network.cut(1, 2);
  site.await(site.brokers[0].topics.create({ name: "new", replicas: [[4, 2, 3]] }));
  const place = placesAt(site.brokers[0]).find(({ topic }) => topic === "new")!;
  expect(site.await(scene.clients.write(site.brokers[0], place))).toHaveProperty("offset");
  site.machines[3].kill();
  lost.replaceFolder(null);
  site.run(200);
  lost.pointAtOthers([behind]);
  lost.start();
  site.run(200);
  site.network.heal();
  site.run(12_000);
  check();
}, 60_000);

test.each([
  ["is to be one of two", [[2, 3]]],
  ["is to be on two others", [[3, 4]]],
  ["has got another target", [[3, 1], [4]]],
])(
  "a sole replica that %s still keeps its node from being replaced",
  (_, plans) => {
    using site = new Site(1);
    const { cluster, check } = formed(site, 4, [[1]]);
    const move = (nodes: number[]) =>
      site.await(cluster.reassign([{ topic: "t", partition: 0, nodes }]));
    move([2]);
    check();
    site.machines[1].kill();
    for (const nodes of plans) move(nodes);
    site.run(2_000);
    site.configure = (node) => ({ ...node, peer: { ...node.peer!, replaces: 2 } });
    const machine = site.add();
    demand(site, "it gives up waiting for the move", () => machine.failure !== null);
    expect(machine.failure?.message).toContain("nobody else has t-0");
  },
  60_000,
);

test("a sole replica is planned again before its arrival is reported", () => {
  using site = new Site(1);
  const { cluster, check } = formed(site, 3, [[1]]);
  const move = (to: number) =>
    site.await(cluster.reassign([{ topic: "t", partition: 0, nodes: [to] }]));
  const [, target] = site.machines;
  spyOn(target.broker!.controller, "submit").mockResolvedValue(refuse("node_unreachable", "Lost"));
  move(2);
  site.run(4_000);
  target.kill();
  move(3);
  site.run(2_000);
  expect(site.await(cluster.removeNode(2, { force: false }))).toMatchObject({
    detail: expect.stringContaining("nobody else has t-0"),
  });
  check();
}, 60_000);

test.each([
  ["its own", 1],
  ["its neighbour's", 7],
])(
  "a read in a session does not go back when a move empties %s replica",
  (_, reader) => {
    using site = new Site(1);
    site.hasRegions = true;
    const { scene, cluster, controller } = formed(site, 7, [[2, 1]]);
    const { records } = site.brokers[reader - 1];
    const [place] = placesAt(site.brokers[0]).filter(({ topic }) => topic === "t");
    const positions = [{ ...place, offset: 0, maxBytes: 1_000 }];
    const how = { maxBytes: 1_000, minBytes: 1, maxWaitMs: 0, consistency: "local" } as const;
    const { offset } = site.await(scene.clients.write(site.brokers[0], place)) as Receipt;
    const seen = new Map([[0, offset + 1]]);
    const batches = () => {
      const fetched = site.await(records.fetch({ positions, seen, ...how }))!;
      const [part] = "ok" in fetched ? [] : fetched.partitions;
      return part.ok ? part.batches.length : -1;
    };
    site.run(500);
    const before = batches();
    expect(records.reach("t", [{ partition: 0, offset: offset + 1 }], "local")).toBe("local");
    site.await(cluster.reassign([{ ...place, nodes: [2, 3] }]));
    demand(site, "it has left", () => controller.state.unsettled === 0);
    // The region's new replica is never filled.
    const target = reader === 1 ? 1 : 4;
    const { prototype } = HostedReplica;
    using _stuck = spyOn(prototype, "changeMembers").mockResolvedValue(refuse("overloaded", "No"));
    site.await(cluster.reassign([{ ...place, nodes: [2, 3, target] }]));
    site.run(100);
    expect(batches()).toBe(before);
  },
  60_000,
);

test("a node that is drained for a restart gives no leadership to a replica that is leaving", () => {
  using site = new Site(1);
  const { cluster } = formed(site, 3, [[2, 1]]);
  site.network.cut(2, 3);
  site.await(cluster.reassign([{ topic: "t", partition: 0, nodes: [2, 3] }]));
  site.await(cluster.setMaintenance(2, "restart"));
  expect(site.waitFor(() => cluster.leaderIdOf("t", 0) === 1, 7_000)).toBe(false);
}, 60_000);

test("a node is needed while another one is refilled", () => {
  using site = new Site(1);
  const { cluster, controller, write } = formed(site, 3, [[1, 2, 3]]);
  for (let n = 0; n < 6; n += 1) write(0, 500_000);
  const { topicId, assignments } = controller.state.topic("t")!;
  const [place, replica] = [{ topicId, partition: 0 }, assignments[0][2]];
  site.await(controller.submit({ kind: "replaceReplica", ...place, replica }));
  expect(site.await(cluster.maintenance(2))).toMatchObject({ neededBy: 1 });
  demand(site, "it is refilled", () => controller.state.unsettled === 0);
  expect(site.await(cluster.maintenance(2))).toMatchObject({ neededBy: 0 });
}, 60_000);

test("a voter is needed until the replicas that a move adds have their votes", () => {
  using site = new Site(1);
  const { cluster } = formed(site, 4, [[1, 2]]);
  site.machines[3].leaveRoom(0);
  site.await(cluster.reassign([{ topic: "t", partition: 0, nodes: [1, 3, 4] }]));
  site.run(1_000);
  expect(granted(site.await(cluster.maintenance(2))!).obstacles).toMatchObject([
    { topic: "t", detail: expect.stringContaining("1 of 2 replicas would be left") as string },
  ]);
}, 60_000);

test("a machine that was replaced does not get its name back by a member that has missed that", () => {
  using site = new Site(1);
  const [first, second] = [site.add(), site.add(), site.add()];
  site.run(3_000);
  const { controller } = first.broker!;
  const machine = (key: string, port: number) => ({
    version: "0.1.0",
    levels: controller.levels.range,
    key,
    peer: { host: "memory", port },
  });
  const [former, successor] = [machine("former", 40), machine("successor", 41)];
  site.await(controller.submit({ kind: "joinNode", requestId: "a request", ...former }));
  site.run(1_000);
  const { nodeId, controllerIncarnation: incarnation } = controller.state.nodes.get(4)!;
  site.network.isolate(second.nodeId);
  site.await(controller.submit({ kind: "registerNode", nodeId, ...successor }));
  site.await(controller.submit({ kind: "replaceControllerReplica", nodeId, incarnation }));
  site.run(5_000);

  const world = new ProcessWorld(site.time, new Stream(1, "former"));
  const moved = { nodeId, clusterId: controller.state.clusterId, ...former };
  const answer = site.network
    .forProcess(40, world, null)
    .join({ host: "memory", port: second.port }, { moved, incarnation }, null);
  site.run(500);
  site.network.heal();
  const outcome = site.await(answer);
  expect(controller.state.nodes.get(nodeId)).toMatchObject({ key: "successor" });
  expect(outcome).toMatchObject({ members: { replaced: true } });
}, 60_000);

test("a node with a new key and address is not called replaced by a member that has missed both", () => {
  using site = new Site(1);
  const [first, second] = [site.add(), site.add(), site.add()];
  site.run(3_000);
  const { controller } = first.broker!;
  const program = { version: "0.1.0", levels: controller.levels.range };
  const before = { ...program, key: "lost", peer: { host: "memory", port: 40 } };
  const after = { ...program, key: "new", peer: { host: "memory", port: 41 } };
  site.await(controller.submit({ kind: "joinNode", requestId: "a request", ...before }));
  const { nodeId, controllerIncarnation: incarnation } = controller.state.nodes.get(4)!;
  site.await(controller.submit({ kind: "replaceControllerReplica", nodeId, incarnation }));
  site.run(1_000);
  site.network.isolate(second.nodeId);
  site.await(controller.submit({ kind: "registerNode", nodeId, ...after }));
  site.run(5_000);

  const world = new ProcessWorld(site.time, new Stream(1, "moved"));
  const moved = { nodeId, clusterId: controller.state.clusterId, ...after };
  const answer = site.network
    .forProcess(41, world, null)
    .join({ host: "memory", port: second.port }, { moved, incarnation }, null);
  site.run(500);
  site.network.heal();
  expect(site.await(answer)).toMatchObject({ ok: true });
}, 60_000);

test("a node that takes its metadata anew keeps a peer which the member that it asks does not know", () => {
  using site = new Site(1);
  const [first, second, third] = [site.add(), site.add(), site.add()];
  site.run(3_000);
  site.await(first.broker!.controller.replica.transferLeadership(third.nodeId));
  site.run(1_000);
  first.leaveRoom(0);
  const fourth = site.add();
  fourth.kill();
  fourth.pointAtOthers([third]);
  fourth.start();
  demand(site, "it joins", () => fourth.broker !== null);
  expect(first.broker!.controller.state.nodes.size).toBe(3);
  [second, third].find(({ nodeId }) => nodeId === 2)!.broker!.controller.replaceDamaged();
  site.run(1_000);
  first.leaveRoom(Infinity);
  site.run(15_000);
  const links = site.network.at(2)!.links();
  expect(links.map(({ nodeId }) => nodeId).sort((a, b) => a - b)).toEqual([1, 3, 4]);
}, 60_000);
