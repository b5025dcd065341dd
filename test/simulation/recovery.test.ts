// `cluster recover` with whole nodes in virtual time: it gives up only what lies on lost nodes alone.

import { expect, spyOn, test } from "bun:test";

import { Departures } from "../../src/cluster/departures.ts";
import { Fault } from "../../src/errors.ts";
import { silentLog } from "../../src/node/logs.ts";
import { writeOrder } from "../../src/node/recovering.ts";
import { SurvivingNode } from "../../src/node/survivor.ts";
import { Stream } from "../world/random.ts";
import { ProcessWorld } from "../world/virtual-time.ts";
import { formed, topicId } from "./controller/formed.ts";
import type { Machine } from "./controller/machine.ts";
import { Site } from "./controller/site.ts";
import { demand } from "./controller/upkeep.ts";

/** Calls `act` in place of sending each call of that verb from the machine's present process. */
function intercept(site: Site, { nodeId }: Machine, verb: string, act: (to: number) => boolean) {
  const transport = site.network.at(nodeId)!;
  const send = transport.send.bind(transport);
  spyOn(transport, "send").mockImplementation(
    (to, lane, packet) =>
      (Buffer.from(packet.head).includes(verb) && act(to)) || send(to, lane, packet),
  );
}

/** They die when all notices are written, just before the holder would decide the recovery. */
function dieBeforeDeciding(...machines: Machine[]): void {
  const accept = spyOn(SurvivingNode.prototype, "accept").mockImplementation(() => {
    accept.mockRestore();
    for (const machine of machines) machine.kill();
    throw new Fault("shutting_down", "It was killed");
  });
}

/** Of seven nodes, with a record on 1, 6 and 7: nodes 1 and 2 obey a recovery, 6 and 7 are cut off with their notices. */
function inDoubt(site: Site) {
  const cluster = formed(site, 7, [1, 6, 7]);
  site.await(cluster.write(1));
  site.run(1_000);
  cluster.lose([3, 4, 5]);
  intercept(site, cluster.node(1), "recovery-order", () => {
    for (const near of [1, 2])
      for (const far of [6, 7]) {
        site.network.cut(near, far);
        site.network.cut(far, near);
      }
    return false;
  });
  site.await(cluster.recover(1));
  expect([6, 7].map((nodeId) => cluster.node(nodeId).hasNotice)).toEqual([true, true]);
  return cluster;
}

test("a survivor that dies between its notice and its order keeps its records", () => {
  using site = new Site(1);
  const { node, write, lose, recover, check } = formed(site, 6, [6]);
  site.await(write(6));
  lose([3, 4, 5]);
  intercept(site, node(1), "recovery-order", (to) => to === 6 && (node(6).kill(), true));
  void recover(1);
  site.run(40_000);
  check();
}, 60_000);

test("the notice of a recovery that broke off is not taken for that of a later one", () => {
  using site = new Site(1);
  const { node, write, lose, recover, check } = formed(site, 6, [1, 2, 6]);
  site.await(write(1));
  lose([3, 4, 5]);
  // Node 1 would have had the metadata and the partition.
  intercept(
    site,
    node(1),
    "recovery-notice",
    () => (site.time.after(0, () => node(1).kill()), true),
  );
  void recover(1);
  site.run(2_000);
  expect(site.await(recover(2))).toMatchObject({ survivors: [2, 6] });
  site.run(8_000);
  expect(site.await(write(2))).toHaveProperty("offset");
  using follows = spyOn(SurvivingNode.prototype, "follow");
  check();
  expect(new Set(follows.mock.results.map(({ value }) => value))).toEqual(new Set([false]));
}, 60_000);

test.each([
  ["a majority", [6, 7, 2], null],
  // Node 2 stays a learner until node 5 has caught up too.
  ["a sole voter", [6], [6, 2, 5]],
])(
  "%s among the survivors acknowledges nothing that the chosen copy lacks",
  (_, replicas, wanted) => {
    using site = new Site(1);
    const { node, write, move, lose, recover, check } = formed(site, 7, replicas);
    site.await(write(6));
    site.network.cut(6, 5);
    if (wanted !== null) move(wanted);
    site.run(1_000);
    lose([3, 4, 5]);
    // Node 2 restarts first, and the others' orders are late.
    for (const other of [6, 7]) site.network.cut(2, other);
    intercept(site, node(1), "recovery-order", (to) => to === 6 && (void write(6), true));
    void recover(1);
    site.run(8_000);
    check();
  },
  60_000,
);

test.each(["go on running", "restart"])(
  "survivors that are cut off between notice and order, and %s, acknowledge nothing",
  (then) => {
    using site = new Site(1);
    const { node, write, check } = inDoubt(site);
    if (then === "restart")
      for (const nodeId of [6, 7]) {
        node(nodeId).kill();
        node(nodeId).start();
      }
    site.run(45_000);
    expect(site.await(write(6))).toMatchObject({ ok: false });
    check();
  },
  60_000,
);

test("survivors that all have their notice call off a recovery whose orders never came", () => {
  using site = new Site(1);
  const { node, write, lose, recover, check } = formed(site, 6, [2, 6, 1]);
  site.await(write(2));
  lose([3, 4, 5]);
  dieBeforeDeciding(node(1));
  void recover(1);
  site.run(2_000);
  node(1).start();
  site.run(40_000);
  expect(site.await(write(2))).toMatchObject({ offset: 1 });
  expect(site.await(recover(1))).toMatchObject({ ok: true });
  site.run(15_000);
  expect(node(2).broker!.controller.reachesLeader).toBe(true);
  check();
}, 60_000);

test.each([
  ["one has no notice", "recovery-notice"],
  ["the lost nodes are back", "recovery-order"],
])(
  "survivors go on as before where %s",
  (_, verb) => {
    using site = new Site(1);
    const { node, write, lose, recover, check } = formed(site, 6, [2, 6]);
    site.await(write(2));
    lose([3, 4, 5]);
    if (verb === "recovery-order") dieBeforeDeciding(node(1));
    else intercept(site, node(1), verb, (to) => to === 6 && (node(1).kill(), true));
    void recover(1);
    site.run(2_000);
    if (verb === "recovery-order") for (const nodeId of [3, 4, 5]) node(nodeId).start();
    site.run(45_000);
    // A recovery would have moved the offsets far on.
    expect(site.await(write(2))).toMatchObject({ offset: 1 });
    check();
  },
  60_000,
);

test("a second recovery that breaks off does not end the doubt about the first", () => {
  using site = new Site(1);
  const { node, write, recover, check } = inDoubt(site);
  site.run(6_000);
  intercept(site, node(6), "recovery-notice", () => true);
  expect(site.await(recover(6))).toMatchObject({ ok: false });
  site.run(35_000);
  expect(site.await(write(6))).toMatchObject({ ok: false });
  expect(JSON.stringify(node(7).broker!.status())).toContain("until all of nodes 1, 2, 6, 7 reach");
  check();
}, 60_000);

test("two recoveries at once leave no survivor behind", () => {
  using site = new Site(1);
  const { write, lose, recover, check } = formed(site, 6, [2]);
  site.await(write(2));
  lose([3, 4, 5]);
  void recover(1);
  site.run(1);
  void recover(2);
  site.run(40_000);
  check();
}, 60_000);

test("the notice of the release before, which names no survivors, does nothing by itself", () => {
  using site = new Site(1);
  const { node, write, lose, recover, check } = formed(site, 6, [6]);
  site.await(write(6));
  lose([3, 4, 5]);
  const take = Reflect.get(SurvivingNode.prototype, "expect");
  const older = spyOn(SurvivingNode.prototype, "expect").mockImplementation(function (
    this: SurvivingNode,
    order,
  ) {
    take.call(this, { ...order, survivors: undefined });
  });
  intercept(site, node(1), "recovery-notice", (to) => to === 6);
  const outcome = site.await(recover(1));
  older.mockRestore();
  expect(outcome).toMatchObject({ ok: false });
  site.run(35_000);
  check();
}, 60_000);

test("survivors do not begin an unused partition beside its chosen copy", () => {
  using site = new Site(1);
  const { node, write, lose, recover, check } = formed(site, 6, [2, 6, 1]);
  lose([3, 4, 5]);
  site.await(recover(1));
  node(1).kill();
  demand(site, "the others serve", () => (site.run(500), site.brokers.length === 2));
  site.await(write(2));
  check();
}, 60_000);

test("nor do replicas that are leaving", () => {
  using site = new Site(1);
  const { node, write, move, lose, recover, check } = formed(site, 7, [7, 2, 6]);
  // They hear of the move only after the recovery.
  for (const nodeId of [2, 6, 7]) site.network.isolate(nodeId);
  site.run(3_000);
  move([3, 4, 5]);
  lose([3, 4, 5]);
  site.network.heal();
  site.run(3_000);
  expect(site.await(recover(1))).toMatchObject({ ok: true });
  // Node 2 has the chosen copy, and does not lead yet.
  node(2).kill();
  site.run(12_000);
  expect(site.await(write(6))).toMatchObject({ ok: false });
  check();
}, 60_000);

test("the best copy that is left is kept though the metadata has given it up", () => {
  using site = new Site(1);
  const { node, write, move, lose, recover, check } = formed(site, 6, [5]);
  site.await(write(5));
  move([5, 6]);
  check();
  site.network.cut(1, 6);
  move([5]);
  demand(site, "it has left", () => node(1).broker!.controller.state.unsettled === 0);
  lose([3, 4, 5]);
  site.network.heal();
  site.run(3_000);
  expect(site.await(recover(1))).toMatchObject({
    partitions: [{ best: { replica: { nodeId: 6 } } }],
  });
  site.run(5_000);
  check();
}, 60_000);

test.each(["waits for the lost node", "lets it go"])(
  "so it is where the entry that gives it up is committed by the recovery itself, and the comparison %s",
  (comparison) => {
    using site = new Site(1);
    const { node, write, move, lose, recover, check } = formed(site, 5, [1]);
    site.await(write(1));
    // The end of the move reaches the metadata's leader, and no majority.
    const { controller } = node(5).broker!;
    const submit = controller.submit.bind(controller);
    spyOn(controller, "submit").mockImplementation((command) => {
      if (command.kind === "confirmReplicas" && command.voters.every(({ nodeId }) => nodeId === 5))
        for (const nodeId of [2, 3, 4]) site.network.cut(1, nodeId);
      return submit(command);
    });
    move([5]);
    demand(site, "node 1 is cut off", () => !node(1).broker!.controller.leads);
    lose([2, 3, 4, 5]);
    using compare = spyOn(Departures.prototype, "compare");
    if (comparison === "lets it go") compare.mockResolvedValue(true);
    expect(site.await(recover(1))).toMatchObject({
      partitions: [{ best: { replica: { nodeId: 1 }, nextOffset: 1 } }],
    });
    site.run(5_000);
    expect(
      node(1)
        .replicas()
        .map(({ logId }) => logId),
    ).toContain(`${topicId}/0`);
    check();
  },
  60_000,
);

test("a survivor that a second recovery has left behind forgets the order of the first", () => {
  using site = new Site(1);
  const { node, write, lose, recover, check } = formed(site, 6, [2, 6, 1]);
  site.await(write(2));
  lose([3, 4, 5]);
  site.await(recover(1));
  node(1).kill();
  site.run(8_000);
  expect(site.await(recover(2))).toMatchObject({ survivors: [2, 6] });
  site.run(5_000);
  const kept = () => node(2).broker!.controller.state.nodes.get(2)!.controllerIncarnation;
  const before = kept();
  check();
  site.run(5_000);
  expect(kept()).toBe(before);
}, 60_000);

test("a survivor whose metadata is replaced keeps its copies when it asks a node that is starting", () => {
  using site = new Site(1);
  const { node, write, lose, recover, check } = formed(site, 5, [2, 3, 4]);
  site.await(write(2));
  lose([3, 4, 5]);
  site.await(recover(1));
  // Node 2 has been called by its successor's name when its three seconds without a leader are over.
  demand(site, "both are down", () => site.brokers.length === 0);
  demand(site, "node 1 serves", () => node(1).broker !== null);
  site.run(1_200);
  node(1).kill();
  node(1).start();
  site.run(5_000);
  check();
}, 60_000);

test("a partition that is moved away from a first voter and back before its first election gets a leader", () => {
  using site = new Site(1);
  const { node, write, check } = formed(site, 3, [3, 2]);
  // Neither hears of the first move before the second.
  const { controller } = node(1).broker!;
  const assign = (expected: number[], nodes: number[]) =>
    controller.submit({
      kind: "assignReplicas",
      topicId,
      changes: [{ partition: 0, expected, nodes }],
    });
  site.await(Promise.all([assign([3, 2], [1, 2]), assign([1, 2], [3, 1, 2])]));
  check();
  expect(site.await(write(1))).toHaveProperty("offset");
}, 60_000);

test("a command that broke off does not give up what the lost nodes acknowledge after their return", () => {
  using site = new Site(1);
  const { node, write, lose, recover, check } = formed(site, 5, [3, 4, 5]);
  lose([3, 4, 5]);
  dieBeforeDeciding(node(1), node(2));
  void recover(1);
  site.run(2_000);
  for (const nodeId of [3, 4, 5]) node(nodeId).start();
  site.run(8_000);
  expect(site.await(write(3))).toHaveProperty("offset");
  // The survivors meet each other first.
  for (const nodeId of [3, 4, 5]) site.network.isolate(nodeId, [1, 2]);
  for (const nodeId of [1, 2]) node(nodeId).start();
  site.run(10_000);
  check();
}, 60_000);

test("a recovery takes in a survivor that joined while the asked node was down", () => {
  using site = new Site(1);
  const { node, write, move, lose, recover, check } = formed(site, 4, [1]);
  site.await(write(1));
  lose([4]);
  site.add();
  site.run(4_000);
  move([5]);
  demand(site, "it has moved", () => node(1).broker!.controller.state.unsettled === 0);
  lose([1, 2]);
  node(4).start();
  site.run(8_000);
  expect(site.await(recover(4))).toMatchObject({ ok: true });
  site.run(5_000);
  check();
}, 60_000);

test.each(["removal", "a recovery"])(
  "a node that was left alone by %s serves nobody from that folder once others have joined",
  (cause) => {
    using site = new Site(1);
    const { node, lose, recover } = formed(site, 2, [2]);
    const [first, second] = [node(1), node(2)];
    if (cause === "a recovery") {
      lose([1]);
      site.await(recover(2));
      site.run(8_000);
    }
    site.await(second.broker!.cluster.removeNode(1));
    demand(site, "it is removed", () => second.broker!.controller.state.nodes.size === 1);
    site.run(6_000);
    first.kill();
    site.machines = [second];
    second.backUp();
    const copy = second.copies.at(-1)!;
    const later = [site.add(), site.add()];
    site.run(5_000);
    second.replaceFolder(copy);
    // They call within the time that a node listens for them.
    for (const { nodeId } of later) site.network.isolate(nodeId, [2]);
    site.time.after(400, () => site.network.heal());
    second.start();
    expect(site.waitFor(() => second.broker !== null, 5_000)).toBe(false);
    expect(second.failure?.message).toContain("older copy");
  },
  60_000,
);

test("the end of a recovery leaves the notice of a later one", () => {
  using site = new Site(1);
  const world = new ProcessWorld(site.time, new Stream(1, "survivor"));
  const calls = { serve() {}, call: () => Promise.reject(new Error("Nobody is there")) };
  const node = { world, calls, log: silentLog, dir: site.dir, nodeId: 1, recovery: 1 };
  const parts = { ...node, connected: () => [], isLed: () => false, onResume() {}, restart() {} };
  writeOrder(site.dir, { recovery: 1, alone: [], stay: null, othersStay: true });
  const survivor = new SurvivingNode(parts);
  survivor.halt();
  survivor.expect({ recovery: 2, alone: [], stay: null, survivors: [1, 2] });
  site.await(survivor.end(null as never).then(() => true));
  const { isRecovering, isHalted } = new SurvivingNode(parts);
  expect({ isRecovering, isHalted }).toEqual({ isRecovering: false, isHalted: true });
});

test("an order that comes after the survivors have called it off is not obeyed", () => {
  using site = new Site(1);
  const { node, write, lose, recover, check } = formed(site, 6, [2, 6]);
  site.await(write(2));
  lose([3, 4, 5]);
  // The answer to the last notice is four seconds late, while node 2 restarts and asks.
  const transport = site.network.at(6)!;
  const send = transport.send.bind(transport);
  const late = spyOn(transport, "send").mockImplementation((to, lane, packet) => {
    if (to !== 1 || !node(6).hasNotice) return send(to, lane, packet);
    late.mockRestore();
    site.time.after(4_000, () => send(to, lane, packet));
    return true;
  });
  site.time.after(200, () => (node(2).kill(), node(2).start()));
  expect(site.await(recover(1))).toMatchObject({ ok: false });
  site.run(35_000);
  expect(site.await(write(2))).toMatchObject({ offset: 1 });
  check();
}, 60_000);

test("a folder that was copied with its notice comes back, though its node cannot start while halted", () => {
  using site = new Site(1);
  const { node, write, lose, recover, check } = formed(site, 5, [1, 2, 3]);
  lose([3, 4, 5]);
  dieBeforeDeciding(node(1));
  void recover(1);
  site.run(1_000);
  node(2).backUp();
  const copy = node(2).copies.at(-1)!;
  check();
  site.await(write(1));
  site.run(1_000);
  // The only other survivor cannot be asked.
  node(1).kill();
  node(2).replaceFolder(copy);
  node(2).start();
  expect(site.waitFor(() => node(2).broker?.controller.hasCaughtUp === true, 20_000)).toBe(true);
  check();
}, 60_000);

test.each([
  ["the cluster", [1, 2, 3], 3],
  ["a partition", [1, 4, 5], 5],
])(
  "nodes that were removed for a recovery of %s acknowledge nothing when they return together",
  (what, replicas, nodes) => {
    using site = new Site(1);
    const { node, write, lose, recover, check } = formed(site, nodes, replicas);
    const lost = replicas.slice(1).map(node);
    site.await(write(1));
    site.run(1_000);
    lose(replicas.slice(1));
    if (what === "the cluster") site.await(recover(1));
    site.run(8_000);
    for (const { nodeId } of lost)
      site.await(node(1).broker!.cluster.removeNode(nodeId, { force: true }));
    site.run(6_000);
    if (what === "a partition") site.await(recover(1));
    site.run(8_000);
    for (const machine of lost) machine.start();
    site.run(8_000);
    for (const { broker, nodeId } of lost) if (broker !== null) site.await(write(nodeId));
    const failures = lost.map(({ failure }) => failure?.message);
    for (const machine of lost) machine.kill();
    site.machines = site.machines.filter((one) => !lost.includes(one));
    check();
    for (const failure of failures) expect(failure).toContain("was removed from its cluster");
  },
  60_000,
);

const isEmpty = ({ broker }: Machine) => broker?.controller.replica.lastIndex === 0;

test("survivors whose metadata was never filled do not go on without it", () => {
  using site = new Site(1);
  const { node, write, lose, recover, check } = formed(site, 6, [2, 6, 1]);
  site.await(write(2));
  site.run(1_000);
  lose([3, 4, 5]);
  site.await(recover(1));
  node(1).kill();
  site.run(8_000);
  node(1).start();
  // Node 1 has the metadata, and dies when both others have dropped their old copies.
  const successors = [2, 6].map(node);
  site.time.runUntil(() => {
    for (const { nodeId } of successors.filter(isEmpty)) site.network.cut(1, nodeId);
    return successors.every(isEmpty);
  }, 30_000);
  lose([1]);
  expect(successors.every(isEmpty)).toBe(true);
  const outcome = site.await(recover(2));
  site.run(10_000);
  expect(outcome).toMatchObject({ detail: expect.stringContaining("no survivor has") });
  check();
}, 60_000);

test.each([
  [[1], true],
  [[1, 2, 3], false],
  [[2], false],
])(
  "with nodes 2 and 3 lost, the plan calls a partition on %j intact: %p",
  (replicas, isIntact) => {
    using site = new Site(1);
    const cluster = formed(site, 3, replicas);
    site.await(cluster.write(1));
    cluster.lose([2, 3]);
    expect(site.await(cluster.node(1).broker!.cluster.recoveryPlan())).toMatchObject({
      partitions: [{ topic: "t", isIntact }],
    });
  },
  60_000,
);

test("a partition that is open and was never written to is not lost", () => {
  using site = new Site(1);
  const { broker } = formed(site, 3, [1]).node(1);
  site.await(Promise.resolve(broker!.internals.logs.host(`${topicId}/0`)));
  expect(site.await(broker!.cluster.recoveryPlan())).toMatchObject({
    detail: expect.stringContaining("nothing is lost"),
  });
}, 60_000);
