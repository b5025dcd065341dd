// What else happens while a switch is under way.

import { expect, setDefaultTimeout, test } from "bun:test";
import { unpack } from "msgpackr";
import { offsetsTopic } from "../../src/broker/coordinators.ts";
import type { Controller } from "../../src/cluster/controller.ts";
import { granted } from "../../src/errors.ts";
import { beginTransaction, type Site } from "./sites.ts";
import { commit, committed, loseMarkers, mirrored, stateOf, switchTo, write } from "./two-sites.ts";

setDefaultTimeout(120_000);

test("a switch back goes on when the old owner's topic is replaced by a fresh copy", async () => {
  const { world, a, b } = await mirrored();
  const open = await world.until(beginTransaction(a.broker, "lost"));
  await world.until(b.mirrors.promote("m", b.endpoint));
  await a.cluster.eventually("the mirror back", () => a.owner && a.mirrors.list().length > 0);
  expect((await world.until(a.mirrors.switchOver("m", a.endpoint))).topics).toEqual(["t"]);
  await world.until(open.end("commit"));
  await write(b, "c");
  await world.run(15_000);
  expect(await a.read(0, "t.diverged-1")).toEqual(["2 lost"]);
  expect(await write(a, "d")).toBe(3);
});

test("a copy that was deleted behind its release says that nobody takes writes", async () => {
  const { world, a, b } = await mirrored();
  const open = await world.until(beginTransaction(a.broker, "c"));
  await world.until(b.mirrors.switchOver("m", b.endpoint));
  await a.cluster.eventually("the release", () => a.owner !== undefined);
  granted(await world.until(b.broker.topics.delete("t")));
  await world.until(open.end("commit"));
  await world.run(5_000);
  expect([await write(a, "d"), await write(b, "d")]).toEqual(Array(2).fill("topic_is_mirrored"));
  expect(b.mirrors.list()[0].problems.at(0)?.detail).toContain("No cluster takes writes");

  await switchTo(b);
  await world.run(2_000);
  expect(b.mirrors.list()[0].problems).toEqual([]);
  expect(await write(b, "d")).toBe(4);
});

test("an owner that makes a topic anew is not told to delete it for the copy of the old one", async () => {
  const { world, a, b } = await mirrored();
  await switchTo(b);
  await world.run(3_000);
  granted(await world.until(b.broker.topics.delete("t")));
  granted(await world.until(b.broker.topics.create({ name: "t", partitions: 1 })));
  await world.run(3_000);
  expect(b.mirrors.list()[0].problems).toEqual([]);
  expect(a.mirrors.list()[0].problems[0].detail).toContain("made it anew");
});

test.each([
  ["retention.ms", { code: "topic_is_mirrored" }],
  ["local.retention.ms", { name: "t" }],
])("a change of %s that a switch overtakes is judged as a mirror's", async (config, outcome) => {
  const { world, a, b } = await mirrored();
  const { controller, topics } = a.broker;
  const submit = controller.submit.bind(controller);
  const way = Promise.withResolvers<void>();
  controller.submit = async (command, ...rest) => {
    if (command.kind === "alterConfigs") await way.promise;
    return await submit(command, ...rest);
  };
  const altered = topics.alterConfigs("t", { [config]: "-1" });
  await switchTo(b);
  way.resolve();
  expect(await world.until(altered)).toMatchObject(outcome);
});

/** Runs `instead` when the site first submits a change of owner. */
function atRelease({ broker: { controller } }: Site, instead: Controller["submit"]): void {
  const submit = controller.submit.bind(controller);
  controller.submit = (command, ...rest) => {
    if (command.kind !== "setTopicOwner") return submit(command, ...rest);
    controller.submit = submit;
    return instead(command, ...rest);
  };
}

/** Proposes at once a config that b refuses. */
function keepInEurope(site: Site) {
  const { topicId, configs: expected } = stateOf(site);
  const changes = { "placement.only": "eu" };
  return site.broker.controller.submit({ kind: "alterConfigs", topicId, changes, expected });
}

test("no config is set behind a release that is proposed, and not applied yet", async () => {
  const { world, a, b } = await mirrored();
  atRelease(a, async (release) => {
    const [released] = await Promise.all([a.broker.controller.submit(release), keepInEurope(a)]);
    return released;
  });
  await world.until(b.mirrors.switchOver("m", b.endpoint));
  await world.run(10_000);
  expect([await write(a, "c"), await write(b, "c")]).toEqual(["topic_is_mirrored", 2]);
});

test.each(["asked for", "submitted", "proposed"])(
  "a config that the target refuses, set just before the release is %s, stops no writer",
  async (when) => {
    const { world, a, b } = await mirrored();
    await world.until(b.mirrors.switchOver("m", b.endpoint));
    const answer = a.mirrors.answer.bind(a.mirrors);
    a.mirrors.answer = async (route, body, ...rest) => {
      const { verb } = unpack(body) as { verb: string };
      if (when === "asked for" && verb === "release") await keepInEurope(a);
      return await answer(route, body, ...rest);
    };
    if (when !== "asked for")
      atRelease(a, async (release) => {
        const kept = keepInEurope(a);
        if (when === "submitted") await kept;
        return await a.broker.controller.submit(release);
      });
    await world.run(10_000);
    expect(await write(a, "c")).toBe(2);
    a.mirrors.answer = answer;
    granted(await world.until(a.broker.topics.alterConfigs("t", { "placement.only": "all" })));
    await b.cluster.eventually("the takeover", () => b.owner!.other === null);
  },
);

/** An open transaction that writes to t, and moves the group "g" to offset 2. */
async function beginStep(site: Site) {
  const { transactions } = site.broker;
  const open = await beginTransaction(site.broker, "step");
  const partitions = [{ partition: 0, offset: 2, leaderEpoch: -1, metadata: "" }];
  const topics = [{ topic: "t", topicId: stateOf(site).topicId, partitions }];
  const nobody = { memberId: "", generation: -1, instanceId: null, knowsEpochs: true };
  granted(await transactions.addPartitions({ ...open.known, groupId: "g" }));
  granted(await transactions.commitOffsets(open.known, { groupId: "g", topics, ...nobody }));
  return open;
}

test.each([
  ["a group's first offset", "before"],
  ["a later offset", "before"],
  ["a later offset", "behind"],
])("a switch waits for the marker of %s, committed %s the release", async (which, when) => {
  const { world, a, b } = await mirrored();
  if (which === "a later offset") await commit(a, 1);
  const open = await world.until(beginStep(a));
  const loss = loseMarkers(a, offsetsTopic);
  if (when === "before") await world.until(open.end("commit"));
  await world.until(b.mirrors.switchOver("m", b.endpoint));
  if (when === "behind") {
    await a.cluster.eventually("the release", () => a.owner !== undefined);
    await world.until(open.end("commit"));
  }
  await world.run(15_000);
  const meanwhile = await write(a, "c");
  loss.dispose();
  await world.run(15_000);
  expect(b.owner!.other).toBeNull();
  expect(await b.read()).toContain("2 step");
  expect(await committed(b)).toBe(2);
  expect(meanwhile).toBe(when === "before" ? 4 : "topic_is_mirrored");
});

test("a switch does not wait for a marker in a topic that stays", async () => {
  const { world, a, b } = await mirrored();
  granted(await world.until(a.broker.topics.create({ name: "other", partitions: 1 })));
  const open = await world.until(beginStep(a));
  const partitions = [{ topic: "other", partition: 0 }];
  granted(await world.until(a.broker.transactions.addPartitions({ ...open.known, partitions })));
  loseMarkers(a, "other");
  await world.until(open.end("commit"));
  await switchTo(b);
  expect(await committed(b)).toBe(2);
});

test("a node that leads again begins no switch by what it saw in its last term", async () => {
  const { sites, world, a, b } = await mirrored();
  const { controller } = b.broker;
  Object.defineProperty(controller, "leads", { value: false, configurable: true });
  await world.run(2_000);
  sites.lostVerb = "fetch";
  await world.run(2_000);
  await write(a, "c");
  await world.until(b.mirrors.switchOver("m", b.endpoint));
  Reflect.deleteProperty(controller, "leads");
  await world.run(10_000);
  expect(await write(a, "d")).toBe(3);
  sites.lostVerb = "";
  await b.cluster.eventually("the takeover", () => b.owner!.other === null);
});
