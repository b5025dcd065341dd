// A folder is copied at each step by which a node gets its identities, and put back when those have acknowledged a record.

import { expect, spyOn, test } from "bun:test";

import * as fileSync from "../../src/journal/file-sync.ts";
import { SimulatedStore } from "../journal/simulated-store.ts";
import { Clients, placesAt } from "./controller/clients.ts";
import { formed } from "./controller/formed.ts";
import { Ledger } from "./controller/ledger.ts";
import type { FolderCopy, Machine } from "./controller/machine.ts";
import { heal } from "./controller/operator.ts";
import { Site } from "./controller/site.ts";
import { demand } from "./controller/upkeep.ts";

/** Copies a node's folder at the n-th step: a step changes its small files, or which replicas it has. */
class Snapshot implements Disposable {
  copy: FolderCopy | null = null;
  readonly #site: Site;
  readonly #seen = new Set<string>();
  readonly #step: number;
  readonly #sync = spyOn(fileSync, "syncFolder").mockImplementation(() => this.#look());
  #port = 0;

  constructor(site: Site, step: number) {
    this.#site = site;
    this.#step = step;
  }

  watch(port: number): void {
    this.#port = port;
    const again = (): void => {
      this.#look();
      if (this.#port !== 0) this.#site.time.after(3, again);
    };
    again();
  }

  stop(): void {
    this.#port = 0;
  }

  #look(): void {
    const machine = this.#site.machines.find(({ port }) => port === this.#port);
    if (machine === undefined) return;
    machine.backUp();
    const copy = machine.copies.pop()!;
    const files = [...copy.files].map(([name, bytes]) =>
      name === "identity.json" ? String(bytes) : name,
    );
    const replicas = machine.replicas().map((one) => [one.incarnation, one.lastIndex > 0]);
    this.#seen.add(JSON.stringify([files.sort(), replicas]));
    if (this.#seen.size <= this.#step) return;
    this.copy = copy;
    this.stop();
  }

  [Symbol.dispose](): void {
    this.#sync.mockRestore();
  }
}

const serves = (site: Site, machine: Machine): void =>
  demand(site, "it serves", () => machine.broker !== null);

/** `again`: how the node comes to new identities after its first ones. */
const beginnings: Record<string, { port: number; again?: (machine: Machine) => void }> = {
  "the founding": { port: 1 },
  "a first join": { port: 3 },
  "--replace": {
    port: 3,
    again: (machine) => {
      machine.replaceFolder(null);
      machine.address = 9;
      machine.replaces = 3;
      machine.pointAtOthers();
    },
  },
  "a renewal": {
    port: 3,
    again: (machine) => {
      machine.backUp();
      const store = new SimulatedStore({ random: () => 0 });
      machine.replaceFolder({ ...machine.copies.at(-1)!, store });
    },
  },
};

/** False: there is no such step. */
function restoreFrom(beginning: string, step: number): boolean {
  const { port, again } = beginnings[beginning];
  using site = new Site(1);
  using snapshot = new Snapshot(site, step);
  const ledger = new Ledger(site);
  const scene = { site, ledger, clients: new Clients(site, ledger) };
  if (again === undefined) snapshot.watch(port);
  while (site.machines.length < 5) serves(site, site.add());
  // The metadata's leader goes down too: it would notice that its follower has less than it had.
  const nodes = [port === 1 ? 2 : 1, port, 4];
  const [holder, victim, lagging] = nodes.map((one) => site.machines[one - 1]);
  demand(site, "all vote", () => holder.broker!.controller.state.controllerVoters.length === 5);
  site.await(holder.broker!.topics.create({ name: "t", replicas: [nodes] }));
  heal(scene, { mayRecover: false });
  if (again !== undefined) {
    again(victim);
    site.run(2_000);
    snapshot.watch(port);
    victim.start();
    heal(scene, { mayRecover: false });
  }
  snapshot.stop();
  if (snapshot.copy === null) return false;

  const [place] = placesAt(holder.broker!);
  const write = ({ broker }: Machine) => site.await(scene.clients.write(broker!, place));
  const incarnations = () => victim.replicas().map(({ incarnation }) => incarnation);
  site.network.isolate(lagging.nodeId, [holder.nodeId, victim.nodeId]);
  expect(write(holder)).toHaveProperty("offset");
  site.run(500);
  const newest = Math.max(...incarnations());
  holder.kill();
  victim.replaceFolder(snapshot.copy);
  site.network.heal();
  victim.start();
  demand(site, "it serves, or stops", () => victim.broker !== null || !victim.isOn);
  for (let tries = 0; tries < 2; tries += 1)
    expect(write(lagging), `step ${step}`).not.toHaveProperty("offset");
  heal(scene, { mayRecover: false });
  expect(Math.min(...incarnations()), `step ${step}`).toBeGreaterThan(newest);
  return true;
}

test.each(Object.keys(beginnings))(
  "a folder from any step of %s elects nobody who lacks a record, and gets new identities",
  (beginning) => {
    let steps = 0;
    while (restoreFrom(beginning, steps)) steps += 1;
    expect(steps).toBeGreaterThan(5);
  },
  300_000,
);

test.each([
  ...["--replace", "a renewal", "an older copy"].flatMap((beginning) => [
    [beginning, "the metadata has lost its leader"],
    [beginning, "the peers have restarted"],
  ]),
  ["an older copy", "the metadata had no leader all along"],
])(
  "a folder that is put back after %s elects nobody, though it has more than that disk and %s",
  (beginning, hardship) => {
    using site = new Site(1);
    const { node, write, check } = formed(site, 5, [1, 3, 4]);
    const [holder, victim] = [node(1), node(3)];
    victim.backUp();
    const older = victim.copies.at(-1)!;
    for (let n = 0; n < 100; n += 1) site.await(write(1));
    site.run(500);
    victim.backUp();
    const copy = victim.copies.at(-1)!;
    site.network.isolate(4, [1, 3]);
    expect(site.await(write(1))).toHaveProperty("offset");
    site.run(500);
    holder.kill();
    if (hardship.endsWith("all along")) for (const nodeId of [2, 5]) node(nodeId).kill();
    if (beginning === "an older copy") victim.replaceFolder(older);
    else beginnings[beginning].again!(victim);
    site.network.heal();
    site.run(3_000);
    victim.start();
    if (hardship.endsWith("all along")) site.run(5_000);
    else serves(site, victim);
    site.run(2_000);
    victim.replaceFolder(copy);
    for (const nodeId of [2, 5]) node(nodeId).kill();
    if (hardship.endsWith("restarted")) {
      node(4).kill();
      for (const nodeId of [2, 4, 5]) node(nodeId).start();
      site.run(5_000);
    }
    victim.start();
    site.run(5_000);
    for (let tries = 0; tries < 3; tries += 1)
      expect(site.await(write(4))).not.toHaveProperty("offset");
    check();
  },
  60_000,
);

test("a join whose answer was lost gives the same node id, and the partitions that were placed there meanwhile", () => {
  using site = new Site(1);
  const { node, check } = formed(site, 1, [1]);
  const first = node(1).broker!;
  const join = first.join.bind(first);
  spyOn(first, "join").mockImplementationOnce((request) =>
    join(request).finally(() => node(2).kill()),
  );
  const second = site.add();
  demand(site, "it is a member", () => !second.isOn);
  for (const [name, nodes] of Object.entries({ one: [2], two: [1, 2] })) {
    const assignments = [nodes.map((nodeId) => ({ nodeId, incarnation: 1 }))];
    const topicId = `a54f83bb-83ec-4c72-8f14-00000000000${nodes.length}`;
    const topic = { name, topicId, assignments, configs: {}, explicitFactor: true } as const;
    expect(site.await(first.controller.submit({ kind: "createTopic", ...topic }))?.ok).toBe(true);
  }
  check();
  expect(second.nodeId).toBe(2);
}, 60_000);

test.each([1, 3].flatMap((nodes) => [0, 1, 2, 3].map((lateMs) => [nodes, lateMs])))(
  "a node joins %d others without delay, though an earlier try is handled %d ms after its answer",
  (nodes, lateMs) => {
    using site = new Site(1);
    const { node, check } = formed(site, nodes, [1]);
    const first = node(1).broker!;
    const join = first.join.bind(first);
    spyOn(first, "join").mockImplementationOnce((request) =>
      join(request).finally(() => site.time.after(lateMs, () => void join(request))),
    );
    const began = site.time.now;
    const joiner = site.add();
    site.waitFor(() => joiner.broker !== null, 130_000);
    expect(site.time.now - began).toBeLessThan(5_000);
    expect(joiner.nodeId).toBe(nodes + 1);
    // The late try has replaced the incarnation of the answer, and the node that one.
    expect(joiner.broker!.controller.replica.identity.incarnation).toBe(joiner.nodeId + 2);
    check();
  },
  60_000,
);

test("a member whose metadata lacks the first join does not answer its repetition with the same identity", () => {
  using site = new Site(1);
  const { node, lose } = formed(site, 2, [1]);
  const first = node(1).broker!;
  const { controller } = first;
  const { requestId, version, levels, controllerIncarnation } = controller.state.nodes.get(2)!;
  const peer = { host: "memory", port: 9 };
  const ask = () =>
    site.await(first.join({ requestId: requestId!, version, levels, clusterId: null, peer }));
  lose([2]);
  const behind = spyOn(controller.state, "nodeOfRequest").mockReturnValue(null);
  const submit = controller.submit.bind(controller);
  spyOn(controller, "submit").mockImplementationOnce((command) => {
    behind.mockRestore();
    return submit(command);
  });
  expect(ask()).toMatchObject({ code: "not_leader_or_follower" });
  expect(ask()).toMatchObject({ nodeId: 2, incarnation: controllerIncarnation + 1 });
}, 60_000);

test("the first join of a machine that was replaced does not take the node back", () => {
  using site = new Site(1);
  const first = formed(site, 1, [1]).node(1).broker!;
  const { version, levels } = first.controller.state.nodes.get(1)!;
  const machine = (port: number) => {
    const names = { requestId: `request-${port}`, key: `key-${port}` };
    return { ...names, version, levels, clusterId: null, peer: { host: "memory", port } };
  };
  expect(site.await(first.join(machine(2)))).toMatchObject({ nodeId: 2 });
  expect(site.await(first.join({ ...machine(3), replaces: 2 }))).toMatchObject({ nodeId: 2 });
  expect(site.await(first.join(machine(2)))).toMatchObject({ code: "policy_violation" });
  expect(first.controller.state.nodes.get(2)!.key).toBe("key-3");
}, 60_000);

test("a node that learns late that its folder is old asks for another try while its metadata is replaced", () => {
  using site = new Site(1);
  const { node, write, check } = formed(site, 3, [1, 2, 3]);
  node(3).backUp();
  const copy = node(3).copies.at(-1)!;
  site.await(node(1).broker!.topics.create({ name: "later" }));
  site.await(write(1));
  site.run(3_000);
  site.network.isolate(3);
  node(3).replaceFolder(copy);
  node(3).start();
  demand(site, "it serves", () => node(3).broker !== null);
  site.network.heal();
  const { controller, topics } = node(3).broker!;
  site.time.runUntil(() => controller.replica.damaged, 30_000);
  expect(controller.replica.damaged).toBe(true);
  expect(site.await(topics.delete("later"))).toMatchObject({ code: "not_leader_or_follower" });
  check();
}, 60_000);
