// The news of a process that has died since must not make its successor look like the one that was replaced.

import { expect, spyOn, test } from "bun:test";

import type { Command } from "../../src/cluster/commands.ts";
import { Controller } from "../../src/cluster/controller.ts";
import * as replacedMachine from "../../src/node/replaced-machine.ts";
import { keepLeaders } from "../cluster/kept-leaders.ts";
import { formed, topicId } from "./controller/formed.ts";
import type { Machine } from "./controller/machine.ts";
import { Site } from "./controller/site.ts";
import { demand } from "./controller/upkeep.ts";

function restartAt(machine: Machine, address: number): void {
  machine.kill();
  machine.address = address;
  machine.start();
}

/** Holds back the first command of each of these kinds that the member submits. */
function holdFirst({ broker }: Machine, kinds: readonly Command["kind"][]) {
  const { controller } = broker!;
  const held = new Map<Command["kind"], () => void>();
  spyOn(controller, "submit").mockImplementation(async (command) => {
    const { kind } = command;
    if (kinds.includes(kind) && !held.has(kind))
      await new Promise<void>((release) => held.set(kind, release));
    return await Controller.prototype.submit.call(controller, command);
  });
  return held;
}

/** An empty machine that asks this member for the place of node 3. */
function replacement(site: Site, member: Machine): Machine {
  const machine = site.add();
  machine.kill();
  machine.replaceFolder(null);
  machine.replaces = 3;
  machine.pointAtOthers([member]);
  machine.start();
  return machine;
}

/** The question of such a machine, at that port. */
function ask({ broker }: Machine, port: number) {
  const told = { version: "0.1.0", levels: broker!.controller.levels.range, http: null };
  const who = { requestId: `request-${port}`, clusterId: null, replaces: 3, region: null };
  return broker!.join({ ...told, ...who, peer: { host: "memory", port } });
}

const namesOn = (machine: Machine): readonly string[] =>
  machine.replicas().map(({ logId, incarnation }) => `${logId} ${incarnation}`);

test.each([
  ["its command", 21],
  ["its look at the metadata", 21],
  ["its command", 3],
  ["its look at the metadata", 3],
])(
  "a node goes on when a member is late with the address of its former process: %s, port %i",
  (what, address) => {
    using site = new Site(1);
    const { node, check } = formed(site, 3, [1, 2, 3]);
    const { controller } = node(1).broker!;
    const late = Promise.withResolvers<void>();
    let isHeld = false;
    const hold = () => ((isHeld = true), late.promise);
    const submit = controller.submit.bind(controller);
    const barrier = controller.replica.readBarrier.bind(controller.replica);
    if (what === "its command")
      spyOn(controller, "submit").mockImplementationOnce((one) => hold().then(() => submit(one)));
    else
      spyOn(controller.replica, "readBarrier").mockImplementationOnce((ms) =>
        hold().then(() => barrier(ms)),
      );
    restartAt(node(3), 20);
    demand(site, "node 1 has the news", () => isHeld);
    restartAt(node(3), address);
    const port = () => controller.state.nodes.get(3)!.peer!.port;
    demand(site, "the successor is registered", () => port() === address);
    site.run(5_000);
    late.resolve();
    site.run(5_000);
    // Without a leader it asks the others. Nodes have no keys here: a signed answer would stop it for good.
    using verdicts = spyOn(replacedMachine, "signReplacement");
    using _ = keepLeaders();
    site.network.cut(1, 3);
    site.run(15_000);
    expect(verdicts).not.toHaveBeenCalled();
    expect(port()).toBe(address);
    check();
  },
  60_000,
);

test("a new machine joins though its address was committed by a try whose answer was lost", () => {
  using site = new Site(1);
  const { node, lose, check } = formed(site, 3, [1, 2, 3]);
  const { controller } = node(1).broker!;
  const submit = controller.submit.bind(controller);
  spyOn(controller, "submit").mockImplementation(async (command) => {
    if (command.kind === "registerNode") await submit(command);
    return await submit(command);
  });
  lose([3]);
  node(3).replaceFolder(null);
  node(3).replaces = 3;
  node(3).pointAtOthers([node(1)]);
  restartAt(node(3), 20);
  demand(site, "it serves, or stops", () => node(3).broker !== null || !node(3).isOn);
  expect(node(3).failure).toBeNull();
  check();
}, 60_000);

test("a new machine gets no replica's name that the old one took while it was being replaced", () => {
  using site = new Site(1);
  const { node, lose, write } = formed(site, 3, [1, 2, 3]);
  lose([3]);
  const held = holdFirst(node(1), ["replaceControllerReplica"]);
  const next = replacement(site, node(1));
  demand(site, "the partitions' replicas are replaced", () => held.size > 0);
  node(3).start();
  site.run(8_000);
  expect(site.await(write(1))).toMatchObject({ offset: 0 });
  const used = namesOn(node(3));
  expect(used).toHaveLength(2);
  expect(used).not.toContain(`${topicId}/0 1`);
  node(3).kill();
  site.run(2_000);
  held.get("replaceControllerReplica")!();
  demand(site, "the new machine has its replicas", () => namesOn(next).length === 2);
  expect(namesOn(next).filter((name) => used.includes(name))).toEqual([]);
}, 60_000);

test("a start goes on when the successor of its metadata is replaced before it was filled", () => {
  using site = new Site(1);
  const { node, lose } = formed(site, 3, [1, 2, 3]);
  lose([3]);
  const { controller } = [node(1), node(2)].find(({ broker }) => broker!.controller.leads)!.broker!;
  const latest = () => controller.state.nodes.get(3)!.controllerIncarnation;
  const replace = () =>
    controller.submit({ kind: "replaceControllerReplica", nodeId: 3, incarnation: latest() });
  site.await(replace());
  const given = latest();
  node(3).start();
  site.time.runUntil(() => latest() > given, 10_000);
  site.await(replace());
  site.time.runUntil(() => node(3).broker !== null || !node(3).isOn, 70_000);
  expect(node(3).failure).toBeNull();
  expect(node(3).broker!.controller.replica.identity.incarnation).toBe(latest());
}, 60_000);

test("two new machines for one node do not get the same name", () => {
  using site = new Site(1);
  const { node, lose } = formed(site, 3, [1, 2, 3]);
  lose([3]);
  const early = holdFirst(node(1), ["replaceControllerReplica"]);
  const late = holdFirst(node(2), ["replaceControllerReplica"]);
  const first = ask(node(1), 20);
  site.run(1_000);
  const second = ask(node(2), 21);
  site.run(1_000);
  for (const release of [...early.values(), ...late.values()]) release();
  expect(site.await(Promise.all([first, second]))).toMatchObject([
    { ok: false, code: "not_leader_or_follower" },
    { ok: true },
  ]);
}, 60_000);

test("the late news of an old machine does not take the node from the one that has replaced it", () => {
  using site = new Site(1);
  const { node, lose } = formed(site, 3, [1, 2, 3]);
  lose([3]);
  const renewal = holdFirst(node(2), ["replaceControllerReplica"]);
  const next = replacement(site, node(2));
  demand(site, "the partitions' replicas are replaced", () => renewal.size > 0);
  const news = holdFirst(node(1), ["registerNode"]);
  node(3).start();
  demand(site, "node 1 has the news", () => news.size > 0);
  node(3).kill();
  const row = () => node(1).broker!.controller.state.nodes.get(3)!;
  const former = row().controllerIncarnation;
  renewal.get("replaceControllerReplica")!();
  site.time.runUntil(() => row().controllerIncarnation > former, 5_000);
  // Else it would register again.
  next.kill();
  news.get("registerNode")!();
  site.run(1_000);
  expect(row().peer!.port).toBe(next.port);
}, 60_000);

test("of two nodes the one that decides alone tells the other its new address", () => {
  using site = new Site(1);
  const { node, write } = formed(site, 2, [1, 2]);
  expect(site.await(write(1))).toMatchObject({ offset: 0 });
  site.network.published = [];
  restartAt(node(1), 20);
  site.run(15_000);
  expect(node(2).broker!.controller.state.nodes.get(1)?.peer?.port).toBe(20);
  expect(site.await(write(2))).toMatchObject({ offset: 1 });
});

test("a node that was down while all others got new addresses is told of them", () => {
  using site = new Site(1);
  const { node, write } = formed(site, 3, [1, 2, 3]);
  node(2).kill();
  for (const nodeId of [1, 3]) {
    restartAt(node(nodeId), 20 + nodeId);
    site.run(15_000);
  }
  node(2).start();
  site.run(20_000);
  expect(site.await(write(2))).toMatchObject({ offset: 0 });
}, 60_000);
