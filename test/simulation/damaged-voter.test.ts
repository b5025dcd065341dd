// Two whole nodes in virtual time, and the disk of the controller's only voter is damaged: it heals, or its advice works.

import { expect, spyOn, test } from "bun:test";
import { rmSync } from "node:fs";
import { join } from "node:path";
import { entryKinds } from "../../src/journal/journal.ts";
import { LogCopies } from "../../src/journal/log-copies.ts";
// A start would load it in real time.
import "../../src/node/accept-loss.ts";
import { metadataCopyFile } from "../../src/node/data-folder.ts";
import { batchOf } from "../broker/batches.ts";
import type { Machine } from "./controller/machine.ts";
import { logStartOf, retainFor } from "./controller/retention.ts";
import { Site } from "./controller/site.ts";

/** With the topics t and u, whose commands are `first` and `last`. */
function twoNodes(site: Site) {
  const [voter, learner] = [0, 1].map(() => {
    const machine = site.add();
    site.waitFor(() => machine.broker !== null, 30_000);
    return machine;
  });
  site.run(3_000);
  const create = (name: string) => {
    const leader = () => site.brokers.find(({ controller }) => controller.leads);
    site.waitFor(() => leader() !== undefined, 10_000);
    site.await(leader()!.topics.create({ name, replicas: [[1]] }));
    site.run(1_000);
    return voter.store.entries().findLast(({ kind }) => kind === entryKinds.command)!;
  };
  /** With such a write the disk learns what is committed. */
  const write = (node: Machine, topic: string): void => {
    const appends = [{ topic, partition: 0, batch: batchOf("a") }];
    const request = { acks: "all", timeoutMs: 5_000, trusted: false, appends } as const;
    site.await(Promise.resolve(node.broker!.records.produce(request)));
  };
  /** Why it has failed; null: it serves. */
  const start = (option?: "--accept-loss"): string | null => {
    site.configure = (options) => ({ ...options, acceptLoss: option !== undefined });
    voter.start();
    site.configure = (options) => options;
    site.waitFor(() => voter.broker !== null || voter.failure !== null, 120_000);
    return voter.broker === null ? voter.failure!.message : null;
  };
  const expectOnBoth = (names: readonly string[]): void => {
    learner.start();
    site.waitFor(() => site.brokers.length === 2, 60_000);
    create("v");
    const known = () => site.brokers.map(({ controller }) => controller.state.names);
    site.waitFor(() => known().every((all) => all.includes("v")), 30_000);
    expect(known()).toEqual([0, 1].map(() => [...names, "v"]));
  };
  const incarnation = () => learner.broker!.controller.replica.identity.incarnation;
  const first = create("t");
  write(voter, "t");
  return {
    voter,
    learner,
    first,
    last: create("u"),
    create,
    write,
    start,
    expectOnBoth,
    incarnation,
  };
}

test.each(["whole", "at the learner"])(
  "--accept-loss changes nothing where the metadata is %s",
  (how) => {
    using site = new Site(1);
    const { voter, first, start, expectOnBoth, incarnation } = twoNodes(site);
    const before = incarnation();
    voter.kill();
    if (how !== "whole") voter.store.flip(first);
    expect(start("--accept-loss")).toBeNull();
    expectOnBoth(["t", "u"]);
    expect(incarnation()).toBe(before);
  },
);

test.each(["knows", "does not know"])(
  "the voter takes its last command back from the learner, if it %s that it was committed",
  (how) => {
    using site = new Site(1);
    const { voter, last, write, start, expectOnBoth } = twoNodes(site);
    if (how === "knows") write(voter, "t");
    voter.kill();
    voter.store.flip(last);
    expect(start()).toBeNull();
    expectOnBoth(["t", "u"]);
  },
);

test("the voter takes its last command back though its first start broke off", () => {
  using site = new Site(1);
  const { voter, learner, last, start, expectOnBoth } = twoNodes(site);
  site.await(learner.broker!.close().then(() => true));
  for (const machine of [voter, learner]) machine.kill();
  voter.store.flip(last);
  voter.start();
  site.run(3_000);
  voter.kill();
  learner.start();
  expect(start()).toBeNull();
  expectOnBoth(["t", "u"]);
}, 30_000);

/** Both are down, and a command is damaged that the voter knows to be committed. So does the learner's disk. */
function refusedStart(site: Site, which: "first" | "last") {
  const nodes = twoNodes(site);
  const { voter, learner, write, start } = nodes;
  write(voter, "t");
  site.await(learner.broker!.close().then(() => true));
  for (const machine of [voter, learner]) machine.kill();
  voter.store.flip(nodes[which]);
  expect(start()).toMatch(/again while node 2 runs.* start once with --accept-loss\n/);
  return nodes;
}

test.each(["first", "last"] as const)(
  "without its %s command the voter asks for the learner, and starts with it",
  (which) => {
    using site = new Site(1);
    const { learner, start, expectOnBoth } = refusedStart(site, which);
    learner.start();
    expect(start()).toBeNull();
    expectOnBoth(["t", "u"]);
  },
  30_000,
);

test.each([
  ["first", "later"],
  ["last", "later"],
  ["last", "at once, and gives nothing"],
] as const)(
  "without its %s command the voter starts with --accept-loss, and the learner comes %s",
  (which, when) => {
    using site = new Site(1);
    const { learner, start, expectOnBoth } = refusedStart(site, which);
    if (when === "at once, and gives nothing") learner.start();
    using _ = spyOn(LogCopies.prototype, "readRange").mockResolvedValue([]);
    expect(start("--accept-loss")).toBeNull();
    expectOnBoth(which === "first" ? ["u"] : ["t"]);
  },
  30_000,
);

test("a command that the learner never got takes --accept-loss, and the learner deletes nothing then", () => {
  using site = new Site(1);
  const { voter, learner, create, write, start } = twoNodes(site);
  site.await(voter.broker!.topics.create({ name: "far", replicas: [[2]] }));
  site.run(1_000);
  write(learner, "far");
  retainFor(site, voter, { topic: "far", ms: 120_000 });
  site.run(1_000);
  learner.kill();
  const longer = retainFor(site, voter, { topic: "far", ms: 86_400_000 });
  create("v");
  write(voter, "t");
  voter.kill();
  voter.store.flip(longer);
  learner.start();
  expect(start()).toMatch(/no other node has it\n.* start once with --accept-loss$/);
  expect(start("--accept-loss")).toBeNull();
  site.run(700_000);
  expect(logStartOf(learner, "far")).toBe(0);
  voter.kill();
  expect(start()).toBeNull();
  site.run(400_000);
  expect(logStartOf(learner, "far")).toBe(1);
}, 60_000);

test.each([10, 17, 19, 24])(
  "the learner deletes nothing while a voter that has lost its last write is starting: seed %i",
  (seed) => {
    using site = new Site(seed);
    const { voter, learner, write } = twoNodes(site);
    site.await(voter.broker!.topics.create({ name: "far", replicas: [[2]] }));
    site.run(1_000);
    write(learner, "far");
    retainFor(site, voter, { topic: "far", ms: 20_000 });
    site.run(1_000);
    learner.kill();
    const longer = retainFor(site, voter, { topic: "far", ms: 86_400_000 });
    voter.kill();
    voter.store.flip(longer);
    learner.start();
    site.run(30_000);
    // It registers anew, as after a reboot: so it leads for a while before its broker is built.
    site.configure = (options) => ({ ...options, version: "0.1.1" });
    voter.start();
    for (let ms = 0; ms < 20_000 && voter.broker === null; ms++) {
      void learner.broker!.runRetention();
      site.run(1);
    }
    site.run(5_000);
    expect(voter.broker!.warnings().join()).toContain("delete nothing");
    expect(logStartOf(learner, "far")).toBe(0);
  },
  60_000,
);

test("a voter that went on without its last command stops for a late learner, and its advice works", () => {
  using site = new Site(1);
  const { voter, learner, last, create, start, expectOnBoth } = twoNodes(site);
  site.await(learner.broker!.close().then(() => true));
  for (const machine of [voter, learner]) machine.kill();
  voter.store.flip(last);
  expect(start()).toBeNull();
  create("meanwhile");
  learner.start();
  site.waitFor(() => voter.broker === null, 60_000);
  expect(start("--accept-loss")).toMatch(/lost writes\?.* rivulet cluster recover --accept-loss/);
  site.run(10_000);
  const { cluster, controller } = learner.broker!;
  expect(site.await(cluster.recover(controller.state.clusterId!))).toMatchObject({ ok: true });
  site.run(10_000);
  expect(start()).toBeNull();
  expectOnBoth(["t", "u"]);
}, 30_000);

test("a voter whose state is damaged goes on from its copy", () => {
  using site = new Site(1);
  const { voter, write, start, expectOnBoth } = twoNodes(site);
  voter.broker!.controller.cutLog();
  site.run(1_000);
  write(voter, "t");
  voter.kill();
  voter.store.flipStates();
  expect(start()).toBeNull();
  expectOnBoth(["t", "u"]);
});

test("a voter that has lost state and copy asks for a recovery, and comes back after it", () => {
  using site = new Site(1);
  const { voter, learner, write, start, expectOnBoth } = twoNodes(site);
  voter.broker!.controller.cutLog();
  site.run(1_000);
  write(voter, "t");
  voter.kill();
  voter.store.flipStates();
  rmSync(metadataCopyFile(join(site.dir, "1")));
  expect(start()).toMatch(/is damaged\n.* rivulet cluster recover --accept-loss/);
  site.run(10_000);
  const { cluster, controller } = learner.broker!;
  expect(site.await(cluster.recover(controller.state.clusterId!))).toMatchObject({ ok: true });
  site.run(10_000);
  expect(start()).toBeNull();
  expectOnBoth(["t", "u"]);
}, 30_000);

test("a voter from an older copy takes no tail that it wrote in the same term of its former life", () => {
  using site = new Site(1);
  const { voter, learner, write, start, create } = twoNodes(site);
  voter.kill();
  voter.backUp();
  const copy = voter.copies.at(-1)!;
  expect(start()).toBeNull();
  for (const name of ["a", "b", "c", "d"]) create(name);
  site.await(learner.broker!.close().then(() => true));
  learner.kill();
  voter.replaceFolder(copy);
  expect(start()).toBeNull();
  create("x");
  const last = create("y");
  write(voter, "t");
  voter.kill();
  voter.store.flip(last);
  learner.start();
  expect(start()).toMatch(/has not given it/);
}, 30_000);
