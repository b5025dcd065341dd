// Whole nodes with their controller in virtual time; `controller-run.ts` runs more seeds.

import { expect, spyOn, test } from "bun:test";
import { existsSync } from "node:fs";
import { join } from "node:path";

import * as latest from "../../src/cluster/latest-state.ts";
import { idsOf } from "../../src/cluster/layout.ts";
import { Recovery } from "../../src/cluster/recovery.ts";
import { offsetsPassedOver } from "../../src/cluster/sole-survivor.ts";
import { DiskMemory } from "../../src/consensus/liveness/disk-memory.ts";
import { refuse } from "../../src/errors.ts";
import type { ClusterTls } from "../../src/node/cluster-tls.ts";
import { SimulatedStore } from "../journal/simulated-store.ts";
import { Stream } from "../world/random.ts";
import { ProcessWorld } from "../world/virtual-time.ts";
import { Clients, placesAt } from "./controller/clients.ts";
import { formed } from "./controller/formed.ts";
import { Ledger } from "./controller/ledger.ts";
import { heal } from "./controller/operator.ts";
import { simulateController } from "./controller/simulation.ts";
import { Site } from "./controller/site.ts";
import { demand } from "./controller/upkeep.ts";

test("a seed keeps every promise, and gives the same course twice", () => {
  const result = simulateController({ seed: 1 });
  expect(result.acknowledged).toBeGreaterThan(result.excused);
  expect(simulateController({ seed: 1 })).toEqual(result);
}, 120_000);

test("a write is read through every door with its session", () => {
  expect(() => simulateController({ seed: 1, episodes: ["readElsewhere"] })).not.toThrow();
}, 120_000);

test("nodes get on after their disks have failed to read", () => {
  expect(() => simulateController({ seed: 23, episodes: ["failReads"] })).not.toThrow();
}, 120_000);

test("the only member that can warn a restored node is left the time for it (seed 6400263)", () => {
  expect(() => simulateController({ seed: 6400263 })).not.toThrow();
}, 120_000);

test("a learner whose promotion only a restored disk had counts as no voter (seed 87100067)", () => {
  const options = { seed: 87100067, regions: true, secondVoter: true };
  expect(() => simulateController(options)).not.toThrow();
}, 120_000);

test("a copy from before a change of addresses rejoins by --join (seed 87203515)", () => {
  const episodes = ["renumber", "readElsewhere", "restore", "loseDisk"] as const;
  expect(() => simulateController({ seed: 87203515, episodes })).not.toThrow();
}, 120_000);

test("a change that waits at a node which learns of its older folder may be tried again", () => {
  expect(() => simulateController({ seed: 9, episodes: ["restore"] })).not.toThrow();
}, 120_000);

test.each([
  "pipeline",
  "ensure",
  "blackout",
  "loseFiles",
  "restoreUnwarned",
  "wrongClock",
] as const)(
  "a seed of the episode %s keeps every promise",
  (episode) => expect(() => simulateController({ seed: 4, episodes: [episode] })).not.toThrow(),
  120_000,
);

/** The first of two nodes has made a topic since its backup, and has started again while the other was down. */
function firstAlone(site: Site, folder: "current" | "restored") {
  const [first, second] = [site.add(), site.add()];
  site.run(3_000);
  first.backUp();
  const copy = first.copies.at(-1)!;
  first.kill();
  first.start();
  site.run(1_000);
  site.await(first.broker!.topics.create({ name: "since" }));
  site.run(2_000);
  for (const machine of site.machines) machine.kill();
  if (folder === "restored") first.replaceFolder(copy);
  first.start();
  site.run(6_000);
  return { first, second };
}

/** Until the spy is restored, node 1's question where the metadata ends is lost. All other packets pass. */
function loseComparisons(site: Site) {
  const transport = site.network.at(1)!;
  const send = transport.send.bind(transport);
  return spyOn(transport, "send").mockImplementation(
    (to, lane, packet) =>
      Buffer.from(packet.head).includes("metadata-end") || send(to, lane, packet),
  );
}

test.each([0, 5])(
  "a restored first node that has made %d topics alone stops when the other returns",
  (count) => {
    using site = new Site(1);
    const { first, second } = firstAlone(site, "restored");
    for (let n = 0; n < count; n += 1)
      site.await(first.broker!.topics.create({ name: `alone-${n}`, replicas: [[1]] }));
    const loss = loseComparisons(site);
    second.start();
    site.run(5_000);
    expect(first.failure).toBeNull();
    loss.mockRestore();
    site.run(10_000);
    expect(first.failure?.message).toContain("older copy");
    expect(second.broker!.controller.state.names).toEqual(["since"]);
    expect(second.replicas().flatMap(({ damage }) => damage)).toEqual([]);
  },
  60_000,
);

test("a first node leads the other when that was heard at its start, and answers only later", () => {
  using site = new Site(1);
  const [first, second] = [site.add(), site.add()];
  site.run(3_000);
  first.kill();
  first.start();
  site.time.runUntil(() => site.network.at(1) !== undefined, 1_000);
  const loss = loseComparisons(site);
  site.run(8_000);
  loss.mockRestore();
  site.await(first.broker!.topics.create({ name: "later", replicas: [[1]] }));
  site.run(5_000);
  expect(second.broker!.controller.state.names).toEqual(["later"]);
}, 60_000);

test("a first node that has merely started alone leads the other when that returns", () => {
  using site = new Site(1);
  const { first, second } = firstAlone(site, "current");
  site.await(first.broker!.topics.create({ name: "alone", replicas: [[1]] }));
  second.start();
  site.run(2_000);
  expect(second.broker!.controller.state.names).toEqual(["alone", "since"]);
}, 60_000);

test.each([
  ["one of two voters", [1, 2]],
  ["no replica yet", [1]],
])(
  "a sole voter that is restored to when it was %s: the copy that has left is recovered",
  (_, replicas) => {
    using site = new Site(1);
    const ledger = new Ledger(site);
    const clients = new Clients(site, ledger);
    const [first, second] = [site.add(), site.add()];
    site.run(3_000);
    site.await(first.broker!.topics.create({ name: "t", replicas: [[1]] }));
    const moveTo = (nodes: number[]): void => {
      site.await(first.broker!.cluster.reassign([{ topic: "t", partition: 0, nodes }]));
      site.run(8_000);
    };
    moveTo([...replicas]);
    const [place] = placesAt(first.broker!);
    const write = () => site.await(clients.write(first.broker!, place));
    expect(write()).toMatchObject({ offset: 0 });
    second.backUp();
    expect(write()).toMatchObject({ offset: 1 });
    // The end of the move is never reported, so node 1 keeps its copy.
    const submit = second.broker!.controller.submit.bind(second.broker!.controller);
    spyOn(second.broker!.controller, "submit").mockImplementation(async (command) =>
      command.kind === "confirmReplicas" ? refuse("node_unreachable", "Lost") : submit(command),
    );
    moveTo([2]);
    expect(site.await(first.broker!.cluster.recoveryPlan())).toMatchObject({ ok: false });
    second.replaceFolder(second.copies.at(-1)!);
    second.start();
    site.run(3_000);

    const { cluster, controller } = first.broker!;
    const secondLook = spyOn(Recovery.prototype, "plan").mockResolvedValue(
      refuse("policy_violation", "Nothing is lost"),
    );
    const refused = site.await(cluster.recover(controller.state.clusterId!));
    secondLook.mockRestore();
    expect(refused).toMatchObject({ detail: expect.stringContaining("changed meanwhile") });

    // The ledger was told of no loss: it demands both records.
    heal({ site, ledger, clients }, { mayRecover: true });
    expect(ledger.receipts.at(-1)!.offset).toBeGreaterThan(offsetsPassedOver);
  },
  60_000,
);

test.each(["empty", "from before the join", "from before a topic"])(
  "a first node that has refused a folder (%s) refuses it also while the other is down",
  (age) => {
    using site = new Site(1);
    const first = site.add();
    const backUpAfter = (ms: number) => (site.run(ms), first.backUp(), first.copies.at(-1)!);
    const alone = backUpAfter(1_000);
    const second = site.add();
    const joined = backUpAfter(2_000);
    site.await(first.broker!.topics.create({ name: "since" }));
    site.run(1_000);
    first.replaceFolder(age === "empty" ? null : age.endsWith("join") ? alone : joined);
    first.start();
    site.run(2_000);
    const why = first.failure!.message;

    second.kill();
    first.start();
    site.run(8_000);
    expect(first.failure?.message).toStartWith(why);

    // The way out that the message names is open.
    second.start();
    site.run(6_000);
    site.await(second.broker!.cluster.recover(second.broker!.controller.state.clusterId!));
    site.run(3_000);
    if (age !== "from before a topic") first.pointAtOthers();
    for (let starts = 0; starts < 2; starts += 1) {
      first.kill();
      first.start();
      site.run(3_000);
      expect(first.broker?.controller.state.names).toEqual(["since"]);
    }
  },
  60_000,
);

test("a preferred replica that a restore has taken away wakes the other one", () => {
  using site = new Site(1);
  const clients = new Clients(site, new Ledger(site));
  const [first, second] = [site.add(), site.add()];
  site.run(3_000);
  site.await(first.broker!.topics.create({ name: "t", replicas: [[1]] }));
  second.backUp();
  site.await(first.broker!.cluster.reassign([{ topic: "t", partition: 0, nodes: [2, 1] }]));
  site.run(8_000);
  first.kill();
  second.replaceFolder(second.copies.at(-1)!);
  for (const machine of site.machines) machine.start();
  site.run(3_000);
  const [place] = placesAt(second.broker!);
  expect(site.await(clients.write(second.broker!, place))).toMatchObject({ offset: 0 });
}, 60_000);

test("a restored voter waits for the warning of a member that joined after the copy", () => {
  using site = new Site(1);
  const [first, second, third] = [site.add(), site.add(), site.add()];
  site.run(3_000);
  first.backUp();
  const fourth = site.add();
  site.run(2_000);
  site.await(first.broker!.cluster.removeNode(third.nodeId));
  site.run(8_000);
  for (const machine of [second, third]) machine.kill();
  expect(site.await(first.broker!.topics.create({ name: "t" }))).toMatchObject({ name: "t" });
  first.replaceFolder(first.copies.at(-1)!);
  first.start();
  site.run(1_500);
  site.network.isolate(second.nodeId, [fourth.nodeId]);
  second.start();
  site.run(6_000);
  site.network.heal();
  site.run(8_000);
  expect(site.brokers.map(({ controller }) => controller.state.names)).toEqual([
    ["t"],
    ["t"],
    ["t"],
  ]);
}, 60_000);

/** Node 2 has a record, and is off while nodes 1 and 3 give way to 4 and 5. */
function outlived(site: Site, how = "was switched off") {
  const cluster = formed(site, 3, [2]);
  const { node, write } = cluster;
  const [away, former] = [node(2), [node(1), node(3)]];
  expect(site.await(write(2))).toHaveProperty("offset");
  site.run(500);
  away.backUp();
  const copy = away.copies.at(-1)!;
  if (how === "was switched off") away.kill();
  for (const machine of former) {
    const successor = site.add();
    demand(site, "it joins", () => successor.broker !== null);
    site.await(successor.broker!.cluster.removeNode(machine.nodeId));
    const { controller } = successor.broker!;
    demand(site, "it is removed", () => controller.state.removedNodes.has(machine.nodeId));
    site.run(6_000);
    machine.kill();
    site.machines = site.machines.filter((other) => other !== machine);
  }
  if (how === "is restored") away.replaceFolder(copy);
  return { away, check: cluster.check };
}

test.each(["was switched off", "is restored"])(
  "a node that %s finds its cluster though all members that it knows were removed",
  (how) => {
    using site = new Site(1);
    const { away, check } = outlived(site, how);
    away.start();
    expect(site.waitFor(() => away.broker?.controller.reachesLeader === true, 9_000)).toBe(true);
    check();
  },
  60_000,
);

test("introductions follow a node to its new address", () => {
  using site = new Site(1);
  const { away, check } = outlived(site);
  away.start();
  site.run(1_000);
  away.kill();
  away.address = 20;
  site.network.published = [4];
  away.start();
  expect(site.waitFor(() => away.broker?.controller.reachesLeader === true, 20_000)).toBe(true);
  check();
}, 60_000);

test("introductions end when the node that refused is removed", () => {
  using site = new Site(1);
  const asked: number[] = [];
  site.configure = (options) => {
    const network = options.network!;
    const ask: typeof network.join = (place, ...rest) => {
      asked.push(place.port);
      return network.join(place, ...rest);
    };
    return { ...options, network: { ...network, join: ask } };
  };
  const { away } = outlived(site);
  away.start();
  site.run(1_000);
  away.kill();
  site.await(site.brokers[0].cluster.removeNode(2, { force: true }));
  site.run(10_000);
  asked.length = 0;
  site.run(10_000);
  expect(asked).toEqual([]);
}, 60_000);

test("a survivor whose disk is slow does not count as lost", () => {
  using site = new Site(1);
  const { node, write, lose, recover, check } = formed(site, 4, [4]);
  expect(site.await(write(4))).toHaveProperty("offset");
  lose([2, 3]);
  const { latestState } = latest;
  const slow = node(4).broker!.controller;
  using read = spyOn(latest, "latestState").mockImplementation(async (of, journal) => {
    if (of === slow) await site.time.sleep(6_000);
    return await latestState(of, journal);
  });
  const detail = expect.stringContaining("node 4 is running");
  expect(site.await(recover(1))).toMatchObject({ ok: false, detail });
  read.mockRestore();
  expect(site.await(recover(1))).toMatchObject({ survivors: [1, 4] });
  site.run(10_000);
  for (const lost of [2, 3]) node(lost).start();
  check();
}, 60_000);

test("an introduction counts only at a node without a leader, and of the same recovery", () => {
  using site = new Site(1);
  const { node, lose } = formed(site, 3, [1]);
  const clusterId = node(1).broker!.controller.state.clusterId!;
  const stranger = site.network.forProcess(9, new ProcessWorld(site.time, new Stream(1, "")), null);
  const peersAfter = (memberOf: string) => {
    const moved = { nodeId: 9, clusterId, version: "0.1.0", peer: { host: "memory", port: 9 } };
    void stranger.join({ host: "memory", port: 1 }, { moved, searches: true, memberOf }, null);
    site.run(100);
    return idsOf(site.network.at(1)!.links());
  };
  expect(peersAfter(clusterId)).toEqual([2, 3]);
  lose([2, 3]);
  expect(peersAfter(`${clusterId}+1`)).toEqual([2, 3]);
  expect(peersAfter(clusterId)).toEqual([2, 3, 9]);
}, 60_000);

test("an introduced node outlasts a restart, and is forgotten when current metadata lacks it", () => {
  using site = new Site(1);
  const { node, lose } = formed(site, 3, [1]);
  const clusterId = node(1).broker!.controller.state.clusterId!;
  const linked = () => [1, 2].map((nodeId) => idsOf(site.network.at(nodeId)?.links() ?? []));
  lose([2, 3]);
  const moved = { nodeId: 9, clusterId, version: "0.1.0", peer: { host: "memory", port: 9 } };
  askAsStranger(site, { moved, searches: true, memberOf: clusterId });
  node(1).kill();
  node(1).start();
  site.run(10_000);
  expect(linked()[0]).toEqual([2, 3, 9]);
  node(2).start();
  site.run(10_000);
  expect(linked()).toEqual([
    [2, 3],
    [1, 3],
  ]);
}, 60_000);

test("a malformed request on the peer port does not get into the metadata", () => {
  using site = new Site(1);
  const { node, check } = formed(site, 3, [1]);
  const { state, levels } = node(1).broker!.controller;
  const peer = { host: "memory", port: 9 };
  const sound = { version: "0.1.0", levels: levels.range, peer };
  const joining = { ...sound, requestId: "12345678", clusterId: null };
  const odd = { valueOf: 1, toString: 1 };
  for (const request of [
    { ...joining, levels: 3 },
    { ...joining, levels: [odd, odd] },
    { ...joining, version: odd, levels: [1, 1] },
    { ...joining, peer: null },
    { ...joining, peer: { port: 9 } },
    { ...joining, peer: { ...peer, port: odd } },
    { moved: { ...sound, nodeId: 3, clusterId: state.clusterId, levels: [odd, odd] } },
  ])
    expect(askAsStranger(site, request)).toMatchObject({ code: "invalid_request" });
  check();
  // "v" is the field in which a command carries its level.
  const excess = { ...joining, v: 99, peer: { ...peer, nodeId: 2 } };
  expect(askAsStranger(site, excess)).toMatchObject({ ok: true, nodeId: 4 });
  expect(node(1).broker!.controller.state.nodes.get(4)!.peer).toEqual(peer);
}, 60_000);

/** What node 1 answers on its peer port. */
function askAsStranger(site: Site, request: unknown): unknown {
  const stranger = site.network.forProcess(9, new ProcessWorld(site.time, new Stream(1, "")), null);
  return site.await(stranger.join({ host: "memory", port: 1 }, request, null));
}

test("a voter does not wait for a removed node that still calls", () => {
  using site = new Site(1);
  const [first, second, third, fourth] = [site.add(), site.add(), site.add(), site.add()];
  site.run(3_000);
  site.await(first.broker!.cluster.removeNode(fourth.nodeId));
  site.run(8_000);
  for (const machine of [first, second]) machine.kill();
  second.start();
  expect(site.waitFor(() => second.broker?.controller.reachesLeader === true, 7_000)).toBe(true);
  expect(third.broker!.controller.reachesLeader).toBe(true);
}, 60_000);

test("a survivor keeps its records when another restarts for the recovery before it", () => {
  using site = new Site(1);
  const ledger = new Ledger(site);
  const clients = new Clients(site, ledger);
  const [first, second, ...lost] = Array.from({ length: 5 }, () => site.add());
  site.run(5_000);
  site.await(first.broker!.topics.create({ name: "t", replicas: [[1]] }));
  site.await(clients.write(first.broker!, placesAt(first.broker!)[0]));
  for (const machine of lost) machine.kill();
  site.run(6_000);
  const { cluster, controller } = first.broker!;
  // The second's answer to its order is lost.
  const transport = site.network.at(second.nodeId)!;
  const send = transport.send.bind(transport);
  const isOrdered = () => existsSync(join(site.dir, String(second.port), "recovery.json"));
  spyOn(transport, "send").mockImplementation((...packet) => isOrdered() || send(...packet));
  void cluster.recover(controller.state.clusterId!);
  site.run(5_000);
  heal({ site, ledger, clients }, { mayRecover: false });
  expect(ledger.receipts[0].offset).toBe(0);
}, 60_000);

test("a restored voter waits for each member that it does not know, not only for the newest", () => {
  using site = new Site(1);
  const [first] = [site.add(), site.add(), site.add()];
  site.run(3_000);
  first.backUp();
  const copy = first.copies.at(-1)!;
  const [fourth, fifth] = [site.add(), site.add()];
  site.run(3_000);
  for (const machine of site.machines.slice(0, 3)) machine.kill();
  first.replaceFolder(copy);
  using awaited = spyOn(DiskMemory.prototype, "onUnknown");
  const nodeIds = [fourth.nodeId, fifth.nodeId].sort((a, b) => b - a);
  site.network.cut(1, nodeIds[1]);
  first.start();
  site.run(500);
  site.network.heal();
  site.run(500);
  expect(awaited.mock.calls.flat()).toEqual(nodeIds);
}, 60_000);

test("a node that was down while another joined asks who that is, and does not wait ten seconds", () => {
  using site = new Site(1);
  const [first, second, third] = [site.add(), site.add(), site.add()];
  site.run(3_000);
  third.kill();
  const fourth = site.add();
  site.run(1_500);
  site.network.isolate(third.nodeId, idsOf([first, second]));
  third.start();
  site.run(3_500);
  site.network.heal();
  site.run(2_000);
  expect(third.broker!.controller.state.nodes.has(fourth.nodeId)).toBe(true);
}, 60_000);

/** Takes every caller's certificate for its own. */
const trustingTls = {
  open: () => Promise.resolve(),
  close: () => undefined,
  isIssuedTo: () => true,
  authorityKey: null,
} as unknown as ClusterTls;

test.each(["without", "with"])(
  "%s --secure, a member that joined after the copy warns a restored node within a second (seed 6100129)",
  (mode) => {
    const trace: string[] = [];
    using site = new Site(1, (line) => trace.push(line));
    const { node, check } = formed(site, 2, [1, 2]);
    node(2).backUp();
    site.add();
    site.run(3_000);
    node(1).kill();
    node(2).replaceFolder(node(2).copies.at(-1)!);
    if (mode === "with") site.configure = (options) => ({ ...options, clusterTls: trustingTls });
    for (const nodeId of [1, 2]) node(nodeId).start();
    site.run(1_000);
    expect(trace.join()).toContain("node 3 remembers");
    check();
  },
  60_000,
);

test("a restored voter of two that has become one of three since the copy waits for the warning too", () => {
  using site = new Site(1);
  const ledger = new Ledger(site);
  const clients = new Clients(site, ledger);
  const [first, second] = [site.add(), site.add()];
  site.run(3_000);
  site.await(first.broker!.topics.create({ name: "t", replicas: [[1, 2]] }));
  site.run(500);
  second.backUp();
  const copy = second.copies.at(-1)!;
  const third = site.add();
  site.run(2_000);
  const [place] = placesAt(first.broker!);
  site.await(first.broker!.cluster.reassign([{ ...place, nodes: [1, 2, 3] }]));
  site.run(3_000);
  first.kill();
  expect(site.await(clients.write(third.broker!, place))).toHaveProperty("offset");
  site.run(500);
  second.replaceFolder(copy);
  second.start();
  site.run(3_500);
  // Node 3 has called, but node 2 cannot answer it before node 1 has told who that is.
  for (const nodeId of [1, 2]) site.network.cut(nodeId, 3);
  first.start();
  site.run(3_100);
  void clients.write(first.broker!, place);
  site.run(2_000);
  heal({ site, ledger, clients }, { mayRecover: false });
}, 60_000);

test("a member whose journal is gone returns under new names, also where nobody remembers it", () => {
  using site = new Site(1);
  const [first, second] = [site.add(), site.add(), site.add()];
  site.run(3_000);
  const incarnation = () => first.broker!.controller.state.nodes.get(2)!.controllerIncarnation;
  const before = incarnation();
  second.backUp();
  for (const machine of site.machines) machine.kill();
  second.replaceFolder({
    ...second.copies.at(-1)!,
    store: new SimulatedStore({ random: () => 0 }),
  });
  for (const machine of site.machines) machine.start();
  site.run(12_000);
  expect(incarnation()).toBeGreaterThan(before);
}, 60_000);

test("two far voters that are used in step elect a leader", () => {
  using site = new Site(1);
  site.hasRegions = true;
  site.network.roundTripMs = 300;
  site.add();
  site.add();
  site.run(15_000);
  // Not by topics.create(), which would wake the partition.
  const topic = { name: "t", topicId: "00000000-0000-4000-8000-000000000001", configs: {} };
  const assignments = [[1, 2].map((nodeId) => ({ nodeId, incarnation: 1 }))];
  site.await(site.brokers[0].controller.submit({ kind: "createTopic", ...topic, assignments }));
  site.run(1_000);
  const logs = site.brokers.map(({ internals }) => internals.topics.byName("t")!.log(0)!);
  for (const log of logs) void log.open();
  site.run(0);
  const use = (n: number) => void logs[n].here!.replica.leader(100).catch(() => 0);
  for (let at = 400; at < 30_000; at += 1_000) {
    site.time.after(at, () => use(0));
    // As much earlier as the second candidate waits for the first.
    site.time.after(at - 380, () => use(1));
  }
  site.run(30_000);
  expect(logs[0].here!.replica.role.term).toBeWithin(1, 6);
}, 60_000);
