// An empty folder at the peer address of a silent member that alone has a partition.

import { expect, test } from "bun:test";

import { formed } from "./controller/formed.ts";
import type { Machine } from "./controller/machine.ts";
import { Site } from "./controller/site.ts";
import { demand } from "./controller/upkeep.ts";

type Flags = Partial<Pick<Machine, "replaces" | "acceptsLoss">>;

/** Returns why it is refused. */
function startEmpty(site: Site, machine: Machine, flags: Flags = {}) {
  Object.assign(machine, { replaces: undefined, acceptsLoss: false }, flags);
  machine.replaceFolder(null);
  machine.pointAtOthers();
  machine.start();
  demand(site, "it is answered", () => (machine.broker ?? machine.failure) !== null);
  return machine.failure?.message;
}

/** Node 3 had the only replica of "t". */
function emptied(site: Site) {
  const cluster = formed(site, 3, [3]);
  const machine = cluster.node(3);
  site.await(cluster.write(1));
  cluster.lose([3]);
  machine.backUp();
  const folder = machine.copies.at(-1)!;
  const start = (flags?: Flags) => startEmpty(site, machine, flags);
  return { ...cluster, machine, folder, start };
}

test("it is refused, and the member returns elsewhere with its records", () => {
  using site = new Site(1);
  const { machine, folder, start, check } = emptied(site);
  for (const options of [{}, { replaces: 3 }])
    expect(start(options)).toMatch(
      /nobody else has t-0.*--accept-loss --replace 3.*remove 3 --force/,
    );
  machine.replaceFolder(folder);
  machine.address = 103;
  machine.replaces = undefined;
  machine.start();
  check();
}, 60_000);

test.each([
  ["--accept-loss --replace", 3],
  ["a forced removal", 4],
])(
  "after %s it is node %d, and the partition can be recovered",
  (_, nodeId) => {
    using site = new Site(1);
    const { node, machine, start, recover, write } = emptied(site);
    expect(start()).toBeDefined();
    if (nodeId === 4) site.await(node(1).broker!.cluster.removeNode(3, { force: true }));
    expect(start(nodeId === 3 ? { replaces: 3, acceptsLoss: true } : {})).toBeUndefined();
    expect(machine.nodeId).toBe(nodeId);
    site.run(5_000);
    expect(site.await(recover(1))).toMatchObject({ ok: true });
    site.run(10_000);
    expect(site.await(write(1))).toHaveProperty("offset");
  },
  60_000,
);

test("it is let in where a recovery has given those records up already", () => {
  using site = new Site(1);
  const { machine, start, lose, recover } = emptied(site);
  lose([2]);
  site.await(recover(1));
  site.run(10_000);
  expect([start(), machine.nodeId]).toEqual([undefined, 3]);
}, 60_000);

test.each([undefined, 3])(
  "it waits for a move whose end the member did not live to tell (--replace %p)",
  (replaces) => {
    using site = new Site(1);
    const { node, write, move, check } = formed(site, 3, [3]);
    const machine = node(3);
    site.await(write(1));
    move([3, 2, 1]);
    for (let hasEnded = false; !hasEnded; site.run(2)) {
      const status = site.await(machine.broker!.cluster.status({ topic: "t", local: true }))!;
      const [{ joint, members }] = "ok" in status ? [] : status.partitions;
      hasEnded = !joint && members.filter(({ voter }) => voter).length === 3;
    }
    machine.kill();
    // Until the others have heard its connections end.
    site.run(5);
    expect(node(1).broker!.controller.state.unsettled).toBe(1);
    expect(startEmpty(site, machine, { replaces })).toBeUndefined();
    check();
  },
  60_000,
);
